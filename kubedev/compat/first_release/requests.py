"""Stand in for `kubedev.lab.requests_scene` and `kubedev.lab.limits_scene`, which lab 01 imported."""

from collections.abc import Mapping

from kubedev.api.names import CPU
from kubedev.api.objects import Pod
from kubedev.compat.old_lab.pods import container, draw, pod, side_by_side
from kubedev.kubelet.cgroups import limit_enforcement
from kubedev.views.picture import Picture

QOS_PARTS: Mapping[str, Mapping[str, str]] = {
    "nothing": {},
    "cpu 0": {"cpu": "0"},
    "cpu 1": {"cpu": "1"},
    "cpu 1, memory 1Gi": {"cpu": "1", "memory": "1Gi"},
    "cpu 1000m, memory 1024Mi": {"cpu": "1000m", "memory": "1024Mi"},
    "1 GPU": {"nvidia.com/gpu": "1"},
}


def against_limits(
    hunger: limit_enforcement.WorkloadNeeds, cpu_limit: str, memory_limit: str
) -> limit_enforcement.LimitsRun:
    """Simulate a container under a CPU limit and a memory limit."""
    return limit_enforcement.simulate_limits(hunger, cpu_limit, memory_limit)


def draw_lives(pods: Mapping[str, Pod], resource: str = CPU) -> Picture:
    """Draw the requests of several pods side by side."""
    return side_by_side(pods, resource).picture


def draw_qos(requests: str, limits: str, init: str, api_server: bool) -> Picture:
    """Draw the QoS class of a pod. `requests` and `limits` are keys of QOS_PARTS."""
    amounts = QOS_PARTS[requests], QOS_PARTS[limits]
    init_containers = {
        "none": (),
        "without resources": (container("init"),),
        "like the app": (container("init", *amounts),),
    }
    return draw(pod(container("app", *amounts), init=init_containers[init]), api_server=api_server)
