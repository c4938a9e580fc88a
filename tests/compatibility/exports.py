"""List every name in every module's `__all__`, with its members and parameters, and check such a list."""

import enum
import gzip
import importlib
import inspect
import json
from pathlib import Path

import kubedev

PACKAGE = Path(kubedev.__file__).parent


def module_files():
    """Return the file of each of kubedev's modules, by the module's name."""
    files = sorted(PACKAGE.rglob("*.py"))
    names = (".".join(file.relative_to(PACKAGE.parent).with_suffix("").parts) for file in files)
    return {name.removesuffix(".__init__"): file for name, file in zip(names, files, strict=True)}


def parameters(function):
    if isinstance(function, enum.EnumType):
        return None  # An enum's signature comes from the standard library, and depends on Python's version.
    try:
        found = inspect.signature(function).parameters.values()
    except (TypeError, ValueError):
        return None
    return [(p.name, p.kind.name) for p in found if p.name not in ("self", "cls")]


def members(cls):
    """Return the parameters of each public method of a class, and None for each of its other public members."""
    names = set(cls.__members__) if issubclass(cls, enum.Enum) else set()
    for base in cls.__mro__:
        if base.__module__.startswith("kubedev"):
            names |= {*vars(base), *getattr(base, "__annotations__", ())}
    found = {name: inspect.getattr_static(cls, name, None) for name in sorted(names) if name[0] != "_"}
    return {
        name: parameters(getattr(cls, name)) if is_method(value) else None for name, value in found.items()
    }


def is_method(value):
    return isinstance(value, staticmethod | classmethod) or inspect.isfunction(value)


def load(key):
    module, name = key.split(":")
    scope = {}
    exec(f"from {module} import {name} as value", scope)
    return scope["value"]


def exports():
    for module, file in module_files().items():
        if "__all__" not in file.read_text("utf-8") or module.endswith(("regenerate", "startup")):
            continue
        for name in getattr(importlib.import_module(module), "__all__", ()):
            value, entry = load(f"{module}:{name}"), {}
            is_ours = inspect.isclass(value) and value.__module__.startswith("kubedev")
            if is_ours or inspect.isfunction(value):
                entry["parameters"] = parameters(value)
            if is_ours:
                entry["members"] = members(value)
            yield f"{module}:{name}", entry


def lost_parameters(then, now):
    if then is None or now is None or any(kind == "VAR_KEYWORD" for _, kind in now):
        return []
    by_name = ("POSITIONAL_OR_KEYWORD", "KEYWORD_ONLY")
    return [name for name, kind in then if kind in by_name and name not in dict(now)]


def problems(key, entry):
    """Yield what an exported name has lost."""
    try:
        value = load(key)
    except ImportError:
        yield f"{key} is gone"
        return
    for name in lost_parameters(entry.get("parameters"), parameters(value)):
        yield f"{key} lost the parameter {name}"
    now = members(value) if inspect.isclass(value) else {}
    for member, then in entry.get("members", {}).items():
        if member not in now and not hasattr(value, member):
            yield f"{key} lost the member {member}"
        for name in lost_parameters(then, now.get(member)):
            yield f"{key} lost the parameter {name} of {member}"


def write(file):
    file.write_bytes(gzip.compress(json.dumps(dict(exports())).encode(), mtime=0))
