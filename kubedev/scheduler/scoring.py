"""Score the nodes that passed filtering, keeping each plugin's contribution to the total.

Go source: `pkg/scheduler/schedule_one.go: prioritizeNodes, selectHost` and `framework/runtime/framework.go:
RunScorePlugins`.
"""

from collections.abc import Callable, Iterable, Mapping, Sequence
from dataclasses import dataclass, field
from typing import Any

from kubedev._errors import KubedevError
from kubedev.api.objects import Pod
from kubedev.core.node_info import NodeInfo
from kubedev.scheduler.context import Context
from kubedev.scheduler.framework import Framework
from kubedev.scheduler.score_helpers import MAX_NODE_SCORE, Score
from kubedev.scheduler.status import Status

__all__ = ["PluginScores", "ScoreError", "Scores", "prioritize_nodes"]


WORKS_WITHOUT_PRE_SCORE = frozenset(
    {"ImageLocality", "NodeAffinity", "NodeResourcesBalancedAllocation", "NodeResourcesFit"}
)
"""Score plugins that still work if their PreScore is disabled. In Go, ImageLocality has no PreScore at all."""


PreScoreRunner = Callable[[Any, Pod, Sequence[NodeInfo], Context], tuple[Any, Status]]


class ScoreError(KubedevError, ValueError):
    """Raised when a score plugin fails. The pod isn't scheduled in this cycle, even though some nodes fit."""


@dataclass(frozen=True, slots=True)
class PluginScores:
    """One plugin's weight, and the scores that it gave, by node name.

    `raw` has the plugin's original scores. `normalized` has the same scores on a scale from 0 to 100.
    """

    plugin: str
    weight: int
    raw: Mapping[str, Score]
    normalized: Mapping[str, int]

    def weighted(self, node_name: str) -> int:
        """Return this plugin's contribution to a node's total score."""
        return self.weight * self.normalized[node_name]


@dataclass(frozen=True, slots=True)
class Scores:
    """Each node's total score, and the scores by plugin. `skipped` lists plugins that don't apply to the pod."""

    totals: Mapping[str, int]
    plugins: Sequence[PluginScores] = ()
    skipped: tuple[str, ...] = field(default=())

    def best(self) -> tuple[str, ...]:
        """Return the sorted names of the nodes with the highest total. Kubernetes picks one of them at random."""
        highest = max(self.totals.values())
        return tuple(sorted(name for name, total in self.totals.items() if total == highest))


def prioritize_nodes(framework: Framework, pod: Pod, nodes: Sequence[NodeInfo], context: Context) -> Scores:
    """Score the nodes that fit. If there are no score plugins, every node scores 1.

    Raises ScoreError if a plugin fails. Go: `prioritizeNodes`.
    """
    scorers = framework.at("score")
    if not scorers:
        return Scores({info.name: 1 for info in nodes})
    states, skipped = pre_score(framework, pod, nodes, context)
    named_nodes = [(info.name, info) for info in nodes]
    plugins = tuple(
        score_with(plugin, framework.weights.get(plugin.name, 1), states.get(plugin.name), pod, named_nodes)
        for plugin in scorers
        if plugin.name not in skipped
    )
    totals = {name: 0 for name, _ in named_nodes}
    for scores in plugins:
        for name, value in scores.normalized.items():
            totals[name] += value * scores.weight
    return Scores(totals, plugins, skipped)


def pre_score(
    framework: Framework,
    pod: Pod,
    nodes: Sequence[NodeInfo],
    context: Context,
    ask: PreScoreRunner = lambda plugin, pod, nodes, context: plugin.pre_score(pod, nodes, context),
) -> tuple[dict[str, Any], tuple[str, ...]]:
    """Run each plugin's PreScore step, in which it prepares the data that it needs to score nodes.

    Return that data by plugin name, and the names of the plugins to skip. `ask` is the function that calls one plugin.
    The NumPy implementation in `scheduler.vectorized` passes its own.

    Go: `RunPreScorePlugins`.
    """
    states: dict[str, Any] = {}
    skipped: list[str] = []
    pre_scorers = framework.at("pre_score")
    if framework.order:
        for plugin in framework.at("score"):
            if hasattr(plugin, "pre_score") and plugin not in pre_scorers:
                if plugin.name not in WORKS_WITHOUT_PRE_SCORE:
                    text = f'reading "PreScore{plugin.name}" from cycleState: not found'
                    raise ScoreError(f'running Score plugins: plugin "{plugin.name}" failed with: {text}')
                pre_scorers = (*pre_scorers, plugin)
    for plugin in pre_scorers:
        states[plugin.name], status = ask(plugin, pod, nodes, context)
        if status.is_skip:
            skipped.append(plugin.name)
        elif not status.is_success:
            raise ScoreError(f'running PreScore plugin "{plugin.name}": {status.message}')
    return states, tuple(skipped)


def score_with(
    plugin: Any, weight: int, state: Any, pod: Pod, named_nodes: Sequence[tuple[str, NodeInfo]]
) -> PluginScores:
    """Score all nodes with one plugin, and normalize the scores. Go: `RunScorePlugins`."""
    score = plugin.score
    raw: dict[str, Score] = {name: score(state, pod, info) for name, info in named_nodes}
    normalized: Mapping[str, int] = {name: result.value for name, result in raw.items()}
    if hasattr(plugin, "normalize"):
        normalized = plugin.normalize(state, normalized)
    check_range(plugin.name, normalized.values())
    return PluginScores(plugin.name, weight, raw, normalized)


def check_range(plugin: str, normalized: Iterable[int]) -> None:
    """Raise ScoreError if a normalized score is outside the range 0 to 100."""
    for value in normalized:
        if not 0 <= value <= MAX_NODE_SCORE:
            # This message is Kubernetes' own, including the missing "be".
            raise ScoreError(
                f'applying score defaultWeights on Score plugins: plugin "{plugin}" returns an invalid score '
                f"{value}, it should in the range of [0, {MAX_NODE_SCORE}] after normalizing"
            )
