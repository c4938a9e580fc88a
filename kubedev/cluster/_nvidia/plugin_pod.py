"""Run NVIDIA's plugin for as long as its container runs, and write its log.

Each resource that it offers is one of the cluster's plugins, with the same sockets and messages as any other.
The log lines are the plugin's own, unless their place is `kubedev`.
Go: `cmd/nvidia-device-plugin/main.go`, `internal/plugin/factory.go`.
"""

import json
import time
from collections.abc import Iterable, Iterator
from dataclasses import replace
from typing import Any

from kubedev.api.messages import HEALTHY, UNHEALTHY, Device
from kubedev.api.objects import Pod
from kubedev.cluster import _revisions
from kubedev.cluster import events as e
from kubedev.cluster._container_config import command_of, container_spec, expand, host_path
from kubedev.cluster._nvidia.config import PluginConfig, ignored_variables, load_config
from kubedev.cluster._nvidia.config_manager import read_config
from kubedev.cluster._nvidia.flags import StartupError, read_arguments, read_variables
from kubedev.cluster._nvidia.hardware import XID, GPUNode
from kubedev.cluster._nvidia.plugin import PluginRun, list_devices, socket_name, unmatched_resources
from kubedev.cluster._nvidia.queries import gpu_node
from kubedev.cluster.handlers.kubelets import SOCKET_DIR
from kubedev.cluster.state import ClusterState, ContainerState, PluginState, enqueue, with_log

Line = tuple[str, str, str]
"""A log line's severity (I, W or E), its place in the plugin's source, and its text."""

PROGRAM = "nvidia-device-plugin"

_NO_NVML = "ERROR_LIBRARY_NOT_FOUND"
_NOT_A_GPU_NODE = (
    "If this is not a GPU node, you should set up a toleration or nodeSelector to only deploy this plugin on "
    "GPU nodes"
)
_NO_DRIVER: tuple[Line, ...] = (
    ("E", "factory.go:99", f"Failed to initialize NVML: {_NO_NVML}."),
    ("E", "factory.go:100", "If this is a GPU node, did you set the docker default runtime to `nvidia`?"),
    ("E", "factory.go:103", _NOT_A_GPU_NODE),
)
_NO_DRIVER_IN_REVISION_0: tuple[Line, ...] = (
    ("E", "factory.go:118", "Incompatible strategy detected auto"),
    ("E", "factory.go:119", "If this is a GPU node, did you configure the NVIDIA Container Toolkit?"),
    ("E", "factory.go:122", _NOT_A_GPU_NODE),
)
_NO_PLUGINS = "error getting plugins: unable to create plugins: failed to construct resource managers"


def _log(state: ClusterState, key: tuple[str, str], lines: Iterable[Line]) -> ClusterState:
    stamp = time.strftime("%m%d %H:%M:%S", time.gmtime(state.now % (365 * 86400)))
    texts = [f"{level}{stamp}.000000       1 {place}] {text}" for level, place, text in lines]
    return with_log(state, key, *(line for text in texts for line in text.split("\n")))


def _note(text: str) -> Line:
    return "W", "kubedev", text


def _with_run(state: ClusterState, node: str, run: PluginRun) -> ClusterState:
    return replace(state, gpu_plugins={**state.gpu_plugins, node: run})


def start(state: ClusterState, pod: Pod, container: ContainerState) -> ClusterState:
    """Run the plugin's startup. It reads its settings and finds its GPUs, or logs an error and exits."""
    key, lines = (pod.uid, container.name), list[Line]()
    try:
        config = _configure(state, pod, container, lines)
        state = _with_run(state, container.node, PluginRun(key, container.attempt, config))
        devices = _find_devices(state, container, config, lines)
    except StartupError as error:
        lines.append(("E", "main.go:198", str(error)))
        return enqueue(_log(state, key, lines), [e.ContainerFinished(*key, 1)])
    if not devices:
        lines.append(("I", "main.go:416", "No devices found. Waiting indefinitely."))
    elif host_path(pod, container.name, SOCKET_DIR) != SOCKET_DIR:
        lines += _failed_registration(state, next(iter(devices)))  # It doesn't try the other resources.
        lines.append(("I", "main.go:302", "Failed to start one or more plugins. Retrying in 30s..."))
    else:
        state = _with_run(state, container.node, PluginRun(key, container.attempt, config, devices))
    return _log(state, key, lines)


def _serving_lines(resource: str) -> list[Line]:
    return [
        ("I", "server.go:198", f"Starting GRPC server for '{resource}'"),
        ("I", "server.go:142", f"Starting to serve '{resource}' on {SOCKET_DIR}/{socket_name(resource)}"),
    ]


def _failed_registration(state: ClusterState, resource: str) -> list[Line]:
    failure = "E", "server.go:146", "Could not register device plugin: context deadline exceeded"
    if state._revision < _revisions.WRONG_PLUGIN_FOLDER:
        return [failure]
    return [
        *_serving_lines(resource),
        failure,
        ("I", "server.go:167", f"Stopping to serve '{resource}' on {SOCKET_DIR}/{socket_name(resource)}"),
        ("E", "main.go:409", "Failed to start plugin: context deadline exceeded"),
    ]


def is_its_program(pod: Pod, container: str) -> bool:
    """Return whether a container with the plugin's image runs the plugin. The image has other programs too."""
    command = container_spec(pod, container).texts("command")
    return not command or command[0].rpartition("/")[2] == PROGRAM


def _read_env(pod: Pod, container: ContainerState, lines: list[Line]) -> dict[str, str]:
    """Return the variables that the manifest and its ConfigMaps set."""
    assert container.gpu is not None
    spec, from_runtime = container_spec(pod, container.name), container.gpu.envs
    env = {name: value for name, value in from_runtime.items() if name != "NVIDIA_DRIVER_CAPABILITIES"}
    if any(source.has("secretRef") for source in spec.children("envFrom")):
        lines.append(_note("kubedev doesn't simulate Secrets, so their variables are unset."))
    for entry in spec.children("env"):
        if not entry.has("valueFrom"):
            env[entry.text("name")] = expand(entry.text("value"), env)
        elif not entry.child("valueFrom").has("configMapKeyRef"):
            lines.append(
                _note(f"kubedev doesn't simulate the source of {entry.text('name')}, so it is unset.")
            )
    return env


def _read_flags(pod: Pod, container: ContainerState, lines: list[Line]) -> dict[str, Any]:
    env, words = _read_env(pod, container, lines), command_of(pod, container.name)
    if container_spec(pod, container.name).texts("command"):
        words = words[1:]
    lines += map(_note, ignored_variables(env))
    from_env = read_variables(env)
    from_arguments, rest = read_arguments([expand(word, env) for word in words])
    if rest:
        lines.append(
            _note(f"The plugin ignores these arguments, since the first isn't a flag: {' '.join(rest)}")
        )
    return from_env | from_arguments


def _configure(state: ClusterState, pod: Pod, container: ContainerState, lines: list[Line]) -> PluginConfig:
    assert container.gpu is not None
    flags = _read_flags(pod, container, lines)
    lines.append(("I", "main.go:269", '"Starting NVIDIA Device Plugin" version="v0.20.0"'))
    lines.append(("I", "main.go:272", f"Starting FS watcher for {SOCKET_DIR}"))
    if host_path(pod, container.name, SOCKET_DIR) is None:
        raise StartupError(f"failed to create FS watcher for {SOCKET_DIR}/: no such file or directory")
    lines.append(("I", "main.go:294", "Starting Plugins."))
    lines.append(("I", "main.go:351", "Loading configuration."))
    try:
        config = load_config(flags, lambda path: read_config(state, pod, container.name, path))
    except StartupError as error:
        raise StartupError(f"error starting plugins: {error}") from None
    if not container.gpu.visibility.driver and set(config.list_strategies) - {"envvar"}:
        raise StartupError(
            "error starting plugins: unable to validate flags: "
            "CDI --device-list-strategy options are only supported on NVML-based systems"
        )
    lines += [("W", "replicas.go:60", warning) for warning in config.warnings]
    lines += map(_note, config.notes)
    lines.append(("I", "main.go:388", f"\nRunning with config:\n{_config_json(config)}"))
    return config


def _config_json(config: PluginConfig) -> str:
    flags = {
        "migStrategy": config.mig_strategy,
        "failOnInitError": config.fail_on_init_error,
        "plugin": {"deviceListStrategy": config.list_strategies},
    }
    time_slicing = {
        "renameByDefault": config.rename_by_default,
        "failRequestsGreaterThanOne": config.fail_requests_greater_than_one,
        "resources": [{"name": name, "replicas": count} for name, count in config.replicas.items()],
    }
    sharing = {"timeSlicing": {name: value for name, value in time_slicing.items() if value}}
    return json.dumps({"version": "v1", "flags": flags, "sharing": sharing}, indent=2)


def _find_devices(
    state: ClusterState, container: ContainerState, config: PluginConfig, lines: list[Line]
) -> dict[str, tuple[Device, ...]]:
    assert container.gpu is not None
    lines.append(("I", "main.go:391", "Retrieving plugins."))
    node, visibility = gpu_node(state, container.node), container.gpu.visibility
    if not visibility.driver:
        lines += _NO_DRIVER if state._revision >= _revisions.NVML_ERRORS else _NO_DRIVER_IN_REVISION_0
        if config.fail_on_init_error:
            cause = (
                f"nvml init failed: {_NO_NVML}"
                if state._revision >= _revisions.NVML_ERRORS
                else "invalid device discovery strategy"
            )
            raise StartupError(f"error starting plugins: {_NO_PLUGINS}: {cause}")
    try:
        devices = list_devices([gpu for gpu in node.gpus if gpu.id in visibility.gpus], config)
    except StartupError as error:
        raise StartupError(
            f"error starting plugins: {_NO_PLUGINS}: error building device map: {error}"
        ) from None
    if devices:
        for name in unmatched_resources(devices, config):
            skipped = f"Time-slicing skips {name}, because this node has no such resource."
            lines.append(_note(f"{skipped} The plugin offers {', '.join(devices)}."))
    return devices


def current_run(state: ClusterState, node: str) -> PluginRun | None:
    """Return the latest run of the plugin on a node, unless its container has exited."""
    run = state.gpu_plugins.get(node)
    container = state.containers.get(run.container) if run else None
    return (
        run if run and container and container.attempt == run.attempt and container.phase != "ended" else None
    )


def has_plugin_pod(state: ClusterState, node: str) -> bool:
    """Return whether the plugin has a pod on a node, even if its container is down at the moment."""
    run = state.gpu_plugins.get(node)
    pod = state.store.pods.get(run.container[0]) if run else None
    return pod is not None and pod.deletion_timestamp is None and pod.phase == "Running"


def is_waiting_to_restart(state: ClusterState, node: str) -> bool:
    """Return whether the plugin's container on a node has exited, and its kubelet is going to restart it."""
    return has_plugin_pod(state, node) and current_run(state, node) is None


def sync(state: ClusterState, node: str) -> ClusterState:
    """Stop the servers of a container that has exited, start those of a new one, and report failed GPUs."""
    if any(
        isinstance(p, e.PluginLaunched | e.PluginExited | e.HealthSet) and p.node == node
        for p in state.pending
    ):
        return state  # Each of these events causes another sync.
    run, hardware = current_run(state, node), gpu_node(state, node)
    servers = [p for p in state.plugins.values() if p.node == node and p.settings is not None]
    alive = [server for server in servers if server.alive]
    if run is not None and run.launched:
        failed = [
            (server, device.id) for server in alive for device in _failed(hardware, server.devices, HEALTHY)
        ]
        announced = [(server, device) for server, device in failed if server.name in run.registered]
        state = _log(state, run.container, _xid_lines(announced)) if announced else state
        return enqueue(
            state, (e.HealthSet(node, server.name, device, UNHEALTHY) for server, device in failed)
        )
    if alive:
        return enqueue(state, (e.PluginExited(node, server.name, server.launch) for server in alive))
    # Wait until the kubelet has seen the old streams end. Otherwise, it might disconnect the new plugin instead.
    if run is None or any(map(state.is_connected, servers)):
        return state
    launches = [
        e.PluginLaunched(node, name, devices, settings=run.config) for name, devices in run.devices.items()
    ]
    return enqueue(_with_run(state, node, replace(run, launched=True)), launches)


def _failed(node: GPUNode, devices: Iterable[Device], health: str) -> list[Device]:
    """Return the devices on failed GPUs that the plugin lists with this health."""
    return [d for d in devices if d.health == health and (found := node.find(d.id)) and found[0].failed]


def _xid_lines(devices: Iterable[tuple[PluginState, str]]) -> Iterator[Line]:
    for server, device in devices:
        yield (
            "I",
            "health.go:169",
            f"XidCriticalError: Xid={XID} on Device={device}; marking device as unhealthy.",
        )
        yield "I", "server.go:279", f"'{server.resource}' device marked unhealthy: {device}"


def log_registration(state: ClusterState, node: str, resource: str) -> ClusterState:
    """Log that the kubelet has accepted a resource, and which of its devices have failed."""
    run, server = current_run(state, node), state.plugins.get((node, resource))
    if run is None or server is None or server.settings is None or resource in run.registered:
        return state
    failed = _failed(gpu_node(state, node), server.devices, UNHEALTHY)
    lines = [
        *_serving_lines(resource),
        ("I", "server.go:149", f"Registered device plugin for '{resource}' with Kubelet"),
        *_xid_lines((server, device.id) for device in failed),
    ]
    return _log(
        _with_run(state, node, replace(run, registered=(*run.registered, resource))), run.container, lines
    )


def log_kubelet_restart(state: ClusterState, node: str) -> ClusterState:
    """Log that the plugin has noticed a new kubelet, with which it is about to register."""
    if (run := current_run(state, node)) is None:
        return state
    line = "I", "main.go:319", f"inotify: {SOCKET_DIR}/kubelet.sock created, restarting."
    return _log(_with_run(state, node, replace(run, registered=())), run.container, [line])


def exit_if_killed(state: ClusterState, node: str, resource: str) -> ClusterState:
    """End the plugin's container if one of its servers has died, because they are one process."""
    run, server = current_run(state, node), state.plugins[node, resource]
    if run is None or not run.launched or server.settings is None or server.alive:
        return state
    return enqueue(state, [e.ContainerFinished(*run.container, 137)])
