"""Recognize the signs of ExtendedResourceToleration, an optional admission plugin.

If a new pod requests a resource such as `nvidia.com/gpu`, the plugin lets it tolerate the taint with the same name.
The API doesn't say which admission plugins are on.
"""

import re
from collections.abc import Iterable, Iterator
from functools import cache, partial

from kubedev.api.immutable import replace
from kubedev.api.names import is_extended_resource_name
from kubedev.api.objects import Pod
from kubedev.api.selectors import Toleration
from kubedev.scheduler.queue.queued_pod import key_of
from kubedev.tools.dump.dump import Dump
from kubedev.tools.dump.scheduler_view import SchedulerView
from kubedev.tools.dump.select_pods import differ_only_in_name
from kubedev.tools.why._preemption import preemption_of

MANAGED_VERSION = re.compile(r"-(gke|eks)\b")
AKS_LABEL_PREFIX = "kubernetes.azure.com/"


def describe_added_tolerations(
    dump: Dump, view: SchedulerView, unschedulable: Iterable[Pod]
) -> Iterator[str]:
    """Yield a doubt for each new pod that would fit with the plugin's tolerations, if the plugin seems to be on."""
    sign_for, previous = cache(partial(_find_sign, dump, view)), None
    for pod in unschedulable:
        if previous is not None and differ_only_in_name(previous, pod):
            continue
        previous = pod
        missing = [
            one for one in map(_toleration_for, _extended_resources(pod)) if one not in pod.tolerations
        ]
        if sign := next(filter(None, (sign_for(one.key) for one in missing)), ""):
            decision = view.decide(replace(pod, tolerations=(*pod.tolerations, *missing)))
            preemption = preemption_of(decision)
            if node := decision.node_name or (preemption and preemption.node_name):
                yield (
                    f"The API server may add a toleration for {', '.join(one.key for one in missing)} to "
                    f"{key_of(pod)}, which could then run on {node}. The admission plugin "
                    f"ExtendedResourceToleration does that, and {sign}. To find out, use --live --server-dry-run."
                )


def _extended_resources(pod: Pod) -> list[str]:
    names = {name for container in (*pod.init_containers, *pod.containers) for name in container.requests}
    return sorted(filter(is_extended_resource_name, names))


def _toleration_for(resource: str) -> Toleration:
    return Toleration(resource, "Exists", effect="NoSchedule")


def _find_sign(dump: Dump, view: SchedulerView, resource: str) -> str:
    """Return why the plugin seems to be on, or "" if it doesn't or if no taint is named after the resource."""
    if not any(taint.key == resource for node in dump.nodes for taint in node.taints):
        return ""
    with_devices = [pod for pod in dump.pods.values() if pod.resource_version and _extended_resources(pod)]
    users = [pod for pod in with_devices if resource in _extended_resources(pod)] or with_devices
    if users:  # the plugin would have changed the newest pod, even if it was turned on after the others
        newest = max(users, key=lambda pod: pod.creation_timestamp or 0)
        names = [resource] if resource in _extended_resources(newest) else _extended_resources(newest)
        if all(_toleration_for(name) in newest.tolerations for name in names):
            return f"{key_of(newest)} has exactly such a toleration"
        if resource in names:
            return ""
    is_managed = MANAGED_VERSION.search(f"{view.rules.detected} {dump.version}") or any(
        key.startswith(AKS_LABEL_PREFIX) for node in dump.nodes[:5] for key in node.labels
    )
    return "managed clusters like this one often turn it on" if is_managed else ""
