"""Pyodide in a site: its files, and the list of packages that it reads, of which most come with the kernel."""

import json
import shutil
import subprocess
import urllib.request
from collections.abc import Mapping, Sequence
from dataclasses import replace
from pathlib import Path

from kubedev.tools.site.wheels import Wheel, from_file

__all__ = [
    "CORE",
    "LATER",
    "LOCK",
    "NotPyodideError",
    "copy_core",
    "fetch_lock",
    "precompile",
    "python_version",
    "settings",
    "write_lock",
]

FOLDER = "./static/pyodide"
ENTRY, LOCK = "pyodide.mjs", "pyodide-lock.json"
CORE = (ENTRY, "pyodide.asm.mjs", "pyodide.asm.wasm", "python_stdlib.zip", LOCK)
LATER = ("networkx", "plotly", "narwhals", "protobuf")
"""What is fetched when it is imported, and not before: no first picture needs it."""

STARTUP = "/lib/python{python}/site-packages/kubedev/tools/site/startup.py"


class NotPyodideError(Exception):
    """A folder is not what it should be; the text says what is missing."""


def copy_core(source: Path, target: Path) -> Wheel:
    """Copy Pyodide's own files; its micropip. Raises NotPyodideError."""
    missing = [name for name in CORE if not (source / name).is_file()]
    missing += [] if list(source.glob("micropip-*.whl")) else ["micropip-*.whl"]
    if missing:
        raise NotPyodideError(
            f"{source}: expected a folder with Pyodide, but it lacks {', '.join(missing)}. "
            "They are in the npm package pyodide, but for micropip, a wheel."
        )
    target.mkdir(parents=True, exist_ok=True)
    micropip = next(source.glob("micropip-*.whl")).name
    for name in (*CORE, micropip):
        shutil.copyfile(source / name, target / name)
    return from_file(target / micropip)


def fetch_lock(address: str, target: Path) -> Wheel:
    """Fetch the list of packages of the Pyodide that is kept at an address; its micropip. Raises NotPyodideError."""
    try:
        with urllib.request.urlopen(address, timeout=60) as answer:
            lock = json.load(answer)
    except (OSError, ValueError) as error:
        raise NotPyodideError(
            f"{address}: Pyodide's list of packages cannot be read there ({error}). "
            "Without a network, give a folder with Pyodide: --pyodide DIR"
        ) from None
    target.mkdir(parents=True, exist_ok=True)
    (target / LOCK).write_text(json.dumps(lock), "utf-8")
    entry = lock["packages"]["micropip"]
    file = f"{address.rpartition('/')[0]}/{entry['file_name']}"
    return Wheel("micropip", entry["version"], file, entry["sha256"], (), ("micropip",))


def python_version(source: Path) -> str:
    """The Python of a folder with Pyodide: `3.14`."""
    info = json.loads((source / LOCK).read_text("utf-8"))["info"]
    return ".".join(info["python"].split(".")[:2])


def write_lock(target: Path, wheels: Sequence[Wheel]) -> None:
    """Have the list of packages name these wheels and no others: an entry that stays would be looked for elsewhere."""
    lock = json.loads((target / LOCK).read_text("utf-8"))
    there = {wheel.name for wheel in wheels}
    lock["packages"] = {wheel.name: _entry(wheel, there) for wheel in wheels}
    (target / LOCK).write_text(json.dumps(lock, indent=1), "utf-8")


def precompile(target: Path, wheels: Sequence[Wheel], node: str) -> None:
    """Add the bytecode that a page starts with; `node` is the path of Node.js. Raises NotPyodideError."""
    command = [node, str(Path(__file__).with_name("precompile.mjs")), str(target), *_first(wheels)]
    done = subprocess.run(command, capture_output=True, text=True)
    if done.returncode:
        raise NotPyodideError(
            f"expected that {node} starts this Pyodide, but it said: {done.stderr.strip()[-1000:]}\n"
            "Take a newer Node.js, or none: without one on the PATH each page compiles for itself."
        )
    write_lock(target, [replace(wheel, sha256=from_file(target / wheel.file).sha256) for wheel in wheels])


def _first(wheels: Sequence[Wheel]) -> list[str]:
    return [wheel.name for wheel in wheels if wheel.name not in LATER]


def _entry(wheel: Wheel, there: set[str]) -> dict[str, object]:
    """A package needs what is loaded with it: what comes later comes by itself."""
    later = wheel.name in LATER
    return {
        "name": wheel.name,
        "version": wheel.version,
        "file_name": wheel.file,
        "install_dir": "site",
        "sha256": wheel.sha256,
        "package_type": "package",
        "imports": list(wheel.modules),
        "depends": [name for name in wheel.needs if name in there and (later or name not in LATER)],
        "unvendored_tests": False,
    }


def settings(
    wheels: Sequence[Wheel], python: str, *, own: bool, variables: Mapping[str, str] | None = None
) -> dict[str, object]:
    """Return the kernel's settings. `own` uses the site's copy of Pyodide, and `variables` go into its environment."""
    return {
        **({"pyodideUrl": f"{FOLDER}/{ENTRY}"} if own else {}),
        "disablePyPIFallback": True,
        "loadPyodideOptions": {
            "lockFileURL": f"{FOLDER}/{LOCK}",
            "packages": _first(wheels),
            "env": {
                "HOME": "/home/pyodide",
                "PYTHONSTARTUP": STARTUP.format(python=python),
                **(variables or {}),
            },
        },
    }
