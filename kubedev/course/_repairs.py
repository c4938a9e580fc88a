"""Questions about a cluster that the goals and hints of several repair exercises ask."""

from collections.abc import Iterable, Iterator
from typing import Any

from kubedev.api.objects import Pod
from kubedev.api.selectors import Taint
from kubedev.cluster.controllers._workloads.manifests import template_of
from kubedev.cluster.controllers._workloads.queries import is_finished, pods_of_workload, progress_of
from kubedev.cluster.state import ClusterState
from kubedev.course._gpu_apps import offers_gpus, pods_of
from kubedev.lab import Cluster, Goal
from kubedev.lab.teaching.scenario import hints_while
from kubedev.scheduler.plugins.taint_toleration import tolerates

PLUGIN_DAEMON_SET = "DaemonSet nvidia-device-plugin"


def is_still_running(cluster: Cluster, name: str) -> bool:
    """Return whether a pod is running, and isn't a replacement for an earlier pod with its name."""
    pod = cluster.pod(name)
    if pod.node_name not in cluster.state.store.nodes:
        return False
    return pod.phase == "Running" and pod.deletion_timestamp is None and pod.uid == f"default/{name}"


def is_on(pod: Pod, node: str) -> bool:
    """Return whether a pod takes up room on a node. One that the kubelet has rejected only keeps the node's name."""
    return pod.node_name == node and not is_finished(pod)


def is_ready(pod: Pod) -> bool:
    """Return whether all of a pod's containers are up."""
    return any(each.type == "Ready" and each.status == "True" for each in pod.conditions)


def keeps_running(sentence: str, names: Iterable[str]) -> Goal:
    """Return the goal that the student leaves these pods alone."""
    return Goal(
        sentence,
        lambda cluster: all(is_still_running(cluster, name) for name in names),
        "A pod that had to keep running was stopped, and a new pod with the same name doesn't count.",
        final=True,
    )


def _has_manual_plugin(cluster: Cluster, node: str) -> bool:
    plugins = cluster.state.plugins.values()
    return any(plugin.node == node and plugin.alive and plugin.settings is None for plugin in plugins)


def plugin_pod_works(cluster: Cluster, node: str = "gpu-node-1") -> bool:
    """Return whether a node offers GPUs, and not because of a plugin that was started from Python."""
    return offers_gpus(cluster, node) and not _has_manual_plugin(cluster, node)


def relies_on_a_manual_plugin(cluster: Cluster) -> bool:
    """Return whether a plugin that was started from Python is running, or has given devices to a running pod."""
    nodes = cluster.state.gpu_nodes
    running = [pod for pod in pods_of(cluster) if pod.phase == "Running"]
    return any(_has_manual_plugin(cluster, node) for node in nodes) or not all(
        nodes[pod.node_name].find(device) for pod in running for device in cluster.devices_of(pod.name)
    )


MANUAL_PLUGIN_HINTS = hints_while(
    relies_on_a_manual_plugin,
    "Nothing restarts a plugin that you started by hand. Get the cluster to start a new pod with the "
    "plugin, and then replace any pod that got its GPUs from yours.",
)


def warn_if_no_gpus(cluster: Cluster, *nodes: str) -> str:
    """Return a paragraph for the end of a pass's explanation if one of these nodes offers no GPUs, or else ""."""
    for node in nodes:
        if node in cluster.state.store.nodes and not offers_gpus(cluster, node):
            return (
                f"\n\nBut `{node}` offers no GPUs right now, so check its plugin. Its running pods keep their GPUs, "
                "but a replacement wouldn't get any there."
            )
    return ""


def pod_template(cluster: Cluster, name: str) -> Pod:
    """Return the pod that a workload would create now. Raises KeyError if there is no such workload."""
    workload = {each.name: each for each in cluster.state.store.workloads.values()}[name]
    return Pod.parse({"metadata": {"name": name}, "spec": template_of(workload)["spec"]})


def tolerates_taint(pod: Pod, taint: Taint) -> bool:
    """Return whether any of a pod's tolerations matches a taint."""
    return any(tolerates(toleration, taint) for toleration in pod.tolerations)


def has_nvidia_runtime(cluster: Cluster, name: str) -> bool:
    """Return whether a workload's pod template asks for NVIDIA's runtime."""
    return bool(pod_template(cluster, name).manifest["spec"].get("runtimeClassName") == "nvidia")


def holds_failed_gpu(cluster: Cluster, app: str) -> bool:
    """Return whether one of an app's pods has been allocated a GPU that has failed."""
    state = cluster.state
    failed = {gpu.id for node in state.gpu_nodes.values() for gpu in node.gpus if gpu.failed}
    pods = [pod for pod in state.store.pods.values() if pod.labels.get("app") == app and not is_finished(pod)]
    return any(failed.intersection(cluster.devices_of(f"{pod.namespace}/{pod.name}")) for pod in pods)


def is_working(cluster: Cluster, pod: Pod) -> bool:
    """Return whether a pod is running and has stopped waiting for the other pods of its Job."""
    container = cluster.state.containers.get((pod.uid, pod.containers[0].name))
    return pod.phase == "Running" and container is not None and container.work_started is not None


def holds_idle_gpus(cluster: Cluster, job: str) -> bool:
    """Return whether one of a Job's pods is running, but still waiting for its peers."""
    pods = [pod for pod in cluster.state.store.pods.values() if pod.labels.get("job-name") == job]
    return any(pod.phase == "Running" and not is_working(cluster, pod) for pod in pods)


def past_states(cluster: Cluster) -> Iterator[ClusterState]:
    """Yield the cluster's states, from the present one back to the first."""
    history = cluster.history
    return (history[step].state for step in range(cluster.position, history.first - 1, -1))


def latest_pod(cluster: Cluster, name: str) -> Pod:
    """Return a pod, or its last state if it was deleted. Deleting a pod doesn't repair its manifest."""
    pods = (pod for state in past_states(cluster) for pod in state.store.pods.values())
    return next(pod for pod in pods if pod.name == name and pod.deletion_timestamp is None)


class JobRecord:
    """What the latest Job with some name has done, even if it or its pods have been deleted since.

    Attributes:
        manifest: The Job's manifest, or an empty dict if there has been no such Job.
        succeeded: How many of its pods have succeeded.
        has_failed: Whether the Job has given up.
        most_at_once: The largest number of its pods that have been running at the same time.
    """

    def __init__(self, cluster: Cluster, name: str) -> None:
        self.manifest: dict[str, Any] = {}
        self.succeeded = self.most_at_once = 0
        self.has_failed = False
        for state in past_states(cluster):
            job = state.store.workloads.get(f"Job/default/{name}")
            if job is None and self.manifest:
                break  # An earlier Job with this name doesn't count.
            if job is None:
                continue
            progress = progress_of(job, state)
            self.manifest = self.manifest or dict(job.manifest)
            self.succeeded = max(self.succeeded, len(progress.succeeded))
            self.has_failed |= progress.condition("Failed").status == "True"
            running = sum(pod.phase == "Running" for pod in pods_of_workload(job, state))
            self.most_at_once = max(self.most_at_once, running)

    @property
    def ran_short_of_pods(self) -> bool:
        """Whether some of its work was done although all of its pods never ran at once."""
        return bool(self.succeeded and self.most_at_once < self.manifest["spec"].get("completions", 1))
