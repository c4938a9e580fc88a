"""The status that a scheduler plugin returns.

It has a code, such as Unschedulable, and a list of reasons. The reasons use the same wording as Kubernetes.
"""

from dataclasses import dataclass
from enum import Enum
from typing import Any

__all__ = ["SUCCESS", "Code", "Status"]


class Code(Enum):
    """A status code. The values are the names that Go prints.

    Go: `pkg/scheduler/framework/interface.go: Code`.
    """

    SUCCESS = "Success"
    ERROR = "Error"
    UNSCHEDULABLE = "Unschedulable"
    """The pod doesn't fit now, but removing other pods might help, so preemption considers this node."""
    UNSCHEDULABLE_AND_UNRESOLVABLE = "UnschedulableAndUnresolvable"
    """The pod doesn't fit, and removing other pods wouldn't help, so preemption skips this node."""
    WAIT = "Wait"
    """A Permit plugin wants the pod to wait before it is bound."""
    SKIP = "Skip"
    """The plugin doesn't apply to this pod.

    If a plugin's PreFilter returns this, its Filter isn't called. If its PreScore does, its Score isn't called.
    """
    PENDING = "Pending"
    """The pod must wait for something outside the scheduler. After the wait, the pod is retried without a backoff."""


@dataclass(frozen=True, slots=True)
class Status:
    """The result of a plugin call. `reasons` are shown to the user, and `plugin` is the name of the plugin.

    `why` holds the data behind the reasons, such as the untolerated taint or the insufficient resources, so that
    diagrams can show it. Each plugin documents what it puts there.

    Go: `pkg/scheduler/framework/interface.go: Status`.
    """

    code: Code
    reasons: tuple[str, ...] = ()
    plugin: str = ""
    why: tuple[Any, ...] = ()

    @property
    def is_success(self) -> bool:
        """Whether the pod passed."""
        return self.code is Code.SUCCESS

    @property
    def is_skip(self) -> bool:
        """Whether the plugin doesn't apply to the pod."""
        return self.code is Code.SKIP

    @property
    def is_rejected(self) -> bool:
        """Whether the plugin rejected the pod. An internal error doesn't count as a rejection."""
        return self.code in (Code.UNSCHEDULABLE, Code.UNSCHEDULABLE_AND_UNRESOLVABLE, Code.PENDING)

    @property
    def message(self) -> str:
        """The reasons joined by commas, like Go's `Status.Message`."""
        return ", ".join(self.reasons)


SUCCESS = Status(Code.SUCCESS)
