"""Invalid UTF-8, provoked health changes, timeouts, and how the reports show what wasn't tested."""

from dataclasses import replace
from xml.etree import ElementTree

import pytest

from kubedev.api.messages import (
    AllocateResponse,
    ContainerAllocateResponse,
    Device,
    DeviceSpec,
    Mount,
    PreferredAllocationRequest,
    PreferredAllocationResponse,
    RegisterRequest,
    RpcError,
)
from kubedev.deviceplugin.checks import CHECKS, Limits, ReceivedList, RegistrationAttempt, run_checks
from kubedev.deviceplugin.checks.observations import HealthChange
from kubedev.tools.check_plugin.report import allow_failures, as_junit, exit_status, why_incomplete
from tests.unit.deviceplugin.test_checks import observed, overriding, problems

BAD = b"caf\xe9".decode(errors="surrogateescape")


def with_response(response):
    seen = observed()
    return replace(seen, asked=(*seen.asked, replace(seen.asked[0], why="extra", answer=response)))


@pytest.mark.parametrize(
    "fields",
    [
        {"envs": ((BAD, "value"),)},
        {"envs": (("NAME", BAD),)},
        {"annotations": (("name", BAD),)},
        {"mounts": (Mount("/a", BAD),)},
        {"devices": (DeviceSpec("/a", "/a", BAD),)},
        {"cdi_devices": (BAD,)},
    ],
)
def test_invalid_utf8_anywhere_in_an_allocate_response_fails(fields):
    response = AllocateResponse((ContainerAllocateResponse(**fields),))
    assert problems(with_response(response))["utf-8"] == "broken"


def test_invalid_utf8_in_any_other_message_fails():
    seen = observed()
    for changed in (
        with_response(PreferredAllocationResponse(((BAD,),))),
        replace(seen, listed=(*seen.listed, ReceivedList((Device("d0", BAD),)))),
        replace(seen, registered=(*seen.registered, RegistrationAttempt(RegisterRequest(endpoint=BAD)))),
    ):
        assert problems(changed)["utf-8"] == "broken"


def test_valid_non_ascii_text_passes():
    response = AllocateResponse((ContainerAllocateResponse(envs=(("NAME", "café \ufffd 🎮"),)),))
    assert problems(with_response(response)) == {}


FAILED = HealthChange(False, 1, changed=("d0",))


@pytest.mark.parametrize(
    ("changes", "expected"),
    [
        ((), "not tested"),
        ((FAILED,), "ok"),
        ((FAILED, HealthChange(True, 1, changed=("d0",))), "ok"),
        ((FAILED, HealthChange(True, 30)), "broken"),
        ((HealthChange(False, 30),), "broken"),
        ((HealthChange(False, 1, removed=("d0",)),), "warning"),
        ((HealthChange(False, 1, changed=("d0",), removed=("d1",)),), "warning"),
    ],
)
def test_health_is_judged_by_the_reaction_to_the_commands(changes, expected):
    verdicts = run_checks(CHECKS, replace(observed(), health_changes=changes))
    assert [each.outcome for each in verdicts if each.duty.key == "health"] == [expected]


def health_outcome(lists, stage="health"):
    """Judge a stream of lists such as "d0! d1", where "!" marks an unhealthy device."""
    listed = tuple(
        ReceivedList(
            tuple(Device(id_.rstrip("!"), "Unhealthy" if "!" in id_ else "Healthy") for id_ in text.split()),
            stage=stage,
        )
        for text in lists
    )
    return problems(replace(observed(), listed=listed)).get("health")


@pytest.mark.parametrize(
    "lists",
    [
        ("d0 d1 d2", "d0!"),
        ("d0 d1", "d0!", "d0"),
        ("d0 d1 d2!", "d0! d2!"),
        ("d0 d1 d2", "d0! d1 d2", "d0"),
        ("d0 d1 d2", "d1 d2", "d0"),
    ],
)
def test_an_update_that_leaves_out_the_unchanged_devices_fails(lists):
    assert health_outcome(lists) == "broken"


def test_sending_each_device_in_its_own_list_fails():
    assert health_outcome(("d0", "d1", "d2"), stage="start") == "broken"


@pytest.mark.parametrize(
    "lists",
    [
        ("d0 d1", "d1", "d0 d1"),
        ("d0", "d0!", "d0"),
        ("d0 d1", "", "d0", "d0 d1"),
        ("d0 d1", "d0! d1!", "d0 d1"),
        ("d0 d1!", "d1!"),
        ("d0 d1 d2", "d0! d2"),
        ("d0", "spare", "d0"),
    ],
)
def test_dropping_or_replacing_failed_devices_does_not_fail(lists):
    assert health_outcome(lists) != "broken"


@pytest.mark.parametrize(
    ("prefer", "expected"),
    [
        (lambda available, required: (*required, *available), {"preferred-choice": "warning"}),
        (lambda available, required: (*required, *reversed(available)), {"preferred-choice": "warning"}),
        (lambda available, required: tuple(dict.fromkeys((*required, *available))), {}),
    ],
)
def test_a_preference_must_not_repeat_a_required_device(prefer, expected):
    def respond(request):
        (asked,) = request.container_requests
        ids = prefer(asked.available_device_ids, asked.must_include_device_ids)
        return PreferredAllocationResponse((ids[: asked.allocation_size],))

    assert problems(observed(overriding(PreferredAllocationRequest, respond))) == expected


def test_a_long_timeout_does_not_extend_the_deadlines_of_kubernetes():
    limits = Limits().with_timeout(120)
    assert (limits.register, limits.restart, limits.pre_start, limits.end) == (120, 120, 30, 30)


def test_a_failure_exits_with_1_and_allowing_it_without_any_allocation_exits_with_2():
    seen = observed(lambda call: RpcError("Internal", "no driver"))
    verdicts = run_checks(CHECKS, seen)
    assert exit_status(verdicts, why_incomplete(seen)) == 1
    assert exit_status(allow_failures(verdicts, [duty.key for duty in CHECKS]), why_incomplete(seen)) == 2


def test_allocating_a_device_that_was_never_listed_does_not_count():
    assert why_incomplete(
        observed(lambda call: AllocateResponse((ContainerAllocateResponse(),)), listed=((),))
    )


def test_junit_says_why_each_check_was_skipped():
    verdicts = allow_failures(run_checks(CHECKS, replace(observed(), invalid_text="bad")), ["utf-8"])
    suite = ElementTree.fromstring(as_junit("example.com/gpu", verdicts))
    reasons = {
        case.get("name"): skip.get("message").split(":")[0] for case in suite for skip in case.iter("skipped")
    }
    assert [reasons[key] for key in ("health", "cdi-names", "utf-8")] == [
        "not tested",
        "not applicable",
        "allowed",
    ]
    assert (suite.get("failures"), suite.get("skipped")) == ("0", str(len(reasons)))
