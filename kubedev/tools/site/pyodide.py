"""Set up Pyodide (Python for the browser), which runs the labs' Jupyter kernel on the course's website.

Pyodide needs its core files and a lock file. The lock file lists the packages that Pyodide can load.
"""

import json
import shutil
import subprocess
import urllib.request
from collections.abc import Mapping, Sequence
from dataclasses import replace
from pathlib import Path

from kubedev._errors import KubedevError
from kubedev.tools.site.wheels import Wheel, file_hash, from_file, split_unused

__all__ = [
    "CORE_FILES",
    "DEFERRED_PACKAGES",
    "LOCK_FILE",
    "NotPyodideError",
    "copy_core",
    "fetch_lock",
    "kernel_settings",
    "precompile",
    "python_version",
    "write_lock",
]

PYODIDE_URL = "./static/pyodide"
ENTRY_FILE, LOCK_FILE = "pyodide.mjs", "pyodide-lock.json"
CORE_FILES = (ENTRY_FILE, "pyodide.asm.mjs", "pyodide.asm.wasm", "python_stdlib.zip", LOCK_FILE)
DEFERRED_PACKAGES = ("networkx", "plotly", "narwhals", "protobuf")
"""Packages that are downloaded on first import instead of at startup, because no lab's first cell needs them."""

_IPYTHON_HELPERS = {
    "jedi": "jedi",
    "parso": "parso",
    "prompt-toolkit": "prompt_toolkit",
    "pygments": "pygments.lexers",
    "wcwidth": "wcwidth",
}
"""The large packages that IPython uses for tab completion, syntax colors and terminals, by the name of their wheel.

They are also downloaded on first import, unless the installed version of IPython imports them at startup. The rest of
each wheel still loads at startup, because the kernel insists on installing jedi.
"""

STARTUP_SCRIPT = "/lib/python{python}/site-packages/kubedev/tools/site/startup.py"


class NotPyodideError(KubedevError):
    """Pyodide can't be found, downloaded or started. The message says why."""


def copy_core(source: Path, target: Path) -> Wheel:
    """Copy Pyodide's core files, and return its micropip wheel. Raises NotPyodideError if a file is missing."""
    missing = [name for name in CORE_FILES if not (source / name).is_file()]
    missing += [] if list(source.glob("micropip-*.whl")) else ["micropip-*.whl"]
    if missing:
        raise NotPyodideError(
            f"{source} isn't a complete copy of Pyodide (missing: {', '.join(missing)}). "
            "Get the core files from the npm package pyodide, and add a wheel of micropip."
        )
    target.mkdir(parents=True, exist_ok=True)
    micropip = next(source.glob("micropip-*.whl")).name
    for name in (*CORE_FILES, micropip):
        shutil.copyfile(source / name, target / name)
    return from_file(target / micropip)


def fetch_lock(address: str, target: Path) -> Wheel:
    """Download Pyodide's lock file from a URL, and return its micropip wheel. Raises NotPyodideError on failure."""
    try:
        with urllib.request.urlopen(address, timeout=60) as response:
            lock = json.load(response)
    except (OSError, ValueError) as error:
        raise NotPyodideError(
            f"couldn't download Pyodide's package list from {address} ({error}). "
            "To build offline, pass a local copy of Pyodide with --pyodide DIR"
        ) from None
    target.mkdir(parents=True, exist_ok=True)
    (target / LOCK_FILE).write_text(json.dumps(lock), "utf-8")
    entry = lock["packages"]["micropip"]
    file = f"{address.rpartition('/')[0]}/{entry['file_name']}"
    return Wheel("micropip", entry["version"], file, entry["sha256"], (), ("micropip",))


def python_version(source: Path) -> str:
    """Return the Python version of the Pyodide in a folder, such as `3.14`."""
    info = json.loads((source / LOCK_FILE).read_text("utf-8"))["info"]
    return ".".join(info["python"].split(".")[:2])


def write_lock(target: Path, wheels: Sequence[Wheel]) -> None:
    """Make the lock file list only these wheels, because Pyodide would try to download any other listed package."""
    lock = json.loads((target / LOCK_FILE).read_text("utf-8"))
    available = {wheel.name for wheel in wheels}
    lock["packages"] = {wheel.name: _lock_entry(wheel, available) for wheel in wheels}
    (target / LOCK_FILE).write_text(json.dumps(lock, indent=1), "utf-8")


def precompile(target: Path, wheels: Sequence[Wheel], node: str) -> None:
    """Compile the modules that are imported at startup, and add their bytecode so that the labs start faster.

    `node` is the path of the Node.js executable. Raises NotPyodideError if Node.js can't start Pyodide.
    """
    command = [node, str(Path(__file__).with_name("precompile.mjs")), str(target), *_startup_packages(wheels)]
    result = subprocess.run(command, capture_output=True, text=True)
    if result.returncode:
        raise NotPyodideError(
            f"{node} couldn't start Pyodide: {result.stderr.strip()[-1000:]}\n"
            "Install a newer Node.js, or remove it from the PATH to build without precompiling."
        )
    parts = []
    for wheel in wheels:
        helper = _IPYTHON_HELPERS.get(wheel.name)
        parts += split_unused(wheel, target, helper) if helper else [wheel]
    write_lock(target, [replace(part, sha256=file_hash(target / part.file)) for part in parts])


def _startup_packages(wheels: Sequence[Wheel]) -> list[str]:
    return [wheel.name for wheel in wheels if wheel.name not in DEFERRED_PACKAGES]


def _lock_entry(wheel: Wheel, available: set[str]) -> dict[str, object]:
    """Return a wheel's lock file entry.

    Pyodide loads a package's dependencies along with it, so a package that loads at startup must not list any
    package in `DEFERRED_PACKAGES`.
    """
    is_deferred = wheel.name in DEFERRED_PACKAGES
    return {
        "name": wheel.name,
        "version": wheel.version,
        "file_name": wheel.file,
        "install_dir": "site",
        "sha256": wheel.sha256,
        "package_type": "package",
        "imports": list(wheel.modules),
        "depends": [
            name
            for name in wheel.needs
            if name in available and (is_deferred or name not in DEFERRED_PACKAGES)
        ],
        "unvendored_tests": False,
    }


def kernel_settings(
    wheels: Sequence[Wheel], python: str, *, own: bool, variables: Mapping[str, str] | None = None
) -> dict[str, object]:
    """Return the kernel's settings.

    If `own` is true, the kernel uses the site's copy of Pyodide. `variables` are added to the kernel's environment.
    """
    return {
        **({"pyodideUrl": f"{PYODIDE_URL}/{ENTRY_FILE}"} if own else {}),
        "disablePyPIFallback": True,
        "loadPyodideOptions": {
            "lockFileURL": f"{PYODIDE_URL}/{LOCK_FILE}",
            "packages": _startup_packages(wheels),
            "env": {
                "HOME": "/home/pyodide",
                "PYTHONSTARTUP": STARTUP_SCRIPT.format(python=python),
                **(variables or {}),
            },
        },
    }
