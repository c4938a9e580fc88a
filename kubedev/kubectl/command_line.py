"""Split a command line into words as a shell would, and parse kubectl's flags."""

import re
import sys
from collections.abc import Collection, Sequence
from dataclasses import dataclass, field

from kubedev.kubectl._alternatives import INSTEAD_OF_FLAG
from kubedev.kubectl.errors import KubectlError

__all__ = ["Arguments", "describe_flags", "parse_flags", "split_words", "take_context"]

SHORT_FLAGS = {
    "A": "all-namespaces",
    "L": "label-columns",
    "c": "container",
    "e": "env",
    "f": "filename",
    "h": "help",
    "i": "stdin",
    "l": "selector",
    "n": "namespace",
    "o": "output",
    "p": "previous",
    "t": "tty",
    "w": "watch",
}
OTHER_SHORT_FLAGS = {"c": "containers", "f": "follow", "p": "patch"}
"""What these letters mean in the commands that have these flags."""
BOOLEAN_FLAGS = frozenset(
    {
        *(
            "all",
            "all-containers",
            "all-namespaces",
            "client",
            "force",
            "help",
            "ignore-not-found",
            "no-headers",
        ),
        *("now", "overwrite", "previous", "show-events", "show-labels", "stdin", "tty", "wait"),
        *("all-pods", "follow", "prefix", "watch", "save-config", "list", "timestamps"),
        *("delete-emptydir-data", "disable-eviction", "ignore-daemonsets"),
    }
)
"""Flags that take no value, other than an optional `=true` or `=false`."""

WORD_PART = re.compile(
    r"""'(?P<single>[^']*)'|"(?P<double>(?:[^"\\]|\\.)*)"|\\(?P<escaped>.)|(?P<plain>.)""", re.S
)
SHELL_EXPANSION = re.compile(r"\$[\w({]|`")
_FILE_FLAGS = ("-f", "--filename", "--patch-file")


def split_words(command: str) -> list[str]:
    """Split a command into words, and drop a leading `kubectl`.

    Quotes, backslashes and comments work as in a shell. Other shell syntax, such as a pipe, raises KubectlError.
    """
    words, *pipes = split_pipeline(command)
    if pipes:
        raise _shell_syntax_error("|")
    return words


def split_pipeline(command: str) -> list[list[str]]:
    """Split a command like `split_words`, but allow pipes. Return kubectl's words and then those of each program."""
    stages: list[list[str]] = [words := []]
    word: str | None = None
    command = command.strip()
    for part in WORD_PART.finditer(command):
        plain = part["plain"]
        if plain == "#" and word is None and "\n" not in command[part.start() :]:
            break
        if plain in ("'", '"', "\\"):
            raise KubectlError(f"error: the command has an unmatched {plain}")
        if plain is not None and (plain in "&;<>" or SHELL_EXPANSION.match(command, part.start())):
            raise _shell_syntax_error(plain)
        if part["escaped"] == "\n":
            continue
        if plain is not None and (plain.isspace() or plain == "|"):
            words += [] if word is None else [word]
            word = None
            if plain == "|":
                stages.append(words := [])
        elif part["double"] is not None:
            word = (word or "") + re.sub(r'\\(["\\$`])', r"\1", part["double"])
        elif part["escaped"] not in (None, " ", "'") and _is_windows_path(words, word or ""):
            word = (word or "") + part[0]
        else:
            word = (word or "") + part[part.lastgroup or 0]
    words += [] if word is None else [word]
    if len(stages) > 1 and not all(stages):
        raise KubectlError("error: a pipe needs a command on each side of the |")
    return [stages[0][1:] if stages[0][:1] == ["kubectl"] else stages[0], *stages[1:]]


def _is_windows_path(before: Sequence[str], word: str) -> bool:
    """Return whether a word names a file on Windows, where a backslash separates folders instead of escaping."""
    follows_flag = bool(before) and before[-1] in _FILE_FLAGS
    return sys.platform == "win32" and (follows_flag or word.startswith(_FILE_FLAGS))


def _shell_syntax_error(character: str) -> KubectlError:
    if character in "$`":
        hint = 'To use a Python variable, write cluster.kubectl(f"get pod {name}"). Quotes keep a $ as it is.'
    elif character == "<":
        hint = "Put the manifest in a cell that starts with %%kubectl apply -f -"
    elif character in "&;":
        hint = "Put each command on its own line."
    else:
        hint = (
            "To see part of the output, use | grep, -o jsonpath or -o custom-columns. "
            'To process it in Python, use the string that cluster.kubectl("...") returns.'
        )
    return KubectlError(f"error: {character} is shell syntax, but this command doesn't run in a shell", hint)


def take_context(words: Sequence[str]) -> tuple[str | None, list[str]]:
    """Separate `--context` from the other words. Return its value (None if it isn't given) and the other words."""
    context, rest, unread = None, [], list(words)
    while unread and unread[0] != "--":
        word = unread.pop(0)
        if word == "--context":
            if not unread:
                raise KubectlError("error: flag needs an argument: --context")
            context = unread.pop(0)
        elif word.startswith("--context="):
            context = word.partition("=")[2]
        else:
            rest.append(word)
    return context, rest + unread


@dataclass
class Arguments:
    """A parsed command line.

    `words` are the positional arguments, and `flags` maps each flag's long name to its values. `command` holds
    the words after `--`, or None if there is no `--`.
    """

    words: list[str] = field(default_factory=list)
    flags: dict[str, list[str]] = field(default_factory=dict)
    command: list[str] | None = None

    def value(self, flag: str, default: str = "") -> str:
        """Return a flag's value. The last one wins if the flag is repeated."""
        return self.flags.get(flag, [default])[-1]

    def is_on(self, flag: str, default: bool = False) -> bool:
        """Return whether a boolean flag is true."""
        return self.value(flag, str(default).lower()) == "true"

    def integer(self, flag: str, default: int) -> int:
        """Return a flag's value as an integer."""
        text = self.value(flag, str(default))
        if not re.fullmatch(r"[+-]?[0-9]{1,18}", text):
            problem = f'strconv.ParseInt: parsing "{text}": invalid syntax'
            raise KubectlError(f'error: invalid argument "{text}" for "--{flag}" flag: {problem}')
        return int(text)

    @property
    def namespace(self) -> str:
        """The namespace that the command works in."""
        return self.value("namespace") or "default"


def parse_flags(verb: str, words: Sequence[str], allowed: Collection[str]) -> Arguments:
    """Separate flags from positional arguments. Raises KubectlError for a flag that isn't in `allowed`."""
    parsed, unread = Arguments(), list(words)
    while unread:
        word = unread.pop(0)
        if word == "--":
            parsed.command = unread
            break
        if word == "-" or not word.startswith("-"):
            parsed.words.append(word)
            continue
        value: str | None
        if word.startswith("--"):
            flag_text, equals, rest = word.partition("=")
            name, value = flag_text[2:], rest if equals else None
        else:
            flag_text, rest = word[:2], word[2:]
            name, value = _short_flags(allowed).get(word[1], ""), rest.removeprefix("=") if rest else None
            # several short flags in one word, as in -it
            if name in BOOLEAN_FLAGS and rest and not rest.startswith("="):
                unread.insert(0, f"-{rest}")
                value = None
        if name not in allowed:
            raise KubectlError(
                f"error: the flag {flag_text} is not supported by kubedev's kubectl {verb}",
                INSTEAD_OF_FLAG.get(flag_text, ""),
                f"The supported flags are {describe_flags(allowed)}.",
            )
        if name in BOOLEAN_FLAGS and value not in (None, "true", "false"):
            raise KubectlError(f'error: invalid argument "{value}" for "--{name}" flag: use true or false')
        if value is None and name not in BOOLEAN_FLAGS and not unread:
            raise KubectlError(f"error: flag needs an argument: {flag_text}")
        if value is None:
            value = "true" if name in BOOLEAN_FLAGS else unread.pop(0)
        parsed.flags.setdefault(name, []).append(value.strip() if name == "selector" else value)
    return parsed


def _short_flags(allowed: Collection[str]) -> dict[str, str]:
    return SHORT_FLAGS | {letter: name for letter, name in OTHER_SHORT_FLAGS.items() if name in allowed}


def describe_flags(names: Collection[str]) -> str:
    """Return a comma-separated list of flags with their short forms, such as `-o/--output, --all`."""
    short_forms = {name: f"-{letter}/" for letter, name in _short_flags(names).items()}
    return ", ".join(f"{short_forms.get(name, '')}--{name}" for name in names)
