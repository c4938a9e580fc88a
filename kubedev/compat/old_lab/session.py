"""`Lab`, the cluster class of earlier releases. New code uses `kubedev.Cluster`."""

import threading
from collections.abc import Sequence
from pathlib import Path
from typing import Literal

from kubedev.api.objects import Node
from kubedev.compat.lab_members import OldLabMembers
from kubedev.kubelet.config import KubeletConfig
from kubedev.lab.run import idle
from kubedev.lab.run.apply_manifest import manifests, new_node
from kubedev.views.texts import ui_text

__all__ = ["KubeletConfig", "Lab", "manifests", "new_node"]

MAX_OPEN_LABS = 4

_open_labs: dict[str, "Lab"] = {}


class Lab(OldLabMembers):
    """A `Cluster` that is identified by its name, and that also has the method names of earlier releases.

    Creating a lab closes any open lab with the same name. At most four labs can be open, so creating a fifth one
    closes the oldest.
    """

    def __init__(
        self,
        name: str = "lab",
        nodes: int | Sequence[Node] = 2,
        transport: Literal["grpc", "memory"] = "grpc",
        plugins: Literal["process", "thread"] = "process",
        config: KubeletConfig | str | Path | None = None,
        scheduler: str | Path | None = None,
        scheduler_plugins: Sequence[type] = (),
    ) -> None:
        super().__init__(
            nodes,
            name=name,
            transport=transport,
            plugins=plugins,
            config=config,
            scheduler=scheduler,
            scheduler_plugins=scheduler_plugins,
        )
        _open_labs[name] = self

    def suspend(self) -> None:
        """Stop the lab's processes until it is used again. This does nothing if the lab has no real processes."""
        if self.real:
            super().suspend()

    def resume(self) -> None:
        """Start a suspended lab's processes again. If this is called from a notebook cell, print a note about it."""
        if self.suspended and threading.current_thread() is threading.main_thread():
            print(ui_text("lab.woken", name=self.name, minutes=round(idle.IDLE_TIMEOUT / 60)))
        super().resume()

    def close(self) -> None:
        """Stop the lab for good. Its history stays readable, and closing it again does nothing."""
        if _open_labs.get(self.name) is self:
            del _open_labs[self.name]
        super().close()

    def _reopen(self) -> None:
        super()._reopen()
        _open_labs[self.name] = self

    def _make_room(self) -> None:
        for older in [self.name] if self.name in _open_labs else list(_open_labs)[: -(MAX_OPEN_LABS - 1)]:
            _open_labs.pop(older).close()
        super()._make_room()
