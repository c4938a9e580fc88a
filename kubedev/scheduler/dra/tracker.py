"""The scheduler's cache of the objects that Dynamic Resource Allocation (DRA) uses.

A ResourceSlice lists the devices that a driver offers, a DeviceClass describes a kind of device, and a ResourceClaim
requests devices for pods.

Go: `pkg/scheduler/framework/plugins/dynamicresources/dra_manager.go`, `pkg/scheduler/util/assumecache`,
`k8s.io/dynamic-resource-allocation/resourceclaim/resourceclaim.go`.
"""

from collections.abc import Iterator, Mapping
from dataclasses import dataclass, field
from typing import Any

from kubedev.api.gocompat.text import quote
from kubedev.api.immutable import replace
from kubedev.api.objects import Pod, PodResourceClaim
from kubedev.api.types.resource_claims import DeviceClass, DeviceObject, ResourceClaim
from kubedev.api.types.resource_slices import DeviceID, ResourceSlice

__all__ = ["Claims", "claim_name_of", "is_made_for", "is_reserved_for", "pod_resource_claims"]


@dataclass(frozen=True, slots=True)
class Claims:
    """The cached DRA objects. DeviceClasses and ResourceSlices are keyed by name, and claims by `namespace/name`.

    - `assumed` has the claims that the scheduler has written. Each stays there until a watch event confirms the write.
    - `in_flight` has the claims whose devices are chosen but not yet written, by UID. Tracking them keeps other claims
      from getting the same devices.
    """

    claims: Mapping[str, ResourceClaim] = field(default_factory=dict)
    classes: Mapping[str, DeviceClass] = field(default_factory=dict)
    slices: Mapping[str, ResourceSlice] = field(default_factory=dict)
    assumed: Mapping[str, ResourceClaim] = field(default_factory=dict)
    in_flight: Mapping[str, ResourceClaim] = field(default_factory=dict)

    def claim(self, key: str) -> ResourceClaim:
        """Return the newest known state of a claim. Raises ValueError if it doesn't exist."""
        found = self.assumed.get(key) or self.claims.get(key)
        if found is None:
            raise ValueError(f"could not find ResourceClaim {quote(key)}")
        return found

    def in_use(self) -> frozenset[DeviceID]:
        """Return the devices that are allocated or about to be.

        An allocation with `adminAccess`, such as one for monitoring, doesn't count, because other claims can still use
        that device. Go: `ListAllAllocatedDevices`.
        """
        claims = {**self.claims, **self.assumed, **self.in_flight}
        return frozenset(
            device.id
            for claim in claims.values()
            if claim.allocation is not None
            for device in claim.allocation.devices
            if not device.admin_access
        )

    def offered(self) -> tuple[ResourceSlice, ...]:
        """Return the slices sorted by name. In Go, their order is undefined."""
        return tuple(self.slices[name] for name in sorted(self.slices))

    def seen(self, old: DeviceObject | None, new: DeviceObject | None) -> "Claims":
        """Apply a watch event. `new` is None for a deletion. ResourceClaimTemplates are ignored.

        After the scheduler writes a claim, events for older versions of that claim may still arrive. So the claim stays
        in `assumed` until an event shows the version that the scheduler wrote, or until the claim is deleted.
        """
        obj = new or old
        if isinstance(obj, ResourceClaim):
            updated = replace(self, claims=set_or_remove(self.claims, obj.key, new))
            is_older_version = new is not None and self.assumed.get(obj.key) not in (old, new)
            return (
                updated
                if is_older_version
                else replace(updated, assumed=set_or_remove(self.assumed, obj.key, None))
            )
        if isinstance(obj, DeviceClass):
            return replace(self, classes=set_or_remove(self.classes, obj.name, new))
        if isinstance(obj, ResourceSlice):
            return replace(self, slices=set_or_remove(self.slices, obj.name, new))
        return self

    def assume(self, claim: ResourceClaim) -> "Claims":
        """Remember a claim that was just written. Go: `AssumeClaimAfterAPICall`."""
        return replace(self, assumed={**self.assumed, claim.key: claim})

    def with_in_flight(self, claim: ResourceClaim) -> "Claims":
        """Remember a claim whose devices were just chosen. Go: `SignalClaimPendingAllocation`."""
        return replace(self, in_flight={**self.in_flight, claim.uid: claim})

    def without_in_flight(self, uid: str) -> "Claims":
        """Forget a pending allocation. Go: `RemoveClaimPendingAllocation`."""
        return (
            replace(self, in_flight=set_or_remove(self.in_flight, uid, None))
            if uid in self.in_flight
            else self
        )


def set_or_remove(objects: Mapping[str, Any], key: str, value: Any) -> dict[str, Any]:
    """Return a copy of `objects` with `key` set to `value`. If `value` is None, the key is removed instead."""
    if value is not None:
        return {**objects, key: value}
    return {name: item for name, item in objects.items() if name != key}


def claim_name_of(pod: Pod, claim: PodResourceClaim) -> str | None:
    """Return the name of the ResourceClaim for an entry of `spec.resourceClaims`, or None if no claim is needed.

    Raises ValueError if the claim hasn't been created from its template yet. Go: `Name`.
    """
    if claim.resource_claim_name is not None:
        return claim.resource_claim_name
    pod_label = f'pod "{pod.namespace}/{pod.name}"'
    if claim.resource_claim_template_name is None:
        raise ValueError(
            f"{pod_label}, spec.resourceClaim {quote(claim.name)}: none of the supported fields are set"
        )
    if claim.name not in pod.resource_claim_statuses:
        raise ValueError(f"{pod_label}: ResourceClaim not created yet")
    return pod.resource_claim_statuses[claim.name]


def is_made_for(pod: Pod, claim: ResourceClaim) -> bool:
    """Return whether a claim was created for this pod from a template. Go: `IsForPod`."""
    owner = next((reference for reference in claim.owner_references if reference.controller), None)
    return claim.namespace == pod.namespace and owner is not None and owner.uid == pod.uid


def is_reserved_for(pod: Pod, claim: ResourceClaim) -> bool:
    """Return whether a claim is reserved for this pod. Go: `IsReservedForPod`."""
    return any(consumer.uid == pod.uid for consumer in claim.reserved_for)


def pod_resource_claims(pod: Pod, claims: Claims) -> Iterator[ResourceClaim]:
    """Yield a pod's claims. Raises ValueError if one is missing, is being deleted or has another owner.

    Go: `foreachPodResourceClaim`.
    """
    for pod_claim in pod.resource_claims:
        name = claim_name_of(pod, pod_claim)
        if name is None:
            continue
        claim = claims.claim(f"{pod.namespace}/{name}")
        if claim.deletion_timestamp is not None:
            raise ValueError(f"resourceclaim {quote(claim.name)} is being deleted")
        if pod_claim.resource_claim_name is None and not is_made_for(pod, claim):
            where = f"{pod.namespace}/{pod.name}"
            raise ValueError(f"ResourceClaim {claim.key} was not created for pod {where} (pod is not owner)")
        yield claim
