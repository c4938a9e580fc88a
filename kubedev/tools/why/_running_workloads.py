"""Notice when a workload from `-f` that is already running may be what keeps another new pod off the nodes."""

from collections.abc import Iterable, Iterator, Mapping

from kubedev.api.objects import Pod
from kubedev.api.parsing.custom_workloads import JOBSET, LWS
from kubedev.scheduler.cycle import Decision
from kubedev.tools.dump.admit import template_key
from kubedev.tools.dump.dump import Dump
from kubedev.tools.dump.scheduler_view import SchedulerView
from kubedev.tools.why.new_pods import _is_new, workload_of
from kubedev.tools.why.remedies.change import remove_pods
from kubedev.tools.why.wording import abbreviate

NAME_LABELS = {"JobSet": f"{JOBSET}/jobset-name", "LeaderWorkerSet": f"{LWS}/name"}
"""These workloads own their pods through Jobs or StatefulSets, so only a label connects a running pod to them."""


def warn_about_running_workloads(
    dump: Dump, view: SchedulerView, pods: Iterable[Pod], failures: Mapping[str, Decision]
) -> Iterator[str]:
    """Yield one warning that names the running workloads from `-f`, if they may be in the way of a pod in `failures`.

    They may be in its way if it fits by itself, either in the cluster as it is or once their running pods are removed.
    `pods` are all the pods that the user asked about, and `view` is the cluster without them.
    """
    applied = dump._applied_workloads | {_applied_as(pod) for pod in pods if _is_new(dump, pod)}
    if not failures or not applied:
        return
    running = [one.pod for info in view.nodes for one in info.pods if _applied_as(one.pod) in applied]
    owners = set(map(workload_of, running))  # `warn_about_double_counting` covers these workloads' own pods.
    left = (failure.pod for failure in failures.values() if workload_of(failure.pod) not in owners)
    # Try one pod for each template. A DaemonSet's pods are all tried, because each has an affinity for its own node.
    samples = {(template_key(pod), id(pod.affinity)): pod for pod in left}.values()
    if not running or not samples:
        return
    emptied, _, _ = remove_pods(running)(view, running[0])
    if any(one.decide(pod, preempting=False).node_name for one in (emptied, view) for pod in samples):
        names = sorted({f"{kind} {namespace}/{name}" for namespace, kind, name in map(_applied_as, running)})
        yield (
            f"These workloads from -f are already running: {abbreviate(names, 10)}. kubedev counted their existing "
            "pods in addition to the new ones, so a real update may leave more room for other pods. "
            "If a workload hasn't changed, leave it out of -f."
        )


def _applied_as(pod: Pod) -> tuple[str, str, str]:
    """Like `workload_of`, but also recognize the workloads in `NAME_LABELS`."""
    for kind, label in NAME_LABELS.items():
        if label in pod.labels:
            return pod.namespace, kind, pod.labels[label]
    return workload_of(pod)
