"""The commands that look inside a container: `logs` and `exec`.

Most of the error messages are copied from Kubernetes, so don't reword them.
"""

import re
import shlex
from collections.abc import Iterator
from contextlib import suppress
from itertools import chain, repeat
from math import ceil

from kubedev.api.objects import Pod
from kubedev.api.types.cluster_objects import Workload
from kubedev.cluster._nvidia import smi
from kubedev.cluster._nvidia.queries import guess_about_image
from kubedev.cluster._nvidia.runtime import VARIABLE
from kubedev.cluster._programs.device_files import has_nodes_files
from kubedev.cluster._programs.environment import environment
from kubedev.cluster._programs.files import CGROUP_FILES, CGROUP_ROOT
from kubedev.cluster._programs.one_off import run_now
from kubedev.cluster._programs.outcome import Outcome
from kubedev.cluster._programs.shell import Call, NotUnderstoodError
from kubedev.cluster.state import ClusterState, ContainerState
from kubedev.kubectl.client import Client, not_found_message
from kubedev.kubectl.command_line import Arguments
from kubedev.kubectl.errors import KubectlError
from kubedev.kubectl.objects.values import dig, parse_timestamp, timestamp
from kubedev.kubectl.objects.workloads import owned_pods
from kubedev.kubectl.resources import BY_KIND, find_resource
from kubedev.kubectl.verbs._wait import read_timeout

__all__ = ["execute", "logs"]

DEFAULT_CONTAINER = "kubectl.kubernetes.io/default-container"
BAD_REQUEST = "Error from server (BadRequest):"
RFC_3339 = re.compile(r"\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d(\.\d+)?(Z|[+-]\d\d:\d\d)")
ABOUT_GPUS = re.compile("nvidia|gpu-workload|vectorAdd|ls .{0,20}/dev", re.IGNORECASE)
EXEC_USAGE = (
    "The simulated containers have no image. They know env, printenv, echo, hostname, date, sh -c 'SIMPLE SCRIPT', "
    f"ls for /dev and the kubelet's device plugin folder, and cat {CGROUP_ROOT}FILE, where FILE is one of "
    f"{', '.join(CGROUP_FILES)}. A cluster that was created with Cluster(gpus=N) also has nvidia-smi, and cat for a "
    "file from a ConfigMap. You can add | grep TEXT at the end, outside any quotes."
)


def logs(client: Client, arguments: Arguments, _stdin: str) -> str:
    """Return a container's log."""
    if not 1 <= len(arguments.words) <= 2:
        raise KubectlError(
            "error: expected 'logs [-f] [-p] (POD | TYPE/NAME) [-c CONTAINER]'.\n"
            "POD or TYPE/NAME is a required argument for the logs command"
        )
    if len(arguments.words) == 2 and arguments.value("container"):
        raise KubectlError("error: only one of -c or an inline [CONTAINER] arg is allowed")
    requested_container = arguments.value("container") or "".join(arguments.words[1:])
    tail = arguments.integer("tail", -1)
    if tail < -1:
        raise KubectlError("error: --tail must be greater than or equal to -1")
    since = _start_of_log(client, arguments)
    try:
        pod = _find_pod(client, arguments)
    except LookupError as error:
        problem = f'{str(error.args[0]).replace("Error", "error", 1)} in namespace "{arguments.namespace}"'
        raise KubectlError(f"error: {problem}") from None
    names = [container.name for container in (*pod.init_containers, *pod.containers)]
    notice = ""
    if not arguments.is_on("all-containers"):
        name, notice = (requested_container, "") if requested_container else default_container(pod)
        if name not in names:
            raise KubectlError(f"error: container {name} is not valid for pod {pod.name}")
        names = [name]
    elif requested_container:
        raise KubectlError(
            f"error: --all-containers=true should not be specified with container name {requested_container}"
        )
    if not pod.node_name:  # for an unscheduled pod, the API server returns an empty log
        return notice
    _check_reachable(client, pod)
    output = notice
    for name in names:
        lines = _container_log(client, pod, name, arguments.is_on("previous"))
        for time, line in lines if tail < 0 else lines[max(len(lines) - tail, 0) :]:
            if time >= since:
                output += (
                    f"{_precise_timestamp(time)} {line}\n" if arguments.is_on("timestamps") else f"{line}\n"
                )
    return output


def _start_of_log(client: Client, arguments: Arguments) -> float:
    """Return the time of the oldest line that `--since` or `--since-time` allows."""
    seconds, stamp = read_timeout(arguments, flag="since"), arguments.value("since-time")
    if seconds and stamp:
        raise KubectlError("error: at most one of `sinceTime` or `sinceSeconds` may be specified")
    if seconds < 0:
        raise KubectlError("error: --since must be greater than 0")
    if not stamp:
        return client.state.now - ceil(seconds) if seconds else 0
    with suppress(ValueError):
        if RFC_3339.fullmatch(stamp):
            return parse_timestamp(stamp)
    raise KubectlError(f'error: cannot parse "{stamp}" as a time', "Write it like 2025-01-01T00:05:00Z.")


def _precise_timestamp(time: float) -> str:
    return f"{str(timestamp(time // 1)).removesuffix('Z')}.{int(time % 1 * 1e6):06}000Z"


def _container_log(client: Client, pod: Pod, name: str, previous: bool) -> list[tuple[float, str]]:
    """Return a container's lines with their times. Go: `pkg/kubelet/kubelet_pods.go: validateContainerLogStatus`."""
    status = client.to_json(pod)["status"]
    statuses = (*status.get("initContainerStatuses", ()), *status.get("containerStatuses", ()))
    container = next((entry for entry in statuses if entry["name"] == name), None)
    subject = f'container "{name}" in pod "{pod.name}"'
    if container is None:
        raise KubectlError(f"{BAD_REQUEST} {subject} is not available")
    runs = client.recording.runs.get((pod.uid, name), ())
    finished = [run for run in runs if run.finished is not None]
    waiting = dig(container, "state.waiting.reason")
    if previous and not container["lastState"]:
        raise KubectlError(f"{BAD_REQUEST} previous terminated {subject} not found")
    if waiting and not container["lastState"]:
        raise KubectlError(f"{BAD_REQUEST} {subject} is waiting to start: {waiting}")
    if previous or waiting:
        run = finished[0 if "terminated" in container["state"] else -1]
        lines, times, started = run.output, run.times, run.started
    else:
        current = client.state.containers[pod.uid, name]
        lines, times, started = current.log_lines, current.log_times, runs[-1].started if runs else 0.0
    return list(zip(chain(times, repeat(started)), lines, strict=False))


def execute(client: Client, arguments: Arguments, _stdin: str) -> str:
    """Run `kubectl exec`. It knows the same programs as a container's own command, except those that take time."""
    if not arguments.words:
        raise KubectlError("error: pod, type/name or --filename must be specified")
    if len(arguments.words) > 1:
        raise KubectlError(
            "error: exec [POD] [COMMAND] is not supported anymore. Use exec [POD] -- [COMMAND] instead"
        )
    if not arguments.command:
        raise KubectlError("error: you must specify at least one command for the container")
    try:
        pod = _find_pod(client, arguments)
    except LookupError as error:
        raise KubectlError(error.args[0]) from None
    if pod.phase in ("Succeeded", "Failed"):
        raise KubectlError(
            f"error: cannot exec into a container in a completed pod; current phase is {pod.phase}"
        )
    name, notice = (
        (arguments.value("container"), "") if arguments.value("container") else default_container(pod)
    )
    if name not in [container.name for container in (*pod.init_containers, *pod.containers)]:
        raise KubectlError(f"{BAD_REQUEST} container {name} is not valid for pod {pod.name}")
    if not pod.node_name:
        raise KubectlError(f"{BAD_REQUEST} pod {pod.name} does not have a host assigned", output=notice)
    _check_reachable(client, pod)
    process = client.state.containers.get((pod.uid, name))
    if process is None or process.phase != "running":
        problem = f'unable to upgrade connection: container not found ("{name}")'
        raise KubectlError(f"error: Internal error occurred: {problem}", output=notice)
    record = client.state.kubelets[pod.node_name].pods.get(pod.uid)  # It has the pod as it was at the start.
    return _run(arguments.command, client.state, record.pod if record else pod, process, notice)


def _run(words: list[str], state: ClusterState, pod: Pod, container: ContainerState, notice: str) -> str:
    """Return the output of a command in a container, or raise KubectlError if it fails."""
    try:
        code, done = run_now(words, state, pod, container)
    except NotUnderstoodError as error:
        hint = _usage_hint(str(error), state, pod, container)
        raise KubectlError(f"error: kubedev's kubectl exec can't run {error}", hint) from None
    out = "".join(outcome.out for call, outcome in done if call.logged[0])
    err = "".join(outcome.err for call, outcome in done if call.logged[1])
    output = notice + "".join(f"Warning: {text}\n" for text in _doubts(done, pod, container))
    output += guess_warning(state, pod, container, " ".join([*words, out]))
    if code is None:
        raise KubectlError(
            "error: Internal error occurred: error executing command in container: failed to exec in container: "
            "OCI runtime exec failed: exec failed: unable to start container process: "
            f'exec: "{words[0]}": executable file not found in $PATH: unknown',
            output=output,
        )
    if code:
        hint = _failure_hint(done[-1][0]) if done and done[-1][1].status else ""
        raise KubectlError(f"{err}command terminated with exit code {code}", hint, output=output + out)
    for call, outcome in done:
        logs_out, logs_err = call.logged
        if logs_out:
            output += outcome.out
        if logs_err:
            output += outcome.err
    return output


def _usage_hint(command: str, state: ClusterState, pod: Pod, container: ContainerState) -> str:
    """Say what to run in place of a command that isn't simulated."""
    if state.gpu_nodes:
        return smi.USAGE if re.match(r"\S*nvidia-smi [^|]*$", command) else EXEC_USAGE
    if not re.match(r"\S*nvidia-smi\b", command):
        return EXEC_USAGE
    program = f"printenv {VARIABLE}" if VARIABLE in environment(pod, container)[0] else "env"
    return (
        "This cluster has no nvidia-smi, because it simulates only device IDs and not NVIDIA's driver. To see what "
        f"the container was given, run: kubectl -n {pod.namespace} exec {pod.name} -c {container.name} -- {program}"
    )


def _doubts(done: list[tuple[Call, Outcome]], pod: Pod, container: ContainerState) -> Iterator[str]:
    """Yield what kubedev has left out of the programs' output."""
    calls, unknown = [call for call, _ in done], environment(pod, container)[1]
    if unknown and any(call.program in ("env", "printenv") for call in calls):
        yield f"kubedev doesn't simulate the source of these variables: {', '.join(unknown)}"
    lists_devices = any(call.program == "ls" and " /dev" in " ".join(call.words) for call in calls)
    if lists_devices and has_nodes_files(pod, container.name):
        yield "This container also has the node's other device files, which kubedev leaves out."


def _failure_hint(call: Call) -> str:
    if call.program == "printenv":
        unset = ", ".join(name for name in call.words[1:] if name not in call.env)
        return f"The container's environment doesn't have {unset}."
    if call.program == "ls" and not call.shell and "*" in call.words[-1]:
        return f"Only a shell expands a *, so write -- sh -c {shlex.quote(' '.join(call.words))}"
    return ""


def guess_warning(state: ClusterState, pod: Pod, container: ContainerState, text: str) -> str:
    """Return a warning if the GPUs that a container sees are a guess, and a command or its output is about them."""
    guess = guess_about_image(state, pod, container) if ABOUT_GPUS.search(text) else ""
    return guess and f"Warning: {guess}\n"


def _find_pod(client: Client, arguments: Arguments) -> Pod:
    """Find the pod that `POD` or `TYPE/NAME` refers to. Raises LookupError with the API server's message."""
    type_name, _, name = arguments.words[0].rpartition("/")
    resource = find_resource(type_name) if type_name else BY_KIND["Pod"]
    found = client.find(resource, arguments.namespace, name)
    if found is None:
        raise LookupError(not_found_message(resource, name))
    if isinstance(found, Workload):
        pods = sorted(owned_pods(found, client.state), key=lambda pod: pod.phase != "Running")
        if not pods:
            raise KubectlError(f"error: {resource.singular_name}/{name} has no pods")
        return pods[0]
    if not isinstance(found, Pod):
        raise KubectlError(f"error: {resource.singular_name}/{name} has no containers", "Name a pod instead.")
    return found


def default_container(pod: Pod) -> tuple[str, str]:
    """Return the container to use if `-c` isn't given, and kubectl's "Defaulted container" notice.

    The notice is empty if the pod has only one container, or if an annotation names the default.
    """
    names = [container.name for container in pod.containers]
    init_names = [container.name for container in pod.init_containers]
    if pod.annotations.get(DEFAULT_CONTAINER) in (*names, *init_names):
        return pod.annotations[DEFAULT_CONTAINER], ""
    choices = [*names, *(f"{name} (init)" for name in init_names)]
    return names[0], f'Defaulted container "{names[0]}" out of: {", ".join(choices)}\n' if len(
        choices
    ) > 1 else ""


def _check_reachable(client: Client, pod: Pod) -> None:
    """Raise KubectlError if the pod's node is gone, or if its kubelet is cut off from the API server."""
    if pod.node_name not in client.state.store.nodes:
        raise KubectlError(not_found_message(BY_KIND["Node"], pod.node_name))
    if pod.node_name in client.state.silent:
        raise KubectlError(
            "Error from server: error dialing backend: i/o timeout",
            f"The API server can't reach the kubelet on {pod.node_name}.",
        )
