"""The scheduler configurations that lab 10 compares, and the solution to its exercise `gpu_score`."""

import json
from collections.abc import Sequence
from functools import cache

from kubedev.api.objects import Pod
from kubedev.core.node_info import NodeInfo
from kubedev.course.pod_manifest import GPU
from kubedev.scheduler.configuration.custom_plugins import custom_plugin_registry
from kubedev.scheduler.configuration.loading import load_configuration
from kubedev.scheduler.framework import Framework
from kubedev.views.diagrams.scheduling.placement import count_requested_devices

__all__ = [
    "STRATEGIES",
    "PackGPUs",
    "gpu_score",
    "load_profile",
    "profile_with_pack_gpus",
    "scheduler_config",
]

STRATEGIES = {
    "Default": ("LeastAllocated", ("cpu", "memory")),
    "MostAllocated by GPUs": ("MostAllocated", (GPU,)),
}
"""Maps the label that students see to a pair: the type of scoring strategy, and the resources to score."""


def gpu_score(request: int, requested: int, allocatable: int) -> int:
    """Return how full the node's GPUs would be with the pod, from 0 to 100."""
    if request == 0:
        return 0
    return (requested + request) * 100 // allocatable


class PackGPUs:
    """The finished version of the score plugin that the student builds."""

    def score(self, _state: None, pod: Pod, node_info: NodeInfo) -> int:
        """Score one node."""
        return gpu_score(
            count_requested_devices(pod, GPU), node_info.requested.get(GPU), node_info.allocatable.get(GPU)
        )


def _config_with_profile(settings: object) -> str:
    """Return a KubeSchedulerConfiguration that has one profile with these settings."""
    header = {"apiVersion": "kubescheduler.config.k8s.io/v1", "kind": "KubeSchedulerConfiguration"}
    return json.dumps({**header, "profiles": [settings]})


def _scoring_settings(strategy: str, resources: Sequence[str]) -> dict[str, object]:
    scoring = {"type": strategy, "resources": [{"name": name, "weight": 1} for name in resources]}
    return {"pluginConfig": [{"name": "NodeResourcesFit", "args": {"scoringStrategy": scoring}}]}


def scheduler_config(strategy: str, resources: Sequence[str]) -> str:
    """Return a KubeSchedulerConfiguration with this scoring strategy for NodeResourcesFit."""
    return _config_with_profile(_scoring_settings(strategy, resources))


def _strategy_config(name: str) -> str:
    """Return the configuration for one of `STRATEGIES`. Packing gets the same plugin weight as in the notebook."""
    strategy, resources = STRATEGIES[name]
    profile = _scoring_settings(strategy, resources)
    if strategy == "MostAllocated":
        profile["plugins"] = {"score": {"enabled": [{"name": "NodeResourcesFit", "weight": 30}]}}
    return _config_with_profile(profile)


@cache
def load_profile(name: str) -> Framework:
    """Return the scheduler profile for one of `STRATEGIES`."""
    return load_configuration(_strategy_config(name)).profiles[0]


def profile_with_pack_gpus(weight: int) -> Framework:
    """Return the default scheduler profile, with the PackGPUs score plugin added at this weight."""
    text = _config_with_profile({"plugins": {"score": {"enabled": [{"name": "PackGPUs", "weight": weight}]}}})
    return load_configuration(text, custom_plugin_registry(PackGPUs)).profiles[0]
