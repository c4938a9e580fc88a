"""The tables that accompany the diagram of a pod's path from the API server to its device (see `path.py`).

They list devices, pods, messages and unhealthy nodes.
"""

from functools import lru_cache

from kubedev.compat.old_views.path.state import DeviceView, MessageView, PathState
from kubedev.views.picture import Table, make_table
from kubedev.views.texts import ui_text

__all__ = ["path_tables"]


def path_tables(state: PathState) -> tuple[Table, ...]:
    """Return the diagram's data as tables."""
    return _devices(state), _pods(state), _messages(state), *_nodes(state)


def _devices(state: PathState) -> Table:
    rows = (
        _device(node.name, resource.name, device)
        for node in state.nodes
        for resource in node.resources
        for device in resource.devices
    )
    return make_table("devices", "node resource device numa health owner", rows)


@lru_cache(4096)  # Most devices don't change from one step to the next.
def _device(node: str, resource: str, device: DeviceView) -> tuple[str, ...]:
    return (
        node,
        resource,
        device.id,
        ",".join(map(str, device.numa)),
        ui_text("table.healthy" if device.healthy else "table.unhealthy"),
        f"{device.owner}/{device.container}" if device.container else device.owner,
    )


def _pods(state: PathState) -> Table:
    rows = tuple(
        (pod.name, pod.phase, pod.node, pod.devices, ": ".join(p for p in (pod.reason, pod.message) if p))
        for pod in state.pods
    )
    return make_table("pods", "pod phase node devices.list reason", rows)


def _messages(state: PathState) -> Table:
    return make_table("messages", "number from to node text", map(_message, state.messages))


@lru_cache(4096)  # Each message appears again in the table of every later step.
def _message(m: MessageView) -> tuple[str, ...]:
    return (str(m.number), ui_text(f"party.{m.source}"), ui_text(f"party.{m.target}"), m.node, m.text)


def _nodes(state: PathState) -> tuple[Table, ...]:
    """Return a table of the nodes that have abnormal conditions or taints, if there are any."""
    rows = tuple(
        (node.name, ", ".join(node.conditions), ", ".join(node.taints))
        for node in state.nodes
        if node.conditions or node.taints
    )
    return (make_table("nodes", "node conditions taints", rows),) if rows else ()
