"""The machines of labs 05 and 06. Each has eight CPUs per NUMA node, and CPU 0 is reserved for the system."""

from collections.abc import Iterable, Mapping

from kubedev.api.messages import HEALTHY, UNHEALTHY, Device
from kubedev.cluster.machine import Machine
from kubedev.core.plugin import make_devices
from kubedev.kubelet.config import KubeletConfig
from kubedev.kubelet.cpu.cpu_topology import CPUTopology
from kubedev.kubelet.topology.merge import NUMAInfo
from kubedev.lab import Cluster
from kubedev.views.diagrams.numa.hardware import draw_hardware
from kubedev.views.diagrams.numa.machine import Hardware, read_hardware
from kubedev.views.drawing import Canvas, Diagram

__all__ = [
    "QUESTION_WIDTH",
    "build_machine",
    "draw_machine",
    "exclusive_pod_manifest",
    "gpu_names",
    "kubelet_yaml",
    "read_placement",
]

QUESTION_WIDTH = 496
LOCAL_DISTANCE, REMOTE_DISTANCE = 10, 21
_LEGEND = {"other": "used by another pod", "unhealthy": "unhealthy", "free": "free", "unknown": "reserved"}


def gpu_names(count: int) -> list[str]:
    """Return the IDs of `count` GPUs: d0, d1 and so on."""
    return [f"d{number}" for number in range(count)]


def build_machine(
    nodes: int = 2,
    gpus: int = 4,
    *,
    in_use: Iterable[str] = (),
    unhealthy: Iterable[str] = (),
    without_topology: Iterable[str] = (),
    threads: int = 1,
) -> Machine:
    """Return a machine with `nodes` NUMA nodes, and `gpus` GPUs that are spread evenly over them.

    `in_use`, `unhealthy` and `without_topology` list GPU IDs, such as "d0". The GPUs in `in_use` belong to another
    pod, those in `unhealthy` have failed, and those in `without_topology` report no NUMA node. With two `threads` per
    core, the CPUs are numbered as on a node of a `Cluster`.
    """
    distances = {
        node: [LOCAL_DISTANCE if node == other else REMOTE_DISTANCE for other in range(nodes)]
        for node in range(nodes)
    }
    config = KubeletConfig(
        NUMAInfo(tuple(range(nodes)), distances),
        cpu_manager_policy="static",
        cpu_topology=CPUTopology.regular(sockets=nodes, cores=8 // threads, threads=threads),
        reserved_system_cpus=frozenset({0}),
    )
    failed, no_topology = set(unhealthy), set(without_topology)
    devices = [
        Device(
            gpu.id,
            UNHEALTHY if gpu.id in failed else HEALTHY,
            None if gpu.id in no_topology else gpu.numa_nodes,
        )
        for gpu in make_devices(gpus, nodes)
    ]
    return Machine.set_up(config).listed("gpu", devices).taken(" ".join(sorted(in_use)), by="inference")


def draw_machine(machine: Machine, title: str) -> Diagram:
    """Draw a machine small enough to fit next to a question's choices."""
    hardware, canvas = read_hardware(machine.kubelet), Canvas(QUESTION_WIDTH)
    box = draw_hardware(canvas, 0, 0, QUESTION_WIDTH, hardware)
    marks = {part.mark for part in hardware.components}
    canvas.legend(4, box.bottom + 18, [entry for entry in _LEGEND.items() if entry[0] in marks])
    return Diagram(canvas, title)


def kubelet_yaml(policy: str) -> str:
    """Return the KubeletConfiguration that the notebooks use, with `policy` as its Topology Manager policy."""
    return (
        "apiVersion: kubelet.config.k8s.io/v1beta1\n"
        "kind: KubeletConfiguration\n"
        "cpuManagerPolicy: static\n"
        'reservedSystemCPUs: "0"\n'
        f"topologyManagerPolicy: {policy}\n"
    )


def exclusive_pod_manifest(name: str, limits: Mapping[str, int | str]) -> str:
    """Return the manifest of a pod with these limits and 8 GiB of memory.

    If `limits` includes a whole number of CPUs, the pod is Guaranteed and gets those CPUs exclusively.
    """
    lines = "".join(
        f"          {resource}: {amount}\n" for resource, amount in {**limits, "memory": "8Gi"}.items()
    )
    return (
        f"apiVersion: v1\nkind: Pod\nmetadata:\n  name: {name}\nspec:\n  containers:\n    - name: main\n"
        f"      image: example.com/{name}:1\n      resources:\n        limits:\n{lines}"
    )


def read_placement(cluster: Cluster, name: str) -> Hardware:
    """Return the machine that a pod runs on, with the pod's CPUs and devices marked."""
    pod = cluster.pod(name)
    return read_hardware(cluster.state.kubelets[pod.node_name], pod.uid)
