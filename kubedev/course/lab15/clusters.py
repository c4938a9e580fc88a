"""The clusters and manifests of lab 15."""

import json
from collections.abc import Mapping, Sequence
from typing import Any, NamedTuple

from kubedev.lab import Cluster

__all__ = ["DRIVER", "FLEET", "Fleet", "Gpu", "allocated", "claim", "pod_with_claim", "selector", "start"]

DRIVER, _RESOURCE = "gpu.example.com", "example.com/gpu"


class Gpu(NamedTuple):
    """A GPU with its memory in GiB and the number of its PCIe switch."""

    model: str
    memory: int
    switch: int


Fleet = Mapping[str, Sequence[Gpu]]

FLEET: Fleet = {
    "gpu-node-1": [Gpu("T4", 16, switch) for switch in (0, 1, 0, 1)],
    "gpu-node-2": [Gpu("A100", 40, 0), Gpu("A100", 40, 1), Gpu("A100", 80, 0), Gpu("A100", 80, 1)],
}

_CONFIG = """\
apiVersion: kubelet.config.k8s.io/v1beta1
kind: KubeletConfiguration
featureGates:
  DynamicResourceAllocation: true
"""


def _manifest(kind: str, name: str, spec: object, version: str = "resource.k8s.io/v1beta1") -> str:
    return json.dumps({"apiVersion": version, "kind": kind, "metadata": {"name": name}, "spec": spec})


def start(fleet: Fleet = FLEET, *, name: str = "cluster", device_class: bool = True) -> Cluster:
    """Return a cluster whose nodes offer these GPUs through both a device plugin and a DRA driver."""
    cluster = Cluster(len(fleet), name=name, transport="memory", config=_CONFIG)
    for node, gpus in fleet.items():
        cluster.start_plugin(_RESOURCE, len(gpus), numa=0, node=node)
        cluster.start_driver(
            _RESOURCE,
            node,
            {"model": [gpu.model for gpu in gpus], "switch": [gpu.switch for gpu in gpus]},
            {"memory": [f"{gpu.memory}Gi" for gpu in gpus]},
        )
    if device_class:
        selectors = [{"cel": {"expression": f'device.driver == "{DRIVER}"'}}]
        cluster.apply(_manifest("DeviceClass", "gpu", {"selectors": selectors}))
    return cluster


def selector(memory: int) -> str:
    """Return the CEL expression for a GPU with at least `memory` GiB."""
    return f'device.capacity["{DRIVER}"].memory.compareTo(quantity("{memory}Gi")) >= 0'


def claim(name: str, *, count: int = 1, memory: int = 0, model: str = "", same_switch: bool = False) -> str:
    """Return a ResourceClaim for GPUs."""
    request: dict[str, Any] = {"name": "gpu", "deviceClassName": "gpu", "count": count}
    expressions = [selector(memory)] if memory else []
    if model:
        expressions.append(f'device.attributes["{DRIVER}"].model == "{model}"')
    if expressions:
        request["selectors"] = [{"cel": {"expression": expression}} for expression in expressions]
    constraints = {"constraints": [{"matchAttribute": f"{DRIVER}/switch"}]} if same_switch else {}
    return _manifest("ResourceClaim", name, {"devices": {"requests": [request], **constraints}})


def pod_with_claim(name: str, claim_name: str) -> str:
    """Return a pod whose container uses a ResourceClaim."""
    container = {"name": "main", "image": f"example.com/{name}:1", "resources": {"claims": [{"name": "gpu"}]}}
    spec = {"resourceClaims": [{"name": "gpu", "resourceClaimName": claim_name}], "containers": [container]}
    return _manifest("Pod", name, spec, "v1")


def allocated(cluster: Cluster, pod: str) -> list[tuple[str, str]]:
    """Return the node and the name of each device in the claims that are reserved for a pod."""
    uid = cluster.pod(pod).uid
    return [
        (result.pool, result.device)
        for each in cluster.state.store.resource_claims.values()
        if each.allocation is not None and any(user.uid == uid for user in each.reserved_for)
        for result in each.allocation.devices
    ]
