"""The cluster data that scheduler plugins can read in addition to the pod and the node that they are checking."""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field

from kubedev.api.types.cluster_objects import Service, Workload
from kubedev.core.node_info import NodeInfo
from kubedev.scheduler.cache.storage import Storage

__all__ = ["Context"]


@dataclass(frozen=True, slots=True)
class Context:
    """The cluster as it was at the start of the scheduling cycle.

    - `node_infos` has every node with its pods, including nodes that have been filtered out.
    - `namespace_labels` has the labels of every namespace.
    - `services` and `workloads` (such as ReplicaSets) group pods for the default topology spread constraints.
    - `storage` has the PersistentVolumes, PersistentVolumeClaims and other storage objects.

    Go: `pkg/scheduler/framework/listers.go: SharedLister`, and the informers' listers.
    """

    node_infos: Sequence[NodeInfo] = ()
    namespace_labels: Mapping[str, Mapping[str, str]] = field(default_factory=dict)
    services: tuple[Service, ...] = ()
    workloads: tuple[Workload, ...] = ()
    storage: Storage = field(default_factory=Storage)
