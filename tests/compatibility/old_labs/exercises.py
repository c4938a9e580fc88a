"""Run cells of a released notebook in this process, so that a test can answer its exercises."""

import ast
import re
from pathlib import Path
from typing import Any

import nbformat

from kubedev.lab import Lab
from tests.compatibility.releases import RELEASED

FROZEN = RELEASED / "e818866" / "labs"


class Notebook:
    """A lab's code cells by ID, and the variables that they have defined so far."""

    def __init__(self, name: str) -> None:
        path = Path(FROZEN / f"{name}.ipynb")
        cells = nbformat.read(path, as_version=4).cells
        self.cells = {cell.id: cell.source for cell in cells if cell.cell_type == "code"}
        self.names: dict[str, Any] = {}
        self.run(*(id_ for id_ in self.cells if id_.startswith("imports")))

    def run(self, *ids: str) -> Any:
        """Run cells, and return the value of the last one."""
        value = None
        for id_ in ids:
            value = self.run_code(self.cells[id_])
        return value

    def run_code(self, source: str) -> Any:
        """Run code, and return its final expression or the widget of its final `with lab.play()` block."""
        tree = ast.parse(source)
        match tree.body[-1:]:
            case [ast.With([ast.withitem(ast.Call(ast.Attribute(attr="play")), None) as item])]:
                item.optional_vars = ast.copy_location(ast.Name("_", ast.Store()), item.context_expr)
                tree.body += ast.parse("_").body
        last = tree.body.pop() if tree.body and isinstance(tree.body[-1], ast.Expr) else None
        exec(compile(tree, "cell", "exec"), self.names)
        if not isinstance(last, ast.Expr):
            return None
        return eval(compile(ast.Expression(last.value), "cell", "eval"), self.names)

    def exercise(self, name: str, answer: str | None = None) -> Any:
        """Run an exercise's setup, its stub and an optional answer, and return the check's result."""
        self.run(f"{name}-scene", f"{name}-yours")
        if answer is not None:
            self.run_code(answer)
        return self.run(f"{name}-check")

    def close(self) -> None:
        """Close every cluster that the cells created."""
        for value in self.names.values():
            if isinstance(value, Lab):
                value.close()


def facts(gap: Any) -> dict[str, object]:
    """Return the correct answer for each row of a compared prediction."""
    return {name: right[0] for name, _, right, _ in gap.rows}


def answers(lab: str) -> list[str]:
    """Return the code of each published answer, in exercise order."""
    return re.findall(r"```python\n(.*?)```", (FROZEN / f"answers/{lab[:2]}.md").read_text("utf-8"), re.S)


def check_with(lab: str, exercise: int, answer: str = "") -> Any:
    """Run an exercise's cells with an answer before its check, and return the check's result."""
    notebook = Notebook(lab)
    result = None
    for id_ in (id_ for id_ in notebook.cells if id_.startswith(f"exercise-{exercise}-")):
        if id_.endswith("-check"):
            notebook.run_code(answer)
        result = notebook.run(id_)
    return result
