"""Answer `kubedev why job/NAME` and the like: find a workload's waiting pods, and say why it lacks pods."""

import re
from collections.abc import Iterator, Mapping
from typing import Any, NamedTuple

from kubedev.api.defaults import default_pod
from kubedev.api.field_reader import Fields
from kubedev.api.objects import Pod
from kubedev.scheduler.event_handlers import FINISHED_PHASES
from kubedev.tools.dump.dump import Dump, was_rejected
from kubedev.tools.dump.kinds import KINDS, Kind
from kubedev.tools.dump.missing_kinds import Inventory, reported_pods
from kubedev.tools.dump.scheduler_view import LoadedCluster
from kubedev.tools.dump.select_pods import SelectedPod, all_waiting
from kubedev.tools.dump.sources import DumpError
from kubedev.tools.why._plugins.daemon_sets import describe_excluded_nodes
from kubedev.tools.why._quotas import describe_exceeded_quotas
from kubedev.tools.why._workload_pods import describe_pods, find_trouble
from kubedev.tools.why.unmodeled_input import KUEUE_LABEL
from kubedev.tools.why.wording import abbreviate, format_count

WORKLOAD_KINDS: Mapping[str, Kind] = {
    "Deployment": Kind("deployments", "apps", "deploy", namespaced=True),
    "Job": Kind("jobs", "batch", namespaced=True),
    "CronJob": Kind("cronjobs", "batch", "cj", namespaced=True),
    "JobSet": Kind("jobsets", "jobset.x-k8s.io", namespaced=True),
    **{name: KINDS[name] for name in ("DaemonSet", "ReplicaSet", "StatefulSet", "ReplicationController")},
}
POD_PREFIXES = ("pod", "pods", "po")
MAX_OWNER_DEPTH = 4
ENDINGS = {
    **dict.fromkeys(("Complete", "Completed", "SuccessCriteriaMet"), "completed"),
    **dict.fromkeys(("Failed", "FailureTarget"), "failed"),
}
"""The conditions after which a workload creates no more pods."""
Key = tuple[str, str, str]
"""An object's kind, namespace and name."""


class SelectedWorkload(NamedTuple):
    """A workload's waiting pods, the `workload` field of the report, and any doubts about the two."""

    pods: list[SelectedPod]
    summary: dict[str, Any]
    doubts: list[str]

    def add_to(self, report: dict[str, Any]) -> None:
        """Add the summary and the doubts to the report about the pods."""
        report["workload"] = self.summary
        report["uncertain"] += (doubt for doubt in self.doubts if doubt not in report["uncertain"])
        report["certain"] = not report["uncertain"]


def kind_named(word: str) -> str:
    """Return the kind that kubectl means by a word such as `deploy` or `jobs.batch`, or "" if it isn't a workload."""
    word = word.lower().partition(".")[0]
    names = ((name, (name.lower(), kind.plural, kind.short_name)) for name, kind in WORKLOAD_KINDS.items())
    return next((name for name, words in names if word in words), "")


def kinds_to_fetch(name: str) -> dict[str, Kind]:
    """Return the additional kinds that --live needs for an argument such as `job/train`."""
    kind = kind_named(name.partition("/")[0]) if "/" in name else ""
    wanted = (kind, "Job") if kind in ("CronJob", "JobSet") else (kind,)
    return {one: WORKLOAD_KINDS[one] for one in wanted if one and one not in KINDS}


def select_workload(
    cluster: LoadedCluster, argument: str, namespace: str, prefer_pod: bool = True
) -> SelectedWorkload | None:
    """Look up `TYPE/NAME`. Return None if the argument means a pod instead. Raises DumpError.

    With `prefer_pod`, an existing pod with this `NAMESPACE/NAME` wins.
    """
    dump = cluster.dump
    word, slash, name = argument.partition("/")
    if not slash or word.lower() in POD_PREFIXES or (prefer_pod and argument in dump.pods):
        return None
    kind, custom = kind_named(word), word.lower().partition(".")[0]
    members: dict[Key, list[Pod]] = {key: [] for key in dump.documents if key[0] != "ResourceQuota"}
    owners: dict[object, list[Key]] = {}
    for pod in dump.pods.values():
        if (siblings := (pod.namespace, pod.owner_references)) not in owners:
            owners[siblings] = list(dict.fromkeys(_owners_of(dump, pod)))
        for owner in owners[siblings]:
            members.setdefault(owner, []).append(pod)
    for child in [key for key in dump.documents if key[2].startswith(f"{name}-")]:
        for owner in _owners_in(dump, child):  # a ReplicaSet reveals its Deployment, even without pods
            members.setdefault(owner, [])
    same_kind = [key for key in members if key[0] == kind or custom in (key[0].lower(), f"{key[0].lower()}s")]
    if not kind and not same_kind:
        return None
    found = [key for key in same_kind if key[2] == name and namespace in ("", key[1])]
    if len(found) > 1:
        choices = abbreviate(sorted(key[1] for key in found), 6)
        raise DumpError(
            f"several namespaces have a {found[0][0]} named {name}. Choose one with -n: {choices}"
        )
    if found:
        workload = _summarize(cluster, found[0], members[found[0]])
        workload.summary["lines"] += describe_pods(dump, members[found[0]])
        return workload
    if any(pod.namespace == word for pod in dump.pods.values()) and not same_kind:
        return None  # a misspelled pod in a namespace that has the name of a kind
    kind, where = kind or same_kind[0][0], f" in namespace {namespace}" if namespace else ""
    others = abbreviate([f"{key[2]} (namespace {key[1]})" for key in same_kind], 4)
    hint = f" It has {others}." if others else ""
    missing = Inventory(dump, cluster.kubectl_results)._describe_missing_pods(namespace)
    advice = " ".join([*missing, _how_to_add(cluster, kind)])
    raise DumpError(f"the input has no {kind} {name}{where} and no pods of it.{hint} {advice}".strip())


def _how_to_add(cluster: LoadedCluster, kind: str) -> str:
    """Say why a kind may be missing from the input, or return "" if it isn't."""
    if (result := cluster.kubectl_results.get(kind)) is not None:
        return f"kubectl couldn't list every {kind} ({result.problem})." if result.problem else ""
    if any(key[0] == kind for key in cluster.dump.documents):
        return ""
    return f"To include {kind} objects, add `{kind.lower()}s` to the kubectl command that creates the dump."


def _owners_of(dump: Dump, pod: Pod) -> Iterator[Key]:
    """Yield the pod's owners and theirs. If an owner isn't in the dump, its name may still reveal the next one."""
    owners = [(owner.kind, pod.namespace, owner.name) for owner in pod.owner_references]
    for _ in range(MAX_OWNER_DEPTH):
        yield from owners
        children, owners = owners, []
        for kind, namespace, name in children:
            prefix, _dash, suffix = name.rpartition("-")
            if (kind, namespace, name) in dump.documents:
                owners += _owners_in(dump, (kind, namespace, name))
            elif kind == "ReplicaSet" and suffix == pod.labels.get("pod-template-hash"):
                owners.append(("Deployment", namespace, prefix))
            elif kind == "Job" and re.fullmatch(
                r"\d{8}", suffix
            ):  # the scheduled time, in minutes since 1970
                owners.append(("CronJob", namespace, prefix))


def _owners_in(dump: Dump, key: Key) -> list[Key]:
    references = Fields.of(dump.documents[key]()).child("metadata").children("ownerReferences")
    return [(one.text("kind"), key[1], one.text("name")) for one in references]


def _children_of(dump: Dump, key: Key, kind: str) -> dict[Key, Fields]:
    """Return the ReplicaSets or the Jobs that a workload owns."""
    nearby = (other for other in dump.documents if other[:2] == (kind, key[1]) and other != key)
    return {one: Fields.of(dump.documents[one]()) for one in nearby if key in _owners_in(dump, one)}


def _summarize(cluster: LoadedCluster, key: Key, pods: list[Pod]) -> SelectedWorkload:
    dump, (kind, namespace, name) = cluster.dump, key
    title, read = f"{kind} {namespace}/{name}", dump.documents.get(key)
    fields = Fields.of(read() if read else {})
    active = [pod for pod in pods if pod.phase not in FINISHED_PHASES and pod.deletion_timestamp is None]
    unscheduled = sum(not pod.node_name for pod in active)
    lines = [f"{title} has {format_count(len(active), 'active pod')}, with {unscheduled} waiting for a node."]
    doubts, blocked_by = [], ""
    wanted = _wanted_pods(kind, fields) if read else None
    replica_sets = [] if kind == "Job" else list(_children_of(dump, key, "ReplicaSet").values())
    if replica_sets and not read:
        wanted = sum(one.child("spec").integer("replicas", 1) for one in replica_sets)
    failures = list(filter(None, (_condition(one, "ReplicaFailure") for one in (fields, *replica_sets))))
    if ending := next((word for name, word in ENDINGS.items() if _condition(fields, name)), ""):
        lines.append(f"It has {ending}, so it creates no pods.")
    elif fields.child("spec").boolean("suspend") or fields.child("spec").child("runPolicy").boolean(
        "suspend"
    ):
        blocked_by = "suspension"
        lines.append("It is suspended, so it creates no pods until `suspend` is false.")
        if queue := fields.child("metadata").text_map("labels").get(KUEUE_LABEL):
            lines.append(f"Kueue resumes it when the queue {queue} admits it. Check `kubectl get workloads`.")
    elif failures:
        blocked_by = "quota" if "quota" in failures[0].text("message").lower() else "admission"
        lines.append(f"Its controller can't create pods: {failures[0].text('message')}")
    elif job := _blocked_job(cluster, key, pods):
        blocked_by, doubts = job.summary["blocked_by"], job.doubts
        lines += job.summary["lines"]
    elif not active and fields.child("status").values.get("active") and kind == "CronJob":
        doubts.append(f"{title} has an active Job, but no active pods. {_how_to_add(cluster, 'Job')}".strip())
    elif wanted is not None and len(active) < wanted:
        lines.append(f"It should have {format_count(wanted, 'pod')}.")
        reported = sum(reported_pods(one.child("status")) for one in replica_sets or [fields])
        # The status of these two kinds also counts pods that are terminating or have failed.
        present = len(pods if kind in ("StatefulSet", "DaemonSet") else active)
        if reported > present:
            doubts.append(f"{title} reports {format_count(reported, 'pod')}, but the input has {present}.")
        if quotas := list(describe_exceeded_quotas(dump, _template_pod(fields, namespace))) if read else []:
            blocked_by, lines = "quota", [*lines, *(text for text, _ in quotas)]
            if not any(is_sure for _, is_sure in quotas):
                doubts.append("kubedev doesn't check which pods a ResourceQuota's scopes cover.")
        elif fields.child("spec").boolean("paused"):
            blocked_by = "suspension"
            lines.append(
                "It is paused, so it creates no new ReplicaSet. Ask whoever paused it, because resuming it "
                "rolls out every change made since."
            )
        elif any(pod.phase != "Running" for pod in active):
            pass  # Its controller may be waiting for that pod, which gets a report of its own.
        elif any(was_rejected(pod.phase, pod.reason) for pod in pods):
            blocked_by = "admission"
            lines.append(
                "Some of its pods were rejected or terminated on their nodes. "
                "If no new pods replace them, `kubectl describe` shows its events."
            )
        elif delay := _describe_delay(dump, kind, pods):
            blocked_by = "unknown"
            doubts.append(f"{title} may lack pods because {delay}. `kubectl describe` shows its events.")
        else:
            blocked_by = "unknown"
            doubts.append(
                f"The input doesn't show why {title} lacks pods. `kubectl describe` shows its events."
            )
            gaps = Inventory(dump, cluster.kubectl_results).find_gaps(
                "ResourceQuota", "check quotas", namespace
            )
            doubts += (gap.sentence for gap in gaps)
    elif wanted is None and not unscheduled and kind != "CronJob" and not (read and active):
        doubts.append(
            f"kubedev can't tell how many pods {title} should have. {_how_to_add(cluster, kind)}".strip()
        )
    if kind == "DaemonSet" and read:
        lines += describe_excluded_nodes(_template_pod(fields, namespace), dump.nodes)
        if wanted == 0 and not active:
            blocked_by = blocked_by or "nodes"
            if len(lines) == 1:
                doubts.append(f"{title} wants no pods, although nothing in the input keeps it off the nodes.")
    # Rejected pods stay around after they have been replaced, so they only matter while pods are missing.
    shows_rejected = len(active) < (wanted if wanted is not None else 1)
    uids = {pod.uid for pod in (pods if shows_rejected else active)}
    selected = [one for one in all_waiting(dump) if one.pod.uid in uids]
    unstarted = [pod for pod in active if pod.node_name and pod.phase == "Pending"]
    selected += (SelectedPod(dump.pod(f"{namespace}/{pod.name}")) for pod in unstarted[:3])
    summary = {"kind": kind, "name": f"{namespace}/{name}", "active": len(active), "wanted": wanted}
    return SelectedWorkload(selected, summary | {"blocked_by": blocked_by, "lines": lines}, doubts)


def _describe_delay(dump: Dump, kind: str, pods: list[Pod]) -> str:
    """Say why a controller may be waiting before it creates more pods, or return "" if its pods give no reason."""
    if any(pod.deletion_timestamp is not None for pod in pods):
        return "its controller is waiting for old pods to terminate"
    if kind == "StatefulSet" and any(find_trouble(dump, pod) for pod in pods):
        return "a StatefulSet normally waits for each pod to be ready before it creates the next one"
    if kind in ("Job", "DaemonSet") and any(pod.phase == "Failed" for pod in pods):
        return "its controller backs off after a pod fails"
    return ""


def _condition(workload: Fields, name: str) -> Fields | None:
    conditions = workload.child("status").children("conditions")
    return next((one for one in conditions if (one.text("type"), one.text("status")) == (name, "True")), None)


def _wanted_pods(kind: str, workload: Fields) -> int | None:
    """Return how many active pods a workload should have now, or None if its kind doesn't say."""
    spec, status = workload.child("spec"), workload.child("status")
    if kind == "Job":
        parallelism, succeeded = spec.integer("parallelism", 1), status.integer("succeeded")
        if _condition(workload, "Complete") or (succeeded and not spec.has("completions")):
            return 0
        ranges = re.findall(r"(\d+)(?:-(\d+))?", status.text("failedIndexes"))  # these are never retried
        failed = sum(int(last or first) - int(first) + 1 for first, last in ranges)
        return max(0, min(parallelism, spec.integer("completions", parallelism) - succeeded - failed))
    if kind == "DaemonSet":
        return status.optional_integer("desiredNumberScheduled")
    return spec.integer("replicas", 1) if kind == "Deployment" or kind in KINDS else None


def _blocked_job(cluster: LoadedCluster, key: Key, pods: list[Pod]) -> SelectedWorkload | None:
    """Return the summary of the first Job that a CronJob or a JobSet owns and that can't create its pods."""
    if key[0] == "Job":
        return None
    for job in _children_of(cluster.dump, key, "Job"):
        members = [pod for pod in pods if any(owner.name == job[2] for owner in pod.owner_references)]
        if (found := _summarize(cluster, job, members)).summary["blocked_by"]:
            return found
    return None


def _template_pod(workload: Fields, namespace: str) -> Pod:
    spec = workload.child("spec").child("template").child("spec").values
    return default_pod(Pod.parse({"metadata": {"name": "template", "namespace": namespace}, "spec": spec}))
