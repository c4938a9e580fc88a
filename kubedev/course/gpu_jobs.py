"""Build the GPU pods and nodes for labs 10 and 11.

You can use the pods in two ways. To run them on a simulated cluster, call `start_cluster`. To pass them directly to the
scheduler, without a cluster, call `make_nodes` and `run_scheduling_cycle`.
"""

import json
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import replace
from functools import lru_cache
from typing import NamedTuple

from kubedev.api._words import format_count
from kubedev.api.defaults import default_pod
from kubedev.api.manifests import load
from kubedev.api.objects import Pod
from kubedev.api.quantity import Quantity
from kubedev.api.requests import compute_pod_resource_request
from kubedev.core.node_info import NodeInfo
from kubedev.course.pod_manifest import GPU, pod_manifest
from kubedev.lab import Cluster
from kubedev.lab.run.apply_manifest import new_node
from kubedev.scheduler.cache.snapshot import Snapshot
from kubedev.scheduler.context import Context
from kubedev.scheduler.cycle import Decision, schedule_one
from kubedev.scheduler.framework import Framework
from kubedev.scheduler.plugins.default_plugins import default_framework

__all__ = [
    "Layout",
    "PodSketch",
    "format_count",
    "is_running",
    "make_node",
    "make_nodes",
    "run_scheduling_cycle",
    "start_cluster",
]


class PodSketch(NamedTuple):
    """A short description of a pod. Its memory request is 4 GiB per CPU, which matches the nodes' ratio."""

    name: str
    gpus: int
    cpus: int = 1
    priority: int = 0

    def manifest(self, node: str = "", priority_class: str = "") -> str:
        """Return the pod's manifest."""
        requests: dict[str, int | str] = {"cpu": self.cpus, "memory": f"{4 * self.cpus}Gi"}
        pod = json.loads(
            pod_manifest(self.name, requests | ({GPU: self.gpus} if self.gpus else {}), node=node)
        )
        if priority_class:
            pod["spec"]["priorityClassName"] = priority_class
        return json.dumps(pod)

    def pod(self) -> Pod:
        """Return the pod as the API server would store it."""
        return replace(_load_pod(self.manifest()), uid=self.name, priority=self.priority)


Layout = Sequence[Sequence[PodSketch]]
"""The pods on each node, in the order in which they started."""


@lru_cache(maxsize=512)
def _load_pod(manifest: str) -> Pod:
    return default_pod(load(manifest).pods[0])


def make_node(pods: Iterable[PodSketch], gpus: int = 8, number: int = 1) -> NodeInfo:
    """Return a node named `gpu-node-{number}` that runs `pods`.

    The node has 16 CPUs and 64 GiB of memory. The pods' start times are one second apart.
    """
    node = new_node(f"gpu-node-{number}")
    amounts = {**node.allocatable, GPU: Quantity.parse(str(gpus))}
    running = [
        replace(sketch.pod(), node_name=node.name, start_time=float(n)) for n, sketch in enumerate(pods)
    ]
    return NodeInfo.of(replace(node, capacity=amounts, allocatable=amounts), running)


def make_nodes(layout: Layout) -> list[NodeInfo]:
    """Return one node with 8 GPUs for each list of pods in `layout`."""
    return [make_node(pods, number=number) for number, pods in enumerate(layout, 1)]


def run_scheduling_cycle(
    pod: PodSketch, nodes: Sequence[NodeInfo], framework: Framework | None = None
) -> Decision:
    """Run one scheduling cycle for `pod`, and return the scheduler's decision."""
    return schedule_one(framework or default_framework(), pod.pod(), Snapshot.of(Context(tuple(nodes))))


def start_cluster(
    layout: Layout,
    name: str = "cluster",
    classes: Mapping[int, str] | None = None,
    *,
    controllers: bool = False,
) -> Cluster:
    """Start a cluster whose nodes have 8 GPUs each, and run the pods of `layout` on it.

    `classes` maps each priority to the name of a PriorityClass to create for it.
    """
    cluster = Cluster(nodes=len(layout), name=name, transport="memory", controllers=controllers)
    classes = classes or {}
    for value, class_name in classes.items():
        header = {"apiVersion": "scheduling.k8s.io/v1", "kind": "PriorityClass"}
        cluster.apply(json.dumps({**header, "metadata": {"name": class_name}, "value": value}))
    for node, pods in zip(tuple(cluster.state.store.nodes), layout, strict=True):
        cluster.start_plugin(GPU, devices=8, node=node)
        for pod in pods:
            cluster.apply(pod.manifest(node, classes.get(pod.priority, "")))
            cluster.advance(1)
    return cluster


def is_running(cluster: Cluster, sketch: PodSketch) -> bool:
    """Return whether the pod is running and still requests its original number of GPUs."""
    return any(
        pod.name == sketch.name
        and pod.phase == "Running"
        and compute_pod_resource_request(pod).get(GPU) == sketch.gpus
        for pod in cluster.state.store.pods.values()
    )
