"""Format source code and values so that they can be shown to the student.

The solution to each exercise is ordinary Python code in this project. This module extracts its source, so that the
student can read it or paste it into a notebook cell.
"""

import ast
import inspect
import textwrap
from collections.abc import Callable, Mapping, Set
from types import ModuleType
from typing import Any, TypeVar

__all__ = ["body_source", "format_value", "has_placeholder", "solution_source"]

_MAX_DEPTH = 8
Solution = TypeVar("Solution", bound=Callable[..., Any])


def given(*functions: Callable[..., Any]) -> Callable[[Solution], Solution]:
    """Mark the functions that a solution calls and that the notebook already has, so that its source omits them."""

    def mark(solution: Solution) -> Solution:
        vars(solution)["given"] = {function.__name__: function for function in functions}
        return solution

    return mark


def given_to(solution: Callable[..., Any]) -> dict[str, Any]:
    """Return the functions that `given` marked for a solution, by name."""
    return dict(getattr(solution, "given", {}))


def _source(function: Callable[..., Any]) -> str:
    return textwrap.dedent(inspect.getsource(function)).strip()


def without_annotations(source: str) -> str:
    """Remove type annotations, so that a solution looks like the student's own code. Comments are kept."""
    lines = source.encode().split(b"\n")  # Column offsets in a syntax tree count bytes.
    nodes = (
        node for node in ast.walk(ast.parse(source)) if isinstance(node, ast.FunctionDef | ast.AnnAssign)
    )
    for node in sorted(nodes, key=lambda node: node.lineno, reverse=True):
        first = node.lineno - 1
        if isinstance(node, ast.AnnAssign):
            if node.value is not None and node.annotation.end_lineno == node.lineno:
                line = lines[first]
                lines[first] = line[: node.target.end_col_offset] + line[node.annotation.end_col_offset :]
        elif node.returns is not None and (node.returns.end_lineno or 0) < node.body[0].lineno:
            for argument in ast.walk(node.args):
                if isinstance(argument, ast.arg):
                    argument.annotation = None
            header = f"{' ' * node.col_offset}def {node.name}({ast.unparse(node.args)}):"
            lines[first : node.returns.end_lineno] = [header.encode()]
    return b"\n".join(lines).decode()


def solution_source(function: Callable[..., Any]) -> str:
    """Return a function's source, preceded by the imports, constants and helpers it needs to run by itself."""
    if inspect.isclass(function):  # We don't collect a class's dependencies, so it must have none.
        return without_annotations(_source(function))
    imports: set[str] = set()
    constants: list[str] = []
    functions: list[str] = []
    seen = {function.__name__, *given_to(function)}

    def add(current: Callable[..., Any]) -> None:
        source = without_annotations(_source(current))
        source = source.partition("\n")[2] if given_to(current) else source  # Drop the decorator's line.
        tree = ast.parse(source)
        nonlocals = inspect.getclosurevars(current).nonlocals
        scope = {**current.__globals__, **nonlocals}
        local_names = {node.arg for node in ast.walk(tree) if isinstance(node, ast.arg)}
        names = [node for node in ast.walk(tree) if isinstance(node, ast.Name)]
        local_names |= {node.id for node in names if isinstance(node.ctx, ast.Store)}
        for name in (node.id for node in names):
            if name in seen or name in local_names or name not in scope:
                continue
            seen.add(name)
            value = scope[name]
            if inspect.ismodule(value):
                imports.add(import_statement(value, name))
            elif inspect.isfunction(value) and value.__module__ == function.__module__:
                add(value)
            elif getattr(value, "__name__", None) == name and value.__module__ != "builtins":
                imports.add(f"from {value.__module__} import {name}")
            else:
                constants.append(f"{name} = {format_value(value, 100)}")
        functions.append(source)

    add(function)
    preamble = "\n\n".join(filter(None, ("\n".join(sorted(imports)), "\n".join(constants))))
    return "\n\n\n".join(filter(None, (preamble, *functions)))


def body_source(function: Callable[..., Any]) -> str:
    """Return the statements inside a function, as the student would type them into a cell.

    A callable that is built at run time has no code to read, so it supplies its own `source`.
    """
    if isinstance(source := getattr(function, "source", None), str):
        return source
    lines = inspect.getsource(function).splitlines()
    indent = lines[0][: len(lines[0]) - len(lines[0].lstrip())]
    # Indented code can't be parsed by itself, and `dedent` fails if a multi-line string starts at the left margin.
    # So wrap the code in an `if` block.
    tree = ast.parse("\n".join(["if True:" if indent else "", *lines]))
    definition = next(node for node in ast.walk(tree) if isinstance(node, ast.FunctionDef))
    first = definition.body[0]
    start = first.lineno - 2
    while lines[start - 1].lstrip().startswith("#"):
        start -= 1
    prefix, verbatim = " " * first.col_offset, set[int]()
    for node in ast.walk(definition):
        if isinstance(node, ast.Constant | ast.JoinedStr):
            inside = range(node.lineno - 1, (node.end_lineno or 0) - 1)
            if any(lines[index].strip() and not lines[index].startswith(prefix) for index in inside):
                verbatim.update(inside)  # Don't dedent a string that starts at the left margin, such as YAML.
    return "\n".join(
        line if index in verbatim else line.removeprefix(prefix)
        for index, line in enumerate(lines[start:], start)
    )


def typed_source(function: Callable[..., Any]) -> str:
    """Return the statements inside a function, with its `kubectl` calls written as the magics that a student types.

    A function that only applies one manifest becomes a `%%kubectl` cell, and its comments become YAML comments. Any
    statements before that manifest are shown first, as a cell of their own.
    """
    source = body_source(function)
    if hasattr(function, "source"):
        return source
    lines, statements = source.splitlines(), ast.parse(source).body
    strings: dict[str, ast.expr] = {}
    for statement in statements:
        match statement:
            case ast.Assign([ast.Name(name)], ast.Constant(str()) as value):
                strings[name] = value
    manifest_cell = ""
    for statement in reversed(statements):
        match statement:
            case ast.Expr(ast.Call(ast.Attribute(ast.Name(), "kubectl"), [ast.Constant(str(command))], [])):
                lines[statement.lineno - 1 : statement.end_lineno] = [f"%kubectl {command}"]
            case ast.Expr(
                ast.Call(
                    ast.Attribute(ast.Name(), "kubectl"),
                    [ast.Constant(str(command))],
                    [ast.keyword("stdin", ast.Name(name))],
                )
            ) if name in strings and statement is statements[-1] and _assigns(statements[-2], name):
                manifest = textwrap.dedent(ast.literal_eval(strings[name])).strip()
                start = (statements[-3].end_lineno or 0) if len(statements) > 2 else 0
                comments = [line for line in lines[start:] if line.startswith("#") and line not in manifest]
                manifest_cell = "\n".join([f"%%kubectl {command}", *comments, manifest])
                del lines[start:]
    return "\n\n# Then, in a cell of its own:\n".join(filter(None, ["\n".join(lines), manifest_cell]))


def _assigns(statement: ast.stmt, name: str) -> bool:
    return isinstance(statement, ast.Assign) and ast.unparse(statement.targets[0]) == name


def has_placeholder(function: Callable[..., Any]) -> bool:
    """Return whether a function still contains the `...` that an exercise starts with."""
    try:
        tree = ast.parse(_source(function))
    except (OSError, TypeError, SyntaxError):
        return False
    values = (node.value for node in ast.walk(tree) if isinstance(node, ast.Expr | ast.Assign | ast.Return))
    return any(isinstance(value, ast.Constant) and value.value is ... for value in values)


def import_statement(module: ModuleType, name: str) -> str:
    """Return the statement that imports a module under this name."""
    return f"import {name}" if name == module.__name__ else f"import {module.__name__} as {name}"


def format_value(value: Any, width: int = 70, depth: int = 0) -> str:
    """Format a value like a Python literal, with sets sorted and long collections broken into lines."""
    if depth > _MAX_DEPTH:
        return "..."
    if isinstance(value, Mapping):
        brackets = "{}"
        items = [f"{format_value(k)}: {format_value(v, width - 4, depth + 1)}" for k, v in value.items()]
    elif isinstance(value, Set):
        if not value:
            return "set()"
        brackets = "{}"
        items = sorted(
            (format_value(item, width - 4, depth + 1) for item in value), key=lambda s: (len(s), s)
        )
    elif type(value) in (list, tuple):
        brackets = "[]" if isinstance(value, list) else "()"
        items = [format_value(item, width - 4, depth + 1) for item in value]
    elif isinstance(value, str) and '"' not in value and "'" not in value:
        return f'"{repr(str(value))[1:-1]}"'
    else:
        return repr(value)
    comma = "," if brackets == "()" and len(items) == 1 else ""
    line = brackets[0] + ", ".join(items) + comma + brackets[1]
    if len(line) <= width and "\n" not in line:
        return line
    return brackets[0] + "\n" + textwrap.indent("".join(f"{item},\n" for item in items), "    ") + brackets[1]
