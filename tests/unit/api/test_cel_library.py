"""Regular expressions, optionals, and string and list functions give the same results as in Kubernetes."""

import re

import pytest
from hypothesis import given
from hypothesis import strategies as st

from kubedev.api.cel import (
    CompileError,
    EvaluationError,
    LimitError,
    UnmodeledError,
    compile_selector,
    view_of,
)
from kubedev.api.cel.regex import search
from kubedev.api.field_reader import Fields
from kubedev.api.types.resource_slices import BasicDevice
from tests.support.cel_cases import DEVICE, DRIVER, FALSE, REJECTED, RUNTIME_ERRORS, TRUE, UNMODELED, expand


def matches(expression):
    return compile_selector(expand(expression)).matches(view_of(DRIVER, BasicDevice.read(Fields(DEVICE))))


@pytest.mark.parametrize("expression", TRUE + FALSE)
def test_expression_gives_the_same_result_as_kubernetes(expression):
    assert matches(expression) is (expression in TRUE)


@pytest.mark.parametrize(("expression", "message"), RUNTIME_ERRORS)
def test_runtime_error_has_the_kubernetes_message(expression, message):
    with pytest.raises(EvaluationError) as caught:
        matches(expression)
    assert str(caught.value) == message


@pytest.mark.parametrize(("expression", "message"), REJECTED)
def test_invalid_or_too_expensive_expression_is_rejected(expression, message):
    if "cost limit" in message:
        assert compile_selector(expand(expression)).is_too_expensive
        return
    with pytest.raises(CompileError) as caught:
        compile_selector(expand(expression))
    assert caught.value.problem == message


@pytest.mark.parametrize(
    "expression", [*dict(UNMODELED), "device.allowMultipleAllocations", "(" * 240 + "isURL('')" + ")" * 240]
)
def test_valid_cel_that_is_missing_compiles_and_is_named(expression):
    assert compile_selector(expand(expression)).unmodeled
    with pytest.raises(UnmodeledError):
        matches(expression)


def test_an_unmodeled_part_outranks_an_error_but_not_a_result():
    assert matches("isURL(G.model) || G.ecc") is True
    with pytest.raises(UnmodeledError, match="isURL"):
        matches("G.color == 'red' || isURL(G.model)")


@pytest.mark.parametrize("pattern", ["^(a+)+$", "^(a|a?)*$", "^(.*a){30}$"])
def test_patterns_that_make_other_engines_backtrack_forever(pattern):
    assert matches(f"'{'a' * 63}!'.matches('{pattern}')") is False


def test_a_huge_pattern_is_unmodeled():
    assert compile_selector(f"device.driver.matches('{'a{1000}' * 20}')").unmodeled


def test_loops_whose_cost_cannot_be_estimated_hit_the_step_limit():
    with pytest.raises(LimitError):
        matches("cel.bind(t, T + T + T, t.all(a, t.all(b, t.all(c, t.all(d, t.all(e, true))))))")


def test_comparing_lists_that_double_in_size_hits_the_step_limit():
    expression = "x40 == x40"
    for depth in range(40, 0, -1):
        expression = f"cel.bind(x{depth}, dyn([x{depth - 1}, x{depth - 1}]), {expression})"
    with pytest.raises(LimitError):
        matches(f"cel.bind(x0, 1, {expression})")


PIECES = st.builds(
    str.__add__,
    st.sampled_from(["a", "b", ".", "[ab]", "[^a]", r"\w", "(a|ab)", "(?:bc|b)"]),
    st.sampled_from(["", "", "*", "+", "?", "*?", "+?", "{2}", "{1,2}", "{0,2}?"]),
)
BRANCHES = st.builds(
    "{}{}{}".format,
    st.sampled_from(["", "^"]),
    st.lists(PIECES, max_size=4).map("".join),
    st.sampled_from(["", "$"]),
)


@given(st.lists(BRANCHES, min_size=1, max_size=2).map("|".join), st.text("abc", max_size=8))
def test_finds_the_same_match_as_python_in_the_syntax_they_share(pattern, text):
    expected = re.search(pattern, text)
    assert search(pattern, text) == (expected and expected.span())
