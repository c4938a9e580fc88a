"""The widget that connects the Jupyter kernel to an interactive card, such as a question or a diagram with controls."""

from collections.abc import Callable, Mapping
from pathlib import Path
from typing import Any

import anywidget
import traitlets

from kubedev.views.lesson.page import read_asset

__all__ = ["CardWidget"]

_RESTORED = Path(__file__).parents[1] / "widgets" / "restored.js"


class CardWidget(anywidget.AnyWidget):
    """A widget that shows an HTML card and passes the user's input to `on_input`. Set `html` to update the card.

    If `on_input` returns a file's name and text, the browser downloads that file.
    """

    _esm = _RESTORED.read_text("utf-8") + read_asset("widget.js")
    html = traitlets.Unicode().tag(sync=True)

    def __init__(self, html: str, on_input: Callable[[Mapping[str, Any]], tuple[str, str] | None]) -> None:
        super().__init__(html=html)
        self._on_input = on_input
        # For each view in the page, the number of its last message and the file that this message downloaded.
        self._handled: dict[str, tuple[int, tuple[str, str] | None]] = {}
        self.on_msg(self._receive)

    def bundle(self, html: str, text: str) -> dict[str, Any]:
        """Return the widget's display data, together with fallbacks for pages that can't show widgets."""
        found = self._repr_mimebundle_()
        data = found[0] if isinstance(found, tuple) else found
        return {**(data or {}), "text/html": html, "text/plain": text}

    def _receive(self, _widget: object, content: Mapping[str, Any], _buffers: object) -> None:
        message, download = dict(content), None
        id_ = message.pop("_id", None)
        last_number, last_download = self._handled.get(id_ and id_["view"], (0, None))
        if id_ and id_["number"] <= last_number:
            # The page repeats a message after it reconnects, because it may have missed the redraw or the reply.
            self.send_state("html")
            self.send({"done": True, "download": last_download, "_id": id_})
            return
        try:
            download = self._on_input(message)
        finally:
            if id_:
                self._handled[id_["view"]] = id_["number"], download
            self.send({"done": True, "download": download, "_id": id_})
