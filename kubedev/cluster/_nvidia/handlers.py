"""Connect the GPUs, the runtime, the plugin, GPU Feature Discovery and the MIG manager to the cluster's events."""

from dataclasses import replace

from kubedev.api.objects import Node, Pod
from kubedev.api.types._config_map import ConfigMap
from kubedev.api.types.admission_policies import RuntimeClass
from kubedev.cluster import _revisions
from kubedev.cluster import events as e
from kubedev.cluster._nvidia import config_manager, cuda, mig, plugin_pod
from kubedev.cluster._nvidia.config import PluginConfig
from kubedev.cluster._nvidia.flags import StartupError
from kubedev.cluster._nvidia.hardware import GPUNode
from kubedev.cluster._nvidia.labels import gpu_labels
from kubedev.cluster._nvidia.queries import (
    claimed_gpus,
    decide_access,
    find_obstacle,
    gpu_node,
    memory_in_use,
    started_containers,
)
from kubedev.cluster._nvidia.runtime import is_plugin_image
from kubedev.cluster._programs import runner
from kubedev.cluster.controllers._workloads.records import RecordEvent
from kubedev.cluster.handlers.apiserver import delete_pod, write
from kubedev.cluster.state import ClusterState, ContainerState, enqueue, with_container, with_log
from kubedev.cluster.store import WatchEvent
from kubedev.core.holdings import who_holds
from kubedev.kubelet import events as k

MIG_CONFIG, MIG_STATE = "nvidia.com/mig.config", "nvidia.com/mig.config.state"


def handle_installed(state: ClusterState, event: e.GPUsInstalled) -> ClusterState:
    """Record a node's GPUs."""
    return _with_node(state, event.node, event.hardware)


def handle_health_set(state: ClusterState, event: e.GPUHealthSet) -> ClusterState:
    """Break or repair a GPU."""
    node = state.gpu_nodes[event.node]
    gpus = tuple(
        replace(gpu, failed=not event.healthy) if gpu.index == event.index else gpu for gpu in node.gpus
    )
    node = replace(node, gpus=gpus)
    state = _with_node(state, event.node, node)
    for container in started_containers(state, event.node):
        in_use = filter(None, map(node.find, container.gpu.in_use if container.gpu else ()))
        if any(gpu.failed for gpu, _ in in_use):
            key = container.pod_uid, container.name
            state = runner.end_program(state, key, 1, f"CUDA error: {cuda.ECC_ERROR}\n")
    return plugin_pod.sync(state, event.node)


def _with_node(state: ClusterState, name: str, node: GPUNode) -> ClusterState:
    return replace(state, gpu_nodes={**state.gpu_nodes, name: node})


def react(before: ClusterState, event: e.Event, state: ClusterState) -> ClusterState:
    """Let the software on the nodes react to an event. `state` is the state after the event's own handler."""
    match event:
        case e.ContainerStarted(uid, name) if state.containers[uid, name].gpu is None:
            node = state.containers[uid, name].node
            state = _start_container(state, state.containers[uid, name])
            return plugin_pod.sync(_update_labels(before, state, node), node)
        case e.ContainerEnded(uid, name) | e.ContainerKilled(uid, name) | e.ContainerFinished(uid, name):
            container = before.containers[uid, name]
            node = container.node
            return plugin_pod.sync(_apply_mig_layout(state, node), node)
        case e.PluginKilled(node, resource) | e.PluginExited(node, resource):
            return plugin_pod.sync(plugin_pod.exit_if_killed(state, node, resource), node)
        case e.PluginLaunched(node) | e.HealthSet(node) | e.OnKubelet(node, k.StreamEnded()):
            return plugin_pod.sync(state, node)
        case e.FromKubelet(node, k.Reply(_, resource, None)):
            return plugin_pod.log_registration(state, node, resource)
        case e.FromKubelet(node, k.PodTerminated() | k.PodStatus()):
            return _apply_mig_layout(state, node)
        case e.KubeletStopped(node):
            return plugin_pod.sync(_apply_mig_layout(plugin_pod.log_kubelet_restart(state, node), node), node)
        case e.Watched(watcher, WatchEvent(_, Node() as changed)) if watcher == changed.name:
            return _apply_mig_layout(state, watcher)
        case e.ObjectApplied(ConfigMap() | RuntimeClass()) | e.ClockAdvanced():
            state = _recheck_obstacles(state)
    return state


def _start_container(state: ClusterState, container: ContainerState) -> ClusterState:
    record = state.kubelets[container.node].pods.get(container.pod_uid)
    if record is None:
        return state
    pod, key = record.pod, (container.pod_uid, container.name)
    access = decide_access(state, pod, container.name)
    state = with_container(state, *key, gpu=access)
    node = gpu_node(state, container.node)
    if unknown := [device for device in access.visibility.gpus if not node.find(device)]:
        error = f"nvidia-container-cli: device error: {unknown[0]}: unknown device"
        if access.visibility.source == "CDI":
            error = f"unresolvable CDI devices {unknown[0]}"
        return runner.fail_to_start(state, key, error)
    if state._revision >= _revisions.CONFIG_MANAGER and config_manager.runs_in(pod, container.name):
        return _run_config_manager(state, pod, key)
    if any(spec.name == container.name and is_plugin_image(spec.image) for spec in pod.containers):
        if plugin_pod.is_its_program(pod, container.name):
            return plugin_pod.start(state, pod, state.containers[key])
        note = f"kubedev doesn't start the plugin here, because the command isn't {plugin_pod.PROGRAM}."
        state = with_log(state, key, note)
    return runner.start(state, pod, key)


def _run_config_manager(state: ClusterState, pod: Pod, key: tuple[str, str]) -> ClusterState:
    """Log which config it selects. It exits if that fails, or if it runs in an init container."""
    try:
        name, _ = config_manager.select(state, pod, key[1])
    except StartupError as error:
        return enqueue(with_log(state, key, str(error)), [e.ContainerFinished(*key, 1)])
    state = with_log(state, key, f"Updating to config: {name}" if name else "Updating to empty config")
    if any(init.name == key[1] and not init.restartable for init in pod.init_containers):
        return enqueue(state, [e.ContainerFinished(*key, 0)])
    return with_log(state, key, config_manager.NO_RELOAD)


def _recheck_obstacles(state: ClusterState) -> ClusterState:
    """Tell the kubelets about the pods that were waiting for a ConfigMap or a RuntimeClass."""
    changes = [
        e.OnKubelet(node, k.ObstacleChanged(uid, obstacle))
        for node, kubelet in state.kubelets.items()
        for uid, record in kubelet.pods.items()
        if record.obstacle
        and node not in state.silent
        and (obstacle := find_obstacle(state, record.pod)) != record.obstacle
    ]
    return enqueue(state, changes) if changes else state


def _discovered_labels(state: ClusterState, node: str) -> dict[str, str]:
    run = state.gpu_plugins.get(node)
    return gpu_labels(gpu_node(state, node), run.config if run else PluginConfig())


def _update_labels(before: ClusterState, state: ClusterState, name: str, **extra: str) -> ClusterState:
    """Update a node's GPU labels, if its GPUs or its plugin's settings have changed since `before`."""
    node = state.store.nodes.get(name)
    if node is None or (not extra and before.gpu_plugins is state.gpu_plugins):
        return state
    old, new = _discovered_labels(before, name), _discovered_labels(state, name)
    labels = {key: value for key, value in node.labels.items() if key in new or key not in old}
    labels |= {key: value for key, value in new.items() if old.get(key) != value} | extra
    return state if labels == node.labels else write(state, replace(node, labels=labels))


def _apply_mig_layout(state: ClusterState, name: str) -> ClusterState:
    """Repartition a node's GPUs as its label says, if they are idle, and then restart the plugin's pod."""
    node, hardware, before = state.store.nodes.get(name), gpu_node(state, name), state
    if node is None:
        return state
    layout = node.labels.get(MIG_CONFIG, "")
    problem = _layout_problem(state, name, layout) if layout else ""
    if problem != hardware.layout_problem:
        hardware = replace(hardware, layout_problem=problem)
        event = RecordEvent("Node", "", name, "Warning", "MIGConfigFailed", problem)
        state = _with_node(state, name, hardware)
        state = enqueue(state, [e.ControllerRequest("kubedev", event)] if problem else [])
    if not layout or not hardware.gpus:
        return state
    if not problem and layout != hardware.layout:
        state = _with_node(state, name, mig.repartition(hardware, layout))
        for pod in state.store.pods_on(name):
            if any(is_plugin_image(container.image) for container in pod.containers):
                state = delete_pod(state, pod.uid)
    return _update_labels(before, state, name, **{MIG_STATE: "failed" if problem else "success"})


def _layout_problem(state: ClusterState, node: str, layout: str) -> str:
    """Return why a node's GPUs can't have a layout at the moment, or an empty string if they can."""
    hardware = gpu_node(state, node)
    if not hardware.gpus:
        return f"The layout {layout} has no effect, because this node has no GPUs."
    if layout not in (layouts := mig.layouts_of(hardware.model)):
        if not mig.profiles_of(hardware.model):
            return f"The layout {layout} can't be applied, because the {hardware.model} has no MIG."
        return f"kubedev simulates no layout {layout} for the {hardware.model} (choose from {', '.join(layouts)})."
    if layout != hardware.layout and _is_busy(state, node):
        return f"The layout {layout} can't be applied while a pod holds or uses one of this node's GPUs."
    return ""


def _is_busy(state: ClusterState, node: str) -> bool:
    """Return whether a workload is using one of a node's GPUs, or a pod that hasn't finished holds one."""
    kubelet, hardware = state.kubelets[node], gpu_node(state, node)
    holders = {holding.pod_uid for holding in who_holds(kubelet.devices) if hardware.find(holding.device)}
    holders |= {one.pod_uid for one in started_containers(state, node) if claimed_gpus(state, one)}
    return any(memory_in_use(state, node).values()) or any(
        pod.uid in holders for pod in kubelet.active_pods()
    )
