"""The plugins of the default scheduler profile, in order. A profile is a list of plugins with their settings.

PrioritySort and DefaultBinder aren't listed, because the queue does its own sorting, and the scheduler's caller
does the binding.

Go source: `pkg/scheduler/apis/config/v1/default_plugins.go`.
"""

from collections.abc import Collection
from typing import Any

from kubedev.api.immutable import replace
from kubedev.api.versions import DYNAMIC_RESOURCE_ALLOCATION
from kubedev.scheduler.framework import Framework, Plugin
from kubedev.scheduler.plugins.dynamic_resources import DynamicResources
from kubedev.scheduler.plugins.image_locality import ImageLocality
from kubedev.scheduler.plugins.node_affinity import NodeAffinity
from kubedev.scheduler.plugins.node_name import NodeName
from kubedev.scheduler.plugins.node_ports import NodePorts
from kubedev.scheduler.plugins.node_resources_balanced_allocation import NodeResourcesBalancedAllocation
from kubedev.scheduler.plugins.node_resources_fit import NodeResourcesFit
from kubedev.scheduler.plugins.node_unschedulable import NodeUnschedulable
from kubedev.scheduler.plugins.scheduling_gates import SchedulingGates
from kubedev.scheduler.plugins.taint_toleration import TaintToleration
from kubedev.scheduler.plugins.topology.inter_pod_affinity import InterPodAffinity
from kubedev.scheduler.plugins.topology.pod_topology_spread import PodTopologySpread
from kubedev.scheduler.plugins.volumes.node_volume_limits import NodeVolumeLimits
from kubedev.scheduler.plugins.volumes.volume_binding import VolumeBinding
from kubedev.scheduler.plugins.volumes.volume_restrictions import VolumeRestrictions
from kubedev.scheduler.plugins.volumes.volume_zone import VolumeZone
from kubedev.scheduler.preemption.preemption import DefaultPreemption

__all__ = ["DEFAULT_PLUGINS", "default_framework", "with_gates"]

DEFAULT_PLUGINS: tuple[Plugin, ...] = (
    SchedulingGates(),
    NodeUnschedulable(),
    NodeName(),
    TaintToleration(),
    NodeAffinity(),
    NodePorts(),
    NodeResourcesFit(),
    VolumeRestrictions(),
    NodeVolumeLimits(),
    VolumeBinding(),
    VolumeZone(),
    PodTopologySpread(),
    InterPodAffinity(),
    DefaultPreemption(),
    NodeResourcesBalancedAllocation(),
    ImageLocality(),
)


def default_framework(percentage_of_nodes_to_score: int = 0, gates: Collection[str] = ()) -> Framework:
    """Return kube-scheduler's default profile.

    `gates` names the enabled feature gates and version-specific behaviors (see `kubedev.api.versions`).
    """
    plugins = list(DEFAULT_PLUGINS)
    if DYNAMIC_RESOURCE_ALLOCATION in gates:
        plugins.insert(plugins.index(DefaultPreemption()), DynamicResources())
    gated = tuple(with_gates(plugin, gates) for plugin in plugins)
    return Framework(gated, percentage_of_nodes_to_score=percentage_of_nodes_to_score)


def with_gates(plugin: Any, gates: Collection[str]) -> Plugin:
    """Return a built-in plugin with its `gates` field set.

    Only the plugins that differ between Kubernetes versions have that field. Others are returned unchanged.
    """
    gated: Plugin = replace(plugin, gates=frozenset(gates)) if gates and hasattr(plugin, "gates") else plugin
    return gated
