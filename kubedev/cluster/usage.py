"""The simulated resource usage of containers and nodes: memory, disk space, inodes and processes."""

from dataclasses import dataclass

__all__ = ["MachineUsage", "Usage"]


@dataclass(frozen=True, slots=True)
class Usage:
    """A container's resource usage.

    `memory` is the working set and `rootfs` is the writable layer. `volumes` holds (name, size) pairs. All sizes
    are in bytes.
    """

    memory: int = 0
    rootfs: int = 0
    logs: int = 0
    inodes: int = 0
    processes: int = 1
    volumes: tuple[tuple[str, int], ...] = ()

    @property
    def disk(self) -> int:
        """The container's total disk usage, in bytes."""
        return self.rootfs + self.logs + sum(size for _, size in self.volumes)


@dataclass(frozen=True, slots=True)
class MachineUsage:
    """A node's resource usage, not counting its pods.

    `images` and `dead_containers` are the bytes of disk space that the kubelet can free under disk pressure.
    """

    memory: int = 0
    disk: int = 0
    images: int = 0
    dead_containers: int = 0
    inodes: int = 0
    processes: int = 0
