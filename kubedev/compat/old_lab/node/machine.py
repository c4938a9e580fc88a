"""A machine as a notebook has it: it shows itself, and is a graph."""

from typing import TYPE_CHECKING, Any, Self

from kubedev.cluster import machine
from kubedev.cluster.machine import POLICIES
from kubedev.cluster.machine import devices_on as on
from kubedev.cluster.machine import full_resource_name as full_name
from kubedev.cluster.machine import pod_requesting as pod_asking
from kubedev.views.texts import ui_text

if TYPE_CHECKING:
    from networkx import DiGraph

    from kubedev.compat.old_lab.session import Lab

__all__ = ["POLICIES", "Machine", "full_name", "on", "pod_asking"]


class Machine(machine.Machine):
    """The machine, and the kubelet on it. Every change returns a new machine."""

    __slots__ = ()

    @classmethod
    def known_to(cls, lab: "Lab") -> Self:
        """The machine that a lab's first kubelet knows, by what its plugins have sent."""
        return cls(next(iter(lab.state.kubelets.values())))

    def _repr_mimebundle_(self, **options: Any) -> Any:
        """Show itself: what is on which NUMA node, and what is free."""
        from kubedev.compat.old_views.node.machine_scene import machine_board
        from kubedev.compat.old_views.node.numa import numa_picture
        from kubedev.views.widgets.live import LivePicture

        return LivePicture(numa_picture(machine_board(self.kubelet)))._repr_mimebundle_(**options)

    def __repr__(self) -> str:
        """Where each device is: `a0 NUMA 0, x0 no topology`."""
        return ", ".join(f"{id_} {_place(device.numa_nodes)}" for id_, device in self.devices.items())

    @property
    def state(self) -> Self:
        """Itself: what a check looks at."""
        return self

    def graph(self) -> "DiGraph":
        """The machine as a networkx graph: sockets, NUMA nodes, CPUs and devices; see `kubedev.views.graphs`."""
        from kubedev.views.graphs import machine_graph

        return machine_graph(self.kubelet.config, self.kubelet.devices)


def _place(nodes: tuple[int, ...] | None) -> str:
    """A device's place in words."""
    if not nodes:
        return ui_text("turn.no topology" if nodes is None else "turn.topology without nodes")
    return "NUMA " + ",".join(map(str, nodes))
