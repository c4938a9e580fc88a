"""Lab 13's node. It has two NUMA nodes with four cores each, and each core has two CPUs (hardware threads)."""

import json
from collections.abc import Mapping, Sequence

from kubedev.course.pod_manifest import GPU, pod_manifest
from kubedev.kubelet.cpu.cpuset import CPUSet
from kubedev.lab import Cluster
from kubedev.views.diagrams.cpusets import draw_cpusets
from kubedev.views.drawing import Diagram

__all__ = [
    "NEIGHBORS",
    "NODE",
    "draw_node",
    "exclusive_cpus_of",
    "limits_only",
    "pod_with_containers",
    "start_node",
]

NODE = "gpu-node-1"
NEIGHBORS = (pod_manifest("web", {"cpu": "500m"}), pod_manifest("video-encoder", {"cpu": 2}))

Resources = Mapping[str, Mapping[str, int | str]]


def limits_only(cpu: int | str, memory: str = "16Gi", gpus: int = 0) -> Resources:
    """Return a container's resources with limits only, so that its requests default to the same amounts."""
    return {"limits": {"cpu": cpu, "memory": memory, **({GPU: gpus} if gpus else {})}}


def pod_with_containers(name: str, **containers: Resources) -> str:
    """Return the manifest of a pod. Each keyword argument is a container's name and its resources."""
    spec = [
        {
            "name": container,
            "image": f"example.com/{name if container == 'main' else container}:1",
            "resources": resources,
        }
        for container, resources in containers.items()
    ]
    return json.dumps(
        {"apiVersion": "v1", "kind": "Pod", "metadata": {"name": name}, "spec": {"containers": spec}}
    )


def start_node(
    pods: Sequence[str] = NEIGHBORS,
    *,
    name: str = "cluster",
    static: bool = True,
    option: str = "",
    topology_policy: str = "none",
) -> Cluster:
    """Start the node with four GPUs, and create the pods in the given manifests.

    If `static` is true, the CPU Manager uses the static policy and reserves CPUs 0 and 8. In that case, `option`
    names a policy option to enable, and `topology_policy` is the Topology Manager's policy.
    """
    config: dict[str, object] = {
        "apiVersion": "kubelet.config.k8s.io/v1beta1",
        "kind": "KubeletConfiguration",
    }
    if static:
        config |= {
            "cpuManagerPolicy": "static",
            "reservedSystemCPUs": "0,8",
            "cpuManagerPolicyOptions": {option: "true"} if option else {},
            "featureGates": {"CPUManagerPolicyAlphaOptions": True},
            "topologyManagerPolicy": topology_policy,
        }
    cluster = Cluster(nodes=1, name=name, transport="memory", config=json.dumps(config, indent=1))
    cluster.start_plugin(GPU, devices=4, numa=2)
    for manifest in pods:
        cluster.apply(manifest)
    return cluster


def exclusive_cpus_of(cluster: Cluster, pod: str, container: str = "main") -> CPUSet:
    """Return the CPUs that a container has to itself."""
    return cluster.state.kubelets[NODE].cpus.assigned(cluster.pod(pod).uid, container) or frozenset()


def draw_node(cluster: Cluster, title: str = "", *, narrow: bool = False) -> Diagram:
    """Draw the CPUs that each container may run on (its cpuset), with `trainer` highlighted."""
    return draw_cpusets(cluster.state.kubelets[NODE], cluster.pod("trainer").uid, title, narrow=narrow)
