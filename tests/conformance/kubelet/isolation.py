"""Check that a real kubelet can't change the machine that runs the tests.

At startup, a kubelet writes kernel settings such as `kernel.panic`. A user namespace alone doesn't prevent that,
because root inside it is still the user who created it. So that user must be unprivileged.
"""

import os
from pathlib import Path

NAMESPACES = ("user", "net", "mnt", "pid")
PRIVATE_FOLDERS = ("/var/lib", "/var/log", "/run")
KERNEL_SETTINGS = ("kernel/panic", "kernel/panic_on_oops", "vm/overcommit_memory")


class NotIsolatedError(RuntimeError):
    """Raised instead of starting a kubelet that could reach the host."""


def observe():
    """Describe this process's surroundings as JSON values, without changing anything."""
    mounts = [line.split() for line in Path("/proc/self/mounts").read_text("utf-8").splitlines()]
    file_systems = {mount[1]: mount[2] for mount in mounts}  # the last mount on a path hides earlier ones
    return {
        "uid_map": Path("/proc/self/uid_map").read_text("utf-8"),
        "gid_map": Path("/proc/self/gid_map").read_text("utf-8"),
        "namespaces": {name: os.readlink(f"/proc/self/ns/{name}") for name in NAMESPACES},
        "pid_in_proc": os.readlink("/proc/self"),
        "writable_settings": [name for name in KERNEL_SETTINGS if os.access(f"/proc/sys/{name}", os.W_OK)],
        "file_systems": {path: file_systems.get(path) for path in PRIVATE_FOLDERS},
        "devices": {path: os.stat(path).st_dev for path in PRIVATE_FOLDERS},
    }


def find_problems(inside, host):
    """Return what is missing from the isolation. Both arguments are results of `observe`."""
    problems = []
    for name in ("uid_map", "gid_map"):
        match inside[name].split():
            case ["0", outer_id, "1"] if outer_id != "0":
                pass
            case _:
                problems.append(f"{name} doesn't map root to a single unprivileged ID")
    for name in NAMESPACES:
        if inside["namespaces"][name] == host["namespaces"][name]:
            problems.append(f"the {name} namespace is the host's")
    if inside["pid_in_proc"] != "1":
        problems.append("this isn't the first process in a private /proc")
    # This also catches nested user namespaces, where the maps hide that the user is really root.
    problems += [f"/proc/sys/{name} is writable" for name in inside["writable_settings"]]
    for path in PRIVATE_FOLDERS:
        if inside["file_systems"][path] != "tmpfs" or inside["devices"][path] == host["devices"][path]:
            problems.append(f"{path} isn't a private tmpfs")
    return problems


def require_isolation(host):
    """Raise NotIsolatedError unless this process is isolated from `host`, which the test process observed."""
    if problems := find_problems(observe(), host):
        raise NotIsolatedError(f"refusing to start a kubelet: {'; '.join(problems)}")
