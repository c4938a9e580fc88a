"""Look for amounts of CPUs, memory and huge pages with which a rejected pod would be admitted."""

from bisect import bisect_right
from collections.abc import Iterator, Mapping
from dataclasses import replace
from itertools import accumulate
from math import log
from typing import NamedTuple

from kubedev.api.names import CPU, MEMORY
from kubedev.api.objects import Container, Pod
from kubedev.api.qos import GUARANTEED, get_pod_qos
from kubedev.api.quantity import Quantity
from kubedev.kubelet.cgroups.conversions import huge_page_size
from kubedev.kubelet.cpu.cpu_manager import guaranteed_cpus
from kubedev.kubelet.memory.memory_masks import conflicts_with_groups
from kubedev.kubelet.topology.bitmask import mask_of, nodes_of
from kubedev.kubelet.topology.device_provider import pod_request
from kubedev.kubelet.topology.topology import RESTRICTED, SINGLE_NUMA_NODE
from kubedev.lab._server import binary_quantity
from kubedev.lab.run._causes import replay
from kubedev.views.diagrams._admission import AdmissionRecord, Turn, is_memory
from kubedev.views.diagrams.numa._reasons import nodes_needed, preferred_masks

_MAX_SIZES = 6
_Size = Mapping[str, int]
"""A number of exclusive CPUs, and the bytes of each type of memory."""


class _Change(NamedTuple):
    container: str
    resource: str
    old: Quantity
    new: Quantity


def find_size(record: AdmissionRecord, *, drastic: bool) -> str:
    """Return a sentence with amounts that work, or "". Only a `drastic` change may cut one by more than half."""
    pod = _find_admitted_pod(Turn(record, record.failed_container), drastic)
    if pod is None and record.failed_container and record.kubelet.topology.scope == "pod":
        pod = _find_admitted_pod(Turn(record, None), drastic)
    if pod is None:
        return ""
    changes = [
        _Change(new.name, resource, record.containers[new.name].requests[resource], amount)
        for new in (*pod.init_containers, *pod.containers)
        for resource, amount in sorted(new.requests.items())
        if amount != record.containers[new.name].requests[resource]
    ]
    phrases, warning = [], ""
    for name, resource, old, new in _needed_changes(record, changes):
        text = record.turn().amount(new.value(), CPU) if resource == CPU else f"{new} of {resource}"
        where = f" in `{name}`" if len(record.containers) > 1 else ""
        phrases.append(f"{text}{where} instead of {old}")
        if drastic and 2 * new.value() < old.value():
            warning = " That is a large cut, but kubedev found no gentler change."
    return f"Ask for {', and '.join(phrases)}.{warning}"


def _needed_changes(record: AdmissionRecord, changes: list[_Change]) -> list[_Change]:
    """Drop each change without which the pod is still admitted."""
    if len(changes) <= 1:
        return changes
    for spare in changes:
        pod, others = record.pod, [change for change in changes if change != spare]
        for change in others:
            pod = with_amount(pod, change.container, change.resource, change.new.value())
        if replay(record, pod=pod).admission.admit:
            return _needed_changes(record, others)
    return changes


def _find_admitted_pod(turn: Turn, drastic: bool) -> Pod | None:
    """Resize what failed. If the pod then gets further before it is rejected, go on with what fails there."""
    record = turn.record
    request, further = _request(turn), None

    def is_drastic(size: _Size) -> bool:
        return any(2 * amount < request[resource] for resource, amount in size.items())

    def distance(size: _Size) -> float:
        return sum(abs(log(amount / request[resource])) for resource, amount in size.items())

    sizes = {tuple(size.items()): size for size in _sizes(turn, request) if drastic or not is_drastic(size)}
    for size in sorted(sizes.values(), key=lambda size: (not is_drastic(size), distance(size)))[:_MAX_SIZES]:
        replayed = replay(record, pod=_resized(turn, size))
        if replayed.admission.admit:
            return replayed.pod
        if further is None and _progress(replayed) > _progress(record):
            further = replayed
    return _find_admitted_pod(Turn(further, further.failed_container), drastic) if further else None


def _progress(record: AdmissionRecord) -> int:
    """Return how many containers got their resources before the pod was rejected."""
    names, failed = list(record.containers), record.failed_container
    return len(names) if record.admission.insufficient else names.index(failed) if failed else -1


def cpu_step(record: AdmissionRecord) -> int:
    """Return the number that a container's exclusive CPUs must be a multiple of."""
    policy = record.kubelet.cpus.policy
    return policy.topology.cpus_per_core if policy and policy.options.full_pcpus_only else 1


def _step(record: AdmissionRecord, resource: str, amount: int) -> int:
    """Return the unit to which an amount is rounded."""
    if resource == MEMORY:
        return 1 << 30 if amount >= 4 << 30 else 1 << 20
    return cpu_step(record) if resource == CPU else max(huge_page_size(resource), 1)


def _amount(pod: Pod, container: Container, resource: str) -> int:
    if resource == CPU:
        return guaranteed_cpus(pod, container)
    return container.requests.get(resource, Quantity()).value()


def _request(turn: Turn) -> _Size:
    """Return what the turn's container, or else the whole pod, asks for."""
    pod, containers = turn.record.pod, turn.record.containers

    def total(resource: str) -> int:
        if turn.container:
            return _amount(pod, containers[turn.container], resource)
        return pod_request(pod, lambda container: _amount(pod, container, resource))

    names = {name for each in containers.values() for name in each.requests if name == CPU or is_memory(name)}
    return {name: total(name) for name in sorted(names) if total(name) > 0}


def _sizes(turn: Turn, request: _Size) -> Iterator[_Size]:
    """Yield the sizes to try. Each is the closest to the request that suits one set of NUMA nodes."""
    record, kubelet = turn.record, turn.record.kubelet
    pins_memory = kubelet.memory.policy is not None and get_pod_qos(record.pod).qos_class == GUARANTEED
    aligned = {r: n for r, n in request.items() if (kubelet.cpus.policy if r == CPU else pins_memory)}
    if record.admission.insufficient:
        left = {short.resource_name: short.free for short in record.admission.insufficient}
        ranges = [{r: (1, n // 1000 if r == CPU else n) for r, n in left.items() if r in request}]
    else:
        free = {resource: turn.supply(resource) for resource in aligned}
        if CPU in free and (policy := kubelet.cpus.policy) and policy.options.full_pcpus_only:
            for cpu in policy.reserved_physical - policy.reserved:  # It's free, but it isn't a whole core.
                free[CPU][policy.topology.details.infos[cpu].numa_node] -= 1
        ranges = []
        for mask in _masks(turn, free):
            if not (pins_memory and conflicts_with_groups(turn.memory.machine, mask)):
                lower = _lower_bounds(turn, aligned, mask.bit_count())
                ranges.append(
                    {r: (lower[r], sum(free[r].get(n, 0) for n in nodes_of(mask))) for r in aligned}
                )
                if CPU in free and kubelet.topology.policy not in (RESTRICTED, SINGLE_NUMA_NODE):
                    ranges[-1][CPU] = 1, sum(free[CPU].values())  # They may come from outside the mask.
    for limits in ranges:
        size = {r: _closest(record, r, request[r], least, most) for r, (least, most) in limits.items()}
        changed = {resource: amount for resource, amount in size.items() if amount != request[resource]}
        if changed and all(size[resource] >= least for resource, (least, _) in limits.items()):
            yield changed


def _masks(turn: Turn, free: Mapping[str, Mapping[int, int]]) -> list[int]:
    """Return the sets of NUMA nodes that a resized request could get."""
    policy, nodes = turn.record.kubelet.topology.policy, turn.before.nodes
    devices = [
        h for h in turn.hints if h.hints is not None and h.resource != CPU and not is_memory(h.resource)
    ]
    if devices and policy in (RESTRICTED, SINGLE_NUMA_NODE):
        masks = set.intersection(*map(preferred_masks, devices))
    else:
        masks = {1 << node for node in nodes} | {mask_of(one.cells) for one in turn.memory.machine.values()}
        for amounts in free.values():
            masks.update(accumulate(1 << node for node in sorted(amounts, key=lambda node: -amounts[node])))
    return sorted(mask for mask in masks if policy != SINGLE_NUMA_NODE or mask.bit_count() == 1)


def _lower_bounds(turn: Turn, request: _Size, width: int) -> _Size:
    """Return the least of each resource that the policy accepts on this many NUMA nodes."""
    bounds = dict.fromkeys(request, 1)
    if turn.record.kubelet.topology.policy == RESTRICTED:
        # All types of memory share their hints, so it's enough if one of them needs that many NUMA nodes.
        wide_memory = any(is_memory(r) and nodes_needed(turn, r, n) >= width for r, n in request.items())
        for resource in request.keys() & ({CPU} if wide_memory else {CPU, MEMORY}):
            sizes = sorted(turn.supply(resource, empty=True).values(), reverse=True)
            bounds[resource] = sum(sizes[: width - 1]) + 1
    return bounds


def _closest(record: AdmissionRecord, resource: str, request: int, least: int, most: int) -> int:
    """Return the request if it is within a range, or else the closest round amount up to `most`."""
    if resource != CPU and least <= request <= most:
        return request
    wanted = min(max(request, least), most)
    step = _step(record, resource, wanted)
    return min(wanted + -wanted % step, most // step * step)


def _resized(turn: Turn, size: _Size) -> Pod:
    """Return the pod with new amounts. A whole pod grows in its largest container, and shrinks from the top down."""
    pod = turn.record.pod
    for resource, total in size.items():
        amounts = {turn.container: total} if turn.container else _share(turn.record, resource, total)
        for name, amount in amounts.items():
            pod = with_amount(pod, name, resource, amount)
    return pod


def _share(record: AdmissionRecord, resource: str, total: int) -> dict[str, int]:
    """Return the new amounts of the containers that have to change for the pod to ask for `total`."""
    pod, step = record.pod, _step(record, resource, total)
    amounts = {name: _amount(pod, container, resource) for name, container in record.containers.items()}

    def total_under(ceiling: int) -> int:
        return pod_request(pod, lambda container: min(amounts[container.name], ceiling))

    if total > total_under(max(amounts.values())):
        running = record.running_containers
        largest = max(running, key=amounts.__getitem__)
        return {largest: total - sum(amounts[name] for name in running if name != largest)}
    ceiling = step * max(bisect_right(range(step, total + 1, step), total, key=total_under), 1)
    return {name: ceiling for name, amount in amounts.items() if amount > ceiling}


def with_amount(pod: Pod, name: str, resource: str, count: int) -> Pod:
    """Return the pod with one container's request set to `count`, or removed if that is 0. An equal limit follows."""
    amount = (
        {resource: binary_quantity(count) if is_memory(resource) else Quantity.of(count)} if count else {}
    )

    def change(container: Container) -> Container:
        requests, limits = (
            {key: value for key, value in amounts.items() if key != resource} | amount
            for amounts in (container.requests, container.limits)
        )
        follows = container.limits.get(resource) == container.requests.get(resource)
        return replace(container, requests=requests, limits=limits if follows else container.limits)

    init, apps = (
        tuple(change(each) if each.name == name else each for each in containers)
        for containers in (pod.init_containers, pod.containers)
    )
    return replace(pod, init_containers=init, containers=apps)
