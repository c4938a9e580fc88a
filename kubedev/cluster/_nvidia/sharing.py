"""Time-slicing, in which the plugin lists each GPU several times, as the replicas `ID::0`, `ID::1` and so on.

Go: `internal/rm/allocate.go: greedyAlloc`.
"""

from collections import Counter
from collections.abc import Collection, Mapping, Sequence
from dataclasses import dataclass

from kubedev.cluster._nvidia.hardware import without_replica


@dataclass(frozen=True, slots=True)
class ReplicaStep:
    """One chosen replica. `in_use` counts each GPU's replicas that were taken before this choice."""

    chosen: str
    in_use: Mapping[str, int]
    reason: str


@dataclass(frozen=True, slots=True)
class ReplicaChoice:
    """The chosen replicas in order, and the step that chose each."""

    ids: tuple[str, ...]
    steps: tuple[ReplicaStep, ...]

    @property
    def gpus(self) -> tuple[str, ...]:
        """The GPUs behind the replicas. Two replicas of one GPU give a container one GPU."""
        return tuple(dict.fromkeys(map(without_replica, self.ids)))


def pick_replicas(
    all_ids: Sequence[str], free_ids: Collection[str], needed: int, packed: bool = False
) -> ReplicaChoice:
    """Choose replicas one at a time, each from the GPU with the fewest in use, or with the most if `packed` is true.

    A tie goes to the GPU that this request has used least, and then to the one that is listed first. NVIDIA's plugin
    leaves that last choice to chance. Raises ValueError if too few replicas are free.
    """
    free = set(free_ids)
    left = [each for each in all_ids if each in free]
    if len(left) < needed:
        raise ValueError("not enough available devices to satisfy allocation")
    in_use = dict.fromkeys(map(without_replica, all_ids), 0)
    in_use.update(Counter(without_replica(each) for each in all_ids if each not in free))
    taken_now, steps = Counter[str](), []
    sign, extreme = (-1, "most") if packed else (1, "fewest")
    for _ in range(needed):
        ranks = {gpu: (sign * in_use[gpu], taken_now[gpu]) for gpu in map(without_replica, left)}
        best, *others = sorted(ranks, key=ranks.__getitem__)
        if not others:
            reason = "This is the only GPU with a free replica."
        elif ranks[best] == ranks[others[0]]:
            reason = "Several GPUs are tied, and this one is listed first."
        elif in_use[best] == in_use[others[0]]:
            reason = "Several GPUs are tied, and this request has used this one least."
        else:
            reason = f"This GPU has the {extreme} replicas in use."
        chosen = next(each for each in left if without_replica(each) == best)
        steps.append(ReplicaStep(chosen, dict(in_use), reason))
        left.remove(chosen)
        in_use[best] += 1
        taken_now[best] += 1
    return ReplicaChoice(tuple(step.chosen for step in steps), tuple(steps))
