"""The names, signatures, commands, and flags of each release still work."""

import argparse

import pytest

from tests.compatibility import surface
from tests.compatibility.releases import RELEASED, each_release


def released_lines(commit):
    return (RELEASED / commit / "surface.txt").read_text("utf-8").splitlines()


def broken_lines(commit):
    return [f"{line}: {why}" for line in released_lines(commit) if (why := surface.problem(line))]


@pytest.mark.parametrize("commit", ["e818866"])
def test_released_names_signatures_and_flags_still_work(commit):
    broken = broken_lines(commit)
    assert not broken, "\n".join(["See labs/docs/compatibility.md for how to keep these working:", *broken])


@each_release
def test_released_commands_require_no_new_flag(commit):
    assert surface.newly_required_flags(released_lines(commit)) == []


@pytest.mark.parametrize(
    "today",
    [
        lambda pod, node="n1", *, force=False: None,
        lambda pod, node="n1", wait=True, *, force=False: None,
        lambda pod, node="n1", *, quiet=False, force=False: None,
        lambda pod=None, node="n1", force=False, **more: None,
    ],
)
def test_adding_an_optional_parameter_passes(today):
    assert surface.signature_problem("(pod, node='n1', *, force=False)", today) is None


@pytest.mark.parametrize(
    ("today", "why"),
    [
        (lambda pod, *, force=False: None, "node is gone"),
        (lambda name, node="n1", *, force=False: None, "pod is gone"),
        (lambda node="n1", pod=None, *, force=False: None, "pod is no longer parameter number 1"),
        (lambda pod, wait=True, node="n1", *, force=False: None, "node is no longer parameter number 2"),
        (lambda pod, *, node="n1", force=False: None, "node is no longer parameter number 2"),
        (lambda pod, node, *, force=False: None, "node is now required"),
        (lambda pod, node="n2", *, force=False: None, "default of node changed"),
        (lambda pod, node="n1", *, force=False, why: None, "why is required"),
    ],
)
def test_any_other_change_of_a_signature_fails(today, why):
    assert why in surface.signature_problem("(pod, node='n1', *, force=False)", today)


def test_a_parameter_added_in_front_of_star_args_fails():
    assert surface.signature_problem("(*pods)", lambda node=None, *pods: None)
    assert surface.signature_problem("(*pods)", lambda *manifests, node=None: None) is None


@pytest.mark.parametrize(
    ("released", "works"),
    [
        ("--json", True),
        ("--out VALUE required", True),
        ("<LAB> VALUE+", True),
        ("--policy VALUE {none}", True),
        ("--out VALUE", False),
        ("--json VALUE", False),
        ("--yaml", False),
        ("--policy VALUE {none,restricted}", False),
    ],
)
def test_a_command_may_gain_flags_but_not_lose_or_change_them(released, works):
    parser = argparse.ArgumentParser()
    parser.add_argument("notebooks", nargs="*")
    parser.add_argument("--json", action="store_true")
    parser.add_argument("-o", "--out", required=True)
    parser.add_argument("--policy", choices=["none", "static"])
    assert (surface.argument_problem(parser, released.split()) is None) == works


def test_an_unknown_command_is_reported():
    assert surface.problem("cli kubedev frobnicate") == "the command is gone"
