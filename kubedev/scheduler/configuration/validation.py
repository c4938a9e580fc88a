"""Validate a KubeSchedulerConfiguration, and report the same errors as kube-scheduler, in the same order.

Go source: `pkg/scheduler/apis/config/validation/validation.go` and `k8s.io/component-base/config/validation`.
"""

import json
from collections.abc import Iterator, Sequence
from typing import Any

from kubedev.api.field_errors import duplicate, invalid, required
from kubedev.api.gocompat.numbers import parse_duration
from kubedev.api.gocompat.text import quote
from kubedev.api.names import is_extended_resource_name, qualified_name_problems
from kubedev.scheduler.configuration.defaults import CONFIGURABLE_POINTS
from kubedev.scheduler.configuration.plugin_args import validate_args
from kubedev.scheduler.configuration.schema import VERSION

__all__ = ["ADDRESS_PLACEHOLDER", "validate"]

Values = dict[str, Any]

REMOVED_PLUGINS = ("AzureDiskLimits", "CinderLimits", "EBSLimits", "GCEPDLimits")
ADDRESS_PLACEHOLDER = "0xADDRESS"
"""A placeholder for the memory addresses that appear in Go's messages."""

QUEUE_SORT_DIFFERS = "queueSort must be the same for all profiles"


def validate(values: Values) -> tuple[str, ...]:
    """Return all errors in a configuration. Its defaults must already be filled in.

    Go: `ValidateKubeSchedulerConfiguration`.
    """
    return tuple(str(problem) for problem in find_problems(values))


def find_problems(values: Values) -> Iterator[Any]:
    """Yield the errors in the same order as Go. Each one is a Problem or a string."""
    if values["clientConnection"].get("burst", 0) < 0:
        yield invalid("clientConnection.burst", values["clientConnection"]["burst"], "must be non-negative")
    yield from validate_leader_election(values["leaderElection"])
    if values["parallelism"] <= 0:
        yield invalid("parallelism", values["parallelism"], "should be an integer value greater than zero")
    profiles = values["profiles"]
    index_by_name: dict[str, int] = {}
    for i, profile in enumerate(profiles):
        path, name = f"profiles[{i}]", profile.get("schedulerName", "")
        yield from validate_profile(path, profile)
        if name in index_by_name:
            # Go prints the first profile's field path as a raw struct.
            where = (
                f'field.Path{{name:"schedulerName", index:"", parent:(*field.Path)({ADDRESS_PLACEHOLDER})}}'
            )
            yield f"{path}.schedulerName: Duplicate value: {where}"
        index_by_name[name] = i
    yield from validate_common_queue_sort(profiles)
    yield from validate_percentage("percentageOfNodesToScore", values["percentageOfNodesToScore"])
    initial, maximum = values["podInitialBackoffSeconds"], values["podMaxBackoffSeconds"]
    if initial <= 0:
        yield invalid("podInitialBackoffSeconds", initial, "must be greater than 0")
    if maximum < initial:
        detail = "must be greater than or equal to PodInitialBackoffSeconds"
        yield invalid("podMaxBackoffSeconds", maximum, detail)
    yield from validate_extenders(values.get("extenders", ()))


def validate_leader_election(election: Values) -> Iterator[Any]:
    """Validate the leader election settings. Go: `ValidateLeaderElectionConfiguration`."""
    if not election["leaderElect"]:
        return
    for name in ("leaseDuration", "renewDeadline", "retryPeriod"):
        if parse_duration(election[name]) <= 0:
            yield f"leaderElection.{name}: Invalid value: {election[name]}: must be greater than zero"
    if parse_duration(election["leaseDuration"]) <= parse_duration(election["renewDeadline"]):
        detail = "LeaseDuration must be greater than RenewDeadline"
        yield f"leaderElection.leaseDuration: Invalid value: {election['renewDeadline']}: {detail}"
    if election["resourceLock"] != "leases":
        yield invalid(
            "leaderElection.resourceLock", election["resourceLock"], 'resourceLock value must be "leases"'
        )


def validate_percentage(path: str, value: int | None) -> Iterator[Any]:
    """Validate a `percentageOfNodesToScore` field. Go: `validatePercentageOfNodesToScore`."""
    if value is not None and not 0 <= value <= 100:
        yield invalid(path, value, "not in valid range [0-100]")


def validate_profile(path: str, profile: Values) -> Iterator[Any]:
    """Validate one profile, checking its extension points in the order of the struct's fields.

    Go: `validateKubeSchedulerProfile, validatePluginConfig`.
    """
    if not profile.get("schedulerName"):
        yield required(f"{path}.schedulerName")
    yield from validate_percentage(
        f"{path}.percentageOfNodesToScore", profile.get("percentageOfNodesToScore")
    )
    for point in CONFIGURABLE_POINTS:
        for i, plugin in enumerate(profile["plugins"][point].get("enabled", ())):
            if plugin["name"] in REMOVED_PLUGINS:
                yield removed_plugin_error(f"{path}.plugins.{point}.enabled[{i}]", plugin["name"])
    seen = set()
    for i, config in enumerate(profile.get("pluginConfig", ())):
        item_path, name = f"{path}.pluginConfig[{i}]", config["name"]
        if name in seen:
            yield duplicate(item_path, name)
        seen.add(name)
        if name in REMOVED_PLUGINS:
            yield removed_plugin_error(item_path, name)
        elif name != "NodeResourcesFit":
            # Go's validation table has NodeResourcesFit under another name, so its arguments are only checked
            # when the plugin is created.
            yield from validate_args(name, config["args"], f"{item_path}.args")


def removed_plugin_error(path: str, name: str) -> Any:
    """Return the error for a plugin that has been removed from Kubernetes.

    The message says `in version "v1"`, which is the version of the core API and not of the scheduler's configuration.
    That is a mistake in kube-scheduler, and kubedev reproduces it.
    """
    return invalid(
        path, name, f'was invalid in version "v1" (KubeSchedulerConfiguration is version "{VERSION}")'
    )


def validate_common_queue_sort(profiles: Sequence[Values]) -> Iterator[Any]:
    """Check that all profiles sort the queue the same way, because they share it. Go: `validateCommonQueueSort`."""
    first_queue_sort = profiles[0]["plugins"]["queueSort"]
    enabled = first_queue_sort.get("enabled", [])
    if len(enabled) > 1:
        path = "profiles[0].plugins.queueSort.Enabled"
        yield invalid(path, len(enabled), "only one queue sort plugin can be enabled")
    name = enabled[0]["name"] if enabled else ""
    args = args_of(profiles[0], name) if name else None
    for i, profile in enumerate(profiles[1:], 1):
        current = profile["plugins"]["queueSort"]
        if current != first_queue_sort:
            detail = f"Invalid value: {format_plugin_set(current)}: {QUEUE_SORT_DIFFERS}"
            yield f"profiles[{i}].plugins.queueSort: {detail}"
        for config in profile.get("pluginConfig", ()):
            if config["name"] == name and config["args"] != args:
                detail = f"Invalid value: {format_unknown_args(config['args'])}: {QUEUE_SORT_DIFFERS}"
                yield f"profiles[{i}].pluginConfig.args: {detail}"


def args_of(profile: Values, name: str) -> Any:
    """Return the arguments in the plugin's last `pluginConfig` entry, or None if there is no such entry."""
    found = [config["args"] for config in profile.get("pluginConfig", ()) if config["name"] == name]
    return found[-1] if found else None


def format_plugin_set(plugins: Values) -> str:
    """Format a PluginSet as Go's `%#v` does."""

    def format_list(key: str) -> str:
        if key not in plugins:
            return "[]config.Plugin(nil)"
        items = (
            f"config.Plugin{{Name:{quote(plugin['name'])}, Weight:{plugin['weight']}}}"
            for plugin in plugins[key]
        )
        return f"[]config.Plugin{{{', '.join(items)}}}"

    return f"config.PluginSet{{Enabled:{format_list('enabled')}, Disabled:{format_list('disabled')}}}"


def format_unknown_args(args: Any) -> str:
    """Format an unknown plugin's arguments as Go's `%#v` does, which shows their raw JSON bytes."""
    if args is None:
        return "null"
    raw = json.dumps(args, sort_keys=True, separators=(",", ":"), ensure_ascii=False).encode()
    data = ", ".join(f"{byte:#x}" for byte in raw)
    return (
        'runtime.Unknown{TypeMeta:runtime.TypeMeta{APIVersion:"", Kind:""}, '
        f'Raw:[]uint8{{{data}}}, ContentEncoding:"", ContentType:"application/json"}}'
    )


def validate_extenders(configs: Sequence[Values]) -> Iterator[Any]:
    """Validate the extenders (scheduling webhooks), even though kubedev never calls them. Go: `validateExtenders`."""
    binders, managed = 0, set()
    for i, extender in enumerate(configs):
        path = f"extenders[{i}]"
        if extender.get("prioritizeVerb") and extender.get("weight", 0) <= 0:
            weight = extender.get("weight", 0)
            yield invalid(f"{path}.weight", weight, "must have a positive weight applied to it")
        binders += bool(extender.get("bindVerb"))
        for j, resource in enumerate(extender.get("managedResources", ())):
            item_path, name = f"{path}.managedResources[{j}].name", resource.get("name", "")
            problems = qualified_name_problems(name)
            yield from (f"{item_path}: Invalid value: {name}: {problem}" for problem in problems)
            if not problems and not is_extended_resource_name(name):
                yield invalid(item_path, name, "is an invalid extended resource name")
            if name in managed:
                yield invalid(item_path, name, "duplicate extender managed resource name")
            managed.add(name)
    if binders > 1:
        found = f"found {binders} extenders implementing bind"
        yield invalid("extenders", found, "only one extender can implement bind")
