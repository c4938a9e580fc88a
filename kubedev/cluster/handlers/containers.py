"""Track the state of containers, based on what the container runtime reports."""

from typing import Any

from kubedev.api.immutable import replace
from kubedev.cluster import _revisions
from kubedev.cluster import events as e
from kubedev.cluster._programs import runner
from kubedev.cluster.handlers.kubelets import deliver_to_kubelet
from kubedev.cluster.state import ClusterState, with_container
from kubedev.kubelet.events import ContainerExited

__all__ = ["handle_ended", "handle_killed", "handle_printed", "handle_started", "handle_went_live"]

_SIGKILL = 9  # The simulated node runs Linux, and Windows has no signal.SIGKILL.
_SIGTERM_EXIT_CODE = 128 + 15


def handle_started(state: ClusterState, event: e.ContainerStarted) -> ClusterState:
    """Record that a container is running, and start its command. With GPUs, NVIDIA's runtime does that."""
    key = event.pod_uid, event.container
    state = with_container(state, *key, phase="running", pid=event.pid)
    record = state.kubelets[state.containers[key].node].pods.get(event.pod_uid)
    return runner.start(state, record.pod, key) if record and not state.gpu_nodes else state


def handle_printed(state: ClusterState, event: e.ContainerPrinted) -> ClusterState:
    """Record a line of a container's output."""
    output = state.containers[event.pod_uid, event.container].output
    return with_container(state, event.pod_uid, event.container, output=(*output, event.line))


def handle_ended(state: ClusterState, event: e.ContainerEnded) -> ClusterState:
    """Record that a container has exited, and notify its kubelet immediately.

    The simulated program exits with 0 whenever it is asked to stop. If the reason is that its pod was evicted or
    rejected, it gets the exit code of a workload that SIGTERM has interrupted instead.
    """
    uid, name, code = event.pod_uid, event.container, event.exit_code
    node = state.containers[uid, name].node
    record = state.kubelets[node].pods.get(uid)
    if code == 0 and record is not None and record.phase in ("Evicting", "Failed"):
        code = _SIGTERM_EXIT_CODE
    state = with_container(state, uid, name, phase="ended", exit_code=code)
    state = deliver_to_kubelet(state, e.OnKubelet(node, ContainerExited(uid, name, code)))
    record, lines = state.kubelets[node].pods.get(uid), state.containers[uid, name].log_lines
    if (
        state._revision >= _revisions.CONTAINER_PROGRAMS
        and record is not None
        and record.over
        and lines[-1:] == (runner.KEEPS_RUNNING,)
    ):
        return with_container(
            state, uid, name, log=lines[:-1]
        )  # A finished pod's log mustn't say that it runs.
    return state


def handle_killed(state: ClusterState, event: e.ContainerKilled) -> ClusterState:
    """Record that a container was killed with SIGKILL, without waiting for the runtime to report it."""
    uid, name = event.pod_uid, event.container
    attempt = state.containers[uid, name].attempt
    return handle_ended(state, e.ContainerEnded(uid, name, -_SIGKILL, attempt))


def handle_finished(state: ClusterState, event: e.ContainerFinished) -> ClusterState:
    """Record that a container's simulated command has ended."""
    return handle_ended(state, e.ContainerEnded(event.pod_uid, event.container, event.exit_code))


def handle_went_live(state: ClusterState, event: e.WentLive) -> ClusterState:
    """Handle a switch from in-memory containers to real processes.

    Every container that hasn't exited is about to be started again, so it goes back to `created` and loses its output.
    """
    reset: dict[str, Any] = {"phase": "created", "output": ()}
    restarted = {key: replace(c, **reset) for key, c in state.containers.items() if c.phase != "ended"}
    return replace(state, containers={**state.containers, **restarted})
