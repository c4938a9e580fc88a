"""A plugin of one's own that was written in a notebook, as the text of a file."""

import ast
import builtins
import dis
import inspect
import linecache
from collections.abc import Iterator
from types import CodeType, FunctionType

__all__ = ["source"]


def source(cls: type) -> str:
    """The class and those it is made from, as the text of a file that `kubedev plugin FILE` serves.

    Plain values that they use from the notebook stand before them, and imports. Raises ValueError for a class whose
    code is not known, and for one that uses something else of the notebook.
    """
    parts = [_source(each) for each in reversed(cls.__mro__[:-1])]
    read = _globals(compile("\n".join(parts), "plugin", "exec"))
    used = sorted({*read} - {each.__name__ for each in cls.__mro__} - {*dir(builtins), "__annotations__"})
    there = {
        name: value for each in cls.__mro__ for f in _functions(each) for name, value in f.__globals__.items()
    }
    before = [_before(cls, name, there.get(name)) for name in used]
    return "\n\n".join(["\n".join(before)] * bool(before) + parts) + "\n"


def _globals(code: CodeType) -> Iterator[str]:
    """The names that code looks up in its module."""
    stored = set()
    for step in dis.get_instructions(code):
        if step.opname == "STORE_NAME":
            stored.add(step.argval)
        elif step.opname in ("LOAD_GLOBAL", "LOAD_NAME") and step.argval not in stored:
            yield step.argval
        elif isinstance(step.argval, CodeType):
            yield from _globals(step.argval)


def _before(cls: type, name: str, value: object) -> str:
    """What makes a name that the class uses."""
    if inspect.ismodule(value):
        return f"import {value.__name__} as {name}"
    module = getattr(value, "__module__", "__main__")
    if getattr(value, "__name__", "") == name and module != "__main__":
        return f"from {module} import {name}"
    try:
        if value is not None and ast.literal_eval(repr(value)) == value:
            return f"{name} = {value!r}"
    except (ValueError, SyntaxError):
        pass
    raise ValueError(
        f"{cls.__name__} uses {name}, which is made in the notebook. Expected everything that it uses to be in the "
        f"class, imported, or a plain value: move {name} into the class"
    )


def _functions(cls: type) -> list[FunctionType]:
    return [inspect.unwrap(each) for each in vars(cls).values() if inspect.isfunction(each)]


def _source(cls: type) -> str:
    for file in dict.fromkeys(function.__code__.co_filename for function in _functions(cls)):
        text = "".join(linecache.getlines(file))
        found = [
            n for n in ast.walk(ast.parse(text)) if isinstance(n, ast.ClassDef) and n.name == cls.__name__
        ]
        if found and found[-1].col_offset:  # it loses its indentation, and with it its comments
            return ast.unparse(found[-1])
        if found:
            first = min([found[-1].lineno, *(each.lineno for each in found[-1].decorator_list)])
            return "".join(linecache.getlines(file)[first - 1 : found[-1].end_lineno]).rstrip()
    raise ValueError(
        f"the code of {cls.__name__} is not known. Expected a class with at least one method, written in a cell or a "
        "file"
    )
