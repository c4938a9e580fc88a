"""Build the wheels that the course's website needs to run the labs in a browser.

We build them from the locally installed packages. This way, the browser runs the same code as the local Python, and
the build downloads no packages.
"""

import hashlib
import re
import zipfile
from collections.abc import Iterable, Iterator, Set
from dataclasses import dataclass, replace
from importlib.metadata import Distribution, PackageNotFoundError, distribution
from pathlib import Path, PurePosixPath

from packaging.markers import default_environment
from packaging.requirements import Requirement
from packaging.utils import canonicalize_name

from kubedev import __version__
from kubedev._errors import KubedevError
from kubedev.tools.notebooks import is_installed, packaged_labs_dir
from kubedev.tools.site.errors import INSTALL_HINT

__all__ = [
    "KUBEDEV_DISTRIBUTION",
    "MissingPackageError",
    "Wheel",
    "build_wheel",
    "from_file",
    "resolve_dependencies",
]

KUBEDEV_DISTRIBUTION = "kubedev-lab"
_PACKAGE = Path(__file__).resolve().parents[2]
_BROWSER_MARKERS = {
    "sys_platform": "emscripten",
    "platform_system": "Emscripten",
    "os_name": "posix",
    "extra": "",
}
_COMPILED_SUFFIXES = {".so", ".pyd", ".pyc"}
_UNUSED_FOLDERS = {"tests", "__pycache__", "labextension", "nbextension"}
"""Folders that we leave out of every package. The site serves JupyterLab's extensions itself."""
_UNUSED_STUBS = ("jedi/third_party/django-stubs/", "jedi/third_party/typeshed/stubs/")
"""About 5,000 type stub files that we leave out, because they are for packages that the browser doesn't have."""
_EPOCH = (1980, 1, 1, 0, 0, 0)
"""The earliest date that a ZIP file can store. A fixed date makes builds reproducible."""


class MissingPackageError(KubedevError):
    """A package that the site needs isn't installed. The message says how to install it."""


@dataclass(frozen=True, slots=True)
class Wheel:
    """A wheel in the site. `needs` are its dependencies, and `modules` are its top-level modules."""

    name: str
    version: str
    file: str
    sha256: str
    needs: tuple[str, ...]
    modules: tuple[str, ...]


def resolve_dependencies(roots: Iterable[str], python: str, without: Iterable[str] = ()) -> list[str]:
    """Return the packages in `roots` and all the dependencies that they need in a browser.

    `python` is the browser's Python version. Packages in `without` are already available, so they and their
    dependencies are skipped. Raises MissingPackageError if a package isn't installed.
    """
    resolved, known = [], set(without)
    queue = [name for name in roots if name not in known]
    while queue:
        name = queue.pop(0)
        if name not in known:
            known.add(name)
            resolved.append(name)
            queue += _dependencies(_distribution(name), python)
    return resolved


def build_wheel(name: str, folder: Path, python: str) -> Wheel:
    """Build a wheel in `folder` from an installed package."""
    package = _distribution(name)
    version = __version__ if name == KUBEDEV_DISTRIBUTION else package.version
    stem = f"{name.replace('-', '_')}-{version}"
    dist_info = f"{stem}.dist-info"
    path = folder / f"{stem}-py3-none-any.whl"
    modules: dict[str, None] = {}
    with zipfile.ZipFile(path, "w", zipfile.ZIP_DEFLATED) as wheel:
        for archive_path, source in sorted(_files(name, package)):
            modules[PurePosixPath(archive_path).parts[0].removesuffix(".py")] = None
            _write(wheel, archive_path, source.read_bytes())
        _write(wheel, f"{dist_info}/METADATA", (package.read_text("METADATA") or "").encode())
        _write(wheel, f"{dist_info}/WHEEL", b"Wheel-Version: 1.0\nRoot-Is-Purelib: true\nTag: py3-none-any\n")
        _write(wheel, f"{dist_info}/RECORD", b"")
    return Wheel(
        name, version, path.name, file_hash(path), tuple(_dependencies(package, python)), tuple(modules)
    )


def from_file(path: Path) -> Wheel:
    """Describe an existing wheel file."""
    name, version, *_ = path.name.split("-")
    with zipfile.ZipFile(path) as wheel:
        top_level_names = dict.fromkeys(
            PurePosixPath(archive_path).parts[0].removesuffix(".py") for archive_path in wheel.namelist()
        )
    modules = tuple(top for top in top_level_names if not top.endswith((".dist-info", ".data")))
    return Wheel(canonicalize_name(name), version, path.name, file_hash(path), (), modules)


def split_unused(wheel: Wheel, folder: Path, package: str) -> list[Wheel]:
    """Move a package such as `pygments.lexers` from a wheel in `folder` to its own archive, and return both.

    Return only the unchanged wheel if the package has bytecode, which means that the kernel imports it at startup.
    """
    path, part = folder / wheel.file, folder / f"{package}-{wheel.version}.zip"
    with zipfile.ZipFile(path) as archive:
        files = {name: archive.read(name) for name in archive.namelist()}
    moved = {name for name in files if name.startswith(f"{package.replace('.', '/')}/")}
    if not moved or any(name.endswith(".pyc") for name in moved):
        return [wheel]
    with zipfile.ZipFile(path, "w") as rest, zipfile.ZipFile(part, "w") as separate:
        for name, content in files.items():
            _write(separate if name in moved else rest, name, content)
    return [
        replace(wheel, modules=tuple(module for module in wheel.modules if module != package)),
        Wheel(f"{wheel.name}-on-demand", wheel.version, part.name, file_hash(part), (), (package,)),
    ]


def _distribution(name: str) -> Distribution:
    try:
        return distribution(name)
    except PackageNotFoundError:
        raise MissingPackageError(f"the package {name} is not installed. {INSTALL_HINT}") from None


def _dependencies(package: Distribution, python: str) -> Iterator[str]:
    versions = {"python_version": python, "python_full_version": f"{python}.0"}
    environment: dict[str, str | Set[str]] = {**default_environment(), **_BROWSER_MARKERS, **versions}  # type: ignore[dict-item]
    for line in package.requires or ():
        requirement = Requirement(line)
        if requirement.marker is None or requirement.marker.evaluate(environment):
            yield canonicalize_name(requirement.name)


def _files(name: str, package: Distribution) -> Iterator[tuple[str, Path]]:
    """Yield (path in the wheel, path on disk) for each file, leaving out compiled files and tests."""
    if name == KUBEDEV_DISTRIBUTION:
        yield from _files_under(_PACKAGE, "kubedev")
        if not is_installed():
            yield from _files_under(packaged_labs_dir(), "kubedev/labs")
        return
    for file in package.files or ():
        parts = file.parts
        is_metadata_or_script = parts[0] == ".." or parts[0].endswith((".dist-info", ".pth"))
        left_out = file.suffix in _COMPILED_SUFFIXES or _UNUSED_FOLDERS & set(parts)
        if not (is_metadata_or_script or left_out or str(file).startswith(_UNUSED_STUBS)):
            yield str(file), Path(str(package.locate_file(file)))


def _files_under(folder: Path, name: str) -> Iterator[tuple[str, Path]]:
    for path in folder.rglob("*"):
        archive_path = path.relative_to(folder)
        hidden = any(re.match(r"\.|__pycache__", part) for part in archive_path.parts)
        if path.is_file() and not hidden:
            yield f"{name}/{archive_path.as_posix()}", path


def _write(wheel: zipfile.ZipFile, archive_path: str, content: bytes) -> None:
    wheel.writestr(zipfile.ZipInfo(archive_path, _EPOCH), content, zipfile.ZIP_DEFLATED, 9)


def file_hash(path: Path) -> str:
    """Return the SHA-256 hash that Pyodide checks a download against."""
    return hashlib.sha256(path.read_bytes()).hexdigest()
