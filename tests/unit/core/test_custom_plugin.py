"""Tests for running a learner's class as a device plugin, and for reporting its mistakes."""

import contextlib
import re
import runpy
import time
from collections.abc import Iterator
from pathlib import Path
from typing import Any, ClassVar

import pytest

from kubedev.api.messages import (
    AllocateRequest,
    AllocateResponse,
    ContainerAllocateResponse,
    ContainerPreferredAllocationRequest,
    Device,
    DevicePluginOptions,
    DeviceSpec,
    Empty,
    Mount,
    PreferredAllocationRequest,
    PreferredAllocationResponse,
    PreStartContainerRequest,
    Request,
)
from kubedev.compat.old_lab.devices.custom_plugin import judge
from kubedev.core.custom_plugin import CustomPlugin
from kubedev.core.plugin import from_custom_plugin
from kubedev.lab import Lab, own
from kubedev.tools.plugin import _from_file
from kubedev.wire.timeout import with_timeout
from tests.support.picture_checks import problems
from tests.support.system import needs_grpc

GPU = "example.com/gpu"


class Good:
    resource = GPU
    cards: ClassVar[Any] = ["g0", "g1"]
    needs: ClassVar[Any] = {"envs": {"GPUS": "all"}}

    def get_device_plugin_options(self) -> Any:
        return {"get_preferred_allocation_available": True, "pre_start_required": True}

    def list_and_watch(self) -> Any:
        return self.cards

    def get_preferred_allocation(self, available: Any, must_include: Any, size: Any) -> Any:
        return [*must_include, *(one for one in available if one not in must_include)][:size]

    def allocate(self, device_ids: Any) -> Any:
        if not set(device_ids) <= {"g0", "g1"}:
            raise KeyError(*device_ids)
        return self.needs

    def pre_start_container(self, device_ids: Any) -> Any:
        return None


def plugin_class(**overrides: Any) -> type:
    return type("Mine", (Good,), overrides)


def call_plugin(cls: type, request: Request) -> Any:
    return CustomPlugin(cls, with_timeout(0.2)).answer(request)


def allocated(value: Any) -> Any:
    return call_plugin(plugin_class(needs=value), AllocateRequest((("g0",),))).container_responses


def listed(value: Any) -> Any:
    return CustomPlugin(plugin_class(cards=value)).devices()


def check_result(cls: type, key: str) -> tuple[str, str]:
    return next((one.outcome, one.came) for one in judge(cls) if one.key == key)


def assert_mentions(message: str, *facts: str) -> None:
    assert [fact for fact in facts if fact not in message] == [], message


def test_plain_values_and_protocol_messages_are_equivalent() -> None:
    placed = Device("g0", "Unhealthy", (1,))
    assert listed([placed]) == (placed,)
    assert listed([{"id": "g0", "health": "Unhealthy", "numa_nodes": 1}]) == (placed,)
    assert listed(["g0"]) == listed(("g0",)) == (Device("g0"),)
    message = ContainerAllocateResponse(
        (("A", "1"),), (Mount("/a", "/a", True),), (DeviceSpec("/d", "/d", "rw"),)
    )
    assert allocated(message) == (message,)
    assert allocated({"envs": {"A": "1"}, "mounts": ["/a"], "devices": ["/d"]}) == (message,)
    assert allocated(AllocateResponse((message,))) == (message,)
    options = DevicePluginOptions(pre_start_required=True)
    assert call_plugin(plugin_class(get_device_plugin_options=lambda self: options), Empty()) == options
    assert (
        call_plugin(
            plugin_class(get_device_plugin_options=lambda self: {"pre_start_required": True}), Empty()
        )
        == options
    )
    assert (
        call_plugin(plugin_class(get_device_plugin_options=lambda self: None), Empty())
        == DevicePluginOptions()
    )


def test_preferred_allocation_and_pre_start_accept_plain_values() -> None:
    preference = PreferredAllocationRequest((ContainerPreferredAllocationRequest(("g0", "g1"), ("g1",), 1),))
    assert call_plugin(Good, preference) == PreferredAllocationResponse((("g1",),))
    assert call_plugin(Good, PreStartContainerRequest(("g0",))) == Empty()


def test_allocate_may_return_a_list_with_one_response_per_container() -> None:
    assert len(allocated([{}, {}])) == 2
    assert allocated([]) == ()


@pytest.mark.parametrize(
    ("value", "facts"),
    [
        (None, ["list", "return statement"]),
        ("g0", ["list", "devices"]),
        ([1], ["Device", "dict", "id", "health", "numa_nodes"]),
        ([{"ID": "g0"}], ["Device", "dict", "id", "health", "numa_nodes"]),
        ([{"id": 0}], ["string", "Device"]),
        ([{"id": "g0", "health": True}], ["string", "Device"]),
        ([{"id": "g0", "numa_nodes": ["0"]}], ["NUMA", "number"]),
    ],
)
def test_invalid_device_list_reports_expected_and_actual(value: Any, facts: list[str]) -> None:
    plugin = CustomPlugin(plugin_class(cards=value))
    assert plugin.devices() == ()
    assert plugin.list_error.code == "Unknown"
    before, method, after = plugin.list_error.message.partition("Mine.list_and_watch")
    assert method
    assert_mentions(before + after, repr(value), *facts)


@pytest.mark.parametrize(
    ("value", "facts"),
    [
        (None, ["dict", "envs", "return statement"]),
        ({"env": {}}, ["envs", "mounts", "devices", "annotations", "cdi_devices"]),
        ({"envs": {"A": 1}}, ["string", "ContainerAllocateResponse"]),
        ({"envs": ["A"]}, ["dict", "string"]),
        ({"devices": "/dev/x"}, ["list", "DeviceSpec"]),
        ({"mounts": [{"host_path": "/a", "read_only": "yes"}]}, ["True", "False"]),
    ],
)
def test_invalid_allocate_result_reports_expected_and_actual(value: Any, facts: list[str]) -> None:
    error = call_plugin(plugin_class(needs=value), AllocateRequest((("g0",),)))
    assert error.code == "Unknown"
    assert_mentions(error.message, "Mine.allocate", repr(value), *facts)


def test_generator_error_suggests_using_return() -> None:
    def list_and_watch(self: Any) -> Any:
        yield ["g0", "g1"]

    plugin = CustomPlugin(plugin_class(list_and_watch=list_and_watch))
    assert plugin.devices() == ()
    assert_mentions(plugin.list_error.message, "Mine.list_and_watch", "return", "yield")


def test_misspelled_method_is_unimplemented_and_the_error_names_it() -> None:
    error = call_plugin(plugin_class(allocate=None, Allocate=Good.allocate), AllocateRequest((("g0",),)))
    assert error.code == "Unimplemented"
    assert error.message.startswith(
        "unknown method Allocate for service v1beta1.DevicePlugin"
    )  # Go's message
    assert_mentions(error.message, "Mine", "'Allocate'", "'allocate'")


def test_wrong_signature_exception_and_timeout_give_different_errors() -> None:
    request = AllocateRequest((("g0",),))

    def endless(self: Any, device_ids: Any) -> Any:
        while True:
            pass

    def asleep(self: Any, device_ids: Any) -> Any:
        time.sleep(2)

    def raises(self: Any, device_ids: Any) -> Any:
        raise LookupError("no such card")

    error = call_plugin(plugin_class(allocate=lambda self: {}), request)
    assert error.code == "Unknown"
    assert_mentions(error.message, "Mine.allocate", "allocate(self, device_ids)")
    error = call_plugin(plugin_class(allocate=raises), request)
    assert error.code == "Unknown"
    assert_mentions(error.message, "Mine.allocate", "LookupError", "no such card")
    for method in (endless, asleep):
        error = call_plugin(plugin_class(allocate=method), request)
        assert error.code == "DeadlineExceeded"
        assert "Mine.allocate" in error.message
        assert "0.2 s" in error.message


def test_method_without_self_reports_the_expected_signature() -> None:
    def nothing() -> Any:
        return ["g0"]

    plugin = CustomPlugin(plugin_class(list_and_watch=nothing))
    assert plugin.devices() == ()
    assert_mentions(plugin.list_error.message, "Mine.list_and_watch", "list_and_watch(self)")


@pytest.mark.parametrize(
    ("overrides", "key", "advice"),
    [
        ({"list_and_watch": None}, "list-at-once", "list_and_watch(self)"),
        ({"cards": "g0"}, "list-at-once", "Mine.list_and_watch"),
        ({"needs": None}, "allocate-one", "Mine.allocate"),
        ({"cards": ["g0", "g0"]}, "device-ids", "unique"),
    ],
)
def test_advice_points_to_the_missing_or_failing_method(
    overrides: dict[str, Any], key: str, advice: str
) -> None:
    assert advice in next(one.advice for one in judge(plugin_class(**overrides)) if one.key == key)


def test_failed_and_blocked_checks_are_counted_separately() -> None:
    def counts_in_caption(cls: type) -> list[int]:
        return [int(number) for number in re.findall(r"\d+", own.draw(cls).sentence)]

    blocked = [one.outcome for one in judge(plugin_class(list_and_watch=None))].count("not yet")
    assert blocked > 10
    assert counts_in_caption(plugin_class(allocate=None)) == [4, 0]
    assert counts_in_caption(plugin_class(list_and_watch=None)) == [1, blocked]


def test_infinite_loop_stops_after_the_timeout() -> None:
    rounds = [0]

    def endless() -> None:
        while True:
            with contextlib.suppress(Exception):
                rounds[0] += 1

    with pytest.raises(TimeoutError):
        with_timeout(0.05)(endless)
    time.sleep(0.05)
    before = rounds[0]
    time.sleep(0.02)
    assert rounds[0] == before


def test_class_that_cannot_be_instantiated_fails_every_check() -> None:
    def fails(self: Any) -> None:
        raise OSError("no driver")

    ((outcome, message),) = {(one.outcome, one.came) for one in judge(plugin_class(__init__=fails))}
    assert outcome == "broken"
    assert_mentions(message, "Mine()", "OSError", "no driver")
    with pytest.raises(ValueError, match=r"Mine\.resource.*string.*\b5\b"):
        CustomPlugin(plugin_class(resource=5))


def test_correct_class_passes_all_checks_and_empty_class_fails_most() -> None:
    assert own.broken(Good) == []
    empty = own.broken(type("Mine", (), {}))
    assert_mentions(empty[0], "resource-name", "''")
    assert len(empty) > 15


@pytest.mark.parametrize(
    ("overrides", "key", "facts"),
    [
        ({"resource": "gpu"}, "resource-name", ["'gpu'", "extended resource"]),
        ({"get_device_plugin_options": None}, "options", ["unknown method GetDevicePluginOptions"]),
        ({"list_and_watch": None}, "list-at-once", ["unknown method ListAndWatch"]),
        ({"allocate": None}, "allocate-one", ["unknown method Allocate"]),
        ({"get_preferred_allocation": None}, "preferred-answer", ["unknown method GetPreferredAllocation"]),
        ({"pre_start_container": None}, "pre-start", ["unknown method PreStartContainer"]),
        ({"cards": ["g0", "g0"]}, "device-ids", ["'g0'"]),
        ({"cards": [{"id": "g0", "health": "healthy"}]}, "health", ["'healthy'", "unhealthy"]),
        ({"cards": [{"id": "g0", "numa_nodes": -1}]}, "topology", ["'g0'", "-1"]),
        (
            {"needs": [{"envs": {"A": "0"}}, {"envs": {"A": "1"}}]},
            "one-answer",
            ["2"],
        ),
        ({"needs": []}, "one-answer", ["no containers return in allocation response"]),
        ({"needs": {"cdi_devices": ["gpu0"]}}, "cdi-names", ["'gpu0'", "VENDOR/CLASS=NAME"]),
    ],
)
def test_failed_check_reports_the_actual_result(
    overrides: dict[str, Any], key: str, facts: list[str]
) -> None:
    outcome, reported = check_result(plugin_class(**overrides), key)
    assert outcome == "broken"
    assert_mentions(reported, *facts)


@pytest.fixture(params=["memory", "grpc"])
def lab(request: pytest.FixtureRequest) -> Iterator[Lab]:
    with Lab("own", nodes=1, transport=request.param) as made:
        yield made


def test_class_is_served_over_grpc_or_in_memory(lab: Lab) -> None:
    served = own.serve(lab, plugin_class(needs={"envs": {"GPUS": "g1"}}))
    spec = f"containers: [{{name: m, image: i, resources: {{limits: {{{GPU}: 2}}}}}}]"
    lab.apply(f"{{apiVersion: v1, kind: Pod, metadata: {{name: p}}, spec: {{{spec}}}}}")
    assert lab.pod("p").phase == "Running"
    assert lab.state.containers[lab.pod("p").uid, "m"].envs == (("GPUS", "g1"),)
    served.kill()
    assert lab.node().allocatable[GPU].value() == 0


def test_polling_sends_a_changed_device_list(lab: Lab) -> None:
    cards: list[Any] = ["g0", "g1"]
    served = own.serve(lab, plugin_class(cards=cards))

    def numbers() -> tuple[int, int]:
        return lab.node().capacity[GPU].value(), lab.node().allocatable[GPU].value()

    assert numbers() == (2, 2)
    cards[1] = {"id": "g1", "health": "Unhealthy"}
    served.look()
    assert numbers() == (2, 1)
    cards.pop()
    served.look()
    assert numbers() == (1, 1)
    cards += ["g1", "g2"]
    served.look()
    assert numbers() == (3, 3)


@needs_grpc
def test_runner_reports_each_list_change_or_error_once(tmp_path: Any) -> None:
    from kubedev.wire.processes.plugin_runner import PluginRunner

    cards, events = ["g0", "g1"], []
    plugin = from_custom_plugin(
        CustomPlugin(plugin_class(list_and_watch=lambda self: [1 / len(cards)] and list(cards)))
    )
    runner = PluginRunner(plugin, str(tmp_path / "kubelet.sock"), events.append, polls_devices=True)
    runner._poll_devices()
    assert events == []
    cards.append("g2")
    runner._poll_devices()
    runner._poll_devices()
    assert [(event.event, event.devices) for event in events] == [("changed", 3)]
    cards.clear()
    runner._poll_devices()
    runner._poll_devices()
    assert [event.event for event in events] == ["changed", "error"]
    assert "ZeroDivisionError" in events[-1].error


def test_kubelet_reports_why_registration_failed(lab: Lab) -> None:
    own.serve(lab, plugin_class(get_device_plugin_options=None))
    assert "unknown method GetDevicePluginOptions" in lab.state.plugins[lab.node().name, GPU].error


def test_exception_in_list_and_watch_advertises_no_devices(lab: Lab) -> None:
    def raises(self: Any) -> Any:
        raise OSError("no driver")

    own.serve(lab, plugin_class(list_and_watch=raises))
    assert GPU not in lab.node().capacity or not lab.node().capacity[GPU].value()


def test_file_must_contain_one_plugin_class_or_name_one(tmp_path: Any) -> None:
    file = tmp_path / "mine.py"
    file.write_text(
        f"class A:\n    resource = {GPU!r}\nclass B(A):\n    def list_and_watch(self): return ['b0']\n",
        "utf-8",
    )
    assert _from_file(str(file)).devices == (Device("b0"),)
    file.write_text(f"class A:\n    resource = {GPU!r}\nclass B:\n    resource = 'a.com/b'\n", "utf-8")
    with pytest.raises(ValueError, match=r"A, B.*mine\.py:NAME"):
        _from_file(str(file))
    assert _from_file(f"{file}:B").resource == "a.com/b"
    with pytest.raises(ValueError, match=r"mine\.py.*'C'"):
        _from_file(f"{file}:C")
    file.write_text("class A: ...", "utf-8")
    with pytest.raises(ValueError, match=r"mine\.py.*`resource`"):
        _from_file(str(file))
    file.write_text("1 / 0", "utf-8")
    with pytest.raises(ValueError, match="ZeroDivisionError"):
        _from_file(str(file))


def test_no_allocate_check_passes_without_the_method() -> None:
    outcomes = {one.outcome for one in judge(plugin_class(allocate=None)) if one.group == "Allocate"}
    assert outcomes == {"broken", "not asked"}


@pytest.mark.parametrize(
    "method",
    [
        "import os\n        return os.fspath(NAME)",
        "try: raise OSError(NAME)\n        except OSError as e: return str(e)",
        "match NAME:\n            case found: return found",
        "return (lambda NAME: NAME)(NAME)",
        "return self.ids[0]",
        "return self.NAME\n    NAME = NAME",
        "global NAME; NAME += ''; return self.top('g0')\n    def top(self, x): return x",
    ],
)
def test_exported_source_behaves_like_the_class_in_its_cell(method: str, tmp_path: Path) -> None:
    cell, file = tmp_path / "cell.py", tmp_path / "file.py"
    cell.write_text(
        "from dataclasses import dataclass, field\nNAME = 'g0'\n@dataclass\nclass Mine:\n"
        f"    ids: list = field(default_factory=lambda: ['g0'])\n    def first(self):\n        {method}\n",
        "utf-8",
    )
    file.write_text(own.source(runpy.run_path(str(cell))["Mine"]), "utf-8")
    assert runpy.run_path(str(file))["Mine"]().first() == "g0"


@pytest.mark.parametrize("count", [8, 64])
def test_diagram_has_no_layout_problems_with_any_check_expanded(count: int) -> None:
    class Many:
        resource = "example.com/gpu"

        def get_device_plugin_options(self) -> dict[str, bool]:
            return {}

        def list_and_watch(self) -> list[str]:
            return [f"g{n}" for n in range(count)]

    for check in own.judge(Many):
        assert problems(own.draw(Many, check.name)) == []


def test_exporting_an_indented_class_preserves_multiline_strings() -> None:
    class Inner:
        def text(self) -> str:
            return """a
    b"""

    names: dict[str, type] = {}
    exec(own.source(Inner), names)
    assert names["Inner"]().text() == "a\n    b"
