"""Lab 12's node and pods, and the overnight memory spike that gets the pod `trainer` evicted.

In this module, the numbers for memory requests and usage are in GiB.
"""

import json
from collections.abc import Mapping

from kubedev.api.defaults import default_pod
from kubedev.api.names import MEMORY
from kubedev.api.objects import Container, Pod
from kubedev.api.quantity import Quantity
from kubedev.course.pod_manifest import GPU, pod_manifest
from kubedev.kubelet.pressure.ranking import RankBy, Ranking, rank
from kubedev.kubelet.pressure.stats import PodStats
from kubedev.lab import Cluster
from kubedev.views.diagrams.eviction.record import GIB, EvictionCheck, read_checks

__all__ = [
    "NEIGHBORS",
    "NODE",
    "PEAK_USAGE",
    "PODS",
    "Pods",
    "eviction_checks",
    "priority_class_manifest",
    "rank_pods",
    "run_night",
    "start_node",
]

Pods = Mapping[str, Mapping[str, int]]
"""The request, usage and priority of each pod, by name."""

NODE = "gpu-node-1"
KUBELET_CONFIG = """\
apiVersion: kubelet.config.k8s.io/v1beta1
kind: KubeletConfiguration
systemReserved:
  memory: 2Gi
evictionHard:
  memory.available: 1Gi
evictionSoft:
  memory.available: 4Gi
evictionSoftGracePeriod:
  memory.available: 90s
evictionMaxPodGracePeriod: 30
"""
SYSTEM_USAGE, NORMAL_USAGE, PEAK_USAGE = 2, 22, 28
NEIGHBORS: Pods = {
    "api": {"request": 8, "usage": 10, "priority": 1000},
    "database": {"request": 8, "usage": 7, "priority": 0},
    "etl": {"request": 14, "usage": 12, "priority": 0},
    "notebook": {"request": 0, "usage": 2, "priority": 0},
}
"""The pods that share the node with `trainer`."""
PODS: Pods = {**NEIGHBORS, "trainer": {"request": 16, "usage": NORMAL_USAGE, "priority": 0}}
_GUARANTEED_POD = "database"


def priority_class_manifest(name: str, value: int) -> str:
    """Return the manifest of a PriorityClass."""
    header = {"apiVersion": "scheduling.k8s.io/v1", "kind": "PriorityClass"}
    return json.dumps({**header, "metadata": {"name": name}, "value": value})


def _resources(name: str, request: int) -> tuple[dict[str, str], dict[str, str]]:
    """Return a pod's (requests, limits). Only the Guaranteed pod has limits."""
    requests = {MEMORY: f"{request}Gi"} if request else {}
    if name == _GUARANTEED_POD:
        requests["cpu"] = "2"
        return requests, requests
    return requests, {}


def _manifest(name: str, pod: Mapping[str, int]) -> str:
    requests, limits = _resources(name, pod["request"])
    manifest = json.loads(pod_manifest(name, {**requests, **({GPU: 1} if name == "trainer" else {})}))
    if limits:
        manifest["spec"]["containers"][0]["resources"]["limits"] = limits
    if pod["priority"]:
        manifest["spec"]["priorityClassName"] = "production"
    return json.dumps(manifest)


def start_node(pods: Pods = PODS, *, name: str = "cluster", age: int = 0) -> Cluster:
    """Start a node with 64 GiB of memory, and run `pods` on it for `age` seconds.

    Each pod's priority must be 0 or 1000.
    """
    cluster = Cluster(nodes=1, name=name, transport="memory", config=KUBELET_CONFIG)
    cluster.start_plugin(GPU, devices=4)
    cluster.apply(priority_class_manifest("production", 1000))
    for pod_name, pod in pods.items():
        cluster.apply(_manifest(pod_name, pod))
    cluster.advance(age)
    cluster.set_machine_usage(memory=f"{SYSTEM_USAGE}Gi")
    for pod_name, pod in pods.items():
        cluster.set_usage(pod_name, memory=f"{pod['usage']}Gi")
    return cluster


def run_night(cluster: Cluster, peak: int = PEAK_USAGE, seconds: int = 180) -> None:
    """Simulate ten minutes in which the memory usage of `trainer` rises to a peak and then drops again.

    The usage stays at `peak` GiB for `seconds` seconds.
    """
    cluster.advance(30)
    rising_usages = range(NORMAL_USAGE + 1, min(peak, PEAK_USAGE))
    for usage in rising_usages:
        cluster.set_usage("trainer", memory=f"{usage}Gi")
        cluster.advance(10)
    cluster.set_usage("trainer", memory=f"{peak}Gi")
    cluster.advance(seconds)
    cluster.set_usage("trainer", memory=f"{NORMAL_USAGE}Gi")
    cluster.advance(570 - 10 * len(rising_usages) - seconds)


def eviction_checks(cluster: Cluster) -> list[EvictionCheck]:
    """Return the eviction checks that the kubelet has run so far."""
    return read_checks(cluster.history, cluster.position, NODE)


def rank_pods(pods: Pods) -> Ranking:
    """Ask the kubelet's ranking function for the eviction order."""
    pod_objects = []
    for name, pod in pods.items():
        requests, limits = (
            {resource: Quantity.parse(amount) for resource, amount in amounts.items()}
            for amounts in _resources(name, pod["request"])
        )
        container = Container("main", requests=requests, limits=limits)
        pod_objects.append(
            default_pod(Pod(name, uid=name, containers=(container,), priority=pod["priority"]))
        )
    return rank(
        pod_objects, {name: PodStats(name, pod["usage"] * GIB) for name, pod in pods.items()}, RankBy(MEMORY)
    )
