"""Account for what the scheduler has reserved for pods that aren't bound yet.

While a pod waits for its volume, it has no `nodeName`, but the real scheduler counts it on its claim's selected node.
"""

from collections.abc import Mapping, Sequence

from kubedev.api.immutable import replace
from kubedev.api.objects import Pod
from kubedev.scheduler.binding.resource_claims import plan_claim_binding
from kubedev.scheduler.binding.volumes import plan_volume_binding
from kubedev.scheduler.cycle import Decision
from kubedev.scheduler.queue.queued_pod import key_of
from kubedev.tools.dump.dump import Dump
from kubedev.tools.dump.scheduler_view import SchedulerView
from kubedev.tools.why._running_workloads import _applied_as
from kubedev.tools.why._volume_waits import find_selected_node
from kubedev.tools.why.new_pods import _is_new, with_own_uid
from kubedev.tools.why.wording import abbreviate


def reserve(view: SchedulerView, decision: Decision) -> SchedulerView:
    """Give a scheduled pod its devices and volumes, so that the next pod can't have them. Go: `Reserve`."""
    state, framework = view.state, view.framework(decision.pod)
    if volume_binding := plan_volume_binding(framework, decision):
        state = replace(
            state, listers=replace(state.listers, storage=volume_binding.assumed_in(state.listers.storage))
        )
    if claim_binding := plan_claim_binding(framework, decision):
        allocated = (
            replace(reservation.claim, allocation=reservation.allocation)
            for reservation in claim_binding.reservations
            if reservation.allocation
        )
        state = state.with_claims(claim_binding.written_in(state.listers.claims, tuple(allocated)))
    return view if state is view.state else SchedulerView(state, view.rules, view.kubectl_results)


class HeldRoom:
    """The room that pods hold on their nodes while they wait for a volume.

    `asked` has the pods that the user asked about. A waiting pod doesn't count if it's one of them, or if its workload
    comes from `-f`.
    """

    def __init__(self, dump: Dump, view: SchedulerView, asked: Sequence[Pod] = ()) -> None:
        self._view = view
        self._waiting: dict[str, list[Pod]] = {}
        keys = set(map(key_of, asked))
        applied = dump._applied_workloads.keys() | {_applied_as(pod) for pod in asked if _is_new(dump, pod)}
        for key, pod in dump.pods.items():
            if pod.node_name or pod.phase not in ("", "Pending") or pod.deletion_timestamp is not None:
                continue
            if (
                (node := find_selected_node(dump, pod))
                and key not in keys
                and _applied_as(pod) not in applied
            ):
                # Without StorageClasses, the pod would seem to fit nowhere, although the real scheduler found a node.
                holder = pod if dump.objects.get("StorageClass") else replace(pod, volumes=())
                self._waiting.setdefault(node, []).append(holder)

    def describe_conflicts(self, pods: Sequence[Pod], placed: Mapping[str, str]) -> list[str]:
        """Return a doubt for each node on which the placed pods don't fit beside the waiting ones.

        `placed` has the node of each pod that got one, in the order in which they were scheduled.
        """
        view, holders = self._view, dict[str, list[str]]()
        for node in dict.fromkeys(placed.values()):
            for pod in self._waiting.get(node, ()):
                if key_of(pod) not in placed and (after := _add_if_it_fits(view, pod, node)):
                    view = after
                    holders.setdefault(node, []).append(key_of(pod))
        by_key, doubts = {key_of(pod): pod for pod in pods}, []
        for key, node in placed.items():
            if not holders:
                break
            if node not in holders:  # This pod may still matter for another one's affinity.
                view = view.with_pod(replace(with_own_uid(view, by_key[key]), node_name=node))
            elif after := _add_if_it_fits(view, by_key[key], node):
                view = after
            else:
                doubts.append(
                    f"The scheduler seems to be holding room on {node} for {abbreviate(holders.pop(node), 4)} while it "
                    "waits for a volume. kubedev counted that room as free, and used it for another pod."
                )
        return doubts


def _add_if_it_fits(view: SchedulerView, pod: Pod, node: str) -> SchedulerView | None:
    """Return the view with the pod on that node, or None if the scheduler wouldn't put it there."""
    # `nodeName` rules out the other nodes, and the nomination saves the time of checking them.
    pod = replace(view.apply_feature_gates(pod), node_name=node, nominated_node_name=node)
    if not view.framework(pod).pre_enqueue(pod).is_success:
        return None
    decision = view.decide(pod, preempting=False)
    if decision.node_name != node:
        return None
    view = reserve(view, decision).with_pod(with_own_uid(view, pod))
    queue = view.state.queue  # If the pod was nominated, it must not count twice.
    return replace(
        view, state=replace(view.state, queue=replace(queue, nominator=queue.nominator.delete(pod.uid)))
    )
