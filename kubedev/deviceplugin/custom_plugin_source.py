"""Turn a plugin that was written in a notebook into the source code of a standalone Python file."""

import ast
import builtins
import dis
import inspect
import linecache
import sys
import textwrap
from collections.abc import Callable, Container, Iterator, Mapping
from types import CodeType, FunctionType, ModuleType

__all__ = ["plugin_source", "program_source"]


def plugin_source(cls: type) -> str:
    """Return the source of a class and its base classes, as a file that `kubedev plugin FILE` can serve.

    The file starts with the imports and constants that the classes use. Raises ValueError if the source isn't
    available, or if a class uses something from the notebook that is neither an import nor a constant.
    """
    parts = [_class_source(base) for base in reversed(cls.__mro__[:-1])]
    global_names = _global_names(compile("\n".join(parts), "plugin", "exec"))
    used = sorted(
        {*global_names} - {base.__name__ for base in cls.__mro__} - {*dir(builtins), "__annotations__"}
    )
    namespace = {
        name: value for base in cls.__mro__ for f in _methods(base) for name, value in f.__globals__.items()
    }
    preamble = [_definition(cls.__name__, name, namespace.get(name)) for name in used]
    if preamble:
        parts.insert(0, "\n".join(preamble))
    return "\n\n".join(parts) + "\n"


def program_source(main: Callable[..., object], replacements: Mapping[ModuleType, str]) -> str:
    """Return the source of a program that calls `main`. It includes everything that `main` uses from the notebook.

    The program must run without kubedev, so it can't import kubedev's modules. `replacements` maps such a module to
    the code that replaces its import statement. In that code, `{name}` stands for the name that the notebook
    uses for the module.

    Raises ValueError if `main` uses something that can't be written to a file.
    """
    scope, visited = main.__globals__, {"__name__", "__annotations__"}
    imports: list[str] = []
    values: list[str] = []
    definitions: list[str] = []

    def add(name: str, used_by: str) -> None:
        if name in visited or (name not in scope and hasattr(builtins, name)):
            return
        visited.add(name)
        if name not in scope:
            raise ValueError(f"{used_by} uses {name}, which isn't defined. Run the cell that defines it")
        value = scope[name]
        if (inspect.isfunction(value) or inspect.isclass(value)) and value.__module__ == main.__module__:
            code = (
                _class_source(value) if inspect.isclass(value) else textwrap.dedent(inspect.getsource(value))
            )
            for used in _global_names(compile(code, name, "exec")):
                add(used, name)
            alias = f"\n\n\n{name} = {value.__name__}" if name != value.__name__ else ""
            definitions.append(code.rstrip() + alias)
        elif inspect.ismodule(value) and value in replacements:
            values.append(replacements[value].replace("{name}", name))
        elif (line := _definition(used_by, name, value)).startswith(("import kubedev", "from kubedev")):
            raise ValueError(
                f"{used_by} uses {name}, which is part of kubedev, but the program must run without kubedev"
            )
        else:
            (imports if line.startswith(("import ", "from ")) else values).append(line)

    add(main.__name__, "the program")
    header = "\n".join(sorted(imports, key=lambda line: (line.startswith("from "), line)))
    footer = f'if __name__ == "__main__":\n    {main.__name__}()\n'
    return "\n\n\n".join(filter(None, (header, *values, *definitions, footer)))


def _global_names(code: CodeType, class_names: Container[str] = ()) -> Iterator[str]:
    """Yield the global names that the code reads.

    From Python 3.14, a class's annotations are separate code, which looks in `class_names` first. The file still has to
    define what they use, because an older Python may run it.
    """
    stored: set[str] = set()
    local_names = {"LOAD_GLOBAL": stored, "LOAD_NAME": stored, "LOAD_FROM_DICT_OR_GLOBALS": class_names}
    for instruction in dis.get_instructions(code):
        if instruction.opname == "STORE_NAME":
            stored.add(instruction.argval)
        elif instruction.opname in local_names and instruction.argval not in local_names[instruction.opname]:
            yield instruction.argval
        elif isinstance(instruction.argval, CodeType):
            yield from _global_names(instruction.argval, stored)


def _definition(used_by: str, name: str, value: object) -> str:
    """Return the import or assignment that defines a name. `used_by` names the class or function that needs it."""
    if inspect.ismodule(value):
        return f"import {name}" if name == value.__name__ else f"import {value.__name__} as {name}"
    module = getattr(value, "__module__", "__main__")
    if getattr(value, "__name__", "") == name and module != "__main__":
        # Prefer the public name, such as pathlib instead of pathlib._local.
        package = module.partition(".")[0]
        public = package if getattr(sys.modules.get(package), name, None) is value else module
        return f"from {public} import {name}"
    try:
        if value is not None and ast.literal_eval(repr(value)) == value:
            return f"{name} = {value!r}"
    except (ValueError, SyntaxError):
        pass
    raise ValueError(
        f"{used_by} uses {name}, which is created in the notebook and can't be written to a file. "
        f"Create {name} inside {used_by} instead"
    )


def _methods(cls: type) -> list[FunctionType]:
    return [inspect.unwrap(member) for member in vars(cls).values() if inspect.isfunction(member)]


def _class_source(cls: type) -> str:
    for file in dict.fromkeys(function.__code__.co_filename for function in _methods(cls)):
        text = "".join(linecache.getlines(file))
        definitions = [
            n for n in ast.walk(ast.parse(text)) if isinstance(n, ast.ClassDef) and n.name == cls.__name__
        ]
        # Unparsing removes a nested class's indentation, but also its comments.
        if definitions and definitions[-1].col_offset:
            return ast.unparse(definitions[-1])
        if definitions:
            first_line = min(
                [definitions[-1].lineno, *(decorator.lineno for decorator in definitions[-1].decorator_list)]
            )
            return "".join(linecache.getlines(file)[first_line - 1 : definitions[-1].end_lineno]).rstrip()
    raise ValueError(
        f"can't find the source of {cls.__name__}. It needs at least one method, written in a cell or a file"
    )
