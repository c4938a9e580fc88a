"""`key_gone` from `kubedev.lab.device_checks`."""

from collections.abc import Iterator

from kubedev.cluster.state import ClusterState
from kubedev.compat.old_lab.check import Invariant
from kubedev.compat.old_lab.devices.streams import sample_of
from kubedev.views.texts import ui_text


def key_gone(resource: str, node: str = "") -> Invariant:
    """The node's status does not name the resource any more."""

    def broken(state: ClusterState) -> Iterator[str]:
        name = node or next(iter(state.kubelets))
        capacity, allocatable = sample_of(state.store.nodes[name], resource)
        if (capacity, allocatable) != (None, None):
            yield ui_text("check.key-stays", resource=resource, node=name, count=capacity)

    return broken
