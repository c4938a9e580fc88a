"""Let JupyterLab open the labs' links to kubedev's source code.

A lab links to a file such as `../kubedev/core/fits.py`, which is outside the server's root folder. JupyterLab drops
the `..` and asks for `kubedev/core/fits.py`, so we serve that file from the installed package, read-only.
"""

from functools import cached_property
from pathlib import Path, PurePosixPath
from typing import Any

from jupyter_server.services.contents.largefilemanager import AsyncLargeFileManager

__all__ = ["LabContentsManager"]

_PACKAGE = Path(__file__).resolve().parents[2]


class LabContentsManager(AsyncLargeFileManager):
    """Serves the files in the labs' folder, plus kubedev's source files under the path `kubedev/`."""

    @cached_property
    def _package_files(self) -> AsyncLargeFileManager:
        return AsyncLargeFileManager(root_dir=str(_PACKAGE.parent), preferred_dir="")

    def _is_source(self, path: str) -> bool:
        parts = PurePosixPath(path.strip("/")).parts
        return parts[:1] == ("kubedev",) and ".." not in parts and not Path(self.root_dir, "kubedev").exists()

    async def get(self, path: str, *args: Any, **options: Any) -> Any:
        """Return Jupyter's description of a file or folder. Source files are marked as read-only."""
        manager: Any = super()
        if self._is_source(path):
            manager = self._package_files
            return {**await manager.get(path, *args, **options), "writable": False}
        return await manager.get(path, *args, **options)

    async def list_checkpoints(self, path: str) -> Any:
        """Return a file's checkpoints. Skip source files, because listing their checkpoints would create folders."""
        manager: Any = super()
        return [] if self._is_source(path) else await manager.list_checkpoints(path)
