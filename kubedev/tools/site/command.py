"""`kubedev site`: build the course's website.

The site has a landing page, the manual, and a JupyterLab that runs entirely in the browser. Each lab also gets slides
and an *article*, which is a read-only page with the lab's text and outputs.
"""

import io
import shutil
from collections.abc import Callable, Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import redirect_stdout
from importlib.util import find_spec
from pathlib import Path

from kubedev.console import Parser, describe_error
from kubedev.tools.jupyter.kernels import exit_on_signals, private_folder
from kubedev.tools.lab_copies import prepare_student_copy
from kubedev.tools.notebooks import BadNotebookError, UnknownLabError, all_notebooks, find, packaged_labs_dir
from kubedev.tools.site.errors import INSTALL_HINT, SiteError
from kubedev.tools.site.lite import BrowserLab
from kubedev.tools.site.pages.generator import build_pages
from kubedev.tools.site.pyodide import NotPyodideError
from kubedev.tools.site.wheels import MissingPackageError
from kubedev.views.texts import ui_text
from kubedev.wire.temp_dirs import temp_folder

__all__ = ["main"]

_EXPECTED_ERRORS = (
    BadNotebookError,
    MissingPackageError,
    NotPyodideError,
    SiteError,
    UnknownLabError,
    OSError,
)


def main(argv: Sequence[str] | None = None) -> int:
    """Build the site. The exit status is 2 if it can't be built."""
    exit_on_signals()
    parser = Parser("kubedev site", description="Build the course as a static website.")
    parser.add_argument(
        "labs",
        nargs="*",
        metavar="LAB",
        help="make articles and slides only for these labs, by number or name (default: all labs)",
    )
    parser.add_argument(
        "--out",
        type=Path,
        required=True,
        metavar="DIR",
        help="the folder to build in, which must be new or empty",
    )
    parser.add_argument(
        "--pyodide",
        type=Path,
        metavar="DIR",
        help="include this copy of Pyodide, so that the labs also run offline (default: load it from its CDN)",
    )
    parser.add_argument(
        "--student", action="store_true", help="leave out solutions, instructor notes and speaker notes"
    )
    options = parser.parse_args(argv)
    node = shutil.which("node")
    try:
        build(
            options.out.resolve(),
            options.pyodide and options.pyodide.resolve(),
            node,
            labs=options.labs,
            student=options.student,
            on_lab=lambda name: print(f"Finished {name}", flush=True),
        )
    except _EXPECTED_ERRORS as error:
        parser.error(describe_error(error))
    print(ui_text("site.built", folder=options.out))
    if not (options.pyodide and node):
        print(ui_text("site.not-precompiled"))
    return 0


def build(
    out: Path,
    pyodide: Path | None,
    node: str | None = None,
    *,
    labs: Sequence[str] = (),
    student: bool = False,
    on_lab: Callable[[str], None] = lambda name: None,
) -> None:
    """Build the site in the folder `out`. If the build fails, that folder isn't changed.

    `pyodide` is a folder with a copy of Pyodide (Python for the browser) to include. `node` is the path of Node.js,
    which precompiles the Python modules for that copy. `on_lab` is called with each lab's name after that lab has run.
    """
    if out.exists() and (not out.is_dir() or any(out.iterdir())):
        raise SiteError(f"{out}: the output folder must be new or empty. Remove it or choose another one")
    if not all(map(find_spec, ("jupyterlite_core", "mkdocs", "material"))):
        raise MissingPackageError(f"the packages that build the site are not installed. {INSTALL_HINT}")
    names = _lab_names(labs)
    with temp_folder() as temp_dir:
        scratch = Path(temp_dir)
        browser_lab = BrowserLab(scratch / "lite", pyodide)
        source = _copy_labs(scratch / "labs", student=student)
        with private_folder(), ThreadPoolExecutor(1) as pool:
            lite = pool.submit(browser_lab.build, source, scratch / "site", node, student=student)
            pages = build_pages(source, names, scratch / "pages", student=student, on_lab=on_lab)
            lite.result()
        shutil.copytree(pages, scratch / "site", dirs_exist_ok=True)
        shutil.copytree(scratch / "site", out, dirs_exist_ok=True, ignore=shutil.ignore_patterns("*.map"))


def _lab_names(requested: Sequence[str]) -> list[str]:
    """Return the names of the requested labs in reading order, or of all labs and the playground if none are given."""
    course = [path.resolve() for path in all_notebooks(packaged_labs_dir())]
    requested_paths = {find(lab, packaged_labs_dir()).resolve() for lab in requested}
    for path in requested_paths.difference(course):
        raise SiteError(f"{path} isn't one of the course's labs in {packaged_labs_dir()}")
    if {path.stem for path in requested_paths} == {"playground"}:
        raise SiteError("a site needs at least one numbered lab, as in `kubedev site 00 playground`")
    return [path.stem for path in course if path in requested_paths or not requested]


def _copy_labs(folder: Path, *, student: bool) -> Path:
    """Copy the labs, so that running them leaves nothing behind in the originals."""
    if student:
        with redirect_stdout(io.StringIO()):  # Hide the message about the temporary folder.
            return prepare_student_copy(folder)
    return shutil.copytree(packaged_labs_dir(), folder, ignore=shutil.ignore_patterns(".*", "__pycache__"))
