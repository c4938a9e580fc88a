"""Check whether volumes can be dynamically provisioned for a node.

Go source: `pkg/scheduler/framework/plugins/volumebinding/binder.go: checkVolumeProvisions, hasEnoughCapacity`.
"""

from collections.abc import Iterable
from dataclasses import dataclass

from kubedev.api.gocompat.text import quote
from kubedev.api.matching.label_selector import SelectorError, from_label_selector
from kubedev.api.objects import Node
from kubedev.api.types.storage import CSIStorageCapacity, PersistentVolumeClaim, StorageClass
from kubedev.scheduler.cache.storage import Storage
from kubedev.scheduler.plugins.volumes.topologies import matches_allowed_topologies

__all__ = ["NO_PROVISIONER", "Provisions", "check_volume_provisions"]

NO_PROVISIONER = "kubernetes.io/no-provisioner"


@dataclass(frozen=True, slots=True)
class Provisions:
    """The claims to provision volumes for, or the reason why that won't work.

    `possible` is false if a StorageClass can't provision for the node. `sufficient` is false if there isn't enough
    storage capacity.
    """

    possible: bool = True
    sufficient: bool = True
    claims: tuple[PersistentVolumeClaim, ...] = ()


def check_volume_provisions(
    storage: Storage, claims: Iterable[PersistentVolumeClaim], node: Node
) -> Provisions:
    """Check whether volumes can be provisioned for all claims. Raises ValueError with Kubernetes' message.

    Each claim is compared with the available capacity separately, so together they may exceed it.
    """
    to_provision = []
    for claim in claims:
        if not claim.storage_class:
            raise ValueError(f"no class for claim {quote(claim.key)}")
        storage_class = storage.classes.get(claim.storage_class)
        if storage_class is None:
            raise ValueError(f"failed to find storage class {quote(claim.storage_class)}")
        if storage_class.provisioner in ("", NO_PROVISIONER):
            return Provisions(possible=False)
        if not matches_allowed_topologies(storage_class.allowed_topologies, node.labels):
            return Provisions(possible=False)
        if not has_enough_capacity(storage, claim, storage_class, node):
            return Provisions(sufficient=False)
        to_provision.append(claim)
    return Provisions(claims=tuple(to_provision))


def has_enough_capacity(
    storage: Storage, claim: PersistentVolumeClaim, storage_class: StorageClass, node: Node
) -> bool:
    """Return whether the CSI driver has enough storage for the claim on this node.

    A driver reports its free storage in CSIStorageCapacity objects. If its CSIDriver doesn't set `storageCapacity`, the
    driver is assumed to have enough storage.
    """
    driver = storage.csi_drivers.get(storage_class.provisioner)
    if claim.storage is None or driver is None or not driver.storage_capacity:
        return True
    size = claim.storage.value()
    return any(
        capacity.storage_class_name == storage_class.name
        and capacity.volume_limit is not None
        and capacity.volume_limit.value() >= size
        and has_access(node, capacity)
        for capacity in storage.capacities.values()
    )


def has_access(node: Node, capacity: CSIStorageCapacity) -> bool:
    """Return whether the node can use this storage. If `nodeTopology` isn't set, no node can."""
    if capacity.node_topology is None:
        return False
    try:
        return from_label_selector(capacity.node_topology).matches(node.labels)
    except SelectorError:
        return False
