"""Run one more command in a running container, as `kubectl exec` does. It takes no time and changes nothing."""

from collections.abc import Sequence

from kubedev.api.immutable import replace
from kubedev.api.objects import Pod
from kubedev.cluster import _revisions
from kubedev.cluster._nvidia.cuda import VECTOR_ADD
from kubedev.cluster._programs.command import MAX_PROGRAMS, new_process
from kubedev.cluster._programs.outcome import Outcome
from kubedev.cluster._programs.programs import not_found, run_program
from kubedev.cluster._programs.shell import Call, NotUnderstoodError
from kubedev.cluster.state import ClusterState, ContainerState


def run_now(
    words: Sequence[str], state: ClusterState, pod: Pod, container: ContainerState
) -> tuple[int | None, list[tuple[Call, Outcome]]]:
    """Return a command's exit code, and what each of its programs did. Raises NotUnderstoodError.

    The exit code is None if the container doesn't have the command's program.
    """
    # This command isn't a part of the recorded run, so it has every program even if that run is old.
    state = replace(state, _revision=_revisions.CURRENT)
    steps, done = replace(new_process(state, pod, container), words=tuple(words)).steps(), []
    try:
        call = next(steps)
        for _ in range(MAX_PROGRAMS):
            outcome = run_program(call, state, pod, container)
            if outcome is None and not call.shell:
                return None, []
            outcome = outcome or not_found(call)
            needs_gpus = call.program in ("nvidia-smi", VECTOR_ADD)
            if outcome.seconds != 0 or outcome.waits_for_peers or (needs_gpus and not state.gpu_nodes):
                break
            done.append((call, outcome))
            call = steps.send((outcome.status, outcome.out, outcome.err))
    except StopIteration as stop:
        return stop.value, done
    raise NotUnderstoodError(" ".join(call.words))
