"""Building blocks for exercises on a cluster whose nodes have GPUs and run NVIDIA's plugin."""

import json
from collections.abc import Collection

from kubedev.course.pod_manifest import GPU
from kubedev.lab import Cluster, Goal


def deploy(cluster: Cluster, name: str, gpus: int, resource: str = GPU) -> None:
    """Create or update a Deployment with one pod that runs the sample workload on its GPUs."""
    container = {
        "name": "main",
        "image": f"example.com/{name}:1",
        "command": ["gpu-workload"],
        "resources": {"limits": {resource: gpus}},
    }
    template = {"metadata": {"labels": {"app": name}}, "spec": {"containers": [container]}}
    spec = {"selector": {"matchLabels": {"app": name}}, "template": template}
    manifest = {"apiVersion": "apps/v1", "kind": "Deployment", "metadata": {"name": name}, "spec": spec}
    cluster.kubectl("apply -f -", stdin=json.dumps(manifest))


def runs_on_working_gpus(name: str, count: int) -> Goal:
    """Return the goal that a workload runs on this many working GPUs, which the kubelet has allocated to it."""

    def test(cluster: Cluster) -> bool:
        pods = [pod for pod in cluster.state.store.pods.values() if pod.labels.get("app") == name]
        return any(
            sum(gpu.works and gpu.allocated for gpu in cluster.gpus_of(pod.name)) == count for pod in pods
        )

    gpus = {1: "one working GPU", 2: "two working GPUs"}[count]
    return Goal(f"`{name}` is running with {gpus}.", test)


def hardware_is_unchanged(failed: Collection[tuple[str, int]]) -> Goal:
    """Return the goal that the GPUs in `failed`, given as (node, index), haven't been repaired with Python."""
    return Goal(
        "The hardware is unchanged.",
        lambda cluster: all(cluster.state.gpu_nodes[node].gpus[index].failed for node, index in failed),
        "Marking a GPU as healthy wouldn't repair it on a real node.",
        final=True,
    )
