"""The names that `kubedev` exports, each of which is imported on first use."""

import ast
import builtins
import re
import subprocess
import sys

import pytest

import kubedev
from tests.conftest import ROOT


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
