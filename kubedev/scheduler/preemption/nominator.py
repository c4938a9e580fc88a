"""Track which node each pending pod is *nominated* to, meaning that preemption has made room for it there.

The scheduler keeps nominations in memory, because an update to `status.nominatedNodeName` takes time to come
back from the API server.

Go source: `pkg/scheduler/backend/queue/nominator.go`.
"""

from collections.abc import Mapping
from dataclasses import dataclass, field

from kubedev.api.objects import Pod

__all__ = ["Nominator"]


@dataclass(frozen=True, slots=True)
class Nominator:
    """Each nominated pod and its node, keyed by the pod's UID, in order of nomination."""

    nominations: Mapping[str, tuple[Pod, str]] = field(default_factory=dict)

    def add(self, pod: Pod, node_name: str | None = None) -> "Nominator":
        """Nominate the pod to a node.

        If `node_name` is None, use the pod's `status.nominatedNodeName`. If the name is "", remove the pod's
        nomination.

        Go: `nominator.addNominatedPodUnlocked`. The Go function differs in that it stores "" like any other node name.
        """
        node = pod.nominated_node_name if node_name is None else node_name
        rest = self.delete(pod.uid)
        return Nominator({**rest.nominations, pod.uid: (pod, node)}) if node else rest

    def update(self, old: Pod, new: Pod) -> "Nominator":
        """Replace a pending pod with its new version.

        If neither `old` nor `new` has `status.nominatedNodeName` set, the pod keeps the nomination that is stored here.
        Otherwise, the nomination comes from the status of `new`.

        Go: `nominator.UpdateNominatedPod`.
        """
        remembered = self.nominations.get(old.uid)
        status_has_nomination = bool(old.nominated_node_name or new.nominated_node_name)
        return self.delete(old.uid).add(
            new, None if status_has_nomination or remembered is None else remembered[1]
        )

    def delete(self, uid: str) -> "Nominator":
        """Remove the pod's nomination, if it has one."""
        if uid not in self.nominations:
            return self
        return Nominator({key: value for key, value in self.nominations.items() if key != uid})

    def node_of(self, uid: str) -> str:
        """Return the node that the pod is nominated to, or "" if there is none."""
        return self.nominations[uid][1] if uid in self.nominations else ""

    def pods_for_node(self, node_name: str) -> tuple[Pod, ...]:
        """Return the pods that are nominated to this node. Go: `nominator.nominatedPodsForNode`."""
        if not self.nominations:
            return ()
        return tuple(pod for pod, node in self.nominations.values() if node == node_name)
