"""The pods that lab 01 draws and asks about."""

from collections.abc import Sequence
from dataclasses import replace

from kubedev.api.objects import Container, Pod
from kubedev.api.quantity import Quantity

__all__ = ["GPU_ONLY", "SIDECAR_FIRST", "WITH_BARE_INIT_CONTAINER", "container", "cpu_pod"]


def container(name: str, cpus: float, *, sidecar: bool = False) -> Container:
    """Return a container that requests some CPUs."""
    requests = {"cpu": Quantity.parse(f"{round(cpus * 1000)}m")}
    return Container(name, requests=requests, restart_policy="Always" if sidecar else None)


def cpu_pod(
    init_containers: Sequence[Container], containers: Sequence[Container], overhead: float = 0
) -> Pod:
    """Return a pod named `inference` with these containers. `overhead` is the pod overhead in CPUs."""
    return replace(
        Pod("inference"),
        init_containers=tuple(init_containers),
        containers=tuple(containers),
        overhead=container("", overhead).requests if overhead else {},
    )


SIDECAR_FIRST = """\
initContainers:
  - name: proxy
    restartPolicy: Always
    resources:
      requests: {cpu: 1}
  - name: load-model
    resources:
      requests: {cpu: 6}
containers:
  - name: server
    resources:
      requests: {cpu: 3}
"""

GPU_ONLY = """\
containers:
  - name: main
    resources:
      requests:
        nvidia.com/gpu: 2
      limits:
        nvidia.com/gpu: 2
"""

WITH_BARE_INIT_CONTAINER = """\
initContainers:
  - name: fix-permissions
containers:
  - name: database
    resources:
      requests:
        cpu: 2
        memory: 4Gi
      limits:
        cpu: 2
        memory: 4Gi
"""
