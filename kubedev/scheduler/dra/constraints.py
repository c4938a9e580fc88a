"""A claim's `matchAttribute` constraints, such as "all devices must be on the same NUMA node".

Go: `k8s.io/dynamic-resource-allocation/structured/allocator.go: matchAttributeConstraint`.
"""

from kubedev.api.types.resource_claims import DeviceConstraint
from kubedev.api.types.resource_slices import BasicDevice, DeviceAttribute, DeviceID

__all__ = ["MatchAttribute", "lookup_attribute"]


class MatchAttribute:
    """Requires a claim's devices to have the same value for an attribute. A device without the attribute is rejected.

    While the allocator searches for devices, it calls `add` for each device that it tries, and `remove` when it
    backtracks. `value` is the attribute value of the devices that have been added so far.
    """

    def __init__(self, constraint: DeviceConstraint) -> None:
        self.requests = frozenset(constraint.requests)
        self.name = constraint.match_attribute or ""
        self.value: DeviceAttribute | None = None
        self.num_devices = 0

    def allows(self, request: str, device: BasicDevice, id: DeviceID) -> bool:
        """Return whether a device has the same attribute value as the devices added so far. Go: `add`."""
        if not self.applies_to(request):
            return True
        attribute = lookup_attribute(device, id, self.name)
        if attribute is None or self.num_devices == 0:
            return attribute is not None
        return bool(attribute.kind) and attribute == self.value

    def add(self, request: str, device: BasicDevice, id: DeviceID) -> None:
        """Add a device that `allows` has accepted."""
        if self.applies_to(request):
            if self.num_devices == 0:
                self.value = lookup_attribute(device, id, self.name)
            self.num_devices += 1

    def remove(self, request: str) -> None:
        """Undo `add`."""
        self.num_devices -= self.applies_to(request)

    def applies_to(self, request: str) -> bool:
        """Return whether the constraint applies to a request, or to a subrequest such as `gpu/large`."""
        if not self.name:  # a kind of constraint that kubedev doesn't model
            return False
        return not self.requests or request in self.requests or request.partition("/")[0] in self.requests


def lookup_attribute(device: BasicDevice, id: DeviceID, name: str) -> DeviceAttribute | None:
    """Find a device's attribute by its full name, such as `gpu.example.com/model`. Go: `lookupAttribute`.

    If the domain is the driver's name, the device may also list the attribute as just `model`.
    """
    if name in device.attributes:
        return device.attributes[name]
    domain, slash, short = name.partition("/")
    return device.attributes.get(short) if slash and domain == id.driver else None
