"""Find out whether a shell script runs kubectl, as opposed to only mentioning it."""

import re
from collections.abc import Iterator, Sequence

_TOKEN = re.compile(
    r"""(?P<comment>\#.*)
    | (?P<redirection>\d*(?:>>|>&|<&|&>|[<>])(?!\()[ \t]*[^\s;&|()]*)
    | (?P<word>(?:'[^']*'|"(?:\\.|[^"\\])*"|\\.|[^\s;&|()`<>])+)
    | [;&|()`\n]""",
    re.VERBOSE,
)
_HERE_DOCUMENT = re.compile(
    r"""(?<!<)<<-?[ \t]*["']?(\w+)["']?([^\n]*\n)(.*?)^\s*\1$""", re.MULTILINE | re.DOTALL
)
_KEYWORDS = {"!", "{", "do", "elif", "else", "if", "then", "until", "while"}
_SHELLS = {"bash", "cmd", "dash", "eval", "ksh", "powershell", "pwsh", "sh", "watch", "zsh"}
"""Programs whose arguments can be whole scripts."""
_WRAPPERS = {
    *("call", "command", "doas", "env", "exec", "nice", "nohup", "parallel", "setsid", "stdbuf"),
    *("sudo", "time", "timeout", "xargs", "k3s", "microk8s", "minikube", "start", "wsl"),
}
"""Programs that run the command that follows their own options."""


def runs_kubectl(script: str) -> bool:
    """Return whether a script runs kubectl, directly or through a program such as `sudo`, `xargs` or `sh -c`."""
    return any(map(_is_kubectl, _commands(script)))


def _commands(script: str) -> Iterator[list[str]]:
    """Yield the words of each simple command, without quotes, comments and redirections."""

    def keep_if_script(document: re.Match[str]) -> str:
        line = script[: document.start()].rpartition("\n")[2] + document[2]
        return document[2] + (document[3] if _SHELLS & set(map(_program, line.split())) else "")

    script = script.replace("\\\n", "")
    words: list[str] = []
    for token in _TOKEN.finditer(_HERE_DOCUMENT.sub(keep_if_script, script)):
        if word := token["word"]:
            words.append(re.sub(r"""'([^']*)'|"((?:\\.|[^"\\])*)["]""", r"\1\2", word))
            if not word.startswith("'"):  # "$(command)" runs even inside double quotes.
                for inner in re.findall(r"(?:\$\(|`)([^)`]*)", word):
                    yield from _commands(inner)
        elif token.lastgroup is None:
            yield words
            words = []
    yield words


def _program(word: str) -> str:
    """Return a program's name in lowercase, because Windows and macOS ignore its case."""
    return re.sub(r"\.(exe|bat|cmd)$", "", re.split(r"[/\\]", word)[-1].lower())


def _is_kubectl(words: Sequence[str]) -> bool:
    wrapped = False
    for index, word in enumerate(words):
        program, rest = _program(word), words[index + 1 :]
        if word in _KEYWORDS or re.match(r"\w+=", word):
            continue
        if program == "kubectl":
            return True
        if program in _SHELLS:
            return any(
                map(runs_kubectl, [argument for argument in rest if not re.fullmatch(r"[-/]\w+", argument)])
            )
        if program == "find":
            return any(
                _is_kubectl(rest[at + 1 :]) for at, flag in enumerate(rest) if flag.startswith("-exec")
            )
        if program == "command" and rest and rest[0].lower() == "-v":
            return False
        if program in _WRAPPERS:
            wrapped = True
        elif not (wrapped and _may_be_option(words[index - 1], word)):
            return False
    return False


def _may_be_option(before: str, word: str) -> bool:
    """Return whether a word may belong to a wrapper, as in `sudo -u ada` or `timeout 5s`."""
    return word.startswith("-") or word[:1].isdigit() or bool(re.fullmatch(r"-[a-zA-Z]", before))
