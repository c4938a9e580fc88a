"""The DaemonSet controller, which keeps one pod on each eligible node and removes pods from other nodes.

A pod that has failed or succeeded is deleted and recreated, with exponential backoff if it keeps failing.
`daemon_placement` decides which nodes are eligible. Only `_workloads.daemon_set` simulates updates.

Go: `pkg/controller/daemon/daemon_controller.go: manage, podsShouldBeOnNode`.
"""

from collections.abc import Collection, Iterable, Mapping
from contextlib import suppress
from dataclasses import dataclass, replace
from typing import TypeAlias

from kubedev.api.defaults import AdmissionError, PriorityError, default_pod
from kubedev.api.objects import Node, Pod
from kubedev.api.types.admission_policies import AdmissionPolicy
from kubedev.api.types.cluster_objects import Workload
from kubedev.api.types.workloads import daemon_pod
from kubedev.api.validators.admission import admit_pod
from kubedev.cluster.controllers.daemon_placement import may_stay, should_run
from kubedev.cluster.controllers.effects import CreatePod, DeletePod

__all__ = ["BackOff", "BackOffs", "manage", "next_retry"]

INITIAL_BACK_OFF, MAX_BACK_OFF = 1.0, 900.0
"""In seconds. Go: `cmd/kube-controller-manager/app/apps.go: startDaemonSetController`."""


@dataclass(frozen=True, slots=True)
class BackOff:
    """The backoff that delays replacing a pod that keeps failing. Each DaemonSet has its own on each node.

    Attributes:
        since: The time at which the last failed pod was deleted.
        wait: How many seconds must pass after that time before the next failed pod is deleted.
        waits: Whether a failed pod is currently waiting for the backoff to expire.
    """

    since: float
    wait: float = INITIAL_BACK_OFF
    waits: bool = False

    @property
    def over(self) -> float:
        """The time at which the next failed pod can be deleted."""
        return self.since + self.wait

    def expired(self, now: float) -> bool:
        """Return whether the last failure was long enough ago to reset the backoff."""
        return now - self.since > 2 * MAX_BACK_OFF


BackOffs: TypeAlias = Mapping[str, BackOff]
"""The backoffs, keyed by `namespace/daemonset/node`."""


def next_retry(back_offs: BackOffs) -> float | None:
    """Return the earliest time at which a failed pod's backoff ends, or None if no failed pod is waiting."""
    return min((back_off.over for back_off in back_offs.values() if back_off.waits), default=None)


def manage(
    workloads: Iterable[Workload],
    nodes: Iterable[Node],
    pods: Collection[Pod],
    policies: Collection[AdmissionPolicy],
    now: float,
    back_offs: BackOffs,
) -> tuple[BackOffs, tuple[CreatePod | DeletePod, ...]]:
    """Return the updated backoffs, and the requests to create and delete pods.

    A pod that is terminating isn't replaced until it is gone. `policies` holds the PriorityClasses, RuntimeClasses and
    LimitRanges that admission applies to a new pod.
    """
    by_name = {(pod.namespace, pod.name): pod for pod in pods}
    updated = {key: replace(b, waits=False) for key, b in back_offs.items() if not b.expired(now)}
    effects: list[CreatePod | DeletePod] = []
    for workload in (w for w in workloads if w.kind == "DaemonSet"):
        for node in nodes:
            new_pod = daemon_pod(workload, node)
            existing = by_name.get((new_pod.namespace, new_pod.name))
            if existing is None and should_run(workload, node):
                with suppress(AdmissionError):  # the API server rejects the pod, so the node gets none
                    effects.append(CreatePod(_admitted(new_pod, policies, now)))
            elif existing is not None and existing.deletion_timestamp is None:
                key = f"{workload.namespace}/{workload.name}/{node.name}"
                if not may_stay(workload, node) or existing.phase == "Succeeded":
                    effects.append(DeletePod(existing.uid))
                elif existing.phase == "Failed" and key in updated and now < updated[key].over:
                    updated[key] = replace(updated[key], waits=True)
                elif existing.phase == "Failed":
                    updated[key] = doubled_back_off(updated.get(key), now)
                    effects.append(DeletePod(existing.uid))
    return updated, tuple(effects)


def doubled_back_off(previous: BackOff | None, now: float) -> BackOff:
    """Return the backoff after another failed pod has been deleted."""
    return BackOff(now, min(2 * previous.wait, MAX_BACK_OFF)) if previous else BackOff(now)


def _admitted(pod: Pod, policies: Collection[AdmissionPolicy], now: float) -> Pod:
    try:
        pod = admit_pod(default_pod(pod), policies)
    except PriorityError:  # The PriorityClass doesn't exist yet, so the pod gets priority 0.
        pod = replace(pod, priority=0)
    return replace(default_pod(pod), creation_timestamp=now)
