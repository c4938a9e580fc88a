"""The file format of exported runs: stable type names, and clear errors for bad files."""

import dataclasses
import enum
import json
import sys
import typing
from collections.abc import Callable

import pytest

from kubedev.cluster import serialize
from kubedev.cluster.events import Event
from kubedev.cluster.history import VERSION, History, HistoryError
from kubedev.cluster.serialize import decode, encode, field_names, stored_class
from kubedev.cluster.state import ClusterState
from kubedev.cluster.stored_types import STORED_TYPES
from kubedev.lab import Lab
from kubedev.scheduler.events import Effect
from kubedev.scheduler.score_helpers import Score


def classes_in(annotations, found):
    """Collect the dataclasses, named tuples, and enums that the annotations lead to."""
    for each in annotations:
        origin = typing.get_origin(each)
        if origin is not None and origin not in (typing.Literal, Callable):
            classes_in([origin, *typing.get_args(each)], found)
        elif isinstance(each, type) and each not in found:
            if issubclass(each, enum.Enum):
                found.add(each)
            elif dataclasses.is_dataclass(each) or field_names(each):
                found.add(each)
                hints = typing.get_type_hints(each)
                classes_in([hints[name] for name in field_names(each)], found)
    return found


def location(cls):
    return f"{cls.__module__.removeprefix('kubedev.')}:{cls.__qualname__}"


@pytest.fixture(scope="module")
def exported():
    with Lab("exported", nodes=1, transport="memory") as lab:
        lab.plugin("nvidia.com/gpu", 2)
        lab.apply("one-gpu")
        return lab.history.to_json()


def test_every_class_that_events_and_state_can_hold_is_registered():
    reachable = classes_in([ClusterState, Event, Effect, *map(stored_class, STORED_TYPES)], set())
    missing = [
        f'    "{cls.__name__}": "{location(cls)}",'
        for cls in sorted(reachable, key=location)
        if location(cls) not in STORED_TYPES.values()
    ]
    advice = (
        "Add these lines to kubedev/cluster/stored_types.py (or update the right side, if the class moved):"
    )
    assert not missing, "\n".join([advice, *missing])


def test_each_class_has_one_stored_name():
    assert len(set(STORED_TYPES.values())) == len(STORED_TYPES)


def test_exporting_an_unregistered_class_says_which_line_to_add(monkeypatch):
    monkeypatch.delitem(serialize._NAMES, location(Score))
    with pytest.raises(TypeError, match=r'stored_types.py has `"Score": "scheduler.score_helpers:Score",`'):
        encode(Score(1))


def test_a_named_tuple_keeps_its_field_names():
    assert decode(json.loads(json.dumps(encode(Score(7))))).value == 7


def test_a_run_loads_when_the_simulator_has_gained_or_lost_follow_up_events(exported):
    file = json.loads(exported)
    without = [event for event in file["events"] if event["type"] != "Watched"]
    doubled = [copy for event in file["events"] for copy in [event] * (1 + (event["type"] == "Watched"))]
    for events in (without, doubled):
        assert len(events) != len(file["events"])
        loaded = History.from_json(json.dumps({**file, "events": events}))
        assert loaded.state == History.from_json(exported).state


def error_of(text):
    with pytest.raises(HistoryError) as caught:
        History.from_json(text)
    message = str(caught.value)
    assert message.isprintable()
    assert len(message) < 300
    return message


def test_a_file_from_a_newer_version_asks_for_an_upgrade():
    assert "Upgrade kubedev" in error_of(json.dumps({"format": f"kubedev history {VERSION + 1}"}))


@pytest.mark.parametrize(
    ("old", "new", "says"),
    [
        ('"PodCreated"', '"PodInvented"', "unknown type 'PodInvented'"),
        ('"node_name"', '"node\\n\\u001b[2J"', "has no field"),
        ('"name": "trainer"', '"name": 5', "Pod.name can't be of type int"),
        ('"DECIMAL_SI"', '"ROMAN"', "has no value 'ROMAN'"),
        ('"events": [', '"events": [5, ', "in place of an event"),
        ('"events": [', '"events": [{"type": "Format", "fields": {}}, ', "is an enum"),
        ('"events": [', '"first": 3, "start": 1, "events": [', "'start' is not"),
        ('"events": [', '"first": -3, "events": [', "'first' must be"),
        ('"events": [', '"steps": [', "'events'"),
        ('"events": [', '"events": ' + "[" * 100_000, "not valid JSON"),
        ("kubedev history", "somebody's history", "not a kubedev history"),
    ],
    ids=lambda text: text[:24],
)
def test_a_damaged_file_gets_a_one_line_error(exported, old, new, says):
    assert old in exported
    assert says in error_of(exported.replace(old, new, 1))


def test_a_truncated_file_gets_a_one_line_error(exported):
    assert "not valid JSON" in error_of(exported[: len(exported) // 2])


@pytest.mark.parametrize("lost", ["NodeCreated", "PluginLaunched", "PodCreated"])
def test_a_file_that_has_lost_an_input_is_rejected(exported, lost):
    file = json.loads(exported)
    file["events"] = [event for event in file["events"] if event["type"] != lost]
    assert "cannot load" in error_of(json.dumps(file))


@pytest.mark.parametrize("name", ["bystander:Thing", "kubedev.bystander:Thing", "kubedev.lab.session:Lab"])
@pytest.mark.parametrize(("version", "key"), [(1, "class"), (VERSION, "type")])
def test_a_file_cannot_name_a_module_to_import(name, version, key, tmp_path, monkeypatch):
    (tmp_path / "bystander.py").write_text("class Thing: pass", "utf-8")
    monkeypatch.syspath_prepend(tmp_path)
    file = {"format": f"kubedev history {version}", "events": [{key: name, "fields": {}}]}
    assert "unknown type" in error_of(json.dumps(file))
    assert "bystander" not in sys.modules
