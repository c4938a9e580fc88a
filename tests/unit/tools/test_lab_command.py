"""`kubedev lab` as a process: who can connect, what it cleans up, and what it leaves untouched."""

import asyncio
import json
import os
import signal
import socket
import subprocess
import sys
import sysconfig
import time
import urllib.error
import urllib.request
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import TypeVar

import psutil
import pytest
from tornado.websocket import websocket_connect

from kubedev.tools import lab as launch
from kubedev.tools import lab_copies
from tests.conftest import ROOT
from tests.lab_server import LabServer, leftover_processes, marked
from tests.support.system import needs_unix_signals

T = TypeVar("T")


@pytest.fixture(scope="module")
def notebook(tmp_path_factory: pytest.TempPathFactory) -> Path:
    path = tmp_path_factory.mktemp("labs") / "00-one.ipynb"
    kernel = {"name": "python3", "display_name": "Python 3 (ipykernel)", "language": "python"}
    path.write_text(
        json.dumps({"cells": [], "metadata": {"kernelspec": kernel}, "nbformat": 4, "nbformat_minor": 5}),
        "utf-8",
    )
    return path


def runtime_folder(process: psutil.Process) -> Path:
    """Return the private folder that holds a kernel's connection file."""
    return Path(next(argument for argument in process.cmdline() if argument.endswith(".json"))).parent


def wait_for(condition: Callable[[], T], seconds: float = 30) -> T:
    end = time.monotonic() + seconds
    while not (found := condition()):
        assert time.monotonic() < end
        time.sleep(0.1)
    return found


def kernel_of(server: LabServer, notebook: str) -> psutil.Process:
    def started() -> psutil.Process | None:
        return next((p for p, command in marked(server.mark).items() if "ipykernel" in command), None)

    server.start_kernel(notebook)
    kernel = wait_for(started)
    assert kernel is not None
    return kernel


def listening(*processes: psutil.Process) -> set[str]:
    """Return the addresses on which the processes listen for TCP connections."""
    connections = [connection for process in processes for connection in process.net_connections("tcp")]
    return {connection.laddr.ip for connection in connections if connection.status == psutil.CONN_LISTEN}


@pytest.mark.parametrize("name", ["SIGINT", "SIGTERM", "SIGHUP"])
@pytest.mark.slow
@needs_unix_signals
def test_stopping_leaves_no_process_file_or_port(notebook: Path, tmp_path: Path, name: str) -> None:
    server = LabServer(notebook, tmp_path / "home")
    private = runtime_folder(kernel_of(server, notebook.name))
    assert private.stat().st_mode & 0o777 == 0o700
    assert server.stop(signal.Signals[name]) == 0
    assert server.printed.rstrip().endswith("Stopped.")
    assert leftover_processes(server.mark) == []
    assert not private.exists()
    with pytest.raises(ConnectionRefusedError):
        socket.create_connection(("127.0.0.1", server.port), timeout=5)


@needs_unix_signals
def test_signal_during_startup_exits_with_130(notebook: Path, tmp_path: Path) -> None:
    command = [sys.executable, "-m", "kubedev", "lab", str(notebook), "--no-browser"]
    with subprocess.Popen(
        command, stdout=subprocess.PIPE, env={"TMPDIR": str(tmp_path), "PATH": ""}, text=True
    ) as early:
        assert early.stdout is not None
        assert early.stdout.readline() == "Starting JupyterLab ...\n"
        early.send_signal(signal.SIGTERM)
        assert early.wait(timeout=30) == 130


@pytest.mark.slow
def test_server_listens_on_loopback_and_requires_the_token(notebook: Path, tmp_path: Path) -> None:
    server = LabServer(notebook, tmp_path / "home")
    process, kernel = psutil.Process(server.process.pid), kernel_of(server, notebook.name)
    channels = [
        f"{name}-ipc-{i}" for name in [kernel.cmdline()[-1].removesuffix(".json")] for i in range(1, 6)
    ]
    wait_for(lambda: all(map(os.path.exists, channels)))  # The kernel uses Unix sockets, not ports.
    assert listening(process, kernel) == {"127.0.0.1"}
    assert server.token not in " ".join(process.cmdline())  # Other users could read it there.
    with pytest.raises(urllib.error.HTTPError) as refused:
        urllib.request.urlopen(f"{server.base}/api/contents", timeout=10)
    assert refused.value.code == 403
    assert [file["name"] for file in server.api("/api/contents")["content"]] == ["00-one.ipynb"]
    server.stop()


@pytest.mark.slow
def test_another_port_is_used_if_the_requested_one_is_busy(notebook: Path, tmp_path: Path) -> None:
    with socket.create_server(("127.0.0.1", 0)) as owner:
        taken = owner.getsockname()[1]
        server = LabServer(notebook, tmp_path / "home", "--port", str(taken))
        assert server.port != taken
        assert server.api("/api/contents")["content"]
        server.stop()


TAKEN_MEANWHILE = """
import socket, sys
from jupyter_server.serverapp import ServerApp
find, taken = ServerApp._find_http_port, []
def find_port_then_occupy_it(self):
    find(self)
    if not taken:
        taken.append(socket.create_server((self.ip, self.port)))
        print("taken:", self.port, flush=True)
ServerApp._find_http_port = find_port_then_occupy_it
from kubedev.__main__ import main
sys.exit(main())
"""


@pytest.mark.slow
def test_another_port_is_used_if_the_chosen_one_is_taken_during_startup(
    notebook: Path, tmp_path: Path
) -> None:
    server = LabServer(notebook, tmp_path / "home", command=(sys.executable, "-c", TAKEN_MEANWHILE))
    taken = int(server.printed.partition("taken: ")[2].split()[0])
    assert server.port != taken
    assert server.api("/api/contents")["content"]
    server.stop()


@pytest.mark.slow
def test_two_servers_are_independent(notebook: Path, tmp_path: Path) -> None:
    first, second = LabServer(notebook, tmp_path / "home"), LabServer(notebook, tmp_path / "home")
    first.start_kernel(notebook.name)
    first.stop()
    assert second.api("/api/kernels") == []
    second.stop()


@pytest.mark.slow
def test_default_layout_is_clean_and_user_settings_are_untouched(notebook: Path, tmp_path: Path) -> None:
    home = tmp_path / "home"
    mine = (
        home
        / ".jupyter"
        / "lab"
        / "user-settings"
        / "@jupyterlab"
        / "apputils-extension"
        / "themes.jupyterlab-settings"
    )
    mine.parent.mkdir(parents=True)
    mine.write_text('{"theme": "JupyterLab Dark"}', "utf-8")
    server = LabServer(notebook, home)
    settings = server.api("/lab/api/settings/@jupyterlab/apputils-extension:notification")
    defaults = settings["schema"]["properties"]
    assert defaults["fetchNews"]["default"] == "false"
    assert defaults["checkForUpdates"]["default"] is False
    themes = server.api("/lab/api/settings/@jupyterlab/apputils-extension:themes")
    assert themes["settings"] == {"theme": "JupyterLab Dark"}
    layout = server.api("/lab/api/workspaces/default")["data"]["layout-restorer:data"]
    assert layout["left"] == {"collapsed": True}
    server.api("/lab/api/workspaces/default", {"data": {}, "metadata": {"id": "default"}}, "PUT")
    server.stop()
    assert [path for path in (home / ".jupyter").rglob("*") if path.is_file()] == [mine]


@pytest.mark.parametrize(
    ("given", "expected"),
    [
        (("77",), "no lab '77': expected a number"),
        (("--port", "x"), "argument --port: invalid int value: 'x'"),
    ],
)
def test_bad_arguments_start_nothing(
    given: tuple[str, ...], expected: str, capsys: pytest.CaptureFixture[str]
) -> None:
    with pytest.raises(SystemExit) as end:
        launch.main(given)
    assert end.value.code == 2
    assert expected in capsys.readouterr().err


@pytest.mark.parametrize("in_copy", [True, False])
def test_a_path_opens_in_the_student_copy_if_the_copy_has_it(
    in_copy, notebook, tmp_path, monkeypatch, capsys
):
    served, path = [], ROOT / "labs" / "04-allocate.ipynb" if in_copy else notebook
    monkeypatch.setattr(launch, "exit_on_signals", lambda: None)
    monkeypatch.setattr(launch, "_serve", lambda notebook, *_, **__: served.append(notebook))
    assert launch.main([str(path), "--student", str(tmp_path / "class")]) == 0
    assert served == [tmp_path / "class" / path.name if in_copy else path]
    assert ("answers are visible" in capsys.readouterr().err) != in_copy


def test_source_checkout_uses_its_own_labs_folder() -> None:
    assert launch.prepare_work_folder() == ROOT / "labs"


def test_error_names_a_folder_that_cannot_be_created(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    (tmp_path / "shipped").mkdir()
    (tmp_path / "shipped" / "00-one.ipynb").write_text("new", "utf-8")
    (tmp_path / "kubedev-labs").write_text("a file in the way", "utf-8")
    monkeypatch.setattr(lab_copies, "packaged_labs_dir", lambda: tmp_path / "shipped")
    monkeypatch.setattr(lab_copies, "is_installed", lambda: True)
    monkeypatch.chdir(tmp_path)
    with pytest.raises(SystemExit) as end:
        launch.main(["00"])
    assert end.value.code == 2
    assert "kubedev-labs" in capsys.readouterr().err


@pytest.mark.slow
def test_terminals_find_kubedev_and_links_to_its_source_open(
    notebook: Path, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    scripts = sysconfig.get_path("scripts")
    monkeypatch.setenv("PATH", os.defpath)
    monkeypatch.setenv("SHELL", "/bin/sh")
    server = LabServer(notebook, tmp_path / "home")
    try:
        name = server.api("/api/terminals", {})["name"]
        found = tmp_path / "found"

        async def type_command() -> None:
            address = f"ws://127.0.0.1:{server.port}/terminals/websocket/{name}?token={server.token}"
            terminal = await websocket_connect(address)
            await terminal.write_message(json.dumps(["stdin", f"command -v kubedev > {found}; exit\n"]))
            while await terminal.read_message() is not None and not (
                found.exists() and found.read_text("utf-8")
            ):
                pass
            terminal.close()

        with ThreadPoolExecutor(1) as thread:  # this thread may already have an event loop
            thread.submit(lambda: asyncio.run(type_command())).result()
        assert found.read_text("utf-8").strip() == f"{scripts}/kubedev"

        source = server.api("/api/contents/kubedev/core/fits.py")
        assert (source["content"], source["writable"]) == (
            (ROOT / "kubedev/core/fits.py").read_text("utf-8"),
            False,
        )
        assert server.api("/api/contents/kubedev/core/fits.py/checkpoints") == []
        assert not (notebook.parent / "kubedev").exists()
    finally:
        server.stop()
