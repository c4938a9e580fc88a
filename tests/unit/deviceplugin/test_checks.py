"""The device plugin checks, run in memory without sockets, processes or a clock."""

import json
from collections.abc import Callable
from dataclasses import replace
from xml.etree import ElementTree

import pytest

from kubedev.api.messages import (
    UNHEALTHY,
    AllocateRequest,
    AllocateResponse,
    Answer,
    Call,
    ContainerAllocateResponse,
    Device,
    DevicePluginOptions,
    DeviceSpec,
    Empty,
    Mount,
    PreferredAllocationRequest,
    PreferredAllocationResponse,
    PreStartContainerRequest,
    RegisterRequest,
    RpcError,
    run_to_completion,
)
from kubedev.core.device_state import DeviceManagerState
from kubedev.core.plugin import Plugin, answer, make_devices
from kubedev.core.registration import register
from kubedev.deviceplugin.checks import (
    CHECKS,
    CallResult,
    Observations,
    ReceivedList,
    RegistrationAttempt,
    observe,
    run_checks,
    valid_calls,
)
from kubedev.deviceplugin.checks.allocation import check_calls_succeeded
from kubedev.deviceplugin.checks.observations import MemorySize, PluginExit, StreamEnd, WaitResult
from kubedev.tools.check_plugin.report import as_json, as_junit, outcome
from kubedev.wire.memory import MemoryTransport
from kubedev.wire.memory_plugin import MemoryPlugin

GPU = "example.com/gpu"
BOTH = DevicePluginOptions(pre_start_required=True, get_preferred_allocation_available=True)
DEVICES = make_devices(3)
Answers = Callable[[Call], Answer]


def correct(call: Call) -> Answer:
    return answer(Plugin(GPU, DEVICES, BOTH), call.request)


def observed(
    answers: Answers = correct,
    listed: tuple[tuple[Device, ...], ...] = (DEVICES,),
    request: RegisterRequest | None = None,
    options: DevicePluginOptions = BOTH,
) -> Observations:
    """Register an in-memory plugin, and return the observations."""
    request = request or RegisterRequest(endpoint="gpu.sock", resource_name=GPU)

    def called_back(call: Call) -> Answer:
        return options if call.method == "GetDevicePluginOptions" else Empty()

    _, error = run_to_completion(register(DeviceManagerState(), request, "/plugins", 1), called_back)
    return replace(observe(request, error, options, listed, answers), directory="/plugins")


def problems(seen: Observations) -> dict[str, str]:
    return {v.duty.key: v.outcome for v in run_checks(CHECKS, seen) if v.outcome in ("warning", "broken")}


def message_of(seen: Observations, key: str) -> str:
    return next(verdict.seen for verdict in run_checks(CHECKS, seen) if verdict.duty.key == key)


def overriding(kind: type, answers: Callable[..., Answer]) -> Answers:
    """Return a plugin that is correct except for one kind of request."""
    return lambda call: answers(call.request) if isinstance(call.request, kind) else correct(call)


def containers(make: Callable[[tuple[str, ...]], ContainerAllocateResponse]) -> Answers:
    return overriding(
        AllocateRequest,
        lambda request: AllocateResponse(tuple(map(make, request.container_requests))),
    )


def test_a_correct_plugin_passes_every_check_that_can_run_in_memory() -> None:
    outcomes = {verdict.duty.key: verdict.outcome for verdict in run_checks(CHECKS, observed())}
    untested = {"memory", "own-socket", "kubelet-restart", "kubelet-renamed", "kubelet-silent", "same-ids"}
    untested |= {"ends", "socket-left", "starts-again", "stays-up", "health"}
    assert {key: outcome for key, outcome in outcomes.items() if outcome != "ok"} == {
        **dict.fromkeys(untested, "not tested"),
        **dict.fromkeys(("cdi-names", "plugin-watcher"), "not applicable"),
    }


def test_each_check_has_a_unique_id_a_rule_a_source_and_advice() -> None:
    assert len({duty.key for duty in CHECKS}) == len(CHECKS)
    for duty in CHECKS:
        assert all((duty.key, duty.asks, duty.source, duty.advice))
        assert duty.stage in ("start", "calls", "restart", "silent", "end", "whole")


def test_a_plugin_that_does_nothing_only_fails_to_register() -> None:
    assert problems(Observations(GPU)) == {"registers": "broken"}


@pytest.mark.parametrize(("code", "is_slow"), [("DeadlineExceeded", True), ("Unimplemented", False)])
def test_the_limit_is_named_if_an_earlier_get_info_timed_out(code, is_slow) -> None:
    error = f"failed to get plugin info using RPC GetInfo at socket a.sock, err: {RpcError(code, 'no')}"
    verdicts = run_checks(CHECKS, replace(observed(), watcher_errors=(error,)))
    (verdict,) = (one for one in verdicts if one.duty.key == "plugin-watcher")
    assert error in verdict.seen
    assert (" 1 s" in verdict.seen) == is_slow
    assert " 1 s" in verdict.duty.advice


def test_the_checks_work_over_the_memory_transport() -> None:
    transport = MemoryTransport("/plugins")
    plugin = MemoryPlugin(Plugin(GPU, DEVICES), transport)
    requests: list[RegisterRequest] = []
    lists: list[tuple[Device, ...]] = []
    transport.listen(lambda request, reply: (requests.append(request), reply(None))[1])
    plugin.start()
    client = transport.connect(plugin.socket)
    client.list_and_watch(lists.append, lambda _: None)
    plugin.set_health("d0", False)
    plugin.set_health("d0", True)
    options = client.call(Call(GPU, plugin.socket, "GetDevicePluginOptions"))
    assert isinstance(options, DevicePluginOptions)
    seen = observe(requests[0], None, options, lists, client.call)
    assert problems(seen) == {}
    assert {v.duty.key for v in run_checks(CHECKS, seen) if v.outcome == "ok"} >= {
        "allocate-all",
        "preferred-choice",
        "health",
    }


def test_reports_stay_valid_whatever_a_plugin_prints() -> None:
    hostile = '\x1b[31m\x00\udcff\ufffe<&>"\n'
    seen = replace(Observations(hostile), ended=(PluginExit("start", 1, hostile),))
    verdicts = run_checks(CHECKS, seen)
    suite = ElementTree.fromstring(as_junit(hostile, verdicts))
    failures = [case.find("failure") for case in suite]
    assert [failure.get("message") for failure in failures if failure is not None]
    report = json.loads(as_json(hostile, verdicts, [hostile]))
    assert report["resource"] == hostile
    assert report["outcome"] == outcome(verdicts) == "broken"


# Registration


@pytest.mark.parametrize(
    ("changed", "key"),
    [
        ({"version": "v1beta2"}, "version"),
        ({"version": ""}, "version"),
        ({"endpoint": "a%41.sock"}, "endpoint"),
        ({"endpoint": "a\n.sock"}, "endpoint"),
        ({"endpoint": "a?b.sock"}, "endpoint"),
    ],
)
def test_a_rejected_registration_fails_the_matching_check(changed: dict[str, str], key: str) -> None:
    request = replace(RegisterRequest(endpoint="gpu.sock", resource_name=GPU), **changed)  # type: ignore[arg-type]
    dialed = "/plugins/gpu.sock"

    def called_back(call: Call) -> Answer:
        if call.method == "Dial" and call.socket != dialed:
            return RpcError("DeadlineExceeded", "context deadline exceeded")
        return BOTH

    _, error = run_to_completion(register(DeviceManagerState(), request, "/plugins", 1), called_back)
    assert error
    seen = Observations(GPU, "/plugins", registered=(RegistrationAttempt(request, error, serving=False),))
    assert problems(seen) == {key: "broken"}


@pytest.mark.parametrize(
    "name", ["gpu", "kubernetes.io/gpu", "requests.a.com/gpu", "a.com/-x", f"a.com/{'x' * 64}"]
)
def test_an_invalid_resource_name_fails(name: str) -> None:
    seen = observed(request=RegisterRequest(endpoint="gpu.sock", resource_name=name))
    assert problems(seen) == {"resource-name": "broken"}


def test_registering_another_resource_does_not_count() -> None:
    seen = replace(observed(), resource="example.com/other")
    assert problems(seen)["registers"] == "broken"
    assert GPU in message_of(seen, "registers")


def test_different_options_in_the_register_request_are_a_warning() -> None:
    request = RegisterRequest(endpoint="gpu.sock", resource_name=GPU, options=DevicePluginOptions())
    assert problems(observed(request=request)) == {"options": "warning"}


# Lists


@pytest.mark.parametrize(
    ("devices", "key", "outcome"),
    [
        ((Device("a"), Device("a")), "device-ids", "broken"),
        ((Device(""),), "device-ids", "warning"),
        ((Device("x" * 64),), "device-ids", "warning"),
        ((Device("a", numa_nodes=(-1,)),), "topology", "broken"),
        ((Device("a", numa_nodes=(0, 0)),), "topology", "warning"),
        ((Device("a"), Device("b", "healthy")), "health", "broken"),
        ((Device("a"), Device("b", "Ready")), "health", "warning"),
        ((), "list-at-once", "warning"),
    ],
)
def test_a_bad_device_list_is_reported(devices: tuple[Device, ...], key: str, outcome: str) -> None:
    seen = observed(lambda call: answer(Plugin(GPU, devices, BOTH), call.request), (devices,))
    assert problems(seen) == {key: outcome}


@pytest.mark.parametrize("devices", [(Device("a", numa_nodes=()),), (Device("a", UNHEALTHY),)])
def test_an_unusual_but_valid_list_is_accepted(devices: tuple[Device, ...]) -> None:
    assert problems(observed(lambda call: answer(Plugin(GPU, devices, BOTH), call.request), (devices,))) == {}


def test_a_pass_admits_that_it_can_miss_a_list_on_a_timer() -> None:
    assert "timer" in message_of(observed(), "list-on-change")


def test_the_same_list_in_another_order_is_the_same_list() -> None:
    assert problems(observed(listed=(DEVICES, DEVICES[::-1]))) == {"list-on-change": "warning"}


def test_a_device_that_never_recovers_is_a_warning() -> None:
    failed = (replace(DEVICES[0], health=UNHEALTHY), *DEVICES[1:])
    assert problems(observed(listed=(DEVICES, failed, DEVICES))) == {}
    assert "recovered" in message_of(observed(listed=(DEVICES, failed, DEVICES)), "health")
    assert problems(observed(listed=(DEVICES, failed))) == {"health": "warning"}


def test_losing_all_healthy_devices_in_a_kubelet_restart_fails() -> None:
    seen = replace(observed(), waited=(WaitResult("healthy again", 30, False),))
    assert problems(seen) == {"health": "broken"}


def test_a_closed_stream_fails_unless_the_plugin_registers_again() -> None:
    seen = observed()
    assert problems(replace(seen, stream_ends=(StreamEnd("EOF", "calls"),))) == {"list-stream": "broken"}
    assert problems(replace(seen, stream_ends=(StreamEnd("EOF", "calls", again=True),))) == {
        "list-stream": "warning"
    }
    assert problems(replace(seen, stream_ends=(StreamEnd("EOF", "restart", again=True),))) == {}
    large = "rpc error: code = ResourceExhausted desc = grpc: received message larger than max (5000000 vs. 4194304)"
    assert problems(replace(seen, listed=(), stream_ends=(StreamEnd(large, "start"),))) == {
        "message-size": "broken"
    }


# Allocate


def test_an_oversized_response_is_not_counted_as_a_successful_call():
    seen = observed()
    first, second, *_ = seen.calls_labeled("one")
    error = RpcError("ResourceExhausted", "grpc: received message larger than max (5000000 vs. 4194304)")
    assert "1 of 2" in check_calls_succeeded((replace(first, answer=error), second), seen).seen


def spec(path: str, host: str = "") -> DeviceSpec:
    return DeviceSpec(path, host or path, "rw")


ALLOCATED = [
    (lambda ids: ContainerAllocateResponse(devices=(spec("/dev/a"), spec("/dev/a"))), "no-duplicates", "warning"),
    (lambda ids: ContainerAllocateResponse(devices=(spec("/a"), spec("/a", "/b"))), "no-duplicates", "broken"),
    (lambda ids: ContainerAllocateResponse(mounts=(Mount("/m", "/a"), Mount("/m", "/b"))), "no-duplicates", "broken"),
    (lambda ids: ContainerAllocateResponse(cdi_devices=("a.com/gpu=0",) * 2), "no-duplicates", "warning"),
    (lambda ids: ContainerAllocateResponse(cdi_devices=("gpu0",)), "cdi-names", "broken"),
    (lambda ids: ContainerAllocateResponse(cdi_devices=("a.com/gpu=",)), "cdi-names", "broken"),
    (lambda ids: ContainerAllocateResponse(cdi_devices=("a.com/gpu=0-",)), "cdi-names", "broken"),
    (lambda ids: ContainerAllocateResponse(cdi_devices=("1a.com/gpu=0",)), "cdi-names", "broken"),
]  # fmt: skip


@pytest.mark.parametrize(("make", "key", "outcome"), ALLOCATED)
def test_a_bad_allocate_response_is_reported(
    make: Callable[[tuple[str, ...]], ContainerAllocateResponse], key: str, outcome: str
) -> None:
    accepts_any_id = {"allocate-unknown": "warning"}
    assert problems(observed(containers(make))) == {key: outcome, **accepts_any_id}


@pytest.mark.parametrize(
    "name", ["nvidia.com/gpu=0", "v/c=n", "vendor.com/gpu.x=GPU-0a:1.2_3", "vendor.com/net_0=all"]
)
def test_valid_cdi_names_are_accepted(name: str) -> None:
    assert (
        message_of(
            observed(containers(lambda ids: ContainerAllocateResponse(cdi_devices=(name,)))), "cdi-names"
        )
        == name
    )


def test_allocate_must_return_one_response_for_each_container() -> None:
    def each(request: AllocateRequest) -> Answer:
        ids = [id_ for container in request.container_requests for id_ in container]
        return AllocateResponse(tuple(ContainerAllocateResponse(envs=(("ID", id_),)) for id_ in ids))

    assert problems(observed(overriding(AllocateRequest, each)))["one-answer"] == "broken"
    none = problems(observed(overriding(AllocateRequest, lambda _: AllocateResponse())))
    assert none["one-answer"] == "broken"

    def padded(request: AllocateRequest) -> Answer:
        empty = ContainerAllocateResponse()
        return AllocateResponse((empty, *(empty for _ in request.container_requests)))

    assert problems(observed(overriding(AllocateRequest, padded)))["one-answer"] == "warning"


def test_allocate_may_only_reject_requests_that_no_kubelet_sends() -> None:
    error = RpcError("Unknown", "no")

    def rejects(when: Callable[[AllocateRequest], bool]) -> Answers:
        return lambda call: (
            error if isinstance(call.request, AllocateRequest) and when(call.request) else correct(call)
        )

    several = rejects(lambda request: any(len(ids) > 1 for ids in request.container_requests))
    assert problems(observed(several)) == {"allocate-all": "broken"}
    odd = rejects(lambda request: not request.container_requests or not request.container_requests[0])
    assert problems(observed(odd)) == {}, "no kubelet asks for nothing"
    pods = rejects(lambda request: len(request.container_requests) > 1)
    assert problems(observed(pods)) == {}, "a kubelet asks for one container at a time"


def test_crashing_on_an_invalid_request_is_a_warning() -> None:
    for why in ("unknown", "empty"):
        seen = replace(observed(), started=True, ended=(PluginExit(why, 2, "panic: index out of range"),))
        assert problems(seen) == {f"allocate-{why}": "warning"}
        assert "panic" in message_of(seen, f"allocate-{why}")


def test_no_more_calls_are_made_after_a_timeout() -> None:
    asked: list[Call] = []

    def hangs(call: Call) -> Answer:
        asked.append(call)
        return RpcError("DeadlineExceeded", "context deadline exceeded")

    seen = observed(hangs)
    assert problems(seen)["allocate-one"] == "broken"
    assert sum(call.request.container_requests == (("d0",),) for call in asked) == 1  # type: ignore[union-attr]
    assert len([each for each in seen.asked if each.why not in ("unknown", "empty")]) == 1


@pytest.mark.parametrize(
    ("forgets", "warns"),
    [(lambda ids: "d2" in ids, True), (lambda ids: len(ids) == 3, True), (lambda ids: not ids, False)],
    ids=["one-device", "all-devices", "invalid-request"],
)
def test_empty_permissions_are_a_warning_if_the_request_was_valid(forgets, warns) -> None:
    def allocate(request):
        response = answer(Plugin(GPU, DEVICES, BOTH), request)
        if isinstance(response, RpcError):
            return response
        containers = []
        for ids, container in zip(request.container_requests, response.container_responses, strict=True):
            control = DeviceSpec("/dev/ctl", "/dev/ctl", "" if forgets(ids) else "rw")
            containers.append(replace(container, devices=(*container.devices, control)))
        return AllocateResponse(tuple(containers))

    seen = observed(overriding(AllocateRequest, allocate))
    assert any(not spec.permissions for _, response in seen.answers() for spec in response.devices)
    assert problems(seen) == ({"allocate-one": "warning"} if warns else {})
    assert ("/dev/ctl" in message_of(seen, "allocate-one")) is warns


def test_empty_permissions_dont_hide_a_failed_call() -> None:
    def allocate(request):
        if request.container_requests != (("d0",),):
            return RpcError("Internal", "no such device")
        return AllocateResponse((ContainerAllocateResponse(devices=(DeviceSpec("/dev/a", "/dev/a"),)),))

    assert problems(observed(overriding(AllocateRequest, allocate)))["allocate-one"] == "broken"


# Optional calls


def test_an_unusable_preference_is_a_warning() -> None:
    for ids in ((), ("x",), ("d0", "d1", "d2")):
        answers = overriding(
            PreferredAllocationRequest, lambda _, ids=ids: PreferredAllocationResponse((ids,))
        )
        assert problems(observed(answers)) == {"preferred-choice": "warning"}
    empty = overriding(PreferredAllocationRequest, lambda _: PreferredAllocationResponse())
    assert problems(observed(empty)) == {"preferred-choice": "warning"}


def test_an_optional_call_must_succeed_only_if_the_options_ask_for_it() -> None:
    error = RpcError("Unimplemented", "unknown method")
    assert problems(observed(overriding(PreferredAllocationRequest, lambda _: error))) == {
        "preferred-answer": "broken"
    }
    assert problems(observed(overriding(PreStartContainerRequest, lambda _: error))) == {
        "pre-start": "broken"
    }
    kinds = (PreferredAllocationRequest, PreStartContainerRequest)
    without = observed(
        lambda call: error if isinstance(call.request, kinds) else correct(call),
        options=DevicePluginOptions(),
    )
    assert problems(without) == {}, "the calls are never made"


def test_the_kubelet_never_offers_less_than_it_asks_for() -> None:
    for count in range(1, 6):
        conversation = valid_calls(GPU, "s", make_devices(count), BOTH)
        batch = next(conversation, None)
        while batch:
            for ask in batch:
                if isinstance(ask.call.request, PreferredAllocationRequest):
                    (asked,) = ask.call.request.container_requests
                    assert 0 < asked.allocation_size <= len(asked.available_device_ids)
                    assert set(asked.must_include_device_ids) <= set(asked.available_device_ids)
                    assert len(asked.must_include_device_ids) <= asked.allocation_size
            try:
                batch = conversation.send(tuple(CallResult(a.why, a.call, Empty()) for a in batch))
            except StopIteration:
                batch = None


# Memory, restarts and exits


@pytest.mark.parametrize(
    ("sizes", "outcome"),
    [
        ((20, 21, 21, 21, 21), None),
        ((20, 60, 61, 61, 61), None),
        ((20, 21, 21, 22, 22), None),
        ((20, 25, 30, 35, 40), "warning"),
        ((20, 40, 60, 80, 100), "broken"),
        ((200, 190, 180, 170, 160), None),
    ],
)
def test_only_steady_memory_growth_is_reported(sizes: tuple[int, ...], outcome: str | None) -> None:
    memory = tuple(MemorySize(200 * (n + 1), size << 20) for n, size in enumerate(sizes))
    assert problems(replace(observed(), memory=memory)).get("memory") == outcome


def test_ignoring_a_deleted_socket_fails_only_if_restarts_are_missed_too() -> None:
    unnoticed = WaitResult("own socket", 8, False)
    assert problems(replace(observed(), waited=(unnoticed, WaitResult("restart", 10, True)))) == {
        "own-socket": "warning"
    }
    both = replace(observed(), waited=(unnoticed, WaitResult("restart", 30, False)))
    assert problems(both) == {"own-socket": "broken", "kubelet-restart": "broken"}


def test_exiting_with_the_kubelet_is_only_a_warning() -> None:
    for stage, key in (("restart", "kubelet-restart"), ("silent", "kubelet-silent")):
        waits = (
            WaitResult("restart", 1, True),
            WaitResult("renamed", 1, True),
            WaitResult("silent", 1, True),
        )
        seen = replace(observed(), started=True, waited=waits, ended=(PluginExit(stage, 1),))
        assert problems(seen) == {key: "warning"}
    assert problems(replace(observed(), started=True, ended=(PluginExit("calls", 1),))) == {
        "stays-up": "broken"
    }


def test_device_ids_must_survive_a_restart() -> None:
    def after(*devices: Device) -> Observations:
        seen = observed()
        return replace(seen, listed=(*seen.listed, ReceivedList(devices, 2, stage="restart")))

    assert problems(after(*DEVICES)) == {}
    assert problems(after(*DEVICES, Device("new"))) == {}
    assert problems(after(*DEVICES[:2])) == {"same-ids": "warning"}
    assert problems(after(Device("x"), Device("y"))) == {"same-ids": "broken"}
    assert problems(after()) == {}, "some plugins send an empty list first or last"


def test_the_rule_for_resource_names_has_each_part_of_the_kubelets():
    (check,) = (one for one in CHECKS if one.key == "resource-name")
    longest_domain = 253 - len("requests.")
    for part in ("lowercase", str(longest_domain), "requests.", "kubernetes.io", "63", "underscores"):
        assert part in check.asks
