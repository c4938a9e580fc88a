"""The table of supported commands, and `run`, which executes one."""

from collections.abc import Callable, Sequence
from dataclasses import dataclass
from typing import Any

from kubedev.cluster.simulation import ClusterError
from kubedev.console import escape_control_chars
from kubedev.kubectl.client import Client, Cluster
from kubedev.kubectl.command_line import Arguments, describe_flags, parse_flags, split_words, take_context
from kubedev.kubectl.errors import KubectlError
from kubedev.kubectl.verbs import apply, containers, delete, edit, read

__all__ = ["COMMANDS", "Output", "can_change_cluster", "run"]


class Output(str):
    """The text that a command printed. It's a normal string, except that a notebook displays it without quotes."""

    __slots__ = ()

    def _repr_pretty_(self, printer: Any, _cycle: bool) -> None:
        printer.text(str(self) if len(printer.stack) <= 1 else repr(self))


@dataclass(frozen=True, slots=True)
class Command:
    """A kubectl command.

    `execute` takes the client, the arguments and standard input, and returns the output. `usage` is shown by `--help`.
    `flags` is a space-separated list of the flags that the command accepts besides `--namespace` and `--help`.
    """

    execute: Callable[[Client, Arguments, str], str]
    usage: str
    flags: str = ""
    changes_cluster: bool = False


SELECTOR_FLAGS = "selector field-selector all-namespaces"
COMMANDS = {
    "apply": Command(apply.apply, "-f FILE", "filename force", changes_cluster=True),
    "get": Command(
        read.get,
        "TYPE [NAME...] [-o wide|yaml|json|name|jsonpath=...|custom-columns=...]",
        f"output {SELECTOR_FLAGS} filename show-labels label-columns sort-by no-headers ignore-not-found",
    ),
    "describe": Command(read.describe, "TYPE [NAME...]", "selector all-namespaces filename show-events"),
    "events": Command(read.events, "[--for TYPE/NAME]", "for types all-namespaces output no-headers"),
    "delete": Command(
        delete.delete,
        "TYPE NAME... | TYPE --all | -f FILE",
        f"filename all {SELECTOR_FLAGS} force grace-period now wait ignore-not-found",
        changes_cluster=True,
    ),
    "logs": Command(containers.logs, "POD [-c CONTAINER]", "container all-containers previous tail"),
    "exec": Command(containers.execute, "POD [-c CONTAINER] -- env", "container stdin tty"),
    "label": Command(
        edit.label, "TYPE NAME... KEY=VALUE... KEY-...", "overwrite all selector", changes_cluster=True
    ),
    "taint": Command(
        edit.taint,
        "node NAME... KEY[=VALUE]:EFFECT... KEY[:EFFECT]-...",
        "overwrite all selector",
        changes_cluster=True,
    ),
    "cordon": Command(edit.cordon, "NODE...", "selector", changes_cluster=True),
    "uncordon": Command(edit.uncordon, "NODE...", "selector", changes_cluster=True),
    "api-resources": Command(read.api_resources, ""),
    "version": Command(read.version, "[--client] [-o json|yaml]", "client output"),
}


def run(cluster: Cluster, command: str | Sequence[str], stdin: str = "") -> Output:
    """Run a kubectl command on a simulated cluster, and return the output with its final newline removed.

    `command` is a command line such as `"get pods -o wide"`, or a list of its words. `stdin` is the manifest for
    `-f -`. Raises KubectlError with kubectl's message if the command fails.
    """
    if not isinstance(stdin, str):
        raise TypeError(f"stdin must be the text of a manifest, not {type(stdin).__name__}")
    context, words = take_context(split_words(command) if isinstance(command, str) else command)
    if context is not None:
        raise KubectlError(
            "error: --context only works with the %kubectl magic",
            "In Python, call the kubectl method of the cluster that you want.",
        )
    verb = _take_verb(words)
    if verb in ("", "help"):
        return Output("\n".join(f"kubectl {name} {entry.usage}".rstrip() for name, entry in COMMANDS.items()))
    if verb not in COMMANDS:
        raise KubectlError(
            f'error: the command "{verb}" is not supported by kubedev\'s kubectl',
            f"The supported commands are {', '.join(COMMANDS)}.",
        )
    flags = [*COMMANDS[verb].flags.split(), "namespace", "help"]
    arguments = parse_flags(verb, words, flags)
    if arguments.is_on("help"):
        return Output(f"Usage: kubectl {verb} {COMMANDS[verb].usage}\nFlags: {describe_flags(flags)}")
    if stdin.strip() and "-" not in arguments.flags.get("filename", ()):
        raise KubectlError(
            "error: this command doesn't read standard input, so the text that you passed would be ignored",
            "Use -f - to read a manifest, as in %%kubectl apply -f -. For other commands, use %kubectl with one %.",
        )
    if arguments.command is not None and verb != "exec":
        arguments.words += arguments.command
    try:
        output = COMMANDS[verb].execute(Client(cluster), arguments, stdin)
    except ClusterError as error:
        raise KubectlError(f"error: {error}") from None
    return Output(escape_control_chars(output).removesuffix("\n"))


def can_change_cluster(command: str) -> bool:
    """Return whether a command line has a verb that changes objects, such as `delete`."""
    verb = _take_verb(split_words(command))
    return verb in COMMANDS and COMMANDS[verb].changes_cluster


def _take_verb(words: list[str]) -> str:
    """Remove the command's name, such as `get`, from `words` and return it. It may come after `-n NAMESPACE`."""
    position = 0
    while position < len(words) and words[position].startswith(("-n", "--namespace")):
        position += 2 if words[position] in ("-n", "--namespace") else 1
    verb = words.pop(position) if position < len(words) else ""
    return "help" if verb in ("-h", "--help") else verb
