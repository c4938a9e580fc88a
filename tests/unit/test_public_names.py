"""The names that `kubedev` exports, each of which is imported on first use."""

import ast
import builtins
import os
import re
import subprocess
import sys
from importlib import import_module

import pytest

import kubedev
from tests.conftest import ROOT
from tests.unit.test_layering import name_of
from tests.unit.test_manual_examples import python_examples

LAZY_PACKAGES = {
    name_of(path): path
    for path in sorted((ROOT / "kubedev").rglob("__init__.py"))
    if "def __getattr__(name" in path.read_text("utf-8")
}


@pytest.mark.parametrize("name", dir(kubedev))
def test_every_public_name_resolves(name: str) -> None:
    assert getattr(kubedev, name) is not None
    assert name in kubedev.__all__


def test_an_unknown_name_lists_the_known_ones() -> None:
    with pytest.raises(AttributeError, match=r"no attribute 'Labb'; its names are: .*Lab,"):
        _ = kubedev.Labb


def test_a_package_is_imported_only_when_one_of_its_names_is_used() -> None:
    script = (
        "import sys, kubedev; kubedev.Quantity; print(*(m for m in sys.modules if m.startswith('kubedev.')))"
    )
    run = subprocess.run([sys.executable, "-c", script], capture_output=True, text=True, check=True)
    assert "kubedev.api.quantity" in run.stdout
    assert "kubedev.lab" not in run.stdout


@pytest.mark.parametrize("package", LAZY_PACKAGES)
def test_editors_see_the_same_names_as_the_lazy_table(package):
    tree = ast.parse(LAZY_PACKAGES[package].read_text("utf-8"))
    (block,) = (n for n in tree.body if isinstance(n, ast.If) and ast.unparse(n.test) == "TYPE_CHECKING")
    imported = {alias.name: statement.module for statement in block.body for alias in statement.names}
    assert imported == {name: f"kubedev.{module}" for name, module in import_module(package)._EXPORTS.items()}


@pytest.mark.slow
def test_examples_and_exports_type_check_but_misspelled_names_do_not(tmp_path):
    correct = {
        "readme": "".join(python_examples(ROOT / "README.md")),
        "core_page": "".join(python_examples(ROOT / "labs/docs/core.md")),
        "exports": "".join(
            f"from {package} import {', '.join(import_module(package)._EXPORTS)}\n"
            for package in LAZY_PACKAGES
        ),
    }
    misspelled = {
        "method": "from kubedev import Cluster\nCluster().start_plugn('example.com/gpu')",
        "core_method": "from kubedev.core import DeviceManagerState\nDeviceManagerState().fre('example.com/gpu')",
        **{f"in_{package.replace('.', '_')}": f"from {package} import Clustr" for package in LAZY_PACKAGES},
    }
    for name, source in (correct | misspelled).items():
        (tmp_path / f"{name}.py").write_text(source, "utf-8")
    options = ["--allow-untyped-defs", "--follow-imports=silent", f"--cache-dir={os.devnull}"]
    run = subprocess.run(
        [sys.executable, "-m", "mypy", *options, tmp_path], cwd=ROOT, capture_output=True, text=True
    )
    errors = re.findall(r"(\w+)\.py:\d+: error: .*\[(.*)\]", run.stdout)
    assert sorted(errors) == [(name, "attr-defined") for name in sorted(misspelled)], run.stdout + run.stderr


def test_every_exception_derives_from_kubedev_error() -> None:
    """Warnings don't count, and neither do the BaseExceptions that interrupt a reader's code."""
    errors = {name for name in dir(builtins) if name.endswith("Error")} | {"Exception"}
    classes = (
        node
        for file in (ROOT / "kubedev").rglob("*.py")
        if "Error" in (text := file.read_text("utf-8")) or "Exception" in text
        for node in ast.walk(ast.parse(text))
        if isinstance(node, ast.ClassDef)
    )
    bases = {node.name: {ast.unparse(base) for base in node.bases} for node in classes}
    assert [name for name in bases if bases[name] & errors and "KubedevError" not in bases[name]] == [
        "KubedevError"
    ]


def test_a_cluster_error_is_caught_as_kubedev_error_and_as_its_released_base() -> None:
    with kubedev.Cluster(transport="memory") as cluster, pytest.raises(kubedev.KubedevError) as raised:
        cluster.apply("kind: [")
    assert isinstance(raised.value, ValueError)


def test_the_readme_example_prints_what_its_comment_says() -> None:
    readme = (ROOT / "README.md").read_text("utf-8")
    block = re.search(r"```python\n(.*?)```", readme, re.DOTALL)
    assert block is not None
    lines = block[1].splitlines()
    code = [line for line in lines if line and not line.startswith("#")]
    expected = "".join(line.removeprefix("# ") + "\n" for line in lines if line.startswith("# "))
    assert expected
    run = subprocess.run([sys.executable, "-c", "\n".join(code)], capture_output=True, text=True, check=True)
    assert run.stdout == expected
