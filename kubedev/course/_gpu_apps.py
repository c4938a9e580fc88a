"""Clusters and workloads for the labs in which NVIDIA's plugin runs as a pod."""

import json
from collections.abc import Mapping
from typing import Any

from kubedev.api.objects import Pod
from kubedev.lab import Cluster

PLUGIN = "nvidia-device-plugin"


def gpu_cluster(*nodes: Any, name: str = "cluster") -> Cluster:
    """Start an in-memory cluster. Each argument describes one node's GPUs, as an entry of `Cluster(gpus=...)`."""
    return Cluster(
        nodes=len(nodes), gpus=list(nodes), controllers=True, version="1.34", name=name, transport="memory"
    )


def configure_plugin(cluster: Cluster, config: str) -> None:
    """Install the plugin if necessary, and restart it with this text as its config file."""
    write_plugin_config(cluster, config)
    restart_plugin(cluster)


def write_plugin_config(cluster: Cluster, config: str) -> None:
    """Install the plugin if necessary, and set the config file that it reads at its next start."""
    cluster.apply(f"{PLUGIN}-config")
    patch = json.dumps({"data": {"config.yaml": f"version: v1\n{config}\n"}})
    cluster.kubectl(f"-n kube-system patch configmap {PLUGIN} -p '{patch}'")


def restart_plugin(cluster: Cluster) -> None:
    """Replace the plugin's pods."""
    cluster.kubectl(f"-n kube-system delete pods -l app={PLUGIN}")


def deployment(
    name: str, limits: Mapping[str, int], memory: str, *, image: str = "", replicas: int = 1, **spec: object
) -> str:
    """Return the manifest of a Deployment whose pods use this much GPU memory. `spec` adds fields to the pods."""
    container = {
        "name": "main",
        "image": image or f"example.com/{name}:1",
        "command": ["gpu-workload", "--memory", memory],
        "resources": {"limits": dict(limits)} if limits else {},
    }
    template = {"metadata": {"labels": {"app": name}}, "spec": {"containers": [container], **spec}}
    return json.dumps(
        {
            "apiVersion": "apps/v1",
            "kind": "Deployment",
            "metadata": {"name": name},
            "spec": {
                "replicas": replicas,
                "strategy": {"type": "Recreate"},  # A rolling update would need a spare GPU.
                "selector": {"matchLabels": {"app": name}},
                "template": template,
            },
        }
    )


def offers_gpus(cluster: Cluster, node: str = "gpu-node-1") -> bool:
    """Return whether a node has allocatable GPUs, replicas or MIG instances."""
    offered = cluster.node(node).allocatable
    return any(name.startswith("nvidia.com/") and amount.value() for name, amount in offered.items())


def pods_of(cluster: Cluster, app: str | None = None) -> list[Pod]:
    """Return the pods in the default namespace, or only those of one app."""
    pods = cluster.state.store.pods.values()
    return [pod for pod in pods if pod.namespace == "default" and app in (None, pod.labels.get("app"))]


def count_working(cluster: Cluster, app: str, gibibytes: int) -> int:
    """Count an app's pods that are using at least this much memory on a GPU that was allocated to them."""
    pods = [pod for pod in pods_of(cluster, app) if pod.node_name in cluster.state.store.nodes]
    uids = {pod.uid for pod in pods if any(gpu.allocated for gpu in cluster.gpus_of(pod.name))}
    containers = [each for each in cluster.state.containers.values() if each.pod_uid in uids]
    return len({each.pod_uid for each in containers if each.gpu and each.gpu.memory >= gibibytes * 1024})
