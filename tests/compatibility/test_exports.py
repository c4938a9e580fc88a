"""Every name that a release exported is still there, and no other module is public."""

import gzip
import json
import re
import subprocess
import sys

import pytest

from tests.compatibility import exports
from tests.compatibility.releases import COMMITS, RELEASED
from tests.conftest import ROOT
from tests.support.system import needs_grpc

GONE = (
    "kubedev.views.animate",
    "kubedev.views.images",
    "kubedev.views.samples",
    "kubedev.course.images:animate",
)
"""How the names start of the helpers that only drew the repository's own images and test samples."""

each_export_list = pytest.mark.parametrize("commit", [*COMMITS, "c4e3681d"])


def exported_by(commit):
    return json.loads(gzip.decompress((RELEASED / commit / "exports.json.gz").read_bytes()))


def losses(commit):
    kept = {key: entry for key, entry in exported_by(commit).items() if not key.startswith(GONE)}
    return [line for key, entry in kept.items() for line in exports.problems(key, entry)]


@each_export_list
@needs_grpc
def test_exported_names_keep_their_members_and_parameters(commit):
    lost = losses(commit)
    assert not lost, "\n".join(["See labs/docs/compatibility.md for how to keep these working:", *lost])


@each_export_list
@needs_grpc
def test_import_star_provides_every_exported_name(commit):
    scopes, lost = {}, []
    for key in exported_by(commit):
        module, name = key.split(":")
        if not key.startswith(GONE):
            if module not in scopes:
                exec(f"from {module} import *", scopes.setdefault(module, {}))
            lost += [] if name in scopes[module] else [key]
    assert lost == []


def test_import_star_does_not_replace_a_programs_own_name_with_an_old_one():
    scope = {"Service": "mine"}
    exec("from kubedev.api.objects import *", scope)
    assert (scope["Service"], scope["Pod"].__name__) == ("mine", "Pod")


@pytest.mark.parametrize(
    ("key", "entry"),
    [
        ("kubedev.lab:Goal", {"parameters": [("removed", "KEYWORD_ONLY")]}),
        ("kubedev.scheduler.cycle:Outcome", {"members": {"REMOVED": None}}),
    ],
)
def test_the_guard_fails_when_a_class_loses_a_parameter_or_an_enum_loses_a_member(key, entry):
    assert list(exports.problems(key, exported_by(COMMITS[-1])[key])) == []
    assert len(list(exports.problems(key, entry))) == 1


@pytest.mark.slow
def test_the_guard_fails_when_an_alias_is_removed():
    script = """
from kubedev.compat import modules, names, renames
del modules.MOVED["kubedev.api.gourl"], names.RENAMED["kubedev.api.objects"]["Service"]
del renames.MEMBERS["kubedev.core.plugin"], renames.PARAMETERS["kubedev.kubelet.topology.hints"]
from tests.compatibility.test_exports import exported_by, exports
for key, entry in (exported_by("9a68219") | exported_by("e818866")).items():
    if key.startswith(("kubedev.api", "kubedev.deviceplugin.plugin", "kubedev.kubelet.topology.hints")):
        print(*exports.problems(key, entry), sep="\\n")
"""
    run = subprocess.run([sys.executable, "-c", script], cwd=ROOT, capture_output=True, text=True, check=True)
    assert re.search(r"kubedev.api.gourl:\w+ is gone", run.stdout)
    assert "kubedev.api.objects:Service is gone" in run.stdout
    assert "kubedev.deviceplugin.plugin:Plugin lost the member own" in run.stdout
    assert "hints:generate_topology_hints lost the parameter places" in run.stdout


def test_a_module_that_no_release_had_is_private():
    released = (RELEASED / COMMITS[-1] / "modules.txt").read_text("utf-8").split()
    public = [
        name
        for name, file in exports.module_files().items()
        if name not in released and not re.fullmatch(r"kubedev\.(compat\..*|course\.lab\d\d)", name)
        if "._" not in name or re.search(r"^__all__\b", file.read_text("utf-8"), re.M)
    ]
    assert not public, f"start these modules' names with an underscore, and give them no __all__: {public}"
