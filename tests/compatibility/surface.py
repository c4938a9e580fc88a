"""Compare today's code with a release's `surface.txt`, which has one fact on each line.

    export  a name in the `__all__` of a package, or of a module that `kubedev.lab` hands out
    used    a dotted name that the release's notebooks, answers, or pages use
    member  a public attribute of an exported class, or of what `cluster_from()` returns
    cli     a command, argument, or flag
    stored  a file format, or a class that an exported run names

A name is followed by its signature, by `[value]`, or by `[module]`. A default that isn't a plain value is `...`.
`freeze` only writes `cli` lines, because `exports.json.gz` has the names.
"""

import argparse
import ast
import contextlib
import enum
import functools
import importlib
import inspect
import io
import re
import typing
from inspect import Parameter
from unittest import mock

import kubedev
from kubedev.__main__ import COMMANDS, main

FIELD = object()
POSITIONAL = (Parameter.POSITIONAL_ONLY, Parameter.POSITIONAL_OR_KEYWORD)
VARIADIC = (Parameter.VAR_POSITIONAL, Parameter.VAR_KEYWORD)


def problem(line):
    """Return why a line of surface.txt no longer holds, or None if it does."""
    kind, _, rest = line.partition(" ")
    if kind == "cli":
        return command_problem(rest.split()[1:])
    if kind == "stored":
        return None  # the tests of the stored files themselves cover these
    name, description = re.fullmatch(r"((?:cluster_from\(\)\.|[\w.])+) ?(.*)", rest).groups()
    try:
        value = resolve(name)
    except (AttributeError, ImportError) as error:
        return f"it is gone ({type(error).__name__})"
    if description in ("[value]", "[module]", "(...)"):
        return None
    if not callable(value):
        return "it can no longer be called"
    return signature_problem(description, value)


def resolve(dotted):
    """Return the object with a dotted name, importing modules on the way."""
    found, path = kubedev, "kubedev"
    for part in dotted.split(".")[1:]:
        path += f".{part}"
        if part == "cluster_from()":
            found = typing.get_type_hints(kubedev.cluster_from)["return"]
        elif inspect.isclass(found) and part in getattr(found, "__dataclass_fields__", ()):
            found = FIELD
        elif hasattr(found, part):
            found = getattr(found, part)
        else:
            found = importlib.import_module(path)
    return found


def parse_signature(text):
    """Return the parameters in a signature of surface.txt. Defaults are kept as text."""
    text = re.sub(r"=<\w+\.(\w+): .*?>", r"=\1", text)  # an enum member, by its name
    arguments = ast.parse(f"def f{text}: pass").body[0].args
    defaults = [None] * (len(arguments.args) - len(arguments.defaults)) + arguments.defaults
    found = [(a, Parameter.POSITIONAL_OR_KEYWORD, d) for a, d in zip(arguments.args, defaults, strict=True)]
    found += [(arguments.vararg, Parameter.VAR_POSITIONAL, None)]
    found += [
        (a, Parameter.KEYWORD_ONLY, d)
        for a, d in zip(arguments.kwonlyargs, arguments.kw_defaults, strict=True)
    ]
    found += [(arguments.kwarg, Parameter.VAR_KEYWORD, None)]
    return [
        Parameter(a.arg, kind, default=Parameter.empty if d is None else ast.unparse(d))
        for a, kind, d in found
        if a is not None
    ]


def signature_problem(released, function):
    """Return why a call that matched the released signature could fail or change its meaning today."""
    old = parse_signature(released)
    new = [p for p in inspect.signature(function).parameters.values() if p.name != "self"]
    by_name = {p.name: p for p in new if p.kind not in VARIADIC}
    positional = [p.name for p in new if p.kind in POSITIONAL]
    for index, was in enumerate(old):
        if was.kind in VARIADIC:
            if not any(p.kind is was.kind for p in new):
                return f"{was} is gone"
            if was.kind is Parameter.VAR_POSITIONAL and len(positional) != index:
                return f"a new parameter takes arguments from {was}"
            continue
        now = by_name.get(was.name)
        if now is None:
            return f"the parameter {was.name} is gone"
        if was.kind in POSITIONAL and positional[index : index + 1] != [was.name]:
            return f"{was.name} is no longer parameter number {index + 1}"
        if was.default is not Parameter.empty and now.default is Parameter.empty:
            return f"{was.name} is now required"
        today = default_text(now.default)
        # None and ... stand for a default that the function works out, which a signature can't show.
        if was.default not in (Parameter.empty, "...", today) and today not in ("None", "..."):
            return f"the default of {was.name} changed from {was.default} to {today}"
    known = {p.name for p in old}
    required = [p.name for p in by_name.values() if p.name not in known and p.default is Parameter.empty]
    return f"the new parameter {required[0]} is required" if required else None


def default_text(value):
    if isinstance(value, enum.Enum):
        return value.name
    plain = value is None or isinstance(value, bool | int | float | str) or value == ()
    return repr(value) if plain else "..."


class Captured(BaseException):
    """Carries a command's parser out of its main() before the command runs."""


@functools.cache
def parser_of(*command):
    """Return the parser that `kubedev COMMAND` uses, wherever its code is; None for an unknown command."""

    def capture(parser, file=None):
        raise Captured(parser)

    with (
        mock.patch.object(argparse.ArgumentParser, "print_help", capture),
        contextlib.redirect_stdout(io.StringIO()),
        contextlib.redirect_stderr(io.StringIO()),
        contextlib.suppress(SystemExit),
    ):
        try:
            main([*command, "--help"])
        except Captured as captured:
            return captured.args[0]
    return None


def command_lines():
    """Yield a `cli` line for each command, argument and flag."""
    yield "cli kubedev --version"
    for command in COMMANDS:
        yield f"cli kubedev {command}"
        for action in parser_of(command)._actions:
            details = [] if action.nargs == 0 else [f"VALUE{action.nargs or ''}"]
            if action.choices:
                details.append("{" + ",".join(sorted(map(str, action.choices))) + "}")
            if action.required and action.option_strings:
                details.append("required")
            for name in action.option_strings or [f"<{action.metavar or action.dest}>"]:
                if name not in ("-h", "--help"):
                    yield " ".join(["cli kubedev", command, name, *details])


def command_problem(words):
    """Return why a released command, flag, or argument no longer works."""
    command = () if words[0].startswith("-") else (words.pop(0),)
    parser = parser_of(*command)
    if parser is None:
        return "the command is gone"
    return argument_problem(parser, words) if words else None


def argument_problem(parser, words):
    name, *details = words
    if name.startswith("<"):  # a positional argument may have a new name in the help text
        action = next((a for a in parser._actions if not a.option_strings), None)
    else:
        action = parser._option_string_actions.get(name)
    if action is None:
        return "the argument is gone"
    takes = next((word for word in details if word.startswith("VALUE")), "")
    allowed = {"": (0,), "VALUE": (None, 1, "?", "+", "*"), "VALUE?": ("?", "*"), "VALUE+": ("+", "*")}
    if action.nargs not in allowed.get(takes, ()) and takes != f"VALUE{action.nargs}":
        return "it takes a different number of values"
    if action.option_strings and action.required and "required" not in details:
        return "it is now required"
    choices = next((set(word[1:-1].split(",")) for word in details if word.startswith("{")), set())
    if action.choices and not choices <= set(map(str, action.choices)):
        return "a choice is gone"
    return None


def newly_required_flags(lines):
    """Return the flags that a released command requires today but didn't then."""
    released = [line.split()[2:] for line in lines if line.startswith("cli ")]
    required = {(words[0], words[1]) for words in released if words[-1] == "required"}
    return [
        f"kubedev {command} {action.option_strings[0]}"
        for command, *rest in released
        if not rest and not command.startswith("-") and parser_of(command)
        for action in parser_of(command)._actions
        if action.required and action.option_strings
        if not any((command, flag) in required for flag in action.option_strings)
    ]
