"""Private details of a cluster that its live diagram (`Cluster.show`) needs.

The live run is the cluster's main simulation, and a fork is a branch that starts at an earlier step of its history. See
`kubedev.lab.run.branches`.
"""

from collections.abc import Iterable
from functools import cached_property
from typing import Literal, Protocol

from kubedev.api.objects import Pod
from kubedev.lab.run.apply_manifest import manifests, requested_resources
from kubedev.lab.run.branches import Branches

__all__ = ["PanelState"]


class AttachedDiagram(Protocol):
    """The interface that a cluster uses to control its diagram. `sleep` stops the diagram's updates."""

    def sleep(self) -> None: ...


class PanelState(Branches):
    """A mixin of `Cluster` with the private members that `kubedev.lab.panel` reads."""

    _panel: AttachedDiagram | None = None  # The diagram that is following this cluster.
    _shown_as_closed = False
    _diagram_rewinds = False  # Whether stepping through the diagram also rewinds the cluster.
    _variable_name = "cluster"  # The name that the diagram uses when it shows actions as code.

    @cached_property
    def _sample_texts(self) -> dict[str, str]:
        """The text of each sample manifest that the user can apply from the diagram, by name.

        This is cached, because reading files is slow when kubedev runs in a browser.
        """
        paths = sorted(manifests().items(), key=lambda item: (item[0] != "one-gpu", item[0]))
        paths = [
            item for item in paths if not item[0].startswith("nvidia-device-plugin")
        ]  # Installed with kubectl.
        return {name: path.read_text("utf-8", errors="replace") for name, path in paths if path.is_file()}

    @property
    def _sample_names(self) -> tuple[str, ...]:
        return tuple(self._sample_texts)

    def _reopen(self) -> None:
        """Start a closed cluster again, in the state in which it was closed."""
        if self.closed:
            self.back_to_live()
            self._shown_as_closed, self._suspended = False, True
            self.resume()

    @property
    def _shown_mode(self) -> Literal["live", "memory", "replay", "fork", "asleep", "closed"]:
        """The mode that the diagram shows.

        This is the cluster's `mode`, with three exceptions. It is "closed" for a closed cluster, "asleep" for a live
        cluster that is suspended, and "memory" for a live cluster that runs in memory instead of on real sockets.
        """
        if self._shown_as_closed:
            return "closed"
        if self.mode == "live" and self.suspended:
            return "asleep"
        return "memory" if self.mode == "live" and not self.real else self.mode

    @property
    def _messages_since_fork(self) -> int | None:
        """The number of messages between components in the live run since the fork began, or None without a fork."""
        history = self.live_history
        if self.forked_at is None or not history.first <= self.forked_at < len(history):
            return None
        return len(history.state.messages) - len(history[self.forked_at].state.messages)

    def _missing_resources(self, pods: Iterable[Pod]) -> list[str]:
        """Return the extended resources that the pods request and that no node has."""
        nodes = self.state.store.nodes.values()
        return [
            name
            for name in sorted(requested_resources(pods))
            if not any(name in node.allocatable and node.allocatable[name].value() > 0 for node in nodes)
        ]
