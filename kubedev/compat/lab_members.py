"""The names that `Lab`'s methods and actions had before `Cluster` existed."""

from collections.abc import Iterator
from contextlib import contextmanager
from functools import partial
from typing import TYPE_CHECKING, Any

from kubedev.cluster.events import Event
from kubedev.cluster.simulation import Simulation
from kubedev.compat.members import add_old_members, pairs
from kubedev.lab.cluster import Cluster
from kubedev.lab.run.actions import ACTIONS, Action
from kubedev.lab.run.branches import Branches
from kubedev.lab.run.dra import DRAActions
from kubedev.lab.run.nodes import NodeActions
from kubedev.lab.run.panel_state import PanelState
from kubedev.lab.run.plugins import PluginActions
from kubedev.lab.run.pods import PodActions
from kubedev.lab.run.queries import Queries
from kubedev.lab.run.resource_usage import ResourceUsageActions

if TYPE_CHECKING:
    from kubedev.compat.old_views.path.scene import Log
    from kubedev.lab.panel import Panel
    from kubedev.lab.panel_drawing import Draw

__all__ = ["OldLabMembers"]

OLD_ACTION_NAMES = {
    "start_plugin": "plugin",
    "start_driver": "driver",
    "unlist_device": "leave_out",
    "set_usage": "use",
    "set_machine_usage": "machine_uses",
}
ACTIONS.update({old: ACTIONS[current] for current, old in OLD_ACTION_NAMES.items()})


class OldBranches(Branches):
    """`Branches` with its released members. It can also be created without a name: `(make_world, beginning)`."""

    advance = Cluster.advance

    def __init__(
        self,
        name: Any = "lab",
        make_world: Any = None,
        initial_events: Any = (),
        real: bool = False,
        *,
        beginning: Any = (),
    ) -> None:
        if callable(name):
            name, make_world, initial_events = "lab", name, make_world or ()
        super().__init__(name, make_world, initial_events or beginning, real)

    def done(self, action: Action, before: tuple[Simulation, int]) -> None:
        """Record an action."""
        super()._record_action(action, before)

    def _record_action(self, action: Action, before: tuple[Simulation, int]) -> None:
        self.done(action, before)


add_old_members(
    OldBranches,
    pairs(
        "began=_begin_action cluster=simulation end=_shut_down left=live_history rest=suspend resting=suspended "
        "run=history_since wake=resume"
    ),
)


class _TakesOneEvent(Branches):
    """Accept the keyword `event`."""

    def do(self, *events: Event, event: Event | None = None) -> None:
        """Apply events and wait until the cluster is idle."""
        super().do(*events, *([event] if event else []))

    def post(self, *events: Event, event: Event | None = None) -> None:
        """Apply events without waiting."""
        super().post(*events, *([event] if event else []))


class _LikeBranches(type):
    def __subclasscheck__(cls, other: type) -> bool:
        return issubclass(other, Branches) if cls is AnyBranches else super().__subclasscheck__(other)

    def __instancecheck__(cls, instance: object) -> bool:
        return issubclass(type(instance), cls)


class AnyBranches(_TakesOneEvent, OldBranches, metaclass=_LikeBranches):
    """What outside code imports as `Branches`. Every cluster is an instance, but doesn't get the old members."""


class Watched(
    OldBranches, PluginActions, PodActions, NodeActions, ResourceUsageActions, DRAActions, Queries, PanelState
):
    """Stand in for the released base classes of `Lab`, and record actions under their old names."""

    act = Cluster.act

    def log(self, last: int | None = None) -> "Log":
        """Return the messages in the short form that released notebooks describe."""
        from kubedev.compat.old_views.path.scene import Log

        return Log(self.state, last)

    @contextmanager
    def recorded(self) -> Iterator[None]:
        """Within this block, draw the lab as open even if it has been closed."""
        closed, self._shown_as_closed = self._shown_as_closed, False
        try:
            yield
        finally:
            self._shown_as_closed = closed

    def _record_action(self, action: Action, before: tuple[Simulation, int]) -> None:
        name = action.get("do")
        renamed = {**action, "do": OLD_ACTION_NAMES[name]} if name in OLD_ACTION_NAMES else action
        super()._record_action(renamed, before)


add_old_members(Watched, {old: current for current, old in OLD_ACTION_NAMES.items()})
add_old_members(
    Watched,
    pairs(
        "claims_of=explain_claims left_behind=_messages_since_fork look=last_eviction_sync output=logs "
        "missing_resources=_missing_resources samples=_sample_names shown_mode=_shown_mode"
    ),
)


class OldLabMembers(_TakesOneEvent, Cluster, Watched):
    """Add the old names to a `Cluster`."""

    _variable_name = "lab"
    _diagram_rewinds = True

    def show(
        self,
        draw: "Draw | None" = None,
        paced: bool = True,
        since: int | None = None,
        status: bool = True,
        title: str = "",
    ) -> "Panel":
        """Return the live diagram in the layout that released notebooks describe."""
        from kubedev.lab.panel_drawing import draw_path

        return super().show(draw or partial(draw_path, status=status), paced, since, status, title)
