"""Tests for the order in which containers start and stop, and for recovery after a kubelet restart."""

from dataclasses import replace

import pytest

from kubedev.api.objects import Container, Pod
from kubedev.kubelet import events as k
from kubedev.kubelet.pods import (
    PodRecord,
    containers_to_start,
    containers_to_stop,
    pod_outcome,
    record_start,
    recover_record,
)
from tests.support.node_world import World, container, pod

INIT, SIDE, OTHER = container("init"), container("side", "Always"), container("other", "Always")
MAIN, MORE = container("main"), container("more")


def a_pod(*apps: Container, init: tuple[Container, ...] = (), policy: str = "Always") -> Pod:
    return replace(pod("p", *apps, init=init), restart_policy=policy)


def bound(new: Pod) -> World:
    world = World()
    world.admit(new)
    return world


def exits(world: World, name: str, code: int = 0) -> list[k.Effect]:
    return world.feed(k.ContainerExited("p", name, code))


def started(effects: list[k.Effect]) -> list[str]:
    return [effect.container for effect in effects if isinstance(effect, k.StartContainer)]


def stopped(effects: list[k.Effect]) -> list[str]:
    return [effect.container for effect in effects if isinstance(effect, k.StopContainer)]


def statuses(effects: list[k.Effect]) -> list[str]:
    return [effect.phase for effect in effects if isinstance(effect, k.PodStatus)]


# Start order


def test_app_containers_wait_for_init_containers_to_exit_but_not_for_sidecars() -> None:
    world = World()
    new = a_pod(MAIN, MORE, init=(SIDE, INIT))
    world.admit(new)
    assert started(world.log) == ["side", "init"]
    assert world.status("p")[0] == "Starting"
    assert sorted(started(exits(world, "init"))) == ["main", "more"]
    assert world.status("p")[0] == "Running"


def test_failed_init_container_restarts_unless_the_policy_is_never() -> None:
    world = bound(a_pod(MAIN, init=(INIT,), policy="OnFailure"))
    assert started(exits(world, "init", 1)) == ["init"]
    world = bound(a_pod(MAIN, init=(INIT,), policy="Never"))
    assert statuses(exits(world, "init", 1)) == ["Failed"]


def test_pod_is_not_finished_while_one_container_still_runs() -> None:
    record = PodRecord(a_pod(MAIN, MORE, policy="Never"), "Starting", running=frozenset({"more"}))
    assert pod_outcome(replace(record, exits=(("main", 0),))) is None


def test_restarting_container_does_not_fail_the_pod() -> None:
    new = a_pod(MAIN, MORE, policy="OnFailure")
    record = PodRecord(new, "Running", exits=(("main", 1), ("more", 0)), starting=frozenset({"main"}))
    assert pod_outcome(record) is None
    assert pod_outcome(replace(record, exits=(("main", 0), ("more", 0)), starting=frozenset())) is not None


@pytest.mark.parametrize(
    ("policy", "code", "phase"),
    [
        ("Never", 0, "Succeeded"),
        ("Never", 3, "Failed"),
        ("OnFailure", 0, "Succeeded"),
        ("OnFailure", 3, "Running"),
        ("Always", 0, "Running"),
    ],
)
def test_restart_policy_and_exit_code_decide_the_phase(policy: str, code: int, phase: str) -> None:
    world = bound(a_pod(MAIN, policy=policy))
    again = started(exits(world, "main", code))
    assert world.status("p")[0] == phase
    assert again == (["main"] if phase == "Running" else [])


# Sidecars


def test_sidecars_stop_last_in_reverse_order() -> None:
    record = PodRecord(
        a_pod(MAIN, init=(SIDE, OTHER)), "Terminating", running=frozenset({"main", "side", "other"})
    )
    order = []
    while names := containers_to_stop(record):
        order.append(names)
        record = replace(record, running=record.running - set(names))
    assert order == [("main",), ("other",), ("side",)]


def test_pod_succeeds_only_after_its_sidecar_has_stopped() -> None:
    world = bound(a_pod(MAIN, init=(SIDE,), policy="Never"))
    effects = exits(world, "main")  # the world stops the sidecar as soon as the kubelet asks
    assert stopped(effects) == ["side"]
    assert statuses(effects) == ["Running", "Succeeded"]
    order = [type(effect).__name__ for effect in effects]
    assert order.index("StopContainer") < len(order) - 1 - order[::-1].index("PodStatus")


def test_sidecar_restarts_regardless_of_the_restart_policy() -> None:
    world = bound(a_pod(MAIN, init=(SIDE,), policy="Never"))
    assert started(exits(world, "side", 1)) == ["side"]


# Backoff


def test_backoff_doubles_up_to_five_minutes() -> None:
    world = bound(a_pod(MAIN))
    waits = []
    for _ in range(8):
        exits(world, "main", 1)
        waited = 0
        while "main" not in world.kubelet.pods["p"].running:
            world.now += 1
            waited += 1
            world.feed(k.NodeStatusDue())
        waits.append(waited)
    assert waits == [0, 10, 20, 40, 80, 160, 300, 300]


def test_backoff_resets_after_a_long_run() -> None:
    world = bound(a_pod(MAIN))
    for _ in range(2):
        exits(world, "main", 1)
        world.now += 601
        world.feed(k.NodeStatusDue())
    exits(world, "main", 1)
    assert "main" in world.kubelet.pods["p"].running


def test_backoff_message_formats_the_delay_like_go() -> None:
    world = bound(a_pod(MAIN))
    for _ in range(5):
        exits(world, "main", 1)
        world.now += 80
        world.feed(k.NodeStatusDue())
    exits(world, "main", 1)
    assert world.status("p")[1] == "back-off 2m40s restarting failed container=main pod=p_default(p)"


def test_first_start_does_not_cause_backoff() -> None:
    record = PodRecord(a_pod(MAIN, MORE), "Running")
    assert record_start(record, "main", 0).back_offs == ()
    assert {c.name for c in containers_to_start(record, 0)} == {"main", "more"}


# Restarts


def test_restarted_kubelet_recovers_running_and_exited_containers() -> None:
    world = bound(a_pod(MAIN, MORE, init=(INIT,), policy="Never"))
    exits(world, "init")
    exits(world, "main")
    before = len(world.log)
    world.restart()
    assert started(world.log[before:]) == []
    assert statuses(world.log[before:]) == ["Running"]
    assert statuses(exits(world, "more")) == ["Succeeded"]


@pytest.mark.parametrize(
    ("policy", "left"),
    [
        ("Always", {}),
        ("OnFailure", {"main": 0}),
        ("Never", {"init": 0, "main": 0, "more": 255}),
    ],
)
def test_exit_codes_kept_after_a_reboot_depend_on_the_restart_policy(
    policy: str, left: dict[str, int]
) -> None:
    new = a_pod(MAIN, MORE, init=(INIT,), policy=policy)
    record = PodRecord(new, "Running", running=frozenset({"more"}), exits=(("init", 0), ("main", 0)))
    found = recover_record(record, reboot=True)
    assert (found.running, dict(found.exits)) == (frozenset(), left)


@pytest.mark.parametrize(("policy", "phase"), [("Always", "Running"), ("Never", "Failed")])
def test_phase_after_a_reboot_depends_on_the_restart_policy(policy: str, phase: str) -> None:
    world = bound(a_pod(MAIN, policy=policy))
    world.restart(reboot=True)
    assert world.status("p")[0] == phase


def test_deleted_pod_continues_terminating_after_a_restart() -> None:
    world = bound(a_pod(MAIN, init=(SIDE,)))
    world.pods["p"] = replace(world.pods["p"], deletion_timestamp=1.0)
    before = len(world.log)
    world.restart()
    effects = world.log[before:]
    assert (started(effects), stopped(effects)) == ([], ["main", "side"])
    assert effects[-1] == k.PodTerminated("p")


def test_pod_that_finished_before_a_restart_can_be_deleted() -> None:
    world = bound(a_pod(MAIN, policy="Never"))
    exits(world, "main")
    world.pods["p"] = replace(world.pods["p"], phase="Succeeded")
    world.restart()
    assert world.feed(k.PodDeleted("p")) == [k.PodTerminated("p")]


def test_rejected_pod_continues_terminating_after_a_restart() -> None:
    """The kubelet rejected a running pod, and restarted after stopping main but before the sidecar."""
    world = bound(a_pod(MAIN, init=(SIDE,)))
    rejected = replace(world.kubelet.pods["p"], phase="Failed", running=frozenset({"side"}))
    world.kubelet = replace(world.kubelet, pods={"p": rejected})
    world.pods["p"] = replace(world.pods["p"], phase="Failed", reason="UnexpectedAdmissionError")
    before = len(world.log)
    world.restart()
    effects = world.log[before:]
    assert (started(effects), stopped(effects), statuses(effects)) == ([], ["side"], [])
    assert world.kubelet.pods["p"].running == frozenset()


def test_deleted_failed_pod_is_terminated_after_a_restart() -> None:
    world = bound(a_pod(MAIN, policy="Never"))
    exits(world, "main", 1)
    world.pods["p"] = replace(world.pods["p"], phase="Failed", deletion_timestamp=1.0)
    before = len(world.log)
    world.restart()
    assert world.log[before:] == [k.PodTerminated("p")]
