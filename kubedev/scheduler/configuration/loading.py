"""Load a configuration file in the same way as kube-scheduler.

    configuration = load_configuration(Path("scheduler.yaml").read_text("utf-8"))
    configuration.profiles[0].at("filter")

Go source: `cmd/kube-scheduler/app/server.go: Setup`.
"""

from collections.abc import Callable, Collection, Mapping
from copy import deepcopy
from dataclasses import dataclass, field
from typing import Any

from kubedev.api.parsing._invisible import invisible_character_hint
from kubedev.scheduler.configuration.decoding import decode, decode_document
from kubedev.scheduler.configuration.defaults import with_defaults
from kubedev.scheduler.configuration.errors import ConfigurationError
from kubedev.scheduler.configuration.profiles import make_profiles
from kubedev.scheduler.configuration.registry import Registry, in_tree_registry
from kubedev.scheduler.configuration.schema import KIND, VERSION, serialize
from kubedev.scheduler.configuration.validation import validate
from kubedev.scheduler.framework import Framework
from kubedev.scheduler.queue.queue_state import Durations

__all__ = ["CONFIGURATION", "Configuration", "configuration_reader", "load_configuration"]

CONFIGURATION = (VERSION, KIND)
"""The apiVersion and kind of a configuration file."""


@dataclass(frozen=True, slots=True)
class Configuration:
    """A valid scheduler configuration. `values` has the file's fields as a dictionary, with the defaults filled in."""

    values: Mapping[str, Any] = field(repr=False)
    profiles: tuple[Framework, ...] = ()

    @property
    def durations(self) -> Durations:
        """How long pods wait in the scheduling queue. Only the backoff times come from the configuration."""
        initial, longest = self.values["podInitialBackoffSeconds"], self.values["podMaxBackoffSeconds"]
        return Durations(initial, longest)


def load_configuration(
    text: str, out_of_tree: Registry | None = None, gates: Collection[str] = ()
) -> Configuration:
    """Decode and validate a configuration file, fill in its defaults, and build its profiles.

    `out_of_tree` has custom plugins to add to the built-in ones. `gates` are the feature gates that are enabled in
    addition to v1.32's defaults.

    Raises ConfigurationError, with kube-scheduler's own message, if kube-scheduler would reject the file.
    """

    def read(text: str) -> Configuration:
        return _configuration(decode(text), out_of_tree, gates)

    try:
        return read(text)
    except ConfigurationError as error:
        if hint := invisible_character_hint(text, read):
            error.args = (f"{error}\n  {hint}",)
        raise


def configuration_reader(
    out_of_tree: Registry | None = None, gates: Collection[str] = ()
) -> Callable[[Mapping[str, Any]], Configuration]:
    """Return a function that `kubedev.api.manifests.load` can use to parse KubeSchedulerConfiguration documents."""
    return lambda document: _configuration(decode_document(document), out_of_tree, gates)


def _with_extender_resources(values: dict[str, Any]) -> dict[str, Any]:
    """Make NodeResourcesFit ignore the resources that an extender (a scheduling webhook) checks.

    Go: `buildExtenders`.
    """
    managed = (
        resource
        for extender in values.get("extenders", ())
        for resource in extender.get("managedResources", ())
    )
    ignored = [resource["name"] for resource in managed if resource.get("ignoredByScheduler")]
    if not ignored:
        return values
    values = deepcopy(values)
    for profile in values["profiles"]:
        for config in profile.get("pluginConfig", ()):
            if config["name"] == "NodeResourcesFit":
                config["args"]["ignoredResources"] = ignored  # Kubernetes replaces the profile's own list.
    return values


def _configuration(
    decoded: dict[str, Any], out_of_tree: Registry | None, gates: Collection[str]
) -> Configuration:
    values = with_defaults(decoded, gates)
    if problems := validate(values):
        raise ConfigurationError("validate", problems)
    profiles = make_profiles(
        _with_extender_resources(values), {**in_tree_registry(gates), **(out_of_tree or {})}
    )
    return Configuration(serialize(values, KIND), profiles)
