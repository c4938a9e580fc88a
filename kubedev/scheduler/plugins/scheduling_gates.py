"""The SchedulingGates plugin, which keeps a pod out of the active queue while it has `spec.schedulingGates`."""

from dataclasses import dataclass

from kubedev.api.objects import Pod
from kubedev.scheduler.status import SUCCESS, Code, Status

__all__ = ["SchedulingGates"]


@dataclass(frozen=True, slots=True)
class SchedulingGates:
    """Block a pod until all of its scheduling gates have been removed.

    Go: `pkg/scheduler/framework/plugins/schedulinggates/scheduling_gates.go`.
    """

    name: str = "SchedulingGates"

    def pre_enqueue(self, pod: Pod) -> Status:
        """Block the pod if it has any scheduling gates."""
        if not pod.scheduling_gates:
            return SUCCESS
        reasons = (f"waiting for scheduling gates: [{' '.join(pod.scheduling_gates)}]",)
        return Status(Code.UNSCHEDULABLE_AND_UNRESOLVABLE, reasons, self.name)
