"""Run the PostFilter plugins, which try to make room for a pod that fits no node.

A *cycle* is one attempt to schedule one pod. A plugin that makes room on a node, for example by preempting other pods,
*nominates* that node. The pod's `status.nominatedNodeName` then records where the pod is expected to run.

Go source: `pkg/scheduler/framework/runtime/framework.go: RunPostFilterPlugins`.
"""

from dataclasses import dataclass

from kubedev.api.immutable import replace
from kubedev.api.objects import Pod
from kubedev.scheduler.cache.snapshot import Snapshot
from kubedev.scheduler.diagnosis import NodeToStatus
from kubedev.scheduler.framework import CycleState, Framework
from kubedev.scheduler.status import SUCCESS, Code, Status

__all__ = ["FailedCycle", "PostFilterResult", "run_post_filters"]


@dataclass(frozen=True, slots=True)
class FailedCycle:
    """A cycle in which the pod didn't fit on any node. This is the input to a PostFilter plugin."""

    framework: Framework
    pod: Pod
    snapshot: Snapshot
    state: CycleState
    statuses: NodeToStatus


@dataclass(frozen=True, slots=True)
class PostFilterResult:
    """The result of a PostFilter plugin.

    - After a success, `nominated_node_name` is the node on which the plugin made room. After a failure, it is either
      None, which keeps the pod's current nomination, or "", which clears it.
    - `why` holds the plugin's details, such as the `Preemption` record of DefaultPreemption.
    - `before` holds the details of the plugins that ran earlier and couldn't help.
    """

    status: Status = SUCCESS
    nominated_node_name: str | None = None
    why: object = None
    before: tuple[object, ...] = ()

    @property
    def message(self) -> str:
        """The text to append to the `FailedScheduling` message. It is empty after a success."""
        return self.status.message

    @property
    def accounts(self) -> tuple[object, ...]:
        """The `why` details of all plugins that ran, in order."""
        latest = () if any(details is self.why for details in (None, *self.before)) else (self.why,)
        return (*self.before, *latest)


def run_post_filters(cycle: FailedCycle) -> PostFilterResult | None:
    """Run the PostFilter plugins until one returns a code other than Unschedulable.

    If they all return Unschedulable, the result combines their reasons. Its `nominated_node_name` comes from the last
    plugin that set that field. If there are no PostFilter plugins, return None.
    """
    combined: PostFilterResult | None = None
    earlier_details: tuple[object, ...] = ()
    for plugin in cycle.framework.at("post_filter"):
        result: PostFilterResult = replace(plugin.post_filter(cycle), before=earlier_details)
        if result.status.code is not Code.UNSCHEDULABLE:
            return result
        earlier_details = (*earlier_details, result.why) if result.why is not None else earlier_details
        if combined is None:
            combined = result
            continue
        nominating = combined if result.nominated_node_name is None else result
        reasons = combined.status.reasons + result.status.reasons
        status = Status(Code.UNSCHEDULABLE, reasons, combined.status.plugin)
        combined = PostFilterResult(
            status, nominating.nominated_node_name, result.why or combined.why, earlier_details
        )
    return combined
