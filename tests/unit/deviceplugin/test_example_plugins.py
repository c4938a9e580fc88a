"""The plugins that we show to readers pass our own checks, without a warning."""

import ast
import inspect
import re
import textwrap

import nbformat
import pytest

from kubedev.cluster.check_plugin import run_in_memory_checks
from kubedev.core import Plugin, custom_plugin
from kubedev.core.custom_plugin import CustomPlugin
from kubedev.core.plugin import from_custom_plugin, make_devices
from kubedev.course.lab14.plugin_class import AcmePlugin, make_cards
from tests.conftest import ROOT
from tests.unit.test_manual_examples import python_examples
from tests.unit.test_pages import PAGES

PLUGIN_METHOD = re.compile(r"def (list_and_watch|get_preferred_allocation)\(self")


def shown_code():
    """Yield the example in the docstring of `custom_plugin`, the manual's examples, and the labs' code cells."""
    yield textwrap.dedent(re.search(r"^    class .*\n(?:    .*\n|\n)+", custom_plugin.__doc__, re.M)[0])
    for page in PAGES:
        yield from python_examples(page)
    for path in sorted((ROOT / "labs").glob("*.ipynb")):
        if PLUGIN_METHOD.search(text := path.read_text("utf-8")):
            yield from (cell.source for cell in nbformat.reads(text, 4).cells if cell.cell_type == "code")


def example_classes():
    """Define the plugin classes in that code. The solution to lab 14's exercise replaces its empty stub."""
    namespace = {"AcmePlugin": AcmePlugin}
    for source in filter(PLUGIN_METHOD.search, shown_code()):
        for node in ast.parse(re.sub(r"(?m)^( *)%.*", r"\1pass", source)).body:
            if isinstance(node, ast.ClassDef) and node.name != "AcmePlugin":
                exec(ast.unparse(node), namespace)
    return {name: value for name, value in namespace.items() if inspect.isclass(value)}


def problems(plugin):
    verdicts, was_called = run_in_memory_checks(plugin)
    assert was_called
    return {each.duty.key: each.seen for each in verdicts if each.outcome in ("warning", "broken")}


def test_every_example_class_passes_the_checks():
    classes = example_classes()
    assert classes.keys() >= {"MyPlugin", "AcmePlugin", "SharedPlugin", "SpreadingPlugin"}
    for name, cls in classes.items():
        instance = cls(make_cards()) if issubclass(cls, AcmePlugin) else cls()
        assert problems(from_custom_plugin(CustomPlugin(instance))) == {}, name


@pytest.mark.parametrize("numa", [0, 2])
def test_the_built_in_plugin_passes_the_checks(numa):
    assert problems(Plugin("example.com/gpu", make_devices(4, numa))) == {}
