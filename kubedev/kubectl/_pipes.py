"""The programs that a kubectl command can be piped to: `grep`, `head`, `tail` and `wc -l`. No shell is involved."""

import getopt
import re
import warnings
from collections.abc import Callable, Iterator, Sequence
from dataclasses import dataclass

from kubedev.kubectl._safe_regex import Finder, TooSlowError, finder
from kubedev.kubectl.errors import KubectlError

Filter = Callable[[str], str]

PYTHON_HINT = 'To process the output in Python, use the string that cluster.kubectl("...") returns.'
OTHER_PROGRAMS = {
    **dict.fromkeys(
        ("jq", "yq", "awk", "cut"), "To pick out fields, use -o jsonpath, -o custom-columns or | grep -o."
    ),
    "sort": "To sort objects, use kubectl get --sort-by.",
    "xargs": "To act on several objects, select them with -l or --field-selector.",
    "kubectl": "To change an object, use kubectl edit or kubectl patch.",
}
GREP_FLAGS = {
    "i": "ignore-case",
    "v": "invert-match",
    "E": "extended-regexp",
    "F": "fixed-strings",
    "P": "perl-regexp",
    "c": "count",
    "n": "line-number",
    "o": "only-matching",
    "w": "word-regexp",
    "x": "line-regexp",
    "e:": "regexp=",
    "m:": "max-count=",
    "A:": "after-context=",
    "B:": "before-context=",
    "C:": "context=",
}
"""Each flag's short and long form, in the notation of `getopt`."""
CHARACTER_CLASSES = {
    "alnum": "0-9A-Za-z",
    "alpha": "A-Za-z",
    "blank": r" \t",
    "digit": "0-9",
    "lower": "a-z",
    "punct": r"!-/:-@\[-`{-~",
    "space": r"\s",
    "upper": "A-Z",
    "xdigit": "0-9A-Fa-f",
}
REGEX_TOKEN = re.compile(r"\[\^?+\]?+(?:\[:\w+:\]|[^\]])*\]|\\.|.", re.S)
WORD_START, WORD_END = r"\b(?=\w)", r"\b(?<=\w)"
STANDARD_ERROR = re.compile(
    r'No (resources|events) found|Defaulted container "|Found \d+ pods, using |Warning: '
)
"""The starts of the lines that kubectl prints on standard error, which doesn't go through a pipe."""


def build_pipe(stages: Sequence[Sequence[str]], changes_cluster: bool = False) -> Filter:
    """Return a function that passes kubectl's output through some programs, each given as a list of words.

    Every program and its arguments are checked here, so that a mistake is reported before kubectl changes anything.
    Only the output shows whether a pattern is too slow. By then, a command that changes the cluster must not fail.
    """
    filters = [_build_filter(program, list(words)) for program, *words in stages]

    def pipe(output: str) -> str:
        lines = re.findall(r".*\n|.+", output)
        text = "".join(line for line in lines if not STANDARD_ERROR.match(line))
        try:
            for one_filter in filters:
                text = one_filter(text)
        except TooSlowError:
            if changes_cluster:
                return f"Warning: kubedev shows the whole output, because grep could take too long.\n{output}"
            raise KubectlError(
                "grep: this pattern could take too long on this much output",
                "Use fewer *, + and {}, or first narrow the output down with another grep.",
            ) from None
        return "".join(filter(STANDARD_ERROR.match, lines)) + text

    return pipe if filters else str


def _build_filter(program: str, words: list[str]) -> Filter:
    if program in ("grep", "egrep"):
        return _parse_grep(["-E", *words] if program == "egrep" else words).run
    if program in ("head", "tail"):
        return _head_or_tail(program, words)
    if program == "wc" and words in (["-l"], ["--lines"]):
        return lambda text: str(text.count("\n")) + "\n"
    raise KubectlError(
        f"error: kubedev can't pipe to {' '.join([program, *words]) if program == 'wc' else program}",
        "The command doesn't run in a shell, so the only programs are grep, head, tail and wc -l.",
        OTHER_PROGRAMS.get(program, PYTHON_HINT),
    )


def _parse_options(
    program: str, words: list[str], flags: dict[str, str], number_flag: str
) -> tuple[list[tuple[str, str]], list[str]]:
    """Return the options as (letter, value), and the other words. An option such as `-3` belongs to `number_flag`."""
    takes_value = {f"-{short[0]}" for short in flags if ":" in short} | {"--"}
    words = [
        f"-{number_flag}{word[1:]}" if re.fullmatch(r"-[0-9]+", word) and before not in takes_value else word
        for before, word in zip(["", *words], words, strict=False)
    ]
    try:
        options, rest = getopt.gnu_getopt(words, "".join(flags), list(flags.values()))
    except getopt.GetoptError as error:
        supported = " ".join(f"-{short[0]}" for short in flags)
        raise KubectlError(f"{program}: {error}", f"kubedev's {program} supports {supported}.") from None
    letters = {f"--{long.rstrip('=')}": short[0] for short, long in flags.items()}
    return [(letters.get(name, name[1]), value) for name, value in options], rest


def _reject_files(program: str, files: Sequence[str], hint: str) -> None:
    if files:
        raise KubectlError(f"{program}: {files[0]}: kubedev's {program} doesn't read files", hint)


def _head_or_tail(program: str, words: list[str]) -> Filter:
    options, files = _parse_options(program, words, {"n:": "lines="}, "n")
    _reject_files(program, files, f"To choose the number of lines, write {program} -n 5.")
    text = dict(options).get("n", "10")
    if not re.fullmatch(r"[+-]?[0-9]{1,18}", text):
        raise KubectlError(f"{program}: invalid number of lines: '{text}'")
    count = abs(int(text))
    if program == "head":
        part = slice(-count or None) if text[0] == "-" else slice(count)
    else:
        part = slice(max(count - 1, 0), None) if text[0] == "+" else slice(-count, None if count else 0)
    return lambda output: "".join(re.findall(r".*\n|.+", output)[part])


@dataclass(frozen=True, slots=True)
class Grep:
    """A parsed grep command. `flags` maps the letter of each flag that was given to its value."""

    patterns: list[re.Pattern[str]]
    flags: dict[str, str]

    def run(self, text: str) -> str:
        """Return what grep prints for this input. Raises TooSlowError."""
        lines = text.removesuffix("\n").split("\n") if text else []
        finders = [finder(pattern, lines, self._without_lookarounds(pattern)) for pattern in self.patterns]
        return self._select(lines, finders)

    def _without_lookarounds(self, pattern: re.Pattern[str]) -> str:
        """Rewrite the lookarounds that `_compile` adds. With -w, that selects the same lines."""
        source = pattern.pattern.replace(WORD_START, r"\b").replace(WORD_END, r"\b")
        if self.flags.keys() & set("owx") == {"w"}:
            source = source.removeprefix(r"(?<!\w)").removesuffix(r"(?!\w)")
            return rf"(?:^|\W){source}(?:\W|$)"
        return source

    def _select(self, lines: list[str], finders: Sequence[Finder]) -> str:
        selected = [
            index
            for index, line in enumerate(lines)
            if any(any(find(line)) for find in finders) != ("v" in self.flags)
        ][: int(self.flags.get("m", len(lines)))]
        if "c" in self.flags:
            return f"{len(selected)}\n"
        return "".join(f"{line}\n" for line in self._with_context(lines, set(selected), finders))

    def _with_context(self, lines: list[str], selected: set[int], finders: Sequence[Finder]) -> Iterator[str]:
        before, after = (int(self.flags.get(letter, self.flags.get("C", 0))) for letter in "BA")
        shown: set[int] = set()
        end = 0
        for match in sorted(selected):
            shown.update(range(max(match - before, end), end := min(match + after + 1, len(lines))))
        for position, index in enumerate(sorted(shown)):
            if position and index - 1 not in shown and self.flags.keys() & set("ABC"):
                yield "--"
            prefix = f"{index + 1}{':' if index in selected else '-'}" if "n" in self.flags else ""
            if "o" not in self.flags:
                yield prefix + lines[index]
            elif index in selected:
                yield from (prefix + part for part in _matching_parts(lines[index], finders))


def _matching_parts(line: str, finders: Sequence[Finder]) -> Iterator[str]:
    last_end = 0
    for start, end in sorted((span for find in finders for span in find(line)), key=lambda s: (s[0], -s[1])):
        if last_end <= start < end:
            last_end = end
            yield line[start:end]


def _parse_grep(words: list[str]) -> Grep:
    words = [word for word in words if not re.fullmatch(r"--colou?r(=\w+)?", word)]
    options, rest = _parse_options("grep", words, GREP_FLAGS, "C")
    flags = dict(options)
    patterns = [value for letter, value in options if letter == "e"]
    if not patterns:
        patterns, rest = rest[:1], rest[1:]
    if not patterns:
        raise KubectlError("Usage: grep [OPTION]... PATTERNS [FILE]...", "Give grep a pattern to look for.")
    _reject_files("grep", rest, "Put quotes around a pattern that contains spaces.")
    for letter in "ABCm":
        if not re.fullmatch(r"[0-9]{1,18}", flags.get(letter, "0")):
            problem = "invalid max count" if letter == "m" else "invalid context length argument"
            raise KubectlError(f"grep: {flags[letter]}: {problem}")
    if len(flags.keys() & set("EFP")) > 1:
        raise KubectlError("grep: conflicting matchers specified")
    return Grep([_compile(line, flags) for pattern in patterns for line in pattern.split("\n")], flags)


def _compile(pattern: str, flags: dict[str, str]) -> re.Pattern[str]:
    try:
        if "F" in flags:
            source = re.escape(pattern)
        else:
            source = pattern if "P" in flags else _from_posix(pattern, extended="E" in flags)
        template = "^(?:{})$" if "x" in flags else r"(?<!\w)(?:{})(?!\w)" if "w" in flags else "{}"
        with warnings.catch_warnings(action="ignore", category=FutureWarning):  # about sets such as [a||b]
            return re.compile(template.format(source), re.IGNORECASE if "i" in flags else 0)
    except (re.error, OverflowError, RecursionError) as error:
        raise KubectlError(
            f"grep: invalid regular expression '{pattern}': {getattr(error, 'msg', error)}",
            "To search for this exact text, use grep -F.",
        ) from None


def _from_posix(pattern: str, extended: bool) -> str:
    r"""Translate a POSIX regular expression to Python's syntax. In a basic one, `\|` is an operator and `|` isn't."""
    parts: list[str] = []
    for token in REGEX_TOKEN.findall(pattern):
        at_start = not parts or parts[-1] in ("(", "|", "^")
        if token[0] == "[" and len(token) > 1:
            token = re.sub(r"\[:(\w+):\]|\\", _bracket_part, token)
        elif token[-1] in "|(){}+?" and not extended:
            token = token[1] if len(token) == 2 else re.escape(token)
        elif token in (r"\<", r"\>"):
            token = WORD_START if token == r"\<" else WORD_END
        elif len(token) == 2 and token[1] not in "wWsSbB123456789":
            token = re.escape(token[1])
        elif token == "*" and at_start:
            token = "" if extended else r"\*"
        parts.append(token)
    return "".join(parts)


def _bracket_part(match: re.Match[str]) -> str:
    """Translate a class such as `[:digit:]`, or a backslash, which is an ordinary character between brackets."""
    if match[1] and match[1] not in CHARACTER_CLASSES:
        raise re.error(f"unsupported character class {match[0]}")
    return CHARACTER_CLASSES[match[1]] if match[1] else r"\\"
