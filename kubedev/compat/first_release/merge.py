"""Stand in for `kubedev.lab.merge_scene`, `merge_checks`, and `explosion`, which lab 06 imported."""

from collections.abc import Callable, Collection, Iterable, Iterator, Mapping, Sequence
from functools import partial
from timeit import repeat
from typing import Any

from kubedev.api.messages import Device
from kubedev.compat.old_lab.check import Checked, check
from kubedev.compat.old_lab.node import hint_merge, machine_checks
from kubedev.compat.old_lab.node.machine import Machine, on, pod_asking
from kubedev.compat.old_views.charts import MergeTime
from kubedev.kubelet.topology.bitmask import iterate_bit_masks
from kubedev.kubelet.topology.hints import TopologyHint
from kubedev.kubelet.topology.merge import FilteredHints, NUMAInfo, filter_providers_hints, merge_at_once
from kubedev.kubelet.topology.topology import RESTRICTED, TopologyManager
from kubedev.views.picture import Picture

LISTS = ("aligned", "unaligned", "no_affinity")
GO_MEASURED = (
    MergeTime(4, 2, 36e-6),
    MergeTime(4, 3, 0.7e-3),
    MergeTime(8, 3, 3.1),
    MergeTime(8, 4, 14 * 60),
)
BIG_MACHINES: Mapping[str, tuple[Device, ...]] = {
    "tray": on(0, "a0 a1") + on(1, "b0 b1"),
    "far": on(2, "a0 a1") + on(33, "b0 b1"),
    "wide": on((0, 1), "a0") + on((1, 2), "b0") + on(None, "x0"),
}
_RESOURCES = ("gpu", "nic", "fpga", "npu", "dpu", "tpu")


def draw_machines(machines: Mapping[str, tuple[Machine, Mapping[str, int]]]) -> Picture:
    """Draw what each policy decides on each machine."""
    return hint_merge.compare_policies(machines).picture


def list_of(machine: Machine, mask: int | None, short: str = "gpu") -> dict[str, str]:
    """Return which of LISTS each free device is in."""
    return {id_: name.replace(" ", "_") for id_, name in hint_merge.lists(machine, mask, short).items()}


def kubelet_starts(nodes: int, policy: str = "best-effort", **options: str) -> str:
    """Return `starts`, or why a kubelet on this many NUMA nodes doesn't start."""
    policy_options = {name.replace("_", "-"): value for name, value in options.items()}
    try:
        TopologyManager.new(policy, "container", NUMAInfo(tuple(range(nodes))), policy_options)
    except ValueError as error:
        return str(error)
    return "starts"


def every_hint(nodes: int, resources: int) -> tuple[tuple[FilteredHints, ...], NUMAInfo]:
    """Return the arguments of a merge in which every resource fits on every mask."""
    hints = tuple(TopologyHint(mask, mask.bit_count() == 1) for mask in iterate_bit_masks(range(nodes)))
    providers = [{f"example.com/{name}": hints} for name in _RESOURCES[:resources]]
    return filter_providers_hints(providers), NUMAInfo(tuple(range(nodes)))


def measure(sizes: Iterable[tuple[int, int]]) -> tuple[MergeTime, ...]:
    """Time the merge for each number of NUMA nodes and resources."""
    return tuple(
        MergeTime(*size, min(repeat(partial(merge_at_once, *every_hint(*size)), number=1, repeat=3)))
        for size in sizes
    )


def draw_explosion(nodes: int, resources: int) -> Picture:
    """Draw the merge on a machine that has one device of each resource on each NUMA node."""
    names = _RESOURCES[:resources]
    machine = Machine.of(nodes, 0, **dict.fromkeys(names, nodes))
    return hint_merge.draw_merge(machine, RESTRICTED, None, **dict.fromkeys(names, 1))


def in_turn(first: int, second: int, single: str, **_: Any) -> Machine:
    """Return a machine with three GPUs after two pods arrived. `single` is the NUMA node with only one GPU."""
    alone, pair = (0, 1) if single == "NUMA 0" else (1, 0)
    machine = Machine.of(gpu=on(pair, "a0 a1") + on(alone, "b0"))
    for count in (first, second):
        machine = machine.admit(pod_asking(f"asks-{count}", {"gpu": count}), RESTRICTED)[0]
    return machine


def draw_in_turn(first: int, second: int, single: str) -> Picture:
    """Draw the machine that `in_turn` returns."""
    return hint_merge.draw_pods(in_turn(first, second, single))


def both_run(machine: Machine) -> Iterator[str]:
    """Check that both pods of `in_turn` were admitted."""
    return machine_checks.pods_run(RESTRICTED, "asks-1", "asks-2")(machine)


def answers_for_all(request: int, masks: tuple[TopologyHint, ...]) -> dict[str, Any]:
    """Return hints for every pod, even one that requests no GPU."""
    return {"example.com/gpu": masks}


def check_provider(provider: machine_checks.Provider) -> Checked:
    """Check that a hint provider lets in the pods that fit, and no others."""
    return check(
        Machine.of(gpu=on(0, "a0 a1") + on(1, "b0 b1")),
        machine_checks.passes(provider, {"kube-dns": 0, "trainer": 1}),
        machine_checks.passes(provider, {"greedy": 9}, admit=False),
    )


def check_nodes_to_try(nodes_to_try: Callable[[Sequence[Device], Sequence[int]], Collection[int]]) -> Checked:
    """Check that a function picks exactly the NUMA nodes that have devices."""
    machines = {name: Machine.of(34, gpu=devices) for name, devices in BIG_MACHINES.items()}
    return check(machines["tray"], machine_checks.tries(nodes_to_try, machines))
