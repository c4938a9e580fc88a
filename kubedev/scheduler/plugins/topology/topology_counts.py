"""Pod counts by topology domain, for the InterPodAffinity and PodTopologySpread plugins.

A domain is the set of nodes that share a label's key and value, such as `topology.kubernetes.io/zone=z1`.
"""

from collections.abc import Mapping
from dataclasses import dataclass, field

from kubedev.api.immutable import replace

__all__ = ["TopologyCounts"]


@dataclass(frozen=True, slots=True)
class TopologyCounts:
    """The number of matching pods in each domain.

    `counted` has the counts by label key and then by label value, and is computed once per cycle. When preemption
    simulates adding or removing a pod, only the difference is stored, in `changes`. That avoids copying all counts for
    every node that preemption tries. `total` is the sum over all domains, including the changes.
    """

    counted: Mapping[str, Mapping[str, int]] = field(default_factory=dict)
    total: int = 0
    changes: Mapping[tuple[str, str], int] = field(default_factory=dict)

    @classmethod
    def of(cls, counted: Mapping[str, Mapping[str, int]]) -> "TopologyCounts":
        """Wrap the initial counts."""
        return cls(counted, sum(sum(values.values()) for values in counted.values()))

    def get(self, key: str, value: str) -> int:
        """Return the count for one domain, which defaults to 0."""
        count = self.counted[key].get(value, 0) if key in self.counted else 0
        return count + self.changes.get((key, value), 0) if self.changes else count

    def plus(self, key: str, value: str, amount: int) -> "TopologyCounts":
        """Return a copy with `amount` added to one domain. The amount may be negative."""
        changed = self.changes.get((key, value), 0) + amount
        return replace(self, total=self.total + amount, changes={**self.changes, (key, value): changed})

    @property
    def topology_keys(self) -> set[str]:
        """The topology keys that have a count for at least one domain."""
        return self.counted.keys() | {key for key, _ in self.changes}
