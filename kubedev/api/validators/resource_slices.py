"""Validate ResourceSlices, with the API server's error messages.

A ResourceSlice lists devices that a driver offers through Dynamic Resource Allocation. The rules differ between
Kubernetes versions, so `gates` names the features of the simulated version (see `api.versions`).

Go: `pkg/apis/resource/validation/validation.go: ValidateResourceSlice`.
"""

from collections.abc import Collection
from functools import partial

from kubedev.api import names
from kubedev.api.cel.semver import Semver
from kubedev.api.field_errors import Problems, invalid, invalid_each, required, too_long
from kubedev.api.field_reader import Fields
from kubedev.api.types.resource_slices import ResourceSlice, is_v1beta1
from kubedev.api.validators.device_names import (
    attribute_name_problems,
    dns_label_field_problems,
    driver_problems,
    duplicate_problems,
    list_problems,
)
from kubedev.api.validators.scheduling import node_term_problems
from kubedev.api.versions import DRA_V1BETA2

__all__ = ["slice_problems"]

MAX_DEVICES, MAX_ATTRIBUTES_AND_CAPACITIES, MAX_VALUE_BYTES, MAX_POOL_NAME_LENGTH = 128, 32, 64, 253
NODE_SELECTION_ERROR = "exactly one of `nodeName`, `nodeSelector`, or `allNodes` is required"
NODE_SELECTION_ERROR_V1BETA2 = (
    "exactly one of `nodeName`, `nodeSelector`, `allNodes`, `perDeviceNodeSelection` is required"
)


def slice_problems(resource_slice: ResourceSlice, gates: Collection[str] = ()) -> Problems:
    """Check a slice's driver, pool, nodes and devices. Go: `validateResourceSliceSpec`."""
    yield from driver_problems(resource_slice.driver, "spec.driver")
    pool = resource_slice.pool
    if not pool.name:
        yield required("spec.pool.name")
    elif len(pool.name) > MAX_POOL_NAME_LENGTH:
        yield too_long("spec.pool.name", MAX_POOL_NAME_LENGTH)
    if pool.name:
        for part in pool.name.split("/"):
            yield from invalid_each("spec.pool.name", part, names.dns_subdomain_problems(part))
    if pool.resource_slice_count <= 0:
        detail = "must be greater than zero"
        yield invalid("spec.pool.resourceSliceCount", pool.resource_slice_count, detail)
    if pool.generation < 0:
        yield invalid("spec.pool.generation", pool.generation, "must be greater than or equal to zero")
    yield from node_selection_problems(resource_slice, gates)
    devices = Fields.of(resource_slice.manifest).child("spec").children("devices")
    check = partial(device_problems, nested=is_v1beta1(resource_slice.manifest), gates=gates)
    yield from list_problems(devices, MAX_DEVICES, check, "spec.devices")
    yield from duplicate_problems([device.text("name") for device in devices], "spec.devices", ".name")


def node_selection_problems(resource_slice: ResourceSlice, gates: Collection[str] = ()) -> Problems:
    """Check that a slice selects its nodes in exactly one valid way."""
    if resource_slice.node_name:
        errors = names.dns_subdomain_problems(resource_slice.node_name)
        yield from invalid_each("spec.nodeName", resource_slice.node_name, errors)
    if resource_slice.node_selector is not None:
        path = "spec.nodeSelector.nodeSelectorTerms"
        if not resource_slice.node_selector:
            yield required(path, "must have at least one node selector term")
        for i, term in enumerate(resource_slice.node_selector):
            yield from node_term_problems(term, f"{path}[{i}]")
        if len(resource_slice.node_selector) != 1:
            yield invalid(path, len(resource_slice.node_selector), "must have exactly one selector term")
    is_set = {
        "nodeName": bool(resource_slice.node_name),
        "nodeSelector": resource_slice.node_selector is not None,
        "allNodes": resource_slice.all_nodes,
        "perDeviceNodeSelection": "perDeviceNodeSelection" in resource_slice.unmodeled,
    }
    given = [name for name, present in is_set.items() if present]
    if not given:
        yield required("spec", NODE_SELECTION_ERROR_V1BETA2 if DRA_V1BETA2 in gates else NODE_SELECTION_ERROR)
    elif len(given) > 1 and DRA_V1BETA2 in gates:
        fields = ", ".join(f"`{name}`" for name in given)
        yield invalid("spec", f"{{{fields}}}", f"{NODE_SELECTION_ERROR_V1BETA2}, but multiple fields are set")
    elif len(given) > 1:
        yield invalid("spec", ", ".join(given), NODE_SELECTION_ERROR)


def device_problems(device: Fields, path: str, nested: bool = True, gates: Collection[str] = ()) -> Problems:
    """Check a device's name, attributes and capacities. Go: `validateDevice`, `validateBasicDevice`.

    If `nested` is true, the attributes and capacities are under `basic`, as in v1beta1.
    """
    yield from dns_label_field_problems(device.text("name"), f"{path}.name")
    if DRA_V1BETA2 not in gates and nested and not device.has("basic"):
        yield required(f"{path}.basic")
        return
    basic = device.child("basic") if nested else device
    field_path = path if DRA_V1BETA2 in gates else f"{path}.basic"
    attributes, capacity = basic.child("attributes"), basic.child("capacity")
    for name in attributes.values:
        yield from attribute_name_problems(name, f"{field_path}.attributes")
        yield from attribute_problems(attributes.child(name), f"{field_path}.attributes[{name}]")
    for name in capacity.values:
        yield from attribute_name_problems(name, f"{field_path}.capacity")
    if (number := len(attributes.values) + len(capacity.values)) > MAX_ATTRIBUTES_AND_CAPACITIES:
        detail = (
            f"the total number of attributes and capacities must not exceed {MAX_ATTRIBUTES_AND_CAPACITIES}"
        )
        yield invalid(field_path, number, detail)


def attribute_problems(attribute: Fields, path: str) -> Problems:
    """Check that an attribute has exactly one valid value. Go: `validateDeviceAttribute`."""
    for kind in ("string", "version"):
        text = attribute.text(kind)
        if kind == "version" and attribute.has(kind) and not is_version(text):
            yield invalid(f"{path}.version", text, "must be a string compatible with semver.org spec 2.0.0")
        if len(text.encode()) > MAX_VALUE_BYTES:
            yield too_long(f"{path}.{kind}", MAX_VALUE_BYTES)
    given = [kind for kind in ("bool", "int", "string", "version") if attribute.has(kind)]
    if not given:
        yield required(path, "exactly one value must be specified")
    elif len(given) > 1:
        yield invalid(path, ", ".join(given), "exactly one field must be specified")


def is_version(text: str) -> bool:
    """Return whether a string is a semantic version."""
    try:
        Semver.parse(text)
    except ValueError:
        return False
    return True
