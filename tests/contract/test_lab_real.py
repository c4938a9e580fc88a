"""A cluster that uses gRPC and runs plugins and containers as processes: cleanup, crashes and restarts."""

import json
import os
import shutil
import signal
import socket
import stat
import subprocess
import sys
import tempfile
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from pathlib import Path

import pytest

from kubedev.api.manifests import load
from kubedev.cluster import events as e
from kubedev.cluster.state import ClusterState
from kubedev.core.plugin import Plugin, make_devices
from kubedev.lab.session import Lab
from kubedev.wire.processes.container_runtime import ContainerCallbacks, ProcessRuntime
from kubedev.wire.processes.plugin_process import PluginProcess
from tests.contract.harness import PATIENCE, Notes, eventually, nothing_left_behind
from tests.support.builders import container_document, pod_yaml

GPU = "nvidia.com/gpu"
UNSUPPORTED = 'requested API version "v1alpha" is not supported by kubelet. Supported version is ["v1beta1"]'
HOLDER = """
import json, os, sys
from kubedev.lab.session import Lab
from tests.support.builders import container_document, node_yaml, pod_yaml
lab = Lab(sys.argv[1])
lab.plugin("nvidia.com/gpu", 4)
lab.apply("two-gpus")
lab.apply("one-gpu")
state = lab.state
print(json.dumps({
    "pids": [c.pid for c in state.containers.values()] + [p.pid for p in state.plugins.values()],
    "directories": list(lab.cluster._world.directories.values()),
    "phases": [pod.phase for pod in state.store.pods.values()],
}), flush=True)
"""
STAYS = HOLDER + "sys.stdin.read()\n"
WAITS = f"""{HOLDER}
import functools
announce = functools.cache(lambda: print("waiting", flush=True))
lab.wait(lambda state: announce(), timeout=60)
lab.close()
print("closed", flush=True)
"""


def pod(name, gpus=0, policy="Always", **spec):
    return pod_yaml(name, limits={GPU: gpus} if gpus else None, restartPolicy=policy, **spec)


@pytest.fixture
def lab() -> Iterator[Lab]:
    with nothing_left_behind():
        with Lab("real", nodes=1) as lab:
            directories = directories_of(lab)
            yield lab
            started = pids(lab.state)
        assert not any(map(alive, started))
        assert not any(map(os.path.exists, directories))


def directories_of(lab: Lab) -> list[str]:
    return list(lab.cluster._world.directories.values())  # type: ignore[attr-defined]


def pids(state: ClusterState) -> list[int]:
    found = [*state.containers.values(), *state.plugins.values()]
    return [each.pid for each in found if each.pid is not None]


def alive(pid: int) -> bool:
    """Return whether a process is running. A zombie doesn't count."""
    try:
        return "Z" not in Path(f"/proc/{pid}/stat").read_text("utf-8").rpartition(")")[2].split()[0]
    except OSError:
        return False


@contextmanager
def kernel_process(program: str, name: str = "lab") -> Iterator[subprocess.Popen[str]]:
    """Run a cluster in a separate process, as a notebook's kernel does."""
    process = subprocess.Popen(
        [sys.executable, "-c", program, name],
        stdin=subprocess.PIPE,
        stdout=subprocess.PIPE,
        text=True,
        start_new_session=True,
    )
    try:
        yield process
    finally:
        process.kill()
        process.communicate()


def first_line(process: subprocess.Popen[str]) -> dict[str, list[object]]:
    assert process.stdout is not None
    found: dict[str, list[object]] = json.loads(process.stdout.readline())
    return found


def tcp_sockets(pid: int) -> set[str]:
    """Return the inodes of a process's TCP sockets."""
    tables = [Path(f"/proc/{pid}/net/{kind}").read_text("utf-8").splitlines()[1:] for kind in ("tcp", "tcp6")]
    inodes = {line.split()[9] for table in tables for line in table}
    found = set()
    for path in Path(f"/proc/{pid}/fd").iterdir():
        with suppress(OSError):
            found.add(os.readlink(path).removeprefix("socket:[").removesuffix("]"))
    return found & inodes


# Isolation and cleanup


def test_two_clusters_share_no_directories_or_processes() -> None:
    with kernel_process(STAYS) as one, kernel_process(STAYS) as two:
        first, second = first_line(one), first_line(two)
        assert first["phases"] == second["phases"] == ["Running", "Running"]
        directories = [*first["directories"], *second["directories"]]
        assert len(set(directories)) == 4
        assert not set(first["pids"]) & set(second["pids"])


def test_directories_are_private_and_short(lab: Lab) -> None:
    for directory in directories_of(lab):
        assert stat.S_IMODE(os.stat(directory).st_mode) == 0o700
        assert len(directory) < 54, "socket names must still fit in the 107-byte limit"


def test_no_process_opens_a_tcp_socket(lab: Lab) -> None:
    with socket.create_server(("127.0.0.1", 0)):
        assert tcp_sockets(os.getpid()), "tcp_sockets must detect a socket"
    before = tcp_sockets(os.getpid())
    lab.plugin(GPU, 4)
    lab.apply(pod("web", 2))
    assert tcp_sockets(os.getpid()) == before
    for pid in pids(lab.state):
        assert tcp_sockets(pid) == set(), pid


def test_a_killed_kernel_leaves_no_process() -> None:
    with kernel_process(STAYS) as kernel:
        found = first_line(kernel)
        assert len(found["pids"]) == 3
        assert all(alive(int(str(pid))) for pid in found["pids"])
        kernel.kill()
        assert eventually(lambda: not any(alive(int(str(pid))) for pid in found["pids"]))
        for directory in found["directories"]:  # the killed kernel couldn't remove them
            with suppress(
                FileNotFoundError
            ):  # any other kubedev process may remove a dead run's folder first
                assert set(os.listdir(str(directory))) <= {"kubelet.sock", "pod-resources"}
            shutil.rmtree(str(directory), ignore_errors=True)


@pytest.mark.parametrize("target", ["the process", "its whole group", "another thread"])
def test_ctrl_c_interrupts_a_wait_and_the_cluster_still_closes_cleanly(target: str) -> None:
    block = "import signal; signal.pthread_sigmask(signal.SIG_BLOCK, [signal.SIGINT])\n"
    script = WAITS.replace("lab.wait(", f"{block}lab.wait(") if target == "another thread" else WAITS
    with kernel_process(script) as kernel:
        found = first_line(kernel)
        assert kernel.stdout.readline() == "waiting\n"
        send = os.kill if target == "the process" else os.killpg
        send(kernel.pid, signal.SIGINT)
        output, _ = kernel.communicate(timeout=PATIENCE)
        assert output.splitlines()[1:] == ["closed"]  # The first line says that the wait was interrupted.
        assert not any(alive(int(str(pid))) for pid in found["pids"])
        assert not any(Path(str(directory)).exists() for directory in found["directories"])


def test_cluster_works_with_a_long_temporary_directory(
    monkeypatch: pytest.MonkeyPatch, tmp_path: Path
) -> None:
    long = tmp_path / ("d" * 80)
    long.mkdir()
    monkeypatch.setattr(tempfile, "tempdir", str(long))
    with Lab("long", nodes=1) as lab:
        lab.plugin(GPU, 1)
        assert lab.node().allocatable[GPU].value() == 1
    assert list(long.iterdir()) == []


# Rejected plugins


@pytest.mark.parametrize(
    ("resource", "version", "text"),
    [
        (GPU, "v1alpha", UNSUPPORTED),
        ("gpu", "v1beta1", 'the ResourceName "gpu" is invalid'),
        ("kubernetes.io/gpu", "v1beta1", 'the ResourceName "kubernetes.io/gpu" is invalid'),
    ],
)
def test_rejected_plugin_gets_the_kubernetes_message_and_stops(
    lab: Lab, resource: str, version: str, text: str
) -> None:
    notes = Notes()
    plugin = PluginProcess(
        Plugin(resource, make_devices(2)),
        directories_of(lab)[0],
        lambda event: notes.add((event.event, event.error)),
        version,
    )
    plugin.start()
    notes.has(("stopped", ""))
    assert ("refused", f"rpc error: code = Unknown desc = {text}") in notes.all
    lab.wait()
    assert resource not in lab.node().capacity


def test_cluster_state_records_a_rejected_plugin(lab: Lab) -> None:
    lab.plugin("gpu", 2)
    plugin = lab.state.plugins["gpu-node-1", "gpu"]
    assert (plugin.phase, plugin.error) == ("refused", 'the ResourceName "gpu" is invalid')
    assert plugin.pid is not None
    pid = plugin.pid
    assert eventually(lambda: not alive(pid))


# Crashes and restarts


def test_a_kubelet_restart_keeps_running_pods_and_their_devices(lab: Lab) -> None:
    lab.plugin(GPU, 4)
    lab.apply(pod("web", 2))
    container = lab.state.containers["default/web", "main"]
    lab.restart_kubelet()
    assert lab.pod("web").phase == "Running"
    assert lab.devices_of("web") == ("d0", "d1")
    assert lab.state.containers["default/web", "main"] == container
    assert container.pid is not None
    assert alive(container.pid)
    lab.apply(pod("next", 2))
    assert lab.devices_of("next") == ("d2", "d3")


def test_a_kubelet_restart_does_not_run_an_init_container_again(lab: Lab) -> None:
    lab.apply(pod("web", initContainers=[container_document("first")]))
    lab.restart_kubelet()
    assert lab.state.containers["default/web", "first"].attempt == 0
    assert lab.pod("web").phase == "Running"


def test_reboot_kills_all_processes_and_rejects_pods_whose_plugin_is_not_back(lab: Lab) -> None:
    lab.plugin(GPU, 4)
    lab.apply(pod("web", 2))
    lab.apply(pod("plain"))
    before = pids(lab.state)
    lab.restart_kubelet(reboot=True)
    assert eventually(lambda: not any(map(alive, before)))
    web = lab.pod("web")
    assert (web.phase, web.reason) == ("Failed", "UnexpectedAdmissionError")
    assert web.message == (
        "Pod was rejected: Allocate failed due to no healthy devices present; "
        f"cannot allocate unhealthy devices {GPU}, which is unexpected"
    )
    plain = lab.state.containers["default/plain", "main"]
    assert (lab.pod("plain").phase, plain.phase, plain.attempt) == ("Running", "running", 1)
    assert plain.pid not in before


def test_killing_the_plugin_during_allocate_fails_the_pod_and_frees_its_devices(lab: Lab) -> None:
    lab.plugin(GPU, 4, preferred_allocation=False)
    pid = lab.state.plugins["gpu-node-1", GPU].pid
    assert pid is not None
    os.kill(pid, signal.SIGSTOP)
    lab.post(e.PodCreated(load(pod("web", 2)).pods[0]))
    lab.wait(lambda state: any("Allocate of" in what for what in state.under_way()))
    os.kill(pid, signal.SIGKILL)
    lab.wait(lambda state: state.plugins["gpu-node-1", GPU].phase == "dead")
    lab.wait()
    web = lab.pod("web")
    assert (web.phase, web.reason) == ("Failed", "UnexpectedAdmissionError")
    assert web.message.startswith("Pod was rejected: Allocate failed due to rpc error: code = Unavailable")
    assert "nvidia.com-gpu.sock" in lab.state.sockets["gpu-node-1"], "a killed plugin can't remove its socket"
    assert lab.node().allocatable[GPU].value() == 0
    lab.plugin(GPU, 4)
    lab.apply(pod("next", 4))
    assert lab.devices_of("next") == ("d0", "d1", "d2", "d3"), "the rejected pod's devices are free"


@pytest.mark.parametrize(
    ("policy", "phase", "attempts"),
    [("Always", "Running", 1), ("OnFailure", "Running", 1), ("Never", "Failed", 0)],
)
def test_killed_container_follows_the_restart_policy(
    lab: Lab, policy: str, phase: str, attempts: int
) -> None:
    lab.plugin(GPU, 4)
    lab.apply(pod("web", 2, policy))
    before = lab.position
    kill_container(lab)
    container = lab.state.containers["default/web", "main"]
    assert (lab.pod("web").phase, container.attempt) == (phase, attempts)
    if policy == "Never":
        assert (container.phase, container.exit_code) == ("ended", -signal.SIGKILL)
        lab.apply(pod("next", 4))
        assert lab.pod("next").phase == "Running", "a pod that has failed holds no devices"
    else:
        assert lab.devices_of("web") == ("d0", "d1"), "a restarted container keeps its devices"
        assert container.output == lab.history[before].state.containers["default/web", "main"].output


def test_kill_container_restarts_it_as_a_new_process(lab: Lab) -> None:
    lab.plugin(GPU, 4)
    lab.apply(pod("web", 2))
    before = lab.state.containers["default/web", "main"]
    lab.kill_container("web")
    after = lab.state.containers["default/web", "main"]
    assert (before.attempt, after.attempt, after.phase) == (0, 1, "running")
    assert before.pid is not None
    assert after.pid is not None
    assert eventually(lambda: not alive(before.pid or 0))
    assert alive(after.pid)


def kill_container(lab: Lab) -> None:
    pid = lab.state.containers["default/web", "main"].pid
    assert pid is not None
    os.kill(pid, signal.SIGKILL)
    lab.wait(lambda state: state.containers["default/web", "main"].pid != pid or container_has_exited(state))
    lab.wait()


def container_has_exited(state: ClusterState) -> bool:
    return state.containers["default/web", "main"].phase == "ended"


def test_second_crash_causes_crash_loop_back_off(lab: Lab) -> None:
    lab.apply(pod("web"))
    kill_container(lab)
    assert lab.state.containers["default/web", "main"].phase == "running", "the first restart is immediate"
    kill_container(lab)
    web = lab.pod("web")
    assert (web.phase, web.reason) == ("Running", "CrashLoopBackOff")
    assert web.message == "back-off 10s restarting failed container=main pod=web_default(default/web)"
    lab.advance(9)
    assert lab.state.containers["default/web", "main"].phase == "ended"
    lab.advance(1)
    assert (lab.pod("web").reason, lab.state.containers["default/web", "main"].phase) == ("", "running")


def test_container_that_cannot_start_exits_with_128() -> None:
    runtime, reports = ProcessRuntime(), list[object]()
    envs = {"TOO_LONG": "x" * 200_000}
    runtime.start(
        ("uid", "main"), "web", envs, True, ContainerCallbacks(reports.append, reports.append, reports.append)
    )
    pid, output, exit_code = reports
    assert (pid, exit_code) == (None, 128)
    assert "Argument list too long" in output
    runtime.close()
