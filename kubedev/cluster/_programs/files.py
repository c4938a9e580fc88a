"""`cat` and `ls`, for the few files that kubedev knows. A container has no file system."""

import posixpath
import re
from collections.abc import Sequence
from pathlib import PurePosixPath

from kubedev.api.objects import Pod
from kubedev.cluster import _revisions
from kubedev.cluster._container_config import host_path, is_from_config_map, read_file
from kubedev.cluster._programs.device_files import FOLDER, UNKNOWN, Entry, describe_device, device_files
from kubedev.cluster._programs.outcome import Outcome
from kubedev.cluster.state import KUBELET_SOCKET, SOCKET_DIR, ClusterState, ContainerState
from kubedev.core.capacity import CHECKPOINT_FILE
from kubedev.core.checkpoint import checkpoint_text
from kubedev.kubelet.cgroups.tree import cgroups_of_node
from kubedev.kubelet.cpu.cpuset import format_cpus

CGROUP_ROOT = "/sys/fs/cgroup/"
CGROUP_FILES = ("cpu.max", "cpu.weight", "cpuset.cpus.effective", "memory.max")


def cat(paths: Sequence[str], state: ClusterState, pod: Pod, container: ContainerState) -> Outcome | None:
    """Print cgroup files and files from ConfigMaps. Return None for any other file."""
    others = set(paths) - {CGROUP_ROOT + file for file in CGROUP_FILES}
    if others and not (state.gpu_nodes and all(is_from_config_map(pod, container.name, p) for p in others)):
        return None
    if not container.node:
        return Outcome()
    files = {path: read_file(state.store, pod, container.name, path) for path in others}
    files |= {CGROUP_ROOT + file: f"{text}\n" for file, text in _cgroup_files(state, pod, container).items()}
    texts = [files[path] for path in paths]
    return None if None in texts else Outcome(out="".join(filter(None, texts)))


def _cgroup_files(state: ClusterState, pod: Pod, container: ContainerState) -> dict[str, str]:
    """Return the contents of CGROUP_FILES for a running container."""
    kubelet = state.kubelets[container.node]
    tree = cgroups_of_node(
        kubelet.node, [pod], kubelet.config.node_allocatable(), unthrottled=kubelet.unthrottled_containers()
    )
    cgroup = next(one for one in tree.walk() if (one.kind, one.name) == ("container", container.name))
    cpus = format_cpus(kubelet.cpuset(pod.uid, container.name))
    return {"cpu.max": "max 100000", "memory.max": "max", **cgroup.files, "cpuset.cpus.effective": cpus}


def ls(arguments: Sequence[str], state: ClusterState, pod: Pod, container: ContainerState) -> Outcome | None:
    """List `/dev` or the kubelet's device plugin folder, or files in them. Return None for anything else."""
    flags = "".join(word for word in arguments if word.startswith("-"))
    paths = [word for word in arguments if not word.startswith("-")]
    if not paths or not re.fullmatch("(-[1lah]+)*", flags):
        return None
    files = _folder(paths[0], state, pod, container)
    if len(paths) == 1 and (files or _is_wrong_plugin_folder(paths[0], state, pod, container.name)):
        if "a" in flags:
            files |= dict.fromkeys((".", ".."), FOLDER)
        header = "total 0\n" if "l" in flags else ""
        return Outcome(out=header + _listing(files, flags))
    found, errors = {}, ""
    for path in paths:
        folder, name = posixpath.split(path)
        entry = _folder(folder, state, pod, container).get(name)
        if entry and (len(paths) > 1 or entry not in (FOLDER, UNKNOWN)):
            found[path] = entry
        elif entry is None and _would_be_known(path, state, pod, container.name):
            errors += f"ls: cannot access '{path}': No such file or directory\n"
        else:
            return None
    return Outcome(2 if errors and container.node else 0, _listing(found, flags), errors)


def _would_be_known(path: str, state: ClusterState, pod: Pod, name: str) -> bool:
    """Return whether kubedev would know about a file if a container had it."""
    if posixpath.normpath(path) == SOCKET_DIR:
        return host_path(pod, name, path) is None
    is_gpu_file = bool(state.gpu_nodes and re.fullmatch(r"/dev/nvidia[\d*?\[\]-]*|/dev/nvidiactl", path))
    folder = posixpath.dirname(path)
    return (
        is_gpu_file
        or host_path(pod, name, folder) == SOCKET_DIR
        or _is_wrong_plugin_folder(folder, state, pod, name)
    )


def _is_wrong_plugin_folder(path: str, state: ClusterState, pod: Pod, name: str) -> bool:
    """Return whether `path` is the plugin folder, but mounted from an unrelated host folder, which counts as empty."""
    if state._revision < _revisions.WRONG_PLUGIN_FOLDER or posixpath.normpath(path) != SOCKET_DIR:
        return False
    source = host_path(pod, name, path)
    return bool(source and not PurePosixPath(SOCKET_DIR).is_relative_to(source))


def _listing(files: dict[str, Entry], flags: str) -> str:
    if "l" not in flags:
        return "".join(f"{name}\n" for name in sorted(files))
    width = max((len(size) for _, size in files.values()), default=0)
    return "".join(
        f"{mode} 1 root root {size:>{width}} Jan  1 00:00 {name}\n"
        for name, (mode, size) in sorted(files.items())
    )


def _folder(path: str, state: ClusterState, pod: Pod, container: ContainerState) -> dict[str, Entry]:
    """Return the files in one of a container's folders. The result is empty if kubedev doesn't know them."""
    if posixpath.normpath(path) == "/dev":
        return {name: describe_device(name) for name in device_files(state, pod, container)}
    if not path.startswith("/") or host_path(pod, container.name, path) != SOCKET_DIR:
        return {}
    files = dict.fromkeys(state.sockets.get(container.node, (KUBELET_SOCKET,)), ("srwxr-xr-x", "0"))
    if container.node and (text := checkpoint_text(state.kubelets[container.node].devices)):
        files[CHECKPOINT_FILE] = "-rw-------", str(len(text))
    return files
