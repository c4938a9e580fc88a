"""Two newer parts of a pod: its pod-level resources, and the state of an in-place resize.

Both are always parsed. They affect the pod's request only if their feature is on. `defaults.apply_gates` sets
`Pod.gates` to the enabled features that the pod uses.
"""

from collections.abc import Mapping
from dataclasses import dataclass, field
from typing import Self

from kubedev.api.field_reader import Fields
from kubedev.api.names import CPU, MEMORY, is_huge_page_resource_name
from kubedev.api.quantity import Quantity

__all__ = ["PodLevelResources", "Resize", "is_pod_level_resource", "is_resize_infeasible"]

Quantities = Mapping[str, Quantity]


def is_pod_level_resource(name: str) -> bool:
    """Return whether `spec.resources` can set this resource. Go: `IsSupportedPodLevelResource`."""
    return name in (CPU, MEMORY) or is_huge_page_resource_name(name)


@dataclass(frozen=True, slots=True)
class PodLevelResources:
    """A pod's `spec.resources`, which all of its containers share."""

    requests: Quantities = field(default_factory=dict)
    limits: Quantities = field(default_factory=dict)

    @classmethod
    def read(cls, fields: Fields) -> Self:
        return cls(fields.quantities("requests"), fields.quantities("limits"))


@dataclass(frozen=True, slots=True)
class Resize:
    """An in-place change to a pod's requests that hasn't finished yet.

    `held` has an entry for each container that is being resized. It maps the container's name to its current requests,
    as reported by the kubelet. `infeasible` means that the kubelet will never grant the new requests in the pod's spec.
    """

    held: Mapping[str, Quantities]
    infeasible: bool = False

    @classmethod
    def read(cls, status: Fields, requested: Mapping[str, Quantities]) -> Self | None:
        """Read the resize from a pod's status, or return None if every container already has what it requests.

        `requested` maps each container's name to the requests in its spec.
        """
        held = {}
        for container in (*status.children("containerStatuses"), *status.children("initContainerStatuses")):
            name = container.text("name")
            if name in requested and container.has("resources"):
                current = dict(container.child("resources").quantities("requests"))
                for resource, amount in container.quantities("allocatedResources").items():
                    current[resource] = max(amount, current.get(resource, amount))
                if current != requested[name]:
                    held[name] = current
        return cls(held, is_resize_infeasible(status)) if held else None


def is_resize_infeasible(status: Fields) -> bool:
    """Return whether the kubelet has permanently rejected a pod's resize. Go: `IsPodResizeInfeasible`."""
    for condition in status.children("conditions"):
        if condition.text("type") == "PodResizePending":
            return condition.text("reason") == "Infeasible"
    return False
