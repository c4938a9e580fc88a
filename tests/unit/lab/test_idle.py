"""A cluster that is idle for ten minutes stops its processes, and resumes when it is used again."""

import os
import sys
from collections.abc import Iterator
from types import SimpleNamespace
from typing import Any

import psutil
import pytest

from kubedev.lab import Lab, registration
from kubedev.lab.run import idle
from kubedev.lab.run.idle import IDLE_TIMEOUT, ActivityTracker
from tests.support.system import needs_unix_sockets

GPU = "nvidia.com/gpu"


class FakeCluster:
    """A cluster that only counts how often it was suspended."""

    suspensions = 0

    def suspend(self) -> None:
        self.suspensions += 1


@pytest.fixture
def watch() -> Any:
    """Return an idle monitor for one cluster, with a manual clock. A cell is running at first."""
    lab, now = FakeCluster(), [0.0]
    found = SimpleNamespace(idle=ActivityTracker(lambda: [lab], lambda: now[0]), lab=lab)

    def after(seconds: float) -> int:
        now[0] += seconds
        found.idle.suspend_if_idle()
        return lab.suspensions

    found.after = after
    return found


def test_cluster_is_suspended_after_ten_idle_minutes(watch: Any) -> None:
    watch.idle.on_cell_end()
    assert [watch.after(IDLE_TIMEOUT - 1), watch.after(1)] == [0, 1]


def test_activity_resets_the_idle_timer(watch: Any) -> None:
    watch.idle.on_cell_end()
    for _ in range(20):
        assert watch.after(IDLE_TIMEOUT - 1) == 0
        watch.idle.record_activity()


def test_long_running_cell_prevents_suspension(watch: Any) -> None:
    assert watch.after(20 * IDLE_TIMEOUT) == 0
    watch.idle.on_cell_end()
    assert watch.after(IDLE_TIMEOUT - 1) == 0
    watch.idle.on_cell_start()
    assert watch.after(20 * IDLE_TIMEOUT) == 0


@pytest.mark.parametrize("session", ["", "/home/me/00-one.ipynb"])
def test_idle_monitor_is_installed_only_in_a_jupyter_session(
    session: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    registered: list[str] = []
    events = SimpleNamespace(register=lambda event, _: registered.append(event))
    shell = SimpleNamespace(get_ipython=lambda: SimpleNamespace(events=events))
    monkeypatch.setitem(sys.modules, "IPython", shell)
    monkeypatch.setattr(idle, "_trackers", [])
    monkeypatch.setattr(idle, "CHECK_INTERVAL", 1e6)
    monkeypatch.setenv("JPY_SESSION_NAME", session)
    for _ in range(2):
        idle.start_tracking(list)
    assert registered == (["pre_run_cell", "post_run_cell"] if session else [])


@pytest.fixture
def lab() -> Iterator[Lab]:
    """Start a cluster with a four-device plugin and a pod that uses one device."""
    with Lab("rests", nodes=1) as made:
        made.plugin(GPU, devices=4)
        made.apply("one-gpu")
        yield made


@needs_unix_sockets
def test_suspended_cluster_has_no_processes_and_resumes_with_the_same_state(
    lab: Lab, capsys: pytest.CaptureFixture[str]
) -> None:
    stage, before = lab.show(), set(lab.pids().values())
    held, messages = lab.devices_of("trainer"), len(lab.state.messages)
    assert all(map(psutil.pid_exists, before))
    lab.rest()
    stage.sleep()  # Let the widget finish drawing first.
    assert (lab.resting, lab.shown_mode) == (True, "asleep")
    assert not any(map(psutil.pid_exists, before))
    assert len(lab.state.messages) == messages, "suspending must not add messages"
    lab.set_health("d3", healthy=False)
    assert (lab.resting, lab.shown_mode, lab.mode) == (False, "live", "live")
    assert "lab rests had ended its processes" in capsys.readouterr().out
    assert lab.devices_of("trainer") == held
    assert (lab.node().capacity[GPU].value(), lab.node().allocatable[GPU].value()) == (4, 3)
    assert [done.action["do"] for done in lab.actions] == ["plugin", "apply", "set_health"]
    assert len(lab.pids()) == len(before)


@needs_unix_sockets
def test_asking_for_pids_or_directories_resumes_the_cluster(lab: Lab) -> None:
    lab.rest()
    assert all(map(psutil.pid_exists, lab.pids().values()))
    lab.rest()
    assert all(map(os.path.isdir, lab.directories.values()))


@needs_unix_sockets
def test_fork_keeps_working_while_the_live_cluster_is_suspended(lab: Lab) -> None:
    lab.back()
    lab.set_health("d0", healthy=False)
    lab.rest()
    assert (lab.mode, lab.shown_mode) == ("fork", "fork")
    lab.set_health("d1", healthy=False)
    assert lab.resting
    lab.back_to_live()
    assert lab.shown_mode == "asleep"
    lab.set_health("d2", healthy=False)
    assert lab.node().allocatable[GPU].value() == 3


def test_suspended_cluster_can_go_live_be_reset_and_be_closed(lab: Lab) -> None:
    lab.rest()
    lab.go_live()
    assert (lab.resting, len(lab.devices_of("trainer"))) == (False, 1)
    lab.rest()
    lab.reset()
    assert not lab.resting
    lab.rest()
    lab.close()
    assert (lab.closed, lab.shown_mode) == (True, "closed")
    lab.rest()
    assert not lab.resting


def test_in_memory_and_registration_labs_are_not_suspended() -> None:
    with Lab("memory", transport="memory") as lab:
        lab.rest()
        assert not lab.resting, "an in-memory cluster has no processes to stop"
    with registration.RegistrationLab("by-hand") as manual:
        manual.by_hand("example.com/gpu", ["g0"]).start()
        manual.rest()
        assert not manual.resting
    assert idle._trackers == []
