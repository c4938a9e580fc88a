"""A pod's `activeDeadlineSeconds`. Go: `pkg/kubelet/active_deadline.go`."""

from collections.abc import Iterator

from kubedev.api.objects import Pod
from kubedev.cluster import _revisions
from kubedev.cluster import events as e
from kubedev.cluster.state import ClusterState
from kubedev.kubelet.events import DeadlinePassed


def _deadlines(state: ClusterState) -> Iterator[tuple[Pod, float]]:
    """Yield each active pod that has a deadline, which counts from when its kubelet first saw it."""
    if state._revision < _revisions.POD_DEADLINES:
        return
    for pod in state.store.pods.values():
        seconds = (pod.manifest.get("spec") or {}).get("activeDeadlineSeconds")
        if (
            isinstance(seconds, int | float)
            and pod.start_time is not None
            and pod.node_name in state.kubelets
        ):
            record = state.kubelets[pod.node_name].pods.get(pod.uid)
            if record is not None and record.phase in ("Starting", "Running"):
                yield pod, pod.start_time + min(seconds, 2**63)


def next_due(state: ClusterState) -> float | None:
    """Return the time of the next deadline. For one that a patch has moved into the past, that is in a second."""
    return min((time if time > state.now else state.now + 1 for _, time in _deadlines(state)), default=None)


def passed(state: ClusterState) -> list[e.Event]:
    """Return the events that make the kubelets stop the pods whose time is up."""
    late = (pod for pod, time in _deadlines(state) if time <= state.now)
    return [e.OnKubelet(pod.node_name, DeadlinePassed(pod.uid)) for pod in late]
