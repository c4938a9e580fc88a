"""`kubedev site`: all labs as a folder of files, which a browser runs by itself.

JupyterLite is the page, Pyodide its Python. The labs run there in memory: a page has neither sockets nor processes.
"""

import json
import re
import shutil
import subprocess
import sys
import tempfile
from collections.abc import Sequence
from html import escape
from pathlib import Path
from typing import Any

from kubedev.console import Parser, describe_error
from kubedev.tools.course_outline import course
from kubedev.tools.course_page import labs_table
from kubedev.tools.jupyter.kernels import end_at_signals
from kubedev.tools.notebooks import all_labs, packaged_labs_dir, read_notebook
from kubedev.tools.site.pyodide import (
    NotPyodideError,
    copy_core,
    fetch_lock,
    precompile,
    python_version,
    settings,
    write_lock,
)
from kubedev.tools.site.wheels import OWN, MissingPackageError, Wheel, from_file, made, reachable
from kubedev.views.texts import ui_text

__all__ = ["main"]

_HERE = Path(__file__).parent
_SETTINGS = _HERE.with_name("jupyter")
KERNEL = "@jupyterlite/pyodide-kernel-extension:kernel"
EXTENSIONS = (
    "@jupyterlite/pyodide-kernel-extension",
    "@jupyter-widgets/jupyterlab-manager",
    "anywidget",
    "jupyterlab-plotly",
)
"""JupyterLab's extensions that the labs need: kernel, widgets, pictures, charts."""


class SiteError(Exception):
    """The site cannot be built; the text says why."""


def main(argv: Sequence[str] | None = None) -> int:
    """Build the site; 2 where it cannot be built."""
    end_at_signals()
    parser = Parser(
        "kubedev site", description="Build a site of files in which a browser runs all labs by itself."
    )
    parser.add_argument(
        "--out", type=Path, required=True, metavar="DIR", help="a folder that is new or empty"
    )
    parser.add_argument(
        "--pyodide",
        type=Path,
        metavar="DIR",
        help="a folder with Pyodide, which then is a part of the site (default: each page fetches it from its makers)",
    )
    options = parser.parse_args(argv)
    node = shutil.which("node")
    try:
        build(options.out.resolve(), options.pyodide and options.pyodide.resolve(), node)
    except (MissingPackageError, NotPyodideError, SiteError, OSError) as error:
        parser.error(describe_error(error))
    print(ui_text("site.built", folder=options.out))
    if not (options.pyodide and node):
        print(ui_text("site.slower"))
    return 0


def build(out: Path, pyodide: Path | None, node: str | None = None) -> None:
    """Build the site, with Pyodide from a folder in it; with the path of Node.js as well, its pages start sooner.

    Raises MissingPackageError, NotPyodideError, SiteError, OSError.
    """
    if out.exists() and (not out.is_dir() or any(out.iterdir())):
        raise SiteError(f"{out}: expected a folder that is new or empty; remove it, or choose another one")
    with tempfile.TemporaryDirectory(prefix="kubedev-") as place:
        lite = Path(place)
        target = lite / "files" / "static" / "pyodide"
        micropip = copy_core(pyodide, target) if pyodide else fetch_lock(_known_lock(), target)
        python = python_version(target)
        wheels = [micropip, *_wheels(target, python)]
        write_lock(target, wheels)
        if pyodide and node:
            precompile(target, wheels, node)
        _lite(lite, out, settings(wheels, python, own=pyodide is not None))
        shutil.copytree(lite / "files", out, dirs_exist_ok=True)
    for path in out.rglob("*.map"):
        path.unlink()
    (out / "index.html").write_text(_INDEX, "utf-8")
    _say_what_waits(out / "lab" / "index.html")
    words = {name: ui_text(f"site.reset.{name}") for name in ("title", "what", "press", "done", "labs")}
    page = (_HERE / "reset.html").read_text("utf-8")
    (out / "reset.html").write_text(page.format_map({n: escape(w) for n, w in words.items()}), "utf-8")


def _say_what_waits(page: Path) -> None:
    """A widget of an earlier visit is loading for ever, since JupyterLite answers no comm_info_request: say so."""
    waits = ".lm-Panel.jp-OutputArea-output:not(.jupyter-widgets,:empty,:has(>*))::after"
    style = f"<style>{waits}{{content:{json.dumps(ui_text('site.waits'), ensure_ascii=False)}}}</style>"
    page.write_text(page.read_text("utf-8").replace("</head>", f"{style}</head>"), "utf-8")


def _known_lock() -> str:
    """Where the kernel's Pyodide lists its packages."""
    from jupyterlite_pyodide_kernel.constants import PYODIDE_LOCK_DEFAULT_URL

    return str(PYODIDE_LOCK_DEFAULT_URL)


def _wheels(target: Path, python: str) -> list[Wheel]:
    """The wheels of the page: the kernel's own, and what kubedev needs."""
    there = sorted(_extension(EXTENSIONS[0]).glob("static/pypi/*.whl"))
    wheels = {wheel.name: wheel for wheel in map(from_file, there)}  # of two versions the newer one
    for path in there:
        shutil.copyfile(path, target / path.name)
    for name in reachable(["comm", "ipython", "jedi", "packaging", OWN], python, without=wheels):
        wheels[name] = made(name, target, python)
    return list(wheels.values())


def _extension(name: str) -> Path:
    for prefix in dict.fromkeys((sys.prefix, sys.base_prefix)):
        folder = Path(prefix) / "share" / "jupyter" / "labextensions" / name
        if folder.is_dir():
            return folder
    raise MissingPackageError(
        f"the page needs the JupyterLab extension {name}, which is not installed here: "
        "`pip install 'kubedev-lab[site]'` brings it"
    )


def _lite(lite: Path, out: Path, kernel: dict[str, object]) -> None:
    """Have JupyterLite build the page."""
    contents = lite / "contents"
    _contents(contents)
    workspace = lite / "default.jupyterlab-workspace"
    workspace.write_text(json.dumps(_workspace(all_labs(packaged_labs_dir())[0].name)))
    config = {
        "LiteBuildConfig": {
            "contents": [str(contents)],
            "output_dir": str(out),
            "apps": ["lab"],
            "no_unused_shared_packages": True,
            "no_sourcemaps": True,
            "ignore_sys_prefix": ["federated_extensions"],
            "federated_extensions": [str(_extension(name)) for name in EXTENSIONS],
            "workspaces": [str(workspace)],
        }
    }
    (lite / "jupyter_lite_config.json").write_text(json.dumps(config))
    overrides = json.loads((_SETTINGS / "overrides.json").read_text("utf-8"))
    del overrides["@jupyter-widgets/jupyterlab-manager:plugin"]  # a saved state would never be shown
    page = {
        "jupyter-lite-schema-version": 0,
        "jupyter-config-data": {
            "appName": "kubedev",
            "litePluginSettings": {KERNEL: kernel},
            "disabledExtensions": [],
            "settingsOverrides": overrides,
        },
    }
    (lite / "jupyter-lite.json").write_text(json.dumps(page))
    command = [sys.executable, "-m", "jupyterlite_core", "build", "--lite-dir", str(lite)]
    done = subprocess.run(command, cwd=lite, capture_output=True, text=True)
    if done.returncode:
        raise SiteError(
            f"JupyterLite could not build the page: {(done.stdout + done.stderr).strip()[-2000:]}"
        )


def _contents(folder: Path) -> None:
    """The labs for a reader on their own: each says where it runs, and a page lists them all."""
    shutil.copytree(packaged_labs_dir(), folder, ignore=shutil.ignore_patterns(".*", "hub.md", "teaching.md"))
    (folder / "README.md").write_text(ui_text("site.overview", table=labs_table(course(folder))), "utf-8")
    for path in all_labs(folder):
        notebook = read_notebook(path)
        notebook.cells[0].source += f"\n\n{ui_text('site.here')}"
        path.write_text(json.dumps(notebook), "utf-8")
        _copy_linked_sources("\n".join(cell.source for cell in notebook.cells), folder)


def _copy_linked_sources(text: str, folder: Path) -> None:
    """Add the source files that a lab links to. JupyterLab opens `../kubedev/x.py` as `kubedev/x.py`."""
    for name in re.findall(r"\]\(\.\./(kubedev/[\w/]+\.\w+)", text):
        source = _HERE.parents[2] / name
        if source.is_file() and source.name != "__init__.py":  # that one would shadow the real package
            (folder / name).parent.mkdir(parents=True, exist_ok=True)
            shutil.copyfile(source, folder / name)


def _workspace(first: str) -> dict[str, Any]:
    """The layout of `kubedev lab`, with a lab open."""
    layout: dict[str, Any] = json.loads((_SETTINGS / "workspace.json").read_text("utf-8"))
    tab = f"notebook:{first}"
    dock = {"type": "tab-area", "currentIndex": 0, "widgets": [tab]}
    layout["data"]["layout-restorer:data"]["main"] = {"dock": dock, "current": tab}
    layout["data"][tab] = {"data": {"path": first, "factory": "Notebook"}}
    return layout


_INDEX = """<!doctype html>
<html lang="en">
<meta charset="utf-8">
<title>kubedev</title>
<link rel="icon" href="lab/favicon.ico">
<meta http-equiv="refresh" content="0; url=lab/index.html">
<script id="jupyter-config-data" type="application/json" data-jupyter-lite-root=".">{}</script>
<a href="lab/index.html">The labs</a>
</html>
"""
"""JupyterLite reads the settings of the site's root from this page, too."""
