"""The clusters and manifests of lab 15, which is about Dynamic Resource Allocation (DRA)."""

import json
from collections.abc import Mapping, Sequence
from typing import Any, NamedTuple

from kubedev.api.messages import Device
from kubedev.lab import Cluster

__all__ = [
    "DRIVER",
    "FLEET",
    "RESOURCE",
    "VERSION",
    "Fleet",
    "Gpu",
    "allocated_devices",
    "claim_manifest",
    "gpu_of",
    "gpu_request",
    "object_manifest",
    "pod_with_claim",
    "start_cluster",
    "start_trainer",
]

VERSION = "1.34"
DRIVER, RESOURCE = "gpu.example.com", "example.com/gpu"
_NIC, _NIC_NODE, _NIC_RESOURCE = "nic", "gpu-node-2", "example.com/nic"


class Gpu(NamedTuple):
    """A GPU with its memory in GiB and the number of its PCIe switch."""

    model: str
    memory: int
    switch: int


Fleet = Mapping[str, Sequence[Gpu]]
"""The GPUs of each node, by node name. On each node, the GPUs are named d0, d1 and so on."""

FLEET: Fleet = {
    "gpu-node-1": [Gpu("T4", 16, 0), Gpu("T4", 16, 0)],
    "gpu-node-2": [
        Gpu("T4", 16, 0),
        Gpu("A100", 40, 0),
        Gpu("A100", 80, 0),
        Gpu("A100", 40, 1),
        Gpu("A100", 40, 1),
        Gpu("A100", 80, 1),
    ],
}


def gpu_of(node: str, name: str) -> Gpu | None:
    """Look up a GPU in `FLEET` by its node and name. Return None if the device isn't a GPU."""
    return {f"d{index}": gpu for index, gpu in enumerate(FLEET[node])}.get(name)


def object_manifest(kind: str, name: str, spec: object, version: str = "resource.k8s.io/v1") -> str:
    """Return the JSON manifest of a Kubernetes object."""
    return json.dumps({"apiVersion": version, "kind": kind, "metadata": {"name": name}, "spec": spec})


def start_cluster(fleet: Fleet = FLEET, *, name: str = "cluster", device_class: bool = True) -> Cluster:
    """Start a cluster whose nodes offer these GPUs through both a device plugin and a DRA driver.

    If `device_class` is true, the DeviceClass "gpu" is created too. With the default `fleet`, one node also gets a
    network card, so that the lab can show a device that this DeviceClass doesn't select.
    """
    cluster = Cluster(len(fleet), name=name, transport="memory", version=VERSION)
    for node, gpus in fleet.items():
        cluster.start_plugin(RESOURCE, len(gpus), numa=0, node=node)
        cluster.start_driver(
            RESOURCE,
            node,
            {"model": [gpu.model for gpu in gpus], "switch": [gpu.switch for gpu in gpus]},
            {"memory": [f"{gpu.memory}Gi" for gpu in gpus]},
        )
    if fleet is FLEET:
        cluster.start_plugin(_NIC_RESOURCE, [Device(_NIC, "Healthy")], node=_NIC_NODE)
        cluster.start_driver(_NIC_RESOURCE, _NIC_NODE)
    if device_class:
        selectors = [{"cel": {"expression": f'device.driver == "{DRIVER}"'}}]
        cluster.apply(object_manifest("DeviceClass", "gpu", {"selectors": selectors}))
    return cluster


def gpu_request(count: int = 1, memory: int = 0, model: str = "") -> dict[str, Any]:
    """Return the fields of a ResourceClaim's request for GPUs that have at least `memory` GiB.

    Use the result as the request's `exactly` field, or as one of the alternatives under `firstAvailable`.
    """
    expressions = []
    if memory:
        expressions.append(f'device.capacity["{DRIVER}"].memory.compareTo(quantity("{memory}Gi")) >= 0')
    if model:
        expressions.append(f'device.attributes["{DRIVER}"].model == "{model}"')
    selectors = [{"cel": {"expression": expression}} for expression in expressions]
    return {"deviceClassName": "gpu", "allocationMode": "ExactCount", "count": count, "selectors": selectors}


def claim_manifest(name: str, *, count: int = 1, memory: int = 0, model: str = "", match: str = "") -> str:
    """Return the manifest of a ResourceClaim for GPUs.

    If `match` names an attribute, such as "switch", all of the GPUs must have the same value for it.
    """
    requests = [{"name": "gpu", "exactly": gpu_request(count, memory, model)}]
    constraints = [{"matchAttribute": f"{DRIVER}/{match}"}] if match else []
    return object_manifest(
        "ResourceClaim", name, {"devices": {"requests": requests, "constraints": constraints}}
    )


def pod_with_claim(name: str, claim_name: str) -> str:
    """Return the manifest of a pod whose container uses a ResourceClaim."""
    container = {"name": "main", "image": f"example.com/{name}:1", "resources": {"claims": [{"name": "gpu"}]}}
    spec = {"resourceClaims": [{"name": "gpu", "resourceClaimName": claim_name}], "containers": [container]}
    return object_manifest("Pod", name, spec, "v1")


def start_trainer(cluster: Cluster) -> None:
    """Start `trainer` with one GPU of at least 40Gi, as the notebook does."""
    cluster.apply(claim_manifest("big-gpu", memory=40))
    cluster.apply(pod_with_claim("trainer", "big-gpu"))


def allocated_devices(cluster: Cluster, pod: str) -> list[tuple[str, str]]:
    """Return (node, device name) for each device that a pod has through its ResourceClaims."""
    uid = cluster.pod(pod).uid
    return [
        (result.pool, result.device)
        for resource_claim in cluster.state.store.resource_claims.values()
        if resource_claim.allocation is not None
        and any(user.uid == uid for user in resource_claim.reserved_for)
        for result in resource_claim.allocation.devices
    ]
