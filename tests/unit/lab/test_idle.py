"""A lab that nobody looks at for ten minutes ends its processes, and goes on as if nothing had been."""

import os
import sys
from collections.abc import Iterator
from types import SimpleNamespace
from typing import Any

import psutil
import pytest

from kubedev.lab import Lab, registration
from kubedev.lab.run import idle
from kubedev.lab.run.idle import AFTER, Idle

GPU = "nvidia.com/gpu"


class Sleeper:
    """Counts how often it was told to rest."""

    rested = 0

    def suspend(self) -> None:
        self.rested += 1


@pytest.fixture
def watch() -> Any:
    """A watch over one lab, with a clock that is moved by hand; a cell runs."""
    lab, now = Sleeper(), [0.0]
    found = SimpleNamespace(idle=Idle(lambda: [lab], lambda: now[0]), lab=lab)

    def after(seconds: float) -> int:
        now[0] += seconds
        found.idle.ask()
        return lab.rested

    found.after = after
    return found


def test_a_lab_rests_when_nobody_has_looked_for_ten_minutes(watch: Any) -> None:
    watch.idle.ends()
    assert [watch.after(AFTER - 1), watch.after(1)] == [0, 1]


def test_who_looks_or_acts_keeps_it_awake(watch: Any) -> None:
    watch.idle.ends()
    for _ in range(20):
        assert watch.after(AFTER - 1) == 0
        watch.idle.seen()


def test_a_cell_that_runs_for_hours_keeps_it_awake(watch: Any) -> None:
    assert watch.after(20 * AFTER) == 0
    watch.idle.ends()
    assert watch.after(AFTER - 1) == 0
    watch.idle.begins()
    assert watch.after(20 * AFTER) == 0


@pytest.mark.parametrize("session", ["", "/home/me/00-one.ipynb"])
def test_nothing_is_watched_where_no_page_can_be_open(session: str, monkeypatch: pytest.MonkeyPatch) -> None:
    told: list[str] = []
    events = SimpleNamespace(register=lambda event, _: told.append(event))
    shell = SimpleNamespace(get_ipython=lambda: SimpleNamespace(events=events))
    monkeypatch.setitem(sys.modules, "IPython", shell)
    monkeypatch.setattr(idle, "_followed", [])
    monkeypatch.setattr(idle, "EVERY", 1e6)
    monkeypatch.setenv("JPY_SESSION_NAME", session)
    for _ in range(2):
        idle.follow(list)
    assert told == (["pre_run_cell", "post_run_cell"] if session else [])


@pytest.fixture
def lab() -> Iterator[Lab]:
    """A lab with a plugin of four devices and a pod on one of them."""
    with Lab("rests", nodes=1) as made:
        made.plugin(GPU, devices=4)
        made.apply("one-gpu")
        yield made


def test_a_lab_that_rests_has_no_process_and_goes_on_where_it_was(
    lab: Lab, capsys: pytest.CaptureFixture[str]
) -> None:
    stage, before = lab.show(), set(lab.pids().values())
    held, messages = lab.devices_of("trainer"), len(lab.state.messages)
    assert all(map(psutil.pid_exists, before))
    lab.rest()
    stage.sleep()  # after it has shown what there is
    assert (lab.resting, lab.shown_mode) == (True, "asleep")
    assert not any(map(psutil.pid_exists, before))
    assert len(lab.state.messages) == messages, "resting is no message: nothing has happened in the cluster"
    lab.set_health("d3", healthy=False)
    assert (lab.resting, lab.shown_mode, lab.mode) == (False, "live", "live")
    assert "lab rests had ended its processes" in capsys.readouterr().out
    assert lab.devices_of("trainer") == held
    assert (lab.node().capacity[GPU].value(), lab.node().allocatable[GPU].value()) == (4, 3)
    assert [done.action["do"] for done in lab.actions] == ["plugin", "apply", "set_health"]
    assert len(lab.pids()) == len(before)


def test_what_is_real_can_be_asked_for_after_a_rest(lab: Lab) -> None:
    lab.rest()
    assert all(map(psutil.pid_exists, lab.pids().values()))
    lab.rest()
    assert all(map(os.path.isdir, lab.directories.values()))


def test_a_fork_goes_on_while_the_live_run_rests(lab: Lab) -> None:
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


def test_a_lab_that_rests_can_be_closed_begun_anew_and_made_live(lab: Lab) -> None:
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


def test_what_cannot_be_started_again_does_not_rest() -> None:
    with Lab("memory", transport="memory") as lab:
        lab.rest()
        assert not lab.resting, "it costs nothing"
    with registration.RegistrationLab("by-hand") as hands:
        hands.by_hand("example.com/gpu", ["g0"]).start()
        hands.rest()
        assert not hands.resting
    assert idle._followed == []
