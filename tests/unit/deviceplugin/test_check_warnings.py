"""Faults that the checks can only suspect, and what the reports say about errors and delays."""

from dataclasses import replace
from itertools import count

import pytest

from kubedev.api.messages import UNHEALTHY, ContainerAllocateResponse, Device, DeviceSpec, Mount
from kubedev.deviceplugin.checks import CHECKS, Observations, ReceivedList, run_checks
from kubedev.deviceplugin.checks.observations import HealthChange, RestartDuringFault, WaitResult
from kubedev.tools.check_plugin.report import why_incomplete
from tests.unit.deviceplugin.test_checks import GPU, containers, message_of, observed, problems

Response = ContainerAllocateResponse
CALLS = count()


def nodes(ids):
    return tuple(DeviceSpec(f"/dev/{id_}", f"/dev/{id_}", "rw") for id_ in ids)


def variable(*values):
    return (("VISIBLE", ",".join(map(str, values))),)


PER_DEVICE = {
    "nodes": lambda ids: Response(devices=nodes(("control", *ids))),
    "mounts": lambda ids: Response(mounts=tuple(Mount(f"/{id_}", f"/{id_}") for id_ in ids)),
    "CDI": lambda ids: Response(cdi_devices=tuple(f"example.com/gpu={id_}" for id_ in ids)),
    "indexes": lambda ids: Response(envs=variable(*(id_[1:] for id_ in ids))),
    "annotation": lambda ids: Response(annotations=variable(*ids)),
    "named variables": lambda ids: Response(envs=tuple((f"USE_{id_}", "yes") for id_ in ids)),
    "numbered variables": lambda ids: Response(envs=tuple((f"GPU{n}", id_) for n, id_ in enumerate(ids))),
}
OPAQUE = {
    "shared node": lambda ids: Response(devices=nodes(["shared"])),
    "token": lambda ids: Response(envs=variable(next(CALLS))),
    "bit mask": lambda ids: Response(envs=variable(sum(1 << ord(id_[-1]) for id_ in ids))),
    "all": lambda ids: Response(cdi_devices=(f"example.com/gpu={ids[0] if len(ids) == 1 else 'all'}",)),
    "primary": lambda ids: Response(envs=(*variable(*ids), *(("PRIMARY", id_) for id_ in ids[:1]))),
}


@pytest.mark.parametrize("style", [*PER_DEVICE, *OPAQUE])
def test_a_complete_response_gets_no_warning(style):
    assert "allocate-all" not in problems(observed(containers((PER_DEVICE | OPAQUE)[style])))


@pytest.mark.parametrize("style", PER_DEVICE)
@pytest.mark.parametrize("covered", [slice(1), slice(2), slice(-1, None)])
def test_a_response_for_only_some_devices_is_a_warning(style, covered):
    seen = observed(containers(lambda ids: PER_DEVICE[style](ids[covered])))
    assert problems(seen)["allocate-all"] == "warning"


@pytest.mark.parametrize(
    ("health", "expected"),
    [
        ((UNHEALTHY,), None),
        (("Healthy",), "warning"),
        (("Healthy", UNHEALTHY), "warning"),
        ((), "warning"),
    ],
)
def test_a_fault_that_is_gone_after_a_kubelet_restart_is_only_a_warning(health, expected):
    restart = RestartDuringFault(("d0",), tuple(ReceivedList((Device("d0", one),)) for one in health))
    seen = replace(
        observed(), health_changes=(HealthChange(False, 1, ("d0",)),), restart_during_fault=restart
    )
    assert problems(seen).get("health") == expected


@pytest.mark.parametrize(("stage", "key"), [("restart", "kubelet-restart"), ("silent", "kubelet-silent")])
def test_a_register_error_after_a_restart_is_quoted(stage, key):
    seen = observed()
    rejected = replace(seen.registered[0], stage=stage, error="library unloaded")
    waited = (WaitResult("own socket", 8, False), WaitResult(stage, 30, False))
    seen = replace(seen, registered=(*seen.registered, rejected), waited=waited)
    assert problems(seen) == {key: "broken", "own-socket": "warning"}
    assert "library unloaded" in message_of(seen, key)


def test_giving_up_on_devices_names_the_timeout_option():
    for seen in (Observations(GPU), observed(listed=())):
        (failure,) = (one for one in run_checks(CHECKS, seen) if one.outcome == "broken")
        assert "--timeout" in failure.seen
    for devices in ((), (Device("d0", UNHEALTHY),)):
        assert "--timeout" in why_incomplete(observed(listed=(devices,)))
