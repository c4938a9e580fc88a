"""Download packages on first import when the labs run in the browser (Pyodide).

An import statement can't await a download, so this module makes synchronous requests. Browsers allow those because
the kernel runs in a web worker.
"""

import importlib
import io
import sys
import types
import zipfile
from importlib.machinery import ModuleSpec, PathFinder
from importlib.metadata import MetadataPathFinder
from typing import Any

import js
import pyodide_js


class LazyPackageFinder:
    """An import hook that downloads a missing module's package and that package's dependencies."""

    def __init__(self) -> None:
        self._packages: dict[str, Any] = pyodide_js.lockfile.packages.to_py()
        self._by_module = {
            module: name for name, package in self._packages.items() for module in package["imports"]
        }

    def find_spec(self, name: str, path: Any = None, target: Any = None) -> ModuleSpec | None:
        """Download a module's package and return the module's spec. Return None if there is nothing to download."""
        package = self._by_module.get(name)
        if package is None or not self._download(package):
            return None
        importlib.invalidate_caches()
        MetadataPathFinder.invalidate_caches()
        return PathFinder.find_spec(name, path)

    def _download(self, name: str) -> bool:
        package = self._packages.get(name)
        if package is None or hasattr(pyodide_js.loadedPackages, name):
            return False
        for dependency in package["depends"]:
            self._download(dependency)
        request = js.XMLHttpRequest.new()
        request.open("GET", f"{pyodide_js.lockfileBaseUrl}{package['file_name']}", False)
        request.responseType = "arraybuffer"
        request.send()
        if request.status != 200:
            raise ModuleNotFoundError(
                f"couldn't download {package['file_name']} (HTTP status {request.status})", name=name
            )
        site_packages = next(entry for entry in sys.path if entry.endswith("site-packages"))
        zipfile.ZipFile(io.BytesIO(request.response.to_bytes())).extractall(site_packages)
        del self._packages[name]  # After a failed download, the next import tries again.
        return True


# Plotly checks that nbformat is installed before it shows a figure, but doesn't use it. nbformat isn't available in
# the browser, so register an empty module under that name.
nbformat = sys.modules["nbformat"] = types.ModuleType("nbformat")
nbformat.__version__ = "5.10.0"  # type: ignore[attr-defined]
sys.meta_path.append(LazyPackageFinder())
# Search the notebook's folder (the empty entry) last, because each lookup there is a slow browser request.
sys.path.sort(key=lambda folder: not folder)
