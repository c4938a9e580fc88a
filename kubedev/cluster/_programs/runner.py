"""Run the containers' commands on the simulated clock, and write their logs.

Behind every container is a stand-in process, which only prints its environment. Those lines are the log of a
container whose command kubedev doesn't understand.
"""

from collections.abc import Callable
from contextlib import suppress
from typing import Any

from kubedev.api.immutable import replace
from kubedev.api.objects import Pod
from kubedev.cluster import _revisions
from kubedev.cluster import events as e
from kubedev.cluster._container_config import is_placeholder
from kubedev.cluster._programs.command import (
    MAX_PROGRAMS,
    NO_IMAGES,
    explain,
    new_process,
    predict_seconds,
    words_of,
)
from kubedev.cluster._programs.environment import environment
from kubedev.cluster._programs.outcome import Outcome, Process
from kubedev.cluster._programs.programs import not_found, run_program
from kubedev.cluster._programs.shell import NotUnderstoodError
from kubedev.cluster.state import ClusterState, ContainerState, enqueue, process_env, with_container, with_log

Key = tuple[str, str]
START_ERROR_EXIT_CODE = 128
KEEPS_RUNNING = "running until the pod is deleted"
"""The stand-in's last line."""
_START_ERROR = (
    "failed to create containerd task: failed to create shim task: OCI runtime create failed: {}: unknown"
)


def prepare(state: ClusterState, pod: Pod, container: ContainerState) -> ContainerState:
    """Give a new container a process if kubedev will follow its command, so that its stand-in doesn't exit first."""
    if state._revision < _revisions.CONTAINER_PROGRAMS:
        from kubedev.compat import _commands

        return _commands.prepare(state, pod, container)
    follows = (state.controllers or state.gpu_nodes) and words_of(pod, container.name)
    return replace(container, process=Process()) if follows else container


def start(state: ClusterState, pod: Pod, key: Key) -> ClusterState:
    """Run the command of a container that has started, until it has to wait or exits."""
    container = state.containers[key]
    if state._revision < _revisions.CONTAINER_PROGRAMS:
        from kubedev.compat import _commands

        return _commands.start(state, pod, container) if container.gpu else state
    if container.work_started is not None or (container.process and container.process.words):
        return state  # The cluster has gone live, which only restarts the stand-ins.
    if state.controllers:
        state = with_container(state, *key, work_started=state.now)
    if container.process is None:
        reason = NO_IMAGES if state.controllers or state.gpu_nodes else ""
        return _log_stand_in(state, pod, key, reason)
    process, seconds = new_process(state, pod, container), None
    with suppress(NotUnderstoodError):
        seconds = predict_seconds(process, state, pod, container.name) if state.controllers else None
    return _continue(with_container(state, *key, process=process, run_seconds=seconds), key)


def fail_to_start(state: ClusterState, key: Key, problem: str) -> ClusterState:
    """Record that the runtime couldn't start a container."""
    note = problem
    if state._revision >= _revisions.START_ERRORS:
        state = with_container(state, *key, start_error=_START_ERROR.format(problem))
        note = (
            f"kubedev: A real log is empty, because the container never started. Its status says: {problem}"
        )
    return enqueue(with_log(state, key, note), [e.ContainerFinished(*key, START_ERROR_EXIT_CODE)])


def end_program(state: ClusterState, key: Key, status: int = 0, error: str = "") -> ClusterState:
    """End the program that a container is running, and go on with the rest of its command."""
    if state._revision < _revisions.CONTAINER_PROGRAMS:
        return enqueue(with_log(state, key, *error.splitlines()), [e.ContainerFinished(*key, status)])
    container, process = state.containers[key], _process(state, key)
    assert process.current is not None
    last_words = "" if status else process.current.last_words
    result = status, process.current.out + last_words, process.current.err + error
    state = _update(
        _print(state, key, last_words, error), key, current=None, results=(*process.results, result)
    )
    return _continue(with_container(state, *key, gpu=container.gpu and replace(container.gpu, memory=0)), key)


def run_timers(
    state: ClusterState, has_come: Callable[[float], bool], peers_are_running: Callable[[Pod], bool]
) -> ClusterState:
    """Start the work of the programs that are ready for it, and end those whose time is up."""
    if state._revision < _revisions.CONTAINER_PROGRAMS:
        from kubedev.compat import _commands

        return _commands.run_timers(state, has_come, peers_are_running)
    for key in [key for key, c in state.containers.items() if c.process and c.phase == "running"]:
        while (pod := _pod(state, key)) and (current := (process := _process(state, key)).current):
            if process.since is None and peers_are_running(pod):
                state = _print(
                    _update(state, key, since=state.now), key, "All pods are running\nWorking\n", ""
                )
                state = with_container(state, *key, work_started=state.now, gpu=current.gpu)
            elif (
                process.since is None
                or current.seconds is None
                or not has_come(process.since + current.seconds)
            ):
                break
            else:
                state = end_program(state, key)
        if _process(state, key).exit_code == 0:
            state = enqueue(state, [e.ContainerFinished(*key, 0)])
    return state


def _continue(state: ClusterState, key: Key) -> ClusterState:
    """Replay a container's command up to its next program, and run programs until one takes time."""
    if (pod := _pod(state, key)) is None:
        return state
    steps, results = _process(state, key).steps(), _process(state, key).results
    try:
        call = next(steps)
        for result in results:
            call = steps.send(result)
        while len(results) < MAX_PROGRAMS:
            outcome = run_program(call, state, pod, state.containers[key])
            if outcome is None and not call.shell:
                problem = f'exec: "{call.words[0]}": executable file not found in $PATH'
                return fail_to_start(
                    state, key, f"runc create failed: unable to start container process: {problem}"
                )
            outcome = outcome or not_found(call)
            state = _print(_update(state, key, logged=call.logged), key, outcome.out, outcome.err)
            if outcome.seconds != 0 or outcome.waits_for_peers:
                return _begin_work(state, key, outcome)
            state = _print(state, key, outcome.last_words, "")
            results = *results, (outcome.status, outcome.out, outcome.err)
            state = _update(state, key, results=results)
            call = steps.send(results[-1])
        raise NotUnderstoodError(" ".join(call.words))
    except StopIteration as done:
        return _exit(state, key, done.value)
    except NotUnderstoodError as error:
        return _give_up(state, key, explain(pod, key[1], error))


def _begin_work(state: ClusterState, key: Key, outcome: Outcome) -> ClusterState:
    state = _update(state, key, current=outcome, since=None if outcome.waits_for_peers else state.now)
    gpu = outcome.gpu or state.containers[key].gpu
    if outcome.waits_for_peers:
        state, gpu = with_container(state, *key, work_started=None), gpu and replace(gpu, utilization=0)
    state = with_container(state, *key, gpu=gpu)
    if (outcome.seconds is not None or outcome.waits_for_peers) and not state.controllers:
        return _give_up(state, key, "kubedev only counts a command's time in a Cluster(controllers=True)")
    return state


def _exit(state: ClusterState, key: Key, code: int) -> ClusterState:
    """End a container. One that succeeds waits for the controllers' turn, so that the order is always the same."""
    state = with_log(_update(state, key, exit_code=code, current=None), key)
    return state if state.controllers and not code else enqueue(state, [e.ContainerFinished(*key, code)])


def _give_up(state: ClusterState, key: Key, reason: str) -> ClusterState:
    """Stop following a command. An init container then succeeds, and any other keeps running."""
    pod = _pod(state, key)
    if pod and _runs_once(pod, key[1]):
        return _exit(with_log(state, key, f"{reason}, so this init container succeeds at once."), key, 0)
    if pod and state.containers[key].log is None:
        return _log_stand_in(state, pod, key, reason)
    return with_log(state, key, f"{reason}, so this container keeps running.")


def _log_stand_in(state: ClusterState, pod: Pod, key: Key, reason: str) -> ClusterState:
    """Replace the stand-in's output if it needs a reason, or is wrong. It only gets the values that are spelled out."""
    printed = process_env(dict(state.containers[key].envs))
    variables = environment(pod, state.containers[key])[0] if printed else {}
    notes = (
        [f"{reason}, so this log isn't the program's."] if reason and not is_placeholder(pod, key[1]) else []
    )
    if not notes and printed.items() <= variables.items():
        return state
    text = "".join(f"{name}={variables[name]}\n" for name in printed if name in variables)
    last = "done" if _runs_once(pod, key[1]) else KEEPS_RUNNING
    return with_log(state, key, f"container {key[1]} of pod {pod.name}", *text.splitlines(), *notes, last)


def _print(state: ClusterState, key: Key, out: str, err: str) -> ClusterState:
    container, process = state.containers[key], _process(state, key)
    logs_out, logs_err = process.logged
    text = out if logs_out else ""
    if logs_err:
        text += err
    if text and process.open_line and container.log:
        text = container.log[-1] + text
        state = with_container(state, *key, log=container.log[:-1], log_times=container.log_times[:-1])
    if not text:
        return with_log(state, key)
    state = _update(state, key, open_line=not text.endswith("\n"))
    return with_log(state, key, *text.removesuffix("\n").split("\n"))


def _runs_once(pod: Pod, name: str) -> bool:
    return any(container.name == name and not container.restartable for container in pod.init_containers)


def _pod(state: ClusterState, key: Key) -> Pod | None:
    record = state.kubelets[state.containers[key].node].pods.get(key[0])
    return record.pod if record else None


def _process(state: ClusterState, key: Key) -> Process:
    process = state.containers[key].process
    assert process is not None
    return process


def _update(state: ClusterState, key: Key, **changes: Any) -> ClusterState:
    return with_container(state, *key, process=replace(_process(state, key), **changes))
