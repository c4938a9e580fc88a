"""The names that `Lab`'s methods and actions had before `Cluster` existed."""

from collections.abc import Iterator
from contextlib import contextmanager
from functools import partial
from typing import TYPE_CHECKING

from kubedev.cluster.events import Event
from kubedev.cluster.simulation import Simulation
from kubedev.lab.cluster import Cluster
from kubedev.lab.run.actions import ACTIONS, Action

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


class OldLabMembers(Cluster):
    """Add the old names to a `Cluster`, and record actions under their old names."""

    _variable_name = "lab"
    _diagram_rewinds = True

    began = Cluster._begin_action
    claims_of = Cluster.explain_claims
    driver = Cluster.start_driver
    end = Cluster._shut_down
    leave_out = Cluster.unlist_device
    look = Cluster.last_eviction_sync
    machine_uses = Cluster.set_machine_usage
    missing_resources = Cluster._missing_resources
    output = Cluster.logs
    plugin = Cluster.start_plugin
    run = Cluster.history_since
    use = Cluster.set_usage

    cluster = property(lambda self: self.simulation)
    left = property(lambda self: self.live_history)
    left_behind = property(lambda self: self._messages_since_fork)
    resting = property(lambda self: self.suspended)
    samples = property(lambda self: self._sample_names)
    shown_mode = property(lambda self: self._shown_mode)

    def do(self, *events: Event, event: Event | None = None) -> None:
        """Apply events and wait until the cluster is idle."""
        super().do(*events, *([event] if event else []))

    def post(self, *events: Event, event: Event | None = None) -> None:
        """Apply events without waiting."""
        super().post(*events, *([event] if event else []))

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

    def log(self, last: int | None = None) -> "Log":
        """Return the messages in the short form that released notebooks describe."""
        from kubedev.compat.old_views.path.scene import Log

        return Log(self.state, last)

    def rest(self) -> None:
        """Call `suspend`."""
        self.suspend()

    def wake(self) -> None:
        """Call `resume`."""
        self.resume()

    def done(self, action: Action, before: tuple[Simulation, int]) -> None:
        """Record an action."""
        self._record_action(action, before)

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
