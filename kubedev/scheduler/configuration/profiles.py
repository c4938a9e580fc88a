"""Build the scheduler's profiles from a validated KubeSchedulerConfiguration.

A *profile* is a named set of plugins, which a pod selects with `schedulerName`. Plugins run at *extension points*,
which are the stages of scheduling, such as `filter` and `score`. This module works out which plugins run at each
point, in what order, and with what weights. The `registry` maps each known plugin's name to a function that creates it.

A plugin can be enabled at one extension point, or under `multiPoint`, which covers all points that it implements.

Go source: `pkg/scheduler/framework/runtime/framework.go: NewFramework, expandMultiPointPlugins` and
`pkg/scheduler/profile/profile.go: NewMap`.
"""

from collections.abc import Mapping, Sequence
from typing import Any

from kubedev._errors import KubedevError
from kubedev.api.gocompat.int64 import wrap_int64
from kubedev.api.gocompat.text import quote
from kubedev.scheduler.configuration.errors import ConfigurationError
from kubedev.scheduler.configuration.registry import Entry, Registry
from kubedev.scheduler.extension_points import EXTENSION_POINTS
from kubedev.scheduler.framework import Framework, Plugin
from kubedev.scheduler.score_helpers import MAX_NODE_SCORE

__all__ = ["BUILD_ORDER", "METHOD_BY_POINT", "make_profiles"]

Values = Mapping[str, Any]

BUILD_ORDER = [
    "preFilter",
    "filter",
    "postFilter",
    "reserve",
    "preScore",
    "score",
    "preBind",
    "bind",
    "postBind",
    "permit",
    "preEnqueue",
    "queueSort",
]
"""The order in which Go builds the extension points. It determines which error is reported first."""

MAX_TOTAL_SCORE = 2**63 - 1
METHOD_BY_POINT: Mapping[str, str] = {
    **{
        point.name[0].lower() + point.name[1:]: point.method
        for point in EXTENSION_POINTS
        if point.name != "NormalizeScore"
    },
    "queueSort": "queue_sort",
}
"""Maps an extension point's name in the configuration to the plugin method that implements it."""


class BuildError(KubedevError, ValueError):
    """Raised when a profile can't be built."""


def make_profiles(values: Values, registry: Registry) -> tuple[Framework, ...]:
    """Build all profiles of a validated configuration. Raises ConfigurationError."""
    profiles: list[Framework] = []
    for profile in values["profiles"]:
        try:
            profiles.append(make_profile(profile, values["percentageOfNodesToScore"], registry))
        except BuildError as error:
            prefix = f"initializing profiles: creating profile for scheduler name {profile['schedulerName']}"
            raise ConfigurationError("build", (f"{prefix}: {error}",)) from None
    return tuple(profiles)


def make_profile(profile: Values, percentage: int, registry: Registry) -> Framework:
    """Build the Framework for one profile. Raises BuildError with Kubernetes' message."""
    plugin_sets = profile["plugins"]
    args = {config["name"]: config["args"] for config in profile.get("pluginConfig", ())}
    needed = [
        plugin["name"] for plugin_set in plugin_sets.values() for plugin in plugin_set.get("enabled", ())
    ]
    multi_point = [plugin["name"] for plugin in plugin_sets["multiPoint"].get("enabled", ())]
    instances: dict[str, Plugin] = {}
    for name in dict.fromkeys((*multi_point, *needed)):
        if name in registry:
            instances[name] = make_plugin(name, registry[name], args.get(name))
    names = {point: explicit_plugins(point, plugin_sets[point], instances, registry) for point in BUILD_ORDER}
    if multi_point:
        for point in BUILD_ORDER:
            names[point] = expand_multi_point(point, plugin_sets[point], multi_point, registry)
    scheduler = quote(profile["schedulerName"])
    if len(names["queueSort"]) != 1:
        message = "only one queue sort plugin required for profile with scheduler name"
        raise BuildError(f"{message} {scheduler}, but got {len(names['queueSort'])}")
    if not names["bind"]:
        raise BuildError(f"at least one bind plugin is needed for profile with scheduler name {scheduler}")
    profile_percentage = profile.get("percentageOfNodesToScore")
    return Framework(
        tuple(instances.values()),
        score_weights(plugin_sets, registry),
        percentage if profile_percentage is None else profile_percentage,
        profile["schedulerName"],
        {METHOD_BY_POINT[point]: tuple(names[point]) for point in BUILD_ORDER},
    )


def make_plugin(name: str, entry: Entry, args: Any) -> Plugin:
    """Create a plugin from its arguments. Raises BuildError if they are invalid."""
    try:
        return entry.make(args)
    except ValueError as error:
        raise BuildError(f"initializing plugin {quote(name)}: {error}") from None


def go_interface_name(point: str) -> str:
    """Return the name of an extension point's Go interface, such as FilterPlugin."""
    return f"{point[0].upper()}{point[1:]}Plugin"


def explicit_plugins(
    point: str, plugins: Values, instances: Mapping[str, Plugin], registry: Registry
) -> list[str]:
    """Check and return the plugins that are explicitly enabled at an extension point. Go: `updatePluginList`."""
    names: list[str] = []
    for plugin in plugins.get("enabled", ()):
        name = plugin["name"]
        if name not in instances:
            raise BuildError(f"{go_interface_name(point)} {quote(name)} does not exist")
        if point not in registry[name].points:
            raise BuildError(f"plugin {quote(name)} does not extend {go_interface_name(point)} plugin")
        if name in names:
            raise BuildError(f"plugin {quote(name)} already registered as {quote(go_interface_name(point))}")
        names.append(name)
    return names


def expand_multi_point(
    point: str, plugins: Values, multi_point: Sequence[str], registry: Registry
) -> list[str]:
    """Return an extension point's plugins, including those that come from `multiPoint`.

    First come the plugins that are listed both at the extension point and in `multiPoint`. Next come those that are
    only in `multiPoint`, and last those that are only at the extension point.

    Go: `expandMultiPointPlugins`.
    """
    explicit = [plugin["name"] for plugin in plugins.get("enabled", ())]
    disabled = {plugin["name"] for plugin in plugins.get("disabled", ())}
    if "*" in disabled:
        return explicit
    from_multi_point: list[str] = []
    for name in multi_point:
        if name not in registry:
            raise BuildError(f"{go_interface_name(point)} {quote(name)} does not exist")
        if point not in registry[name].points or name in disabled or name in explicit:
            continue
        if name in from_multi_point:
            raise BuildError(f"plugin {quote(name)} already registered as {quote(go_interface_name(point))}")
        from_multi_point.append(name)
    # A plugin that is both disabled and enabled here doesn't count as listed in multiPoint, so it goes last.
    overriding = {name for name in multi_point if name not in disabled}
    return [
        *(name for name in explicit if name in overriding),
        *from_multi_point,
        *(name for name in explicit if name not in overriding),
    ]


def score_weights(plugin_sets: Values, registry: Registry) -> dict[str, int]:
    """Return each score plugin's weight.

    A weight under `score` overrides one under `multiPoint`. A weight of 0 means unset, and becomes 1.

    Raises BuildError if the total score could overflow an int64. As in Go, the check itself uses int64 arithmetic that
    wraps around, so a negative weight can cause this error too.

    Go: `getScoreWeights`.
    """
    weights: dict[str, int] = {}
    total = 0
    for plugin in (*plugin_sets["score"].get("enabled", ()), *plugin_sets["multiPoint"].get("enabled", ())):
        name = plugin["name"]
        if name not in registry or "score" not in registry[name].points or name in weights:
            continue
        weights[name] = plugin["weight"] or 1
        if wrap_int64(weights[name] * MAX_NODE_SCORE) > wrap_int64(MAX_TOTAL_SCORE - total):
            raise BuildError("total score of Score plugins could overflow")
        total = wrap_int64(total + weights[name] * MAX_NODE_SCORE)
    return weights
