"""Check whether a pod exceeds one of its local storage limits.

The kubelet evicts every pod that does. Unlike with memory pressure, it doesn't have to rank the pods and pick one.

The eviction messages are Kubernetes' own, including the trailing spaces.

Go source: `pkg/kubelet/eviction/eviction_manager.go: localStorageEviction`.
"""

from collections.abc import Iterator

from kubedev.api.gocompat.text import quote
from kubedev.api.names import EPHEMERAL_STORAGE
from kubedev.api.objects import Pod
from kubedev.api.quantity import Format, Quantity
from kubedev.kubelet.cgroups.pod_cgroup import pod_limits
from kubedev.kubelet.pressure.stats import PodStats, fs_bytes, pod_volumes

__all__ = ["find_exceeded_limit"]


def find_exceeded_limit(pod: Pod, stats: PodStats, image_fs: bool) -> str | None:
    """Return the eviction message for the first storage limit that the pod exceeds, or None.

    The emptyDir limits are checked first, then the pod's total, then each container's. With a dedicated image
    filesystem (`image_fs`), a container's writable layer doesn't count toward that container's limit.
    """
    for messages in (
        _empty_dir_violations(pod, stats),
        _pod_violations(pod, stats),
        _container_violations(pod, stats, image_fs),
    ):
        message = next(messages, None)
        if message is not None:
            return message
    return None


def _empty_dir_violations(pod: Pod, stats: PodStats) -> Iterator[str]:
    used = dict(stats.volumes)
    for volume in pod_volumes(pod):
        name = volume.text("name")
        limit = Quantity.from_json(volume.child("emptyDir").values.get("sizeLimit"))
        if limit.sign() > 0 and name in used and _bytes(used[name].used_bytes or 0) > limit:
            yield f"Usage of EmptyDir volume {quote(name)} exceeds the limit {quote(str(limit))}. "


def _pod_violations(pod: Pod, stats: PodStats) -> Iterator[str]:
    if not any(EPHEMERAL_STORAGE in c.limits for c in (*pod.containers, *pod.init_containers)):
        return
    limit = pod_limits(pod).get(EPHEMERAL_STORAGE)
    if limit is not None and _bytes(stats.ephemeral_storage or 0) > limit:
        yield f"Pod ephemeral local storage usage exceeds the total limit of containers {limit}. "


def _container_violations(pod: Pod, stats: PodStats, image_fs: bool) -> Iterator[str]:
    limits = {c.name: c.limits[EPHEMERAL_STORAGE] for c in pod.containers if EPHEMERAL_STORAGE in c.limits}
    if not limits:
        return
    for container in stats.containers:
        used = fs_bytes(container.logs) + (0 if image_fs else fs_bytes(container.rootfs))
        limit = limits.get(container.name, Quantity())
        if limit.value() and _bytes(used) > limit:
            yield (
                f"Container {container.name} exceeded its local ephemeral storage limit {quote(str(limit))}. "
            )


def _bytes(number: int) -> Quantity:
    return Quantity(number, format=Format.BINARY_SI)
