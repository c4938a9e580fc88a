"""Stand in for `kubedev.views.live`, whose LivePicture could be updated and clicked."""

import time
from collections.abc import Callable, Mapping, Sequence

from kubedev.views.picture import Picture
from kubedev.views.widgets.live import frames_html
from kubedev.views.widgets.stage import Frame, Stage


class LivePicture(Stage):
    """A diagram that `show` replaces in place.

    `on_action` receives the action of a mark that the reader clicks. `frames` returns the diagrams that an exported
    notebook steps through.
    """

    def __init__(
        self,
        picture: Picture,
        *,
        on_action: Callable[[str], None] | None = None,
        frames: Callable[[], Sequence[Picture]] | None = None,
        clock: Callable[[], float] = time.monotonic,
    ) -> None:
        self._exported_frames = frames

        def forward(action: Mapping[str, object], _at: int, _control: str) -> None:
            if on_action is not None:
                on_action(str(action.get("do", "")))

        super().__init__([Frame(picture)], on_action=forward if on_action else None, clock=clock)

    def show(self, picture: Picture) -> None:
        """Replace the diagram."""
        self.put(0, [Frame(picture)], at=0)

    def without_kernel(self, start: int | None = 0) -> dict[str, str]:
        """Return the text and HTML that a page without a kernel shows."""
        pictures = self._exported_frames() if self._exported_frames else [self.picture]
        text = f"{self.picture.title}. {self.picture.sentence}"
        return {"text/html": frames_html(pictures, start or 0), "text/plain": text}
