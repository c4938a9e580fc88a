"""The labs teach today's names, although `kubedev.compat` would let them use the old ones."""

import ast

import pytest
from IPython.core.inputtransformer2 import TransformerManager

from kubedev.compat.modules import MOVED
from kubedev.compat.names import RENAMED
from tests.notebooks.labs import NOTEBOOKS, code_cells, for_each, read

OLD_NAMES = {*MOVED, *(f"{module}.{name}" for module, names in RENAMED.items() for name in names)}


def old_names_in(source):
    """Return the old modules and names that the code imports, or reads from a module that it has imported."""
    nodes = list(ast.walk(ast.parse(source)))
    used, imported = set(), {"kubedev": "kubedev"}
    for node in nodes:
        if isinstance(node, ast.Import | ast.ImportFrom):
            prefix = f"{node.module}." if isinstance(node, ast.ImportFrom) else ""
            for alias in node.names:
                imported[alias.asname or alias.name] = prefix + alias.name
                used.add(prefix + alias.name)
    for node in nodes:
        if isinstance(node, ast.Attribute):
            first, _, rest = ast.unparse(node).partition(".")
            if first in imported:
                used.add(f"{imported[first]}.{rest}")
    return {
        old
        for old in {*OLD_NAMES, "kubedev.compat"}
        if any(f"{name}.".startswith(f"{old}.") for name in used)
    }


@for_each(NOTEBOOKS)
def test_a_notebook_uses_no_old_name(lab):
    transform = TransformerManager().transform_cell
    assert old_names_in("\n".join(transform(cell.source) for cell in code_cells(read(lab).cells))) == set()


@pytest.mark.parametrize(
    ("source", "old"),
    [
        ("from kubedev.cluster.queue_history import tries", "kubedev.cluster.queue_history.tries"),
        ("from kubedev.cluster import queue_history as q; q.tries", "kubedev.cluster.queue_history.tries"),
        ("from kubedev.api.fields import Fields", "kubedev.api.fields"),
        ("import kubedev.compat.old_lab", "kubedev.compat"),
    ],
)
def test_an_old_name_is_found_however_it_is_imported(source, old):
    assert old_names_in(source) == {old}
