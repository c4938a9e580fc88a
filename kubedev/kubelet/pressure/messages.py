"""The kubelet's status messages and events for evictions, in Kubernetes' exact wording.

Go source: `pkg/kubelet/eviction/helpers.go: evictionMessage`.
"""

from collections.abc import Iterable, Iterator, Mapping
from dataclasses import dataclass, field

from kubedev.api.names import EPHEMERAL_STORAGE, MEMORY
from kubedev.api.objects import Pod
from kubedev.api.quantity import Format, Quantity
from kubedev.kubelet.pressure.stats import ContainerStats, PodStats
from kubedev.kubelet.pressure.thresholds import SIGNALS, Observations, Threshold

__all__ = ["EVICTED", "TERMINATION_BY_KUBELET", "EvictionEvent", "Kill", "eviction_message"]

EVICTED = "Evicted"
TERMINATION_BY_KUBELET = "TerminationByKubelet"


@dataclass(frozen=True, slots=True)
class EvictionEvent:
    """A Kubernetes Event of type Warning. `object` says what it is about, such as "pod default/web" or just "node"."""

    object: str
    reason: str
    message: str
    annotations: Mapping[str, str] | None = None


@dataclass(frozen=True, slots=True)
class Kill:
    """A request to kill a pod and mark it as Failed with this reason and message.

    If `grace_seconds` is None, the pod's own grace period applies. If `disruption_target` isn't empty, the pod also
    gets a DisruptionTarget condition with that message and the reason TerminationByKubelet.
    """

    uid: str
    reason: str
    message: str
    grace_seconds: int | None = None
    disruption_target: str = ""


@dataclass(frozen=True, slots=True)
class EvictionMessage:
    """The status message for an evicted pod, and the annotations for its Evicted event."""

    message: str
    annotations: Mapping[str, str] = field(default_factory=dict)


def eviction_message(
    resource: str,
    pod: Pod,
    stats: PodStats | None,
    thresholds: Iterable[Threshold],
    observations: Observations,
) -> EvictionMessage:
    """Build the eviction message, which names the threshold and the containers that use more than they requested.

    A missing request counts as 0. For disk space, a container is listed only if the statistics cover both its
    writable layer and its logs. No containers are listed for inodes or process IDs.
    """
    message = f"The node was low on resource: {resource}. "
    for threshold in thresholds:
        observed = observations.get(threshold.signal)
        signal = SIGNALS.get(threshold.signal)
        if observed is not None and signal is not None and signal.resource == resource:
            quantity = threshold.value.of(observed.capacity)
            message += f"Threshold quantity: {quantity}, available: {observed.available}. "
            break
    if stats is None:
        return EvictionMessage(message)
    over_request = list(_containers_over_request(resource, pod, stats))
    for name, used, request in over_request:
        message += (
            f"Container {name} was using {used}, request is {request}, has larger consumption of {resource}. "
        )
    annotations = {
        "offending_containers": ",".join(name for name, _, _ in over_request),
        "offending_containers_usage": ",".join(str(used) for _, used, _ in over_request),
        "starved_resource": resource,
    }
    return EvictionMessage(message, annotations)


def _containers_over_request(
    resource: str, pod: Pod, stats: PodStats
) -> Iterator[tuple[str, Quantity, Quantity]]:
    requests: dict[str, Quantity] = {}
    for container in (*pod.containers, *pod.init_containers):
        requests.setdefault(container.name, container.requests.get(resource, Quantity()))
    for container_stats in stats.containers:
        used = _container_usage(resource, container_stats)
        if used is not None and container_stats.name in requests and used > requests[container_stats.name]:
            yield container_stats.name, used, requests[container_stats.name]


def _container_usage(resource: str, stats: ContainerStats) -> Quantity | None:
    if resource == MEMORY and stats.memory is not None:
        return Quantity(stats.memory, format=Format.BINARY_SI)
    parts = [usage.used_bytes for usage in (stats.rootfs, stats.logs) if usage is not None]
    known = [part for part in parts if part is not None]
    if resource == EPHEMERAL_STORAGE and len(known) == 2:
        return Quantity(sum(known), format=Format.BINARY_SI)
    return None
