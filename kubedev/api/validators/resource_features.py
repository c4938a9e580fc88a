"""List the Dynamic Resource Allocation (DRA) features that an object uses but kubedev doesn't model.

kubedev's allocator ignores these features, so any answer that depends on them has to be marked as uncertain.
"""

from collections.abc import Iterable, Iterator, Mapping
from dataclasses import dataclass
from typing import Any

from kubedev.api.cel import CompileError, compile_selector
from kubedev.api.types.resource_claims import ALL, EXACT_COUNT, DeviceClass, DeviceObject
from kubedev.api.types.resource_slices import Device, ResourceSlice

__all__ = [
    "EXTENDED_RESOURCES",
    "IMPLICIT_RESOURCE_PREFIX",
    "Feature",
    "device_features",
    "slice_features",
    "unmodeled_features",
]

_FEATURES = {
    "device taints and tolerations": ("taints", "tolerations"),
    "partitionable devices": ("sharedCounters", "consumesCounters"),
    "consumable capacity": ("capacity", "allowMultipleAllocations", "requestPolicy"),
    "binding conditions": ("bindsToNode", "bindingConditions", "bindingFailureConditions"),
    "extended resources backed by DRA": ("extendedResourceName",),
    "distinct attributes": ("distinctAttribute",),
    "per-device node selection": ("perDeviceNodeSelection", "nodeName", "nodeSelector", "allNodes"),
}
_BY_FIELD = {field: name for name, fields in _FEATURES.items() for field in fields}


@dataclass(frozen=True, slots=True)
class Feature:
    """A feature that kubedev doesn't model. `field` is the manifest field or selector function that uses it."""

    name: str
    field: str

    def __str__(self) -> str:
        return f"{self.name} ({self.field})"


IMPLICIT_RESOURCE_PREFIX = "deviceclass.resource.kubernetes.io/"
"""While the DRAExtendedResource gate is on, each DeviceClass has an extended resource with this prefix in its name."""
EXTENDED_RESOURCES = Feature("extended resources backed by DRA", "extendedResourceName")


def unmodeled_features(obj: DeviceObject) -> tuple[Feature, ...]:
    """Return the features that an object uses but kubedev doesn't model, without duplicates.

    The object is a ResourceClaim, ResourceClaimTemplate, DeviceClass or ResourceSlice.
    """
    return tuple(dict.fromkeys(_features(obj)))


def slice_features(obj: ResourceSlice) -> Iterator[Feature]:
    """Yield the unmodeled features in a slice's own fields. Use `device_features` for its devices."""
    return _field_features(obj.unmodeled)


def device_features(device: Device) -> Iterator[Feature]:
    """Yield the unmodeled features of one device."""
    for name, value in device.unmodeled.items():
        if name in ("attributes", "capacity"):
            for entry in value.values():
                yield from _field_features(entry)
        else:
            yield from _field_features({name: value})


def _features(obj: DeviceObject) -> Iterator[Feature]:
    if isinstance(obj, ResourceSlice):
        yield from slice_features(obj)
        for device in obj.devices:
            yield from device_features(device)
    elif isinstance(obj, DeviceClass):
        yield from _field_features(obj.unmodeled)
        yield from _selector_features(obj.selectors)
    else:
        yield from _field_features(obj.spec.unmodeled)
        for request in obj.spec.requests:
            for option in (request, *request.first_available):
                yield from _field_features(option.unmodeled)
                yield from _selector_features(option.selectors)
                if option.allocation_mode not in ("", ALL, EXACT_COUNT):
                    yield Feature("an unknown allocationMode", option.allocation_mode)
            if any(option.allocation_mode == ALL for option in request.first_available[1:]):
                # Kubernetes 1.34.3 has a bug if a subrequest other than the first uses allocationMode All.
                # After allocating one device for that subrequest, it continues with the first subrequest instead.
                yield Feature(
                    "later fixes for a 1.34.3 bug in fallbacks with allocationMode All", "firstAvailable"
                )
        for constraint in obj.spec.constraints:
            yield from _field_features(constraint.unmodeled)


def _field_features(fields: Mapping[str, Any]) -> Iterator[Feature]:
    return (Feature(_BY_FIELD.get(name, "an unknown field"), name) for name in fields)


def _selector_features(expressions: Iterable[str | None]) -> Iterator[Feature]:
    for expression in expressions:
        if expression is None:
            yield Feature("a selector that isn't CEL", "selectors")
            continue
        try:
            selector = compile_selector(expression)
        except CompileError:
            continue  # Kubernetes can't compile it either, and the allocator reports that
        yield from (Feature("a part of CEL", part) for part in selector.unmodeled)
