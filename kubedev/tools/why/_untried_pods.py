"""Notice the pods that fit, but that the cluster's real scheduler doesn't seem to have tried."""

from collections.abc import Iterator, Sequence

from kubedev.api.defaults import is_from_api_server
from kubedev.api.objects import Pod
from kubedev.scheduler.plugins.volumes.pod_claims import pod_claims
from kubedev.scheduler.queue.queued_pod import key_of
from kubedev.tools.dump.dump import Dump
from kubedev.tools.dump.scheduler_view import SchedulerView
from kubedev.tools.why._volume_waits import find_selected_node
from kubedev.tools.why.certainty import recorded_failure
from kubedev.tools.why.wording import abbreviate


def note_untried_pods(dump: Dump, view: SchedulerView, fitting: Sequence[Pod]) -> Iterator[str]:
    """Yield one note about the real pods among `fitting` on which their scheduler has left no mark."""
    reserved = {one.uid for claim in dump.of("ResourceClaim") for one in claim.reserved_for}
    # The scheduler reserves an existing volume by writing the claim's name into it.
    references = (volume.claim_ref for volume in dump.of("PersistentVolume") if volume.phase == "Available")
    binding = {(one.namespace, one.name) for one in references if one}
    names = []
    for pod in fitting:
        # A pod from -f can be an exact copy of one in the dump, so this compares identities.
        is_real = dump.pods.get(key_of(pod)) is pod and is_from_api_server(pod.manifest) and pod.phase
        was_tried = (
            recorded_failure(pod) is not None
            or pod.nominated_node_name
            or pod.uid in reserved
            or find_selected_node(view, pod)
            or any((pod.namespace, claim.name) in binding for claim in pod_claims(pod))
        )
        if is_real and view.state.queue.handles(pod.scheduler_name) and not was_tried:
            names.append(key_of(pod))
    if names:
        yield (
            f"The cluster's scheduler hasn't recorded an attempt to schedule {abbreviate(names, 4)}. That is normal "
            "for a new pod. If a pod stays Pending, check that the scheduler is running."
        )
