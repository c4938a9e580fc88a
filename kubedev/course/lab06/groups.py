"""Show how a container's NUMA mask divides the free devices into three groups.

The mask is the set of NUMA nodes that the Topology Manager chose for the container. It is stored as an integer with
one bit per node, so 0b10 means NUMA node 1.
"""

from kubedev.api.messages import Device
from kubedev.core.allocation import filter_by_affinity
from kubedev.kubelet.topology.bitmask import nodes_of
from kubedev.views.diagrams.numa.machine import mask_label
from kubedev.views.drawing import WIDTH, Canvas, Diagram, Table, spread

__all__ = ["draw_groups"]

_NUMA_NODES = {"d0": (0,), "d1": (0,), "d2": (1,), "d3": (0, 1), "d4": None}


def _topology_label(name: str) -> str:
    nodes = _NUMA_NODES[name]
    return f"NUMA {' and '.join(map(str, nodes))}" if nodes else "no topology"


def draw_groups(mask: int | None) -> Diagram:
    """Draw five free GPUs, and the group that a mask puts each of them in."""
    devices = {name: Device(name, numa_nodes=nodes) for name, nodes in _NUMA_NODES.items()}
    by_affinity = filter_by_affinity(devices, frozenset(devices), mask)
    groups = (
        ("Aligned", "On a NUMA node that is in the mask", by_affinity.aligned),
        ("Unaligned", "Only on NUMA nodes outside the mask", by_affinity.unaligned),
        ("No affinity", "No topology, or no mask to compare with", by_affinity.no_affinity),
    )
    canvas = Canvas(height=290)
    sources = dict(zip(devices, spread(len(devices), 0, WIDTH, max_step=150), strict=True))
    for name, x in sources.items():
        canvas.text(x, 10, _topology_label(name), size=13, color="muted", anchor="middle")
        canvas.gpu(x, 50, name)
    for (label, meaning, members), center in zip(groups, spread(len(groups), 0, WIDTH), strict=True):
        box = canvas.panel(center - 168, 166, 336, 122)
        canvas.text(center, box.y + 76, label, size=15, bold=True, anchor="middle")
        canvas.text(center, box.y + 99, meaning, size=13, color="muted", anchor="middle")
        for name, x in zip(sorted(members), spread(len(members), box.x, box.right, max_step=52), strict=True):
            color = "accent" if members is by_affinity.aligned else "edge"
            canvas.curve(
                (sources[name], 84), (x, box.y + 14), color=color, width=2, arrow=True, vertical=True
            )
            canvas.device(x, box.y + 34, name, size=34)
    if mask is None:
        title = "Without a mask, no GPU is aligned or unaligned"
    else:
        title = f"With the mask {mask_label(nodes_of(mask))}, {len(by_affinity.aligned)} of the 5 free GPUs are aligned"
    rows = tuple(
        (name, _topology_label(name), label) for label, _, members in groups for name in sorted(members)
    )
    return Diagram(
        canvas,
        title,
        "The kubelet takes aligned GPUs first, and turns to the other groups only if it needs more.",
        tables=[Table("Free GPUs", ("GPU", "Topology", "Group"), rows)],
    )
