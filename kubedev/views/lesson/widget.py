"""The widget that connects a question's or an explorer's card to the kernel."""

from collections.abc import Callable, Mapping
from pathlib import Path
from typing import Any

import anywidget
import traitlets

from kubedev.views.lesson.page import read_asset

__all__ = ["CardWidget"]

_RESTORED = Path(__file__).parents[1] / "widgets" / "restored.js"


class CardWidget(anywidget.AnyWidget):
    """Show a card, pass the reader's input to `on_input`, and update the card's parts when `html` changes."""

    _esm = _RESTORED.read_text("utf-8") + read_asset("widget.js")
    html = traitlets.Unicode().tag(sync=True)

    def __init__(self, html: str, on_input: Callable[[Mapping[str, Any]], None]) -> None:
        super().__init__(html=html)
        self._on_input = on_input
        self.on_msg(self._receive)

    def bundle(self, html: str, text: str) -> dict[str, Any]:
        """Return the widget's display data, together with fallbacks for pages that can't show widgets."""
        found = self._repr_mimebundle_()
        data = found[0] if isinstance(found, tuple) else found
        return {**(data or {}), "text/html": html, "text/plain": text}

    def _receive(self, _widget: object, content: Mapping[str, Any], _buffers: object) -> None:
        try:
            self._on_input(content)
        finally:
            self.send({"done": True})
