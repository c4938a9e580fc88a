"""The clusters of lab 09, and a shortcut for asking the scheduler about a pod without creating the pod."""

from collections.abc import Mapping, Sequence

from kubedev.api.defaults import default_pod
from kubedev.api.manifests import load
from kubedev.api.objects import Node, Pod
from kubedev.api.quantity import Quantity
from kubedev.core.node_info import NodeInfo
from kubedev.course.pod_manifest import GPU, pod_manifest
from kubedev.lab import Cluster
from kubedev.scheduler.cache.snapshot import Snapshot
from kubedev.scheduler.context import Context
from kubedev.scheduler.cycle import Decision, schedule_one
from kubedev.scheduler.plugins.default_plugins import default_framework
from kubedev.scheduler.scheduler_state import snapshot_of

__all__ = [
    "BUSY_PODS",
    "TRAINER",
    "make_node",
    "make_pod",
    "make_requests",
    "nodes_of",
    "run_scheduling_cycle",
    "start_cluster",
]

Amounts = Mapping[str, int | str]


def make_requests(cpus: int, memory_gib: int, gpus: int) -> dict[str, int | str]:
    """Return a container's requests, leaving out any that are 0."""
    amounts: Amounts = {"cpu": cpus, "memory": memory_gib and f"{memory_gib}Gi", GPU: gpus}
    return {resource: amount for resource, amount in amounts.items() if amount}


TRAINER = make_requests(4, 16, 2)

BUSY_PODS = (
    pod_manifest("data-prep", make_requests(12, 24, 0), node="gpu-node-1"),
    pod_manifest("notebook", make_requests(2, 8, 1), node="gpu-node-1"),
    pod_manifest("fine-tune", make_requests(15, 40, 4), node="gpu-node-2"),
    pod_manifest("inference", make_requests(4, 16, 2), node="gpu-node-3"),
    pod_manifest("embeddings", make_requests(2, 8, 1), node="gpu-node-3"),
)


def start_cluster(pods: Sequence[str], *, nodes: int = 3, name: str = "cluster") -> Cluster:
    """Start nodes with 16 CPUs, 64 GiB and 4 GPUs each, and create pods from the given manifests."""
    cluster = Cluster(nodes=nodes, name=name, transport="memory")
    for node in cluster.state.store.nodes:
        cluster.start_plugin(GPU, devices=4, node=node)
    for manifest in pods:
        cluster.apply(manifest)
    return cluster


def nodes_of(cluster: Cluster) -> tuple[NodeInfo, ...]:
    """Return the nodes as the cluster's scheduler sees them."""
    return tuple(snapshot_of(cluster.state.scheduler).node_infos)


def make_node(requested: Amounts, allocatable: Amounts) -> NodeInfo:
    """Return a node with these allocatable amounts. The node runs one pod, whose requests are `requested`."""
    amounts = {name: Quantity.parse(str(amount)) for name, amount in {"pods": 110, **allocatable}.items()}
    return NodeInfo.of(
        Node("gpu-node-1", capacity=amounts, allocatable=amounts), [make_pod("existing", requested)]
    )


def run_scheduling_cycle(request: Amounts, nodes: Sequence[NodeInfo], name: str = "trainer") -> Decision:
    """Run the default scheduler once for a pod with these requests."""
    return schedule_one(default_framework(), make_pod(name, request), Snapshot.of(Context(tuple(nodes))))


def make_pod(name: str, request: Amounts) -> Pod:
    """Return a pod with these requests, as the API server would store it."""
    return default_pod(load(pod_manifest(name, request)).pods[0])
