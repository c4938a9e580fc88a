"""The result of `Cluster.apply`."""

from collections.abc import Iterable
from typing import Self

from kubedev.api.manifests import Manifests
from kubedev.console import escape_control_chars
from kubedev.views.texts import ui_text

__all__ = ["Applied"]

_MAX_LINES = 10


class Applied(Manifests):
    """The objects that were applied.

    Printing this result shows one line per object, followed by the `notes`. The notes are remarks for the user, such as
    a warning that a setting has no effect.
    """

    __slots__ = ()

    @classmethod
    def of(cls, loaded: Manifests, notes: Iterable[str]) -> Self:
        """Create the result from the loaded manifests, and append `notes` to the manifests' own notes."""
        return cls(loaded.objects, loaded.skipped, (*loaded.notes, *notes), loaded.configurations)

    def __repr__(self) -> str:
        lines = [
            ui_text("apply.applied", kind=getattr(obj, "kind", type(obj).__name__).lower(), name=obj.name)
            for obj in self.objects[:_MAX_LINES]
        ]
        if len(self.objects) > _MAX_LINES:
            lines.append(ui_text("apply.more", count=len(self.objects) - _MAX_LINES))
        if not self.objects and not self.configurations:
            lines.append(ui_text("apply.nothing"))
        if self.configurations:
            lines.append(ui_text("apply.configured"))
        lines += [ui_text("panel.skipped", kind=skipped.kind, name=skipped.name) for skipped in self.skipped]
        lines += [ui_text("apply.note", note=note) for note in self.notes]
        return "\n".join(map(escape_control_chars, lines))
