"""Choose the pods whose logs `kubectl logs` prints: one by name, one of a workload, or all that match a selector."""

from dataclasses import replace

from kubedev.api.objects import Pod
from kubedev.api.types.cluster_objects import Workload
from kubedev.kubectl.client import Client
from kubedev.kubectl.command_line import Arguments
from kubedev.kubectl.errors import KubectlError
from kubedev.kubectl.objects._budgets import is_healthy
from kubedev.kubectl.objects.workloads import owned_pods
from kubedev.kubectl.resources import BY_KIND, find_resource
from kubedev.kubectl.selection import select
from kubedev.kubectl.verbs import containers

NOT_FOLLOWING = "Warning: This is the log so far, because kubedev's clock stands still between commands.\n"


def logs(client: Client, arguments: Arguments, stdin: str) -> str:
    """Print the logs of the pods that a command names."""
    output, flags, words = (
        NOT_FOLLOWING if arguments.is_on("follow") else "",
        arguments.flags,
        arguments.words,
    )
    if arguments.value("selector"):
        if words:
            raise KubectlError("error: only a selector (-l) or a POD name is allowed")
        pods = [client.from_json(item) for item in select(client, arguments, ["pods"]).items]
        flags = {"tail": ["10"], **flags}
        if not pods:
            return f"No resources found in {arguments.namespace} namespace.\n"
    else:
        pods = [*_named_pods(client, arguments)]
        if not pods:
            return containers.logs(client, arguments, stdin)  # It reports what is wrong with the name.
        if len(pods) > 1 and not arguments.is_on("all-pods"):
            output += f"Found {len(pods)} pods, using pod/{pods[0].name}\n"
            pods = pods[:1]
    for pod in pods:
        assert isinstance(pod, Pod)
        output += _guess_warning(client, pod)
        try:
            output += _log(client, replace(arguments, words=[pod.name, *words[1:]], flags=flags), pod)
        except KubectlError as error:
            raise KubectlError(error.message, *error.hints, output=output + error.output) from None
    return output


def _guess_warning(client: Client, pod: Pod) -> str:
    """Return a warning if what one of a pod's commands has logged about GPUs is a guess."""
    for spec in (*pod.init_containers, *pod.containers):
        container = client.state.containers.get((pod.uid, spec.name))
        if container and container.process:
            text = " ".join(container.process.words)
            if warning := containers.guess_warning(client.state, pod, container, text):
                return warning
    return ""


def _named_pods(client: Client, arguments: Arguments) -> list[Pod]:
    """Return the pod that `POD` names, or the pods of `TYPE/NAME` with the most useful one first."""
    type_name, _, name = "".join(arguments.words[:1]).rpartition("/")
    found = client.find(find_resource(type_name) if type_name else BY_KIND["Pod"], arguments.namespace, name)
    if isinstance(found, Workload):
        pods = owned_pods(found, client.state)
        return sorted(pods, key=lambda pod: (not pod.node_name, pod.phase != "Running", not is_healthy(pod)))
    return [found] if isinstance(found, Pod) else []


def _log(client: Client, arguments: Arguments, pod: Pod) -> str:
    """Return one pod's log. With `--prefix`, each line starts with the names of the pod and the container."""
    text = containers.logs(client, arguments, "")
    if not arguments.is_on("prefix") and not arguments.is_on("all-pods"):
        return text
    names = [
        arguments.value("container") or "".join(arguments.words[1:]) or containers.default_container(pod)[0]
    ]
    if arguments.is_on("all-containers"):
        names = [container.name for container in (*pod.init_containers, *pod.containers)]
    output = ""
    for name in names:
        one = Arguments([pod.name], {**arguments.flags, "container": [name], "all-containers": ["false"]})
        output += "".join(
            f"[pod/{pod.name}/{name}] {line}\n" for line in containers.logs(client, one, "").splitlines()
        )
    return output
