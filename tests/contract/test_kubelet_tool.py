"""The interactive commands of `kubedev kubelet`, tested with a real plugin."""

import json
import os
import pty
import re
import select
import signal
import socket
import stat
import subprocess
import sys
import time
from collections.abc import Callable
from contextlib import suppress
from dataclasses import replace
from pathlib import Path
from typing import Any

import pytest
from rich.console import Console

from kubedev.api.messages import Device
from kubedev.console import json_line
from kubedev.core.plugin import Plugin, make_devices
from kubedev.tools.kubelet.command import main
from kubedev.tools.kubelet.json_lines import device_lines
from kubedev.tools.kubelet.runner import USAGE, CommandError, KubeletTool, parse_requests
from kubedev.tools.kubelet.terminal_view import edit_line, render_screen
from kubedev.wire.processes.plugin_process import PluginProcess
from kubedev.wire.processes.plugin_thread import PluginThread
from kubedev.wire.socket_dir import CHECKPOINT
from tests.contract.flood import Flood
from tests.contract.harness import PATIENCE, nothing_left_behind
from tests.contract.program import Program

GPU = "example.com/gpu"


class Tool(Program):
    """`kubedev kubelet` as a subprocess."""

    def __init__(self, directory: Path, *arguments: str) -> None:
        super().__init__([sys.executable, "-m", "kubedev", "kubelet", "--dir", str(directory), *arguments])
        self.records: list[dict[str, Any]] = []

    def wait_for_event(self, event: str, **fields: Any) -> dict[str, Any]:
        """Return the next event of this type that has these fields, skipping any others."""
        while line := self.readline():
            record: dict[str, Any] = json.loads(line)
            self.records.append(record)
            if record["event"] == event and fields.items() <= record.items():
                return record
        raise AssertionError(f"no {event} {fields} among {self.records}")


def test_session_with_allocations_health_changes_and_a_restart(directory: Path) -> None:
    tool = Tool(directory, "--numa", "2")
    tool.wait_for_event("listening", socket=f"{directory}/kubelet.sock")
    plugin = PluginProcess(Plugin(GPU, make_devices(8, 2)), str(directory))
    plugin.start()
    tool.wait_for_event("registered", resource=GPU)
    tool.wait_for_event("node status", capacity={GPU: 8}, allocatable={GPU: 8})

    tool.send_line(f"allocate p1 {GPU}=3")
    container = tool.wait_for_event("container", pod="p1")
    assert container["devices"] == {GPU: ["d0", "d1", "d2"]}
    assert container["envs"] == {"KUBEDEV_EXAMPLE_COM_GPU": "d0,d1,d2"}
    tool.wait_for_event("pod", pod="p1", phase="Running")
    tool.send_line(f"allocate p2 {GPU}=6")
    refused = tool.wait_for_event("pod", pod="p2", phase="Failed", reason="UnexpectedAdmissionError")
    assert "Requested: 6, Available: 5, which is unexpected" in refused["message"]
    tool.send_line("why p2")
    why = tool.wait_for_event("why", pod="p2")
    assert why["devices"][0]["error"].endswith("Requested: 6, Available: 5")
    tool.send_line("why p1")
    why = tool.wait_for_event("why", pod="p1")
    assert why["affinity"][0]["numa_nodes"] == [0]
    assert why["devices"][0]["taken"] == ["d0", "d1", "d2"]

    plugin.set_health("d7", False)
    tool.wait_for_event("node status", capacity={GPU: 8}, allocatable={GPU: 7})
    tool.send_line("devices")
    devices = tool.wait_for_event("devices", resource=GPU, plugin="connected")["devices"]
    assert devices[0] == {"id": "d0", "health": "Healthy", "numa_nodes": [0], "pod": "p1"}
    assert devices[7] == {"id": "d7", "health": "Unhealthy", "numa_nodes": [1], "pod": None}

    tool.send_line(f"drop-stream {GPU}")
    tool.wait_for_event("stream ended", resource=GPU)
    tool.wait_for_event("node status", capacity={GPU: 8}, allocatable={GPU: 0})
    tool.send_line("advance 290")
    tool.send_line("capacity")
    assert tool.wait_for_event("capacity")["capacity"] == {GPU: 8}
    tool.send_line("advance 11")
    tool.wait_for_event("node status", capacity={GPU: 0}, allocatable={GPU: 0})

    tool.send_line("delete-socket")
    tool.wait_for_event("socket deleted")
    assert not (directory / "kubelet.sock").exists()
    tool.send_line("restart")
    tool.wait_for_event("restarted")
    tool.wait_for_event("pod", pod="p1", phase="Running")
    tool.wait_for_event("registered", resource=GPU)
    tool.wait_for_event("node status", capacity={GPU: 8}, allocatable={GPU: 7})
    tool.send_line(f"allocate p3 {GPU}=4")
    assert tool.wait_for_event("container", pod="p3")["devices"] == {GPU: ["d3", "d4", "d5", "d6"]}
    tool.send_line("release p1")
    tool.wait_for_event("released", pod="p1")
    tool.send_line("quit")
    assert tool.end() == 0
    plugin.stop()
    assert [path.name for path in directory.iterdir()] == [CHECKPOINT]


def test_plugin_class_from_a_file_works_with_the_kubelet(directory: Path) -> None:
    file, cards = directory / "mine.py", directory / "cards"
    cards.write_text("g0 Healthy\ng1 Healthy\n", "utf-8")
    file.write_text(
        "class Mine:\n"
        f"    resource = {GPU!r}\n"
        "    def get_device_plugin_options(self): return {}\n"
        "    def list_and_watch(self):\n"
        f"        return [dict(zip(('id', 'health'), line.split())) for line in open({str(cards)!r})]\n"
        "    def allocate(self, device_ids): return {'envs': {'CARDS': ','.join(device_ids)}}\n",
        "utf-8",
    )
    tool = Tool(directory / "sockets")
    socket_path = tool.wait_for_event("listening")["socket"]
    plugin = Program([sys.executable, "-m", "kubedev", "plugin", str(file), "--kubelet-socket", socket_path])
    tool.wait_for_event("list", resource=GPU, devices=2, healthy=2)
    tool.send_line(f"allocate a {GPU}=2")
    assert sorted(tool.wait_for_event("container", pod="a")["envs"]["CARDS"].split(",")) == ["g0", "g1"]
    cards.write_text("g0 healthy\ng1 Healthy\n", "utf-8")
    tool.wait_for_event("list", resource=GPU, devices=2, healthy=1)
    tool.send_line("restart")
    tool.wait_for_event("restarted")
    tool.wait_for_event("list", resource=GPU, devices=2, healthy=1)
    plugin.send_line("stop")
    tool.wait_for_event("node status", capacity={GPU: 2}, allocatable={GPU: 0})
    tool.send_line("quit")
    assert (plugin.end(), tool.end()) == (0, 0)


def test_checkpoint_survives_a_restart_of_the_kubelet_command(directory: Path) -> None:
    plugin = PluginThread(Plugin(GPU, make_devices(2)), str(directory))
    plugin.start()
    tool = Tool(directory)
    tool.wait_for_event("registered")
    tool.wait_for_event("list")
    tool.send_line(f"allocate p1 {GPU}=1")
    tool.wait_for_event("pod", phase="Running")
    tool.process.terminate()
    assert tool.end() == 0
    plugin.stop()
    assert (
        json.loads((directory / CHECKPOINT).read_text("utf-8"))["Data"]["PodDeviceEntries"][0]["PodUID"]
        == "p1"
    )
    tool = Tool(directory)
    tool.wait_for_event("node status", capacity={GPU: 0}, allocatable={GPU: 0})
    tool.send_line("devices")
    assert tool.wait_for_event("devices")["plugin"] == "stopped"
    tool.process.send_signal(signal.SIGINT)
    assert tool.end() == 0


def test_corrupt_checkpoint_is_reported_and_the_kubelet_still_starts(directory: Path) -> None:
    (directory / CHECKPOINT).write_text(
        '{"Data":{"PodDeviceEntries":null,"RegisteredDevices":{}},"Checksum":1}', "utf-8"
    )
    tool = Tool(directory)
    assert "checkpoint is corrupted" in tool.wait_for_event("error")["error"]
    tool.send_line("quit")
    assert tool.end() == 0


@pytest.mark.parametrize(
    ("command", "error"),
    [
        ("allocate p1", "usage: allocate POD"),
        ("allocate p1 gpu", "expected RESOURCE=N"),
        (f"allocate p1 {GPU}=0.5", "expected RESOURCE=N"),
        (f"allocate p1 {GPU}=-1", "expected RESOURCE=N"),
        (f"allocate p1 {GPU}=", "expected RESOURCE=N"),
        (f"allocate p1 {GPU}=1q", "expected RESOURCE=N"),
        (f"allocate p1 {GPU}=1,{GPU}=2", "listed once"),
        ("release p9", "unknown pod 'p9'"),
        ("why p9", "unknown pod 'p9'"),
        ("drop-stream a.b/c", "'a.b/c' has no open"),
        ("advance -1", "0 or more"),
        ("advance nan", "0 or more"),
        ("advance soon", "0 or more"),
        ("dance", "unknown command 'dance'"),
    ],
)
def test_invalid_command_is_reported_and_changes_nothing(directory: Path, command: str, error: str) -> None:
    lines: list[dict[str, Any]] = []
    with nothing_left_behind():
        tool = KubeletTool(str(directory), 0, lines.append)
        before = tool.state
        tool.post(command)
        tool.post("quit")
        tool.run()
    assert tool.state == before
    assert error in lines[-1]["error"]


def test_resource_requests_are_parsed() -> None:
    assert {n: q.value() for n, q in parse_requests("a.b/c=2,d.e/f=0").items()} == {"a.b/c": 2, "d.e/f": 0}
    with pytest.raises(CommandError, match="'=1': expected RESOURCE=N"):
        parse_requests("=1")


def test_directory_with_other_files_and_too_many_numa_nodes_are_rejected(
    directory: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    (directory / "notes.txt").touch()
    assert main(["--dir", str(directory)]) == 1
    assert "neither sockets nor kubelet_internal_checkpoint: notes.txt" in capsys.readouterr().err
    with pytest.raises(SystemExit):
        main(["--dir", str(directory), "--numa", "65"])
    assert "expected 0 to 64 NUMA nodes, got 65" in capsys.readouterr().err


def test_help_names_all_commands(capsys: pytest.CaptureFixture[str]) -> None:
    with pytest.raises(SystemExit):
        main(["--help"])
    text = capsys.readouterr().out
    assert all(usage in text for usage in USAGE)


# On a terminal


def test_line_editor_handles_backspace_and_ctrl_u() -> None:
    assert [
        line for line, ended in edit_line(iter(["why x", "\x7fp1", "\n", "q\x15", "quit\r"])) if ended
    ] == [
        "why p1",
        "quit",
    ]


def test_live_view_shows_resources_pods_and_events(directory: Path) -> None:
    lines: list[dict[str, Any]] = []
    tool = KubeletTool(str(directory), 0, lines.append)
    plugin = PluginThread(
        Plugin(GPU, make_devices(70)), str(directory), lambda record: tool.post("") if record.event else None
    )
    plugin.start()
    deadline = time.monotonic() + PATIENCE
    while not tool.state.devices.healthy_devices and time.monotonic() < deadline:
        tool._handle_next_item()
    tool.post(f"allocate p1 {GPU}=2")
    while "p1" not in tool.state.pods or not tool.state.pods["p1"].running:
        tool._handle_next_item()
    tool.post("why p1")
    tool._handle_next_item()
    screen = render_screen(tool.state, lines, "allo", 40)
    plugin.stop()
    tool.post("quit")
    tool.run()
    console = Console(width=100, record=True, file=open(os.devnull, "w", encoding="utf-8"))  # noqa: SIM115
    console.print(screen)
    text = console.export_text()
    assert "■ d0(p1) ■ d1(p1)" in text
    assert "and 6 more" in text
    assert "Running" in text
    assert "example.com/gpu: 2 required" in text
    assert "preferred: d0 d1 taken." in text
    assert "> allo_" in text
    assert "registered: resource=example.com/gpu" in text


def test_terminal_gets_a_live_view_on_the_alternate_screen(directory: Path) -> None:
    master, slave = pty.openpty()
    command = [sys.executable, "-m", "kubedev", "kubelet", "--dir", str(directory)]
    process = subprocess.Popen(command, stdin=slave, stdout=slave, env={**os.environ, "TERM": "xterm"})
    os.close(slave)
    shown = b""
    while b"listening" not in shown:
        shown += os.read(master, 4096)
    os.write(master, b"adv\x7f\x7f\x7fdance\n")
    while b"unknown command" not in shown:
        shown += os.read(master, 4096)
    os.write(master, b"quit\n")
    assert process.wait(PATIENCE) == 0
    os.close(master)
    assert b"\x1b[?1049h" in shown, "the alternate screen"
    assert list(directory.iterdir()) == []


# Edge cases


def start_with_plugin(
    directory: Path, *devices: str
) -> tuple[KubeletTool, list[dict[str, Any]], PluginThread]:
    """Return a kubelet whose loop the test drives, its output, and a plugin whose first list has arrived."""
    lines: list[dict[str, Any]] = []
    tool = KubeletTool(str(directory), 0, lines.append)
    plugin = PluginThread(Plugin(GPU, tuple(map(Device, devices))), str(directory))
    plugin.start()
    run_until(tool, lambda: bool(tool.state.devices.healthy_devices))
    return tool, lines, plugin


def run_until(tool: KubeletTool, done: Callable[[], bool]) -> None:
    deadline = time.monotonic() + PATIENCE
    while not done() and time.monotonic() < deadline:
        tool._handle_next_item()
    assert done()


def shut_down(tool: KubeletTool, plugin: PluginThread) -> None:
    plugin.stop()
    tool.end()
    tool.run()


@pytest.mark.parametrize(
    ("count", "error"),
    [
        (
            "99999999999999999999",
            "requested number of devices unavailable for example.com/gpu. "
            "Requested: 7766279631452241919, Available: 2",
        ),
        (
            "9223372036854775808",
            "unexpectedly allocated less resources than required. Requested: -9223372036854775808, Got: 0",
        ),
        (
            "18446744073709551619",
            "requested number of devices unavailable for example.com/gpu. Requested: 3, Available: 2",
        ),
        (
            "1k",
            "requested number of devices unavailable for example.com/gpu. Requested: 1000, Available: 2",
        ),
    ],
)
def test_huge_device_counts_overflow_as_in_go(directory: Path, count: str, error: str) -> None:
    tool, _, plugin = start_with_plugin(directory, "d0", "d1")
    tool.post(f"allocate h {GPU}={count}")
    run_until(tool, lambda: "h" in tool.state.pods and bool(tool.state.pods["h"].message))
    shut_down(tool, plugin)
    assert error in tool.state.pods["h"].message
    assert tool.state.pods["h"].reason == "UnexpectedAdmissionError"


def test_allocated_device_is_still_shown_after_the_plugin_drops_it(directory: Path) -> None:
    tool, lines, plugin = start_with_plugin(directory, "d0", "d1")
    tool.post(f"allocate h {GPU}=2")
    run_until(tool, lambda: bool(tool.state.pods) and bool(tool.state.pods["h"].running))
    plugin.set_count(1)
    run_until(tool, lambda: len(tool.state.devices.all_devices[GPU]) == 1)
    held = {"id": "d1", "health": "not listed", "numa_nodes": None, "pod": "h"}
    assert device_lines(tool.state)[0]["devices"] == [
        {"id": "d0", "health": "Healthy", "numa_nodes": None, "pod": "h"},
        held,
    ]
    plugin.stop()
    run_until(tool, lambda: not tool.state.devices.healthy_devices[GPU])
    tool.post("advance 301")
    run_until(tool, lambda: GPU not in tool.state.devices.healthy_devices)
    (line,) = device_lines(tool.state)
    assert line["plugin"] == "absent"
    assert line["devices"] == [{**held, "id": "d0"}, held]
    console = Console(width=100, record=True, file=open(os.devnull, "w", encoding="utf-8"))  # noqa: SIM115
    console.print(render_screen(tool.state, lines, "", 40))
    assert "? d0(h) ? d1(h)" in console.export_text()
    shut_down(tool, plugin)


def test_allocated_device_without_a_pod_gets_a_note(directory: Path) -> None:
    tool, _, plugin = start_with_plugin(directory, "d0", "d1")
    manager = replace(tool.state.devices, allocated_devices={GPU: frozenset({"d1"})})
    tool.state = replace(tool.state, devices=manager)
    shut_down(tool, plugin)
    lost = device_lines(tool.state)[0]["devices"][1]
    assert (lost["id"], lost["pod"]) == ("d1", None)
    assert lost["note"]


@pytest.mark.parametrize("mask", [0o022, 0o000, 0o077])
def test_checkpoint_has_mode_0600_with_any_umask(directory: Path, mask: int) -> None:
    before = os.umask(mask)
    try:
        tool, _, plugin = start_with_plugin(directory, "d0")
        shut_down(tool, plugin)
    finally:
        os.umask(before)
    assert stat.S_IMODE((directory / CHECKPOINT).stat().st_mode) == 0o600


@pytest.mark.parametrize("kind", ["directory", "FIFO", "socket", "loop"])
def test_unreadable_checkpoint_is_a_one_line_error(
    directory: Path, kind: str, capfd: pytest.CaptureFixture[str]
) -> None:
    path = directory / CHECKPOINT
    match kind:
        case "directory":
            path.mkdir()
        case "FIFO":
            os.mkfifo(path)
        case "socket":
            socket.socket(socket.AF_UNIX).bind(str(path))
        case "loop":
            path.symlink_to(path)
    assert main(["--dir", str(directory)]) == 1
    message = capfd.readouterr().err
    assert message.count("\n") == 1
    assert f"{path}: " in message
    assert "move it" in message.lower()
    assert [entry.name for entry in directory.iterdir()] == [CHECKPOINT]


def test_kubelet_without_standard_input_runs_until_a_signal(directory: Path) -> None:
    """Started as `kubedev kubelet --dir D <&-`."""
    command = f'exec "{sys.executable}" -m kubedev kubelet --dir {directory} <&-'
    process = subprocess.Popen(["bash", "-c", command], stdout=subprocess.PIPE, stderr=subprocess.PIPE)
    assert process.stdout
    assert b"listening" in process.stdout.readline()
    plugin = PluginThread(Plugin(GPU, make_devices(2)), str(directory))
    plugin.start()
    while b'"registered"' not in process.stdout.readline():
        pass
    assert process.poll() is None
    process.terminate()
    _, stderr = process.communicate(timeout=PATIENCE)
    plugin.stop()
    assert (process.returncode, stderr) == (0, b"")
    assert not (directory / "kubelet.sock").exists()


def test_ctrl_d_quits_only_on_an_empty_line() -> None:
    assert list(edit_line(iter(["\x04"]))) == [("quit", True)]
    assert [line for line, done in edit_line(iter(["why x\x04", "\n"])) if done] == ["why x"]


def test_control_characters_are_escaped_in_the_output(directory: Path) -> None:
    lines: list[dict[str, Any]] = []
    tool = KubeletTool(str(directory), 0, lines.append)
    tool.post(f"allocate a\x1b[31mb\x9bc {GPU}=1")
    run_until(tool, lambda: bool(tool.state.pods))
    tool.end()
    tool.run()
    text = "\n".join(map(json_line, lines))
    assert not re.search("[\x00-\x09\x0b-\x1f\x7f-\x9f]", text)
    assert [json.loads(line) for line in text.splitlines()] == lines
    console = Console(width=100, record=True, file=open(os.devnull, "w", encoding="utf-8"))  # noqa: SIM115
    console.print(render_screen(tool.state, lines, "", 40))
    assert r"a\x1b[31mb\x9bc" in console.export_text()


def test_ids_with_invalid_utf8_are_reported_and_preserved(directory: Path) -> None:
    tool, lines, plugin = start_with_plugin(directory, "x\udcff\udcfe", "d1")
    tool.post(f"allocate h {GPU}=2")
    run_until(tool, lambda: bool(tool.state.pods) and bool(tool.state.pods["h"].running))
    shut_down(tool, plugin)
    (record,) = [line for line in lines if line["event"] == "list"]
    assert (record["devices"], record["healthy"], record["not_utf8"]) == (2, 2, 1)
    (container,) = [line for line in lines if line["event"] == "container"]
    assert sorted(container["devices"][GPU]) == ["d1", "x\udcff\udcfe"]
    assert json_line(container).isascii()


@pytest.mark.parametrize("end", ["quit", "SIGINT", "SIGTERM"])
@pytest.mark.slow
def test_kubelet_can_exit_during_a_flood(directory: Path, end: str) -> None:
    tool = Tool(directory)
    tool.wait_for_event("listening")
    flood = Flood(directory)
    tool.wait_for_event("list")
    deadline = time.monotonic() + 1
    while time.monotonic() < deadline:
        tool.readline()
    if end == "quit":
        tool.send_line("quit")
    else:
        tool.process.send_signal(getattr(signal, end))
    while tool.readline():
        pass
    assert tool.end() == 0
    flood.server.stop()
    assert [path.name for path in directory.iterdir()] == [CHECKPOINT]


def test_kubelet_can_exit_while_its_output_pipe_is_full(directory: Path) -> None:
    tool = Tool(directory)
    tool.wait_for_event("listening")
    for _ in range(3000):
        tool.send_line("dance")  # the error messages fill the output pipe
        if select.select([], [tool.process.stdin], [], 0.5)[1] == []:
            break
    tool.process.send_signal(signal.SIGTERM)
    assert tool.process.wait(PATIENCE) == 0
    assert list(directory.iterdir()) == []
    assert tool.process.stdin
    with suppress(BrokenPipeError):
        tool.process.stdin.close()
    tool.process.stdin = None
    tool.end()
