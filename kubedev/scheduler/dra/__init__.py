"""Allocate devices to ResourceClaims, as the scheduler does for dynamic resource allocation (DRA).

- `pools` finds the devices that a node can reach.
- `selection` matches devices to requests.
- `constraints` checks that a claim's devices have the required attributes in common.
- `allocator` searches for a solution, and `results` turns it into a claim's status.
- `steps` records the search, and `shortfall` explains why it failed.
- `tracker` is the scheduler's cache of ResourceClaims, DeviceClasses and ResourceSlices.
"""
