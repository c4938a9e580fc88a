"""Precompile the modules that each notebook kernel on the course's website imports at startup.

The website runs its notebooks on Pyodide, a build of Python for the browser. Bytecode is specific to a Python version,
so this module has to run inside Pyodide while the website is being built.

The bytecode goes into the wheels and the standard library's ZIP file, where it replaces the source so that visitors
don't download a module twice. kubedev's own source is kept, because the labs show it.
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
        root = site_packages if path.suffix == ".whl" else stdlib_zip
        with zipfile.ZipFile(path) as archive:
            bytecode = {
                name: _compile(archive.read(name), f"{root}/{name}")
                for name in archive.namelist()
                if name.endswith(".py")
                and (f"{root}/{name}" in imported_files or name.startswith(FULLY_COMPILED_PACKAGES))
            }
        if bytecode:
            _store_bytecode(path, bytecode)


def _store_bytecode(path: Path, bytecode: dict[str, bytes]) -> None:
    """Rewrite an archive with the bytecode of some of its source files."""
    with zipfile.ZipFile(path) as archive:
        files = {name: archive.read(name) for name in archive.namelist()}
    for name, content in bytecode.items():
        if name.startswith("kubedev/"):
            files[cache_from_source(name)] = content
        else:
            files[f"{name}c"] = content
            if name != "typing.py":  # Without this source, tab completion can't infer some types.
                del files[name]
    with zipfile.ZipFile(path, "w") as archive:
        for name, content in files.items():
            archive.writestr(zipfile.ZipInfo(name), content, zipfile.ZIP_DEFLATED, 9)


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
