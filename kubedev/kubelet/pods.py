"""A pod's lifecycle in the kubelet, including the order in which its containers start and stop.

Only the parts that affect devices are simulated. Images, sandboxes, and probes are left out.

Internally, the kubelet tracks each pod's `Phase`, which is more detailed than `pod.status.phase`. `api_phase` converts
the internal phase to the API's phase.

Source: `pkg/kubelet/pod_workers.go`, `pkg/kubelet/kuberuntime/kuberuntime_manager.go: computePodActions,
doBackOff`, `pkg/kubelet/kubelet_pods.go: getPhase`.
"""

from collections.abc import Mapping
from dataclasses import dataclass
from typing import Literal

from kubedev.api.immutable import replace
from kubedev.api.objects import Condition, Container, Pod
from kubedev.api.types.resource_claims import ResourceClaim
from kubedev.core.fits import InsufficientResource
from kubedev.kubelet.pressure.critical_preemption import Preemption
from kubedev.kubelet.topology.topology import TopologyAdmission

__all__ = [
    "PHASE_TRANSITIONS",
    "REBOOT_EXIT_CODE",
    "Admission",
    "BackOff",
    "Phase",
    "PodRecord",
    "all_containers_started",
    "api_phase",
    "containers_to_start",
    "containers_to_stop",
    "find_back_off",
    "pod_outcome",
    "record_exit",
    "record_start",
    "recover_record",
    "transition",
]

Phase = Literal[
    "Waiting", "Admitting", "Starting", "Running", "Evicting", "Terminating", "Succeeded", "Failed"
]

# Maps (phase, trigger) to the next phase. `transition` allows only these changes.
PHASE_TRANSITIONS: Mapping[tuple[Phase, str], Phase] = {
    ("Waiting", "admission started"): "Admitting",
    ("Waiting", "deleted"): "Terminating",
    ("Waiting", "already finished"): "Failed",
    ("Admitting", "admitted"): "Starting",
    ("Admitting", "rejected"): "Failed",
    ("Starting", "all containers started"): "Running",
    ("Starting", "a container failed"): "Failed",
    ("Starting", "deleted"): "Terminating",
    ("Running", "all containers succeeded"): "Succeeded",
    ("Running", "a container failed"): "Failed",
    ("Running", "deleted"): "Terminating",
    ("Starting", "evicted"): "Evicting",
    ("Running", "evicted"): "Evicting",
    ("Evicting", "containers exited"): "Failed",
    ("Evicting", "deleted"): "Terminating",
    ("Failed", "deleted"): "Terminating",
}

INITIAL_BACK_OFF = 10.0  # seconds
MAX_BACK_OFF = 300.0  # seconds
REBOOT_EXIT_CODE = 255  # containerd's exit code for a container that was running during a reboot


@dataclass(frozen=True, slots=True)
class Admission:
    """The result of pod admission. `reason` and `message` go into a rejected pod's status, and are otherwise empty.

    `topology` records how the Topology Manager chose each container's NUMA nodes, and what it allocated.
    `insufficient` lists the resources that the node lacks. `preemption` lists the pods that must be evicted to make
    room for a critical pod.
    """

    admit: bool
    reason: str = ""
    message: str = ""
    topology: TopologyAdmission = TopologyAdmission()
    insufficient: tuple[InsufficientResource, ...] = ()
    preemption: Preemption = Preemption()


@dataclass(frozen=True, slots=True)
class BackOff:
    """The restart backoff of a container that keeps exiting. All values are in seconds.

    `ended` is the time when the container last exited, and `wait` is the delay before it can restart. `changed` is
    the time when that delay was set.
    """

    ended: float
    wait: float = 0.0
    changed: float = 0.0

    def left(self, now: float) -> float:
        """Return the number of seconds until the container can restart."""
        expired = self.ended - self.changed > 2 * MAX_BACK_OFF
        return 0.0 if expired else max(self.ended + self.wait - now, 0.0)

    def next(self, now: float) -> "BackOff":
        """Return the backoff after another restart.

        The delay doubles each time, up to MAX_BACK_OFF. It goes back to INITIAL_BACK_OFF if the container ran for
        more than twice MAX_BACK_OFF before it exited.
        """
        expired = not self.wait or self.ended - self.changed > 2 * MAX_BACK_OFF
        return replace(
            self, wait=INITIAL_BACK_OFF if expired else min(2 * self.wait, MAX_BACK_OFF), changed=now
        )


@dataclass(frozen=True, slots=True)
class PodRecord:
    """The kubelet's record of one pod.

    Attributes:
        reason, message: The reason and message for the pod's status. During an eviction, they aren't reported
            until the containers have exited.
        starting, running: The names of the containers that are starting, and of those that are running.
        exits: The last exit code of each container that has exited.
        back_offs: The restart backoff of each container that has exited.
        waiting_for: The name of a container that failed to start. The kubelet retries it at the next node status
            update.
        admission: The admission result, or None until it is known.
        told: The phase, reason, and message last reported to the API server.
        told_conditions: The conditions last reported to the API server.
        disruption_target: The message of the DisruptionTarget condition.
        removed: Whether the pod is gone from the API server. Its containers may still be running.
        claims: The pod's ResourceClaims, as (name in the pod spec, ResourceClaim) pairs.
        obstacle: The reason and message if the pod's containers can't be created yet.
    """

    pod: Pod
    phase: Phase = "Waiting"
    reason: str = ""
    message: str = ""
    starting: frozenset[str] = frozenset()
    running: frozenset[str] = frozenset()
    exits: tuple[tuple[str, int], ...] = ()
    back_offs: tuple[tuple[str, BackOff], ...] = ()
    waiting_for: str = ""
    admission: Admission | None = None
    told: tuple[str, str, str] = ("Pending", "", "")
    told_conditions: tuple[Condition, ...] = ()
    disruption_target: str = ""
    removed: bool = False
    claims: tuple[tuple[str, ResourceClaim], ...] = ()
    obstacle: tuple[str, str] | None = None

    @property
    def over(self) -> bool:
        """Whether the pod has finished or was rejected."""
        return self.phase in ("Succeeded", "Failed")

    @property
    def active(self) -> bool:
        """Whether the pod still holds its devices. A force-deleted pod doesn't, even while its containers are stopping.

        Source: `pkg/kubelet/kubelet_pods.go: GetActivePods, filterOutInactivePods`, `kubelet.go: HandlePodRemoves`.
        """
        return not (self.over or self.removed)


def api_phase(record: PodRecord) -> str:
    """Return the value of `pod.status.phase`. An evicted pod becomes Failed only after its containers have exited."""
    if record.phase == "Evicting":
        return record.told[0]
    if record.phase in ("Waiting", "Admitting", "Starting"):
        return "Pending"
    return "Running" if record.phase == "Terminating" else record.phase


def transition(record: PodRecord, trigger: str, reason: str = "", message: str = "") -> PodRecord:
    """Move a pod to its next phase. Raises KeyError if PHASE_TRANSITIONS has no entry for this change."""
    return replace(record, phase=PHASE_TRANSITIONS[record.phase, trigger], reason=reason, message=message)


def record_exit(record: PodRecord, container: str, exit_code: int, now: float) -> PodRecord:
    """Record that a container has exited."""
    exits = {**dict(record.exits), container: exit_code}
    back_offs = dict(record.back_offs)
    back_offs[container] = replace(back_offs.get(container, BackOff(now)), ended=now)
    running = record.running - {container}
    return replace(record, running=running, exits=tuple(exits.items()), back_offs=tuple(back_offs.items()))


def record_start(record: PodRecord, container: str, now: float) -> PodRecord:
    """Record that a container is starting. If this is a restart, also set the delay before its next restart."""
    back_offs = {n: b.next(now) if n == container else b for n, b in record.back_offs}
    return replace(record, starting=record.starting | {container}, back_offs=tuple(back_offs.items()))


def recover_record(record: PodRecord, reboot: bool) -> PodRecord:
    """Return the record that a restarted kubelet can rebuild from the container runtime.

    `reboot` is true if the whole node restarted, so no container is running anymore. In that case, the pod starts over
    from its init containers, unless its restart policy is Never. With the OnFailure policy, app containers that have
    succeeded don't run again.
    """
    running, exits = record.running, dict(record.exits)
    if reboot:
        exits |= dict.fromkeys(running, REBOOT_EXIT_CODE)
        running = frozenset()
        if record.pod.restart_policy == "OnFailure":
            apps = {c.name for c in record.pod.containers}
            exits = {name: code for name, code in exits.items() if name in apps and code == 0}
        elif record.pod.restart_policy != "Never":
            exits = {}
    return PodRecord(record.pod, running=running, exits=tuple(exits.items()))


def all_containers_started(record: PodRecord) -> bool:
    """Return whether every app container has started at least once, which means that the pod is no longer Pending."""
    return {c.name for c in record.pod.containers} <= record.running | dict(record.exits).keys()


def pod_outcome(record: PodRecord) -> Literal["all containers succeeded", "a container failed"] | None:
    """Return how the pod finished, or None if a container is running or has yet to run. Sidecars are ignored."""
    exits = dict(record.exits)
    never_restarts = record.pod.restart_policy == "Never"
    if never_restarts and any(exits.get(c.name, 0) for c in record.pod.init_containers if not c.restartable):
        return "a container failed"
    apps = record.pod.containers
    if any(c.name in record.running | record.starting or _may_start(record, c) for c in apps):
        return None
    return "a container failed" if any(exits[c.name] for c in apps) else "all containers succeeded"


def containers_to_start(record: PodRecord, now: float) -> tuple[Container, ...]:
    """Return the containers that should start now, leaving out those in backoff.

    Init containers start one at a time, and then all app containers start together. A regular init container must
    exit with 0 before the next one starts. A sidecar (a restartable init container) only has to be running.
    """
    due = _next_containers(record)
    back_offs = dict(record.back_offs)
    return tuple(c for c in due if c.name not in back_offs or not back_offs[c.name].left(now))


def containers_to_stop(record: PodRecord) -> tuple[str, ...]:
    """Return the names of the containers that should stop now, because the pod is terminating or has finished.

    Sidecars stop after the other containers, one at a time and in reverse order.
    """
    not_admitted = record.phase in ("Waiting", "Admitting")
    if not_admitted or (record.phase in ("Starting", "Running") and pod_outcome(record) is None):
        return ()
    sidecars = [c.name for c in record.pod.init_containers if c.restartable and c.name in record.running]
    return tuple(sorted(record.running - set(sidecars))) or tuple(sidecars[-1:])


def find_back_off(record: PodRecord, now: float) -> tuple[str, float] | None:
    """Return the name and backoff delay (in seconds) of the first container that is waiting to restart, if any."""
    back_offs = dict(record.back_offs)
    for container in _next_containers(record):
        if container.name in back_offs and back_offs[container.name].left(now):
            return container.name, back_offs[container.name].wait
    return None


def _next_containers(record: PodRecord) -> tuple[Container, ...]:
    started = record.starting | record.running
    exits = dict(record.exits)
    for container in record.pod.init_containers:
        if container.name in record.running and container.restartable:
            continue
        if container.name in started:
            return ()
        if container.restartable or exits.get(container.name) != 0:
            return (container,)
    return tuple(c for c in record.pod.containers if c.name not in started and _may_start(record, c))


def _may_start(record: PodRecord, container: Container) -> bool:
    exits, policy = dict(record.exits), record.pod.restart_policy
    if container.name not in exits:
        return True
    return policy == "Always" or (policy == "OnFailure" and exits[container.name] != 0)
