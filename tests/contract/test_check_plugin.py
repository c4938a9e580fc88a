"""`kubedev check-plugin`: good plugins pass, each bug fails the right check, and nothing is left behind."""

import json
import math
import os
import re
import shutil
import signal
import subprocess
import sys
import time
from collections.abc import Iterator
from dataclasses import replace
from functools import partial
from pathlib import Path
from xml.etree import ElementTree

import psutil
import pytest

from kubedev.core import registration
from kubedev.deviceplugin.checks import CHECKS, Limits, Verdict, run_checks
from kubedev.tools.check_plugin import fake_kubelet
from kubedev.tools.check_plugin.directories import temporary_directories
from kubedev.tools.check_plugin.stages import PluginCheck
from kubedev.wire.socket_dir import create_private_directory
from tests.conftest import ROOT
from tests.contract import fake_plugins
from tests.contract.harness import PATIENCE
from tests.contract.program import STARTED

GPU = "example.com/gpu"
PLUGIN = (sys.executable, "-m", "tests.contract.fake_plugins")
CHECK = (sys.executable, "-m", "kubedev", "check-plugin", "--resource", GPU)
OWN = (sys.executable, "-m", "kubedev", "plugin", "--kubelet-socket", "{socket}", "--devices", "2")
QUICK = Limits(own_socket=1, allocations=50, held=0.2, slow_allocate=math.inf)
"""Shortens the waits that most tests aren't about."""

TIMED = {
    "list-at-once",
    "allocate-one",
    "allocate-again",
    "allocate-all",
    "allocate-together",
    "ends",
    "memory",
}
"""These checks may give a warning on a slow machine."""


def observe(plugin, limits=QUICK, directory="sockets", **commands):
    """Run every stage on a class from fake_plugins, and return the observations."""
    with temporary_directories() as directories:
        command = [*PLUGIN, getattr(directories, directory), plugin.__name__]
        seen = PluginCheck(GPU, directories, command, limits).run(**commands)
    assert not Path(directories.folder).exists()
    return seen


def verdicts_for(plugin, limits=QUICK, **options):
    return {verdict.duty.key: verdict for verdict in run_checks(CHECKS, observe(plugin, limits, **options))}


def with_outcome(verdicts: dict[str, Verdict], outcome: str) -> dict[str, str]:
    return {key: verdict.seen for key, verdict in verdicts.items() if verdict.outcome == outcome}


@pytest.fixture
def scratch() -> Iterator[Path]:
    """A TMPDIR for the command, which must leave no files or processes behind."""
    path = Path(create_private_directory())
    yield path
    assert _left(path) == []
    shutil.rmtree(path)


def _left(scratch: Path) -> list[str]:
    """Wait for the folder's files and the processes that use it to disappear, and return any that remain."""
    until = time.monotonic() + PATIENCE
    while found := [p.name for p in scratch.iterdir()] + _processes(str(scratch)):
        if time.monotonic() > until:
            return found
        time.sleep(0.05)
    return []


def _processes(mark: str) -> list[str]:
    found = []
    for process in psutil.process_iter():
        try:
            if process.status() != psutil.STATUS_ZOMBIE and mark in process.environ().get("TMPDIR", ""):
                found.append(" ".join(process.cmdline()))
        except psutil.Error:
            continue
    return found


def check(scratch: Path, *arguments: str) -> "subprocess.CompletedProcess[str]":
    environment = {**os.environ, "TMPDIR": str(scratch)}
    return subprocess.run(
        [*CHECK, *arguments], capture_output=True, text=True, timeout=120, env=environment, cwd=ROOT
    )


# Good plugins


@pytest.mark.slow
def test_kubedevs_own_plugin_passes_without_warnings(scratch: Path) -> None:
    ran = check(scratch, "--json", "--allocations", "50", "--", *OWN)
    report = json.loads(ran.stdout)
    assert ran.returncode == 0, ran.stdout
    assert {each["key"] for each in report["duties"] if each["outcome"] == "warning"} <= TIMED
    assert all(
        each[part] for each in report["duties"] for part in ("key", "asks", "source", "seen", "advice")
    )


def test_a_correct_plugin_passes_and_only_its_health_is_not_tested() -> None:
    verdicts = verdicts_for(fake_plugins.Plugin, replace(QUICK, own_socket=60))
    assert with_outcome(verdicts, "broken") == {}
    assert with_outcome(verdicts, "warning").keys() <= TIMED
    assert with_outcome(verdicts, "not tested").keys() == {"health"}
    assert with_outcome(verdicts, "not applicable").keys() == {
        "cdi-names",
        "plugin-watcher",
        "preferred-answer",
        "preferred-choice",
        "pre-start",
    }


def test_a_sloppy_plugin_that_works_only_gets_warnings() -> None:
    verdicts = verdicts_for(fake_plugins.Sample)
    assert with_outcome(verdicts, "broken") == {}
    assert with_outcome(verdicts, "warning").keys() - TIMED == {
        "allocate-unknown",
        "list-on-change",
        "own-socket",
        "socket-left",
    }


@pytest.mark.parametrize(
    ("plugin", "warnings"),
    [
        (fake_plugins.CrashesOnEmptyRequest, {"allocate-empty"}),
        (fake_plugins.ExitsWithKubelet, {"kubelet-restart", "kubelet-silent", "own-socket"}),
        (fake_plugins.EmptyFirstAndLast, set()),
    ],
)
@pytest.mark.slow
def test_quirks_of_real_plugins_are_not_failures(
    plugin: type[fake_plugins.Plugin], warnings: set[str]
) -> None:
    verdicts = verdicts_for(plugin, replace(QUICK, own_socket=4))
    assert with_outcome(verdicts, "broken") == {}
    assert with_outcome(verdicts, "warning").keys() - TIMED == warnings


# Plugins with one bug each


FAULTS = {
    fake_plugins.RegistersFirst: "serves-first",
    fake_plugins.OldVersion: "version",
    fake_plugins.PercentEndpoint: "endpoint",
    fake_plugins.NoOptions: "options",
    fake_plugins.NoList: "list-at-once",
    fake_plugins.ReturnsFromList: "list-stream",
    fake_plugins.RejectsConcurrentCalls: "allocate-together",
    fake_plugins.LargeList: "message-size",
    fake_plugins.ForgetsIds: "same-ids",
    fake_plugins.AnswersEachDevice: "one-answer",
    fake_plugins.RemembersAllocations: "allocate-again",
    fake_plugins.CrashesOnAllocate: "stays-up",
    fake_plugins.IgnoresRestarts: "kubelet-restart",
    fake_plugins.GivesUp: "kubelet-silent",
    fake_plugins.IgnoresSigterm: "ends",
    fake_plugins.Leaks: "memory",
    fake_plugins.PreStartFails: "pre-start",
    fake_plugins.RejectedOnSecondStart: "starts-again",
    fake_plugins.InvalidId: "utf-8",
    fake_plugins.InvalidTextLater: "utf-8",
}
SHORTER = {
    fake_plugins.RejectedOnSecondStart: replace(QUICK, renamed=2),
    fake_plugins.RegistersFirst: replace(QUICK, renamed=1),
    fake_plugins.OldVersion: replace(QUICK, renamed=1),
    fake_plugins.PercentEndpoint: replace(QUICK, renamed=1),
    fake_plugins.NoOptions: replace(QUICK, renamed=1),
    fake_plugins.NoList: replace(QUICK, list=1),
    fake_plugins.ReturnsFromList: replace(QUICK, allocations=10, renamed=2),
    fake_plugins.RejectsConcurrentCalls: replace(QUICK, allocations=0),
    # No overall time budget may excuse this plugin, however small it is.
    fake_plugins.IgnoresRestarts: replace(QUICK, own_socket=0.5, restart=1, total=0.01),
    fake_plugins.GivesUp: replace(QUICK, own_socket=0.5, restart=8),
    fake_plugins.IgnoresSigterm: replace(QUICK, own_socket=0.5, end=1),
    fake_plugins.Leaks: replace(QUICK, own_socket=0.5, allocations=500, allocating=0.01),
}
CONSEQUENCES = {
    fake_plugins.RejectedOnSecondStart: {"version"},
    fake_plugins.RemembersAllocations: {"allocate-all", "allocate-together", "memory", "kubelet-restart"},
    fake_plugins.CrashesOnAllocate: {"allocate-one"},
    fake_plugins.IgnoresRestarts: {"own-socket"},
}


@pytest.mark.parametrize("fault", FAULTS, ids=lambda fault: fault.__name__)
@pytest.mark.slow
def test_each_bug_fails_its_check(fault: type[fake_plugins.Plugin], monkeypatch: pytest.MonkeyPatch) -> None:
    if fault is not fake_plugins.RegistersFirst:  # That test waits ten seconds, like a real kubelet.
        monkeypatch.setattr(registration, "DIAL_TIMEOUT", 4.0)
    verdicts = verdicts_for(fault, SHORTER.get(fault, QUICK))
    broken = with_outcome(verdicts, "broken")
    assert FAULTS[fault] in broken, verdicts[FAULTS[fault]]
    assert broken.keys() - {FAULTS[fault]} <= CONSEQUENCES.get(fault, set()), broken
    if "starts-again" in broken:
        assert verdicts["same-ids"].outcome == "not tested"


UNREGISTERED = replace(QUICK, own_socket=0.2, restart=0.5, renamed=1, allocations=0)


@pytest.mark.parametrize(
    ("plugin", "limits", "expected"),
    [
        (fake_plugins.NeverCleansUp, UNREGISTERED, {"socket-left": "warning", "starts-again": "broken"}),
        (fake_plugins.WaitsForItsStream, replace(UNREGISTERED, end=1), {"ends": "broken"}),
        (
            fake_plugins.CrashesAndStaysDown,
            replace(UNREGISTERED, register=12),
            {"own-socket": "broken", "kubelet-restart": "broken"},
        ),
        (fake_plugins.OnlyExits, QUICK, {"kubelet-renamed": "not tested"}),
        (fake_plugins.StartsUnhealthy, QUICK, {"health": "not tested"}),
    ],
)
@pytest.mark.slow
def test_no_check_passes_because_of_an_earlier_one(plugin, limits, expected):
    verdicts = verdicts_for(plugin, limits)
    assert {key: verdicts[key].outcome for key in expected} == expected


@pytest.mark.slow
def test_a_dead_plugins_connection_errors_are_not_its_answers():
    with temporary_directories() as directories:
        plugin = subprocess.Popen(
            [*PLUGIN, directories.sockets, "CrashesOnUnknownDevice"], cwd=ROOT, text=True
        )
        STARTED.append(plugin)
        seen = PluginCheck(GPU, directories, limits=UNREGISTERED).run()
    outcomes = {verdict.duty.key: verdict.outcome for verdict in run_checks(CHECKS, seen)}
    assert plugin.wait(PATIENCE) == 2
    assert (outcomes["allocate-unknown"], outcomes["allocate-empty"]) == ("warning", "not tested")


def test_a_plugin_can_register_through_plugins_registry(monkeypatch) -> None:
    patient = partial(fake_kubelet.PluginWatcher, get_info_timeout=PATIENCE)  # for a busy machine
    monkeypatch.setattr(fake_kubelet, "PluginWatcher", patient)
    verdicts = verdicts_for(fake_plugins.UsesWatcher, directory="registry")
    assert with_outcome(verdicts, "broken") == {}
    assert with_outcome(verdicts, "not tested").keys() == {"health"}
    assert with_outcome(verdicts, "ok").keys() >= {
        "plugin-watcher",
        "kubelet-restart",
        "starts-again",
        "same-ids",
    }
    assert with_outcome(verdicts, "not applicable").keys() >= {
        "own-socket",
        "kubelet-renamed",
        "kubelet-silent",
    }


def test_a_slow_get_info_fails_however_long_the_timeout_is(monkeypatch) -> None:
    """https://github.com/kubernetes/kubernetes/issues/127457"""

    def has_outcome(check):  # Don't wait for the kubelet's further attempts.
        return bool(check.observed.registered or check.observed.watcher_errors)

    monkeypatch.setattr(PluginCheck, "_tried_to_register", has_outcome)
    limits = replace(QUICK, register=PATIENCE, call=PATIENCE, renamed=0.1)
    verdict = verdicts_for(fake_plugins.SlowGetInfo, limits, directory="registry")["registers"]
    assert verdict.outcome == "broken"
    assert "code = DeadlineExceeded desc = context deadline exceeded" in verdict.seen
    assert all("GetInfo" in text and " 1 s" in text for text in (verdict.seen, verdict.duty.advice))


def test_a_plugin_in_plugins_registry_is_told_to_return_a_full_path() -> None:
    verdicts = verdicts_for(fake_plugins.UsesWatcherWithFileName, directory="registry")
    assert "endpoint" in with_outcome(verdicts, "broken")
    check = verdicts["endpoint"].duty
    assert all("full path" in text and "empty" in text for text in (check.asks, check.advice))


def test_a_rejected_handshake_is_reported_with_the_kubelets_message() -> None:
    verdicts = verdicts_for(
        fake_plugins.UsesWatcherWithOldVersion, replace(QUICK, renamed=0.1), directory="registry"
    )
    assert "is not among plugin supported versions [v1alpha]" in with_outcome(verdicts, "broken")["registers"]


def test_a_plugin_that_ignores_a_device_failure_fails_the_health_check() -> None:
    limits = replace(QUICK, health=1)
    verdicts = verdicts_for(fake_plugins.Plugin, limits, health_command="true")
    assert with_outcome(verdicts, "broken").keys() == {"health"}


@pytest.mark.parametrize(
    ("plugin", "seconds", "outcome"),
    [
        (fake_plugins.SendsOnlyChanges, 30, "broken"),
        (fake_plugins.StopsWatchingHealth, 1, "broken"),
        (fake_plugins.DropsFailedDevices, 30, "warning"),
    ],
)
def test_a_failure_must_be_reported_in_a_full_list_after_a_kubelet_restart(
    plugin, seconds, outcome, tmp_path, monkeypatch
):
    monkeypatch.setenv("FAULTS", str(tmp_path))
    limits = replace(QUICK, health=seconds, allocations=0)
    verdicts = verdicts_for(plugin, limits, health_command='touch "$FAULTS/$DEVICE_ID"')
    assert verdicts["health"].outcome == outcome
    assert with_outcome(verdicts, "broken").keys() <= {"health"}


@pytest.mark.slow
def test_a_forgotten_fault_is_a_warning_and_the_device_is_repaired_afterward(tmp_path, monkeypatch):
    monkeypatch.setenv("FAULTS", str(tmp_path))
    commands = {"health_command": 'touch "$FAULTS/$DEVICE_ID"', "recover_command": 'rm "$FAULTS/$DEVICE_ID"'}
    verdicts = verdicts_for(fake_plugins.ForgetsFaults, replace(QUICK, list=8, allocations=0), **commands)
    assert verdicts["health"].outcome == "warning"
    assert with_outcome(verdicts, "broken") == {}
    assert not list(tmp_path.iterdir())


# The command


@pytest.mark.slow
def test_the_rows_agree_with_the_summary_when_a_restart_reveals_a_fault(scratch: Path) -> None:
    ran = check(scratch, "--allocations", "0", "--", *PLUGIN, "{dir}", "RepeatsDevicesAfterRestart")
    rows = re.findall(r"^\S (not \w+|\w+) +(\S+) ", ran.stdout, re.M)
    assert sorted(key for _, key in rows) == sorted(one.key for one in CHECKS)
    assert [key for label, key in rows if label == "failed"] == ["device-ids"]
    assert (ran.returncode, " 1 failed" in ran.stdout) == (1, True)


@pytest.mark.parametrize(
    ("arguments", "message"),
    [
        (["--", "no-such-plugin"], "no-such-plugin: No such file or directory"),
        (["--", "/"], "/: Permission denied"),
        (["--running", "nowhere"], "nowhere is not a directory"),
        (["--running", "/dev/null"], "/dev/null is not a directory"),
        (["--running", str(ROOT)], "files that are neither sockets nor"),
        (["--junit", "no/where.xml", "--", "true"], "no/where.xml: No such file or directory"),
        (["--allow", "health,helth", "--", "true"], "unknown check 'helth'"),
        (["--timeout", "nan", "--", "true"], "--timeout"),
        (["--isolate", "--running", "x"], "--isolate can't be used with --running"),
        ([], "expected either -- COMMAND"),
        (["--running", "x", "--", "true"], "expected either -- COMMAND"),
    ],
)
def test_bad_arguments_exit_with_status_2(scratch: Path, arguments: list[str], message: str) -> None:
    ran = check(scratch, *arguments)
    assert ran.returncode == 2, ran.stdout
    assert message in ran.stderr
    assert "Traceback" not in ran.stderr


@pytest.mark.parametrize("name", ["100%", "a%20b", "a#b", "a?b"])
def test_a_folder_that_a_kubelet_would_misread_is_named_as_the_cause(scratch: Path, name: str) -> None:
    (folder := scratch / name).mkdir()
    ran = check(scratch, "--running", str(folder), "--timeout", "1")
    folder.rmdir()
    assert ran.returncode == 2
    assert f"{folder}: " in ran.stderr


@pytest.mark.parametrize(("command", "message"), [("exit 3", "exit status 3"), ("kill -9 $$", "signal 9")])
def test_a_plugin_that_exits_before_it_registers_fails(scratch: Path, command: str, message: str) -> None:
    ran = check(scratch, "--", "sh", "-c", f"echo no device >&2; {command}", "{dir}")
    assert ran.returncode == 1
    line = re.search(r"✗ failed +registers +(.*(\n .*)?)", ran.stdout)
    assert line, ran.stdout
    assert message in " ".join(line[1].split())
    assert "no device" in ran.stdout
    assert "\x1b" not in ran.stdout


@pytest.mark.slow
def test_json_and_junit_report_the_same_failure(scratch: Path, tmp_path: Path) -> None:
    file = tmp_path / "report.xml"
    ran = check(scratch, "--junit", str(file), "--json", "--", *PLUGIN, "{dir}", "OldVersion")
    report = json.loads(ran.stdout)
    suite = ElementTree.parse(file).getroot()
    assert ran.returncode == 1
    assert report["outcome"] == "broken"
    broken = [duty["key"] for duty in report["duties"] if duty["outcome"] == "broken"]
    assert broken == [case.get("name") for case in suite if case.find("failure") is not None] == ["version"]
    assert suite.get("tests") == str(len(CHECKS)) == str(len(report["duties"]))
    assert suite.get("failures") == "1"
    assert any("requested API version" in line for line in report["output"])


def test_a_child_in_its_own_session_is_killed_too(scratch: Path) -> None:
    ran = check(scratch, "--", "sh", "-c", "setsid sleep 1000 & sleep 1; exit 4", "{dir}")
    assert ran.returncode == 1


@pytest.mark.parametrize("number", [signal.SIGINT, signal.SIGTERM, signal.SIGKILL])
def test_nothing_is_left_behind_after_a_signal(scratch: Path, number: signal.Signals) -> None:
    command = ["--", "sh", "-c", "setsid sleep 1000 & exec sleep 1000", "{dir}"]
    environment = {**os.environ, "TMPDIR": str(scratch)}
    process = subprocess.Popen(
        [*CHECK, *command], env=environment, cwd=ROOT, stdout=subprocess.DEVNULL, text=True
    )
    STARTED.append(process)
    until = time.monotonic() + PATIENCE
    while _processes(str(scratch)).count("sleep 1000") != 2:
        assert time.monotonic() < until
        time.sleep(0.05)
    (folder,) = Path("/tmp").glob(f"kubedev-{process.pid:x}-*")
    assert len(str(folder / "d")) <= len("/var/lib/kubelet/device-plugins"), "even though TMPDIR is long"
    process.send_signal(number)
    assert process.wait(PATIENCE) == (-9 if number == signal.SIGKILL else 2)
    until = time.monotonic() + PATIENCE
    while folder.exists():
        assert time.monotonic() < until
        time.sleep(0.05)


@pytest.mark.slow
def test_a_plugin_that_was_already_running_keeps_running(scratch: Path, directory: Path) -> None:
    plugin = subprocess.Popen([*PLUGIN, str(directory)], cwd=ROOT, text=True)
    STARTED.append(plugin)
    ran = check(scratch, "--json", "--allocations", "0", "--running", str(directory))
    report = {duty["key"]: duty["outcome"] for duty in json.loads(ran.stdout)["duties"]}
    assert ran.returncode == 0, ran.stdout
    assert [report[key] for key in ("ends", "socket-left", "starts-again", "stays-up")] == ["not tested"] * 4
    assert report["kubelet-restart"] == report["same-ids"] == "ok"
    assert plugin.poll() is None
    assert not (directory / "kubelet.sock").exists()
    plugin.terminate()
    assert plugin.wait(PATIENCE) == 0
