"""Notice when the result may be wrong because a workload from `-f` already has running or nominated pods."""

from collections import Counter
from collections.abc import Iterable, Iterator, Mapping
from functools import reduce

from kubedev.api.immutable import replace
from kubedev.api.matching.pod_affinity_terms import matches_all, parse_affinity_terms
from kubedev.api.objects import Pod
from kubedev.api.parsing.custom_workloads import JOBSET, LWS
from kubedev.api.types.workloads import workload_spec
from kubedev.scheduler.cache.snapshot import priority_of
from kubedev.scheduler.cycle import Decision
from kubedev.scheduler.event_handlers import FINISHED_PHASES
from kubedev.tools.dump.admit import template_key
from kubedev.tools.dump.dump import Dump
from kubedev.tools.dump.scheduler_view import SchedulerView
from kubedev.tools.why._nominations import drop_nomination, find_terminating_victims
from kubedev.tools.why.new_pods import _is_new, workload_of
from kubedev.tools.why.remedies.change import remove_pods
from kubedev.tools.why.wording import abbreviate

NAME_LABELS = {"JobSet": f"{JOBSET}/jobset-name", "LeaderWorkerSet": f"{LWS}/name"}
"""These workloads own their pods through Jobs or StatefulSets, so only a label connects a running pod to them."""


def warn_about_running_workloads(
    dump: Dump, view: SchedulerView, pods: Iterable[Pod], failures: Mapping[str, Decision]
) -> Iterator[str]:
    """Yield one warning that names the workloads from `-f` whose existing pods may keep out a pod in `failures`.

    That is the case if the pod fits by itself, either in the cluster as it is or once those existing pods are removed.
    `pods` are the pods that the user asked about, and `view` is the cluster without them.
    """
    if not failures:
        return
    pods = [*pods, *dump._applied_pods]
    applied = dump._applied_workloads.keys() | {_applied_as(pod) for pod in pods if _is_new(dump, pod)}
    if not applied:
        return
    running = [one.pod for info in view.nodes for one in info.pods if _applied_as(one.pod) in applied]
    owners = set(map(workload_of, running))  # `warn_about_double_counting` covers these workloads' own pods.
    left = (failure.pod for failure in failures.values() if workload_of(failure.pod) not in owners)
    # Try one pod for each template. A DaemonSet's pods are all tried, because each has an affinity for its own node.
    samples = {(template_key(pod), id(pod.affinity)): pod for pod in left}.values()
    if not samples:
        return
    # A nomination only keeps out pods of the same or a lower priority.
    lowest = min(map(priority_of, samples))
    nominated = [
        pod
        for pod, node in view.state.queue.nominator.nominations.values()
        if _applied_as(pod) in applied and priority_of(pod) >= lowest and view.node(node)
    ]
    if not running and not nominated:
        return
    partners = {_template_and_labels(pod): pod for pod in pods}
    trials = [_without_affinity_for(partners, pod, view) for pod in samples]
    victims = [one for pod in nominated for one in find_terminating_victims(view, pod)]
    leaving = list({pod.uid: pod for pod in running + victims}.values())  # Replicas can share a victim.
    emptied, _, _ = remove_pods(leaving)(reduce(drop_nomination, nominated, view), trials[0])
    if any(one.decide(pod, preempting=False).node_name for one in (emptied, view) for pod in trials):
        workloads = map(_applied_as, running + nominated)
        names = sorted({f"{kind} {namespace}/{name}" for namespace, kind, name in workloads})
        yield (
            f"These workloads from -f are already in the cluster: {abbreviate(names, 10)}. kubedev counted their "
            "existing pods in addition to the new ones, so a real update may leave more room. "
            "If a workload hasn't changed, leave it out of -f."
        )


def warn_about_missing_replicas(dump: Dump) -> Iterator[str]:
    """Yield a warning for each workload from `-f` that leaves out `replicas`, but has several pods in the dump."""
    unsized = {
        key
        for key, one in dump._applied_workloads.items()
        if one.kind in ("Deployment", "StatefulSet", "ReplicaSet") and not workload_spec(one).has("replicas")
    }
    if not unsized:
        return
    # Count by owner, because during a rollout, a Deployment with one replica has a pod in each of two ReplicaSets.
    counts = Counter(
        (workload_of(pod), (pod.namespace, owner.kind, owner.name))
        for pod in dump.pods.values()
        for owner in pod.owner_references
        if owner.controller and pod.phase not in FINISHED_PHASES and pod.deletion_timestamp is None
    )
    scaled = {key for workload_and_owner, count in counts.items() if count > 1 for key in workload_and_owner}
    for namespace, kind, name in sorted(unsized & scaled):
        yield (
            f"{kind} {namespace}/{name} has several pods, but its manifest doesn't set `replicas`, so kubedev "
            "counted only one new pod. To check them all, set `replicas` in a copy of the manifest."
        )


def _without_affinity_for(partners: Mapping[object, Pod], pod: Pod, view: SchedulerView) -> Pod:
    """Drop the pod affinity if it matches one of the `partners`, because the pod is tried without them."""
    if not pod.affinity or not pod.affinity.pod_affinity:
        return pod
    terms = parse_affinity_terms(pod).with_namespaces(view.snapshot.context.namespace_labels)
    own_key = _template_and_labels(pod)  # An identical pod is no help, because it needs the same partner.
    if any(key != own_key and matches_all(terms.required_affinity, one) for key, one in partners.items()):
        return replace(pod, affinity=replace(pod.affinity, pod_affinity=None))
    return pod


def _template_and_labels(pod: Pod) -> object:
    return template_key(pod), frozenset(pod.labels.items())


def _applied_as(pod: Pod) -> tuple[str, str, str]:
    """Like `workload_of`, but also recognize the workloads in `NAME_LABELS`."""
    for kind, label in NAME_LABELS.items():
        if label in pod.labels:
            return pod.namespace, kind, pod.labels[label]
    return workload_of(pod)
