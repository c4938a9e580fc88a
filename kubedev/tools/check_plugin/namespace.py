"""Run a program in a private user and mount namespace, in which a temporary folder appears as /var/lib/kubelet.

This needs no privileges, and nothing outside the namespace can see the mounts. The file runs as a script, so it imports
only the standard library: `python namespace.py FOLDER COMMAND...`. Without a command, it only tests the setup.
"""

import ctypes
import os
import signal
import subprocess
import sys
from collections.abc import Sequence
from contextlib import suppress

__all__ = ["KUBELET_ROOT", "MOUNTS", "isolate_command", "namespace_problem"]

KUBELET_ROOT = "/var/lib/kubelet"
MOUNTS = {KUBELET_ROOT: "k", f"{KUBELET_ROOT}/device-plugins": "d", f"{KUBELET_ROOT}/plugins_registry": "r"}
"""Maps each path in the namespace to the subfolder that is mounted there.

The subfolders have one-letter names because the length of a socket's path is limited.
"""

# From <sched.h> and <sys/mount.h>.
CLONE_NEWNS, CLONE_NEWUSER = 0x20000, 0x10000000
MS_BIND, MS_REC, MS_PRIVATE = 0x1000, 0x4000, 0x40000


def isolate_command(folder: str, command: Sequence[str]) -> list[str]:
    """Wrap `command` so that it runs in the namespace. The wrapper uses exec, so the process ID stays the same."""
    return [sys.executable, "-I", "-S", __file__, folder, *command]


def namespace_problem(folder: str) -> str:
    """Set up the namespace once as a test. Return why that failed, or "" if it worked."""
    if sys.platform != "linux":
        return "only Linux has user namespaces"
    result = subprocess.run(
        isolate_command(folder, ()), stdin=subprocess.DEVNULL, capture_output=True, check=False
    )
    if result.returncode == 0:
        return ""
    return result.stderr.decode(errors="replace").strip() or f"exit status {result.returncode}"


def _call_libc(name: str, operation: str, *arguments: object) -> None:
    if getattr(ctypes.CDLL(None, use_errno=True), name)(*arguments) != 0:
        raise OSError(ctypes.get_errno(), os.strerror(ctypes.get_errno()), operation)


def _mount(source: str, target: str, flags: int, kind: bytes | None = None) -> None:
    paths = os.fsencode(source), os.fsencode(target)
    _call_libc("mount", f"mount {target}", *paths, kind, ctypes.c_ulong(flags), None)


def _unshare() -> None:
    """Enter new user and mount namespaces. The current user appears as root there, which plugins expect."""
    maps = {"setgroups": "deny", "uid_map": f"0 {os.geteuid()} 1", "gid_map": f"0 {os.getegid()} 1"}
    _call_libc("unshare", "unshare", CLONE_NEWUSER | CLONE_NEWNS)
    for name, text in maps.items():
        with open(f"/proc/self/{name}", "w", encoding="ascii") as file:
            file.write(text)
    _mount("none", "/", MS_REC | MS_PRIVATE)


def _make_parent_writable() -> None:
    """Cover /var/lib with a tmpfs, so that a mount point can be created there without touching the real directory.

    The other entries of /var/lib are then mounted again on top of the tmpfs, because the plugin's own files may be
    in one of them, such as /var/lib/jenkins.
    """
    parent, kubelet_dir_name = os.path.split(KUBELET_ROOT)
    descriptor = os.open(parent, os.O_RDONLY | os.O_DIRECTORY)
    _mount("tmpfs", parent, 0, b"tmpfs")
    for name in set(os.listdir(descriptor)) - {kubelet_dir_name}:
        source, target = f"/proc/self/fd/{descriptor}/{name}", os.path.join(parent, name)
        with suppress(OSError):
            if os.path.islink(source):
                os.symlink(os.readlink(source), target)
                continue
            if os.path.isdir(source):
                os.mkdir(target)
            else:
                os.close(os.open(target, os.O_CREAT))
            _mount(source, target, MS_BIND | MS_REC)
    os.close(descriptor)


def _main(folder: str, *command: str) -> None:
    try:
        _unshare()
        _make_parent_writable()
        for target, name in MOUNTS.items():
            os.makedirs(target, exist_ok=True)
            _mount(os.path.join(folder, name), target, MS_BIND)
        if command:
            # Python ignores these signals. Restore the defaults, or the plugin would ignore them too.
            for number in (signal.SIGPIPE, signal.SIGXFSZ):
                signal.signal(number, signal.SIG_DFL)
            os.execvp(command[0], command)
    except OSError as error:
        sys.exit(f"{error.filename or 'setup'}: {error.strerror}")


if __name__ == "__main__":
    _main(*sys.argv[1:])
