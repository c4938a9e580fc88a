"""The plugins that a configuration can refer to, with a factory for each one.

Go source: `pkg/scheduler/framework/plugins/registry.go` and `pkg/scheduler/framework/runtime/registry.go`.
"""

from collections.abc import Callable, Collection, Mapping, Sequence
from dataclasses import dataclass
from typing import Any, NamedTuple

from kubedev.api.field_reader import Fields
from kubedev.api.objects import Pod
from kubedev.api.selectors import NodeAffinity as NodeAffinityRules
from kubedev.api.selectors import TopologySpreadConstraint
from kubedev.api.switches import CLAIMS_GATE
from kubedev.core.node_info import NodeInfo
from kubedev.scheduler.configuration.plugin_args import validate_args
from kubedev.scheduler.context import Context
from kubedev.scheduler.framework import Plugin
from kubedev.scheduler.plugins.default_plugins import with_gates
from kubedev.scheduler.plugins.dynamic_resources import DynamicResources
from kubedev.scheduler.plugins.image_locality import ImageLocality
from kubedev.scheduler.plugins.node_affinity import NodeAffinity
from kubedev.scheduler.plugins.node_name import NodeName
from kubedev.scheduler.plugins.node_ports import NodePorts
from kubedev.scheduler.plugins.node_resources_balanced_allocation import NodeResourcesBalancedAllocation
from kubedev.scheduler.plugins.node_resources_fit import NodeResourcesFit
from kubedev.scheduler.plugins.node_unschedulable import NodeUnschedulable
from kubedev.scheduler.plugins.resource_scores import ResourceSpec, Strategy, UtilizationPoint
from kubedev.scheduler.plugins.scheduling_gates import SchedulingGates
from kubedev.scheduler.plugins.taint_toleration import TaintToleration
from kubedev.scheduler.plugins.topology.inter_pod_affinity import InterPodAffinity
from kubedev.scheduler.plugins.topology.pod_topology_spread import PodTopologySpread
from kubedev.scheduler.plugins.volumes.node_volume_limits import NodeVolumeLimits
from kubedev.scheduler.plugins.volumes.volume_binding import VolumeBinding
from kubedev.scheduler.plugins.volumes.volume_restrictions import VolumeRestrictions
from kubedev.scheduler.plugins.volumes.volume_zone import VolumeZone
from kubedev.scheduler.preemption.preemption import DefaultPreemption
from kubedev.scheduler.queue.queueing_hints import RegisteredEvent
from kubedev.scheduler.status import Code, Status

__all__ = ["IN_TREE", "Entry", "Registry", "in_tree_registry"]

Args = Mapping[str, Any]


class Entry(NamedTuple):
    """A registered plugin, with the extension points that it supports and its factory.

    `make` takes the plugin's arguments, or None if there are none. It raises ValueError if they are invalid.
    """

    points: frozenset[str]
    make: Callable[[Any], Plugin]


Registry = Mapping[str, Entry]


@dataclass(frozen=True, slots=True)
class PlaceholderPlugin:
    """A placeholder for a plugin whose work is done elsewhere in kubedev, or whose feature gate is off."""

    name: str

    def events_to_register(self) -> tuple[RegisteredEvent, ...]:
        """Register for no events, because this plugin never rejects a pod."""
        return ()

    def pre_filter(self, pod: Pod, nodes: Sequence[NodeInfo], context: Context) -> tuple[None, Status, None]:
        """Skip every pod."""
        return None, Status(Code.SKIP), None


def make_node_resources_fit(args: Args) -> Plugin:
    """Create NodeResourcesFit.

    As in Go, the arguments are validated when the plugin is created, instead of with the rest of the configuration.
    Error messages therefore give a field's path within the arguments, without the `profiles[...]` prefix.
    """
    if problems := validate_args("NodeResourcesFit", args, ""):
        raise ValueError(problems[0] if len(problems) == 1 else f"[{', '.join(problems)}]")
    scoring = args["scoringStrategy"]
    strategy = Strategy(scoring["type"])
    if strategy is Strategy.REQUESTED_TO_CAPACITY_RATIO and "requestedToCapacityRatio" not in scoring:
        raise ValueError(
            "scoringStrategy.requestedToCapacityRatio: Required value: RequestedToCapacityRatio needs a shape. "
            "Add a list of points, each with a utilization and a score. "
            "Without one, kube-scheduler crashes with a nil pointer dereference."
        )
    shape = scoring.get("requestedToCapacityRatio", {}).get("shape", ())
    return NodeResourcesFit(
        strategy,
        tuple(ResourceSpec(resource["name"], resource["weight"]) for resource in scoring["resources"]),
        tuple(UtilizationPoint(point["utilization"], point["score"]) for point in shape),
        frozenset(args.get("ignoredResources", ())),
        frozenset(args.get("ignoredResourceGroups", ())),
    )


def make_balanced_allocation(args: Args) -> Plugin:
    """Create NodeResourcesBalancedAllocation. Validation has already checked that every weight is 1."""
    return NodeResourcesBalancedAllocation(
        tuple(ResourceSpec(resource["name"]) for resource in args["resources"])
    )


def make_pod_topology_spread(args: Args) -> Plugin:
    """Create PodTopologySpread with either the built-in default constraints or the configured ones."""
    if args["defaultingType"] == "System":
        return PodTopologySpread()
    listed = map(Fields.of, args.get("defaultConstraints", ()))
    return PodTopologySpread(tuple(map(TopologySpreadConstraint.read, listed)), system_defaulted=False)


def make_inter_pod_affinity(args: Args) -> Plugin:
    """Create InterPodAffinity with its scoring settings."""
    return InterPodAffinity(args["hardPodAffinityWeight"], args["ignorePreferredTermsOfExistingPods"])


def make_node_affinity(args: Args) -> Plugin:
    """Create NodeAffinity with the affinity that the configuration adds to every pod."""
    added = args.get("addedAffinity")
    if added is None:
        return NodeAffinity()
    return NodeAffinity.with_added_affinity(NodeAffinityRules.read(Fields.of(added)))


def make_default_preemption(args: Args) -> Plugin:
    """Create DefaultPreemption with the minimum number of candidates to find."""
    return DefaultPreemption(args["minCandidateNodesPercentage"], args["minCandidateNodesAbsolute"])


def make_volume_binding(args: Args) -> Plugin:
    """Create VolumeBinding with its bind timeout."""
    return VolumeBinding(bind_timeout_seconds=args["bindTimeoutSeconds"])


def entry(points: str, make: Callable[[Any], Plugin]) -> Entry:
    """Create the registry entry for a plugin that takes arguments.

    `points` lists the names of its extension points, separated by spaces.
    """
    return Entry(frozenset(points.split()), make)


def entry_without_args(points: str, plugin: Plugin) -> Entry:
    """Create the registry entry for a plugin that takes no arguments."""
    return entry(points, lambda args: plugin)


FILTER, SCORE = "preFilter filter", "preScore score"
DRA_POINTS = f"preEnqueue {FILTER} postFilter reserve preBind"
IN_TREE: Registry = {
    "SchedulingGates": entry_without_args("preEnqueue", SchedulingGates()),
    "PrioritySort": entry_without_args("queueSort", PlaceholderPlugin("PrioritySort")),
    "NodeUnschedulable": entry_without_args("filter", NodeUnschedulable()),
    "NodeName": entry_without_args("filter", NodeName()),
    "TaintToleration": entry_without_args(f"filter {SCORE}", TaintToleration()),
    "NodeAffinity": entry(f"{FILTER} {SCORE}", make_node_affinity),
    "NodePorts": entry_without_args(FILTER, NodePorts()),
    "NodeResourcesFit": entry(f"{FILTER} {SCORE}", make_node_resources_fit),
    "VolumeRestrictions": entry_without_args(FILTER, VolumeRestrictions()),
    "NodeVolumeLimits": entry_without_args(FILTER, NodeVolumeLimits()),
    "VolumeBinding": entry(f"{FILTER} {SCORE} reserve preBind", make_volume_binding),
    "VolumeZone": entry_without_args(FILTER, VolumeZone()),
    "PodTopologySpread": entry(f"{FILTER} {SCORE}", make_pod_topology_spread),
    "InterPodAffinity": entry(f"{FILTER} {SCORE}", make_inter_pod_affinity),
    "DefaultPreemption": entry("postFilter preEnqueue", make_default_preemption),
    "NodeResourcesBalancedAllocation": entry(SCORE, make_balanced_allocation),
    "ImageLocality": entry_without_args("score", ImageLocality()),
    "DefaultBinder": entry_without_args("bind", PlaceholderPlugin("DefaultBinder")),
    "DynamicResources": entry_without_args(DRA_POINTS, PlaceholderPlugin("DynamicResources")),
}
"""The built-in plugins of v1.32.

PrioritySort and DefaultBinder are placeholders. A profile still needs a queue sort plugin and a bind plugin, but
kubedev always sorts and binds in the default way. DynamicResources is a placeholder while its feature gate is off.
"""


def in_tree_registry(gates: Collection[str]) -> Registry:
    """Return the registry of built-in plugins for these feature gates."""
    entries = dict(IN_TREE)
    if CLAIMS_GATE in gates:
        entries["DynamicResources"] = entry_without_args(DRA_POINTS, DynamicResources())

    def gated(original: Entry) -> Entry:
        return Entry(original.points, lambda args: with_gates(original.make(args), gates))

    return {name: gated(original) for name, original in entries.items()}
