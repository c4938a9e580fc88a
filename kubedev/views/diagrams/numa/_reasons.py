"""Say why the kubelet rejected a pod, or why its Topology Manager accepted a hint."""

from dataclasses import replace
from itertools import combinations

from kubedev.api.names import CPU, PODS, is_extended_resource_name
from kubedev.core.device_manager import AllocationDecision
from kubedev.core.fits import InsufficientResource
from kubedev.kubelet.cpu import cpu_hints
from kubedev.kubelet.cpu.cpu_manager import CPUDecision
from kubedev.kubelet.memory.memory_manager import MemoryDecision
from kubedev.kubelet.memory.memory_masks import calculate_hints
from kubedev.kubelet.memory.memory_state import MemoryManagerError
from kubedev.kubelet.pressure.messages import EVICTED
from kubedev.kubelet.topology.hints import ResourceHints, device_hints, hints_as_tuple
from kubedev.kubelet.topology.topology import BEST_EFFORT, NONE, SINGLE_NUMA_NODE, decide
from kubedev.views.diagrams._admission import Turn, is_memory
from kubedev.views.diagrams.allocation_story import AllocationStory
from kubedev.views.diagrams.device_flow import count_of
from kubedev.views.diagrams.numa.machine import nodes_text

_ACCEPTED_ANYWAY = "It is admitted anyway, and may reach outside the mask."


def explain(turn: Turn) -> str:
    """Return the reason for a turn's outcome."""
    record, merge = turn.record, turn.merge
    if turn.succeeded:
        return _explain_acceptance(turn)
    if resource := missing_plugin(turn):
        return f"The pod needs a device plugin for `{resource}`, but none is connected to the kubelet."
    if merge and not merge.decision.admit:
        return _explain_affinity_error(turn)
    if record.failed_container:
        match record.decisions[-1]:
            case CPUDecision() as cpus:
                return _explain_cpu_error(turn, cpus)
            case MemoryDecision() as memory:
                return _explain_memory_error(turn, memory)
            case AllocationDecision(decisions=(*_, devices)):
                if devices.steps[-1].rule == "available":
                    return _explain_shortage(turn, devices.request.resource, devices.request.required)
                return AllocationStory(devices, record.kubelet.devices).why_rejected()
    if record.admission.reason == EVICTED:
        return "The node is running out of memory, disk space or process IDs, so the kubelet rejects the pod."
    if record.admission.insufficient:
        return _explain_full_node(turn, record.admission.insufficient[0])
    return "The kubelet repeats the scheduler's checks, and the pod fails one of them on this node."


def missing_plugin(turn: Turn) -> str:
    """Return the resource that caused a rejection by having no connected plugin, or "" if there is none."""
    record = turn.record
    lacking = [short.resource_name for short in record.admission.insufficient if not short.capacity]
    lacking += [decision.request.resource for decision in record.device_decisions if decision.error]
    if turn.merge and not turn.merge.decision.admit:
        lacking += [hints.resource for hints in turn.hints if hints.hints is not None and not hints.hints]
    for resource in filter(is_extended_resource_name, lacking):
        endpoint = record.kubelet.devices.endpoint(resource)
        if endpoint is None or endpoint.stopped:
            return resource
    return ""


def preferred_masks(hints: ResourceHints) -> set[int]:
    """Return the masks of a resource's preferred hints."""
    return {hint.numa_node_affinity or 0 for hint in hints_as_tuple(hints.hints) if hint.preferred}


def nodes_needed(turn: Turn, resource: str, request: int) -> int:
    """Return how many NUMA nodes a request needs on an empty server."""
    amounts = sorted(turn.supply(resource, empty=True).values(), reverse=True)
    return next((size for size in range(1, len(amounts)) if sum(amounts[:size]) >= request), len(amounts))


def _subject(turn: Turn) -> str:
    return f"`{turn.container}`" if turn.container and len(turn.record.containers) > 1 else "the pod"


def _asks_for(turn: Turn, request: int, resource: str) -> str:
    subject = _subject(turn)
    return f"{subject[0].upper()}{subject[1:]} asks for {turn.amount(request, resource)}"


def _request_text(turn: Turn, hints: ResourceHints) -> str:
    """Return the amount behind some hints. All types of memory share theirs, so those are named together."""
    if is_memory(hints.resource) and sum(is_memory(one.resource) for one in turn.hints) > 1:
        return "the memory and huge pages"
    return turn.amount(hints.request, hints.resource)


def _policy_wants(turn: Turn) -> str:
    policy = turn.record.kubelet.topology.policy
    return f"`{policy}` {'prefers' if policy == BEST_EFFORT else 'wants'}"


def _aligns_by_socket(turn: Turn) -> bool:
    policy = turn.record.kubelet.cpus.policy
    return policy is not None and policy.options.align_by_socket


def _explain_acceptance(turn: Turn) -> str:
    if turn.record.kubelet.topology.policy == NONE:
        return "By default, the kubelet picks each resource without regard to the others. This policy is called `none`."
    unlocated = [turn.amount(hints.request, hints.resource) for hints in turn.hints if hints.hints is None]
    if turn.merge is None or len(unlocated) == len(turn.hints):
        return (
            f"There is nothing to align, because {_subject(turn)} gets nothing that is on a known NUMA node."
        )
    if not turn.merge.decision.hint.preferred:
        return f"{_explain_affinity_error(turn)} {_ACCEPTED_ANYWAY}"
    if unlocated:
        return f"The request for {unlocated[0]} has no preference, and every request with hints prefers this mask."
    if _aligns_by_socket(turn):
        return "Every request with hints fits in the merged mask, and prefers it."
    return "Every request with hints fits in the merged mask, and none could use fewer NUMA nodes."


# No preferred hint


def _explain_affinity_error(turn: Turn) -> str:
    """Explain why no merged hint is preferred, starting with causes that would also apply on an empty server."""
    manager = turn.record.kubelet.topology
    requests = [_without_ties(turn, hints) for hints in turn.hints if hints.hints is not None]
    if any(one.mark == "reusable" for one in turn.before.components):
        untied = decide(manager, [{hints.resource: hints.hints for hints in requests}])
        if untied.hint.preferred:
            return _explain_tie(turn, requests, (untied.hint.numa_node_affinity or 1).bit_count())
    for hints in requests:
        if not hints.hints:
            return _explain_shortage(turn, hints.resource, hints.request)
    sizes = {h.resource: h.min_affinity_size or nodes_needed(turn, h.resource, h.request) for h in requests}
    # All types of memory share their hints, so the one that needs the most NUMA nodes stands for them all.
    memory = sorted((h for h in requests if is_memory(h.resource)), key=lambda hints: sizes[hints.resource])
    requests = [hints for hints in requests if hints not in memory[:-1]]
    widest = max(requests, key=lambda hints: sizes[hints.resource])
    size = sizes[widest.resource]
    if manager.policy == SINGLE_NUMA_NODE and size > 1:
        largest = turn.amount(max(turn.supply(widest.resource, empty=True).values()), widest.resource)
        return (
            f"{_asks_for(turn, widest.request, widest.resource)}, but `single-numa-node` allows only one NUMA node, "
            f"and no NUMA node has more than {largest}."
        )
    narrow = [
        h
        for h in requests
        if sizes[h.resource] < size and not (h.resource == CPU and _aligns_by_socket(turn))
    ]
    if narrow:  # The CPUs come first in the list, and are only to blame if the devices agree with each other.
        return _explain_unequal_sizes(turn, narrow[-1], sizes[narrow[-1].resource], widest, size)
    for hints in requests:
        if not preferred_masks(hints):
            return _explain_fragmentation(turn, hints, sizes[hints.resource])
    return _explain_conflict(turn, requests, size)


def _without_ties(turn: Turn, hints: ResourceHints) -> ResourceHints:
    """Return a resource's hints as if the init containers' reusable CPUs and devices were free."""
    record, resource = turn.record, hints.resource
    usable = [one for one in turn.before.components if one.resource == resource and one.usable]
    if turn.container is None or all(one.mark == "free" for one in usable):
        return hints
    if resource == CPU:
        cpus = replace(record.kubelet.cpus, default=frozenset(int(cpu.name) for cpu in usable))
        return cpu_hints.get_topology_hints(cpus, record.pod, record.containers[turn.container])[CPU]
    devices = record.kubelet.devices.all_devices[resource]
    return device_hints(resource, hints.request, devices, {one.name for one in usable}, turn.before.nodes)


def _explain_tie(turn: Turn, requests: list[ResourceHints], size: int) -> str:
    resources = {hints.resource for hints in requests}
    left = [one for one in turn.before.components if one.mark == "reusable" and one.resource in resources]
    nodes = {node for one in left for node in one.nodes}
    inits = {turn.holders[one.resource, one.name] for one in left}
    tie = (
        f"The init container `{min(inits)}` was placed first and ties"
        if len(inits) == 1
        else "The init containers were placed first and tie"
    )
    tie += f" {_subject(turn)} to {nodes_text(nodes)}"
    if len(nodes) > size:
        return f"{tie}, but a hint is only preferred if it has {count_of(size, 'NUMA node')}."
    if len(nodes) == size:
        for hints in requests:
            free = sum(amount for node, amount in turn.supply(hints.resource).items() if node in nodes)
            if free < hints.request:
                return (
                    f"{tie}, where it needs {turn.amount(hints.request, hints.resource)} and finds "
                    f"{f'only {turn.amount(free, hints.resource)}' if free else 'none'} free."
                )
    return f"{tie}, so it can't use the NUMA nodes that have room for it."


def _explain_shortage(turn: Turn, resource: str, request: int) -> str:
    free = [one for one in turn.before.components if one.resource == resource and one.usable]
    count = sum(turn.supply(resource).values()) if is_memory(resource) else len(free)
    if count >= request:
        return (
            f"{_asks_for(turn, request, resource)}, but too few of the free ones are on a known NUMA node, and "
            "hints don't count the others."
        )
    left = f"only {turn.amount(count, resource)}" if count else "none"
    held = _held_by_siblings(turn, resource)
    if unhealthy := turn.record.kubelet.devices.unhealthy_devices.get(resource):
        held += f" The plugin reports {turn.amount(len(unhealthy), resource)} as unhealthy."
    return f"{_asks_for(turn, request, resource)}, but the whole server has {left} free.{held}"


def _held_by_siblings(turn: Turn, resource: str) -> str:
    """Return a sentence, after a space, if the pod's own earlier containers are using some of a resource."""
    running = turn.record.running_containers
    held = sum(name == resource and holder in running for (name, _), holder in turn.holders.items())
    return f" The pod's earlier containers already have {turn.amount(held, resource)}." if held else ""


def _explain_unequal_sizes(
    turn: Turn, narrow: ResourceHints, few: int, wide: ResourceHints, many: int
) -> str:
    small, large = _request_text(turn, narrow), turn.amount(wide.request, wide.resource)
    rule = "`restricted` wants every request to need the same number of NUMA nodes"
    if turn.record.kubelet.topology.policy == BEST_EFFORT:
        rule = "A merged hint is only preferred if every request needs the same number of NUMA nodes"
    if not narrow.request:
        return (
            f"{rule}, but it takes {many} to supply {large}, and even a limit of {small} counts as needing 1."
        )
    conclusion = f", so {_subject(turn)} asks for too few CPUs" if narrow.resource == CPU else ""
    return f"{rule}, but it takes {many} to supply {large} and only {few} to supply {small}{conclusion}."


def _explain_fragmentation(turn: Turn, hints: ResourceHints, size: int) -> str:
    resource, supply = hints.resource, turn.supply(hints.resource)
    if is_memory(resource):
        requested = {one.resource: one.request for one in turn.hints if is_memory(one.resource)}
        if _groups_are_in_the_way(turn, requested):
            return _GROUPS + _pinned_by_siblings(turn)
        short = [r for r, n in requested.items() if sum(sorted(turn.supply(r).values())[-size:]) < n]
        if not short:
            return "Each type of memory fits somewhere, but they have to come from the same NUMA nodes."
        resource, supply = short[0], turn.supply(short[0])
        hints = replace(hints, request=requested[resource])
    request = _asks_for(turn, hints.request, resource)
    most = turn.amount(sum(sorted(supply.values())[-size:]), resource)
    wanted, held = f"{request}, which {_policy_wants(turn)} on", _held_by_siblings(turn, resource)
    if size == 1:
        return f"{wanted} one NUMA node, but no NUMA node has more than {most} free.{held}"
    return f"{wanted} {size} NUMA nodes, but any {size} have at most {most} free.{held}"


def _explain_conflict(turn: Turn, requests: list[ResourceHints], size: int) -> str:
    wants = _policy_wants(turn)
    if size == 1 and not _aligns_by_socket(turn):
        for pair in combinations(requests, 2):
            if not preferred_masks(pair[0]) & preferred_masks(pair[1]):
                first, second = (
                    f"for {_request_text(turn, hints)} only on "
                    + nodes_text(mask.bit_length() - 1 for mask in preferred_masks(hints))
                    for hints in pair
                )
                return f"There is room {first}, and {second}, but {wants} both on the same one."
    if _aligns_by_socket(turn):
        return f"{wants} a set of NUMA nodes that every request prefers, and there is none."
    where = "one NUMA node" if size == 1 else f"the same {size} NUMA nodes"
    return f"Each request fits somewhere, but {wants} them all on {where}, and there is no room for that."


# Failed allocations

_GROUPS = (
    "Enough memory is free, but the Memory Manager can't use it, because containers may only share a NUMA node's "
    "memory if they are pinned to exactly the same NUMA nodes."
)


def _groups_are_in_the_way(turn: Turn, requested: dict[str, int]) -> bool:
    """Return whether the request would get a preferred hint if the NUMA nodes weren't already in groups."""
    machine, reusable = turn.memory.machine, turn.memory.reusable.get(turn.record.pod.uid, {})
    apart = {node: replace(state, cells=(node,), number_of_assignments=0) for node, state in machine.items()}
    try:
        now, without = (
            hints_as_tuple(calculate_hints(each, requested, reusable)) for each in (machine, apart)
        )
    except MemoryManagerError:  # A NUMA node lacks one of the types.
        return False
    return (bool(without) and not now) or any(h.preferred for h in without) > any(h.preferred for h in now)


def _pinned_by_siblings(turn: Turn) -> str:
    """Return a sentence, after a space, if the pod's own earlier containers have pinned memory."""
    own = turn.memory.assignments.get(turn.record.pod.uid, {}).values()
    nodes = {node for blocks in own for block in blocks for node in block.numa_affinity}
    return f" The pod's earlier containers have memory on {nodes_text(nodes)}." if nodes else ""


def _explain_memory_error(turn: Turn, decision: MemoryDecision) -> str:
    for resource, request in decision.requested.items():
        if sum(turn.supply(resource).values()) < request:
            return _explain_shortage(turn, resource, request)
    for resource, request in decision.requested.items():
        most = max(turn.supply(resource).values(), default=0)
        if most < request and _groups_are_in_the_way(turn, dict(decision.requested)):
            return (
                f"{_asks_for(turn, request, resource)}, but no NUMA node has more than {turn.amount(most, resource)} "
                "free, and the Memory Manager can't combine NUMA nodes in a new way while they hold other "
                f"containers' memory.{_pinned_by_siblings(turn)}"
            )
    if "violates" in (decision.error or "") or _groups_are_in_the_way(turn, dict(decision.requested)):
        return _GROUPS + _pinned_by_siblings(turn)
    return "The server has enough memory in total, but not on NUMA nodes that the Memory Manager may combine."


def _explain_full_node(turn: Turn, short: InsufficientResource) -> str:
    resource, amounts = short.resource_name, (short.requested, max(short.free, 0))
    if resource == PODS:
        return f"The node already runs as many pods as it allows, which is {short.capacity}."
    request, left = (_format_millicpus(n) if resource == CPU else turn.amount(n, resource) for n in amounts)
    left = f"only {left}" if short.free > 0 else "none"
    return f"The pod asks for {request}, but the node has {left} left for pods."


def _format_millicpus(amount: int) -> str:
    return "1 CPU" if amount == 1000 else f"{amount / 1000:.15g} CPUs"


def _explain_cpu_error(turn: Turn, decision: CPUDecision) -> str:
    policy, request = turn.record.kubelet.cpus.policy, _asks_for(turn, decision.requested, CPU)
    if policy is None or turn.record.admission.reason != "SMTAlignmentError":
        if sum(turn.supply(CPU).values()) >= decision.requested:
            return f"{request}, but the CPU Manager's options don't allow any choice of the free ones."
        return _explain_shortage(turn, CPU, decision.requested)
    per_core = policy.topology.cpus_per_core
    if decision.requested % per_core:
        return (
            f"{request}, but `full-pcpus-only` hands out only whole cores, and each core has {per_core} CPUs."
        )
    free = {int(cpu.name) for cpu in turn.before.components if cpu.resource == CPU and cpu.mark == "free"}
    whole = turn.amount(len(free - policy.reserved_physical), CPU)
    return f"{request}, but `full-pcpus-only` counts only unused cores, and those have {whole} in total."
