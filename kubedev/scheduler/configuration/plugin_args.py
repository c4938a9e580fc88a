"""Validate the arguments of the built-in plugins, using Kubernetes' error messages.

There is one function for each plugin. It takes the plugin's arguments and a prefix for the field paths in the
messages, and yields the errors.

Go source: `pkg/scheduler/apis/config/validation/validation_pluginargs.go`.
"""

from collections.abc import Callable, Iterator, Mapping, Sequence
from typing import Any

from kubedev.api.field_errors import (
    Problem,
    duplicate,
    forbidden,
    invalid,
    invalid_each,
    required,
    unsupported,
)
from kubedev.api.field_reader import Fields
from kubedev.api.matching.label_selector import SelectorError
from kubedev.api.matching.node_selector import parse_preferred_terms, parse_required_terms
from kubedev.api.names import qualified_name_problems
from kubedev.api.selectors import PREFERRED, REQUIRED
from kubedev.api.selectors import NodeAffinity as NodeAffinityRules

__all__ = ["validate_args"]

Values = Mapping[str, Any]

STRATEGIES = ("LeastAllocated", "MostAllocated", "RequestedToCapacityRatio")
MAX_SHAPE_SCORE = 10


def validate_args(plugin: str, args: Any, path: str) -> list[str]:
    """Return the distinct errors in a plugin's arguments. `path` is the prefix for field paths, and may be empty."""
    if plugin not in VALIDATORS:
        return []
    prefix = f"{path}." if path else ""
    return list(dict.fromkeys(str(problem) for problem in VALIDATORS[plugin](args, prefix)))


def validate_default_preemption(args: Values, prefix: str) -> Iterator[Problem]:
    """Validate DefaultPreemption's arguments. Go: `ValidateDefaultPreemptionArgs`."""
    percentage, absolute = args["minCandidateNodesPercentage"], args["minCandidateNodesAbsolute"]
    percentage_path, absolute_path = (
        f"{prefix}minCandidateNodesPercentage",
        f"{prefix}minCandidateNodesAbsolute",
    )
    if not 0 <= percentage <= 100:
        yield invalid(percentage_path, percentage, "not in valid range [0, 100]")
    if absolute < 0:
        yield invalid(absolute_path, absolute, "not in valid range [0, inf)")
    if percentage == absolute == 0:
        detail = "cannot be zero at the same time as"
        yield invalid(percentage_path, percentage, f"{detail} minCandidateNodesAbsolute")
        yield invalid(absolute_path, absolute, f"{detail} minCandidateNodesPercentage")


def validate_inter_pod_affinity(args: Values, prefix: str) -> Iterator[Problem]:
    """Validate InterPodAffinity's arguments. Go: `ValidateInterPodAffinityArgs`."""
    weight = args["hardPodAffinityWeight"]
    if not 0 <= weight <= 100:
        yield invalid(f"{prefix}hardPodAffinityWeight", weight, "not in valid range [0, 100]")


def validate_pod_topology_spread(args: Values, prefix: str) -> Iterator[Problem]:
    """Validate PodTopologySpread's arguments. Go: `ValidatePodTopologySpreadArgs`."""
    kind, constraints = args["defaultingType"], args.get("defaultConstraints", ())
    if kind not in ("System", "List"):
        yield unsupported(f"{prefix}defaultingType", kind, ("System", "List"))
    elif kind == "System" and constraints:
        yield invalid(f"{prefix}defaultingType", kind, "when .defaultConstraints are not empty")
    pairs: list[tuple[str, str]] = []
    for i, constraint in enumerate(constraints):
        path = f"{prefix}defaultConstraints[{i}]"
        key, action = constraint["topologyKey"], constraint["whenUnsatisfiable"]
        if constraint["maxSkew"] <= 0:
            yield invalid(f"{path}.maxSkew", constraint["maxSkew"], "not in valid range (0, inf)")
        if not key:
            yield required(f"{path}.topologyKey", "can not be empty")
        else:
            yield from invalid_each(f"{path}.topologyKey", key, qualified_name_problems(key))
        if not action:
            yield required(f"{path}.whenUnsatisfiable", "can not be empty")
        elif action not in ("DoNotSchedule", "ScheduleAnyway"):
            yield unsupported(f"{path}.whenUnsatisfiable", action, ("DoNotSchedule", "ScheduleAnyway"))
        if "labelSelector" in constraint:
            detail = "constraint must not define a selector, as they deduced for each pod"
            yield forbidden(f"{path}.labelSelector", detail)
        if (key, action) in pairs:
            yield duplicate(path, f"{{{key}, {action}}}")
        pairs.append((key, action))


def validate_balanced_allocation(args: Values, prefix: str) -> Iterator[Problem]:
    """Validate NodeResourcesBalancedAllocation's arguments. Go: `ValidateNodeResourcesBalancedAllocationArgs`."""
    seen = set()
    for i, resource in enumerate(args["resources"]):
        if resource["name"] in seen:
            yield duplicate(f"{prefix}resources[{i}].name", resource["name"])
        seen.add(resource["name"])
        if resource["weight"] != 1:
            yield invalid(f"{prefix}resources[{i}].weight", resource["weight"], "must be 1")


def validate_node_affinity(args: Values, prefix: str) -> Iterator[str]:
    """Validate NodeAffinity's arguments. Go: `ValidateNodeAffinityArgs`."""
    added = args.get("addedAffinity")
    if added is None:
        return
    rules = NodeAffinityRules.read(Fields.of(added))
    for term in parse_required_terms(rules.required or ()):
        yield from (f"{prefix}addedAffinity.{REQUIRED}.{error}" for error in term.errors)
    try:
        parse_preferred_terms(rules.preferred or ())
    except SelectorError as error:
        yield from (f"{prefix}addedAffinity.{PREFERRED}{text}" for text in error.errors)


def validate_volume_binding(args: Values, prefix: str) -> Iterator[Problem | str]:
    """Validate VolumeBinding's arguments. Go: `ValidateVolumeBindingArgs`."""
    seconds = args["bindTimeoutSeconds"]
    if seconds < 0:
        detail = "invalid BindTimeoutSeconds, should not be a negative value"
        yield invalid(f"{prefix}bindTimeoutSeconds", seconds, detail)
    if "shape" in args:
        points = ", ".join(
            f"config.UtilizationShapePoint{{Utilization:{point['utilization']}, Score:{point['score']}}}"
            for point in args["shape"]
        )
        detail = "unexpected field `shape`, remove it or turn on the feature gate VolumeCapacityPriority"
        yield f"{prefix}shape: Invalid value: []config.UtilizationShapePoint{{{points}}}: {detail}"


def validate_node_resources_fit(args: Values, prefix: str) -> Iterator[Problem]:
    """Validate NodeResourcesFit's arguments. Go: `ValidateNodeResourcesFitArgs`."""
    for i, name in enumerate(args.get("ignoredResources", ())):
        yield from invalid_each(f"{prefix}ignoredResources[{i}]", name, qualified_name_problems(name))
    for i, group in enumerate(args.get("ignoredResourceGroups", ())):
        if "/" in group:
            yield invalid(
                f"{prefix}ignoredResourceGroups[{i}]", group, "resource group name can't contain '/'"
            )
        yield from invalid_each(f"{prefix}ignoredResourceGroups[{i}]", group, qualified_name_problems(group))
    strategy, path = args["scoringStrategy"], f"{prefix}scoringStrategy"
    if strategy.get("type", "") not in STRATEGIES:
        yield unsupported(f"{path}.type", strategy.get("type", ""), STRATEGIES)
    for i, resource in enumerate(strategy["resources"]):
        if not 0 < resource["weight"] <= 100:
            detail = f"resource weight of {resource['name']} not in valid range (0, 100]"
            yield invalid(f"{path}.resources[{i}].weight", resource["weight"], detail)
    if "requestedToCapacityRatio" in strategy:
        yield from validate_shape(strategy["requestedToCapacityRatio"].get("shape", ()), f"{path}.shape")


def validate_shape(shape: Sequence[Values], path: str) -> Iterator[Problem]:
    """Validate a RequestedToCapacityRatio shape, which maps utilization to score. Go: `validateFunctionShape`."""
    if not shape:
        yield required(path, "at least one point must be specified")
    for i in range(1, len(shape)):
        utilization = shape[i]["utilization"]
        if shape[i - 1]["utilization"] >= utilization:
            detail = "utilization values must be sorted in increasing order"
            yield invalid(f"{path}[{i}].utilization", utilization, detail)
            break
    for i, point in enumerate(shape):
        for name, maximum in (("utilization", 100), ("score", MAX_SHAPE_SCORE)):
            if not 0 <= point[name] <= maximum:
                yield invalid(f"{path}[{i}].{name}", point[name], f"not in valid range [0, {maximum}]")


VALIDATORS: Mapping[str, Callable[[Values, str], Iterator[Problem | str]]] = {
    "DefaultPreemption": validate_default_preemption,
    "InterPodAffinity": validate_inter_pod_affinity,
    "NodeAffinity": validate_node_affinity,
    "NodeResourcesBalancedAllocation": validate_balanced_allocation,
    "NodeResourcesFit": validate_node_resources_fit,
    "PodTopologySpread": validate_pod_topology_spread,
    "VolumeBinding": validate_volume_binding,
}
