"""A scenario, which is a cluster with a problem for the student to fix."""

from collections.abc import Callable, Sequence
from dataclasses import dataclass
from typing import Any

from kubedev.lab.teaching.result import CheckResult
from kubedev.views.drawing import Diagram

__all__ = ["Goal", "Scenario"]

_LOOK_AROUND = (
    "Compare each goal that isn't met with what `%kubectl get all -A` shows. If a pod isn't running, "
    "`%kubectl describe pod NAME` says why."
)


def holds(test: Callable[[Any], object], cluster: Any) -> bool:
    """Test a cluster. The result is false if the test looks up something that the student has deleted."""
    try:
        return bool(test(cluster))
    except (LookupError, StopIteration, ValueError):
        return False


@dataclass(frozen=True)
class Goal:
    """A condition that the fixed cluster must meet. `sentence` describes it, and `test` checks it.

    The student sees the `hint` of the first unmet goal that has one, followed by the scenario's general hints.
    A `final` goal is met at the start, and the check says to start over while it's broken. Its `hint` says why.
    """

    sentence: str
    test: Callable[[Any], object]
    hint: str = ""
    final: bool = False

    def is_met(self, cluster: Any) -> bool:
        """Test the cluster. If the test looks up something that the student has deleted, the goal isn't met."""
        return holds(self.test, cluster)


class _FaultHint(str):
    """A hint that is only shown while the cluster meets all of its `conditions`."""

    conditions: tuple[Callable[[Any], object], ...]


def _conditions_of(hint: str) -> tuple[Callable[[Any], object], ...]:
    return hint.conditions if isinstance(hint, _FaultHint) else ()


def hints_while(is_there: Callable[[Any], object], *texts: str) -> list[str]:
    """Return hints about a fault, which are only shown while `is_there(cluster)` is true.

    They are left out if `is_there` looks up something that the student has deleted. Calls can be nested.
    """
    hints: list[str] = []
    for text in texts:
        hint = _FaultHint(text)
        hint.conditions = (is_there, *_conditions_of(text))
        hints.append(hint)
    return hints


def hints_until(is_repaired: Callable[[Any], object], *texts: str) -> list[str]:
    """Return hints about one of a scenario's faults, which are left out once `is_repaired(cluster)` is true."""
    return hints_while(lambda cluster: not holds(is_repaired, cluster), *texts)


def _is_terminating(cluster: Any, name: str) -> bool:
    pods = cluster.state.store.pods.values()
    return any(pod.name == name and pod.deletion_timestamp is not None for pod in pods)


def _find_missing(cluster: Any, objects: Sequence[str]) -> str:
    """Return a sentence for each object, such as "Pod trainer", that the cluster doesn't have."""
    sentences = []
    for kind, name in map(str.split, objects):
        store = cluster.state.store
        # The student may have replaced a pod with a workload of the same name, or the other way around.
        pods = [pod for pod in store.pods.values() if pod.deletion_timestamp is None]
        existing = {
            "ConfigMap": store.config_maps.values(),
            "DeviceClass": store.device_classes.values(),
            "Node": store.nodes.values(),
            "ResourceClaim": store.resource_claims.values(),
            "RuntimeClass": store.runtime_classes.values(),
        }.get(kind, [*pods, *store.workloads.values()])
        if not any(each.name == name for each in existing):
            fate = "Terminating" if kind == "Pod" and _is_terminating(cluster, name) else "gone"
            sentences.append(f"The {kind.lower() if kind in ('Pod', 'Node') else kind} `{name}` is {fate}.")
    return " ".join(sentences)


@dataclass(frozen=True, kw_only=True)
class Scenario:
    """A broken cluster and the goals for fixing it.

    `start` creates the cluster, and `solution` fixes it. `mistakes` are wrong fixes, and the course's tests check that
    none of them meets every goal. `after_pass(cluster)` returns a diagram or text to show once the cluster is fixed.

    `needs` and `replaceable` list objects that the fixed cluster must have, such as "Deployment trainer". The notebook
    has a manifest for the replaceable ones, and deleting one of the others is a dead end. `dead_end(cluster)` describes
    any other state that the student can't get out of, and otherwise returns "".
    """

    start: Callable[[], Any]
    goals: Sequence[Goal]
    hints: Sequence[str]
    solution: Callable[[Any], object]
    mistakes: Sequence[Callable[[Any], object]] = ()
    after_pass: Callable[[Any], Diagram | str] | None = None
    needs: Sequence[str] = ()
    replaceable: Sequence[str] = ()
    dead_end: Callable[[Any], str] | None = None

    def progress(self, cluster: Any) -> list[bool]:
        """Return whether each goal is met."""
        return [goal.is_met(cluster) for goal in self.goals]

    def grade(self, cluster: Any, at_start: Sequence[bool]) -> CheckResult:
        """Check a cluster against the goals. The result doesn't include the solution.

        `at_start` is what `progress` returned when the cluster was created. If exactly the same goals are met now, the
        exercise counts as unfinished instead of failed. A dead end is the result's message and its only hint.
        """
        met = self.progress(cluster)
        goals = [(goal.sentence, done) for goal, done in zip(self.goals, met, strict=True)]
        if all(met):
            return CheckResult(status="passed", title="You solved it", goals=goals)
        unmet = [goal for goal, done in zip(self.goals, met, strict=True) if not done]
        if reason := self._find_dead_end(cluster, unmet):
            message = f"{reason} {self._how_to_start_over(cluster)}"
            return CheckResult(
                status="failed",
                title="It's best to start over",
                message=message,
                goals=goals,
                hints=[message],
            )
        return CheckResult(
            status="unfinished" if met == list(at_start) else "failed",
            title="Not solved yet",
            message="Change the cluster, and then run this check again.",
            goals=goals,
            hints=self._find_hints(cluster, unmet),
        )

    def _find_dead_end(self, cluster: Any, unmet: Sequence[Goal]) -> str:
        if gone := _find_missing(cluster, self.needs):
            return gone
        for goal in unmet:
            if goal.final:
                return goal.hint or f"One of your changes broke this goal: {goal.sentence}"
        return self.dead_end(cluster) if self.dead_end else ""

    def _how_to_start_over(self, cluster: Any) -> str:
        return "To start over, rerun the cell that creates this cluster."

    def _find_hints(self, cluster: Any, unmet: Sequence[Goal]) -> list[str]:
        if gone := _find_missing(cluster, self.replaceable):
            steps = [
                f"run `%kubectl delete pod {name} --force` to free its name, and then"
                for kind, name in map(str.split, self.replaceable)
                if kind == "Pod" and _is_terminating(cluster, name)
            ]
            steps.append("run the exercise's cell that has the manifest.")
            first = [f"{gone} To create it again, {' '.join(steps)}"]
        else:
            first = [goal.hint for goal in unmet if goal.hint][:1]
        others = [
            str(hint) for hint in self.hints if all(holds(test, cluster) for test in _conditions_of(hint))
        ]
        return [*first, *others] or [_LOOK_AROUND]
