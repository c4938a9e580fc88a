"""Helpers that the score plugins share.

A plugin gives each node a raw score. If the plugin has a `normalize` method, that method scales the scores to
the range 0 to 100. The scheduler then multiplies each score by the plugin's weight and adds up the results.
"""

import math
from collections.abc import Mapping
from typing import Any, NamedTuple

__all__ = [
    "DEFAULT_WEIGHTS",
    "MAX_NODE_SCORE",
    "NO_SCORE",
    "Score",
    "default_normalize",
    "quotient",
    "round_half_away",
]

MAX_NODE_SCORE = 100

DEFAULT_WEIGHTS: Mapping[str, int] = {
    "TaintToleration": 3,
    "NodeAffinity": 2,
    "NodeResourcesFit": 1,
    "PodTopologySpread": 2,
    "InterPodAffinity": 2,
    "NodeResourcesBalancedAllocation": 1,
    "ImageLocality": 1,
}
"""The weights of the default profile. Go: `pkg/scheduler/apis/config/v1/default_plugins.go`."""


class Score(NamedTuple):
    """One plugin's score for one node. `why` holds the data that the score was computed from.

    Each plugin documents what it puts in `why`.

    This is a named tuple for speed, because a cycle creates one for every node and plugin.
    """

    value: int
    why: tuple[Any, ...] = ()


NO_SCORE = Score(0)


def default_normalize(scores: Mapping[str, int], reverse: bool = False) -> dict[str, int]:
    """Scale the scores so that the highest becomes 100. With `reverse`, subtract each result from 100.

    Go: `pkg/scheduler/framework/plugins/helper/normalize_score.go: DefaultNormalizeScore`.
    """
    highest = max(scores.values(), default=0)
    if highest <= 0:
        return {node: MAX_NODE_SCORE if reverse else score for node, score in scores.items()}
    scaled = {node: quotient(MAX_NODE_SCORE * score, highest) for node, score in scores.items()}
    return {node: MAX_NODE_SCORE - score for node, score in scaled.items()} if reverse else scaled


def quotient(dividend: int, divisor: int) -> int:
    """Divide two integers and round toward zero, as Go does. Python's `//` rounds down instead."""
    whole = abs(dividend) // abs(divisor)
    return whole if (dividend < 0) == (divisor < 0) else -whole


def round_half_away(number: float) -> int:
    """Round halves away from zero, like Go's `math.Round`. Python's `round` picks the even neighbor instead."""
    whole = math.floor(abs(number))
    return int(math.copysign(whole + (abs(number) - whole >= 0.5), number))
