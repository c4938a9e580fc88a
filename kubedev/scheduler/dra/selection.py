"""Match devices against the CEL selectors of a ResourceClaim's request and of that request's DeviceClass.

The AllocationError messages use Kubernetes' own wording.

Go: `k8s.io/dynamic-resource-allocation/structured/allocator.go: Allocate, selectorsMatch`.
"""

from collections.abc import Collection, Mapping
from dataclasses import dataclass, field

from kubedev.api.cel import (
    CompileError,
    EvaluationError,
    LimitError,
    UnmodeledError,
    compile_selector,
    view_of,
)
from kubedev.api.gocompat.text import quote
from kubedev.api.types.resource_claims import DeviceClass, DeviceRequest, ResourceClaim
from kubedev.api.types.resource_slices import DeviceID
from kubedev.api.versions import DRA_ADMIN_ACCESS
from kubedev.scheduler.dra.pools import PoolDevice
from kubedev.scheduler.dra.steps import AllocationError, SearchLimitError, SelectorMismatch

__all__ = ["RequestData", "find_selector_mismatch", "new_request_data"]


@dataclass(slots=True)
class RequestData:
    """A device request, with what the allocator has worked out about it. Go: `requestData`.

    It can also be a *subrequest*, which is one of the alternatives in a request's `firstAvailable` list.

    - `name` is its full name, such as `gpu/large` for the subrequest `large` of the request `gpu`.
    - `error_prefix` names the claim and the request in error messages.
    - `count` is the number of devices that it needs.
    - `all_matches` lists the matching devices if the request asks for all of them (`All` mode).
      Otherwise, it is None.
    - `selected` and `mismatches` cache the results of the selectors.
    """

    claim: ResourceClaim
    request: DeviceRequest
    device_class: DeviceClass
    error_prefix: str
    count: int = 0
    all_matches: tuple[PoolDevice, ...] | None = None
    selected: dict[DeviceID, bool] = field(default_factory=dict)
    name: str = ""
    mismatches: dict[DeviceID, SelectorMismatch] = field(default_factory=dict)


def new_request_data(
    claim: ResourceClaim,
    request: DeviceRequest,
    classes: Mapping[str, DeviceClass],
    gates: Collection[str] = (),
) -> RequestData:
    """Validate a request and look up its DeviceClass. Raises AllocationError if either step fails.

    `gates` are the enabled feature gates. The caller has to set `name` and `count` on the result.
    """
    where = f"claim {claim.key}, request {request.name}"
    for i, selector in enumerate(request.selectors):
        if selector is None:
            raise AllocationError(
                f"{where}, selector #{i}: CEL expression empty (unsupported selector type?)"
            )
    if request.admin_access is not None and DRA_ADMIN_ACCESS not in gates:
        raise AllocationError(f"{where}: admin access is requested, but the feature is disabled")
    name = request.device_class_name
    if not name:
        raise AllocationError(f"{where}: missing device class name (unsupported request type?)")
    if name not in classes:
        problem = f"deviceclass.resource.k8s.io {quote(name)} not found"
        raise AllocationError(f"{where}: could not retrieve device class {name}: {problem}")
    return RequestData(claim, request, classes[name], where)


def find_selector_mismatch(request_data: RequestData, candidate: PoolDevice) -> SelectorMismatch | None:
    """Return the first selector that a device doesn't match, or None. Go: `selectorsMatch`."""
    basic = candidate.device.basic
    assert basic is not None
    device_class = request_data.device_class
    view = None
    for name, where, selectors in (
        (device_class.name, f"class {device_class.name}", device_class.selectors),
        ("", f"claim {request_data.claim.key}", request_data.request.selectors),
    ):
        for i, expression in enumerate(selectors):
            text = expression or ""
            try:
                selector = compile_selector(text)
                view = view or view_of(candidate.id.driver, basic)
                if not selector.matches(view):
                    return SelectorMismatch(name, i, text)
            except UnmodeledError as error:
                # The selector uses a CEL feature that kubedev doesn't implement. If we noticed that at compile time,
                # the user gets a warning, and we treat the selector as a match. If it only came up during evaluation,
                # we stop searching for devices.
                if not selector.unmodeled:
                    raise SearchLimitError(f"a selector of {where} needs {error}") from None
            except LimitError as error:
                raise SearchLimitError(f"{error} (selector #{i} of {where})") from None
            except CompileError as error:
                problem = f"CEL compile error: {error.text(text)}"
                raise AllocationError(f"{where}: selector #{i}: {problem}") from None
            except EvaluationError as error:
                raise AllocationError(f"{where}: selector #{i}: CEL runtime error: {error}") from None
    return None
