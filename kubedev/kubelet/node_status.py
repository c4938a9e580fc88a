"""Writing device counts to the node's status, and restarting the kubelet.

`write_node_status` and `restart` both return the new state and a tuple of *effects*, which are requests that the caller
must carry out (see `events.py`).

Source: `pkg/kubelet/nodestatus/setters.go: MachineInfo`, `pkg/kubelet/kubelet_node_status.go`.
"""

from kubedev.api.immutable import replace
from kubedev.api.names import is_extended_resource_name
from kubedev.api.objects import Node
from kubedev.api.quantity import Quantity
from kubedev.core import device_manager, registration
from kubedev.core.capacity import CHECKPOINT_FILE, Capacity, should_reset_extended_resource_capacity
from kubedev.kubelet.config import KubeletConfig
from kubedev.kubelet.events import CloseStream, NodeStatus
from kubedev.kubelet.kubelet_state import Effects, KubeletState, StepResult
from kubedev.kubelet.pods import recover_record

__all__ = ["restart", "with_devices", "without_extended_resources", "write_node_status"]


def with_devices(node: Node, counts: Capacity) -> Node:
    """Return the node with the device manager's counts in its capacity and allocatable.

    A removed resource is set to 0 instead of being deleted, so that the kubelet keeps rejecting pods that request
    it. A missing key would mean that something other than a device plugin manages the resource.

    Extended resources that no plugin manages, such as cluster-level ones, keep their capacity, and all of that
    capacity is allocatable.
    """
    capacity = dict(node.capacity)
    capacity |= {name: Quantity.of(count) for name, count in counts.capacity.items()}
    capacity |= {name: Quantity.of(0) for name in counts.deleted}
    allocatable = {
        name: quantity
        for name, quantity in node.allocatable.items()
        if name in capacity or not is_extended_resource_name(name)
    }
    allocatable |= {name: capacity[name] for name in capacity if is_extended_resource_name(name)}
    allocatable |= {name: Quantity.of(count) for name, count in counts.allocatable.items()}
    return replace(node, capacity=capacity, allocatable=allocatable)


def without_extended_resources(node: Node) -> Node:
    """Return the node with every extended resource set to 0.

    The kubelet does this when the node seems to have been recreated, because the old counts can't be trusted.

    Source: `pkg/kubelet/kubelet_node_status.go: reconcileExtendedResource`.
    """
    zeros = {name: Quantity.of(0) for name in node.capacity if is_extended_resource_name(name)}
    return replace(node, capacity={**node.capacity, **zeros}, allocatable={**node.allocatable, **zeros})


def write_node_status(state: KubeletState, now: float) -> StepResult:
    """Get the device manager's counts, and update the node's status if they have changed.

    A real kubelet does this every ten seconds. To save you the wait, kubedev also does it as soon as a plugin sends
    a device list or disconnects.
    """
    manager, counts = device_manager.get_capacity(state.devices, now)
    node = with_devices(state.config.with_reservations(state.node), counts)
    effects: Effects = ()
    if (node.capacity, node.allocatable) != (state.node.capacity, state.node.allocatable):
        effects = (NodeStatus(node.capacity, node.allocatable),)
    return replace(state, devices=manager, node=node), effects


def restart(
    state: KubeletState,
    checkpoint: str | None,
    reboot: bool,
    now: float,
    config: KubeletConfig | None = None,
) -> StepResult:
    """Restart the kubelet, restoring its state from its checkpoint files and the container runtime.

    All plugin connections are closed, and unanswered calls to plugins are abandoned. The plugins register again
    later, and the kubelet receives its pods again later. Neither is part of this function.

    If a new `config` is given, the CPU Manager's and Memory Manager's checkpoints are deleted first, as an
    administrator must do when changing a policy. However, a checkpoint is kept if it still assigns CPUs or memory to
    a container. If that checkpoint conflicts with the new configuration, this function raises ValueError with the
    kubelet's message.
    """
    cpus_file: str | None = state.cpus.checkpoint
    memory_file: str | None = state.memory.checkpoint
    if config is not None:
        cpus_file = cpus_file if state.cpus.assignments else None
        memory_file = memory_file if state.memory.assignments else None
        config.check_reservations(state.node)
    config = config or state.config
    close_streams = tuple(CloseStream(client) for client in registration.open_connections(state.devices))
    recovered = {
        uid: recover_record(record, reboot)
        for uid, record in state.pods.items()
        if record.active or record.running
    }
    running = {uid: record.running for uid, record in recovered.items() if record.running}
    files = ["kubelet.sock"] + ([CHECKPOINT_FILE] if checkpoint is not None else [])
    node = state.node
    if should_reset_extended_resource_capacity(files, config.all_switches):
        node = without_extended_resources(node)
    fresh = KubeletState(
        node,
        state.socket_dir,
        config,
        device_manager.restart(checkpoint, now, running=running, switches=config.all_switches),
        config.cpus(cpus_file),
        config.memory(memory_file),
        config.topology(),
        drivers=state.drivers,
        found=recovered,
        next_call=state.next_call,
        next_client=state.next_client,
    )
    reset_effects = (NodeStatus(node.capacity, node.allocatable),) if node != state.node else ()
    state, effects = write_node_status(fresh, now)
    return state, (*close_streams, *(effects or reset_effects))
