"""Fetch the reader's functions from the earlier labs, and save the finished program as one file."""

import ast
import json
import linecache
import sys
from collections.abc import Callable
from functools import cache
from pathlib import Path
from tempfile import TemporaryDirectory
from types import ModuleType
from typing import Any
from unittest.mock import patch

from kubedev.course import load_lesson
from kubedev.course.lab20._tour import FUNCTIONS
from kubedev.deviceplugin.custom_plugin_source import program_source
from kubedev.lab.teaching.lesson import hides_solutions
from kubedev.lab.teaching.source import has_placeholder, solution_source
from kubedev.wire.socket_dir import have_grpc

_FILE = "tiny_cluster.py"
_DOCSTRING = '''"""A tiny scheduler and device manager, from lab 20 of the kubedev course.

Run `python tiny_cluster.py DIRECTORY`, and start a device plugin that looks for kubelet.sock in that directory.
It needs the packages grpcio and protobuf, and kubedev for the generated gRPC messages.
"""'''
_IMPORT_MESSAGES = "from kubedev.wire.proto import v1beta1_pb2 as pb"


def my_function(name: str) -> Any:
    """Define one of your functions from an earlier lab, with the helpers that it uses, and return it.

    You get the version that last passed its check. If there is none, you get the model solution, or the starter code
    in a student copy.
    """
    if name not in FUNCTIONS:
        raise ValueError(f"unknown function {name!r} (choose from {', '.join(FUNCTIONS)})")
    number, namespace = FUNCTIONS[name][0], sys._getframe(1).f_globals
    origin = "not solved yet"
    if saved := load_lesson(number).saved_source(name):
        try:
            function = _define(name, saved, namespace)
        except Exception as error:  # It may import a package that isn't installed here.
            origin = f"your version doesn't load ({error!r})"
        else:
            print(f"{name} (lab {number}): your version")
            return function
    if hides_solutions():
        source = _starter_code(number, name)
        print(f"{name} (lab {number}): {origin}. Finish it in that lab, or in a new cell here:\n\n{source}\n")
    else:
        source = _model_solution(number, name)
        print(f"{name} (lab {number}): {origin}, so this is the model solution")
    return _define(name, source, namespace)


def finished(function: Callable[..., Any]) -> Any:
    """Return one of this lab's functions, or its model solution if yours still has a `...` in it."""
    name = function.__name__
    if not has_placeholder(function) or hides_solutions() or name not in load_lesson("20").exercises:
        return function
    print(f"{name} is unfinished, so the program uses the model solution.")
    return _define(name, _model_solution("20", name), function.__globals__)


def ready(*functions: Callable[..., Any]) -> bool:
    """Return whether a cell can serve a real socket with these functions. If it can't, print why."""
    namespace = sys._getframe(1).f_globals
    everything = [*functions, *(namespace[name] for name in FUNCTIONS if name in namespace)]
    if not have_grpc():
        print("This cell needs real sockets, so run it on Binder or in a local install.")
    elif unfinished := [function.__name__ for function in everything if has_placeholder(function)]:
        print(f"Finish these functions, and then run this cell again: {', '.join(unfinished)}.")
    else:
        return True
    return False


def save(main: Callable[..., Any], path: str | Path | None = None) -> Path:
    """Write `main` and everything that it uses to one file, and return the file's path.

    Without `path`, the file goes to a temporary folder that is deleted when Python exits. Raises ValueError if the code
    can't run without the notebook, or if `path` already exists with different contents.
    """
    # The browser-only version can't import these two, but the file still needs their import statements.
    messages = ModuleType("pb")
    with patch.dict(main.__globals__, grpc=ModuleType("grpc"), pb=messages):
        code = program_source(main, {messages: _IMPORT_MESSAGES})
    code = code.replace(f"\n\n\n{_IMPORT_MESSAGES}", f"\n\n{_IMPORT_MESSAGES}")
    content = f"{_DOCSTRING}\n\n{code}".encode()
    target = Path(_temporary_folder().name, _FILE) if path is None else Path(path).expanduser()
    if path is not None and target.exists() and (target.is_dir() or target.read_bytes() != content):
        raise ValueError(f"{target} already exists. Delete it, or choose another name")
    target.parent.mkdir(parents=True, exist_ok=True)
    target.write_bytes(content)
    return target


@cache
def _temporary_folder() -> "TemporaryDirectory[str]":
    return TemporaryDirectory(prefix="tiny-cluster-")


def _model_solution(number: str, name: str) -> str:
    return solution_source(load_lesson(number).exercises[name]().solution)


def _starter_code(number: str, name: str) -> str:
    """Return the cell in which a lab asks for a function, minus its check. The fallback is an empty function."""
    call = f"lab.check({name})"
    for notebook in sorted(Path().glob(f"{number}-*.ipynb")):
        try:
            cells = ["".join(cell["source"]) for cell in json.loads(notebook.read_bytes())["cells"]]
            source = next(cell for cell in cells if f"def {name}(" in cell and call in cell)
            tree = ast.parse(source)
        except (OSError, ValueError, LookupError, TypeError, SyntaxError, StopIteration):
            continue
        kept = (node for node in tree.body if isinstance(node, ast.FunctionDef | ast.Import | ast.ImportFrom))
        return "\n\n\n".join(ast.get_source_segment(source, node) or "" for node in kept)
    signature = next(line for line in _model_solution(number, name).splitlines() if f"def {name}(" in line)
    return f"{signature}\n    ..."


def _define(name: str, source: str, namespace: dict[str, Any]) -> Any:
    """Run a function's source in the notebook's namespace, so that tracebacks and `save` can find its lines.

    Two labs may have given different helpers the same name, so a helper whose name is taken gets a suffix.
    """
    filename = f"<{name}>"
    source = _rename_taken_helpers(name, source, namespace)
    linecache.cache[filename] = len(source), None, f"{source}\n".splitlines(keepends=True), filename
    exec(compile(source, filename, "exec"), namespace)
    return namespace[name]


_PROGRAM_NAMES = (
    *FUNCTIONS,
    *("pick_node", "pick_devices", "best_mask", "totals", "settle", "serve", "show", "main"),
    *("Kubelet", "Plugin", "Pod", "lab", "program", "result", "directory"),
)
"""The names that the notebook defines, which would replace a helper of the same name."""


def _rename_taken_helpers(name: str, source: str, namespace: dict[str, Any]) -> str:
    tree = ast.parse(source)
    helpers = {node.name for node in tree.body if isinstance(node, ast.FunctionDef | ast.ClassDef)}
    helpers |= {
        target.id
        for node in tree.body
        if isinstance(node, ast.Assign)
        for target in node.targets
        if isinstance(target, ast.Name)
    }
    owners = namespace.setdefault("_helper_owners", {})
    taken = {
        each for each in helpers - {name} if each in _PROGRAM_NAMES or owners.setdefault(each, name) != name
    }
    if not taken:
        return source
    for node in ast.walk(tree):
        for attribute in ("id", "name", "arg"):
            if getattr(node, attribute, None) in taken and not isinstance(node, ast.alias):
                setattr(node, attribute, f"{getattr(node, attribute)}_for_{name}")
    return ast.unparse(tree)
