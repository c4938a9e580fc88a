"""Tell the user in advance when a pod's program won't do here what it would do on a real cluster."""

from collections.abc import Iterator

from kubedev.api._images import has_no_program
from kubedev.api.objects import Container, Pod
from kubedev.cluster._container_config import command_of, container_spec, is_placeholder
from kubedev.cluster._nvidia import config_manager
from kubedev.cluster._nvidia.runtime import is_plugin_image
from kubedev.cluster._programs.command import (
    NO_IMAGES,
    explain,
    new_process,
    predict_seconds,
    words_of,
)
from kubedev.cluster._programs.shell import SHELLS, NotUnderstoodError
from kubedev.cluster.state import ClusterState, ContainerState


def program_notes(pod: Pod, state: ClusterState) -> Iterator[str]:
    """Yield at most one note about a pod's init containers, and a few about its other containers."""
    for containers in (tuple(c for c in pod.init_containers if not c.restartable), pod.containers):
        notes = [note for container in containers if (note := _note(pod, container, state))]
        yield from notes[:1]
    always_restarted = [container for container in pod.init_containers if container.restartable]
    if pod.restart_policy == "Always":
        always_restarted += pod.containers
    for container in always_restarted:
        if _only_starts_a_prompt(pod, container):
            yield (
                f'Container "{container.name}" has no program to run, so on a real cluster it would exit at once and '
                "go into CrashLoopBackOff. kubedev keeps it running. Give it a command, such as [sleep, infinity]."
            )


def _only_starts_a_prompt(pod: Pod, container: Container) -> bool:
    """Return whether a container starts a shell or another interpreter that has no input to read."""
    words, spec = command_of(pod, container.name), container_spec(pod, container.name)
    if spec.boolean("stdin") or spec.boolean("tty") or is_placeholder(pod, container.name):
        return False
    if not words:
        return has_no_program(container.image)
    return len(words) == 1 and words[0].rpartition("/")[2] in (*SHELLS, "python", "python3")


def _note(pod: Pod, container: Container, state: ClusterState) -> str:
    name, is_init = container.name, container in pod.init_containers
    if config_manager.runs_in(pod, name):
        return "" if is_init else config_manager.NO_RELOAD
    should_end = is_init or pod.restart_policy != "Always"
    if is_init:
        result = f'init container "{name}" succeeds at once'
    else:
        result = f'container "{name}" will keep running, and keep what it has requested'
    if not words_of(pod, name):
        is_made_up = is_placeholder(pod, name) or is_plugin_image(container.image)
        return f"{NO_IMAGES}, so {result}." if should_end and not is_made_up else ""
    # These only get their values when the pod is created.
    envs = ("JOB_COMPLETION_INDEX", "0"), ("NVIDIA_VISIBLE_DEVICES", "all"), *container.envs
    try:
        process = new_process(state, pod, ContainerState(pod.uid, name, "", envs))
        seconds = predict_seconds(process, state, pod, name)
    except NotUnderstoodError as error:
        return f"{explain(pod, name, error)}, so {result}." if should_end else ""
    if (
        state.controllers
        or seconds is None
        or (seconds and not should_end)
        or (not seconds and state.gpu_nodes)
    ):
        return ""
    needed = "controllers=True" if seconds else "gpus=4, controllers=True"
    return f"This command only ends in a Cluster({needed}). Here, {result}."
