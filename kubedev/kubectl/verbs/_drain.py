"""`kubectl drain`. Go: `k8s.io/kubectl/pkg/drain` and `pkg/registry/core/pod/storage/eviction.go`."""

from collections import Counter
from collections.abc import Iterator, Sequence

from kubedev.api.gocompat.numbers import format_duration
from kubedev.api.objects import Pod
from kubedev.api.types.cluster_objects import PodDisruptionBudget
from kubedev.kubectl.client import Client
from kubedev.kubectl.command_line import Arguments
from kubedev.kubectl.errors import KubectlError
from kubedev.kubectl.objects._budgets import budget_status, covers, is_healthy
from kubedev.kubectl.objects.values import Json, dig
from kubedev.kubectl.resources import BY_KIND
from kubedev.kubectl.selection import select
from kubedev.kubectl.verbs._wait import GAVE_UP, LONGEST_WAIT, read_timeout, watch
from kubedev.kubectl.verbs.delete import delete_objects
from kubedev.kubectl.verbs.edit import cordon

REFUSALS = {
    "ignore-daemonsets": "DaemonSet-managed Pods (use --ignore-daemonsets to ignore)",
    "delete-emptydir-data": "Pods with local storage (use --delete-emptydir-data to override)",
    "force": "cannot delete Pods that declare no controller (use --force to override)",
}
"""The pods that stop a drain, by the flag that overrides the refusal. kubectl does say "cannot delete" twice."""
WARNINGS = {
    "ignore-daemonsets": "ignoring DaemonSet-managed Pods",
    "force": "deleting Pods that declare no controller",
}
OVER_BUDGET = "Cannot evict pod as it would violate the pod's disruption budget."
SEVERAL_BUDGETS = (
    "This pod has more than one PodDisruptionBudget, which the eviction subresource does not support."
)
STATIC_BUDGETS = (
    "This cluster has no controllers, so a budget allows only the status.disruptionsAllowed in its manifest. "
    "Use Cluster(controllers=True), or drain with --disable-eviction."
)


def drain(client: Client, arguments: Arguments, _stdin: str) -> str:
    """Cordon nodes and evict their pods."""
    if not arguments.words and not arguments.value("selector"):
        raise KubectlError("error: USAGE: drain NODE [flags]")
    job = Drain(client, arguments)
    job.lines += cordon(client, arguments, "").splitlines()
    words = [word if "/" in word else f"node/{word}" for word in arguments.words] or ["nodes"]
    failed, problems = [], []
    for item in select(client, arguments, words).items:
        name = item["metadata"]["name"]
        if found := job.drain_node(name):
            summary = found[0] if len(found) == 1 else f"[{', '.join(found)}]"
            job.lines.append(
                f'error: unable to drain node "{name}" due to error: {summary}, continuing command...'
            )
            failed.append(f" {name}")
            problems += found
        else:
            job.lines.append(f"node/{name} drained")
    output = "".join(f"{line}\n" for line in job.lines)
    if failed:
        message = "\n".join(["There are pending nodes to be drained:", *failed, *problems])
        raise KubectlError(message, *dict.fromkeys(job.hints), output=output)
    return output


class Drain:
    """One run of the command. It collects the lines to print in `lines`, and advice for a failure in `hints`."""

    def __init__(self, client: Client, arguments: Arguments) -> None:
        self.cluster, self.arguments = client.cluster, arguments
        self.timeout, self.grace = read_timeout(arguments), arguments.integer("grace-period", -1)
        self.evicts = not arguments.is_on("disable-eviction")
        self.lines: list[str] = []
        self.hints: list[str] = []
        self.evictions: Counter[tuple[str, str]] = Counter()
        self._pods_on(client, "")  # Check --pod-selector before anything changes.

    def _pods_on(self, client: Client, node: str) -> list[Json]:
        flags = {
            "all-namespaces": ["true"],
            "field-selector": [f"spec.nodeName={node}"],
            "selector": [self.arguments.value("pod-selector")],
        }
        return select(client, Arguments(flags=flags), ["pods"]).items

    def drain_node(self, node: str) -> list[str]:
        """Remove a node's pods, and return the errors."""
        client = Client(self.cluster)
        refused: dict[str, list[str]] = {}
        warned: dict[str, list[str]] = {}
        pods = []
        for item in self._pods_on(client, node):
            name, needed = "{namespace}/{name}".format_map(item["metadata"]), list(_flags_needed(item))
            if missing := [flag for flag in needed if not self.arguments.is_on(flag)]:
                refused.setdefault(REFUSALS[missing[0]], []).append(name)
            elif needed and needed[-1] in WARNINGS:
                warned.setdefault(WARNINGS[needed[-1]], []).append(name)
            if "ignore-daemonsets" not in needed:
                pods.append(client.state.store.pods[item["metadata"]["uid"]])
        if refused:
            return [f"cannot delete {reason}: {', '.join(names)}" for reason, names in refused.items()]
        if warned:
            self.lines.append(
                "Warning: " + "; ".join(f"{key}: {', '.join(names)}" for key, names in warned.items())
            )
        if self.evicts:
            self.lines += [f"evicting pod {pod.namespace}/{pod.name}" for pod in pods]
        problems = self._remove(pods)
        if problems:
            summary = problems[0] if len(problems) == 1 else f"[{', '.join(problems)}]"
            self.lines.append(f'There are pending pods in node "{node}" when an error occurred: {summary}')
            left = self._pods_on(Client(self.cluster), node)
            self.lines += [
                f"pod/{pod['metadata']['name']}"
                for pod in left
                if "ignore-daemonsets" not in _flags_needed(pod)
            ]
        return problems

    def _remove(self, pods: Sequence[Pod]) -> list[str]:
        """Evict pods as their budgets allow, and advance the clock until they are gone. Return the errors."""
        remaining, errors = {pod.uid: pod for pod in pods}, {}
        for _ in watch(Client(self.cluster), self.timeout if self.timeout > 0 else LONGEST_WAIT):
            count = None
            while count != len(remaining):  # Replacing one pod can make room in the budget for the next.
                count = len(remaining)
                for uid, pod in list(remaining.items()):
                    errors[uid] = self._try_to_remove(pod)
                    if not errors[uid] or errors[uid].endswith(SEVERAL_BUDGETS):
                        del remaining[uid]
            if not remaining:
                break
        else:
            self.hints.append("" if self.timeout > 0 else GAVE_UP)
        return list(filter(None, errors.values()))

    def _try_to_remove(self, pod: Pod) -> str:
        """Evict a pod if that is allowed. Return "" once it is gone, or else the error to report if time runs out."""
        client, subject = Client(self.cluster), f'error when evicting pods/"{pod.name}" -n "{pod.namespace}"'
        live = client.state.store.pods.get(pod.uid)
        if live is not None and live.deletion_timestamp is None:
            refusal = self._check_budgets(client, live) if self.evicts else ""
            if refusal == SEVERAL_BUDGETS:
                return f"{subject}: {refusal}"
            if refusal:
                if (line := f"{subject} (will retry after 5s): {refusal}") not in self.lines:
                    self.lines.append(line)
                self.hints.append(STATIC_BUDGETS if client.state.controllers is None else "")
                limit = format_duration(int((self.timeout if self.timeout > 0 else LONGEST_WAIT) * 1e9))
                return f"{subject}: global timeout reached: {limit}"
            warnings = delete_objects(client, [live], None if self.grace < 0 else self.grace)
            self.lines += [line for text in warnings if (line := f"Warning: {text}") not in self.lines]
        if pod.uid in Client(self.cluster).state.store.pods:
            return (
                f'error when waiting for pod "{pod.name}" in namespace "{pod.namespace}" to terminate: '
                "context deadline exceeded"
            )
        self.lines.append(f"pod/{pod.name} {'evicted' if self.evicts else 'deleted'}")
        return ""

    def _check_budgets(self, client: Client, pod: Pod) -> str:
        """Return the API server's reason for refusing to evict a pod, or count the eviction and return ""."""
        budgets = [
            budget
            for budget in client.objects(BY_KIND["PodDisruptionBudget"])
            if isinstance(budget, PodDisruptionBudget) and covers(budget, pod)
        ]
        if pod.phase != "Running" or not budgets:
            return ""
        if len(budgets) > 1:
            return SEVERAL_BUDGETS
        budget, status = budgets[0], budget_status(budgets[0], client.state)
        if not is_healthy(pod) and (
            dig(budget.manifest, "spec.unhealthyPodEvictionPolicy") == "AlwaysAllow"
            or status.get("currentHealthy", 0) >= status.get("desiredHealthy", 0) > 0
        ):
            return ""
        if status["disruptionsAllowed"] <= (
            self.evictions[budget.namespace, budget.name] if client.state.controllers is None else 0
        ):
            return OVER_BUDGET
        self.evictions[budget.namespace, budget.name] += 1
        return ""


def _flags_needed(pod: Json) -> Iterator[str]:
    """Yield the flags without which this pod stops the drain."""
    if pod["status"]["phase"] in ("Succeeded", "Failed"):
        return
    owners = [owner["kind"] for owner in dig(pod, "metadata.ownerReferences", ()) if owner.get("controller")]
    if "DaemonSet" in owners:
        yield "ignore-daemonsets"
        return
    if any("emptyDir" in volume for volume in dig(pod, "spec.volumes", ())):
        yield "delete-emptydir-data"
    if not owners:
        yield "force"
