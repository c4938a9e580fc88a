"""Precompile the modules that each notebook kernel on the course's website imports at startup.

The website runs its notebooks on Pyodide, a build of Python for the browser. Bytecode is specific to a Python version,
so this module has to run inside Pyodide while the website is being built.

The bytecode is added to the wheels and to the standard library's ZIP file. The source files are kept, so that
tracebacks can show them and people can read them.
"""

import py_compile
import sys
import tempfile
import zipfile
from importlib import import_module
from importlib.util import cache_from_source
from pathlib import Path

__all__ = ["precompile_startup_modules"]

STARTUP_MODULES = ("piplite", "pyodide_kernel", "kubedev.tools.site.startup")
FULLY_COMPILED_PACKAGES = ("kubedev/course/", "kubedev/kubectl/", "kubedev/lab/", "kubedev/views/")
"""Packages to compile in full, because each lab's first cells import different modules from them."""


def precompile_startup_modules(folder: str) -> None:
    """Import the startup modules, and add their bytecode to the archives in `folder` that they came from."""
    for name in STARTUP_MODULES:
        import_module(name)
    imported_files = {str(getattr(module, "__file__", "")) for module in list(sys.modules.values())}
    stdlib_zip = next(path_entry for path_entry in sys.path if path_entry.endswith(".zip"))
    site_packages = Path(__file__).parents[3]
    for path in (Path(folder, "python_stdlib.zip"), *Path(folder).glob("*.whl")):
        is_wheel = path.suffix == ".whl"
        with zipfile.ZipFile(path, "a") as archive:
            for name in archive.namelist():
                file = f"{site_packages if is_wheel else stdlib_zip}/{name}"
                if name.endswith(".py") and (
                    file in imported_files or name.startswith(FULLY_COMPILED_PACKAGES)
                ):
                    entry = zipfile.ZipInfo(cache_from_source(name) if is_wheel else f"{name}c")
                    archive.writestr(entry, _compile(archive.read(name), file), zipfile.ZIP_DEFLATED)


def _compile(source: bytes, file: str) -> bytes:
    """Compile to a .pyc file that Python uses without checking the source.

    A normal .pyc would be invalid, because unpacking the archive changes the source's timestamp.
    """
    with tempfile.TemporaryDirectory() as temp_dir:
        source_file, pyc_file = Path(temp_dir, "module.py"), Path(temp_dir, "module.pyc")
        source_file.write_bytes(source)
        mode = py_compile.PycInvalidationMode.UNCHECKED_HASH
        py_compile.compile(str(source_file), str(pyc_file), file, doraise=True, invalidation_mode=mode)
        return pyc_file.read_bytes()
