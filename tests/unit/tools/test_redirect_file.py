"""The page with which `kubedev lab` opens a browser is where a snap can read it, and nobody else can."""

import os
import signal
import subprocess
import sys
from contextlib import ExitStack
from pathlib import Path
from urllib.parse import urlparse
from urllib.request import url2pathname

import nbformat
import pytest

from kubedev.tools import lab
from tests.lab_server import ADDRESS, private_environment
from tests.support.system import needs_git
from tests.unit.tools.test_lab_command import wait_for

pytestmark = pytest.mark.skipif(sys.platform != "linux", reason="needs Linux")


@pytest.fixture
def start(tmp_path):
    """Start a server for a notebook in a folder, and return it with the page that the browser was given."""
    browser, opened = tmp_path / "firefox", tmp_path / "opened"
    browser.write_text(f'#!/bin/sh\necho "$@" >"{opened}.part" && mv "{opened}.part" "{opened}"\n', "utf-8")
    browser.chmod(0o755)
    variables = private_environment(tmp_path / "home") | {"BROWSER": str(browser), "DISPLAY": ":99"}

    def start(folder):
        folder.mkdir(parents=True, exist_ok=True)
        nbformat.write(nbformat.v4.new_notebook(), folder / "mine.ipynb")
        opened.unlink(missing_ok=True)
        command = [sys.executable, "-m", "kubedev", "lab", "--port", "0", str(folder / "mine.ipynb")]
        server = servers.enter_context(
            subprocess.Popen(command, env=variables, stdout=subprocess.PIPE, text=True)
        )
        servers.callback(server.terminate)
        token = next(found[4] for line in server.stdout if (found := ADDRESS.search(line)))
        wait_for(opened.exists)
        address = opened.read_text("utf-8").strip()
        page = Path(url2pathname(urlparse(address).path))
        assert token not in address
        assert token in page.read_text("utf-8")
        assert page.stat().st_mode & 0o077 == 0
        return server, page

    with ExitStack() as servers:
        yield start


@pytest.mark.slow
@pytest.mark.parametrize("name", ["", "my café"])
def test_two_servers_each_have_a_page_until_they_stop(start, tmp_path, name):
    home = tmp_path / "home"
    for server, page in [start(home / name), start(home / name)]:
        assert page.exists()
        assert not page.relative_to(home).parts[0].startswith(".")
        server.send_signal(signal.SIGINT)
        server.communicate(timeout=60)
        assert not page.parent.exists()


@pytest.mark.slow
@needs_git
def test_a_killed_servers_page_stays_out_of_git_until_the_next_start_removes_it(start, tmp_path):
    folder = tmp_path / "home" / "course"
    server, page = start(folder)
    server.kill()
    server.wait()
    subprocess.run(["git", "init", "-q"], cwd=folder, check=True)
    untracked = subprocess.check_output(["git", "ls-files", "--others", "--exclude-standard"], cwd=folder)
    assert page.exists()
    assert untracked.split() == [b"mine.ipynb"]
    start(folder)
    assert not page.parent.exists()


def test_a_folder_that_cannot_be_written_is_not_used(tmp_path):
    with lab._redirect_file(tmp_path / "missing", "default") as path:
        assert path == "default"


def test_a_folder_that_ignores_permissions_is_not_used(tmp_path, monkeypatch):
    touch = Path.touch
    monkeypatch.setattr(Path, "touch", lambda path, mode: (touch(path), path.chmod(0o777)))
    with lab._redirect_file(tmp_path, "default") as path:
        assert path == "default"
    assert list(tmp_path.iterdir()) == []


def test_a_folder_whose_path_is_not_utf_8_is_not_used(tmp_path):
    folder = tmp_path / os.fsdecode("Übungen".encode("latin-1")) / "labs"
    folder.mkdir(parents=True)
    (tmp_path / "link").symlink_to(folder)
    for labs in (folder, tmp_path / "link"):
        with lab._redirect_file(labs, "default") as path:
            assert path == "default"
    assert list(folder.iterdir()) == []


def test_a_notebook_whose_name_is_not_utf_8_gets_an_error_instead_of_a_traceback(tmp_path):
    notebook = tmp_path / os.fsdecode("Übung.ipynb".encode("latin-1"))
    nbformat.write(nbformat.v4.new_notebook(), notebook)
    command = [sys.executable, "-X", "utf8", "-m", "kubedev", "lab", "--port", "0", notebook]
    run = subprocess.run(command, env=private_environment(tmp_path / "home"), capture_output=True, timeout=60)
    assert run.returncode == 2
    assert b"UTF-8" in run.stderr
