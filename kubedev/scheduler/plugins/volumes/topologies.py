"""Determine which nodes can use a volume, based on the volume's zone and region labels, node affinity or StorageClass.

Go source: `k8s.io/cloud-provider/volume/helpers/zones.go`, `k8s.io/component-helpers/storage/volume/helpers.go`
and `k8s.io/kubernetes/pkg/apis/core/v1/helper/helpers.go`.
"""

from collections.abc import Sequence
from typing import NamedTuple

from kubedev.api.matching.node_selector import parse_required_terms
from kubedev.api.objects import Labels, Node
from kubedev.api.types.storage import PersistentVolume, TopologyRequirement

__all__ = [
    "BETA_TO_GA",
    "REGION",
    "TOPOLOGY_LABELS",
    "ZONE",
    "ZONE_BETA",
    "VolumeTopology",
    "matches_allowed_topologies",
    "matches_node_affinity",
    "volume_topologies",
]

ZONE = "topology.kubernetes.io/zone"
REGION = "topology.kubernetes.io/region"
ZONE_BETA = "failure-domain.beta.kubernetes.io/zone"
REGION_BETA = "failure-domain.beta.kubernetes.io/region"
TOPOLOGY_LABELS = (ZONE_BETA, REGION_BETA, ZONE, REGION)
BETA_TO_GA = {ZONE_BETA: ZONE, REGION_BETA: REGION}
ZONE_DELIMITER = "__"
"""If a volume spans several zones, this separates them in its label, as in `us-east1-a__us-east1-b`."""


class VolumeTopology(NamedTuple):
    """A zone or region label of a volume. The node's label must have one of these values."""

    volume_name: str
    key: str
    values: frozenset[str]


def volume_topologies(volume: PersistentVolume) -> tuple[VolumeTopology, ...]:
    """Parse a volume's zone and region labels. A label is ignored if any of its values is empty, as in `a__`.

    Go: `getPVTopologies`.
    """
    found = []
    for key in TOPOLOGY_LABELS:
        if key in volume.labels:
            values = [value.strip() for value in volume.labels[key].split(ZONE_DELIMITER)]
            if all(values):
                found.append(VolumeTopology(volume.name, key, frozenset(values)))
    return tuple(found)


def matches_node_affinity(volume: PersistentVolume, labels: Labels) -> bool:
    """Return whether a node with these labels can use the volume. Go: `CheckNodeAffinity`."""
    if volume.node_affinity is None:
        return True
    node = Node("", labels=labels)
    return any(term.matches(node) for term in parse_required_terms(volume.node_affinity))


def matches_allowed_topologies(terms: Sequence[Sequence[TopologyRequirement]], labels: Labels) -> bool:
    """Return whether a node's labels match a StorageClass's allowed topologies.

    If there are no terms, every node matches. Otherwise, at least one term must match. An empty term never matches.

    Go: `MatchTopologySelectorTerms`.
    """
    return not terms or any(
        term and all(labels.get(requirement.key) in requirement.values for requirement in term)
        for term in terms
    )
