"""Find the source of the code that a student wrote in a notebook, together with everything that it needs to run."""

import ast
import inspect
import linecache
import symtable
import sys
import textwrap
from collections.abc import Iterator, Mapping
from contextlib import suppress
from functools import partial
from types import CodeType, FunctionType
from typing import Any

from kubedev.lab.teaching.source import format_value, import_statement


def collect_source(answer: Any, name: str) -> str:
    """Return code that defines `answer` as `name`, after the imports, constants and helpers that it uses.

    Raises LookupError with the reason if some part of it can't be written as code.
    """
    functions = _functions_of(answer)
    if not functions:
        raise LookupError("it isn't a plain function or class")
    home = functions[0].__globals__
    cells = [*home.get("In", ()), "".join(linecache.getlines(functions[0].__code__.co_filename))]
    imports: set[str] = set()
    definitions: list[str] = []
    seen: set[str] = set()

    def add(name: str, value: Any) -> None:
        if name in seen:
            return
        seen.add(name)
        is_code = inspect.isclass(value) or inspect.isfunction(inspect.unwrap(value))
        if inspect.ismodule(value):
            imports.add(import_statement(value, name))
        elif is_code and value.__module__ == answer.__module__:
            source, scope = _definition(name, value, cells), {**home, **_closure(value)}
            own_name = name if value.__name__ == "<lambda>" else value.__name__
            if own_name != name:
                add(own_name, value)
                definitions.append(f"{name} = {own_name}")
                return
            for used in _global_names(symtable.symtable(source, name, "exec")):
                if used in scope:
                    add(used, scope[used])
            definitions.append(source)
        elif statement := _import_of(name, value):
            imports.add(statement)
        else:
            definitions.append(f"{name} = {_literal(name, value)}")

    add(name, answer)
    return "\n\n\n".join(filter(None, ("\n".join(sorted(imports)), *definitions)))


def relies_on(answer: Any, *solutions: Any) -> bool:
    """Return whether `answer` is one of `solutions`, derives from one, or refers to one, even through a helper."""
    pending, seen = [answer], set()
    while pending:
        value = pending.pop()
        original = getattr(value, "copy_of", value)  # Lab 20 defines copies of the solutions in the notebook.
        if any(original is solution for solution in solutions if solution is not None):
            return True
        if hasattr(value, "runs_solutions"):
            return True
        if id(value) in seen or original is not value:
            continue
        seen.add(id(value))
        if isinstance(value, partial):
            pending.append(value.func)
        if inspect.isclass(value):
            pending += value.__bases__
        for function in _functions_of(value):
            if function.__module__ == getattr(answer, "__module__", None):
                names, scope = set(_code_names(function.__code__)), function.__globals__
                used = [*(scope[name] for name in names & scope.keys()), *_closure(function).values()]
                members = [
                    vars(module).get(name) for module in used if inspect.ismodule(module) for name in names
                ]
                pending += filter(callable, (*used, *members))
    return False


def _functions_of(value: Any) -> list[FunctionType]:
    """Return a function without its decorators, or the methods that are written in a class."""
    members = vars(value).values() if inspect.isclass(value) else [value]
    functions = (inspect.unwrap(member) for member in members if callable(member))
    return [f for f in functions if inspect.isfunction(f) and f.__code__.co_filename != "<string>"]


def _closure(value: Any) -> Mapping[str, Any]:
    variables = {}
    for function in _functions_of(value):
        for name, cell in zip(function.__code__.co_freevars, function.__closure__ or (), strict=True):
            with suppress(ValueError):  # The variable has no value yet.
                variables[name] = cell.cell_contents
    return variables


def _code_names(code: CodeType) -> Iterator[str]:
    yield from code.co_names
    for constant in code.co_consts:
        if isinstance(constant, CodeType):
            yield from _code_names(constant)


def _global_names(table: symtable.SymbolTable) -> Iterator[str]:
    yield from (each.get_name() for each in table.get_symbols() if each.is_global() and each.is_referenced())
    for child in table.get_children():
        yield from _global_names(child)


def _definition(name: str, value: Any, cells: list[str]) -> str:
    """Return the statement that defines a function or a class.

    `inspect.getsource` can't find a class that was defined in a notebook, so we look for it in the cells that have run.
    """
    code = None if inspect.isclass(value) else inspect.unwrap(value).__code__
    for text in ["".join(linecache.getlines(code.co_filename))] if code else reversed(cells):
        try:
            nodes = list(ast.walk(ast.parse(text)))
        except SyntaxError:
            continue
        lambdas = [n for n in nodes if isinstance(n, ast.Lambda) and code and n.lineno == code.co_firstlineno]
        if value.__name__ == "<lambda>" and len(lambdas) == 1:
            return f"{name} = {ast.unparse(lambdas[0])}"
        for node in reversed(nodes):
            if isinstance(node, ast.FunctionDef | ast.ClassDef) and node.name == value.__name__:
                first = min(each.lineno for each in (node, *node.decorator_list))
                if code is None or first == code.co_firstlineno:
                    source = textwrap.dedent("\n".join(text.split("\n")[first - 1 : node.end_lineno]))
                    return ast.unparse(node) if source[0].isspace() else source
    raise LookupError(f"the source of `{name}` isn't available")


def _import_of(name: str, value: Any) -> str:
    """Return the statement that imports a function or class from another module, or "" if there is none."""
    module, original = getattr(value, "__module__", ""), getattr(value, "__name__", "")
    if module == "__main__" or not original or getattr(sys.modules.get(module), original, None) is not value:
        return ""
    public = module.lstrip("_")  # For example, `heapq` gets its functions from `_heapq`.
    module = public if getattr(sys.modules.get(public), original, None) is value else module
    statement = f"from {module} import {original}"
    return statement if name == original else f"{statement} as {name}"


def _literal(name: str, value: Any) -> str:
    if isinstance(value, float):
        return f'float("{value}")' if "n" in repr(value) else repr(value)  # inf and nan have no literal
    text = format_value(value, 100)
    with suppress(ValueError, SyntaxError, TypeError):
        if isinstance(value, frozenset):
            return f"frozenset({_literal(name, set(value))})"
        if type(copy := ast.literal_eval(text)) is type(value) and copy == value:
            return text
    raise LookupError(f"it uses the variable `{name}`, which isn't a plain value")
