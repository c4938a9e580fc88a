"""Fill in the default values of a KubeSchedulerConfiguration.

The default plugins are listed under `multiPoint`, which enables a plugin at every extension point that it implements.

Go source: `pkg/scheduler/apis/config/v1/{defaults,default_plugins}.go`.
"""

from collections.abc import Collection, Iterator
from typing import Any

from kubedev.api.names import CPU, MEMORY
from kubedev.api.objects import DEFAULT_SCHEDULER
from kubedev.api.switches import CLAIMS_GATE
from kubedev.scheduler.configuration.schema import ARGS_KINDS, FIELDS, VERSION, zero_of

__all__ = ["CONFIGURABLE_POINTS", "DEFAULT_MULTI_POINT", "with_defaults"]

Values = dict[str, Any]

DEFAULT_MULTI_POINT = (
    ("SchedulingGates", 0),
    ("PrioritySort", 0),
    ("NodeUnschedulable", 0),
    ("NodeName", 0),
    ("TaintToleration", 3),
    ("NodeAffinity", 2),
    ("NodePorts", 0),
    ("NodeResourcesFit", 1),
    ("VolumeRestrictions", 0),
    ("NodeVolumeLimits", 0),
    ("VolumeBinding", 0),
    ("VolumeZone", 0),
    ("PodTopologySpread", 2),
    ("InterPodAffinity", 2),
    ("DefaultPreemption", 0),
    ("NodeResourcesBalancedAllocation", 1),
    ("ImageLocality", 1),
    ("DefaultBinder", 0),
)
"""The default plugins in order, with their weights. A weight of 0 means unset, which for a score plugin means 1."""

CONFIGURABLE_POINTS = tuple(point for point in FIELDS["Plugins"] if point != "multiPoint")
"""The extension points that a configuration can name."""

TOP_LEVEL_DEFAULTS = {
    "parallelism": 16,
    "percentageOfNodesToScore": 0,
    "podInitialBackoffSeconds": 1,
    "podMaxBackoffSeconds": 10,
    "enableProfiling": True,
}
CLIENT_CONNECTION: Values = {"contentType": "application/vnd.kubernetes.protobuf", "qps": 50.0, "burst": 100}
LEADER_ELECTION: Values = {
    "leaseDuration": "15s",
    "renewDeadline": "10s",
    "retryPeriod": "2s",
    "resourceLock": "leases",
    "resourceName": "kube-scheduler",
    "resourceNamespace": "kube-system",
}


def with_defaults(decoded: Values, gates: Collection[str] = ()) -> Values:
    """Return the configuration with all defaults filled in.

    For most fields, only a missing or null value gets the default, so an explicit 0 is kept. `gates` lists the feature
    gates that are enabled in addition to v1.32's defaults.

    Go: `SetDefaults_KubeSchedulerConfiguration`.
    """
    values = {**TOP_LEVEL_DEFAULTS, **decoded}
    values.setdefault("enableContentionProfiling", values["enableProfiling"])
    profiles = values.get("profiles") or [{}]
    # `schedulerName` gets a default value only if there is exactly one profile.
    name = DEFAULT_SCHEDULER if len(profiles) == 1 else ""
    profiles = [{"schedulerName": name, **profile} for profile in profiles]
    values["profiles"] = [profile_with_defaults(profile, gates) for profile in profiles]
    values["clientConnection"] = fill_empty_values(CLIENT_CONNECTION, decoded["clientConnection"])
    values["leaderElection"] = {
        "leaderElect": True,
        **fill_empty_values(LEADER_ELECTION, decoded["leaderElection"]),
    }
    return values


def fill_empty_values(defaults: Values, given: Values) -> Values:
    """Return `given` with its missing and empty values replaced by defaults."""
    return {
        **given,
        **{key: value for key, value in defaults.items() if given.get(key) in (None, "", 0, "0s")},
    }


def profile_with_defaults(profile: Values, gates: Collection[str] = ()) -> Values:
    """Merge a profile's plugins with the default plugins, and fill in their default arguments.

    Go: `setDefaults_KubeSchedulerProfile`.
    """
    custom = profile.get("plugins", {})
    plugins = {point: merge_plugin_set([], custom.get(point, {})) for point in CONFIGURABLE_POINTS}
    default = [{"name": name, "weight": weight} for name, weight in default_multi_point(gates)]
    plugins["multiPoint"] = merge_plugin_set(default, custom.get("multiPoint", {}))
    configs = [
        {**config, "args": default_args(config["name"], config["args"])}
        for config in profile.get("pluginConfig") or ()
    ]
    configured = {config["name"] for config in configs}
    for name in sorted(enabled_plugin_names(plugins) - configured):
        if f"{name}Args" in ARGS_KINDS:
            configs.append({"name": name, "args": default_args(name, empty_args(name))})
    return {**profile, "plugins": plugins, "pluginConfig": configs}


def default_multi_point(gates: Collection[str]) -> Iterator[tuple[str, int]]:
    """Yield the default plugins and their weights, including any plugin that is enabled by a feature gate.

    DynamicResources comes before DefaultPreemption, because deallocating an unused claim is better than preempting
    a pod.

    Go: `applyFeatureGates`.
    """
    for name, weight in DEFAULT_MULTI_POINT:
        if name == "DefaultPreemption" and CLAIMS_GATE in gates:
            yield "DynamicResources", 0
        yield name, weight


def empty_args(name: str) -> Values:
    """Return the zero-valued arguments for a plugin that has no `pluginConfig` entry."""
    fields = FIELDS[f"{name}Args"].items()
    empty = {key: zero_of(field.type) for key, field in fields if field.always_written}
    return {**empty, "apiVersion": VERSION, "kind": f"{name}Args"}


def merge_plugin_set(default: list[Values], custom: Values) -> Values:
    """Merge the default plugins for one extension point with the user's `enabled` and `disabled` lists (`custom`).

    Default plugins keep their position unless they are disabled, and all other enabled plugins follow them.

    Go: `mergePluginSet`.
    """
    disabled = [{"name": plugin["name"], "weight": 0} for plugin in custom.get("disabled") or ()]
    disabled_names = {plugin["name"] for plugin in disabled}
    custom_enabled = [{"weight": 0, **plugin} for plugin in custom.get("enabled") or ()]
    # If a name is listed more than once, its last entry replaces the default.
    index = {plugin["name"]: i for i, plugin in enumerate(custom_enabled)}
    enabled: list[Values] = []
    replaced = set()
    for plugin in default:
        if "*" in disabled_names or plugin["name"] in disabled_names:
            continue
        custom_index = index.get(plugin["name"])
        enabled.append(plugin if custom_index is None else custom_enabled[custom_index])
        replaced.add(custom_index)
    enabled += [plugin for i, plugin in enumerate(custom_enabled) if i not in replaced]
    return {key: value for key, value in (("enabled", enabled), ("disabled", disabled)) if value}


def enabled_plugin_names(plugins: Values) -> set[str]:
    """Return the names of the plugins that are enabled at any extension point."""
    return {plugin["name"] for point in plugins.values() for plugin in point.get("enabled", ())}


def default_args(name: str, args: Any) -> Any:
    """Fill in a plugin's default arguments. The arguments of an unknown plugin are returned unchanged.

    Go: `SetDefaults_...Args`.
    """
    match name:
        case "DefaultPreemption":
            return {"minCandidateNodesPercentage": 10, "minCandidateNodesAbsolute": 100, **args}
        case "InterPodAffinity":
            return {"hardPodAffinityWeight": 1, **args}
        case "VolumeBinding":
            return {"bindTimeoutSeconds": 600, **args}
        case "NodeResourcesBalancedAllocation":
            return {**args, "resources": default_resources(args.get("resources"))}
        case "NodeResourcesFit":
            strategy = args.get("scoringStrategy", {"type": "LeastAllocated"})
            resources = default_resources(strategy.get("resources"))
            return {**args, "scoringStrategy": {**strategy, "resources": resources}}
        case "PodTopologySpread":
            return {**args, "defaultingType": args.get("defaultingType") or "System"}
    return args


def default_resources(resources: list[Values] | None) -> list[Values]:
    """Return the resources with their defaults. An empty list becomes CPU and memory, and an unset weight becomes 1."""
    listed = resources or [{"name": CPU}, {"name": MEMORY}]
    return [{**resource, "weight": resource.get("weight") or 1} for resource in listed]
