"""The exercises for lab 05: compute topology hints, and fix a pod whose CPUs and GPU aren't on the same NUMA node.

A mask is a set of NUMA nodes. A hint is a (mask, preferred) pair, which says that those nodes have enough free devices
for a request. The *minimum* is the number of NUMA nodes that the request would need if every device were free. A hint
is preferred if its mask has exactly that many nodes.
"""

from collections.abc import Callable, Mapping
from random import Random
from typing import Any

from kubedev.api.messages import Device
from kubedev.api.names import CPU
from kubedev.course._repairs import keeps_running
from kubedev.course.lab05.machines import exclusive_pod_manifest, gpu_names, kubelet_yaml, read_placement
from kubedev.course.pod_manifest import GPU
from kubedev.kubelet.topology.bitmask import iterate_bit_masks, nodes_of
from kubedev.kubelet.topology.hints import device_hints, hints_as_tuple
from kubedev.lab import Cluster, Exercise, Goal, Mistake, Scenario
from kubedev.lab.teaching.scenario import hints_until, hints_while
from kubedev.views.diagrams.numa.hardware import draw_node_cards
from kubedev.views.diagrams.numa.machine import Component, Hardware, mask_label
from kubedev.views.drawing import Canvas, Diagram

__all__ = ["describe_hints", "still_slow", "topology_hints", "topology_hints_exercise"]

_ACTUAL_NUMA_NODES = {"d0": (0,), "d1": (0,), "d2": (1,), "d3": (1,)}
"""The NUMA nodes that each GPU is really attached to."""


def topology_hints(
    request: int, devices: dict[str, int | None], free: set[str], masks: list[set[int]]
) -> list[tuple[set[int], bool]] | None:
    """Return a (mask, preferred) pair for each mask that can provide the request."""
    if all(node is None for node in devices.values()):
        return None

    minimum = max(len(mask) for mask in masks)
    for mask in masks:
        inside = {name for name, node in devices.items() if node in mask}
        if len(inside) >= request:
            minimum = min(minimum, len(mask))

    hints = []
    for mask in masks:
        inside = {name for name, node in devices.items() if node in mask}
        if len(inside & free) >= request:
            hints.append((mask, len(mask) == minimum))
    return hints


def _kubelet_hints(
    request: int, devices: dict[str, int | None], free: set[str], masks: list[set[int]]
) -> list[tuple[set[int], bool]] | None:
    """Return the simulated kubelet's hints, which the student's `topology_hints` must match."""
    listed = {
        name: Device(name, numa_nodes=None if node is None else (node,)) for name, node in devices.items()
    }
    hints = device_hints(GPU, request, listed, free, sorted(masks[-1])).hints
    if hints is None:
        return None
    return [(set(nodes_of(hint.numa_node_affinity or 0)), hint.preferred) for hint in hints_as_tuple(hints)]


def _case(
    request: int, numa_nodes_by_gpu: list[int | None], used: set[str], nodes: int = 2
) -> dict[str, Any]:
    devices = dict(zip(gpu_names(len(numa_nodes_by_gpu)), numa_nodes_by_gpu, strict=True))
    masks = [set(nodes_of(mask)) for mask in iterate_bit_masks(range(nodes))]
    return {"request": request, "devices": devices, "free": devices.keys() - used, "masks": masks}


def _random_case(random: Random) -> dict[str, Any]:
    nodes, count = random.choice([2, 2, 3]), random.randint(3, 6)
    numa_nodes_by_gpu: list[int | None] = [*sorted(random.choices(range(nodes), k=count))]
    if random.random() < 0.15:
        numa_nodes_by_gpu[-1] = None
    used = {name for name in gpu_names(count) if random.random() < 0.25}
    return _case(random.choice([1, 2, 2, 3, 3]), numa_nodes_by_gpu, used, nodes)


def describe_hints(_case: object, hints: Any) -> str:
    """Summarize a list of (mask, preferred) pairs in a sentence."""
    if not hints:
        return "The resource has no preference." if hints is None else "No mask works."
    preferred = list(dict.fromkeys(mask_label(mask) for mask, is_preferred in hints if is_preferred))
    if not preferred:
        return "No mask is preferred."
    return f"{' and '.join(preferred)} {'is' if len(preferred) == 1 else 'are'} preferred."


def _draw_case(case: Mapping[str, Any], _expected: object, _actual: object) -> Diagram:
    parts = tuple(
        Component(name, GPU, () if node is None else (node,), "free" if name in case["free"] else "other", "")
        for name, node in case["devices"].items()
    )
    canvas = Canvas(500)
    box = draw_node_cards(canvas, 0, 2, 500, Hardware(tuple(sorted(case["masks"][-1])), parts))
    canvas.legend(8, box.bottom + 20, [("free", "free"), ("other", "in use")])
    return Diagram(canvas, "The machine in this case")


def _hints_for_the_slow_job(compute_hints: Callable[..., Any]) -> str:
    hints = compute_hints(*_case(1, [0, 0, 1, 1], {"d0", "d1"}).values())
    masks = " and ".join(sorted((mask_label(mask) for mask, _ in hints), key=len))
    return (
        f"When `trainer-2` arrives and d0 and d1 are taken, your function offers {masks}. "
        f"**{describe_hints(None, hints)}** That hint lets the Topology Manager put the pod's CPUs next to its GPU."
    )


def topology_hints_exercise() -> Exercise:
    """Have the student compute the Device Manager's hints."""

    def takes_minimum_from_free_devices(*case: Any) -> object:
        hints = topology_hints(*case)
        return hints and [(mask, len(mask) == min(len(other) for other, _ in hints)) for mask, _ in hints]

    def prefers_only_single_nodes(*case: Any) -> object:
        hints = topology_hints(*case)
        return hints and [(mask, len(mask) == 1) for mask, _ in hints]

    def drops_hints_that_arent_preferred(*case: Any) -> object:
        hints = topology_hints(*case)
        return hints and [hint for hint in hints if hint[1]]

    return Exercise(
        solution=topology_hints,
        reference=_kubelet_hints,
        random_case=_random_case,
        examples=[
            _case(1, [0, 1], set()),
            _case(2, [0, 1], set()),
            _case(1, [0, 1], {"d0"}),
            _case(2, [0, 0, 1], {"d0"}),
            _case(1, [None, None], set()),
            _case(2, [0, None], set()),
        ],
        ordered=False,
        may_mutate=True,
        hints=[
            "For each mask, which devices are inside it? How many of those are free?",
            "A mask gets a hint if it has enough free devices. It counts toward the minimum if it has enough "
            "devices, free or not.",
            "Work in three steps. Return `None` if no device has a NUMA node. Then loop over the masks to find the "
            "minimum. Then loop over them again to collect the hints.",
            "The devices inside a mask are `{name for name, node in devices.items() if node in mask}`.",
        ],
        mistakes=[
            Mistake(
                takes_minimum_from_free_devices,
                "Does the minimum come from the free devices, or from all of them?",
            ),
            Mistake(
                prefers_only_single_nodes,
                "What if the request can't fit on one NUMA node, even on an idle machine?",
            ),
            Mistake(
                drops_hints_that_arent_preferred, "A mask that fits gets a hint even if it isn't preferred."
            ),
            Mistake(
                lambda request, devices, _free, masks: topology_hints(request, devices, set(devices), masks),
                "Can a mask provide a device that isn't in `free`?",
            ),
            Mistake(
                lambda *case: topology_hints(*case) or [],
                "What does the Device Manager return when no device reports a NUMA node?",
            ),
        ],
        describe=describe_hints,
        diagram=_draw_case,
        after_pass=_hints_for_the_slow_job,
    )


def _start_broken_cluster() -> Cluster:
    cluster = Cluster(nodes=1, name="broken", transport="memory", config=kubelet_yaml("best-effort"))
    cluster.start_plugin(GPU, devices=4, numa=0)
    cluster.apply(exclusive_pod_manifest("inference", {GPU: 2}))
    cluster.apply(exclusive_pod_manifest("trainer", {"cpu": 2, GPU: 1}))
    return cluster


def _reports_actual_numa_nodes(cluster: Cluster) -> bool:
    devices = cluster.state.kubelets["gpu-node-1"].devices.all_devices[GPU]
    return {name: device.numa_nodes for name, device in devices.items()} == _ACTUAL_NUMA_NODES


def _policies_are_on(cluster: Cluster) -> bool:
    config = cluster.state.kubelets["gpu-node-1"].config
    return config.topology_manager_policy != "none" and config.cpu_manager_policy == "static"


def _numa_nodes_of_trainer(cluster: Cluster) -> tuple[set[int], set[int]]:
    """Return the NUMA nodes of `trainer`'s exclusive CPUs, and those that its GPUs are really attached to."""
    parts = read_placement(cluster, "trainer").pod_components
    cpus = {node for part in parts if part.resource == CPU for node in part.nodes}
    return cpus, {node for gpu in cluster.devices_of("trainer") for node in _ACTUAL_NUMA_NODES[gpu]}


def _could_be_aligned(cluster: Cluster) -> bool:
    cpus, gpus = _numa_nodes_of_trainer(cluster)
    return len(cpus) == len(gpus) == 1


def _is_running_aligned(cluster: Cluster) -> bool:
    cpus, gpus = _numa_nodes_of_trainer(cluster)
    return cluster.pod("trainer").phase == "Running" and len(cpus) == 1 and cpus == gpus


def still_slow() -> Scenario:
    """Have the student make the plugin report topology, and then recreate a pod that was admitted without it."""

    def solution(broken: Cluster) -> None:
        # The plugin reported no topology, so the Device Manager had no preference.
        broken.start_plugin("nvidia.com/gpu", devices=4, numa=2)

        # Hints are only used when a pod is admitted, so trainer has to be created again.
        broken.kubectl("delete pod trainer --ignore-not-found")
        manifest = """
        apiVersion: v1
        kind: Pod
        metadata:
          name: trainer
        spec:
          containers:
            - name: main
              image: example.com/trainer:1
              resources:
                limits:
                  cpu: 2
                  memory: 8Gi
                  nvidia.com/gpu: 1
        """
        broken.kubectl("apply -f -", stdin=manifest)

    def recreate(broken: Cluster) -> None:
        broken.delete("trainer")
        broken.apply(exclusive_pod_manifest("trainer", {"cpu": 2, GPU: 1}))

    def take_the_other_pods_gpu(broken: Cluster) -> None:
        broken.delete("inference")
        solution(broken)

    return Scenario(
        start=_start_broken_cluster,
        goals=[
            Goal(
                "The kubelet has what it needs to align new pods on this server.",
                lambda cluster: _policies_are_on(cluster) and _reports_actual_numa_nodes(cluster),
            ),
            Goal(
                "`trainer` is running with its exclusive CPUs and its GPU on the same NUMA node.",
                _is_running_aligned,
            ),
            keeps_running("`inference` is still running on d0 and d1.", ["inference"]),
        ],
        needs=["Pod inference", "Node gpu-node-1"],
        replaceable=["Pod trainer"],
        hints=[
            *hints_until(
                _policies_are_on,
                "The kubelet can only align CPUs with the `static` CPU policy and a topology policy other than `none`.",
            ),
            *hints_until(
                _reports_actual_numa_nodes,
                "Besides a policy, what does the Topology Manager need before it can align a GPU?",
                "`print(broken.checkpoint())` shows the file in which the kubelet records each pod's devices. Look at "
                "`DeviceIDs`, which groups them by NUMA node. The kubelet writes -1 when it doesn't know the node.",
                "The plugin doesn't report where the GPUs really are. Replace it with one that does.\n\n"
                '```\nbroken.start_plugin("nvidia.com/gpu", devices=4, numa=2)\n```',
            ),
            *hints_until(
                _is_running_aligned,
                *hints_while(
                    _could_be_aligned,
                    "The kubelet only asks for hints during admission, so delete `trainer` and create it again.",
                ),
                *hints_while(
                    lambda cluster: not _could_be_aligned(cluster),
                    "`trainer` needs a GPU and exclusive CPUs that fit on one NUMA node. Delete it, and apply its "
                    "original manifest.",
                ),
            ),
        ],
        solution=solution,
        mistakes=[
            recreate,
            take_the_other_pods_gpu,
            lambda broken: broken.start_plugin(GPU, devices=4, numa=2),
            lambda broken: broken.start_plugin(GPU, devices=4, numa=1),
        ],
        after_pass=lambda _: (
            "The plugin didn't say which NUMA node each GPU is on, so the Device Manager had no preference, and the "
            "policy had nothing to align the CPUs with. Now the plugin reports that. `trainer` also had to be created "
            "again, because the kubelet only uses hints when it admits a pod."
        ),
    )
