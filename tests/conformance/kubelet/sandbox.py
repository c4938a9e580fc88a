"""Run a program as an unprivileged user, in private user, network, mount and PID namespaces.

That user may not be able to read the checkout or the virtual environment, so it gets copies of what it needs.
"""

import importlib.metadata
import json
import os
import shutil
import subprocess
import sys
import tempfile
from contextlib import contextmanager, nullcontext, suppress
from pathlib import Path

import pytest
from packaging.requirements import Requirement

import kubedev
from tests.conformance.kubelet import isolation

NOBODY = "65534"
PATH = "/usr/sbin:/usr/bin:/sbin:/bin"
LIBRARIES = ("grpcio", "protobuf", "PyYAML", "watchfiles")
TIMEOUT = 280
SETUP = (
    f"for d in {' '.join(isolation.PRIVATE_FOLDERS)}; do mount -t tmpfs none $d; done; "
    'ip link set lo up; exec "$@"'
)


def isolated_command(command, folder, is_root):
    """Return the command line that runs `command` in the sandbox. Root gives up its privileges first."""
    drop = ["setpriv", "--reuid", NOBODY, "--regid", NOBODY, "--clear-groups"] if is_root else []
    environment = ["env", "-i", "TMPDIR=/run", "HOME=/run", f"PATH={PATH}", f"PYTHONPATH={folder}"]
    unshare = ["unshare", "-Urnmpf", "--mount-proc", "--kill-child"]
    return [*drop, *environment, *unshare, "sh", "-ec", SETUP, "sh", *map(str, command)]


@contextmanager
def open_sandbox():
    """Yield a Sandbox and delete its files afterward. Skip the test if this machine can't provide one."""
    if sys.platform != "linux":
        pytest.skip("a real kubelet needs Linux")
    programs = ["unshare", "mount", "ip", *(["setpriv"] if os.geteuid() == 0 else [])]
    if missing := [name for name in programs if not shutil.which(name, path=PATH)]:
        pytest.skip(f"isolating a kubelet needs {', '.join(missing)} (from util-linux, mount and iproute2)")
    # pytest's own temporary folders, and often TMPDIR, are closed to other users.
    with tempfile.TemporaryDirectory(prefix="kubedev-kubelet-", dir="/tmp") as folder:
        os.chmod(folder, 0o755)
        sandbox = Sandbox(Path(folder))
        if (probe := sandbox.run("true")).returncode:
            pytest.skip(f"an unprivileged user can't create namespaces here: {probe.stderr.strip()}")
        sandbox.install_python()
        yield sandbox


class Sandbox:
    """A folder that the sandbox's user can read. Each `run` gets new namespaces, which end with the program."""

    def __init__(self, folder):
        self.folder = folder
        self.python = None

    def run(self, *command):
        return subprocess.run(
            isolated_command(command, self.folder, os.geteuid() == 0),
            cwd=self.folder,
            env={"PATH": PATH},
            stdin=subprocess.DEVNULL,
            capture_output=True,
            text=True,
            timeout=TIMEOUT,
            check=False,
        )

    def run_module(self, module, **arguments):
        """Run a module with its arguments as a JSON object, and return the JSON that it prints."""
        result = self.run(self.python, "-m", module, json.dumps({"host": isolation.observe(), **arguments}))
        if result.returncode:
            pytest.fail(f"{module} failed in the sandbox:\n{result.stderr}", pytrace=False)
        return json.loads(result.stdout)

    @contextmanager
    def start_module(self, module, **arguments):
        """Start a module like `run_module`, and yield its process, with pipes for its input and output."""
        command = [self.python, "-m", module, json.dumps({"host": isolation.observe(), **arguments})]
        with subprocess.Popen(
            isolated_command(command, self.folder, os.geteuid() == 0),
            cwd=self.folder,
            env={"PATH": PATH},
            stdin=subprocess.PIPE,
            stdout=subprocess.PIPE,
            text=True,
        ) as process:
            try:
                yield process
            finally:
                process.kill()  # `unshare --kill-child` takes everything in the sandbox with it

    def add(self, source, name):
        """Copy a file or a folder into the sandbox, make the copy readable for everyone, and return its path."""
        target = self.folder / name
        if source.is_dir():
            for child in source.iterdir():
                # A cache only saves time. It may belong to another user, or another process may be writing it.
                with suppress(OSError) if "__pycache__" in child.parts else nullcontext():
                    self.add(child, Path(name, child.name))
            return target
        for parent in reversed(Path(name).parents):
            if not (self.folder / parent).exists():
                (self.folder / parent).mkdir()
                (self.folder / parent).chmod(0o755)
        shutil.copy2(source, target)  # keeps the modification time, so that .pyc files stay valid
        target.chmod(0o755)
        return target

    def install_python(self):
        """Copy kubedev, its libraries and this package, and find an interpreter that can run them."""
        self.add(Path(kubedev.__file__).parent, "kubedev")
        self.add(Path(__file__).parent, __package__.replace(".", "/"))
        for distribution in _with_dependencies(LIBRARIES).values():
            for file in distribution.files:
                if ".." not in file.parts and file.locate().is_file():
                    self.add(Path(file.locate()), file)
        name = (
            f"python{sys.version_info.major}.{sys.version_info.minor}"  # compiled libraries need this version
        )
        errors = []
        for python in (os.path.realpath(sys.executable), f"/usr/bin/{name}", f"/usr/local/bin/{name}"):
            # Only the interpreter is in question. If kubedev can't be imported, the tests should fail.
            if not (probe := self.run(python, "-c", "import grpc, urllib.request")).returncode:
                self.python = python
                return
            errors += probe.stderr.strip().splitlines()[-1:]
        pytest.skip(f"an unprivileged user can't run any {name} with grpcio here: {'; '.join(errors)}")


def _with_dependencies(names):
    found = {}
    for name in names:
        distribution = importlib.metadata.distribution(name)
        requirements = map(Requirement, distribution.requires or ())
        needed = [
            each.name for each in requirements if not each.marker or each.marker.evaluate({"extra": ""})
        ]
        found |= {distribution.name: distribution, **_with_dependencies(needed)}
    return found
