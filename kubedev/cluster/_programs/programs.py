"""The programs that kubedev understands."""

import time
from collections.abc import Sequence

from kubedev.api.objects import Pod
from kubedev.cluster import _revisions
from kubedev.cluster._nvidia import cuda, smi
from kubedev.cluster._nvidia.queries import run_nvidia_smi
from kubedev.cluster._programs import files
from kubedev.cluster._programs.outcome import Outcome, parse_seconds
from kubedev.cluster._programs.shell import Call, NotUnderstoodError
from kubedev.cluster.state import ClusterState, ContainerState

_EPOCH = 1735689600  # The simulated clock starts on January 1, 2025.


def run_program(call: Call, state: ClusterState, pod: Pod, container: ContainerState) -> Outcome | None:
    """Return what a program does, or None if the container doesn't have it. Raises NotUnderstoodError.

    For a container that isn't on a node, this is a prediction, which assumes that the GPUs work.
    """
    if (
        " " in call.words[0]
    ):  # As in `command: ["sleep 60"]`, a whole command line is taken for a program's name.
        return None
    has_files = state._revision >= _revisions.CONTAINER_FILES
    match call.program, list(call.words[1:]):
        case ("true" | "false") as name, _:
            return Outcome(int(name == "false"))
        case "cd" | "exec" | "exit" | "export" | "set" | "source", _ if not call.shell:
            return None  # Only a shell has these.
        case "echo", arguments:
            return Outcome(out=_echo(arguments, call.shell))
        case "sleep", arguments:
            return _sleep(arguments)
        case "tail", ["-f" | "-F", "/dev/null"]:
            return Outcome(seconds=None)
        case "env" | "printenv", []:
            return _prints([f"{name}={value}" for name, value in call.env.items()])
        case "printenv", names if not any(name.startswith("-") for name in names):
            values = [call.env[name] for name in names if name in call.env]
            return _prints(values, int(len(values) < len(names)))
        case "hostname", []:
            return _prints([call.env.get("HOSTNAME", "")])
        case "date", []:
            return _prints([_date(state, "%a %b %e %H:%M:%S UTC %Y")])
        case "date", [style] if style.startswith("+") and style.isascii() and style.isprintable():
            return _prints([_date(state, style[1:])])
        case "ls", arguments if has_files or arguments in (["/dev"], ["/dev/"]):
            if outcome := files.ls(arguments, state, pod, container):
                return outcome
        case "cat", paths if has_files and paths:
            if outcome := files.cat(paths, state, pod, container):
                return outcome
        case "nvidia-smi", arguments:
            if container.gpu and not container.gpu.visibility.driver:
                return None
            if report := smi.find_report(arguments):
                result = run_nvidia_smi(state, container, report)
                return _prints(*result) if result else Outcome(err=cuda.ASSUMED.format("nvidia-smi"))
        case cuda.SAMPLE, arguments:
            return cuda.run_sample(arguments, call.env, state, container)
        case cuda.VECTOR_ADD, _:
            return cuda.run_vector_add(call.env, state, container)
    raise NotUnderstoodError(" ".join(call.words))


def not_found(call: Call) -> Outcome:
    """Return what a shell does about a program that the container doesn't have."""
    if call.shell == "bash":
        return Outcome(127, err=f"bash: line {call.line}: {call.words[0]}: command not found\n")
    return Outcome(127, err=f"{call.shell}: {call.line}: {call.words[0]}: not found\n")


def _prints(lines: Sequence[str], status: int = 0) -> Outcome:
    return Outcome(status, "".join(f"{line}\n" for line in lines))


def _echo(words: list[str], shell: str) -> str:
    """Return what echo prints. `sh` is taken to be dash, whose echo has no `-e` because it's always on."""
    is_dash, flags = shell in ("sh", "dash"), ""
    while words and words[0] in (("-n",) if is_dash else ("-n", "-e", "-ne", "-en")):
        flags += words.pop(0)
    parts = " ".join(words).split("\\\\")
    if is_dash or "e" in flags:
        text = "\\".join(part.replace("\\n", "\n").replace("\\t", "\t") for part in parts)
    else:
        text = "\\\\".join(parts)
    return text if "n" in flags else f"{text}\n"


def _sleep(arguments: Sequence[str]) -> Outcome:
    if not arguments:
        return Outcome(1, err="sleep: missing operand\n")
    try:
        durations = [parse_seconds(word) for word in arguments if word.lower() not in ("inf", "infinity")]
    except ValueError as error:
        return Outcome(1, err=f"sleep: {error}\n")
    return Outcome(seconds=sum(durations) if len(durations) == len(arguments) else None)


def _date(state: ClusterState, style: str) -> str:
    now = min(int(_EPOCH + state.now), 253402300799)  # the end of the year 9999
    return time.strftime(style.replace("%s", str(now)), time.gmtime(now))
