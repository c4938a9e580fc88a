"""Read a container's command from its pod, and predict how it will end."""

from contextlib import suppress

from kubedev.api.field_reader import FieldError
from kubedev.api.objects import Pod
from kubedev.cluster import _revisions
from kubedev.cluster._container_config import command_of, container_spec, expand
from kubedev.cluster._nvidia.cuda import VECTOR_ADD, VECTOR_ADD_IMAGE
from kubedev.cluster._programs.device_files import device_files
from kubedev.cluster._programs.environment import environment, with_defaults
from kubedev.cluster._programs.outcome import Outcome, Process
from kubedev.cluster._programs.programs import run_program
from kubedev.cluster._programs.shell import SHELLS, NotUnderstoodError
from kubedev.cluster.state import ClusterState, ContainerState

NO_IMAGES = "kubedev doesn't run images"
MAX_PROGRAMS = 500
"""The most programs that kubedev follows in one run of a container."""


def words_of(pod: Pod, name: str) -> tuple[str, ...]:
    """Return a container's command line. It's empty if that depends on an image that kubedev doesn't know.

    `args` alone count as a command line, because the entrypoint of a CUDA image runs them.
    """
    spec, words = container_spec(pod, name), command_of(pod, name)
    if spec.values.get("command"):
        return words
    if VECTOR_ADD_IMAGE.search(spec.text("image")):
        return (VECTOR_ADD,)
    return () if words and (words[0].startswith("-") or " " in words[0]) else words


def new_process(state: ClusterState, pod: Pod, container: ContainerState) -> Process:
    """Return the process of a container that starts."""
    name, (variables, unknown) = container.name, environment(pod, container)
    words, folders, devices = tuple(expand(word, variables) for word in words_of(pod, name)), [], []
    with suppress(FieldError):
        mounts = container_spec(pod, name).children("volumeMounts")
        folders = [mount.text("mountPath").rstrip("/") for mount in mounts if not mount.boolean("readOnly")]
        if not container_spec(pod, name).child("securityContext").boolean("readOnlyRootFilesystem"):
            folders.append("/tmp")
        devices = device_files(state, pod, container) if state._revision >= _revisions.CONTAINER_FILES else []
    return Process(
        words, with_defaults(pod, variables), tuple(unknown), tuple(folders), devices=tuple(devices)
    )


def predict_seconds(process: Process, state: ClusterState, pod: Pod, name: str) -> float | None:
    """Return how long a command runs if its GPUs work, or None if it never ends. Raises NotUnderstoodError."""
    steps, seconds = process.steps(), 0.0
    try:
        call = next(steps)
        for _ in range(MAX_PROGRAMS):
            outcome = run_program(call, state, pod, ContainerState(pod.uid, name, "")) or Outcome(127)
            if outcome.seconds is None:
                return None
            seconds += outcome.seconds
            call = steps.send((outcome.status, outcome.out, outcome.err))
    except StopIteration:
        return seconds
    raise NotUnderstoodError(" ".join(call.words))


def explain(pod: Pod, name: str, error: NotUnderstoodError) -> str:
    """Return the start of a sentence that says what kubedev doesn't understand in a container."""
    is_script = words_of(pod, name)[0].rpartition("/")[2] in SHELLS
    if not container_spec(pod, name).values.get("command") and not is_script:
        return NO_IMAGES  # These are the arguments of the image's own program.
    text = " ".join(str(error).split())
    return f'kubedev doesn\'t simulate the command "{text if len(text) <= 40 else text[:37] + "..."}"'
