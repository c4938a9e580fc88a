"""The names, signatures, commands, and flags of each release still work."""

import argparse
import importlib
import re
import subprocess
import sys

import pytest

import kubedev
import kubedev.lab
from kubedev.compat.modules import MOVED
from kubedev.compat.names import RENAMED
from tests.compatibility import surface
from tests.compatibility.releases import RELEASED, each_release
from tests.conftest import ROOT
from tests.support.system import needs_grpc

BROWSER_ONLY = ("kubedev.tools.site.lazy_imports",)


def released_lines(commit):
    return (RELEASED / commit / "surface.txt").read_text("utf-8").splitlines()


# The two releases' signatures conflict here, so no single signature matches both. test_adapters.py makes the calls.
ADAPTED = ("reserved_cpu='1'", "Lab.do(event)", "Lab.post(event)")


def broken_lines(commit):
    lines = (line for line in released_lines(commit) if not any(part in line for part in ADAPTED))
    return [f"{line}: {why}" for line in lines if (why := surface.problem(line))]


@each_release
@needs_grpc
def test_released_names_signatures_and_flags_still_work(commit):
    broken = broken_lines(commit)
    assert not broken, "\n".join(["See labs/docs/compatibility.md for how to keep these working:", *broken])


@each_release
def test_released_commands_require_no_new_flag(commit):
    assert surface.newly_required_flags(released_lines(commit)) == []


@each_release
@pytest.mark.parametrize("package", ["kubedev", "kubedev.lab"])
def test_import_star_still_provides_the_released_names(commit, package):
    names = {}
    exec(f"from {package} import *", names)
    exports = (re.match(r"export ([\w.]+)\.(\w+)", line) for line in released_lines(commit))
    assert {found[2] for found in exports if found and found[1] == package} <= names.keys()


def modules_with_old_names():
    return [importlib.import_module(path) for path in RENAMED if path not in BROWSER_ONLY]


def test_every_moved_module_leads_to_a_current_file():
    for old, current in MOVED.items():
        path = ROOT.joinpath(*current.split("."))
        assert path.with_suffix(".py").is_file() or (path / "__init__.py").is_file(), (
            f"update the line of {old}"
        )


@needs_grpc
def test_every_old_name_resolves_but_stays_out_of_tab_completion():
    for module in modules_with_old_names():
        for name in RENAMED[module.__name__]:
            assert hasattr(module, name), f"{module.__name__}.{name}"
            assert name not in dir(module), module.__name__
    assert "reserved_cpu" not in dir(kubedev.lab.KubeletConfig())


@pytest.mark.slow
def test_the_guard_fails_when_an_alias_is_removed():
    script = """
from kubedev.compat.modules import MOVED
from kubedev.compat.names import RENAMED
del MOVED["kubedev.lab.node_scene"], RENAMED["kubedev"]["converse"]
from tests.compatibility.test_surface import broken_lines
print(*broken_lines("9a68219"), *broken_lines("e818866"), sep="\\n")
"""
    run = subprocess.run([sys.executable, "-c", script], cwd=ROOT, capture_output=True, text=True, check=True)
    assert "used kubedev.lab.node_scene.pod_yaml(" in run.stdout
    assert "export kubedev.converse(" in run.stdout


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


@pytest.mark.parametrize("command", ["why", "place"])
def test_the_guard_fails_when_a_command_loses_a_flag(command, monkeypatch):
    line = f"cli kubedev {command} --strict"
    assert surface.problem(line) is None
    monkeypatch.delitem(surface.parser_of(command)._option_string_actions, "--strict")
    assert surface.problem(line)


def test_an_unknown_command_is_reported():
    assert surface.problem("cli kubedev frobnicate") == "the command is gone"


def test_importing_an_old_submodule_does_not_hide_the_function_of_the_same_name():
    module = importlib.import_module("kubedev.lab.predict")
    assert kubedev.lab.predict is module.predict
