"""Training jobs for lab 18, and what a queue needs to know about a cluster."""

import json
from dataclasses import dataclass

from kubedev.api.objects import Pod
from kubedev.course.pod_manifest import GPU
from kubedev.lab import Cluster
from kubedev.views.diagrams.scheduling.placement import count_requested_devices

GPUS_PER_NODE = 4


@dataclass(frozen=True)
class Job:
    """A job whose pods must all run at once. It's submitted at second `arrives`, and its work takes `seconds`."""

    name: str
    pod_count: int
    gpus_per_pod: int
    seconds: int = 600
    arrives: int = 0

    def manifest(self, *, suspend: bool = False) -> str:
        """Return the Job's manifest as a YAML document."""
        container = {
            "name": "main",
            "image": f"example.com/{self.name}:1",
            "command": ["gpu-workload", "--wait-for-peers", "--seconds", str(self.seconds)],
            "resources": {"limits": {GPU: self.gpus_per_pod}},
        }
        spec = {
            "suspend": suspend,
            "completionMode": "Indexed",
            "completions": self.pod_count,
            "parallelism": self.pod_count,
            "template": {"spec": {"restartPolicy": "Never", "containers": [container]}},
        }
        job = {"apiVersion": "batch/v1", "kind": "Job", "metadata": {"name": self.name}, "spec": spec}
        return f"---\n{json.dumps(job)}\n"


def start_plain_cluster(nodes: int) -> Cluster:
    """Return a cluster with controllers, whose GPUs have the short names d0 to d3."""
    cluster = Cluster(nodes, name="gangs", transport="memory", version="1.34", controllers=True)
    for node in cluster.state.store.nodes:
        cluster.start_plugin(GPU, GPUS_PER_NODE, node=node, preferred_allocation=False)
    return cluster


def free_gpus(cluster: Cluster) -> dict[str, int]:
    """Return each node's allocatable GPUs, minus those that its pods have requested."""
    store = cluster.state.store
    free = {
        name: node.allocatable[GPU].value() for name, node in store.nodes.items() if GPU in node.allocatable
    }
    for pod in store.pods.values():
        if pod.node_name in free and pod.phase not in ("Succeeded", "Failed"):
            free[pod.node_name] -= count_requested_devices(pod, GPU)
    return {name: max(count, 0) for name, count in free.items()}


def suspended_jobs(cluster: Cluster) -> list[Job]:
    """Return the suspended Jobs of the default namespace, oldest first."""
    items = json.loads(cluster.kubectl("get jobs -o json"))["items"]
    order = [workload.name for workload in cluster.state.store.workloads.values() if workload.kind == "Job"]
    items.sort(
        key=lambda item: (item["metadata"]["creationTimestamp"], order.index(item["metadata"]["name"]))
    )
    return [
        Job(item["metadata"]["name"], item["spec"]["parallelism"], gpus_per_pod(item))
        for item in items
        if item["spec"].get("suspend")
    ]


def gpus_per_pod(job: dict[str, dict[str, dict[str, object]]]) -> int:
    """Return the number of GPUs that each pod of a Job requests, given the Job as JSON."""
    containers = Pod.parse({"metadata": {"name": "pod"}, "spec": job["spec"]["template"]["spec"]}).containers
    return sum(container.limits[GPU].value() for container in containers if GPU in container.limits)


def pods_of(cluster: Cluster, job: str) -> list[Pod]:
    """Return a Job's pods in the order in which they were created."""
    return [pod for pod in cluster.state.store.pods.values() if pod.labels.get("job-name") == job]
