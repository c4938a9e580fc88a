"""Load the configuration of a cluster's scheduler, including any custom plugins."""

from collections.abc import Collection, Iterable, Iterator, Sequence
from pathlib import Path

from kubedev.api.manifests import Reader
from kubedev.api.objects import Pod
from kubedev.api.switches import CLAIMS_GATE
from kubedev.cluster import events as e
from kubedev.kubectl._missing_parts import scheduler_notes
from kubedev.lab.run.apply_manifest import read_text
from kubedev.scheduler.configuration.custom_plugins import custom_plugin_registry
from kubedev.scheduler.configuration.loading import (
    CONFIGURATION,
    Configuration,
    configuration_reader,
    load_configuration,
)

__all__ = ["SchedulerConfigLoader"]


class SchedulerConfigLoader:
    """A loader of scheduler configurations.

    `classes` are the custom plugins that a configuration may use in addition to the built-in ones, and `gates` are the
    enabled feature gates. Raises ValueError if one of the classes isn't a valid plugin.
    """

    def __init__(self, classes: Sequence[type] = (), gates: Collection[str] = ()) -> None:
        self._registry = custom_plugin_registry(*classes)
        self._gates = gates

    @property
    def readers(self) -> dict[tuple[str, str], Reader]:
        """Maps KubeSchedulerConfiguration's (API version, kind) to the function that parses such documents."""
        return {CONFIGURATION: configuration_reader(self._registry, self._gates)}

    def initial_events(self, file: str | Path | None) -> list[e.Event]:
        """Return the events that configure a new cluster's scheduler. `file` is a path or YAML text.

        If `file` is None, the scheduler uses the default profile. The custom plugins are added to it, and so are any
        plugins that a feature gate turns on. Each of them runs at every extension point that it implements.

        Raises ConfigurationError for an invalid configuration, and ManifestError if the file can't be read.
        """
        if file is not None:
            text, _ = read_text(file)
            return [configuration_event(load_configuration(text, self._registry, self._gates))]
        if not (self._registry or CLAIMS_GATE in self._gates):
            return []
        enabled = [{"name": name} for name in self._registry]
        version, kind = CONFIGURATION
        profiles = [{"plugins": {"multiPoint": {"enabled": enabled}}}]
        document = {"apiVersion": version, "kind": kind, "profiles": profiles}
        return [configuration_event(configuration_reader(self._registry, self._gates)(document))]


def configuration_event(configuration: Configuration) -> e.SchedulerConfigured:
    """Return the event that restarts the scheduler with a configuration."""
    return e.SchedulerConfigured(configuration.profiles, configuration.durations)


def unhandled_pod_notes(pods: Iterable[Pod], profiles: Sequence[str]) -> Iterator[str]:
    """Yield a note for each unbound pod whose schedulerName matches no profile. Such a pod is never scheduled."""
    for pod in pods:
        yield from scheduler_notes(f"Pod {pod.name}", pod, profiles)
