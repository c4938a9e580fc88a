"""Builders for DRA manifests: GPU slices, claims, and pods that use them."""

from typing import Any

from kubedev.api.switches import CLAIMS_GATE
from kubedev.kubelet.config import KubeletConfig
from kubedev.lab.session import Lab
from tests.support.builders import pod_document

DRIVER = "gpu.example.com"
CONFIG = KubeletConfig(switches=frozenset({CLAIMS_GATE}))
GPU = f'device.attributes["{DRIVER}"]'
MEMORY = f'device.capacity["{DRIVER}"].memory'
VERSION = "resource.k8s.io/v1beta1"


def a_class(name: str = "gpu") -> dict[str, Any]:
    """Return a DeviceClass that selects all of the driver's devices."""
    expression = f'device.driver == "{DRIVER}"'
    spec = {"selectors": [{"cel": {"expression": expression}}]}
    return {"apiVersion": VERSION, "kind": "DeviceClass", "metadata": {"name": name}, "spec": spec}


def a_slice(node: str, model: str, memory: str, count: int = 4, per_switch: int = 2) -> dict[str, Any]:
    """Return a slice of `count` identical GPUs, with `per_switch` of them on each PCIe switch."""
    devices = [
        {
            "name": f"gpu-{i}",
            "basic": {
                "attributes": {"model": {"string": model}, "switch": {"int": i // per_switch}},
                "capacity": {"memory": {"value": memory}},
            },
        }
        for i in range(count)
    ]
    pool = {"name": node, "generation": 1, "resourceSliceCount": 1}
    spec = {"driver": DRIVER, "nodeName": node, "pool": pool, "devices": devices}
    return {
        "apiVersion": VERSION,
        "kind": "ResourceSlice",
        "metadata": {"name": f"{node}-gpus"},
        "spec": spec,
    }


def claim_spec(count: int = 1, *expressions: str, switch: bool = False) -> dict[str, Any]:
    """Return a claim spec for `count` GPUs that match the expressions. A count of 0 means all.

    With `switch`, the GPUs must all be on the same switch.
    """
    selectors = [{"cel": {"expression": one}} for one in expressions]
    mode: dict[str, Any] = {"count": count} if count else {"allocationMode": "All"}
    request = {"name": "gpus", "deviceClassName": "gpu", "selectors": selectors, **mode}
    constraints = [{"matchAttribute": f"{DRIVER}/switch"}] if switch else []
    return {"devices": {"requests": [request], "constraints": constraints}}


def a_claim(name: str, spec: dict[str, Any], **more: Any) -> dict[str, Any]:
    """Return a ResourceClaim. Keywords such as `status` become top-level fields."""
    return {"apiVersion": VERSION, "kind": "ResourceClaim", "metadata": {"name": name}, "spec": spec, **more}


def a_template(name: str, spec: dict[str, Any]) -> dict[str, Any]:
    """Return a ResourceClaimTemplate that generates claims with this spec."""
    kind = "ResourceClaimTemplate"
    return {"apiVersion": VERSION, "kind": kind, "metadata": {"name": name}, "spec": {"spec": spec}}


def a_pod(name: str, claim: str = "", template: str = "", **spec: Any) -> dict[str, Any]:
    """Return a pod whose container uses either an existing claim or one generated from a template."""
    source = {"resourceClaimName": claim} if claim else {"resourceClaimTemplateName": template}
    container = {"resources": {"claims": [{"name": "gpu"}]}}
    return pod_document(name, container=container, **{"resourceClaims": [{"name": "gpu", **source}], **spec})


def scheduling_message(lab: Lab, pod: str = "p") -> str:
    """Return the message of a pod's PodScheduled condition."""
    return next(c.message for c in lab.pod(pod).conditions if c.type == "PodScheduled")


def allocated_devices(lab: Lab, claim: str) -> list[str]:
    """Return the names of the devices allocated to a claim."""
    found = lab.state.store.resource_claims[f"default/{claim}"].allocation
    return [one.device for one in found.devices] if found else []
