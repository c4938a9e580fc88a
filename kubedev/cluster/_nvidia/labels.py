"""The node labels that GPU Feature Discovery (GFD) sets. It shares the plugin's config file.

Go: `internal/lm/resource.go`, `mig-strategy.go`.
"""

from collections import Counter

from kubedev.cluster._nvidia.config import PluginConfig
from kubedev.cluster._nvidia.hardware import CUDA_VERSION, DRIVER_VERSION, MODELS, GPUNode
from kubedev.cluster._nvidia.mig import profiles_of
from kubedev.cluster._nvidia.plugin import RESOURCE, single_strategy_problem


def gpu_labels(node: GPUNode, config: PluginConfig) -> dict[str, str]:
    """Return the labels that describe a node's GPUs under these settings."""
    if not node.gpus:
        return {}
    model, profiles = MODELS[node.model], profiles_of(node.model)
    product = model.name.replace(" ", "-")
    labels: dict[str, object] = {
        f"{RESOURCE}.present": "true",
        f"{RESOURCE}.family": model.family,
        f"{RESOURCE}.compute.major": model.compute_capability[0],
        f"{RESOURCE}.compute.minor": model.compute_capability[1],
        "nvidia.com/cuda.driver-version.full": DRIVER_VERSION,
        "nvidia.com/cuda.runtime-version.full": CUDA_VERSION,
        "nvidia.com/mig.capable": str(bool(profiles)).lower(),
    }

    def describe(resource: str, name: str, count: int, memory: int) -> None:
        replicas = config.replicas.get(resource, 1) if count else 0
        shared = replicas > 1
        labels[f"{resource}.product"] = f"{name}-SHARED" if shared and not config.rename_by_default else name
        labels[f"{resource}.count"] = count
        labels[f"{resource}.memory"] = memory
        labels[f"{resource}.replicas"] = replicas
        labels[f"{resource}.sharing-strategy"] = "time-slicing" if shared else "none"

    describe(RESOURCE, product, len(node.gpus), model.memory)
    if config.mig_strategy != "none":
        labels["nvidia.com/mig.strategy"] = config.mig_strategy
        for profile, count in Counter(part.profile for gpu in node.gpus for part in gpu.instances).items():
            resource = RESOURCE if config.mig_strategy == "single" else f"nvidia.com/mig-{profile}"
            describe(resource, f"{product}-MIG-{profile}", count, profiles[profile].memory)
    if config.mig_strategy == "single" and single_strategy_problem(node.gpus):
        describe(RESOURCE, f"{product}-MIG-INVALID", 0, 0)
    return {key: str(value) for key, value in labels.items()}
