"""Imports go one way through the packages, and only a few of them use gRPC or widget libraries."""

import ast
import subprocess
import sys
import tomllib
from collections.abc import Iterator
from graphlib import TopologicalSorter
from importlib.metadata import packages_distributions
from pathlib import Path

import pytest
from packaging.requirements import Requirement
from packaging.utils import canonicalize_name

from tests.conftest import ROOT
from tests.support.system import needs_grpc

PACKAGE = ROOT / "kubedev"
MODULES = sorted(path for path in PACKAGE.rglob("*.py") if "labs" not in path.relative_to(PACKAGE).parts)
LOGIC = ("api", "core", "deviceplugin", "scheduler", "kubelet", "cluster")
MAY_IMPORT = {
    "api": set(),
    "core": {"api"},
    "deviceplugin": {"api", "core"},
    "scheduler": {"api", "core"},
    "kubelet": {"api", "core", "deviceplugin", "scheduler"},
    "cluster": {*LOGIC},
    "wire": {*LOGIC} - {"scheduler"},
    "kubectl": {*LOGIC},
    "views": {*LOGIC, "kubectl"},
    "lab": {*LOGIC, "wire", "kubectl", "views"},
    "course": {*LOGIC, "wire", "kubectl", "views", "lab"},
    "tools": {*LOGIC, "wire", "kubectl", "views", "lab", "course"},
    "compat": {*LOGIC, "wire", "kubectl", "views", "lab", "course", "tools"},
    "": {"compat"},  # kubedev itself and its command line import the other packages by name, on first use
}
COMPAT_HOOKS = {  # the only places outside kubedev/__init__.py that call into compat
    "kubedev.cluster.history": ("kubedev.compat.history", "kubedev.compat.replay"),
    "kubedev.cluster._programs.runner": ("kubedev.compat", "kubedev.compat._commands"),
    "kubedev.lab": ("kubedev.compat.names",),
    "kubedev.lab.panel_drawing": tuple(
        f"kubedev.compat.old_views.path.{m}" for m in ("path", "scene", "state")
    ),
}
JUPYTER = {
    "IPython",
    "bs4",
    "quickjs",
    "jupyter_client",
    "jupyter_core",
    "zmq",
    "jupyterlab",
    "jupyter_server",
    "jupyterlab_server",
    "nbclient",
    "nbconvert",
    "nbformat",
}
DRAWING = {"anywidget", "ipywidgets", "networkx", "numpy", "plotly", "traitlets"}
PACKAGES = {
    **{layer: {"yaml"} for layer in LOGIC},
    "wire": {"google", "grpc", "watchfiles"},
    "views": DRAWING,
    "lab": DRAWING | {"IPython", "yaml"},
    "kubectl": {"yaml"},
    "course": DRAWING | {"IPython", "yaml"},
    "compat": DRAWING | {"IPython", "yaml"},
    "tools": JUPYTER | {"msgspec", "plotly", "rich", "traitlets", "yaml"},
    "": set(),
}
SITE = {"jupyterlite_pyodide_kernel", "packaging"}  # The optional dependencies of `kubedev site`.
BROWSER = {"js", "pyodide_js"}  # These exist only in Pyodide.
TYPE_CHECKING_NAMES = ("TYPE_CHECKING", "typing.TYPE_CHECKING")
HEAVY = ("grpc", "plotly", "networkx", "numpy", "ipywidgets", "anywidget", "IPython", "jupyterlab")


def name_of(path: Path) -> str:
    parts = path.relative_to(ROOT).with_suffix("").parts
    return ".".join(parts[:-1] if parts[-1] == "__init__" else parts)


def package_of(module: str) -> str:
    parts = module.split(".")
    return parts[1] if len(parts) > 1 and parts[1] in MAY_IMPORT else ""


def imports(path: Path, *, types: bool = False) -> Iterator[str]:
    """Yield every module that a file imports, even inside functions. `types` adds type-only imports."""
    waiting: list[ast.AST] = [ast.parse(path.read_text("utf-8"))]
    while waiting:
        node = waiting.pop()
        if not types and isinstance(node, ast.If) and ast.unparse(node.test) in TYPE_CHECKING_NAMES:
            waiting.extend(node.orelse)
            continue
        if isinstance(node, ast.Import):
            yield from (alias.name for alias in node.names)
        elif isinstance(node, ast.ImportFrom):
            package = name_of(path).split(".")[: -node.level or None] if node.level else []
            base = ".".join([*package, *([node.module] if node.module else [])])
            yield from (
                f"{base}.{alias.name}" if is_module(f"{base}.{alias.name}") else base for alias in node.names
            )
        waiting.extend(ast.iter_child_nodes(node))


def is_module(name: str) -> bool:
    path = ROOT.joinpath(*name.split("."))
    return path.with_suffix(".py").is_file() or (path / "__init__.py").is_file()


def loaded_by(*modules: str) -> set[str]:
    """Import modules in a new Python process, and return the packages and kubedev modules that it loaded."""
    script = f"import sys, {', '.join(modules)}; print(*sys.modules)"
    run = subprocess.run([sys.executable, "-c", script], capture_output=True, text=True, check=True)
    loaded = run.stdout.split()
    return {name.partition(".")[0] for name in loaded} | {name for name in loaded if package_of(name)}


@pytest.mark.parametrize("path", MODULES, ids=name_of)
def test_a_module_imports_only_what_its_package_may(path: Path) -> None:
    layer = package_of(name_of(path))
    for imported in imports(path):
        top = imported.partition(".")[0]
        if top == "kubedev":
            hook = imported in COMPAT_HOOKS.get(name_of(path), ())
            assert hook or package_of(imported) in MAY_IMPORT[layer] | {layer, ""}, imported
        elif top not in sys.stdlib_module_names:
            assert top in PACKAGES[layer] | extra_imports_allowed(path), imported


def extra_imports_allowed(path: Path) -> set[str]:
    """Return the packages that only this file may import, such as numpy for the vectorized scheduler."""
    if path.name == "regenerate.py":
        return {"grpc_tools"}
    if path.name in ("powerpoint.py", "_powerpoint_template.py"):
        return {"pptx"}
    if path.parent == PACKAGE / "tools" / "site":
        return SITE | BROWSER
    return {"numpy"} if path.parent == PACKAGE / "scheduler" / "vectorized" else set()


def test_every_package_that_is_imported_is_declared() -> None:
    project = tomllib.loads((ROOT / "pyproject.toml").read_text("utf-8"))["project"]
    extra = project["optional-dependencies"]["site"] + project["optional-dependencies"]["pptx"]
    declared = {canonicalize_name(Requirement(line).name) for line in [*project["dependencies"], *extra]}
    imported = {
        name.partition(".")[0] for path in MODULES if path.name != "regenerate.py" for name in imports(path)
    }
    not_on_every_system = {"grpc": ["grpcio"], "quickjs": ["quickjs-ng"]}
    distributions = not_on_every_system | packages_distributions()
    for package in imported - sys.stdlib_module_names - {"kubedev"} - BROWSER:
        assert declared & {canonicalize_name(name) for name in distributions[package]}, package


def test_there_are_no_import_cycles() -> None:
    names = {name_of(path): path for path in MODULES}
    graph = {name: names.keys() & set(imports(path, types=True)) - {name} for name, path in names.items()}
    TopologicalSorter(graph).prepare()  # Raises CycleError, which lists the cycle.


def test_type_only_and_function_level_imports_are_detected(tmp_path: Path) -> None:
    path = tmp_path / "module.py"
    path.write_text(
        "if TYPE_CHECKING:\n    import kubedev.lab\ndef late():\n    from kubedev import wire\n", "utf-8"
    )
    assert sorted(imports(path, types=True)) == ["kubedev.lab", "kubedev.wire"]
    assert list(imports(path)) == ["kubedev.wire"]


def test_the_logic_packages_load_nothing_heavy() -> None:
    core = [
        name_of(path)
        for path in MODULES
        if package_of(name_of(path)) in LOGIC and not extra_imports_allowed(path)
    ]
    assert loaded_by(*core).isdisjoint(HEAVY)


def test_importing_kubedev_loads_nothing_heavy() -> None:
    """See https://github.com/jupyterlite/jupyterlite/issues/1342"""
    assert loaded_by("kubedev").isdisjoint(HEAVY)


@pytest.mark.parametrize(
    "module", ["kubedev.__main__", "kubedev.tools.plugin", "kubedev.wire.processes.plugin_process"]
)
def test_command_line_and_plugin_load_nothing_heavy(module: str) -> None:
    assert loaded_by(module).isdisjoint(HEAVY)


@needs_grpc
def test_a_kubelet_starts_without_a_cluster_and_its_scheduler() -> None:
    loaded = loaded_by("kubedev.tools.kubelet.command")
    assert "kubedev.kubelet.kubelet" in loaded
    assert loaded.isdisjoint({"kubedev.cluster.state", "kubedev.scheduler.scheduler"})
