"""macOS and Windows, simulated on Linux by taking away what they lack."""

import os
import shlex
import shutil
import subprocess
import sys
import tempfile
from pathlib import Path

import nbformat
import pytest

from kubedev import Cluster
from kubedev.kubectl.command_line import split_words
from kubedev.tools import run
from kubedev.tools.check_plugin import supervisor
from kubedev.tools.jupyter import kernels
from kubedev.tools.slides.handout import find_browser
from kubedev.wire import socket_dir
from tests.support.system import needs_ps, needs_unix_files, needs_unix_sockets

# Other packages are imported first, because they would look for Windows' own modules.
WINDOWS = """
import importlib, os, shutil, signal, socket, sys
import anywidget, ipywidgets, nbclient, rich.console
for module, names in (
    (signal, "SIGKILL SIGHUP SIGTTIN SIGCHLD SIGSTOP SIGCONT"),
    (os, "kill killpg getuid geteuid fork WNOHANG O_NONBLOCK O_DIRECTORY O_NOFOLLOW"),
    (socket, "AF_UNIX"),
):
    for name in names.split():
        delattr(module, name)
os.supports_dir_fd.clear()
importlib.reload(shutil)  # Otherwise, rmtree keeps using its Unix code, which needs O_NONBLOCK.
sys.modules.update(fcntl=None, termios=None, tty=None, resource=None)
sys.platform = "win32"
"""

LAB_08 = """
from kubedev import Cluster
from kubedev.tools.jupyter.kernels import kill_descendants, private_folder, transport
import kubedev.tools.lab, kubedev.tools.reset, kubedev.tools.run

with private_folder() as first, private_folder():
    assert first.is_dir()
assert not first.exists()
kill_descendants()
with Cluster(nodes=1) as cluster:
    cluster.start_plugin("example.com/gpu", devices=2)
    cluster.apply('''{apiVersion: v1, kind: Pod, metadata: {name: trainer}, spec: {restartPolicy: Never,
        containers: [{name: app, image: app, resources: {limits: {example.com/gpu: 1}}}]}}''')
    cluster.kill_container("trainer")
    print(transport(), cluster.pod("trainer").phase)
"""

SOCKET_COMMANDS = """
from kubedev.__main__ import main
for command in ("kubelet --dir d", "plugin --kubelet-socket d/kubelet.sock", "check-plugin --resource a.com/b -- true"):
    assert main(command.split()) != 0
"""


def run_on_windows(code, folder):
    done = subprocess.run([sys.executable, "-c", WINDOWS + code], cwd=folder, capture_output=True, text=True)
    assert done.returncode == 0, done.stderr
    return done


@pytest.mark.slow
def test_a_cluster_and_the_kernel_helpers_work_without_unix_features(tmp_path):
    assert run_on_windows(LAB_08, tmp_path).stdout.splitlines()[-1] == "tcp Failed"


@pytest.mark.slow
def test_the_commands_that_need_unix_sockets_say_so_on_windows(tmp_path):
    errors = run_on_windows(SOCKET_COMMANDS, tmp_path).stderr.splitlines()
    assert ["unix sockets" in line.lower() for line in errors] == [True] * 3, errors


@pytest.mark.parametrize("length", [40, 41, 48])
@needs_unix_sockets
def test_a_long_resource_name_registers_with_the_socket_limit_of_macos(monkeypatch, length):
    resource = "intel.com/intel_sriov_netdevices"  # the longest that isn't shortened for its socket
    monkeypatch.setattr(socket_dir, "MAX_SOCKET_PATH", 103)
    with tempfile.TemporaryDirectory(dir="/tmp", prefix="t" * (length - len("/tmp/12345678"))) as base:
        monkeypatch.setattr(tempfile, "tempdir", base)
        with Cluster(nodes=1, transport="grpc", plugins="thread") as cluster:
            cluster.start_plugin(resource, devices=2)
            assert str(cluster.node().allocatable[resource]) == "2"
            assert bool(os.listdir(base)) == (length == 40), "TMPDIR is used as long as it leaves room"


@needs_ps
def test_descendants_are_found_without_proc(monkeypatch):
    with subprocess.Popen(["sh", "-c", "exec 3<&0; cat <&3 & echo $!; wait"], stdin=-1, stdout=-1) as shell:
        grandchild = int(shell.stdout.readline())
        with_proc = supervisor.descendants()
        monkeypatch.setattr(supervisor, "_has_proc", lambda: False)
        monkeypatch.delattr(supervisor, "_read_proc")
        for found in (with_proc, supervisor.descendants()):
            assert (found[shell.pid], found[grandchild]) == ((os.getpid(), True), (shell.pid, True))
            assert not {os.getpid(), os.getppid()} & found.keys()


@needs_ps
def test_check_plugin_kills_a_plugins_orphans_without_proc_or_adoption(tmp_path):
    keeper = (
        "import sys; from kubedev.tools.check_plugin import supervisor as s;"
        "s._has_proc = lambda: False; s.adopt_orphans = lambda: None;"
        "s._Program(sys.argv[1], ['sh', '-c', '(sleep 200 &); echo orphaned >&2; exec sleep 200']).run()"
    )
    with subprocess.Popen([sys.executable, "-c", keeper, tmp_path], stdin=-1, stderr=-1) as process:
        os.write(process.stdin.fileno(), b"start\n")
        assert process.stderr.readline() == b"orphaned\n"
        process.communicate(timeout=100)  # waits until every process has closed its standard error
    assert (process.returncode, tmp_path.exists()) == (0, False)


@pytest.mark.parametrize(
    ("variable", "program"),
    [
        pytest.param(
            "HOME", "Applications/Google Chrome.app/Contents/MacOS/Google Chrome", marks=needs_unix_files
        ),
        ("PATH", "chrome.exe" if os.name == "nt" else "microsoft-edge"),
        ("PROGRAMFILES", "Google/Chrome/Application/chrome.exe"),
        ("LOCALAPPDATA", "Google/Chrome/Application/chrome.exe"),
        ("PROGRAMFILES(X86)", "Microsoft/Edge/Application/msedge.exe"),
    ],
)
def test_a_browser_is_found_where_its_installer_puts_it(tmp_path, monkeypatch, variable, program):
    def ignore_installed_browsers(name):
        found = which(name)
        return found if found and Path(found).is_relative_to(tmp_path) else None

    which = shutil.which
    monkeypatch.setattr(shutil, "which", ignore_installed_browsers)
    monkeypatch.setenv("PATH", str(tmp_path))
    monkeypatch.setenv(variable, str(tmp_path))
    assert find_browser() is None
    file = tmp_path / program
    file.parent.mkdir(parents=True, exist_ok=True)
    file.touch(0o755)
    assert Path(find_browser()) == file


@pytest.mark.parametrize(
    "path", [r"manifests\two-gpus.yaml", r"..\..\a.yaml", r"C:\$old\(1).yaml", r"\\pc\a\b.yaml"]
)
@pytest.mark.parametrize("command", ["apply -f {}", "apply --filename={}", "patch pod web --patch-file {}"])
def test_a_path_keeps_its_backslashes_only_on_windows(monkeypatch, command, path):
    line, escapes = command.format(path), r"patch -f my\ pod.yaml -p {\"a\.b\":1}"
    monkeypatch.setattr(sys, "platform", "win32")
    assert split_words(line) == line.split()
    assert split_words(escapes) == shlex.split(escapes)
    monkeypatch.setattr(sys, "platform", "linux")
    assert split_words(line) == shlex.split(line)


def test_a_kernel_without_unix_sockets_is_encrypted(tmp_path, monkeypatch):
    monkeypatch.setattr(kernels, "have_unix_sockets", lambda: False)
    cell = nbformat.v4.new_code_cell("assert get_ipython().kernel.parent.shell_socket.curve_server")
    nbformat.write(nbformat.v4.new_notebook(cells=[cell]), tmp_path / "mine.ipynb")
    assert run.execute(tmp_path / "mine.ipynb").error == ""
