"""The calls that kubedev makes to a device plugin to test whether it behaves as the kubelet expects.

The sequences of calls are written as generators, so they need no sockets, clock or threads. A generator yields a batch
of calls. Its caller makes those calls concurrently and sends the results back into the generator. The checks in this
package then examine the results.
"""

from collections.abc import Callable, Generator, Iterable, Sequence
from dataclasses import dataclass

from kubedev.api.messages import (
    HEALTHY,
    AllocateRequest,
    Answer,
    Call,
    ContainerPreferredAllocationRequest,
    Device,
    DevicePluginOptions,
    PreferredAllocationRequest,
    PreStartContainerRequest,
    Request,
)
from kubedev.deviceplugin.checks.observations import DEFAULT_LIMITS, CallResult, Limits

__all__ = [
    "TIMEOUT_CODE",
    "UNKNOWN_DEVICE_ID",
    "CallGenerator",
    "PlannedCall",
    "any_timed_out",
    "invalid_calls",
    "make_calls",
    "valid_calls",
]

UNKNOWN_DEVICE_ID = "kubedev-never-listed"
"""A device ID that no plugin has."""
CONCURRENT_CALLS = 8
MAX_SINGLE_DEVICE_CALLS = 16  # The maximum number of devices to test one at a time.

TIMEOUT_CODE = "DeadlineExceeded"
"""The status code of a call that timed out."""


@dataclass(frozen=True, slots=True)
class PlannedCall:
    """A call to make to the plugin.

    `why` is a label that says what the call tests. The checks use it to find the call's result. The labels are:

    - `one`: allocate a single device.
    - `again`: allocate a device for the second time.
    - `all`: allocate all devices to one container.
    - `together`: allocate a device while other calls are in progress.
    - `containers`: allocate devices to two containers in one call.
    - `preferred` and `pre-start`: the optional calls GetPreferredAllocation and PreStartContainer.
    - `unknown`: an invalid request for a device that was never listed.
    - `empty`: an invalid request that names no devices.
    - `many` and `after restart`: the calls that `kubedev check-plugin` adds to measure memory and to test restarts.
    """

    why: str
    call: Call


CallGenerator = Generator[tuple[PlannedCall, ...], tuple[CallResult, ...], None]
"""A generator that yields batches of calls and is sent the results of each batch."""


def valid_calls(
    resource: str,
    socket: str,
    devices: Sequence[Device],
    options: DevicePluginOptions,
    limits: Limits = DEFAULT_LIMITS,
) -> CallGenerator:
    """Yield the calls that a kubelet makes for healthy devices. Stop after a call that times out."""
    ids = tuple(dict.fromkeys(device.id for device in devices if device.health == HEALTHY))
    if not ids:
        return

    def plan(label: str, method: str, request: Request, timeout: float = limits.call) -> PlannedCall:
        return PlannedCall(label, Call(resource, socket, method, request, timeout))

    def allocate(label: str, *containers: tuple[str, ...]) -> PlannedCall:
        return plan(label, "Allocate", AllocateRequest(containers))

    batches: list[tuple[PlannedCall, ...]] = [
        (allocate("one", (id_,)),) for id_ in ids[:MAX_SINGLE_DEVICE_CALLS]
    ]
    batches.append((allocate("again", ids[:1]),))
    if len(ids) > 1:
        batches.append((allocate("all", ids),))
        batches.append(tuple(allocate("together", (id_,)) for id_ in ids[:CONCURRENT_CALLS]))
        batches.append((allocate("containers", ids[:1], ids[1:2]),))
    if options.get_preferred_allocation_available:
        for container in _preference_requests(ids):
            request = PreferredAllocationRequest((container,))
            batches.append((plan("preferred", "GetPreferredAllocation", request),))
    if options.pre_start_required:
        pre_start = PreStartContainerRequest(ids[:1])
        batches.append((plan("pre-start", "PreStartContainer", pre_start, limits.pre_start),))
    for batch in batches:
        results = yield batch
        if any_timed_out(results):
            return


def any_timed_out(results: Iterable[CallResult]) -> bool:
    """Return whether any of the calls timed out."""
    return any(getattr(result.answer, "code", "") == TIMEOUT_CODE for result in results)


def _preference_requests(ids: tuple[str, ...]) -> list[ContainerPreferredAllocationRequest]:
    """Return GetPreferredAllocation requests that a real kubelet could send.

    Each request offers enough devices, and the devices that must be included are among those offered.
    """
    requests = [ContainerPreferredAllocationRequest(ids, (), 1)]
    if len(ids) > 1:
        # Requiring the first device reveals a repeated ID, and requiring the last reveals an ignored requirement.
        requests.append(ContainerPreferredAllocationRequest(ids, ids[:1], 2))
        requests.append(ContainerPreferredAllocationRequest(ids, ids[-1:], 2))
        requests.append(ContainerPreferredAllocationRequest(ids[1:], (), len(ids) - 1))
    return requests


def invalid_calls(resource: str, socket: str, limits: Limits = DEFAULT_LIMITS) -> CallGenerator:
    """Yield invalid requests. A real kubelet never sends them, so a plugin that mishandles one only gets a warning."""
    for label, containers in (("unknown", ((UNKNOWN_DEVICE_ID,),)), ("empty", ((),)), ("empty", ())):
        yield (
            PlannedCall(
                label, Call(resource, socket, "Allocate", AllocateRequest(containers), limits.call / 4)
            ),
        )


def make_calls(calls: CallGenerator, answer: Callable[[Call], Answer]) -> tuple[CallResult, ...]:
    """Make all the calls that a generator yields, and return the results.

    `answer` returns an in-memory plugin's response to a call.
    """
    results: list[CallResult] = []
    try:
        batch = next(calls)
        while True:
            batch_results = tuple(
                CallResult(planned.why, planned.call, answer(planned.call)) for planned in batch
            )
            results.extend(batch_results)
            batch = calls.send(batch_results)
    except StopIteration:
        return tuple(results)
