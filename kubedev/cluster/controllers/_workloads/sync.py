"""What all workload controllers share. A *sync* compares one workload with its pods and acts on the result."""

from collections import Counter
from collections.abc import Iterable, Iterator, Sequence
from functools import cached_property

from kubedev.api.defaults import AdmissionError, default_pod, without_claims
from kubedev.api.immutable import replace
from kubedev.api.objects import Condition, Pod
from kubedev.api.switches import CLAIMS_GATE
from kubedev.api.types._resource_quota import QuotaLedger
from kubedev.api.types._workload_settings import settings_of
from kubedev.api.types.cluster_objects import Workload
from kubedev.api.validators.admission import admit_pod
from kubedev.cluster import _revisions
from kubedev.cluster import events as e
from kubedev.cluster.controllers._workloads import queries as q
from kubedev.cluster.controllers._workloads.manifests import metadata_of, template_of
from kubedev.cluster.controllers._workloads.new_pods import generate_name, named
from kubedev.cluster.controllers._workloads.owned_pods import OwnedPods, pods_by_owner
from kubedev.cluster.controllers._workloads.records import RecordEvent, Revision
from kubedev.cluster.controllers.effects import CreatePod, DeletePod, Effect
from kubedev.cluster.state import ClusterState
from kubedev.cluster.store import new_uid

NORMAL, WARNING = "Normal", "Warning"
FIRST_RETRY, MAX_RETRY = 1.0, 1000.0
"""The seconds between attempts to create a pod that the API server rejects. The delay doubles each time."""
REPLACEMENT_DELAY = 0.25
"""The seconds that one round of creating, scheduling and rejecting a pod takes. A real controller has no backoff."""
MAX_FAILED_PODS = 100
PILE_UP_REASON = "SimulationLimit"
PILE_UP_NOTE = (
    f"kubedev stopped replacing them after {MAX_FAILED_PODS} had failed, and tries again when the cluster "
    "changes. A real controller would keep going."
)


class Turn:
    """One pass of all controllers over a cluster's state. It collects their requests and their next timer."""

    def __init__(self, state: ClusterState) -> None:
        self.state, self.now = state, state.now
        self.requests: list[e.Event] = []
        self.wake_at: float | None = None
        self.retry_at: float | None = None
        self.daemon_back_offs = {
            key: replace(back_off, waits=False)
            for key, back_off in state.daemon_back_offs.items()
            if not back_off.expired(state.now)
        }
        self.quotas = QuotaLedger(state.store.resource_quotas.values(), state.store.pods.values(), state.now)
        self.pods = pods_by_owner(state.store.pods)

    @cached_property
    def pod_names(self) -> set[tuple[str, str]]:
        """The namespace and name of every pod, including those that this turn creates."""
        return {(pod.namespace, pod.name) for pod in self.state.store.pods.values()}

    def has_come(self, time: float, is_retry: bool = False) -> bool:
        """Return whether the clock has reached a time. If it hasn't, set a timer for it."""
        if time > self.now and is_retry:
            self.retry_at = min(time, self.retry_at or time)
        elif time > self.now:
            self.wake_at = min(time, self.wake_at or time)
        return time <= self.now


class Sync:
    """One controller's work on one workload. The controller adds the pods that it needs to `wanted`."""

    def __init__(self, turn: Turn, workload: Workload) -> None:
        self.turn, self.now, self.workload = turn, turn.now, workload
        self.settings = settings_of(workload)
        self.owned = turn.pods[q.key_of(workload)]
        self.pods = self.owned.all
        self.wanted: list[tuple[Pod, str]] = []
        """Each pod with its `generateName`, which is empty if the pod already has its name."""
        self.progress = q.progress_of(workload, turn.state)
        if (spec := workload.manifest.get("spec", {})) != self.progress.spec:
            self.progress = replace(self.progress, generation=self.progress.generation + 1, spec=spec)

    def request(self, effect: Effect) -> None:
        """Send a request to the API server."""
        kind = self.workload.kind.lower().removesuffix("controller")
        self.turn.requests.append(e.ControllerRequest(f"{kind}-controller", effect))

    def record(self, event_type: str, reason: str, message: str) -> None:
        """Record an Event about the workload."""
        workload = self.workload
        self.request(
            RecordEvent(workload.kind, workload.namespace, workload.name, event_type, reason, message)
        )

    def delete(self, pods: Iterable[Pod]) -> None:
        """Delete the pods that aren't already being deleted."""
        for pod in pods:
            if pod.deletion_timestamp is None:
                self.request(DeletePod(pod.uid))

    def set_condition(self, name: str, status: str, reason: str = "", message: str = "") -> None:
        """Set one of the workload's conditions. An empty status removes it."""
        old = self.progress.condition(name)
        since = old.last_transition_time if old.status == status else self.now
        conditions = {
            c.type: c for c in (*self.progress.conditions, Condition(name, status, reason, message, since))
        }
        self.progress = replace(self.progress, conditions=tuple(c for c in conditions.values() if c.status))

    def is_available(self, pod: Pod) -> bool:
        """Return whether a pod has been ready for `minReadySeconds`. If it will be, set a timer."""
        since = q.ready_since(pod)
        return since is not None and self.turn.has_come(since + self.settings.min_ready_seconds)

    def count_available(self, pods: OwnedPods) -> int:
        """Return how many active pods are available. If more will be, set a timer."""
        times, seconds = pods.ready_times, self.settings.min_ready_seconds
        if max(times, default=0.0) + seconds <= self.now:
            return len(times)
        return sum(self.turn.has_come(since + seconds) for since in times)

    def update_revisions(self, in_use: Iterable[str]) -> str:
        """Make the workload's template its newest revision, and return its hash. Those `in_use` are always kept."""
        known, digest = self.progress.revisions, q.current_hash(self.workload, self.turn.state)
        if not known or known[-1].hash != digest:
            cause = metadata_of(self.workload, "annotations").get(q.CHANGE_CAUSE, "")
            if self.turn.state._revision >= _revisions.RETURNING_CHANGE_CAUSE:
                cause = next((old.change_cause for old in known if old.hash == digest), cause)
            newest = Revision(known[-1].number + 1 if known else 1, digest, template_of(self.workload), cause)
            kept = {*in_use, *(old.hash for old in known[::-1][: self.settings.revision_history_limit])} - {
                digest
            }
            self.progress = replace(self.progress, revisions=(*(r for r in known if r.hash in kept), newest))
        return digest

    def limit_replacements(self, wanted: int) -> int:
        """Return how many of the `wanted` pods to create now, so that failing pods pile up at a realistic pace.

        After too many failures in a row, only one more pod is tried each time that the cluster changes.
        """
        progress, pods = self.progress, self.turn.state.store.pods
        survivors = q.active_pods(pods[uid] for uid in progress.tracked if uid in pods)
        if failed := len(progress.tracked) - len(survivors):
            progress = replace(
                progress, failures_in_a_row=progress.failures_in_a_row + failed, failed_at=self.now
            )
        if not wanted or (survivors and not failed):
            progress = replace(progress, failures_in_a_row=0)
        self.progress = replace(progress, tracked=())
        if progress.failures_in_a_row < MAX_FAILED_PODS:
            self.progress = replace(self.progress, stopped_on=())
            must_wait = progress.failures_in_a_row and not self.turn.has_come(
                progress.failed_at + REPLACEMENT_DELAY
            )
            return 0 if must_wait else wanted
        state, before = self.turn.state, self.progress.stopped_on
        running = (pod.uid for pod in q.active_pods(state.store.pods.values()) if pod.node_name)
        configs = (kubelet.config for kubelet in state.kubelets.values())
        situation = (self.progress.generation, *running, *state.store.nodes.values(), *configs)
        self.progress = replace(self.progress, stopped_on=situation)
        if not before:
            self.record(WARNING, PILE_UP_REASON, f"Its pods keep failing. {PILE_UP_NOTE}")
        return int(bool(before) and situation != before)

    def create_wanted(self) -> Iterator[None]:
        """Create the wanted pods until the API server rejects one, and yield after each to give others a turn."""
        for pod, prefix in self.wanted:
            pod = self._with_generated_name(pod, prefix) if prefix else pod
            try:
                pod = self._admitted(pod)
            except AdmissionError as error:
                self._report_rejection(pod, f'pods "{pod.name}" {error}')
                return
            self.request(CreatePod(pod))
            self.turn.pod_names.add((pod.namespace, pod.name))
            tracked = (*self.progress.tracked, pod.uid)
            self.progress = replace(self.progress, created=self.progress.created + 1, tracked=tracked)
            yield
        if self.progress.create_error:
            self.progress = replace(self.progress, create_error="", create_failures=0)
            self.set_condition("ReplicaFailure", "")

    def _with_generated_name(self, pod: Pod, prefix: str) -> Pod:
        while True:
            name = generate_name(pod.namespace, prefix, self.progress.created)
            was_used = f"{pod.namespace}/{name}" in self.turn.state.store.uids
            if not was_used and (pod.namespace, name) not in self.turn.pod_names:
                return named(pod, name, prefix)
            self.progress = replace(self.progress, created=self.progress.created + 1)

    def _admitted(self, pod: Pod) -> Pod:
        state = self.turn.state
        if (pod.namespace, pod.name) in self.turn.pod_names:
            raise AdmissionError("already exists")
        try:
            pod = default_pod(pod if CLAIMS_GATE in state.gates else without_claims(pod), state.gates)
            pod = admit_pod(pod, state.store.admission_policies, complete=True)
            self.turn.quotas.charge(pod)
        except AdmissionError as error:
            raise AdmissionError(f"is forbidden: {error}") from None
        return replace(pod, uid=new_uid(state.store, pod), creation_timestamp=self.now)

    def _report_rejection(self, pod: Pod, error: str) -> None:
        """Record FailedCreate. The same error is only repeated when a real controller would try again."""
        if error == self.progress.create_error and not self.turn.has_come(
            self.progress.retry_at, is_retry=True
        ):
            return
        failures = self.progress.create_failures
        retry_at = self.now + min(FIRST_RETRY * 2 ** min(failures, 10), MAX_RETRY)
        self.progress = replace(
            self.progress, create_error=error, create_failures=failures + 1, retry_at=retry_at
        )
        self.turn.has_come(retry_at, is_retry=True)
        if self.workload.kind == "StatefulSet":
            message = f"create Pod {pod.name} in StatefulSet {self.workload.name} failed error: {error}"
        else:
            message = f"Error creating: {error}"
        self.record(WARNING, "FailedCreate", message)
        if self.workload.kind in ("ReplicaSet", "ReplicationController"):
            self.set_condition("ReplicaFailure", "True", "FailedCreate", error)


def in_deletion_order(pods: Sequence[Pod], related_nodes: Iterable[str] = ()) -> list[Pod]:
    """Sort pods so that those that matter least come first. Go: `ActivePodsWithRanks`.

    `related_nodes` has the node of each related pod. A pod on a crowded node goes before the others.
    """
    crowding = Counter(related_nodes)

    def importance(pod: Pod) -> tuple[float, ...]:
        since = q.ready_since(pod)
        stage = bool(pod.node_name), pod.phase == "Running", since is not None
        return *stage, -crowding[pod.node_name], -(since or 0), -(pod.creation_timestamp or 0)

    newest_first = reversed(pods)
    return sorted(newest_first, key=importance)
