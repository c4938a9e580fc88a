"""Programs for earlier releases give the results that they gave then, and cost current code nothing."""

import dataclasses
import inspect
import json
import subprocess
import sys
from collections import Counter
from importlib import import_module
from pathlib import Path

import pytest

from kubedev import Cluster, console, make_devices
from kubedev.api import storing
from kubedev.api.objects import Pod
from kubedev.compat.members import pairs
from kubedev.compat.renames import MEMBERS, PARAMETERS
from kubedev.deviceplugin.duties.seen import Waited
from kubedev.deviceplugin.plugin import Plugin
from kubedev.lab import Lab, stream_ends
from kubedev.lab.run.branches import Branches
from kubedev.lab.run.nodes import Nodes
from kubedev.tools.anonymize import Anonymizer
from kubedev.tools.course import Outline
from kubedev.tools.why.dump import Dump
from kubedev.tools.why.missing import missing_kinds
from kubedev.views.grammar import Column, Space
from kubedev.wire.backends import world
from tests.compatibility import lab_overrides
from tests.compatibility.releases import RELEASED
from tests.support.system import needs_grpc

PROGRAMS = sorted(RELEASED.glob("*/programs/*.py"))


def output_of(program):
    run = subprocess.run([sys.executable, "-P", program], capture_output=True, text=True)
    assert run.returncode == 0, run.stderr
    return run.stdout


@pytest.mark.parametrize("program", PROGRAMS, ids=lambda path: path.stem)
@pytest.mark.slow
def test_a_released_program_prints_what_it_did(program):
    assert output_of(program) == program.with_suffix(".txt").read_text("utf-8")


@pytest.mark.slow
def test_what_only_the_first_release_offered_gives_its_results():
    recorded = (RELEASED / "9a68219/calls.txt").read_text("utf-8")
    assert output_of(Path(__file__).with_name("first_release_calls.py")) == recorded


def test_every_override_in_a_subclass_of_lab_is_called_where_it_was():
    then = json.loads((RELEASED / "e818866/lab-overrides.json").read_text("utf-8"))
    now = lab_overrides.reached()
    assert {call: missed for call in then if (missed := set(then[call]) - set(now[call]))} == {}


def test_an_override_may_call_the_current_name_or_come_from_a_mixin():
    calls = []

    class Mixin:
        def end(self):
            calls.append("end")
            super().end()

    class Mine(Mixin, Lab):
        def rest(self):
            calls.append("rest")
            self.suspend()

    with Mine("mine", 1, "memory") as lab:
        lab.rest()
    assert (calls, lab.closed) == (["rest", "end"], True)


def test_a_part_that_overrides_an_old_name_is_laid_out_with_it():
    class Tall(Space):
        def lay(self, width, key):
            return dataclasses.replace(super().lay(width, key), height=123)

    assert Column(Tall(high=1)).layout(100, "a").height == 123


@needs_grpc
def test_every_line_of_the_tables_names_something_that_exists():
    for module, classes in MEMBERS.items():
        for name, renamed in classes.items():
            cls = getattr(import_module(module), name)
            fields = getattr(cls, "__dataclass_fields__", ())
            for current in pairs(renamed).values():
                found = current[0] == "@" or hasattr(cls, current) or current in fields
                assert found or current.partition(".")[0] in inspect.getsource(cls), (name, current)
    for module, changes in PARAMETERS.items():
        for path, change in changes.items():
            name, _, method = path.partition(".")
            value = getattr(import_module(module), name)
            parameters = inspect.signature(getattr(value, method) if method else value).parameters
            assert change[0] == "@" or set(pairs(change).values()) <= parameters.keys(), path


def test_kubedevs_own_code_gets_functions_without_a_wrapper():
    ours = {"__name__": "kubedev.example"}
    exec("from kubedev.console import write", ours)
    assert console.write.__wrapped__ is ours["write"]
    assert not hasattr(ours["write"], "__wrapped__")


def test_old_fields_work_with_replace():
    custom = object()
    assert dataclasses.replace(Plugin("a.com/b", make_devices(1)), own=custom).custom is custom


def test_the_base_classes_of_lab_can_be_created_without_a_name():
    with Cluster(transport="memory") as cluster:
        beginning = cluster._initial_events
        assert isinstance(cluster, Branches)
        assert not hasattr(cluster, "rest")
    plain = Branches(lambda: world("memory"), beginning)
    nodes = Nodes(make_world=lambda: world("memory"), beginning=beginning)
    plain.advance(5)
    nodes.cordon()
    assert (plain.cluster.state.now, nodes.state.store.nodes["gpu-node-1"].unschedulable) == (5, True)
    plain.end()
    nodes.end()
    assert plain.closed


@needs_grpc
def test_parameters_that_changed_their_meaning_are_converted(tmp_path, monkeypatch):
    from kubedev.tools.check_watch import WatchedPlugin

    (tmp_path / "file").write_bytes(b"large")
    monkeypatch.setattr(console, "MAX_FILE_BYTES", 2)
    assert console.read_bytes(tmp_path / "file", limited=False) == b"large"
    with pytest.raises(OSError, match="too large"):
        console.read_bytes(tmp_path / "file", True)
    spec = {"containers": [{"name": "c", "image": "i"}]}
    values = {"apiVersion": "v1", "kind": "Pod", "metadata": {"generateName": "p-"}, "spec": spec}
    pods = storing.read(values, Pod, 7, False)
    assert pods[0].name == "p-7"
    assert "no Node" in next(missing_kinds(Dump(), pods, []))
    assert Waited(what="restart", seconds=1, came=True, cut=False).came
    assert Outline("00-a", "A", 10, 30, "Nothing.", ()).alone == 30
    assert WatchedPlugin("a.com/b", str(tmp_path), (), "", says=print).words() == ()
    dump = Dump(versions=Counter(v1=1))
    assert [dump.newer("Pod", "a/b", version, "file") for version in "213"] == [True, False, True]
    assert dump.version == "v1"


def test_the_anonymizer_writes_only_what_it_has_learned():
    labels = {"kubernetes.io/os": "linux", "acme.com/team": "secret"}
    node = {"apiVersion": "v1", "kind": "Node", "metadata": {"name": "secret-1", "labels": labels}}
    anonymizer = Anonymizer()
    anonymizer.learn([node])
    written = anonymizer.written(node)
    assert "secret" not in json.dumps(written) + anonymizer.text("secret-1 is full")
    assert anonymizer.written(labels, "labels") == written["metadata"]["labels"]
    assert [anonymizer.is_public(key) for key in labels] == [True, False]
    with pytest.raises(ValueError, match="weren't learned"):
        anonymizer.written({**node, "metadata": {"name": "another"}})


@pytest.mark.slow
def test_the_wire_bench_sees_a_plugin_over_real_sockets():
    with stream_ends.wire_bench() as bench:
        bench.server()
        assert bench.look(10).capacity == len(bench.devices)
