"""Notice that a node's kubelet has rejected pods like the one that the scheduler would send there.

The scheduler doesn't learn from rejections, so it keeps choosing such a node.
"""

from collections.abc import Iterator, Sequence

from kubedev.api.objects import Pod
from kubedev.api.requests import compute_pod_resource_request
from kubedev.scheduler.queue.queued_pod import key_of
from kubedev.tools.dump.dump import Dump
from kubedev.tools.why.amounts import amounts_by_name
from kubedev.tools.why.new_pods import workload_of
from kubedev.tools.why.wording import abbreviate, format_count

UNFORESEEABLE_REASONS = ("UnexpectedAdmissionError", "TopologyAffinityError", "SMTAlignmentError", "OutOf")
"""The beginnings of the reasons for rejections that the scheduler can't foresee."""
SPEC_REASONS = ("NodeAffinity", "NodePorts", "TaintToleration", "SysctlForbidden", "AppArmor", "PodOS")
"""The same for rejections that depend on a pod's other settings, so they only matter to the same workload."""


def describe_repeated_rejections(
    dump: Dump, predictions: Sequence[tuple[Pod, str]]
) -> Iterator[tuple[str, bool]]:
    """Yield `(sentence, is_ongoing)` for each predicted node that has rejected similar pods.

    The problem is ongoing if there were several rejections, and the node hasn't started a similar pod since.
    """
    if not any(node for _, node in predictions):
        return
    failed: dict[str, list[Pod]] = {}
    for other in dump.pods.values():
        if other.phase == "Failed" and other.reason.startswith(UNFORESEEABLE_REASONS + SPEC_REASONS):
            failed.setdefault(other.node_name, []).append(other)
    for pod, node in predictions:
        rejected = [other for other in failed.get(node, ()) if node and _is_similar(pod, other)]
        if not rejected or [key_of(other) for other in rejected] == [key_of(pod)]:
            continue
        del failed[node]  # one sentence for each node is enough
        latest = max(rejected, key=_time_of)
        has_recovered = any(
            _time_of(other) > _time_of(latest) and _is_similar(other, latest)
            for other in dump.pods.values()
            if other.node_name == node and other.phase in ("Running", "Succeeded")
        )
        outlook = (
            "The node has started a similar pod since then."
            if has_recovered
            else "The scheduler doesn't take that into account, so the node may reject the next one too."
        )
        yield (
            f"The kubelet on {node} has rejected {format_count(len(rejected), 'similar pod')} with "
            f"{', '.join(sorted({other.reason for other in rejected}))} "
            f"({abbreviate(list(map(key_of, rejected)), 2)}). {outlook}",
            len(rejected) > 1 and not has_recovered,
        )


def _time_of(pod: Pod) -> float:
    return pod.start_time or pod.creation_timestamp or 0


def _is_similar(pod: Pod, rejected: Pod) -> bool:
    """Return whether a pod needs at least the devices of a rejected pod. Without devices, compare all requests."""
    if rejected.reason.startswith(SPEC_REASONS):
        return workload_of(pod) == workload_of(rejected)
    wanted, failed = (amounts_by_name(compute_pod_resource_request(one)) for one in (pod, rejected))
    devices = [name for name in failed if "/" in name]
    return all(wanted.get(name, 0) >= failed[name] for name in devices) if devices else wanted == failed
