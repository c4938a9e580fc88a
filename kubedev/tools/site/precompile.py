"""Runs in a site's own Pyodide while the site is built: what every page would compile at its start is compiled once.

Bytecode belongs to one version of Python, so the Python that builds the site cannot make it. The sources stay beside
it, for tracebacks and for who reads them.
"""

import py_compile
import sys
import tempfile
import zipfile
from importlib import import_module
from importlib.util import cache_from_source
from pathlib import Path

__all__ = ["rehearse"]

AT_THE_START = ("piplite", "pyodide_kernel", "kubedev.tools.site.startup")
FIRST_CELLS = ("kubedev/course/", "kubedev/kubectl/", "kubedev/lab/", "kubedev/views/")
"""Each lab begins with some more of these."""


def rehearse(folder: str) -> None:
    """Import what a page imports, and add its bytecode to the archives of a folder that it came from."""
    for name in AT_THE_START:
        import_module(name)
    used = {str(getattr(module, "__file__", "")) for module in list(sys.modules.values())}
    library = next(place for place in sys.path if place.endswith(".zip"))
    packages = Path(__file__).parents[3]
    for path in (Path(folder, "python_stdlib.zip"), *Path(folder).glob("*.whl")):
        unpacked = path.suffix == ".whl"
        with zipfile.ZipFile(path, "a") as archive:
            for name in archive.namelist():
                file = f"{packages if unpacked else library}/{name}"
                if name.endswith(".py") and (file in used or name.startswith(FIRST_CELLS)):
                    where = zipfile.ZipInfo(cache_from_source(name) if unpacked else f"{name}c")
                    archive.writestr(where, _compiled(archive.read(name), file), zipfile.ZIP_DEFLATED)


def _compiled(source: bytes, file: str) -> bytes:
    """Unchecked: a source is as new as the page that has unpacked it, and would be compiled again."""
    with tempfile.TemporaryDirectory() as place:
        given, made = Path(place, "given"), Path(place, "made")
        given.write_bytes(source)
        mode = py_compile.PycInvalidationMode.UNCHECKED_HASH
        py_compile.compile(str(given), str(made), file, doraise=True, invalidation_mode=mode)
        return made.read_bytes()
