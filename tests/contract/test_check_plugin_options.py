"""The options and exit statuses that make `kubedev check-plugin` usable in a plugin's CI."""

import json
import os
import subprocess
import sys
import tempfile
from pathlib import Path
from xml.etree import ElementTree

import pytest

from kubedev.tools.check_plugin.directories import temporary_directories
from kubedev.tools.check_plugin.namespace import isolate_command, namespace_problem
from tests.conftest import ROOT

CHECK = (
    sys.executable,
    "-m",
    "kubedev",
    "check-plugin",
    "--resource",
    "example.com/gpu",
    "--allocations",
    "0",
)
PLUGIN = (sys.executable, "-m", "tests.contract.fake_plugins")
REAL = "/var/lib/kubelet"


def check(*arguments, **variables):
    """Run the command, and return its result and its JSON report."""
    command = [*CHECK, "--json", *map(str, arguments)]
    ran = subprocess.run(command, capture_output=True, text=True, cwd=ROOT, env={**os.environ, **variables})
    assert "Traceback" not in ran.stderr
    return ran, json.loads(ran.stdout or "null")


def outcomes(report):
    return {each["key"]: each["outcome"] for each in report["duties"]}


@pytest.fixture
def namespace_folder():
    with temporary_directories() as directories:
        if problem := namespace_problem(directories.folder):
            pytest.skip(f"user namespaces are not available: {problem}")
        yield directories.folder


def test_timeout_sets_how_long_the_plugin_has_to_register():
    ran, report = check("--timeout", "0.5", "--", "sh", "-c", "exec sleep 1000", "{dir}")
    assert ran.returncode == 1
    assert "0.5 s" in report["duties"][0]["seen"]
    assert set(outcomes(report).values()) == {"broken", "not tested"}


@pytest.mark.slow
def test_a_run_that_allocates_nothing_is_not_a_pass(tmp_path):
    junit = tmp_path / "report.xml"
    ran, report = check("--junit", junit, "--", *PLUGIN, "{dir}", "UnhealthyAndFailing")
    assert ran.returncode == 2
    assert report["outcome"] == outcomes(report)["allocate-one"] == "not tested"
    assert outcomes(report)["pre-start"] == "not applicable"
    assert report["incomplete"] in ran.stderr
    assert ElementTree.parse(junit).getroot().get("errors") == "1"


def test_allowing_a_failure_cannot_make_an_untested_plugin_pass():
    ran, report = check("--allow", "registers", "--", "false", "{dir}")
    assert (ran.returncode, report["outcome"]) == (2, "not tested")


@pytest.mark.slow
def test_an_allowed_failure_is_reported_but_passes():
    ran, report = check("--allow", "allocate-all,health", "--", *PLUGIN, "{dir}", "OneDevicePerContainer")
    assert ran.returncode == 0, ran.stdout
    assert [each["key"] for each in report["duties"] if each["allowed"]] == ["allocate-all"]


@pytest.mark.slow
def test_commands_make_a_device_fail_and_recover(tmp_path):
    fail, recover = 'touch "$FAULTS/$DEVICE_ID"', 'rm "$FAULTS/$DEVICE_ID"'
    options = ("--health-command", fail, "--recover-command", recover)
    ran, report = check(*options, "--", *PLUGIN, "{dir}", "WatchesHealth", FAULTS=str(tmp_path))
    assert (ran.returncode, outcomes(report)["health"]) == (0, "ok")
    assert not list(tmp_path.iterdir())


@pytest.mark.slow
def test_a_failing_health_command_is_not_blamed_on_the_plugin():
    ran, _ = check(
        "--health-command", "echo no such card; exit 7", "--", *PLUGIN, "{registry}", "UsesWatcher"
    )
    assert ran.returncode == 2
    assert "7: no such card" in ran.stderr


def test_a_plugin_that_cannot_know_our_directory_is_not_started(tmp_path):
    ran, report = check("--", "touch", tmp_path / "started")
    assert (ran.returncode, set(outcomes(report).values())) == (2, {"not tested"})
    assert "--isolate" in ran.stderr
    assert not (tmp_path / "started").exists()


def test_a_plugin_that_complains_about_the_real_directory_gets_the_advice_to_isolate_it():
    ran, report = check("--", "sh", "-c", f"echo cannot listen in {REAL}/device-plugins; exit 1", "{socket}")
    assert (ran.returncode, set(outcomes(report).values())) == (2, {"not tested"})
    assert "--isolate" in ran.stderr


@pytest.mark.slow
@pytest.mark.usefixtures("namespace_folder")
@pytest.mark.parametrize(
    ("folder", "plugin"), [("device-plugins", "Plugin"), ("plugins_registry", "UsesWatcher")]
)
def test_isolate_runs_a_plugin_with_a_hard_coded_directory(folder, plugin):
    existed = os.path.exists(REAL)
    ran, report = check("--isolate", "--", *PLUGIN, f"{REAL}/{folder}", plugin)
    assert ran.returncode == 0, ran.stdout
    assert outcomes(report)["kubelet-restart"] == outcomes(report)["starts-again"] == "ok"
    assert os.path.exists(REAL) == existed


def test_isolation_keeps_the_rest_of_var_lib_visible(namespace_folder):
    listed = subprocess.check_output(isolate_command(namespace_folder, ["ls", "-A", "/var/lib"]), text=True)
    assert set(listed.splitlines()) == {*os.listdir("/var/lib"), "kubelet"}


def test_isolate_explains_missing_user_namespaces(namespace_folder, tmp_path):
    # This limit belongs to the throwaway namespace that the shell runs in.
    script = 'echo 0 > /proc/sys/user/max_user_namespaces || exit 77; exec "$@"'
    command = ["sh", "-c", script, "sh", *CHECK, "--isolate", "--", "touch", str(tmp_path / "started")]
    ran = subprocess.run(isolate_command(namespace_folder, command), capture_output=True, text=True, cwd=ROOT)
    if ran.returncode == 77:
        pytest.skip("/proc/sys is read-only")
    assert ran.returncode == 2
    assert "namespace" in ran.stderr
    assert not (tmp_path / "started").exists()


@pytest.mark.parametrize("tmp_is_writable", [True, False])
def test_our_directories_are_no_longer_than_the_real_ones(tmp_path, monkeypatch, tmp_is_writable):
    if not tmp_is_writable and sys.platform != "linux":
        pytest.skip("the short alias needs /proc")
    long = tmp_path / ("x" * 41)
    long.mkdir()
    monkeypatch.setattr(tempfile, "tempdir", str(long))
    monkeypatch.setattr(os, "access", lambda path, mode: tmp_is_writable)
    with temporary_directories() as directories:
        assert len(directories.sockets) <= len(f"{REAL}/device-plugins")
        assert len(directories.registry) <= len(f"{REAL}/plugins_registry")
        subprocess.run(["touch", f"{directories.sockets}/file"], check=True)
    assert not Path(directories.folder).exists()
