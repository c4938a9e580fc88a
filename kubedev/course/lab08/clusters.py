"""Build the cluster that lab 08 restarts, and the manifests of its pods."""

import json

from kubedev.course.pod_manifest import GPU, pod_manifest
from kubedev.lab import Cluster

__all__ = ["NODE", "corrupt_checkpoint", "inference_manifest", "start_cluster"]

NODE = "gpu-node-1"


def _container(name: str, image: str, gpus: int) -> dict[str, object]:
    resources = {"resources": {"limits": {GPU: gpus}}} if gpus else {}
    return {"name": name, "image": f"example.com/{image}:1", **resources}


def _manifest(name: str, **spec: object) -> str:
    return json.dumps({"apiVersion": "v1", "kind": "Pod", "metadata": {"name": name}, "spec": spec})


def inference_manifest(*, init_gpus: int = 1, server_gpus: int = 1) -> str:
    """Return the manifest of `inference`, whose init container and app container can each request GPUs."""
    return _manifest(
        "inference",
        initContainers=[_container("download", "download", init_gpus)],
        containers=[_container("server", "inference", server_gpus)],
    )


def start_cluster(*, web: bool = False, inference: bool = False, name: str = "cluster") -> Cluster:
    """Start a node with four GPUs and the pod `trainer`, which uses two of them.

    Pass `web=True` or `inference=True` to also create the pod with that name.
    """
    cluster = Cluster(nodes=1, name=name, transport="memory")
    cluster.start_plugin(GPU, devices=4)
    cluster.kubectl("apply -f -", stdin=_manifest("trainer", containers=[_container("main", "trainer", 2)]))
    if web:
        cluster.kubectl("apply -f -", stdin=pod_manifest("web", {"cpu": 1}))
    if inference:
        cluster.kubectl("apply -f -", stdin=inference_manifest())
    return cluster


def corrupt_checkpoint(checkpoint: str) -> str:
    """Change one character of a checkpoint, so that its checksum no longer matches."""
    return checkpoint.replace('"d0"', '"d9"', 1)
