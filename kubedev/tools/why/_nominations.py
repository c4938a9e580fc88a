"""Helpers for a *nominated* pod, which is a Pending pod for which the scheduler is keeping room on a node."""

from kubedev.api.immutable import replace
from kubedev.api.objects import Pod
from kubedev.scheduler.cache.snapshot import priority_of
from kubedev.tools.dump.scheduler_view import SchedulerView


def drop_nomination(view: SchedulerView, pod: Pod) -> SchedulerView:
    """Return the view without the pod's nomination, so that it counts once. Go: `DeleteNominatedPodIfExists`."""
    queue = view.state.queue
    if not queue.nominator.node_of(pod.uid):
        return view
    queue = replace(queue, nominator=queue.nominator.delete(pod.uid))
    return SchedulerView(replace(view.state, queue=queue), view.rules, view.kubectl_results)


def find_terminating_victims(view: SchedulerView, pod: Pod) -> list[Pod]:
    """Return the lower-priority pods that are still terminating on the pod's nominated node."""
    info = view.node(pod.nominated_node_name)
    return [
        one.pod
        for one in (info.pods if info else ())
        if one.pod.deletion_timestamp is not None and priority_of(one.pod) < priority_of(pod)
    ]
