"""A positional parameter of an exported function, class or method stays where its release had it."""

import inspect

import pytest

from kubedev.compat.members import pairs
from kubedev.compat.renames import PARAMETERS
from tests.compatibility.exports import load, members, parameters
from tests.compatibility.releases import COMMITS
from tests.compatibility.test_exports import GONE, exported_by
from tests.support.system import needs_grpc

CHECKED = [*COMMITS[COMMITS.index("23af7e7c") :], "c4e3681d"]
"""The three earlier releases differ in ways that have an adapter, are documented or are private."""
RENAMES = {
    pair
    for changes in PARAMETERS.values()
    for change in changes.values()
    if not change.startswith("@")
    for pair in pairs(change).items()
}


def positional(found):
    return ["*" if kind == "VAR_POSITIONAL" else name for name, kind in found if "POSITIONAL" in kind]


def has_moved(then, now):
    """Return whether a position that a release offered is gone, or now belongs to another parameter."""
    if then is None or now is None:
        return False
    before, after = positional(then), positional(now)
    for old, new in zip(before, after, strict=False):
        if new == "*":  # An adapter's *args takes all the remaining positions.
            return False
        if old != new and (old in after or (old, new) not in RENAMES):
            return True
    return len(after) < len(before)


def moves(key, entry):
    """Yield a line for each signature of an exported name in which a parameter has moved."""
    value = load(key)
    methods = members(value) if inspect.isclass(value) else {}
    signatures = {key: (entry.get("parameters"), parameters(value))}
    for name, then in entry.get("members", {}).items():
        signatures[f"{key}.{name}"] = then, methods.get(name)
    for name, (then, now) in signatures.items():
        if has_moved(then, now):
            yield f"{name} took {positional(then)}, but now takes {positional(now)}"


@pytest.mark.parametrize("commit", CHECKED)
@needs_grpc
def test_positional_parameters_keep_their_order(commit):
    kept = {key: entry for key, entry in exported_by(commit).items() if not key.startswith(GONE)}
    moved = [line for key, entry in kept.items() for line in moves(key, entry)]
    assert not moved, "\n".join(["Restore the order, and add new parameters at the end:", *moved])


@pytest.mark.parametrize(
    ("changed", "fails"),
    [
        (lambda resources, groups, name: None, True),
        (lambda resources, name, *rest: None, True),
        (lambda name, new, resources, groups: None, True),
        (lambda name, resources, *, groups: None, True),
        (lambda name, resources, new=None, *, groups: None, True),
        (lambda name, resources, groups, new=None: None, False),
        (lambda name, *args, **kwargs: None, False),
    ],
)
def test_the_guard_fails_only_if_a_position_changes(monkeypatch, changed, fails):
    key = "kubedev.core.fits:is_ignored"
    monkeypatch.setitem(load(key).__globals__, "is_ignored", changed)
    assert any(moves(key, exported_by("88b4ecfa")[key])) == fails


def test_the_guard_sees_constructors_and_methods():
    entry = exported_by("88b4ecfa")["kubedev:Cluster"]
    entry["parameters"].insert(0, ("version", "POSITIONAL_OR_KEYWORD"))
    entry["members"]["start_plugin"].reverse()
    assert len(list(moves("kubedev:Cluster", entry))) == 2


def test_a_renamed_parameter_has_kept_its_place():
    renamed = parameters(load("kubedev.api.cel.functions:are_equal"))
    assert not has_moved(parameters(lambda one, other: None), renamed)
    assert has_moved(parameters(lambda other, one: None), renamed)
