"""Multi-Instance GPU (MIG), which divides a GPU in hardware.

A GPU has 7 compute slices and 8 memory slices. An instance takes a run of memory slices, which can only start at
certain positions. Those positions also keep the instances within the 7 compute slices.

Source: NVIDIA's MIG user guide, and `pkg/mig/config/config.go` in mig-parted.
"""

from collections.abc import Collection, Sequence
from dataclasses import dataclass, replace

from kubedev.cluster._nvidia.hardware import DEFAULT_MODEL, GPUNode, Instance, make_uuid

DISABLED, BALANCED = "all-disabled", "all-balanced"

# The compute slices, memory slices and legal starts of each profile, from the smallest to the largest.
_SHAPES = (
    (1, 1, (0, 1, 2, 3, 4, 5, 6)),
    (1, 2, (0, 2, 4, 6)),
    (2, 2, (0, 2, 4)),
    (3, 4, (0, 4)),
    (4, 4, (0,)),
    (7, 8, (0,)),
)
# The gigabytes per memory slice in a profile's name, and the usable MiB of an instance by its number of slices.
_MEMORY = {
    "A100-40GB": (5, {1: 4864, 2: 9856, 4: 19968, 8: 40192}),
    "A100-80GB": (10, {1: 9728, 2: 19968, 4: 40192, 8: 80896}),
    "H100-80GB": (10, {1: 9984, 2: 20096, 4: 40448, 8: 80994}),
}


@dataclass(frozen=True, slots=True)
class Profile:
    """A size of MIG instance. `memory` is in MiB."""

    compute_slices: int
    memory_slices: int
    starts: tuple[int, ...]
    memory: int


@dataclass(frozen=True, slots=True)
class Placement:
    """The first memory slice of each instance, or None if they don't all fit, and a sentence that says why."""

    starts: tuple[int, ...] | None
    reason: str


def profiles_of(model: str = DEFAULT_MODEL) -> dict[str, Profile]:
    """Return a GPU model's profiles by name, such as `1g.10gb`. A model without MIG has none."""
    if model not in _MEMORY:
        return {}
    gigabytes, memory = _MEMORY[model]
    return {
        f"{compute}g.{slices * gigabytes}gb": Profile(compute, slices, starts, memory[slices])
        for compute, slices, starts in _SHAPES
    }


def place_instances(
    profiles: Sequence[str], used: Collection[int] = (), model: str = DEFAULT_MODEL
) -> Placement:
    """Find a position for an instance of each profile, on a GPU whose memory slices `used` are taken.

    Raises ValueError if the model has no such profile.
    """
    known = profiles_of(model)
    if unknown := [name for name in profiles if name not in known]:
        raise ValueError(
            f"the {model} has no profile {unknown[0]!r} (profiles: {', '.join(known) or 'none'})"
        )
    wanted, taken = [known[name] for name in profiles], frozenset(used)
    needed, free = sum(profile.memory_slices for profile in wanted), len(set(range(8)) - taken)
    if needed > free:
        return Placement(None, f"There aren't enough memory slices, with {needed} needed and {free} free.")
    if (compute := sum(profile.compute_slices for profile in wanted)) > 7:
        return Placement(None, f"The instances need {compute} compute slices, and a GPU has 7.")
    starts = _search(wanted, taken)
    if starts is None:
        return Placement(None, "Enough memory slices are free, but not where these profiles may start.")
    return Placement(
        starts, "Each instance has a run of free memory slices at a position where it may start."
    )


def _search(profiles: Sequence[Profile], used: frozenset[int]) -> tuple[int, ...] | None:
    if not profiles:
        return ()
    for start in profiles[0].starts:
        slices = frozenset(range(start, start + profiles[0].memory_slices))
        if not slices & used and (rest := _search(profiles[1:], used | slices)) is not None:
            return start, *rest
    return None


def layouts_of(model: str) -> dict[str, tuple[str, ...]]:
    """Return the profiles that each value of the label `nvidia.com/mig.config` puts on every GPU."""
    profiles = profiles_of(model)
    layouts = {DISABLED: (), **{f"all-{name}": (name,) * len(p.starts) for name, p in profiles.items()}}
    if profiles:
        small, _, medium, large, *_ = profiles
        layouts[BALANCED] = (small, small, medium, large)
    return layouts


def repartition(node: GPUNode, layout: str) -> GPUNode:
    """Replace the instances on all of a node's GPUs with those of a layout from `layouts_of`."""
    names, profiles = layouts_of(node.model)[layout], profiles_of(node.model)
    starts = place_instances(names, model=node.model).starts or ()
    gpus = []
    for gpu in node.gpus:
        instances = []
        for name, start in zip(names, starts, strict=True):
            uuid = make_uuid(f"{gpu.index:x}{start}", f"{gpu.id}/{name}/{start}")
            instances.append(Instance(f"MIG-{uuid}", name, start, profiles[name].memory))
        gpus.append(replace(gpu, instances=tuple(instances)))
    return replace(node, gpus=tuple(gpus), layout=layout)
