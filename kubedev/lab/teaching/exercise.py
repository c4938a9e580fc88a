"""An exercise: a function for the student to write, and the cases that it is tested on."""

import inspect
from collections import Counter, defaultdict
from collections.abc import Callable, Hashable, Mapping, Sequence, Set
from copy import deepcopy
from dataclasses import dataclass
from functools import cached_property
from random import Random
from typing import Any

from kubedev.views.drawing import Diagram

__all__ = ["Case", "Exercise", "Mistake"]

Case = Mapping[str, Any]
"""The arguments of one call, by parameter name."""

_TRIES_PER_CASE = 20
"""Random cases can repeat, so we make up to this many attempts for each distinct case that we need."""


@dataclass(frozen=True)
class Mistake:
    """A likely wrong answer, and the hint for a student whose function behaves the same way."""

    function: Callable[..., Any]
    hint: str


@dataclass(frozen=True, kw_only=True)
class Exercise:
    """A function for the student to write.

    `labs/docs/writing-a-lab.md` has examples. A case is a dict with the arguments of one call.

    Attributes:
        solution: The answer that students can reveal.
        reference: A function that gets the correct result from the simulator. It has the same parameters as `solution`.
        hints: The hints, in the order in which they are offered.
        mistakes: Likely wrong answers, each with its own hint.
        random_case: Generates a case.
        examples: Cases that are always tested.
        count: The number of cases to test.
        ordered: Whether the order of the items in a result matters.
        judge: For exercises with several correct results. `judge(case, result)` returns None to accept a result, or a
            sentence that says what is wrong with the result.
        judge_note: If `judge` is set, the feedback on a failing case shows this sentence next to the expected result.
        describe: `describe(case, result)` explains a result in a sentence.
        diagram: `diagram(case, expected, actual)` draws a failing case.
        sort_key: Orders the cases so that simpler ones come first. The default is the length of a case's repr.
        may_mutate: Whether the student's function may change its arguments.
        after_pass: `after_pass(function)` returns a diagram or text that shows the student's function at work.
    """

    solution: Callable[..., Any]
    reference: Callable[..., Any]
    hints: Sequence[str]
    mistakes: Sequence[Mistake] = ()
    random_case: Callable[[Random], Case] | None = None
    examples: Sequence[Case] = ()
    count: int = 60
    ordered: bool = True
    judge: Callable[[Any, Any], str | None] | None = None
    judge_note: str = "Other answers may also be correct."
    describe: Callable[[Any, Any], str] | None = None
    diagram: Callable[[Any, Any, Any], Diagram] | None = None
    sort_key: Callable[[Any], Any] | None = None
    may_mutate: bool = False
    after_pass: Callable[[Any], Diagram | str] | None = None

    @cached_property
    def parameters(self) -> tuple[str, ...]:
        """The names of the function's parameters."""
        return tuple(inspect.signature(self.solution).parameters)

    @cached_property
    def cases(self) -> list[tuple[Case, Any]]:
        """The distinct cases with the simulator's result for each, smallest first. They are the same on every run."""
        cases_by_repr = {repr(case): case for case in map(self._in_parameter_order, self.examples)}
        random = Random(0)
        for _ in range(self.count * _TRIES_PER_CASE):
            if self.random_case is None or len(cases_by_repr) >= self.count:
                break
            case = self._in_parameter_order(self.random_case(random))
            cases_by_repr.setdefault(repr(case), case)
        if not cases_by_repr:
            raise ValueError("an exercise needs `examples` or `random_case`")
        cases = sorted(cases_by_repr.values(), key=self.sort_key or (lambda case: len(repr(case))))
        return [(case, self.reference(*deepcopy(list(case.values())))) for case in cases]

    def results_equal(self, first: Any, second: Any) -> bool:
        """Return whether two results are equal.

        A list equals a tuple with the same items. If the exercise has `ordered=False`, the order of the items is
        ignored. Where `first` has a set, `second` may have a list or a tuple without duplicates.
        """
        second = _with_sets_like(first, second)
        if not self.ordered and self.describe_type(first) == self.describe_type(second) == "a list or a set":
            return Counter(map(_comparable, first)) == Counter(map(_comparable, second))
        return _comparable(first) == _comparable(second)

    def describe_type(self, value: Any) -> str:
        """Describe a result's type. Types that are interchangeable in this exercise get the same description."""
        if value is None:
            return "`None`"
        if not self.ordered and isinstance(value, list | tuple | Set):
            return "a list or a set"
        kinds: tuple[tuple[Any, str], ...] = (
            (bool, "`True` or `False`"),
            (int | float, "a number"),
            (str, "a string"),
            (list | tuple, "a list or a tuple"),
            (Set, "a set"),
            (Mapping, "a dict"),
        )
        other = f"an object of type `{type(value).__name__}`"
        return next((name for types, name in kinds if isinstance(value, types)), other)

    def _in_parameter_order(self, case: Case) -> Case:
        if set(case) != set(self.parameters):
            raise ValueError(
                f"a case must have the solution's parameters {self.parameters}, got {tuple(case)}"
            )
        return {name: case[name] for name in self.parameters}


def _with_sets_like(model: Any, value: Any) -> Any:
    """Return a copy of `value` that has a set wherever `model` has one and `value` has something equivalent."""
    if isinstance(model, Mapping) and isinstance(value, Mapping):
        items = dict(value)
        if isinstance(value, defaultdict) and value.default_factory in (set, list):
            items = {key: set() for key in model if model[key] == set()} | items
        return {key: _with_sets_like(model.get(key), item) for key, item in items.items()}
    if isinstance(model, Set) and isinstance(value, list | tuple):
        members = set(map(_comparable, value))
        return members if len(members) == len(value) else value
    if isinstance(model, list | tuple) and model and isinstance(value, list | tuple):
        return [_with_sets_like(model[min(i, len(model) - 1)], item) for i, item in enumerate(value)]
    return value


def _comparable(value: Any) -> Hashable:
    if isinstance(value, list | tuple):
        return tuple(map(_comparable, value))
    if isinstance(value, Set):
        return frozenset(map(_comparable, value))
    if isinstance(value, Mapping):
        return dict, frozenset((_comparable(key), _comparable(item)) for key, item in value.items())
    return value if isinstance(value, Hashable) else (type(value).__name__, repr(value))
