"""Find what was in a pod's way, by repeating its admission on copies of the kubelet that each lack one obstacle."""

from collections.abc import Collection, Iterator
from dataclasses import replace

from kubedev.api._words import join_words
from kubedev.api.messages import Answer, Call, run_to_completion
from kubedev.api.names import CPU, PODS
from kubedev.api.objects import OwnerReference, Pod
from kubedev.api.quantity import Quantity
from kubedev.cluster._nvidia.plugin import Responder
from kubedev.core import plugin
from kubedev.kubelet.admission import admit
from kubedev.kubelet.cpu.cpu_manager import guaranteed_cpus
from kubedev.kubelet.cpu.cpuset import format_cpus
from kubedev.kubelet.kubelet_state import KubeletState
from kubedev.kubelet.pod_status import with_pod
from kubedev.kubelet.pods import PodRecord
from kubedev.views.diagrams._admission import AdmissionRecord, Turn, without_stale_state
from kubedev.views.diagrams.numa._reasons import explain, missing_plugin

# With more than eight NUMA nodes, an admission can take a second, so only a few pods are tried.
_MANY_NUMA_NODES, _FEW_PODS = 8, 4


def replay(
    record: AdmissionRecord, *, pod: Pod | None = None, kubelet: KubeletState | None = None
) -> AdmissionRecord:
    """Repeat an admission with another pod or kubelet. Stand-ins answer for the plugins, so no real one is called."""
    pod, before = pod or record.pod, kubelet or record.kubelet

    def answer(call: Call) -> Answer:
        devices = tuple(before.devices.all_devices.get(call.resource, {}).values())
        running = record.cluster.plugins.get((pod.node_name, call.resource))
        nvidia = Responder(call.resource, devices, running.settings) if running and running.settings else None
        return plugin.answer(plugin.Plugin(call.resource, devices, custom=nvidia), call.request)

    _, admission = run_to_completion(admit(with_pod(before, PodRecord(pod, "Admitting")), pod), answer)
    return AdmissionRecord(pod, admission, record.cluster, before)


def plugin_failed(record: AdmissionRecord) -> bool:
    """Return whether a call to a plugin failed. Its stand-in would succeed, so a replay would prove nothing."""
    return any(
        one.error and (one.devices or one.steps[-1].rule == "preferred") for one in record.device_decisions
    )


def explain_with_cause(turn: Turn) -> str:
    """Return the reason for a turn's outcome, and name the obstacle if the pod was rejected or misaligned."""
    record, reason = turn.record, explain(turn)
    if not _lacked_room(turn):
        return reason
    # The kubelet never revisits its decision, so removing an obstacle only helps a pod that is created afterward.
    outcome = "a new copy of the pod would " + ("get a preferred hint" if turn.succeeded else "be admitted")
    if empty := _failure_on_empty_server(turn):
        if _neighbors(record):
            outcome += " on an empty server"
            verdict = f"An empty server would {'be no better' if turn.succeeded else 'reject it too'}"
            there = explain(Turn(empty, turn.container) if empty.admission.admit else empty.turn())
            reason += f" {verdict}." if there == reason else f" {verdict}, for this reason: {there}"
    elif blocker := find_blocker(turn):
        name = name_of_neighbor(record, blocker)
        if owner := node_bound_owner(blocker):
            return (
                f"{reason} Without `{name}`, {outcome}. However, `{name}` belongs to the "
                f"{owner.kind} `{owner.name}`, so it comes back to this node if you delete it."
            )
        return f"{reason} If `{name}` were deleted, {outcome}."
    kubelet = (empty or record).kubelet
    if "init container" not in reason:  # Don't name them twice.
        for condition, pod in _without_init_containers(turn):
            if _goes_well(turn, replay(record, pod=pod, kubelet=kubelet)):
                return f"{reason} {condition}, {outcome}."
    for condition, changed in _without_obstacles(kubelet):
        if _goes_well(turn, replay(record, kubelet=changed)):
            return f"{reason} {condition}, {outcome}."
    return reason if empty else f"{reason} On an empty server, {outcome}."


def find_blocker(turn: Turn) -> Pod | None:
    """Return a pod that is all that is in the way, if there is one. Small pods that can move are tried first."""
    record = turn.record
    if not _lacked_room(turn) or _failure_on_empty_server(turn):
        return None
    pods = sorted(_neighbors(record), key=lambda pod: sum(guaranteed_cpus(pod, c) for c in pod.containers))
    pods = pods if len(turn.before.nodes) <= _MANY_NUMA_NODES else pods[-_FEW_PODS:]
    for pod in sorted(pods, key=lambda pod: node_bound_owner(pod) is not None):
        if _goes_well(turn, replay(record, kubelet=_without_pods(record.kubelet, [pod]))):
            return pod
    return None


def node_bound_owner(pod: Pod) -> OwnerReference | None:
    """Return the owner that keeps a pod on its node, which is a DaemonSet or, for a static pod, the Node itself."""
    return next((owner for owner in pod.owner_references if owner.kind in ("DaemonSet", "Node")), None)


def name_of_neighbor(record: AdmissionRecord, pod: Pod) -> str:
    """Return another pod's name, with its namespace if that isn't the same."""
    return pod.name if pod.namespace == record.pod.namespace else f"{pod.namespace}/{pod.name}"


def _lacked_room(turn: Turn) -> bool:
    """Return whether the pod was rejected or misaligned because of what was free."""
    admission = turn.record.admission
    if turn.succeeded:
        return admission.admit and turn.merge is not None and not turn.merge.decision.hint.preferred
    if missing_plugin(turn):
        return False
    too_large = any(short.resource_name != PODS for short in admission.insufficient)
    return too_large or (admission.topology.refusal is not None and not plugin_failed(turn.record))


def _goes_well(turn: Turn, replayed: AdmissionRecord) -> bool:
    """Return whether a replay admits a pod that was rejected, or aligns a container that was misaligned."""
    merge = Turn(replayed, turn.container).merge if turn.succeeded else None
    return replayed.admission.admit and (merge is None or merge.decision.hint.preferred)


def _neighbors(record: AdmissionRecord) -> list[Pod]:
    """Return the other pods on the node that request anything."""
    others = (pod for pod in record.kubelet.active_pods() if pod.uid != record.pod.uid)
    return [pod for pod in others if any(c.requests for c in (*pod.init_containers, *pod.containers))]


def _failure_on_empty_server(turn: Turn) -> AdmissionRecord | None:
    """Return the pod's admission on an empty server, or None if it goes well there."""
    record = turn.record
    if pods := _neighbors(record):
        record = replay(record, kubelet=_without_pods(record.kubelet, pods))
    return None if _goes_well(turn, record) else record


def _without_pods(kubelet: KubeletState, pods: Collection[Pod]) -> KubeletState:
    gone = {pod.uid for pod in pods}
    kept = {uid: record for uid, record in kubelet.pods.items() if uid not in gone}
    return without_stale_state(
        replace(kubelet, pods=kept, devices=replace(kubelet.devices, sources_ready=True))
    )


def _without_init_containers(turn: Turn) -> Iterator[tuple[str, Pod]]:
    """Yield the pod without one of its other init containers, and then without all, along with a clause for that."""
    pod = turn.record.pod
    names = tuple(init.name for init in pod.init_containers if init.name != turn.container)
    groups: list[tuple[str, ...]] = [(name,) for name in names[:_FEW_PODS]]
    if len(names) > 1:
        groups.append(names)
    for gone in groups:
        listed = join_words([f"`{name}`" for name in gone])
        kept = tuple(init for init in pod.init_containers if init.name not in gone)
        noun = "init container" if len(gone) == 1 else "init containers"
        yield f"Without its {noun} {listed}", replace(pod, init_containers=kept)


def _without_obstacles(kubelet: KubeletState) -> Iterator[tuple[str, KubeletState]]:
    """Yield the kubelet without each obstacle that isn't a pod, along with the clause that describes the change."""
    devices, cpus, node = kubelet.devices, kubelet.cpus, kubelet.node
    if any(devices.unhealthy_devices.values()):
        healthy = {name: frozenset(listed) for name, listed in devices.all_devices.items()}
        repaired = replace(devices, healthy_devices=healthy, unhealthy_devices={})
        yield "If every device were healthy", replace(kubelet, devices=repaired)
    if cpus.policy and (reserved := cpus.policy.reserved):
        policy = replace(cpus.policy, reserved=frozenset(), reserved_physical=frozenset())
        node = replace(node, allocatable={**node.allocatable, CPU: node.capacity.get(CPU, Quantity())})
        noun = "CPUs" if len(reserved) > 1 else "CPU"
        yield (
            f"If the kubelet didn't reserve {noun} {format_cpus(reserved)} for the system",
            replace(kubelet, node=node, cpus=replace(cpus, policy=policy, default=cpus.default | reserved)),
        )
