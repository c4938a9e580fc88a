"""Derive Kubernetes Events, creation times and container runs from a cluster's history.

The history is a list of steps, each with one simulator event and the cluster state that resulted from it. An Event with
a capital E is a different thing. It is the API object that `kubectl get events` shows.

The data in this module is computed from the history instead of being stored in the cluster state. So if the user goes
back to an earlier step, the cluster shows the Events of that moment. A history that is exported to a file doesn't have
to contain them, either.

The Events' messages, such as "Marking for deletion Pod ...", keep Kubernetes' wording.
Go: `pkg/kubelet/events/event.go`, `client-go/tools/record/events_cache.go`.
"""

from dataclasses import dataclass, field, replace
from uuid import NAMESPACE_DNS, uuid5
from weakref import WeakKeyDictionary

from kubedev.api._images import pull_policy
from kubedev.api.objects import Node, Pod
from kubedev.api.types.cluster_objects import Workload
from kubedev.cluster import events as e
from kubedev.cluster.controllers import effects as c
from kubedev.cluster.controllers import tainteviction
from kubedev.cluster.controllers._workloads.garbage_collector import GARBAGE_COLLECTOR
from kubedev.cluster.controllers._workloads.records import RecordEvent
from kubedev.cluster.handlers.apiserver import SCHEDULER, TAINT_EVICTION_CONTROLLER
from kubedev.cluster.history import History
from kubedev.cluster.state import ClusterState
from kubedev.cluster.store import Object, WatchEvent
from kubedev.kubelet import dra
from kubedev.kubelet import events as k
from kubedev.scheduler import events as s

__all__ = ["EVENT_TTL", "ContainerRun", "KubernetesEvent", "Recording", "Reference", "record", "reference_to"]

EVENT_TTL = 3600.0
"""The API server deletes an Event this many seconds after it last occurred."""

NORMAL, WARNING = "Normal", "Warning"
KUBELET, NODE_CONTROLLER = "kubelet", "node-controller"
REJECTION_PREFIX = "Pod was rejected: "
NODE_CONDITION_REASONS = {
    ("MemoryPressure", "True"): "NodeHasInsufficientMemory",
    ("MemoryPressure", "False"): "NodeHasSufficientMemory",
    ("DiskPressure", "True"): "NodeHasDiskPressure",
    ("DiskPressure", "False"): "NodeHasNoDiskPressure",
    ("PIDPressure", "True"): "NodeHasInsufficientPID",
    ("PIDPressure", "False"): "NodeHasSufficientPID",
    ("Ready", "True"): "NodeReady",
    ("Ready", "False"): "NodeNotReady",
    ("Ready", "Unknown"): "NodeNotReady",
}


@dataclass(frozen=True, slots=True)
class Reference:
    """Identifies an object. Pods also have a UID, which tells apart two pods that had the same name."""

    kind: str
    namespace: str
    name: str
    uid: str = ""


@dataclass(frozen=True, slots=True)
class KubernetesEvent:
    """One Event. When the same process reports it again, its `count` and `last_time` are updated.

    `involved_object` is the object that the Event is about, and `field_path` names a container in that object.
    `number` is unique and grows with each new Event.
    """

    involved_object: Reference
    type: str
    reason: str
    message: str
    component: str
    host: str = ""
    field_path: str = ""
    first_time: float = 0.0
    last_time: float = 0.0
    count: int = 1
    number: int = 0


@dataclass(frozen=True, slots=True)
class ContainerRun:
    """One run of a container. `finished`, `exit_code` and `output` are set when it exits.

    `times` has the time of each line of `output`, and `start_error` is the runtime's error if it couldn't start.
    """

    attempt: int
    started: float
    finished: float | None = None
    exit_code: int = 0
    output: tuple[str, ...] = ()
    times: tuple[float, ...] = ()
    start_error: str = ""


def reference_to(obj: Object) -> Reference:
    """Return the reference that identifies an object."""
    kind = obj.kind if isinstance(obj, Workload) else type(obj).__name__
    return Reference(kind, getattr(obj, "namespace", ""), obj.name, obj.uid if isinstance(obj, Pod) else "")


@dataclass
class Recording:
    """The Events and other facts that were recorded up to one step of a history.

    Attributes:
        step: The number of that step.
        now: The simulated time at that step.
        created: The creation time of each object.
        runs: The last two runs of each container, by pod UID and container name.
        grace_periods: The grace period that the user chose when deleting a pod, by pod UID.
        last_connected_state: For each kubelet that was cut off from the API server, the cluster state at that moment.
    """

    step: int
    now: float = 0.0
    created: dict[Reference, float] = field(default_factory=dict)
    runs: dict[tuple[str, str], list[ContainerRun]] = field(default_factory=dict)
    grace_periods: dict[str, int] = field(default_factory=dict)
    last_connected_state: dict[str, ClusterState] = field(default_factory=dict)
    _events: dict[int, KubernetesEvent] = field(default_factory=dict)
    # The numbers of the Events that can still be counted as repeats, by the host or pod whose change ends that.
    _repeatable: dict[str | Reference, dict[KubernetesEvent, int]] = field(default_factory=dict)
    _lost_sandboxes: set[str] = field(default_factory=set)
    _last_number: int = 0

    @property
    def events(self) -> list[KubernetesEvent]:
        """The Events that have not expired, with the most recent one last."""
        return [event for event in self._events.values() if self.now - event.last_time < EVENT_TTL]

    def add_step(self, before: ClusterState, event: e.Event, after: ClusterState) -> None:
        """Record the next step of the history."""
        self.step, self.now = self.step + 1, after.now
        match event:
            case e.SchedulerRequest(s.Message(kind, reason, text, Pod() as pod)):
                self._emit_for_scheduler(
                    KubernetesEvent(reference_to(pod), kind, reason, text, pod.scheduler_name)
                )
            case e.Watched(watcher, change) if watcher == SCHEDULER:  # the scheduler sees every change
                self._record_object_change(change)
            case e.WorkloadRecorded(workload):
                self.created.setdefault(reference_to(workload), self.now)
            case e.ObjectDeleted(Workload() as workload):
                self.created.pop(reference_to(workload), None)
            case e.PodDeletionRequested(uid, int() as seconds):
                self.grace_periods[uid] = min(seconds, self.grace_periods.get(uid, seconds))
            case e.NodeCreated(node):
                self._record_kubelet_start(node.name)
            case e.KubeletStopped(node, reboot):
                self._record_kubelet_start(node)
                if reboot:
                    self._record_reboot(after, node)
                for key in [key for key, container in after.containers.items() if container.node == node]:
                    self._record_container_change(after, key)
            case e.KubeletSilenced(node, True) if node not in before.silent:
                self.last_connected_state[node] = before
            case e.ContainerStarted(uid, name) | e.ContainerEnded(uid, name) | e.ContainerKilled(uid, name):
                self._record_container_change(after, (uid, name))
            case e.ContainerFinished(uid, name):
                self._record_container_change(after, (uid, name))
            case e.FromKubelet(node, effect) if node not in after.silent:
                self._record_kubelet_effect(before, node, effect)
            case e.OnKubelet(node, k.StatsCollected()) if node not in after.silent:
                self._record_eviction_check(before, after, node)
            case e.ControllerRequest(controller, RecordEvent() as record):
                subject = Reference(record.kind, record.namespace, record.name)
                self._emit(KubernetesEvent(subject, record.type, record.reason, record.message, controller))
            case e.ControllerRequest(controller, request) if controller != GARBAGE_COLLECTOR:
                self._record_controller_effect(before, after, controller, request)

    def _emit(self, event: KubernetesEvent, scope: Reference | None = None) -> None:
        numbers = self._repeatable.setdefault(scope or event.host, {})
        earlier = self._events.pop(numbers.get(event, 0), None)
        if earlier is None or self.now - earlier.last_time >= EVENT_TTL:
            self._last_number = numbers[event] = self._last_number + 1
            emitted = replace(event, first_time=self.now, last_time=self.now, number=self._last_number)
        else:
            emitted = replace(earlier, last_time=self.now, count=earlier.count + 1)
        self._events[emitted.number] = emitted

    def _emit_for_scheduler(self, event: KubernetesEvent) -> None:
        """Emit an Event of the scheduler, which only counts repeats until its message about the pod changes."""
        pod = event.involved_object
        if event not in self._repeatable.get(pod, ()):
            self._repeatable.pop(pod, None)
        self._emit(event, pod)

    def _emit_for_node(
        self, node: str, kind: str, reason: str, message: str, component: str = KUBELET
    ) -> None:
        host = node if component == KUBELET else ""
        self._emit(KubernetesEvent(Reference("Node", "", node), kind, reason, message, component, host))

    def _emit_for_pod(self, pod: Pod, kind: str, reason: str, message: str, container: str = "") -> None:
        group = (
            "initContainers" if any(init.name == container for init in pod.init_containers) else "containers"
        )
        path = f"spec.{group}{{{container}}}" if container else ""
        self._emit(KubernetesEvent(reference_to(pod), kind, reason, message, KUBELET, pod.node_name, path))

    def _record_kubelet_start(self, node: str) -> None:
        self._repeatable.pop(node, None)  # a kubelet counts repeats in its memory
        self._emit_for_node(node, NORMAL, "Starting", "Starting kubelet.")
        for condition in ("MemoryPressure", "DiskPressure", "PIDPressure"):
            reason = NODE_CONDITION_REASONS[condition, "False"]
            self._emit_for_node(node, NORMAL, reason, f"Node {node} status is now: {reason}")

    def _record_reboot(self, state: ClusterState, node: str) -> None:
        boot_id = uuid5(NAMESPACE_DNS, f"{self._last_number}.{node}")
        self._emit_for_node(node, WARNING, "Rebooted", f"Node {node} has been rebooted, boot id: {boot_id}")
        self._lost_sandboxes |= {c.pod_uid for c in state.containers.values() if c.node == node}

    def _record_container_preparation(self, pod: Pod, name: str) -> None:
        """Emit the Events that come before a container is created. Every node already has every image."""
        if pod.uid in self._lost_sandboxes:
            self._lost_sandboxes.remove(pod.uid)
            message = "Pod sandbox changed, it will be killed and re-created."
            self._emit_for_pod(pod, NORMAL, "SandboxChanged", message)
        for container in (each for each in (*pod.init_containers, *pod.containers) if each.name == name):
            image = f'image "{container.image}"'
            message = f"Container {image} already present on machine"
            if pull_policy(pod, container) == "Always":
                self._emit_for_pod(pod, NORMAL, "Pulling", f"Pulling {image}", name)
                message = f"Successfully pulled {image} in 0s (0s including waiting). Image size: 0 bytes."
            self._emit_for_pod(pod, NORMAL, "Pulled", message, name)

    def _record_object_change(self, change: WatchEvent) -> None:
        if change.type == "ADDED":
            self.created[reference_to(change.object)] = self.now
        if isinstance(change.object, Node):
            self._record_node_change(
                change.type, change.old if isinstance(change.old, Node) else None, change.object
            )

    def _record_node_change(self, change: str, old: Node | None, node: Node) -> None:
        name = node.name
        if change == "DELETED":
            message = f"Node {name} event: Removing Node {name} from Controller"
            self._emit_for_node(name, NORMAL, "RemovingNode", message, NODE_CONTROLLER)
            return
        if old is None:
            message = f"Node {name} event: Registered Node {name} in Controller"
            self._emit_for_node(name, NORMAL, "RegisteredNode", message, NODE_CONTROLLER)
        old_statuses = {condition.type: condition.status for condition in old.conditions} if old else {}
        for condition in node.conditions:
            reason = NODE_CONDITION_REASONS.get((condition.type, condition.status))
            if reason and old_statuses.get(condition.type, "False") != condition.status:
                component = NODE_CONTROLLER if condition.status == "Unknown" else KUBELET
                self._emit_for_node(name, NORMAL, reason, f"Node {name} status is now: {reason}", component)
        if node.unschedulable != (old is not None and old.unschedulable):
            reason = "NodeNotSchedulable" if node.unschedulable else "NodeSchedulable"
            self._emit_for_node(name, NORMAL, reason, f"Node {name} status is now: {reason}")

    def _record_container_change(self, state: ClusterState, key: tuple[str, str]) -> None:
        container = state.containers.get(key)
        if container is None or container.phase == "created":
            return
        runs = self.runs.setdefault(key, [])
        if not runs or runs[-1].attempt != container.attempt:
            # Keep only the previous run and the new one, because a real kubelet keeps only one exited instance.
            runs[:] = [*runs[-1:], ContainerRun(container.attempt, self.now)]
            pod = state.store.pods.get(key[0])
            if pod is not None and container.phase == "running" and container.node not in state.silent:
                if container.start_error:
                    self._emit_for_pod(pod, WARNING, "Failed", f"Error: {container.start_error}", key[1])
                else:
                    self._emit_for_pod(pod, NORMAL, "Started", f"Started container {key[1]}", key[1])
        if container.phase == "ended" and runs[-1].finished is None:
            code = container.exit_code or 0
            code = 128 - code if code < 0 else code  # a runtime reports death by signal N as 128 + N
            log = container.log_lines, container.log_times
            runs[-1] = ContainerRun(
                container.attempt, runs[-1].started, self.now, code, *log, container.start_error
            )

    def _record_kubelet_effect(self, before: ClusterState, node: str, effect: k.Effect) -> None:
        match effect:
            case k.StartContainer(uid, name) if pod := _find_pod(before, node, uid):
                self._record_container_preparation(pod, name)
                self._emit_for_pod(pod, NORMAL, "Created", f"Created container: {name}", name)
            case k.StopContainer(uid, name) if pod := _find_pod(before, node, uid):
                self._emit_for_pod(pod, NORMAL, "Killing", f"Stopping container {name}", name)
            case k.PodStatus(uid, _, reason, message) if reason and (pod := before.store.pods.get(uid)):
                if (pod.reason, pod.message) != (reason, message):
                    self._record_pod_failure(pod, reason, message)

    def _record_pod_failure(self, pod: Pod, reason: str, message: str) -> None:
        if message.startswith(REJECTION_PREFIX):
            self._emit_for_pod(pod, WARNING, reason, message.removeprefix(REJECTION_PREFIX))
        elif reason == "CrashLoopBackOff":
            container = message.partition("container=")[2].partition(" ")[0]
            description = f"{container} in pod {pod.name}_{pod.namespace}({pod.uid})"
            self._emit_for_pod(
                pod, WARNING, "BackOff", f"Back-off restarting failed container {description}", container
            )
        elif reason == "DeadlineExceeded":
            self._emit_for_pod(pod, NORMAL, reason, message)
        elif reason == "CreateContainerConfigError":
            self._emit_for_pod(pod, WARNING, "Failed", f"Error: {message}")
        elif reason in (dra.PREPARE_FAILED, "Preempting", "FailedMount", "FailedCreatePodSandBox"):
            self._emit_for_pod(pod, WARNING, reason, message)

    def _record_eviction_check(self, before: ClusterState, after: ClusterState, node: str) -> None:
        """Emit the Events of a kubelet's eviction check. The kubelet's `look` holds the result of its latest check."""
        check = after.kubelets[node].look
        if check is None or check is before.kubelets[node].look:
            return
        pods = {f"pod {pod.namespace}/{pod.name}": pod for pod in after.store.pods_on(node)}
        for event in check.events:
            if event.object == "node":
                self._emit_for_node(node, WARNING, event.reason, event.message)
            elif event.object in pods:
                self._emit_for_pod(pods[event.object], WARNING, event.reason, event.message)

    def _record_controller_effect(
        self, before: ClusterState, after: ClusterState, controller: str, effect: c.Effect
    ) -> None:
        if after.store is before.store:  # the request came too late to change anything
            return
        match effect:
            case c.EvictPod(uid, tainteviction.REASON):
                pod = before.store.pods[uid]
                message = f"Marking for deletion Pod {pod.namespace}/{pod.name}"
                self._emit(
                    KubernetesEvent(
                        reference_to(pod), NORMAL, "TaintManagerEviction", message, TAINT_EVICTION_CONTROLLER
                    )
                )
            case c.CreatePod(pod):
                self._emit_for_owner(pod, "SuccessfulCreate", f"Created pod: {pod.name}", controller)
            case c.DeletePod(uid):
                pod = before.store.pods[uid]
                if pod.phase == "Failed" and any(owner.kind == "DaemonSet" for owner in pod.owner_references):
                    found = f"Found failed daemon pod {pod.namespace}/{pod.name} on node {pod.node_name}"
                    self._emit_for_owner(
                        pod, "FailedDaemonPod", f"{found}, will try to kill it", controller, WARNING
                    )
                self._emit_for_owner(pod, "SuccessfulDelete", f"Deleted pod: {pod.name}", controller)

    def _emit_for_owner(
        self, pod: Pod, reason: str, message: str, controller: str, kind: str = NORMAL
    ) -> None:
        for owner in pod.owner_references:
            if owner.kind == "StatefulSet":
                verb = reason.removeprefix("Successful").lower()
                message = f"{verb} Pod {pod.name} in StatefulSet {owner.name} successful"
            involved_object = Reference(owner.kind, pod.namespace, owner.name)
            self._emit(KubernetesEvent(involved_object, kind, reason, message, controller))


def _find_pod(state: ClusterState, node: str, uid: str) -> Pod | None:
    """Find a pod in the API server or, after a forced deletion, in its kubelet."""
    pod_record = state.kubelets[node].pods.get(uid)
    return state.store.pods.get(uid) or (pod_record.pod if pod_record else None)


_recordings: WeakKeyDictionary[History, Recording] = WeakKeyDictionary()


def record(history: History, step: int) -> Recording:
    """Return what was recorded up to and including `step`.

    The recording of each history is cached and extended in place, so use the result before you call this again.
    """
    recording = _recordings.get(history)
    if recording is None or not history.first <= recording.step <= step:
        recording = _recordings[history] = Recording(history.first, history[history.first].state.now)
    while recording.step < step:
        entry = history[recording.step + 1]
        assert entry.event is not None
        recording.add_step(history[recording.step].state, entry.event, entry.state)
    return recording
