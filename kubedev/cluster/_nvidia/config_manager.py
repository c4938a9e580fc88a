"""The config-manager of NVIDIA's Helm chart, which links one of several config files to the plugin's path.

The errors are its own. Go: `cmd/config-manager/main.go: updateConfigName, updateSymlink`.
"""

import posixpath

from kubedev.api.objects import Pod
from kubedev.cluster import _revisions
from kubedev.cluster._container_config import command_of, read_file, read_folder
from kubedev.cluster._nvidia.flags import StartupError
from kubedev.cluster.state import ClusterState

PROGRAM, LABEL = "config-manager", "nvidia.com/device-plugin.config"
NO_RELOAD = (
    f"kubedev's {PROGRAM} doesn't reload the plugin. "
    f"After you change the label {LABEL}, delete the plugin's pod."
)


def runs_in(pod: Pod, container: str) -> bool:
    """Return whether this program is a container's command."""
    return "".join(command_of(pod, container)[:1]).rpartition("/")[2] == PROGRAM


def _env(pod: Pod, container: str) -> dict[str, str]:
    return dict(next(c.envs for c in (*pod.init_containers, *pod.containers) if c.name == container))


def select(state: ClusterState, pod: Pod, container: str) -> tuple[str, str]:
    """Return the name and the text of the config for a pod's node. Both may be empty. Raises StartupError."""
    env, node = _env(pod, container), state.kubelets[pod.node_name].node
    files = read_folder(state.store, pod, container, env.get("CONFIG_FILE_SRCDIR", ""))
    if not files:
        raise StartupError("no configuration files available")
    labeled = node.labels.get(env.get("NODE_LABEL", LABEL), "")
    if name := labeled or env.get("DEFAULT_CONFIG"):
        if name not in files:
            raise StartupError(f"specified config {labeled} does not exist")
        return name, files[name]
    for fallback in env.get("FALLBACK_STRATEGIES", "").split(","):
        if fallback == "named" and "default" in files:
            return "default", files["default"]
        if fallback == "single" and len(files) == 1:
            return next(iter(files.items()))
        if fallback == "empty":
            return "", ""
    raise StartupError("no config was set, no default was provided, and all fallbacks failed")


def read_config(state: ClusterState, pod: Pod, container: str, path: str) -> str | None:
    """Return the text of a file in the plugin's container, or None if there is none. Raises StartupError."""
    if state._revision >= _revisions.CONFIG_MANAGER:
        for init in pod.init_containers:
            target = _env(pod, init.name).get("CONFIG_FILE_DST", "")
            if runs_in(pod, init.name) and posixpath.normpath(target) == posixpath.normpath(path):
                return select(state, pod, init.name)[1]
    return read_file(state.store, pod, container, path)
