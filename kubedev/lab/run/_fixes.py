"""Look for a small change that gets a rejected pod admitted, by repeating its admission on copies of the kubelet."""

from collections.abc import Iterator
from dataclasses import replace

from kubedev.api.names import CPU, is_extended_resource_name
from kubedev.kubelet.cpu.cpu_manager import guaranteed_cpus
from kubedev.kubelet.topology.topology import BEST_EFFORT, NONE, RESTRICTED, SINGLE_NUMA_NODE
from kubedev.lab.run._causes import find_blocker, name_of_neighbor, node_bound_owner, plugin_failed, replay
from kubedev.lab.run._resizing import cpu_step, find_size, with_amount
from kubedev.views.diagrams._admission import AdmissionRecord, Turn
from kubedev.views.diagrams.numa._findings import list_placement

_POLICIES = (SINGLE_NUMA_NODE, RESTRICTED, BEST_EFFORT, NONE)
_GIVEN_UP = {
    RESTRICTED: "Any large pod may then span NUMA nodes.",
    BEST_EFFORT: "The kubelet then admits any misaligned pod.",
    NONE: "The kubelet then aligns no pod at all.",
}


def suggest_fix(record: AdmissionRecord) -> str:
    """Return a sentence that names the first change that gets the pod admitted, or says that none was found."""
    if plugin_failed(record):
        return (
            "**No fix was tried,** because a call to the device plugin failed. The plugin's log may say why."
        )
    if change := next(filter(None, _working_changes(record)), ""):
        return f"**A fix that works in the simulator:** {change} The rejected pod stays `Failed`, so create a new one."
    return (
        "**No fix found.** kubedev only tries a few changes to the pod and the kubelet's settings, one at a time. "
        "It never asks for fewer devices, and it can't repair a device or a plugin."
    )


def _working_changes(record: AdmissionRecord) -> Iterator[str]:
    """Yield the changes that work, starting with those that keep both the pod's size and its alignment."""
    pod, kubelet, manager, turn = record.pod, record.kubelet, record.kubelet.topology, record.turn()
    zeros = {name for spec in record.containers.values() for name, n in spec.limits.items() if not n.value()}
    for resource in filter(is_extended_resource_name, sorted(zeros)):
        changed = pod
        for container in record.containers.values():
            if resource in container.limits and not container.limits[resource].value():
                changed = with_amount(changed, container.name, resource, 0)
        if replay(record, pod=changed).admission.admit:
            yield f"Remove the limit of 0 for `{resource}`."
    if manager.policy != NONE and len(record.containers) > 1:
        scope = "container" if manager.scope == "pod" else "pod"
        if replay(record, kubelet=replace(kubelet, topology=replace(manager, scope=scope))).admission.admit:
            cost = " A pod's containers may then be on different NUMA nodes." if scope == "container" else ""
            yield f"Set the kubelet's `topologyManagerScope` to `{scope}`.{cost}"
    step = cpu_step(record)
    uneven = {name: n for name, spec in record.containers.items() if (n := guaranteed_cpus(pod, spec)) % step}
    if len(uneven) > 1:
        changed = pod
        for name, count in uneven.items():
            changed = with_amount(changed, name, CPU, count + -count % step)
        if replay(record, pod=changed).admission.admit:
            yield f"Round each container's CPUs up to a multiple of {step}."
    yield find_size(record, drastic=False)
    if (blocker := find_blocker(turn)) and not node_bound_owner(blocker):
        yield f"Move `{name_of_neighbor(record, blocker)}` to another node."
    for policy in _POLICIES[_POLICIES.index(manager.policy) + 1 :]:
        looser = replace(manager, policy=policy, scope=NONE if policy == NONE else manager.scope)
        if (replayed := replay(record, kubelet=replace(kubelet, topology=looser))).admission.admit:
            who = f"`{turn.container}`" if turn.container and len(record.containers) > 1 else "This one"
            result = f"{who} gets {list_placement(Turn(replayed, turn.container))}."
            yield f"Set the kubelet's `topologyManagerPolicy` to `{policy}`. {_GIVEN_UP[policy]} {result}"
    yield find_size(record, drastic=True)
