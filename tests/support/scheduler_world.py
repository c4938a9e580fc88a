"""A scheduler for tests, with a fake API server and a manual clock.

There is no kubelet, so a terminating pod stays until the test calls `remove_pod`.
"""

from dataclasses import replace
from typing import Any

from kubedev.api.objects import Condition, Node, Pod
from kubedev.api.types.cluster_objects import PodDisruptionBudget
from kubedev.scheduler.cycle import Decision
from kubedev.scheduler.events import Bind, ClearNomination, DeleteVictim, Effect, PatchPodStatus, WatchEvent
from kubedev.scheduler.queue.queue_transitions import Place
from kubedev.scheduler.scheduler import SchedulerState, bind_finished, observe, schedule_next, tick
from tests.support.builders import a_pod, node_document

GPU = "nvidia.com/gpu"
PREEMPTED = Condition("DisruptionTarget", "True", "PreemptionByScheduler")


def make_node(name: str, cpu: str = "4", labels: dict[str, str] | None = None, **extra: str) -> Node:
    """Return a node with 32Gi of memory and room for 110 pods. Keywords such as `gpu` add resources."""
    allocatable = {"cpu": cpu, "memory": "32Gi"} | expand_gpu_key(extra)
    return Node.parse(node_document(name, labels, allocatable=allocatable))


def make_pod(
    name: str, cpu: str = "1", priority: int = 0, spec: dict[str, Any] | None = None, **extra: Any
) -> Pod:
    """Return a pending pod. `labels` sets its labels, and other keywords such as `gpu` add requests."""
    labels = extra.pop("labels", None)
    requests = {"cpu": cpu} | expand_gpu_key(extra)
    return a_pod(
        name, labels, requests=requests, container={"name": "c"}, **{"priority": priority, **(spec or {})}
    )


def expand_gpu_key(resources: dict[str, str]) -> dict[str, str]:
    """Replace the key `gpu` with the full resource name."""
    return {GPU if name == "gpu" else name: value for name, value in resources.items()}


class World:
    """Holds the API server's objects, the scheduler's state, and the time in seconds."""

    def __init__(self, state: SchedulerState | None = None) -> None:
        self.state = state or SchedulerState()
        self.now = 0.0
        self.nodes: dict[str, Node] = {}
        self.pods: dict[str, Pod] = {}
        self.versions = 0
        self.bind_error = ""
        self.messages: dict[str, str] = {}

    def node(self, node: Node) -> None:
        """Create or update a node."""
        old = self.nodes.get(node.name)
        self.nodes[node.name] = node
        self.notify(node, old)

    def pod(self, pod: Pod) -> None:
        """Create or update a pod."""
        self.versions += 1
        pod = replace(pod, resource_version=str(self.versions))
        old = self.pods.get(pod.name)
        self.pods[pod.name] = pod
        self.notify(pod, old)

    def add_running_pod(self, pod: Pod, node_name: str, start_time: float = 0) -> None:
        """Add a pod that is already running."""
        self.pod(replace(pod, node_name=node_name, start_time=start_time, phase="Running"))

    def add_budget(self, budget: PodDisruptionBudget) -> None:
        """Create a PodDisruptionBudget."""
        self.notify(budget, None)

    def notify(self, new: Any, old: Any) -> None:
        """Send the scheduler a watch event for an object. `old` is None if the object was just created."""
        change = WatchEvent("ADDED" if old is None else "MODIFIED", new, old)
        self.state, effects = observe(self.state, change, self.now)
        self.apply_effects(effects)

    def remove_pod(self, name: str) -> None:
        """Remove a pod from the API server."""
        change = WatchEvent("DELETED", self.pods.pop(name))
        self.state, effects = observe(self.state, change, self.now)
        self.apply_effects(effects)

    def remove_node(self, name: str) -> None:
        """Remove a node from the API server."""
        change = WatchEvent("DELETED", self.nodes.pop(name))
        self.state, effects = observe(self.state, change, self.now)
        self.apply_effects(effects)

    def run_cycle(self) -> Decision | None:
        """Run one scheduling cycle and apply its effects."""
        self.state, decision, effects = schedule_next(self.state, self.now)
        if decision is not None:
            self.messages[decision.pod.name] = decision.message
        self.apply_effects(effects)
        return decision

    def run(self) -> list[Decision]:
        """Run scheduling cycles until the active queue is empty."""
        decisions = []
        while decision := self.run_cycle():
            decisions.append(decision)
        return decisions

    def wait(self, seconds: float) -> list[Decision]:
        """Advance the clock one second at a time, scheduling pods as they become ready."""
        decisions, end = [], self.now + seconds
        while self.now < end:
            self.now += 1
            self.state, effects = tick(self.state, self.now)
            self.apply_effects(effects)
            decisions += self.run()
        return decisions

    def queue_of(self, name: str) -> Place:
        """Return which part of the scheduling queue holds the pod."""
        return self.state.queue.place_of(f"default/{name}")

    def apply_effects(self, effects: tuple[Effect, ...]) -> None:
        """Carry out the scheduler's requests, as the API server would."""
        for effect in effects:
            if isinstance(effect, PatchPodStatus):
                self.messages[effect.pod.name] = effect.message
            match effect:
                case Bind(pod, node_name):
                    if not self.bind_error:
                        self.pod(replace(self.pods[pod.name], node_name=node_name))
                    self.state, follow_ups = bind_finished(
                        self.state, pod, node_name, self.bind_error, self.now
                    )
                    self.apply_effects(follow_ups)
                case PatchPodStatus(pod, _, _, nominated) if pod.name in self.pods and nominated is not None:
                    self.pod(replace(self.pods[pod.name], nominated_node_name=nominated))
                case ClearNomination(pod):
                    self.pod(replace(self.pods[pod.name], nominated_node_name=""))
                case DeleteVictim(pod):
                    victim = self.pods[pod.name]
                    self.pod(replace(victim, deletion_timestamp=self.now, conditions=(PREEMPTED,)))
