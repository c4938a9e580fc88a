"""Merge the plugins' Allocate responses into one set of options for the container runtime.

The options are environment variables, mounts, device nodes, annotations and CDI (Container Device Interface)
names. If two responses set the same key to different values, the first one wins. Kubernetes only logs the
conflict and starts the container anyway. We report it in `conflicts`.

The Go code visits the resources in random order, whereas we sort them by name.

Go source: `pkg/kubelet/cm/devicemanager/pod_devices.go: deviceRunContainerOptions` and
`pkg/kubelet/kubelet_pods.go: GenerateRunContainerOptions`.
"""

from collections.abc import Iterable
from dataclasses import dataclass
from typing import TypeVar

from kubedev.api.messages import DeviceSpec, Mount, Pairs
from kubedev.core.device_state import PodDevices

__all__ = ["Conflict", "DeviceRunContainerOptions", "device_run_container_options"]


@dataclass(frozen=True, slots=True)
class Conflict:
    """Two different values for the same key, such as one environment variable that two plugins set.

    The container gets the value `kept`. The value `dropped` is ignored, and `resource` is the resource that it came
    from.
    """

    kind: str
    key: str
    resource: str
    kept: str
    dropped: str


@dataclass(frozen=True, slots=True)
class DeviceRunContainerOptions:
    """The merged runtime options for all of a container's devices."""

    envs: Pairs = ()
    mounts: tuple[Mount, ...] = ()
    devices: tuple[DeviceSpec, ...] = ()
    annotations: Pairs = ()
    cdi_devices: tuple[str, ...] = ()
    conflicts: tuple[Conflict, ...] = ()


T = TypeVar("T")

# (resource name, key, the value to compare when keys collide, the setting itself)
Setting = tuple[str, str, str, T]


def device_run_container_options(
    pods: PodDevices, pod_uid: str, container: str
) -> DeviceRunContainerOptions | None:
    """Build a container's runtime options from its allocation records. Return None if it has no records.

    Two mounts or device nodes conflict if they have the same container path but different host paths.

    Go: `pod_devices.go: deviceRunContainerOptions`.
    """
    resources = pods.get(pod_uid, {}).get(container)
    if resources is None:
        return None
    responses = [(resource, info.alloc_resp) for resource, info in sorted(resources.items())]
    conflicts: list[Conflict] = []
    return DeviceRunContainerOptions(
        _keep_first("env", ((r, k, v, (k, v)) for r, a in responses for k, v in a.envs), conflicts),
        _keep_first(
            "mount",
            ((r, m.container_path, m.host_path, m) for r, a in responses for m in a.mounts),
            conflicts,
        ),
        _keep_first(
            "device",
            ((r, d.container_path, d.host_path, d) for r, a in responses for d in a.devices),
            conflicts,
        ),
        _keep_first(
            "annotation", ((r, k, v, (k, v)) for r, a in responses for k, v in a.annotations), conflicts
        ),
        _keep_first(
            "CDI device", ((r, name, name, name) for r, a in responses for name in a.cdi_devices), conflicts
        ),
        tuple(conflicts),
    )


def _keep_first(kind: str, settings: Iterable[Setting[T]], conflicts: list[Conflict]) -> tuple[T, ...]:
    """Keep the first setting for each key. If a later setting has a different value, record that in `conflicts`."""
    first_by_key: dict[str, tuple[str, T]] = {}
    for resource, key, value, setting in settings:
        first = first_by_key.setdefault(key, (value, setting))[0]
        if first != value:
            conflicts.append(Conflict(kind, key, resource, first, value))
    return tuple(setting for _, setting in first_by_key.values())
