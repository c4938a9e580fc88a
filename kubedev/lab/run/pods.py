"""`Cluster` methods that act on pods and their containers.

`@action` marks a method that changes the cluster (see `kubedev.lab.run.actions`). Each method calls `self.do`, which
sends events to the simulation and waits until they have been handled.
"""

from kubedev.cluster import events as e
from kubedev.cluster.controllers import podgc
from kubedev.lab.run.actions import action
from kubedev.lab.run.branches import Branches
from kubedev.lab.run.lookup import find_pod

__all__ = ["PodActions"]


class PodActions(Branches):
    """Delete pods, kill containers and remove scheduling gates."""

    @action
    def delete(self, pod: str, grace_seconds: int | None = None, force: bool = False) -> None:
        """Delete a pod and wait until it is gone, as `kubectl delete` does.

        If the pod's node has been deleted, the clock advances until the pod is garbage collected. If its kubelet
        is disconnected, this method returns while the pod is still terminating.

        Args:
            pod: The pod's name, or `namespace/name`.
            grace_seconds: The time that the containers get to exit. The default is the pod's own grace period.
            force: Whether to remove the Pod object immediately.

        Raises:
            KeyError: If the pod doesn't exist.
            ValueError: If `grace_seconds` is negative, or is positive and combined with `force`.
        """
        if force and grace_seconds:
            raise ValueError("--force and --grace-period greater than 0 cannot be specified together")
        if grace_seconds is not None and grace_seconds < 0:
            raise ValueError(f"expected a grace period of 0 seconds or more, got {grace_seconds}")
        grace = 0 if force else grace_seconds if grace_seconds is None else max(grace_seconds, 1)
        uid = find_pod(self.state, pod).uid
        self.do(e.PodDeletionRequested(uid, grace))
        while (
            uid in self.state.store.pods and self.state.store.pods[uid].node_name not in self.state.kubelets
        ):
            self.do(e.ClockAdvanced(podgc.next_run(self.state.now) - self.state.now, asked=0))

    @action
    def kill_container(self, pod: str, container: str = "") -> None:
        """Send SIGKILL to a container.

        Args:
            pod: The pod's name, or `namespace/name`.
            container: The container's name. The default is the pod's first running container.

        Raises:
            KeyError: If the pod doesn't exist.
            ValueError: If the container isn't running.
        """
        uid = find_pod(self.state, pod).uid
        running = [c for c in self.state.containers.values() if c.pod_uid == uid and c.phase == "running"]
        found = next((c for c in running if container in ("", c.name)), None)
        if found is None:
            names = ", ".join(c.name for c in running) or "none"
            named = f" named {container!r}" if container else ""
            raise ValueError(f"pod {pod} has no running container{named} (running containers: {names})")
        self.do(e.ContainerKilled(uid, found.name))

    @action
    def remove_gate(self, pod: str, gate: str) -> None:
        """Remove a scheduling gate from a pod. The scheduler considers the pod once it has no gates left.

        Args:
            pod: The pod's name, or `namespace/name`.
            gate: The gate's name.

        Raises:
            KeyError: If the pod doesn't exist.
            ValueError: If the pod doesn't have this gate.
        """
        found = find_pod(self.state, pod)
        if gate not in found.scheduling_gates:
            names = ", ".join(found.scheduling_gates) or "none"
            raise ValueError(f"pod {pod} has no scheduling gate {gate!r} (its gates: {names})")
        self.do(e.PodUngated(found.uid, gate))
