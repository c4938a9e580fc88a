"""Follow a container's command as a POSIX shell would, including a script that it passes to `sh -c`.

Like a conversation with a plugin, this is a generator. It yields each program to run, and receives the result. A
container only has to store those results, because they replay the generator up to the program that is running.
"""

import re
from collections.abc import Generator, Iterator, Mapping, Sequence
from dataclasses import dataclass, field, replace
from fnmatch import fnmatchcase
from itertools import count
from typing import TypeVar

from kubedev._errors import KubedevError
from kubedev.cluster._programs.script import SimpleCommand, parse_script

SHELLS = ("sh", "bash", "ash", "dash")
MAX_WORD, MAX_WORDS, MAX_DEPTH, MAX_COMMANDS_RUN = 100_000, 1000, 5, 2000
_ASSIGNMENT = re.compile(r"([A-Za-z_][A-Za-z0-9_]*)=(.*)", re.DOTALL)
_EXPANSION = (
    r"\$(?P<brace>\{)?(?P<name>[A-Za-z_][A-Za-z0-9_]*|\?)(?(brace)\})|\$\((?P<script>[^()]*)\)"
    r"|(?P<unknown>`|\$[\w{(@*#$!-]"
)
_UNQUOTED = re.compile(
    r"""'(?P<single>[^']*)'|"(?P<double>(?:[^"\\]|\\.)*)"|\\(?P<escaped>.)|"""
    + _EXPANSION
    + r"""|\*|\$['"]|^~|^/[\w/.-]*[?\[]|\{[^{},]*(?:,|\.\.)[^{}]*\})""",
    re.DOTALL,
)
_QUOTED = re.compile(r'\\(?P<escaped>[$`"\\\n])|' + _EXPANSION + ")")
_DEVICE_PATTERN = re.compile(r"/dev/[\w*?\[\]-]{1,100}")
_SET_BY_THE_SHELL = ("RANDOM", "PWD", "SECONDS", "UID", "PPID", "LINENO", "SHLVL", "OSTYPE", "BASH_VERSION")
_LONG_OPTIONS = {"errexit": "e", "nounset": "u", "xtrace": "x", "pipefail": ""}
_SPLIT, _KEEP = (
    "\0",
    "\1",
)  # They mark where an expanded word splits, and that a quoted word counts even if empty.


class NotUnderstoodError(KubedevError):
    """kubedev doesn't know what a command does. The argument is the command's text."""


class _ExitError(KubedevError):
    """The shell exits. The argument is its status."""


@dataclass(frozen=True, slots=True)
class Call:
    """A program to run.

    Attributes:
        shell, line: The shell that runs it, and where in its script. `shell` is empty for a container's own command.
        logged: Whether its standard output and its standard error go to the container's log.
    """

    words: tuple[str, ...]
    env: Mapping[str, str]
    shell: str = ""
    line: int = 0
    logged: tuple[bool, bool] = True, True

    @property
    def program(self) -> str:
        """The program's name, without its folder."""
        return self.words[0].rpartition("/")[2]


Result = tuple[int, str, str]
"""A program's exit status, standard output and standard error."""
T = TypeVar("T")
Steps = Generator[Call, Result, T]


@dataclass
class Shell:
    """A running shell. The one without a name stands for the runtime, which starts the container's command.

    Attributes:
        unknown: The variables whose values kubedev doesn't know. With "envFrom", that is any that isn't set.
        folders: The folders that are known to be writable.
        devices: The files in `/dev`, which is the only folder where a pattern such as `nvidia*` is understood.
        streams: Where streams 1 and 2 go. None is the log, and a list collects the text.
        commands_run: A counter that this shell shares with those that it starts.
    """

    env: dict[str, str]
    unknown: Sequence[str] = ()
    folders: Sequence[str] = ()
    devices: Sequence[str] = ()
    name: str = ""
    options: str = ""
    local: dict[str, str] = field(default_factory=dict)
    exported: tuple[str, ...] = ()
    streams: Mapping[int, list[str] | None] = field(default_factory=lambda: {1: None, 2: None})
    commands_run: Iterator[int] = field(default_factory=count)
    depth: int = 0
    status: int = 0
    last_substitution: int = 0

    def run(self, words: Sequence[str], line: int = 0) -> Steps[int]:
        """Run a program, which may be another shell, and return its exit status."""
        if (name := words[0].rpartition("/")[2]) in SHELLS:
            shell = replace(self, name=name, options="", local={}, exported=(), status=0)
            script = shell._set_options(words[1:], "ceuxl")
            if "c" not in shell.options or not script:
                raise NotUnderstoodError(" ".join(words))
            return (yield from shell._run_script(script[0]))
        logged = self.streams[1] is None, self.streams[2] is None
        status, *texts = yield Call(tuple(words), dict(self.env), self.name, line, logged)
        for stream, text in zip((self.streams[1], self.streams[2]), texts, strict=True):
            if stream is not None:
                stream.append(text)
        return status

    def _set_options(self, arguments: Sequence[str], allowed: str) -> list[str]:
        """Apply leading options such as `-eu` or `-o errexit`, and return the other arguments."""
        words = list(arguments)
        while words and words[0].startswith(("-", "+")) and (word := words.pop(0)) != "--":
            for letter in word[1:]:
                option = _LONG_OPTIONS.get(words.pop(0)) if letter == "o" and words else letter
                if option is None or option not in allowed:
                    raise NotUnderstoodError(" ".join((self.name, *arguments)))
                self.options = self.options.replace(option, "")
                if word.startswith("-"):
                    self.options += option
        return words

    def _run_script(self, script: str) -> Steps[int]:
        """Run a script in a copy of this shell."""
        shell = replace(self, env=dict(self.env), local=dict(self.local), depth=self.depth + 1)
        for command in parse_script(script):
            if command.words is None or shell.depth > MAX_DEPTH or next(self.commands_run) > MAX_COMMANDS_RUN:
                raise NotUnderstoodError(command.text)
            if command.before == ("&&" if shell.status else "||"):
                continue
            try:
                shell.status = yield from shell._run_command(command, command.words)
            except _ExitError as exit_:
                return int(exit_.args[0])
            except NotUnderstoodError as error:
                raise NotUnderstoodError(*(error.args or [command.text])) from None
            if shell.status and "e" in shell.options and command.after == ";":
                break
        return shell.status

    def _run_command(self, command: SimpleCommand, raw: Sequence[str]) -> Steps[int]:
        words, assigned, self.last_substitution = list[str](), dict[str, str](), 0
        for word in raw:
            if (match := _ASSIGNMENT.fullmatch(word)) and words[:1] in ([], ["export"]):
                scope = self if words else replace(self, local=self.local | assigned)
                assigned[match[1]] = "".join((yield from scope._expand(match[2], split=False)))
                self.last_substitution = scope.last_substitution
            elif self.devices and _DEVICE_PATTERN.fullmatch(word):
                words += [f"/dev/{name}" for name in self.devices if fnmatchcase(f"/dev/{name}", word)] or [
                    word
                ]
            else:
                words += yield from self._expand(word)
            if len(words) > MAX_WORDS or "IFS" in assigned:
                raise NotUnderstoodError
        if "x" in self.options:
            values = [f"{name}={value}" for name, value in assigned.items()]
            trace = " ".join(["+", *words, *values] if words[:1] == ["export"] else ["+", *values, *words])
            yield from replace(self, name="bash", streams={1: self.streams[2], 2: None}).run(["echo", trace])
        child = replace(self, env=self.env | assigned, streams=(yield from self._redirect(command)))
        match words:
            case []:
                self._assign(assigned)
                return self.last_substitution
            case ["export", *names] if (names or assigned) and all(map(str.isidentifier, names)):
                self.exported += (*names, *assigned)
                self._assign(assigned)
            case ["set", *options] if options and all(option.lstrip("+-") for option in options):
                self._set_options(options, "eux")
            case ["exit", *code] if re.fullmatch("[0-9]{0,9}", " ".join(code)) and code != [""]:
                raise _ExitError(int(code[0]) % 256 if code else self.status)
            case ["exec", _, *_]:
                raise _ExitError((yield from child.run(words[1:], command.line)))
            case [program, *_] if program != ":":
                return (yield from child.run(words, command.line))
        return 0

    def _assign(self, values: Mapping[str, str]) -> None:
        self.local |= values
        self.env |= {
            name: value for name, value in self.local.items() if name in self.env or name in self.exported
        }

    def _redirect(self, command: SimpleCommand) -> Steps[dict[int, list[str] | None]]:
        streams = dict(self.streams)
        for stream, target in command.redirections:
            path = "".join((yield from self._expand(target, split=False)))
            if path in ("&1", "&2", "/dev/stdout", "/dev/stderr"):
                streams[stream] = streams[1 if path in ("&1", "/dev/stdout") else 2]
            elif path.rpartition("/")[0] in ("/dev", *self.folders):
                streams[stream] = []
            else:
                raise NotUnderstoodError
        return streams

    def _expand(
        self, word: str, split: bool = True, pattern: re.Pattern[str] = _UNQUOTED
    ) -> Steps[list[str]]:
        """Remove a word's quotes and fill in its variables and `$(...)`, which can make it any number of words."""
        text, position = "", 0
        for part in pattern.finditer(word):
            text, position = text + word[position : part.start()], part.end()
            match part.lastgroup:
                case "single" | "escaped":
                    text += "" if part[0] == "\\\n" else _KEEP + part[part.lastgroup]
                case "double":
                    text += _KEEP + "".join((yield from self._expand(part["double"], False, _QUOTED)))
                case "name" | "script":
                    value = (
                        self._value(part["name"])
                        if part["name"]
                        else (yield from self._output(part["script"]))
                    )
                    text += re.sub("[ \t\n]", _SPLIT, value) if split else value
                case _:
                    raise NotUnderstoodError
            if len(text) > MAX_WORD:
                raise NotUnderstoodError
        return [each.replace(_KEEP, "") for each in (text + word[position:]).split(_SPLIT) if each]

    def _value(self, name: str) -> str:
        value = str(self.status) if name == "?" else self.local.get(name, self.env.get(name))
        # With `set -u`, an unset variable is an error, but the image might have set it.
        is_doubtful = (
            name in (*self.unknown, *_SET_BY_THE_SHELL) or "envFrom" in self.unknown or "u" in self.options
        )
        if value is None and is_doubtful:
            raise NotUnderstoodError
        return value or ""

    def _output(self, script: str) -> Steps[str]:
        output: list[str] = []
        # Unlike the other shells, bash turns `set -e` off inside `$(...)`.
        options = self.options.replace("e", "") if self.name == "bash" else self.options
        shell = replace(self, options=options, streams={**self.streams, 1: output})
        self.last_substitution = yield from shell._run_script(script)
        return "".join(output).rstrip("\n")
