"""Defaults and validation for ResourceClaims, ResourceClaimTemplates, DeviceClasses, and a pod's references to claims.

The error messages are the API server's. Device selectors are written in CEL (Common Expression Language), and the
API server rejects those that are too expensive to evaluate. Our cost estimate is a lower bound, so we may accept a
selector that the API server would reject.

Go source: `pkg/apis/resource/validation/validation.go`, `pkg/apis/resource/v1/defaults.go`, and for pods
`pkg/apis/core/validation/validation.go: validatePodResourceClaims, validateResourceClaimNames`.
"""

from collections.abc import Collection, Sequence
from dataclasses import replace
from functools import partial

from kubedev.api import names
from kubedev.api.cel import CompileError, compile_selector
from kubedev.api.field_errors import (
    Problem,
    Problems,
    duplicate,
    forbidden,
    invalid,
    invalid_each,
    not_found,
    required,
    too_long,
    unsupported,
)
from kubedev.api.objects import Container, Pod
from kubedev.api.types.resource_claims import (
    ALL,
    EXACT_COUNT,
    ClaimSpec,
    DeviceClass,
    DeviceConfiguration,
    DeviceObject,
    DeviceRequest,
    ResourceClaim,
    ResourceClaimTemplate,
)
from kubedev.api.types.resource_slices import BasicDevice, ResourceSlice
from kubedev.api.validators.device_names import (
    attribute_name_problems,
    dns_label_field_problems,
    driver_problems,
    duplicate_problems,
    list_problems,
    too_many_problems,
)
from kubedev.api.validators.resource_slices import slice_problems
from kubedev.api.versions import DRA_ADMIN_ACCESS, DRA_PRIORITIZED_LIST, DRA_V1BETA2, first_version_with

__all__ = [
    "default_device_object",
    "pod_claim_problems",
    "validate_device_object",
]

MAX_REQUESTS = MAX_SELECTORS = MAX_CONSTRAINTS = MAX_CONFIGS = 32
MAX_SUBREQUESTS = 8
MAX_EXPRESSION_BYTES = 10 * 1024
ONE_KIND_OF_REQUEST = "exactly one of `exactly` or `firstAvailable` is required"


def default_device_object(obj: DeviceObject, gates: Collection[str] = ()) -> DeviceObject:
    """Fill in the API server's defaults, and drop the fields whose feature gate is off."""
    if isinstance(obj, ResourceSlice) and DRA_V1BETA2 in gates:  # `basic` is optional since 1.33
        devices = tuple(replace(device, basic=device.basic or BasicDevice()) for device in obj.devices)
        return replace(obj, devices=devices)
    if not isinstance(obj, ResourceClaim | ResourceClaimTemplate):
        return obj
    requests = tuple(default_request(request, gates) for request in obj.spec.requests)
    return replace(obj, spec=replace(obj.spec, requests=requests))


def default_request(request: DeviceRequest, gates: Collection[str] = ()) -> DeviceRequest:
    """Fill in a request's defaults, so that it asks for exactly one device unless it says otherwise.

    `admin_access` is dropped if its feature gate is off.

    Go: `SetDefaults_ExactDeviceRequest`, `dropDisabledDRAAdminAccessFields`.
    """
    if request.first_available:
        subrequests = tuple(default_request(subrequest, gates) for subrequest in request.first_available)
        return replace(request, first_available=subrequests)
    mode = request.allocation_mode or EXACT_COUNT
    count = 1 if mode == EXACT_COUNT and request.count == 0 else request.count
    admin_access = request.admin_access if DRA_ADMIN_ACCESS in gates else None
    return replace(request, allocation_mode=mode, count=count, admin_access=admin_access)


def validate_device_object(obj: DeviceObject, gates: Collection[str] = ()) -> Problems:
    """Yield the reasons why the API server would reject an object in the resource.k8s.io API group."""
    if not obj.name:
        yield required("metadata.name", "name or generateName is required")
    else:
        yield from invalid_each("metadata.name", obj.name, names.dns_subdomain_problems(obj.name))
    if isinstance(obj, ResourceClaim):
        yield from claim_problems(obj.spec, "spec.devices", gates)
    elif isinstance(obj, ResourceClaimTemplate):
        yield from claim_problems(obj.spec, "spec.spec.devices", gates)
    elif isinstance(obj, DeviceClass):
        yield from selector_problems(obj.selectors, "spec.selectors")
        yield from list_problems(obj.config, MAX_CONFIGS, configuration_problems, "spec.config")
    else:
        yield from slice_problems(obj, gates)


# Claims


def claim_problems(spec: ClaimSpec, path: str, gates: Collection[str] = ()) -> Problems:
    """Check a claim's requests, constraints and configuration. Go: `validateDeviceClaim`."""
    known_names = {name for request in spec.requests for name in (request.name, *dict(request.alternatives))}
    yield from list_problems(
        spec.requests, MAX_REQUESTS, partial(request_problems, gates=gates), f"{path}.requests"
    )
    yield from duplicate_problems([request.name for request in spec.requests], f"{path}.requests", ".name")
    for i, constraint in enumerate(spec.constraints):
        field_path = f"{path}.constraints[{i}]"
        yield from reference_problems(constraint.requests, known_names, f"{field_path}.requests", gates)
        if constraint.match_attribute is not None:
            yield from match_attribute_problems(
                constraint.match_attribute, f"{field_path}.matchAttribute", gates
            )
        elif not constraint.unmodeled:
            yield required(f"{field_path}.matchAttribute")
    yield from too_many_problems(spec.constraints, MAX_CONSTRAINTS, f"{path}.constraints")
    for i, config in enumerate(spec.config):
        yield from reference_problems(config.requests, known_names, f"{path}.config[{i}].requests", gates)
        yield from configuration_problems(config, f"{path}.config[{i}]")
    yield from too_many_problems(spec.config, MAX_CONFIGS, f"{path}.config")


def match_attribute_problems(name: str, path: str, gates: Collection[str]) -> Problems:
    """Check that an attribute name includes its domain. Go: `validateFullyQualifiedName`."""
    yield from attribute_name_problems(name, path)
    if "/" not in name:
        advice = "put the driver's name in front, as in gpu.example.com/switch"
        if DRA_V1BETA2 in gates:
            yield invalid(path, name, "must include a domain", advice)
        else:
            yield required(f"{path}.domain", "must include a prefix", advice)


def request_problems(request: DeviceRequest, path: str, gates: Collection[str] = ()) -> Problems:
    """Check one request. Go: `validateDeviceRequest`.

    An API server that serves v1beta2 (1.33 and later) uses the field paths of v1beta2 in its errors, even for a v1beta1
    object.
    """
    yield from dns_label_field_problems(request.name, f"{path}.name")
    is_exact = any((request.device_class_name, request.selectors, request.admin_access is not None))
    if not request.first_available:
        if DRA_V1BETA2 not in gates:
            yield from exact_request_problems(request, path)
        elif is_exact or (request.allocation_mode, request.count) != (EXACT_COUNT, 1):
            yield from exact_request_problems(request, f"{path}.exactly")
        else:
            yield required(path, ONE_KIND_OF_REQUEST, "name a deviceClassName")
    elif DRA_PRIORITIZED_LIST not in gates:
        advice = f"firstAvailable needs Kubernetes {first_version_with(DRA_PRIORITIZED_LIST)}"
        if DRA_V1BETA2 in gates:
            yield required(path, ONE_KIND_OF_REQUEST, advice)
        else:
            yield Problem(f"{path}.firstAvailable", "unknown field", advice)
    elif is_exact or request.allocation_mode or request.count:
        yield Problem(path, f"Invalid value: null: {ONE_KIND_OF_REQUEST}, but multiple fields are set")
    else:
        field_path = f"{path}.firstAvailable"
        yield from list_problems(request.first_available, MAX_SUBREQUESTS, subrequest_problems, field_path)
        yield from duplicate_problems(
            [subrequest.name for subrequest in request.first_available], field_path, ".name"
        )


def subrequest_problems(request: DeviceRequest, path: str) -> Problems:
    """Check one entry of `firstAvailable`. Go: `validateDeviceSubRequest`."""
    yield from dns_label_field_problems(request.name, f"{path}.name")
    yield from exact_request_problems(request, path)


def exact_request_problems(request: DeviceRequest, path: str) -> Problems:
    """Check a request's class, selectors and count. Go: `validateExactDeviceRequest`."""
    if not request.device_class_name:
        yield required(f"{path}.deviceClassName")
    else:
        errors = names.dns_subdomain_problems(request.device_class_name)
        yield from invalid_each(f"{path}.deviceClassName", request.device_class_name, errors)
    yield from selector_problems(request.selectors, f"{path}.selectors")
    if request.allocation_mode == ALL:
        if request.count:
            detail = f"must not be specified when allocationMode is '{ALL}'"
            yield invalid(f"{path}.count", request.count, detail)
    elif request.allocation_mode != EXACT_COUNT:
        yield unsupported(f"{path}.allocationMode", request.allocation_mode, (ALL, EXACT_COUNT))
    elif request.count <= 0:
        yield invalid(f"{path}.count", request.count, "must be greater than zero")


def selector_problems(selectors: Sequence[str | None], path: str) -> Problems:
    """Check that each selector compiles and isn't too expensive. Go: `validateSelector`, `validateCELSelector`."""
    for i, expression in enumerate(selectors):
        field_path = f"{path}[{i}].cel"
        if expression is None:
            yield required(field_path)
        elif len(expression.encode()) > MAX_EXPRESSION_BYTES:
            yield too_long(f"{field_path}.expression", MAX_EXPRESSION_BYTES)
        else:
            try:
                if compile_selector(expression).is_too_expensive:
                    yield forbidden(
                        f"{field_path}.expression", "too complex, exceeds cost limit", "nest fewer loops"
                    )
            except CompileError as error:
                yield invalid(f"{field_path}.expression", expression, error.text(expression))
    yield from too_many_problems(selectors, MAX_SELECTORS, path)


def reference_problems(
    requests: Sequence[str], known_names: Collection[str], path: str, gates: Collection[str] = ()
) -> Problems:
    """Check that each name refers to a request or subrequest of the claim. Go: `validateRequestNameRef`."""
    detail = "must be the name of a request in the claim"
    if DRA_V1BETA2 in gates:
        detail += " or the name of a request and a subrequest separated by '/'"
    for i, name in enumerate(requests):
        parts = name.split("/") if DRA_V1BETA2 in gates else [name]
        if len(parts) <= 2:
            for part in parts:
                yield from dns_label_field_problems(part, f"{path}[{i}]")
        if name not in known_names:
            yield invalid(f"{path}[{i}]", name, detail)
    yield from too_many_problems(requests, MAX_REQUESTS, path)
    yield from duplicate_problems(requests, path)


def configuration_problems(config: DeviceConfiguration, path: str) -> Problems:
    """Check a `config` entry, which needs a driver and a JSON object of parameters.

    Go: `validateDeviceConfiguration`.
    """
    if not config.driver and config.parameters is None:
        yield required(f"{path}.opaque")
        return
    yield from driver_problems(config.driver, f"{path}.opaque.driver")
    if config.parameters is None:
        yield required(f"{path}.opaque.parameters")
    elif not isinstance(config.parameters, dict):
        detail = "parameters must be a valid JSON object"
        yield invalid(f"{path}.opaque.parameters", "<value omitted>", detail)


# Pods


def pod_claim_problems(pod: Pod) -> Problems:
    """Check a pod's `resourceClaims`, and its containers' references to them."""
    seen: set[str] = set()
    for i, claim in enumerate(pod.resource_claims):
        field_path = f"spec.resourceClaims[{i}]"
        if not claim.name:
            yield required(f"{field_path}.name")
        elif claim.name in seen:
            yield duplicate(f"{field_path}.name", claim.name)
        else:
            yield from dns_label_field_problems(claim.name, f"{field_path}.name")
        seen.add(claim.name)
        sources = {
            "resourceClaimName": claim.resource_claim_name,
            "resourceClaimTemplateName": claim.resource_claim_template_name,
        }
        given = {name: value for name, value in sources.items() if value is not None}
        if len(given) != 1:
            detail = (
                "at most one of `resourceClaimName` or `resourceClaimTemplateName` may be specified"
                if given
                else "must specify one of: `resourceClaimName`, `resourceClaimTemplateName`"
            )
            yield invalid(field_path, claim.name, detail)
        for name, value in given.items():
            yield from invalid_each(f"{field_path}.{name}", value, names.dns_subdomain_problems(value))
    known_names = sorted(seen - {""})
    for kind, containers in (("containers", pod.containers), ("initContainers", pod.init_containers)):
        for i, container in enumerate(containers):
            yield from named_claim_problems(container, known_names, f"spec.{kind}[{i}].resources.claims")


def named_claim_problems(container: Container, known_names: Sequence[str], path: str) -> Problems:
    """Check a container's `resources.claims`. Go: `validateResourceClaimNames`."""
    seen: set[str] = set()
    for i, (name, request) in enumerate(container.claims):
        field_path = f"{path}[{i}]"
        if not name:
            yield required(field_path)
            continue
        key = f"{name}/{request}" if request else name
        overlaps = not request and any(other.partition("/")[0] == name for other in seen)
        if request and name not in seen:
            yield from dns_label_field_problems(request, f"{field_path}.request")
        if name in seen or key in seen or overlaps:
            yield duplicate(field_path, key if key in seen else name)
        else:
            seen.add(key)
        if name not in known_names:
            choices = f": {', '.join(known_names)}" if known_names else " which is empty"
            yield not_found(field_path, name, f"must be one of the names in pod.spec.resourceClaims{choices}")
