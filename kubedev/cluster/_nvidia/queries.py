"""Find out from a cluster's state which GPUs a container sees, and what it can do with them."""

import re
from collections import Counter
from dataclasses import dataclass, replace

from kubedev.api._images import is_base_image
from kubedev.api.objects import Pod
from kubedev.cluster import _revisions
from kubedev.cluster._container_config import (
    config_map_env,
    container_spec,
    is_placeholder,
    is_privileged,
    missing_config,
    pod_spec,
)
from kubedev.cluster._nvidia.hardware import MODELS, NVIDIA, RUNC, GPUNode, without_replica
from kubedev.cluster._nvidia.runtime import (
    CDI_KIND,
    VARIABLE,
    GPUAccess,
    image_env,
    is_plugin_image,
    visible_gpus,
)
from kubedev.cluster._nvidia.smi import Report, View, nvidia_smi
from kubedev.cluster.state import ClusterState, ContainerState
from kubedev.core.holdings import who_holds
from kubedev.core.plugin import variable_name
from kubedev.core.run_options import DeviceRunContainerOptions, device_run_container_options
from kubedev.kubelet.cpu.cpuset import format_cpus

_CLAIMED = re.compile(r"k8s\.(?!device-plugin\.)[^/]+\.nvidia\.com/[^=]+=(.+?)(--[0-9]+)?")
"""The CDI name of a device from `start_driver`. The last part is the number of a time-sliced replica."""


@dataclass(frozen=True, slots=True)
class VisibleGPU:
    """A GPU or MIG instance that a container can see.

    Attributes:
        id: Its UUID.
        index: The number of the physical GPU on its node.
        name: Its model, followed by the profile if it is a MIG instance.
        memory, used: Its memory, and how much of that all containers use together, in MiB.
        works: Whether CUDA can use it. It can't use a failed GPU, or the whole of a GPU that is in MIG mode.
        allocated: Whether it was allocated to this pod, by the kubelet or through a claim.
    """

    id: str
    index: int
    name: str
    memory: int
    used: int
    works: bool
    allocated: bool


def gpu_node(state: ClusterState, node: str) -> GPUNode:
    """Return a node's GPUs. A node that joined the cluster later has none."""
    return state.gpu_nodes.get(node, GPUNode())


def runtime_of(state: ClusterState, pod: Pod) -> str | None:
    """Return the name of the runtime that runs a pod, or None if its RuntimeClass doesn't exist."""
    name = pod_spec(pod).text("runtimeClassName")
    if not name:
        return gpu_node(state, pod.node_name).runtime
    runtime_class = state.store.runtime_classes.get(name)
    return None if runtime_class is None else str(runtime_class.manifest.get("handler", ""))


def find_obstacle(state: ClusterState, pod: Pod) -> tuple[str, str] | None:
    """Return the reason and message if a pod's containers can't be created on its node."""
    if not state.gpu_nodes:
        return None
    runtime = runtime_of(state, pod)
    if runtime is None:
        problem = f'runtimeclass.node.k8s.io "{pod_spec(pod).text("runtimeClassName")}" not found'
    elif runtime == RUNC or (runtime == NVIDIA and gpu_node(state, pod.node_name).gpus):
        return missing_config(state.store, pod)
    else:
        problem = (
            "rpc error: code = Unknown desc = failed to get sandbox runtime: "
            f'no runtime for "{runtime}" is configured'
        )
    return "FailedCreatePodSandBox", f"Failed to create pod sandbox: {problem}"


def decide_access(state: ClusterState, pod: Pod, name: str) -> GPUAccess:
    """Work out what the runtime gives a container that is starting."""
    container = next(c for c in (*pod.init_containers, *pod.containers) if c.name == name)
    records = state.kubelets[pod.node_name].devices.pod_devices
    options = device_run_container_options(records, pod.uid, name) or DeviceRunContainerOptions()
    gpus = [gpu.id for gpu in gpu_node(state, pod.node_name).gpus]
    plugin_env = dict(options.envs)
    if VARIABLE in plugin_env and variable_name("nvidia.com/gpu") in plugin_env:
        # The devices of a plugin from `start_plugin` are named d0, d1 and so on.
        listed = plugin_env[VARIABLE].split(",")
        plugin_env[VARIABLE] = ",".join(gpu for index, gpu in enumerate(gpus) if f"d{index}" in listed)
    annotated = [value for key, value in options.annotations if key.startswith("cdi.k8s.io/")]
    cdi = [
        each for each in (*options.cdi_devices, *",".join(annotated).split(",")) if each.startswith(CDI_KIND)
    ]
    cdi += claimed_gpus(state, state.containers[pod.uid, name])
    from_image, configured = image_env(container.image), config_map_env(state.store, pod, name)
    pod_env = {**dict(container.envs), **configured}
    visibility = visible_gpus(gpus, runtime_of(state, pod) or RUNC, from_image, plugin_env, pod_env, cdi)
    if state._revision >= _revisions.PRIVILEGED_GPU_ACCESS and visibility.driver and is_privileged(pod, name):
        every = [(instance or gpu).id for gpu, instance in gpu_node(state, pod.node_name).devices()]
        reason = "A privileged container has all of the node's device files, so it can use every GPU."
        visibility = replace(visibility, gpus=tuple(dict.fromkeys((*every, *visibility.gpus))), reason=reason)
    envs = {key: value for key, value in from_image.items() if key not in {**plugin_env, **pod_env}}
    return GPUAccess(visibility, envs | configured | ({VARIABLE: "void"} if cdi else {}))


def claimed_gpus(state: ClusterState, container: ContainerState) -> list[str]:
    """Return the GPUs and MIG instances that a container has through its ResourceClaims."""
    if state._revision < _revisions.CLAIMED_GPUS or not container.cdi_devices:
        return []
    node = gpu_node(state, container.node)
    ids = {(instance or gpu).id.lower(): (instance or gpu).id for gpu, instance in node.devices()}
    ids |= {f"d{gpu.index}": gpu.id for gpu in node.gpus}
    names = (match[1] for name in container.cdi_devices if (match := _CLAIMED.fullmatch(name)))
    return [ids[name] for name in names if name in ids]


def guess_about_image(state: ClusterState, pod: Pod, container: ContainerState) -> str:
    """Return a sentence that says so if the GPUs that a container sees are only guessed from its image's name."""
    image = container_spec(pod, container.name).text("image")
    if container.gpu is None or container.gpu.visibility.source not in ("", "image"):
        return ""
    is_known = is_base_image(image) or is_plugin_image(image) or is_placeholder(pod, container.name)
    if is_known or runtime_of(state, pod) != NVIDIA:
        return ""
    return (
        f'Container "{container.name}" was given no GPU, so what it sees depends on whether its image sets {VARIABLE}. '
        f"From the image's name, kubedev guesses that it {'does' if image_env(image) else 'does not'}."
    )


def started_containers(state: ClusterState, node: str) -> list[ContainerState]:
    """Return the containers on a node that have started and haven't exited."""
    return [c for c in state.containers.values() if c.node == node and c.gpu and c.phase != "ended"]


def memory_in_use(state: ClusterState, node: str) -> Counter[str]:
    """Return the MiB in use on each GPU and MIG instance of a node."""
    used = Counter[str]()
    for access in filter(None, (container.gpu for container in started_containers(state, node))):
        used.update(dict.fromkeys(access.in_use, access.memory))
    return used


def gpus_seen_by(state: ClusterState, container: ContainerState) -> tuple[VisibleGPU, ...]:
    """Return the GPUs and MIG instances that a container can see. One that has exited sees none."""
    if container.gpu is None or container.phase == "ended" or not container.gpu.visibility.gpus:
        return ()
    node, used = gpu_node(state, container.node), memory_in_use(state, container.node)
    holdings = who_holds(state.kubelets[container.node].devices)
    held = {without_replica(holding.device) for holding in holdings if holding.pod_uid == container.pod_uid}
    held.update(claimed_gpus(state, container))
    model, seen = MODELS[node.model], []
    for gpu, instance in node.devices():
        if (id_ := (instance or gpu).id) in container.gpu.visibility.gpus:
            name = f"{model.name} MIG {instance.profile}" if instance else model.name
            works = not gpu.failed and bool(instance or not gpu.instances)
            seen.append(
                VisibleGPU(id_, gpu.index, name, (instance or model).memory, used[id_], works, id_ in held)
            )
    return tuple(seen)


def run_nvidia_smi(
    state: ClusterState, container: ContainerState, report: Report
) -> tuple[list[str], int] | None:
    """Return the output and exit code of nvidia-smi in a container, or None if it doesn't have that program."""
    if container.gpu is None or not container.gpu.visibility.driver:
        return None
    node, load = gpu_node(state, container.node), Counter[str]()
    for access in filter(None, (each.gpu for each in started_containers(state, container.node))):
        load.update(dict.fromkeys(access.in_use, access.utilization))
    machine = state.kubelets[container.node].config.cpus_of_machine.details
    cpus = {numa: format_cpus(machine.cpus_in("numa_node", numa)) for numa in machine.ids("numa_node")}
    used, own = (
        memory_in_use(state, container.node),
        dict.fromkeys(container.gpu.in_use, container.gpu.memory),
    )
    visible, plugin = container.gpu.visibility.gpus, state.gpu_plugins.get(container.node)
    if plugin and plugin.container == (container.pod_uid, container.name):
        # NVIDIA's chart lets the plugin see MIG instances, with NVIDIA_MIG_MONITOR_DEVICES.
        visible = (*visible, *(one.id for gpu in node.gpus if gpu.id in visible for one in gpu.instances))
    return nvidia_smi(report, View(node, visible, used, load, own, cpus))
