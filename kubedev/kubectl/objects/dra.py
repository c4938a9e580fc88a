"""Convert Dynamic Resource Allocation (DRA) objects to JSON, in the cluster's preferred resource.k8s.io version."""

from collections.abc import Collection

from kubedev.api.types.resource_claims import (
    ClaimSpec,
    DeviceClass,
    DeviceConfiguration,
    DeviceObject,
    DeviceRequest,
    ResourceClaim,
    ResourceClaimTemplate,
)
from kubedev.api.types.resource_slices import BasicDevice, Device, ResourceSlice
from kubedev.api.versions import resource_api_versions
from kubedev.kubectl.objects.values import Json, node_selector, to_json_value

__all__ = ["dra_object_body"]


def dra_object_body(obj: DeviceObject, gates: Collection[str]) -> Json:
    """Return a DRA object's `spec` and `status`. Fields that kubedev doesn't simulate are copied from the manifest."""
    v1beta1 = resource_api_versions(gates)[0] == "v1beta1"
    match obj:
        case DeviceClass():
            spec = {"selectors": _selectors(obj.selectors), "config": _config(obj.config)}
            return {"spec": {**to_json_value(obj.unmodeled), **spec}}
        case ResourceClaimTemplate():
            metadata = {"labels": to_json_value(obj.labels), "annotations": to_json_value(obj.annotations)}
            return {"spec": {"metadata": metadata, "spec": _claim_spec(obj.spec, v1beta1)}}
        case ResourceClaim():
            return {"spec": _claim_spec(obj.spec, v1beta1), "status": _claim_status(obj)}
    return {"spec": _slice_spec(obj, v1beta1)}


def _selectors(expressions: tuple[str | None, ...]) -> list[Json]:
    return [{"cel": {"expression": expression}} for expression in expressions]


def _config(entries: tuple[DeviceConfiguration, ...]) -> list[Json]:
    return [
        {
            "source": entry.source,
            "requests": list(entry.requests),
            "opaque": {"driver": entry.driver, "parameters": to_json_value(entry.parameters)},
        }
        for entry in entries
    ]


def _claim_spec(spec: ClaimSpec, v1beta1: bool) -> Json:
    constraints = [
        {
            **to_json_value(constraint.unmodeled),
            "requests": list(constraint.requests),
            "matchAttribute": constraint.match_attribute,
        }
        for constraint in spec.constraints
    ]
    requests = [_request(request, flat=v1beta1) for request in spec.requests]
    return {"devices": {"requests": requests, "constraints": constraints, "config": _config(spec.config)}}


def _request(request: DeviceRequest, flat: bool) -> Json:
    """Convert a device request to JSON.

    If `flat` is true, the details go next to the name, as they do in v1beta1 and in subrequests. Otherwise they go
    under `exactly`.
    """
    if request.first_available:
        subrequests = [_request(subrequest, flat=True) for subrequest in request.first_available]
        return {"name": request.name, "firstAvailable": subrequests}
    body = {
        **to_json_value(request.unmodeled),
        "deviceClassName": request.device_class_name,
        "selectors": _selectors(request.selectors),
        "allocationMode": request.allocation_mode,
        "count": request.count or None,
        "adminAccess": request.admin_access,
    }
    return {"name": request.name, **(body if flat else {"exactly": body})}


def _claim_status(claim: ResourceClaim) -> Json:
    status: Json = {"reservedFor": to_json_value(claim.reserved_for)}
    if allocation := claim.allocation:
        status["allocation"] = {
            "devices": {"results": to_json_value(allocation.devices), "config": _config(allocation.config)},
            "nodeSelector": node_selector(allocation.node_selector),
        }
    return status


def _slice_spec(resource_slice: ResourceSlice, v1beta1: bool) -> Json:
    return {
        **to_json_value(resource_slice.unmodeled),
        "driver": resource_slice.driver,
        "pool": to_json_value(resource_slice.pool),
        "nodeName": resource_slice.node_name,
        "allNodes": resource_slice.all_nodes,
        "nodeSelector": node_selector(resource_slice.node_selector),
        "devices": [_device(device, v1beta1) for device in resource_slice.devices],
    }


def _device(device: Device, v1beta1: bool) -> Json:
    basic, unmodeled = device.basic or BasicDevice(), to_json_value(device.unmodeled)
    attributes = {name: {attribute.kind: attribute.value} for name, attribute in basic.attributes.items()}
    capacity = {
        name: {"value": to_json_value(amount), **unmodeled.get("capacity", {}).get(name, {})}
        for name, amount in basic.capacity.items()
    }
    body = {**unmodeled, "attributes": attributes or None, "capacity": capacity or None}
    if not v1beta1:
        return {"name": device.name, **body}
    return {"name": device.name, "basic": device.basic and body}
