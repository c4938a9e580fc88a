"""Build the version of the labs that runs entirely in a browser.

It uses JupyterLite, which is JupyterLab without a server, and Pyodide, which is Python compiled to WebAssembly. A
browser has no sockets or processes, so clusters simulate their plugins and containers in memory there.
"""

import json
import os
import re
import shutil
import subprocess
import sys
from html import escape
from pathlib import Path
from typing import Any

from kubedev.lab.teaching.lesson import STUDENT_VARIABLE
from kubedev.tools.course_outline import course
from kubedev.tools.course_page import labs_table
from kubedev.tools.notebooks import all_labs, all_notebooks, read_notebook
from kubedev.tools.site.errors import INSTALL_HINT, SiteError
from kubedev.tools.site.pyodide import (
    copy_core,
    fetch_lock,
    kernel_settings,
    precompile,
    python_version,
    write_lock,
)
from kubedev.tools.site.wheels import (
    KUBEDEV_DISTRIBUTION,
    MissingPackageError,
    Wheel,
    build_wheel,
    from_file,
    resolve_dependencies,
)
from kubedev.views.texts import ui_text
from kubedev.wire.temp_dirs import temp_folder

__all__ = ["EXTENSIONS", "KERNEL_PLUGIN_ID", "BrowserLab"]

_HERE = Path(__file__).parent
_SETTINGS_DIR = _HERE.with_name("jupyter")
KERNEL_PLUGIN_ID = "@jupyterlite/pyodide-kernel-extension:kernel"
EXTENSIONS = (
    "@jupyterlite/pyodide-kernel-extension",
    "@jupyter-widgets/jupyterlab-manager",
    "anywidget",
    "jupyterlab-plotly",
)
"""The JupyterLab extensions that the labs need."""


class BrowserLab:
    """Builds the browser-only version, and keeps its intermediate files in the folder `scratch`.

    The constructor sets up Pyodide and leaves the slow work to `build`. This way, NotPyodideError is raised right away
    if the `pyodide` folder doesn't contain Pyodide.
    """

    def __init__(self, scratch: Path, pyodide: Path | None) -> None:
        self._scratch, self._bundles_pyodide = scratch, pyodide is not None
        self._pyodide_dir = scratch / "files" / "static" / "pyodide"
        self._micropip = (
            copy_core(pyodide, self._pyodide_dir)
            if pyodide
            else fetch_lock(_default_lock_url(), self._pyodide_dir)
        )

    def build(self, labs: Path, out: Path, node: str | None, *, student: bool) -> None:
        """Write JupyterLite and the labs to `out`. If `node` is the path of Node.js, also precompile Python modules."""
        python = python_version(self._pyodide_dir)
        wheels = [self._micropip, *_collect_wheels(self._pyodide_dir, python)]
        write_lock(self._pyodide_dir, wheels)
        if self._bundles_pyodide and node:
            precompile(self._pyodide_dir, wheels, node)
        # kubedev normally recognizes the students' copy of the labs by a hidden file. Web hosts often don't serve
        # hidden files, so set an environment variable instead.
        kernel = kernel_settings(
            wheels, python, own=self._bundles_pyodide, variables={STUDENT_VARIABLE: "1"} if student else {}
        )
        _run_jupyterlite(labs, self._scratch, out, kernel)
        shutil.copytree(self._scratch / "files", out, dirs_exist_ok=True)
        _explain_stale_widgets(out / "lab" / "index.html")
        _add_open_path_script(out / "lab" / "index.html")
        _load_charts_lazily(out / "extensions" / "jupyterlab-plotly")
        _add_icon(out)
        labels = {
            name: ui_text(f"site.reset.{name}") for name in ("title", "explanation", "button", "done", "back")
        }
        page = (_HERE / "reset.html").read_text("utf-8")
        (out / "reset.html").write_text(page.format_map({n: escape(w) for n, w in labels.items()}), "utf-8")


def _explain_stale_widgets(page: Path) -> None:
    """Add a hint to the widgets that were saved in a notebook during an earlier visit.

    Those widgets never load, because JupyterLite ignores the kernel message comm_info_request.
    """
    selector = ".lm-Panel.jp-OutputArea-output:not(.jupyter-widgets,:empty,:has(>*))::after"
    hint = json.dumps(ui_text("site.stale-output"), ensure_ascii=False)
    style = f"<style>{selector}{{content:{hint}}}</style>"
    page.write_text(page.read_text("utf-8").replace("</head>", f"{style}</head>"), "utf-8")


def _add_open_path_script(page: Path) -> None:
    """Add open_path.js. Once the window layout has been restored, that script opens the notebook named in the URL."""
    script = f"<script>{(_HERE / 'open_path.js').read_text('utf-8')}</script>"
    page.write_text(page.read_text("utf-8").replace("<head>", f"<head>{script}", 1), "utf-8")


def _add_icon(site: Path) -> None:
    """Name the site's icon in each of JupyterLite's pages.

    JupyterLite adds it only after fetching its settings. By then, a browser may have asked for /favicon.ico, which
    is outside a site that is served under a sub-path.
    """
    shutil.copyfile(_HERE / "pages" / "theme" / "assets" / "logo.svg", site / "logo.svg")
    for page in site.rglob("index.html"):
        link = f'<link rel="icon" href="{"../" * len(page.parent.relative_to(site).parts)}logo.svg">'
        page.write_text(page.read_text("utf-8").replace("<head>", f"<head>{link}", 1), "utf-8")


def _load_charts_lazily(extension: Path) -> None:
    """Add lazy_charts.js to the site's copy of plotly's extension, so that it is downloaded for the first chart."""
    for entry in extension.glob("static/remoteEntry.*.js"):
        entry.write_bytes(entry.read_bytes() + (_HERE / "lazy_charts.js").read_bytes())


def _default_lock_url() -> str:
    """Return the URL of Pyodide's lock file (its package list), for the Pyodide version that the kernel expects."""
    from jupyterlite_pyodide_kernel.constants import PYODIDE_LOCK_DEFAULT_URL

    return str(PYODIDE_LOCK_DEFAULT_URL)


def _collect_wheels(target: Path, python: str) -> list[Wheel]:
    """Put the kernel's wheels and the wheels that kubedev needs into the folder `target`."""
    kernel_wheels = sorted(_extension_dir(EXTENSIONS[0]).glob("static/pypi/*.whl"))
    wheels = {wheel.name: wheel for wheel in map(from_file, kernel_wheels)}  # the newest version wins
    for path in kernel_wheels:
        shutil.copyfile(path, target / path.name)
    for name in resolve_dependencies(
        ["comm", "ipython", "jedi", "packaging", KUBEDEV_DISTRIBUTION], python, without=wheels
    ):
        wheels[name] = build_wheel(name, target, python)
    return list(wheels.values())


def _extension_dir(name: str) -> Path:
    for prefix in dict.fromkeys((sys.prefix, sys.base_prefix)):
        folder = Path(prefix) / "share" / "jupyter" / "labextensions" / name
        if folder.is_dir():
            return folder
    raise MissingPackageError(f"the JupyterLab extension {name} is not installed. {INSTALL_HINT}")


def _run_jupyterlite(labs: Path, lite: Path, out: Path, kernel: dict[str, object]) -> None:
    contents = lite / "contents"
    _copy_labs(labs, contents)
    workspace = lite / "default.jupyterlab-workspace"
    workspace.write_text(json.dumps(_workspace(all_labs(labs)[0].name)), "utf-8")
    config = {
        "LiteBuildConfig": {
            "contents": [str(contents)],
            "output_dir": str(out),
            "apps": ["lab"],
            "no_unused_shared_packages": True,
            "no_sourcemaps": True,
            "ignore_sys_prefix": ["federated_extensions"],
            "federated_extensions": [str(_extension_dir(name)) for name in EXTENSIONS],
            "workspaces": [str(workspace)],
        }
    }
    (lite / "jupyter_lite_config.json").write_text(json.dumps(config), "utf-8")
    overrides = json.loads((_SETTINGS_DIR / "overrides.json").read_text("utf-8"))
    del overrides["@jupyter-widgets/jupyterlab-manager:plugin"]  # Saved widgets can't be shown here.
    page = {
        "jupyter-lite-schema-version": 0,
        "jupyter-config-data": {
            "appName": "kubedev",
            "faviconUrl": "./logo.svg",  # JupyterLite's own icon is 300 kB.
            "exposeAppInBrowser": True,  # for open_path.js
            "litePluginSettings": {KERNEL_PLUGIN_ID: kernel},
            "disabledExtensions": [],
            "settingsOverrides": overrides,
        },
    }
    (lite / "jupyter-lite.json").write_text(json.dumps(page), "utf-8")
    command = [sys.executable, "-m", "jupyterlite_core", "build", "--lite-dir", str(lite)]
    with temp_folder() as folder:  # JupyterLite can't remove its temporary files if it's killed.
        environment = {**os.environ, "TMPDIR": folder}
        result = subprocess.run(command, cwd=lite, env=environment, capture_output=True, text=True)
    if result.returncode:
        raise SiteError(
            f"JupyterLite could not build the page: {(result.stdout + result.stderr).strip()[-2000:]}"
        )


def _copy_labs(labs: Path, folder: Path) -> None:
    """Copy the labs, add a note about the browser-only version to each, and replace README.md with a list of labs."""
    shutil.copytree(labs, folder, ignore=shutil.ignore_patterns(".*", "hub.md", "teaching.md"))
    (folder / "README.md").write_text(ui_text("site.overview", table=labs_table(course(folder))), "utf-8")
    for path in all_notebooks(folder):
        notebook = read_notebook(path)
        notebook.cells[0].source += f"\n\n{ui_text('site.browser-note')}"
        path.write_text(json.dumps(notebook), "utf-8")
        _copy_linked_sources("\n".join(cell.source for cell in notebook.cells), folder)


def _copy_linked_sources(text: str, folder: Path) -> None:
    """Add the source files that a lab links to. JupyterLab opens `../kubedev/x.py` as `kubedev/x.py`."""
    for name in re.findall(r"\]\(\.\./(kubedev/[\w/]+\.\w+)", text):
        source = _HERE.parents[2] / name
        if source.is_file() and source.name != "__init__.py":  # An __init__.py would shadow the real package.
            (folder / name).parent.mkdir(parents=True, exist_ok=True)
            shutil.copyfile(source, folder / name)


def _workspace(notebook_name: str) -> dict[str, Any]:
    """Return the window layout of `kubedev lab`, with one notebook open."""
    layout: dict[str, Any] = json.loads((_SETTINGS_DIR / "workspace.json").read_text("utf-8"))
    tab = f"notebook:{notebook_name}"
    dock = {"type": "tab-area", "currentIndex": 0, "widgets": [tab]}
    layout["data"]["layout-restorer:data"]["main"] = {"dock": dock, "current": tab}
    layout["data"][tab] = {"data": {"path": notebook_name, "factory": "Notebook"}}
    return layout
