"""How kubedev's built-in plugin responds to GetPreferredAllocation.

The kubelet asks the plugin for its preference before choosing devices, but doesn't have to follow it. This
plugin packs a container's devices onto as few NUMA nodes as possible, and tries to leave whole NUMA nodes free
for other containers.
"""

from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass

from kubedev.api.messages import HEALTHY, ContainerPreferredAllocationRequest, Device

__all__ = ["Preference", "PreferenceStep", "preferred_allocation"]

# A device's "place" is the tuple of NUMA nodes that it is attached to, such as (0,). The place is None if the device
# reports no topology. Devices in the same place are interchangeable.
Place = tuple[int, ...] | None


@dataclass(frozen=True, slots=True)
class PreferenceStep:
    """The devices taken from one place, and the reason for choosing that place."""

    numa_nodes: Place
    taken: tuple[str, ...]
    why: str


@dataclass(frozen=True, slots=True)
class Preference:
    """The preferred device IDs in the order they were chosen, and the steps that chose them."""

    device_ids: tuple[str, ...]
    steps: tuple[PreferenceStep, ...]


def preferred_allocation(
    devices: Sequence[Device], request: ContainerPreferredAllocationRequest
) -> Preference:
    """Choose `allocation_size` of the available devices, starting with those that must be included.

    Other devices are skipped if they are unknown or unhealthy, so that one bad device doesn't fail the whole
    call. The result may then be shorter than requested, in which case the kubelet chooses the rest.
    """
    size = max(request.allocation_size, 0)
    must_include = request.must_include_device_ids[:size]
    places = {device.id: device.numa_nodes for device in devices}
    free = _free_by_place(devices, set(request.available_device_ids) - set(must_include))
    required_places = {places[i] for i in must_include if i in places}
    steps = [PreferenceStep(None, must_include, "must be included")] if must_include else []
    missing = size - len(must_include)
    while missing > 0 and free:
        place, why = _best_place(free, required_places, missing)
        taken = tuple(free.pop(place)[:missing])
        steps.append(PreferenceStep(place, taken, why))
        missing -= len(taken)
    return Preference(tuple(i for step in steps for i in step.taken), tuple(steps))


def _free_by_place(devices: Iterable[Device], available: set[str]) -> dict[Place, list[str]]:
    free: dict[Place, list[str]] = {}
    for device in devices:
        if device.health == HEALTHY and device.id in available:
            free.setdefault(device.numa_nodes, []).append(device.id)
    return free


def _best_place(
    free: Mapping[Place, list[str]], required_places: set[Place], missing: int
) -> tuple[Place, str]:
    """Return the place to take devices from next, and the reason. Ties go to the place that is listed first."""
    if required := [place for place in free if place in required_places]:
        return required[0], "holds devices that must be included"
    if large_enough := [place for place in free if len(free[place]) >= missing]:
        return min(
            large_enough, key=lambda place: len(free[place])
        ), "is the smallest with enough free devices"
    return max(free, key=lambda place: len(free[place])), "has the most free devices, though not enough"
