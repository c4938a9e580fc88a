"""Commands explain errors without Python jargon, and leave no files or processes behind."""

import json
import os
import re
import select
import shutil
import signal
import socket
import subprocess
import sys
import time
from collections.abc import Callable, Iterator
from contextlib import suppress
from dataclasses import dataclass
from pathlib import Path

import pytest

from kubedev.wire.socket_dir import CHECKPOINT, create_private_directory
from tests.contract.harness import PATIENCE
from tests.contract.program import STARTED
from tests.lab_server import MARK, leftover_processes

HEAVY = [pytest.param(command, marks=pytest.mark.slow) for command in ("lab", "run", "slides")]
COMMANDS = ["kubelet", "plugin", "devices", "check-plugin", *HEAVY]
KUBEDEV = (sys.executable, "-m", "kubedev")
PYTHON_JARGON = re.compile(r"Traceback|Errno|\b[A-Z]\w+(Error|Exception|Interrupt)\b|<class|\bb'")
NOTEBOOK = {"cells": [], "metadata": {}, "nbformat": 4, "nbformat_minor": 5}


@dataclass
class Sandbox:
    """An empty working directory, temporary directory and home directory to run commands in."""

    folder: Path
    temporary: Path
    home: Path

    def environment(self) -> dict[str, str]:
        ours = {"HOME": str(self.home), "TMPDIR": str(self.temporary), MARK: self.temporary.name}
        return {**os.environ, **ours, "COLUMNS": "200"}

    def run(self, *arguments: str, **settings: object) -> "subprocess.CompletedProcess[str]":
        given = {
            "stdin": subprocess.DEVNULL,
            "stdout": subprocess.PIPE,
            "env": self.environment(),
            **settings,
        }
        return subprocess.run(  # type: ignore[call-overload, no-any-return]
            [*KUBEDEV, *arguments], stderr=subprocess.PIPE, text=True, timeout=120, cwd=self.folder, **given
        )

    def start(self, *arguments: str) -> "subprocess.Popen[str]":
        process = subprocess.Popen(
            [*KUBEDEV, *arguments],
            stdin=subprocess.PIPE,
            stdout=subprocess.PIPE,
            stderr=subprocess.PIPE,
            text=True,
            cwd=self.folder,
            env=self.environment(),
        )
        STARTED.append(process)
        return process

    def notebook(self, name: str, *sources: str) -> Path:
        code = {"cell_type": "code", "metadata": {}, "execution_count": None, "outputs": []}
        cells = [{**code, "id": f"cell-{i}", "source": source} for i, source in enumerate(sources)]
        path = self.folder / f"{name}.ipynb"
        path.write_text(json.dumps({**NOTEBOOK, "cells": cells}), "utf-8")
        return path


@pytest.fixture
def sandbox() -> Iterator[Sandbox]:
    """Yield a sandbox, and then check that no temporary file, process or file in the home directory is left."""
    root = Path(create_private_directory())
    new_sandbox = Sandbox(*(root / name for name in ("w", root.name[-8:], "h")))
    for path in (new_sandbox.folder, new_sandbox.temporary, new_sandbox.home):
        path.mkdir()
    yield new_sandbox
    assert [path.name for path in new_sandbox.temporary.iterdir()] == []
    assert [str(path) for path in new_sandbox.home.rglob("*")] == []
    assert leftover_processes(new_sandbox.temporary.name) == []
    subprocess.run(["rm", "-rf", str(root)], check=True)


def assert_exits_with(result: "subprocess.CompletedProcess[str]", code: int, *words: str) -> None:
    """Check the exit code, and that the output has all of `words` and no Python jargon."""
    text = f"{result.stdout or ''}{result.stderr}"
    assert result.returncode == code, text
    assert not PYTHON_JARGON.search(text), text
    for word in words:
        assert word in text


def test_missing_command_is_a_usage_error(sandbox: Sandbox) -> None:
    assert_exits_with(sandbox.run(), 2, "COMMAND")


@pytest.mark.parametrize("command", COMMANDS)
def test_unknown_option_is_named_and_escaped(sandbox: Sandbox, command: str) -> None:
    result = sandbox.run(command, "--dir", "x", "--nonsense\x1b[31m")
    assert_exits_with(result, 2, r"--nonsense\x1b[31m")
    assert "\x1b" not in result.stderr


@pytest.mark.parametrize("command", COMMANDS)
def test_help_reports_a_full_disk(sandbox: Sandbox, command: str) -> None:
    with open("/dev/full", "w", encoding="utf-8") as full:
        assert_exits_with(
            sandbox.run(command, "--help", stdout=full),
            1,
            "standard output: No space left on device",
        )


@pytest.mark.parametrize("streams", ["<&-", ">&-", "<&- >&- 2>&-"])
@pytest.mark.parametrize(
    "command",
    ["devices --socket no.sock", pytest.param("run 77", marks=pytest.mark.slow), "kubelet --dir x --numa 99"],
)
def test_closed_standard_streams_do_not_change_the_exit_code(
    sandbox: Sandbox, command: str, streams: str
) -> None:
    line = f'exec "{sys.executable}" -m kubedev {command} {streams}'
    result = subprocess.run(
        ["bash", "-c", line], capture_output=True, text=True, cwd=sandbox.folder, env=sandbox.environment()
    )
    assert_exits_with(result, 1 if command.startswith("devices") else 2)


# Files of the wrong type


@pytest.mark.parametrize("command", HEAVY)
@pytest.mark.parametrize("kind", ["missing", "directory", "FIFO"])
def test_notebook_must_be_a_regular_file(sandbox: Sandbox, command: str, kind: str) -> None:
    path = sandbox.folder / "x.ipynb"
    if kind == "directory":
        path.mkdir()
    elif kind == "FIFO":
        os.mkfifo(path)
    result = sandbox.run(command, "x.ipynb")
    if kind == "missing" or command == "lab":
        assert_exits_with(result, 2, "no lab 'x.ipynb'")
    else:  # these commands take several notebooks, and carry on with the others
        what = "is a directory, expected a file" if kind == "directory" else "Not a regular file"
        assert_exits_with(result, 1, f"can't read the file: {what}")


@pytest.mark.slow
@pytest.mark.parametrize("command", ["run", "slides"])
def test_invalid_notebook_does_not_stop_the_others(sandbox: Sandbox, command: str) -> None:
    bad = {
        "binary": b"\xff\xfe\x00",
        "empty": b"",
        "list": b"[]",
        "null": b"null",
        "object": b"{}",
        "cells": b'{"cells": 1, "nbformat": 4, "nbformat_minor": 5, "metadata": {}}',
        "cell": b'{"cells": [{}], "nbformat": 4, "nbformat_minor": 5, "metadata": {}}',
        "future": b'{"cells": [], "nbformat": 99, "nbformat_minor": 0, "metadata": {}}',
        "deep": b"[" * 100_000,
    }
    for name, data in bad.items():
        (sandbox.folder / f"{name}.ipynb").write_bytes(data)
    good = sandbox.notebook("good", "1 + 1").name
    result = sandbox.run(command, *(f"{name}.ipynb" for name in bad), good)
    assert_exits_with(result, 1, "binary", "is not UTF-8 (byte 0)")
    lines = result.stdout.splitlines()
    assert len(lines) == len(bad) + 1
    assert all("is not a notebook" in line for line in lines[:-1])
    assert "ok" in lines[-1] or "good.html" in lines[-1]


@pytest.mark.slow
def test_control_characters_in_a_cell_error_are_escaped(sandbox: Sandbox) -> None:
    lab = sandbox.notebook("bad", "raise ValueError('pod \\x1b[31mred\\x9b1m')")
    result = sandbox.run("run", lab.name)
    assert result.returncode == 1
    assert r"ValueError: pod \x1b[31mred\x9b1m" in result.stdout
    assert "\x1b" not in result.stdout


@pytest.mark.slow
@pytest.mark.parametrize("out", ["/dev/null", "/dev/null/x", "/proc/nowhere"])
def test_slides_reports_an_unwritable_output_folder(sandbox: Sandbox, out: str) -> None:
    assert_exits_with(sandbox.run("slides", sandbox.notebook("good", "1").name, "--out", out), 2, f"{out}: ")


@pytest.mark.parametrize("kind", ["file", "FIFO", "below a file", "/proc"])
def test_kubelet_reports_an_unusable_socket_directory(sandbox: Sandbox, kind: str) -> None:
    path = sandbox.folder / "d"
    if kind == "FIFO":
        os.mkfifo(path)
    elif kind != "/proc":
        path.touch()
    given = {"below a file": str(path / "x"), "/proc": "/proc/nowhere"}.get(kind, str(path))
    assert_exits_with(sandbox.run("kubelet", "--dir", given), 1, f"kubedev kubelet: {given}: ")


@pytest.mark.parametrize("kind", ["missing", "file", "FIFO", "directory", "dead"])
def test_devices_explains_why_it_cannot_reach_the_kubelet(sandbox: Sandbox, kind: str) -> None:
    path = sandbox.folder / "k.sock"
    reason = "is a file, not a socket"
    match kind:
        case "missing":
            reason = "there is no socket at"
        case "file":
            path.touch()
        case "FIFO":
            os.mkfifo(path)
        case "directory":
            path.mkdir()
            reason = "is a directory, not a socket"
        case "dead":
            socket.socket(socket.AF_UNIX).bind(str(path))
            reason = "rpc error: code = Unavailable"
    assert_exits_with(
        sandbox.run("devices", "--socket", str(path)), 1, "kubedev devices: ", str(path), reason
    )


@pytest.mark.parametrize("name", ["d/kubelet.sock", "d/../d/kubelet.sock", "d/kubelet_internal_checkpoint"])
def test_pod_resources_socket_cannot_replace_the_kubelets_own_files(sandbox: Sandbox, name: str) -> None:
    result = sandbox.run("kubelet", "--dir", "d", "--pod-resources", name)
    assert_exits_with(result, 1, "the kubelet needs that path itself", "d/pod-resources/kubelet.sock.")
    assert not (sandbox.folder / "d").exists()


@pytest.mark.parametrize("resource", ["", "a.b/\x1b[31mc", "a.b/c\nd", "a\tb", "\udcff"])
def test_plugin_rejects_an_unprintable_resource_name(sandbox: Sandbox, resource: str) -> None:
    result = sandbox.run("plugin", "--resource", resource)
    assert_exits_with(result, 2, "--resource: expected a printable string, got ")
    assert "\x1b" not in result.stderr


@pytest.mark.parametrize("kind", ["missing", "file", "directory", "dead"])
def test_a_plugin_waits_for_a_kubelet(sandbox: Sandbox, kind: str) -> None:
    path = sandbox.folder / "kubelet.sock"
    match kind:
        case "file":
            path.touch()
        case "directory":
            path.mkdir()
        case "dead":
            socket.socket(socket.AF_UNIX).bind(str(path))
    process = sandbox.start("plugin", "--kubelet-socket", str(path))
    assert process.stdout
    events = iter(lambda: json.loads(process.stdout.readline())["event"], "away")
    assert set(events) <= {"serving"}
    process.send_signal(signal.SIGINT)
    output = process.communicate(timeout=PATIENCE)
    assert (process.returncode, output[1]) == (0, "")
    assert [entry.name for entry in sandbox.folder.iterdir()] in ([], ["kubelet.sock"])


# A full disk, a second instance, and no home directory


@pytest.mark.parametrize("command", ["kubelet --dir d", "plugin --kubelet-socket d/kubelet.sock"])
def test_kubelet_and_plugin_exit_with_an_error_on_a_full_disk(sandbox: Sandbox, command: str) -> None:
    with open("/dev/full", "w", encoding="utf-8") as full:
        assert_exits_with(
            sandbox.run(*command.split(), stdout=full), 1, "standard output: No space left on device"
        )
    assert [path.name for path in sandbox.folder.rglob("*") if path.is_socket()] == []


def test_second_kubelet_is_rejected_and_the_first_keeps_running(sandbox: Sandbox) -> None:
    first = sandbox.start("kubelet", "--dir", "d")
    assert first.stdout
    assert "listening" in first.stdout.readline()
    assert_exits_with(sandbox.run("kubelet", "--dir", "d"), 1, "a kubelet is already running here")
    first.terminate()
    assert first.communicate(timeout=PATIENCE)[1] == ""
    assert first.returncode == 0
    assert list((sandbox.folder / "d").iterdir()) == []


@pytest.mark.slow
def test_run_neither_needs_nor_writes_to_a_home_directory(sandbox: Sandbox) -> None:
    lab = sandbox.notebook("good", "import IPython, os; IPython.get_ipython().history_manager")
    assert_exits_with(sandbox.run("run", lab.name), 0, "ok")
    without = {name: value for name, value in sandbox.environment().items() if name != "HOME"}
    assert_exits_with(sandbox.run("run", lab.name, env={**without, "HOME": "/proc/nowhere"}), 0, "ok")


@pytest.mark.slow
def test_second_lab_server_gets_its_own_url(sandbox: Sandbox) -> None:
    lab = sandbox.notebook("good", "1")
    processes, addresses = [], []
    for _ in range(2):  # start them in turn, because Jupyter finds a free port before it binds it
        processes.append(sandbox.start("lab", "--no-browser", lab.name))
        addresses.append(re.search(r"http://\S+", "".join(iter(read_until_url(processes[-1]), ""))))
    assert None not in addresses
    assert len({found[0].partition("?")[0] for found in addresses if found}) == 2
    for process in processes:
        stop_with_signal(process, signal.SIGINT, patience=PATIENCE)
        assert process.returncode in (0, 130)


def read_until_url(process: "subprocess.Popen[str]") -> Callable[[], str]:
    """Return a function that reads lines up to the first one with a URL, and returns "" from then on."""
    seen: list[str] = []

    def line() -> str:
        assert process.stdout
        if seen and "http://" in seen[-1]:
            return ""
        seen.append(process.stdout.readline())
        return seen[-1]

    return line


def test_deleted_working_directory_is_reported(sandbox: Sandbox) -> None:
    for command in ("kubelet --dir d", "plugin --kubelet-socket d/kubelet.sock"):
        line = f'mkdir gone && cd gone && rmdir ../gone && exec "{sys.executable}" -m kubedev {command}'
        result = subprocess.run(
            ["bash", "-c", line],
            capture_output=True,
            text=True,
            cwd=sandbox.folder,
            env=sandbox.environment(),
        )
        assert_exits_with(result, 1, "current directory")


# Read-only folders


def enforce_permissions(*command: str) -> list[str]:
    """Wrap a command so that file permissions apply to it, even when the tests run as root."""
    if os.geteuid() != 0:
        return list(command)
    if shutil.which("setpriv") is None:
        pytest.skip("running as root, and setpriv isn't installed to enforce file permissions")
    return ["setpriv", "--bounding-set=-dac_override,-dac_read_search", *command]


@pytest.fixture
def read_only(sandbox: Sandbox) -> Iterator[Path]:
    folder = sandbox.folder / "closed"
    folder.mkdir()
    with socket.socket(socket.AF_UNIX) as listening:
        listening.bind(str(folder / "kubelet.sock"))
        folder.chmod(0o555)
        yield folder
        folder.chmod(0o755)


def run_with_permissions_enforced(
    sandbox: Sandbox, folder: Path, command: str
) -> "subprocess.CompletedProcess[str]":
    return subprocess.run(
        enforce_permissions(*KUBEDEV, *command.split()),
        capture_output=True,
        text=True,
        cwd=folder,
        env=sandbox.environment(),
        timeout=120,
    )


@pytest.mark.parametrize(
    "command", ["kubelet --dir .", "kubelet --dir d", "kubelet --dir ../d --pod-resources p/x"]
)
def test_kubelet_reports_a_read_only_folder_and_creates_nothing(
    sandbox: Sandbox, read_only: Path, command: str
) -> None:
    before = list(read_only.iterdir())
    result = run_with_permissions_enforced(sandbox, read_only, command)
    assert_exits_with(result, 1, "kubedev kubelet: ", "Choose")
    assert list(read_only.iterdir()) == before
    assert list((sandbox.folder / "d").glob("*")) == []


@pytest.mark.parametrize("what", ["config", "checkpoint", "folder"])
def test_kubelet_names_the_file_that_it_may_not_read(sandbox: Sandbox, what: str) -> None:
    folder = sandbox.folder / "d"
    folder.mkdir()
    closed = {"config": sandbox.folder / "k.yaml", "checkpoint": folder / CHECKPOINT, "folder": folder}[what]
    closed.touch()
    closed.chmod(0)
    result = run_with_permissions_enforced(
        sandbox, sandbox.folder, "kubelet --dir d" + " --config k.yaml" * (what == "config")
    )
    closed.chmod(0o700)
    assert_exits_with(result, 1, "kubedev kubelet: ", closed.name)
    assert not [path for path in folder.iterdir() if path.is_socket()]


@pytest.mark.slow
@pytest.mark.parametrize("command", ["run", "slides"])
def test_unreadable_notebook_does_not_stop_the_others(sandbox: Sandbox, command: str) -> None:
    closed, good = sandbox.notebook("closed", "1"), sandbox.notebook("good", "1")
    closed.chmod(0)
    result = run_with_permissions_enforced(sandbox, sandbox.folder, f"{command} {closed.name} {good.name}")
    assert_exits_with(result, 1, "Permission denied", "good")
    assert len(result.stdout.splitlines()) == 2


@pytest.mark.parametrize(
    ("command", "code", "message"), [("kubelet", 2, "--dir"), ("devices", 1, "there is no socket at")]
)
def test_command_without_arguments_says_what_is_missing(
    sandbox: Sandbox, command: str, code: int, message: str
) -> None:
    assert_exits_with(sandbox.run(command), code, message)


def test_plugin_waits_for_write_permission(sandbox: Sandbox, read_only: Path) -> None:
    process = subprocess.Popen(
        enforce_permissions(*KUBEDEV, "plugin", "--kubelet-socket", "kubelet.sock"),
        stdin=subprocess.PIPE,
        stdout=subprocess.PIPE,
        stderr=subprocess.PIPE,
        text=True,
        cwd=read_only,
        env=sandbox.environment(),
    )
    STARTED.append(process)
    assert process.stdout
    output = json.loads(process.stdout.readline())
    assert (output["event"], "permission" in output["error"].lower()) == ("away", True), output
    stop_with_signal(process, signal.SIGTERM, patience=PATIENCE)
    assert process.returncode == 0


@pytest.mark.slow
@pytest.mark.parametrize("command", ["run", "slides"])
def test_read_only_folder_allows_run_but_not_slides(sandbox: Sandbox, read_only: Path, command: str) -> None:
    lab = sandbox.notebook("good", "1")
    read_only.chmod(0o755)
    lab.rename(read_only / lab.name)
    read_only.chmod(0o555)
    result = run_with_permissions_enforced(sandbox, read_only, f"{command} {lab.name}")
    if command == "run":
        assert_exits_with(result, 0, "ok")
    else:
        assert_exits_with(result, 2, "slides: ", "Permission denied")


# Signals at any moment


def wait_for_default_sigint_handler(process: "subprocess.Popen[str]") -> None:
    """Wait until kubedev has removed the SIGINT handler that Python installs at startup."""
    deadline = time.monotonic() + PATIENCE
    for wanted in (True, False):
        while _catches_sigint(process) is not wanted and time.monotonic() < deadline:
            time.sleep(0.001)


def _catches_sigint(process: "subprocess.Popen[str]") -> bool:
    caught = re.search(r"SigCgt:\s*([0-9a-f]+)", Path(f"/proc/{process.pid}/status").read_text("utf-8"))
    return bool(caught and int(caught[1], 16) & 1 << signal.SIGINT - 1)


def folders_of(pid: int) -> list[str]:
    """List a process's folders in /tmp. It creates one there for kernels when TMPDIR is too long."""
    return [path.name for path in Path("/tmp").glob(f"kubedev-{pid:x}-*")]


def stop_with_signal(process: "subprocess.Popen[str]", number: int, patience: float) -> tuple[str, float]:
    start = time.monotonic()
    process.send_signal(number)
    out, stderr = process.communicate(timeout=30)
    took = time.monotonic() - start
    assert stderr == ""
    assert not PYTHON_JARGON.search(out)
    assert took < patience
    return out, took


@pytest.mark.parametrize("number", [signal.SIGINT, signal.SIGTERM])
@pytest.mark.parametrize("command", ["kubelet --dir d", "plugin --kubelet-socket d/kubelet.sock"])
@pytest.mark.slow
def test_signal_during_startup_leaves_no_sockets(
    sandbox: Sandbox, command: str, number: signal.Signals
) -> None:
    """Signals arrive between the first import, where they kill the process, and the moment when it serves."""
    for moment in range(10):
        process = sandbox.start(*command.split())
        wait_for_default_sigint_handler(process)
        time.sleep(moment * 0.05)
        stop_with_signal(process, number, patience=PATIENCE)
        assert process.returncode in (0, -number)
        assert [path.name for path in sandbox.folder.rglob("*") if path.is_socket()] == []


@pytest.mark.parametrize("number", [signal.SIGINT, signal.SIGTERM])
@pytest.mark.slow
def test_signal_stops_devices_while_it_waits_for_a_silent_kubelet(
    sandbox: Sandbox, number: signal.Signals
) -> None:
    with socket.socket(socket.AF_UNIX) as silent:
        silent.bind(str(sandbox.folder / "k.sock"))
        silent.listen()
        for moment in range(10):
            process = sandbox.start("devices", "--socket", "k.sock")
            wait_for_default_sigint_handler(process)
            time.sleep(moment * 0.1)
            out, _ = stop_with_signal(process, number, patience=PATIENCE)
            assert (process.returncode, out) == (-number, "")


SIGNAL_BEFORE = """
import os, signal, sys, time
from kubedev.tools import run
step, leave = getattr(run, sys.argv[1]), os._exit
def signalled(*given, **named):
    os.kill(os.getpid(), signal.SIGTERM)
    time.sleep(0.5)
    return step(*given, **named)
setattr(run, sys.argv[1], signalled)
os._exit = lambda code: (time.sleep(1.5), leave(code))
run.main(sys.argv[2:])
"""


@pytest.mark.slow
@pytest.mark.parametrize("step", ["read_notebook", "kernel_settings", "private_variables"])
def test_no_kernel_starts_after_the_signal_handler_has_cleaned_up(sandbox: Sandbox, step: str) -> None:
    command = [sys.executable, "-c", SIGNAL_BEFORE, step, str(sandbox.notebook("good", "1"))]
    process = subprocess.Popen(command, env=sandbox.environment())
    assert process.wait(60) == 130
    assert (list(sandbox.temporary.iterdir()), folders_of(process.pid)) == ([], [])


SIGNAL_DURING_PROBE = """
import os, signal, sys
from kubedev.__main__ import main
def interrupt(event, arguments):
    if event == "os.remove" and os.path.dirname(arguments[0]) == os.environ["TMPDIR"]:
        signal.raise_signal(signal.SIGINT)
sys.addaudithook(interrupt)
main(sys.argv[1:])
"""


@pytest.mark.slow
@pytest.mark.parametrize("command", ["run", "slides", "lab --no-browser"])
def test_signal_while_python_probes_the_temporary_folder(sandbox: Sandbox, command: str) -> None:
    """The first `tempfile.gettempdir()` holds a lock while it writes and removes a file."""
    line = [sys.executable, "-c", SIGNAL_DURING_PROBE, *command.split(), sandbox.notebook("good", "1").name]
    result = subprocess.run(line, cwd=sandbox.folder, env=sandbox.environment(), timeout=30)
    assert (result.returncode, list(sandbox.temporary.iterdir())) == (130, [])


@pytest.mark.slow
@pytest.mark.parametrize("number", [signal.SIGINT, signal.SIGTERM])
@pytest.mark.parametrize("command", ["run", "slides", "lab"])
def test_interrupted_notebook_command_leaves_nothing_behind(
    sandbox: Sandbox, command: str, number: signal.Signals
) -> None:
    """The notebook's kernel, plugins and containers must exit together with the command."""
    source = (
        "from kubedev.lab import Lab; lab = Lab('x'); lab.plugin('a.b/c', 2); import time; time.sleep(60)"
    )
    lab = sandbox.notebook("long", source)
    more = {"slides": ["--out", "."], "lab": ["--no-browser"]}.get(command, [])
    for moment in range(10):
        process = sandbox.start(command, lab.name, *more)
        wait_for_default_sigint_handler(process)
        time.sleep(moment * 0.3)
        out, _ = stop_with_signal(process, number, patience=PATIENCE)
        assert process.returncode in (0, 130, -number)
        assert out.strip().splitlines()[-1:] in ([], ["Stopped."]) or command == "lab"
        assert sorted(path.name for path in sandbox.folder.iterdir()) == ["long.ipynb"]
        assert list(sandbox.temporary.iterdir()) == []
        assert folders_of(process.pid) == []


STARTED_LATE = """
import subprocess, sys, time
from pathlib import Path
from kubedev.tools import kernels
LATE = "import subprocess, sys; input(); late = subprocess.Popen([sys.executable, '-c', 'import time; time.sleep(90)'])"
child = subprocess.Popen([sys.executable, "-c", LATE + "; print(late.pid, flush=True); input()"],
                         stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True)
kill, late = kernels._kill, []
def spawn_another_then_kill(pid):
    if not late:
        print(file=child.stdin, flush=True)
        late.append(int(child.stdout.readline()))
    kill(pid)
kernels._kill = spawn_another_then_kill
sleep = time.sleep
time.sleep = lambda seconds: sleep(seconds + int(sys.argv[1]))  # as on a machine that stalls
kernels.kill_descendants()
time.sleep(0)  # after a stall, the cleanup returns as soon as it has sent the signal
stat = Path(f"/proc/{late[0]}/stat")
print(stat.read_text().rpartition(")")[2].split()[0] if stat.exists() else "gone")
"""


@pytest.mark.skipif(not os.path.isdir("/proc"), reason="descendants are found by /proc")
@pytest.mark.parametrize("stall", [0, 5])
def test_process_spawned_while_its_parent_is_being_killed_is_killed_too(stall) -> None:
    command = [sys.executable, "-c", STARTED_LATE, str(stall)]
    result = subprocess.run(command, capture_output=True, text=True, timeout=60)
    assert (result.stdout.strip() in ("gone", "Z"), result.stderr) == (True, "")


# Folders left by killed runs


@pytest.mark.slow
def test_next_run_removes_the_folders_of_a_killed_run(sandbox: Sandbox) -> None:
    lab = sandbox.notebook("long", "open('started', 'w').close(); import time; time.sleep(60)")
    process = sandbox.start("run", lab.name)
    deadline = time.monotonic() + 60
    while not (sandbox.folder / "started").exists() and time.monotonic() < deadline:
        time.sleep(0.05)
    process.kill()
    process.communicate()
    assert folders_of(process.pid) != []
    while leftover_processes(sandbox.temporary.name) and time.monotonic() < deadline:
        time.sleep(0.1)  # wait for the kernel to notice that its parent is gone
    quick = sandbox.notebook("quick", "1")
    assert_exits_with(sandbox.run("run", quick.name), 0, "ok")
    assert folders_of(process.pid) == []


def test_flood_of_commands_blocks_the_sender_but_not_a_signal(sandbox: Sandbox) -> None:
    process = sandbox.start("kubelet", "--dir", "d")
    assert process.stdin
    assert process.stdout
    assert "listening" in process.stdout.readline()
    os.set_blocking(process.stdin.fileno(), False)
    sent, deadline = 0, time.monotonic() + 2
    while time.monotonic() < deadline:
        with suppress(BlockingIOError):
            sent += os.write(process.stdin.fileno(), b"capacity\n" * 1000)
        select.select([process.stdout], [], [], 0)
    assert sent < 1_000_000, "a sender that outpaces the kubelet must block"
    stop_with_signal(process, signal.SIGTERM, patience=PATIENCE)
    assert process.returncode == 0


@pytest.mark.slow
def test_run_stops_when_another_thread_receives_the_signal(sandbox):
    """Linux may deliver a signal to any thread, but Python only runs the handler in the main one."""
    started = sandbox.folder / "started"
    lab = sandbox.notebook("long", f"import time; open({str(started)!r}, 'w').close(); time.sleep(100)")
    process = sandbox.start("run", lab.name)
    try:
        deadline = time.monotonic() + 90
        while not started.exists():
            assert time.monotonic() < deadline, "the notebook never started"
            time.sleep(0.05)
        threads = sorted(int(task.name) for task in Path(f"/proc/{process.pid}/task").iterdir())
        # Linux gives the signal to the thread whose ID is passed to kill().
        os.kill(next(thread for thread in threads if thread != process.pid), signal.SIGINT)
        assert process.wait(30) == 130
    finally:
        process.terminate()
        process.communicate()
