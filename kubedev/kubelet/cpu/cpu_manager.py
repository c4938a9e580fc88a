"""The CPU manager, which gives containers exclusive CPUs.

Under the `static` policy, a container gets exclusive CPUs if it is in a Guaranteed pod and requests a whole
number of CPUs. All other containers share the remaining CPUs, which are called the *default* set. Reserved CPUs
are never assigned exclusively. They are part of the default set, unless the strict-cpu-reservation option is
on.

The CPU manager differs from the device manager in two ways. It needs no plugin, and a container that gets nothing
from it can still run on the shared CPUs. But both managers provide *topology hints*, which say which NUMA nodes could
satisfy a request. The topology manager combines the hints, so that a container's CPUs and devices can come from the
same NUMA nodes.

Under the `none` policy, all CPUs are shared and there are no hints.

Go source: `pkg/kubelet/cm/cpumanager/{cpu_manager,policy_static,policy_none}.go`.
"""

from collections.abc import Collection, Mapping
from dataclasses import dataclass, field
from typing import Literal

from kubedev.api.immutable import replace
from kubedev.api.names import CPU
from kubedev.api.objects import Container, Pod
from kubedev.api.qos import GUARANTEED, QOSDecision, get_pod_qos
from kubedev.api.requests import pod_level_resources
from kubedev.api.switches import FIX_FULL_CORES_AFTER_RESTART
from kubedev.kubelet.cpu.cpu_assignment import CPUAssignment
from kubedev.kubelet.cpu.cpu_policy import NO_CPUS, StaticPolicy
from kubedev.kubelet.cpu.cpu_state import (
    CPU_MANAGER_STATE_PATH,
    Assignments,
    CPUManagerError,
    read_state,
    write_state,
)
from kubedev.kubelet.cpu.cpuset import CPUSet, format_cpus
from kubedev.kubelet.topology.bitmask import nodes_of
from kubedev.kubelet.topology.topology import Refusal

__all__ = [
    "CPUDecision",
    "CPUManagerState",
    "allocate",
    "guaranteed_cpus",
    "remove_container",
    "remove_stale_state",
    "start",
]

# The state


@dataclass(frozen=True, slots=True)
class CPUManagerState:
    """The CPU manager's immutable state. If `policy` is None, no CPUs are ever assigned.

    `default` holds the shared CPUs, and `assignments` holds each container's exclusive CPUs. `cpus_to_reuse`
    holds, by pod UID, the init containers' CPUs that later containers can reuse. `switches` names the enabled
    feature flags.
    """

    policy: StaticPolicy | None = None
    default: CPUSet = NO_CPUS
    assignments: Assignments = field(default_factory=dict)
    cpus_to_reuse: Mapping[str, CPUSet] = field(default_factory=dict)
    switches: frozenset[str] = frozenset()

    @property
    def policy_name(self) -> str:
        """The policy's name, either `none` or `static`."""
        return "static" if self.policy else "none"

    @property
    def checkpoint(self) -> str:
        """The content of the cpu_manager_state file, which the kubelet writes after every change."""
        return write_state(self.policy_name, self.default, self.assignments)

    def assigned(self, pod_uid: str, container: str) -> CPUSet | None:
        """Return a container's exclusive CPUs, or None if it uses the shared ones."""
        return self.assignments.get(pod_uid, {}).get(container)

    def cpus_of(self, pod_uid: str, container: str) -> CPUSet:
        """Return the CPUs that a container can run on, whether exclusive or shared. Go: `GetCPUAffinity`."""
        exclusive = self.assigned(pod_uid, container)
        return self.default if exclusive is None else exclusive

    @property
    def available(self) -> CPUSet:
        """The CPUs that are free for exclusive assignment. Go: `GetAvailableCPUs`."""
        return self.default - self.policy.reserved if self.policy else NO_CPUS


def start(
    policy: StaticPolicy | None,
    checkpoint: str | None = None,
    path: str = CPU_MANAGER_STATE_PATH,
    switches: frozenset[str] = frozenset(),
    by_runtime_id: Mapping[str, tuple[str, str]] | None = None,
) -> CPUManagerState:
    """Restore the CPU manager's state when the kubelet starts.

    `checkpoint` is the content of the state file, or None if there is no file. Raises CPUManagerError if
    the file doesn't match the current policy, the machine's CPUs or the reserved CPUs.

    `by_runtime_id` maps the runtime's container IDs to (pod UID, container name). It is needed to read files
    written before Kubernetes 1.18.

    The error messages are Kubernetes' own, so keep their wording.

    Go: `cpu_manager.go: Start` and `policy_static.go: validateState`.
    """
    state = CPUManagerState(policy, switches=switches)
    if checkpoint is not None:
        default, assignments = read_state(checkpoint, state.policy_name, path, by_runtime_id)
        state = replace(state, default=default, assignments=assignments)
    if policy is None:
        return state
    strict = policy.options.strict_cpu_reservation
    all_cpus = policy.topology.details.cpus - (policy.reserved if strict else NO_CPUS)
    if not state.default:
        if state.assignments:
            raise CPUManagerError("default cpuset cannot be empty")
        return replace(state, default=all_cpus)
    _validate_reserved(policy, state.default)
    accounted_for = state.default
    for uid, containers in sorted(state.assignments.items()):
        for container, cpus in sorted(containers.items()):
            if state.default & cpus:
                raise CPUManagerError(
                    f'pod: {uid}, container: {container} cpuset: "{format_cpus(cpus)}" '
                    f'overlaps with default cpuset "{format_cpus(state.default)}"'
                )
            accounted_for |= cpus
    if accounted_for != all_cpus:
        raise CPUManagerError(
            f'current set of available CPUs "{format_cpus(all_cpus)}" '
            f'doesn\'t match with CPUs in state "{format_cpus(accounted_for)}"'
        )
    return state


def _validate_reserved(policy: StaticPolicy, default: CPUSet) -> None:
    shared = policy.reserved & default
    if policy.options.strict_cpu_reservation:
        if shared:
            raise CPUManagerError(
                f'some of strictly reserved cpus: "{format_cpus(shared)}" '
                f'are present in defaultCpuSet: "{format_cpus(default)}"'
            )
    elif shared != policy.reserved:
        raise CPUManagerError(
            f'not all reserved cpus: "{format_cpus(policy.reserved)}" '
            f'are present in defaultCpuSet: "{format_cpus(default)}"'
        )


# Allocation


@dataclass(frozen=True, slots=True)
class CPUDecision:
    """The CPUs that a container got, and why. `cpus` is None if it got no exclusive CPUs.

    The reason `kept` means that the container already had its CPUs. `mask` is the bit mask of the NUMA nodes that
    the topology manager chose. `aligned` holds the CPUs taken from those nodes, and `remaining` holds those taken
    afterward from any node.
    """

    pod_uid: str
    container: str
    requested: int
    reason: Literal[
        "policy none", "pod-level resources", "not Guaranteed", "no whole CPUs", "kept", "assigned", "refused"
    ]
    qos: QOSDecision
    cpus: CPUSet | None = None
    mask: int | None = None
    aligned: CPUAssignment = CPUAssignment()
    remaining: CPUAssignment = CPUAssignment()
    refusal: Refusal | None = None
    error: str | None = None


def guaranteed_cpus(pod: Pod, container: Container) -> int:
    """Return the number of exclusive CPUs that a container qualifies for.

    That is 0 unless the pod is Guaranteed and the container requests a whole number of CPUs. A pod with pod-level
    resources never qualifies.
    """
    if pod_level_resources(pod) is not None:
        return 0
    if CPU not in container.requests or get_pod_qos(pod).qos_class != GUARANTEED:
        return 0
    request = container.requests[CPU]
    return request.value() if request.value() * 1000 == request.milli_value() else 0


def allocate(
    state: CPUManagerState, pod: Pod, container: Container, mask: int | None = None
) -> tuple[CPUManagerState, CPUDecision]:
    """Assign exclusive CPUs to a container if it qualifies. `mask` is the topology manager's NUMA affinity.

    Go: `policy_static.go: Allocate`.
    """
    requested, qos = guaranteed_cpus(pod, container), get_pod_qos(pod)
    decision = CPUDecision(pod.uid, container.name, requested, "assigned", qos, mask=mask)
    policy = state.policy
    if policy is None:
        return state, replace(decision, reason="policy none")
    if pod_level_resources(pod) is not None:
        return state, replace(decision, reason="pod-level resources")
    if requested == 0:
        guaranteed = qos.qos_class == GUARANTEED
        return state, replace(decision, reason="no whole CPUs" if guaranteed else "not Guaranteed")
    held_cpus = state.assigned(pod.uid, container.name)
    # v1.32 checks full-pcpus-only before it notices that the container already has its CPUs, so a running pod
    # can be rejected after a kubelet restart. FIX_FULL_CORES_AFTER_RESTART skips the check in that case.
    skip_smt_check = held_cpus is not None and FIX_FULL_CORES_AFTER_RESTART in state.switches
    error = None if skip_smt_check else _smt_alignment_error(policy, state, requested)
    if error:
        return state, replace(
            decision, reason="refused", error=error, refusal=Refusal("SMTAlignmentError", error)
        )
    if held_cpus is not None:
        return _offer_for_reuse(state, pod, container, held_cpus), replace(
            decision, reason="kept", cpus=held_cpus
        )
    aligned, remaining = _allocate_cpus(policy, state, pod, requested, mask)
    error = aligned.error or remaining.error
    if error:
        return state, replace(decision, reason="refused", error=error, refusal=Refusal.unexpected(error))
    cpus = aligned.cpus | remaining.cpus
    state = replace(
        state,
        default=state.default - cpus,
        assignments={
            **state.assignments,
            pod.uid: {**state.assignments.get(pod.uid, {}), container.name: cpus},
        },
    )
    state = _offer_for_reuse(state, pod, container, cpus)
    return state, replace(decision, cpus=cpus, aligned=aligned, remaining=remaining)


def _smt_alignment_error(policy: StaticPolicy, state: CPUManagerState, requested: int) -> str | None:
    """Return the kubelet's error message if the request violates the full-pcpus-only option, or else None.

    With SMT (hyperthreading), each physical core appears as several CPUs. The option requires a container to get whole
    cores. For example, with two CPUs per core, a request for 3 CPUs is rejected.
    """
    if not policy.options.full_pcpus_only:
        return None
    per_core = policy.topology.cpus_per_core
    if requested % per_core != 0:
        return f"SMT Alignment Error: requested {requested} cpus not multiple cpus per core = {per_core}"
    available = len(state.default - policy.reserved_physical)
    if requested > available:
        return (
            "SMT Alignment Error: not enough free physical CPUs: "
            f"available physical CPUs = {available}, requested CPUs = {requested}, CPUs per core = {per_core}"
        )
    return None


def _allocate_cpus(
    policy: StaticPolicy, state: CPUManagerState, pod: Pod, requested: int, mask: int | None
) -> tuple[CPUAssignment, CPUAssignment]:
    """Take CPUs from the NUMA nodes in the mask first, and then from any node.

    Go: `policy_static.go: allocateCPUs, getAlignedCPUs`.
    """
    allocatable = state.available | state.cpus_to_reuse.get(pod.uid, NO_CPUS)
    aligned = CPUAssignment()
    if mask is not None:
        details = policy.topology.details
        nodes = nodes_of(mask)
        if policy.options.align_by_socket:
            aligned_cpus = details.cpus_in("socket", *details.ids_in("socket", "numa_node", *nodes))
        else:
            aligned_cpus = details.cpus_in("numa_node", *nodes)
        aligned = policy.take(allocatable & aligned_cpus, min(requested, len(allocatable & aligned_cpus)))
        if aligned.error:
            return aligned, CPUAssignment()
    return aligned, policy.take(allocatable - aligned.cpus, requested - len(aligned.cpus))


def _offer_for_reuse(state: CPUManagerState, pod: Pod, container: Container, cpus: CPUSet) -> CPUManagerState:
    """Update the pod's reusable CPUs after assigning CPUs to a container.

    An init container adds its CPUs to the set. An app container or a sidecar removes its CPUs from the set,
    because it keeps running.

    Go: `policy_static.go: updateCPUsToReuse`.
    """
    reusable = state.cpus_to_reuse.get(pod.uid, NO_CPUS)
    init = next((c for c in pod.init_containers if c.name == container.name), None)
    runs_to_completion = init is not None and not init.restartable
    return replace(state, cpus_to_reuse={pod.uid: reusable | cpus if runs_to_completion else reusable - cpus})


def remove_container(state: CPUManagerState, pod_uid: str, container: str) -> CPUManagerState:
    """Put a removed container's CPUs back in the default set.

    A CPU stays assigned if another container in the pod also has it. That happens when a later container has reused
    an init container's CPU.
    """
    released = state.assigned(pod_uid, container)
    if released is None:
        return state
    siblings = {name: cpus for name, cpus in state.assignments[pod_uid].items() if name != container}
    others = {uid: containers for uid, containers in state.assignments.items() if uid != pod_uid}
    return replace(
        state,
        default=state.default | (released - NO_CPUS.union(*siblings.values())),
        assignments={**others, pod_uid: siblings} if siblings else others,
    )


def remove_stale_state(state: CPUManagerState, active_pods: Collection[Pod]) -> CPUManagerState:
    """Release the CPUs of containers that don't belong to an active pod.

    Call this before generating hints or allocating. After a kubelet restart, don't call it until the kubelet has
    received all of its pods again, because it would release the CPUs of the pods that haven't arrived yet.

    Go: `cpu_manager.go: removeStaleState`.
    """
    if not state.assignments:
        return state
    active = {(pod.uid, c.name) for pod in active_pods for c in (*pod.init_containers, *pod.containers)}
    for uid, containers in state.assignments.items():
        for container in containers:
            if (uid, container) not in active:
                state = remove_container(state, uid, container)
    return state
