"""`Stage`, a widget that shows a series of diagrams (frames) with playback controls below them.

The browser page stores each frame as a patch to the previous one (see `patches.py`), and steps through the frames by
itself. That is why playback works in a saved notebook without a kernel. The kernel adds frames and receives the
user's actions. If the user changes the cluster at an earlier frame, the kernel continues with a copy of the cluster
(a fork) and replaces all later frames. stage.js is the browser side of this widget.

A diagram can contain controls, such as buttons. Each control has a key, which is a string that identifies it. When the
user operates a control, the page sends an action, which is a dict that says what to do.

`Stage.put` is safe to call from any thread and at any rate, because updates to the browser are throttled.
"""

import json
import time
import zlib
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass
from html import escape
from itertools import pairwise
from typing import TYPE_CHECKING, Any, Literal
from uuid import uuid4

import traitlets

from kubedev.views.patches import Document, JsonPatch, make_patch, render_document, to_json
from kubedev.views.picture import Box, Picture
from kubedev.views.texts import templates, ui_text
from kubedev.views.widgets.live import frames_html, with_frames
from kubedev.views.widgets.page import SharedAssetsWidget, loader_script
from kubedev.views.widgets.throttle import Throttle

__all__ = ["SAVED_BYTES", "Frame", "Kind", "Mode", "Stage", "with_saved_frames"]

SAVED_BYTES = 200_000
"""The maximum size of the frames that a notebook saves for one widget. The oldest frames are dropped first."""

Kind = Literal["message", "you", "health", "healthy"]
"""A frame's marker on the timeline.

"message" is an ordinary step, and "you" is an action by the user. "health" means that a device failed, and "healthy"
means that a device recovered.
"""

Mode = Literal["live", "memory", "fork", "asleep", "paused", "closed", "plain", "turned"]
"""The state of the cluster in the last frame.

- "live": The cluster runs real processes.
- "memory": The cluster simulates its processes.
- "fork": The cluster is a copy that continues from an earlier step.
- "asleep": The cluster stopped its processes while it was idle.
- "paused": The widget isn't being updated when the cluster changes.
- "closed": The cluster has been shut down.
- "plain": There is no cluster, just a fixed series of diagrams.
- "turned": There is no cluster, and the user has changed one of the diagram's controls.
"""

if TYPE_CHECKING:
    ShownMode = Mode  # Tab completion (jedi) breaks on a property that is annotated with a Literal.


@dataclass(frozen=True, slots=True)
class Frame:
    """One diagram in a series.

    `kind` selects its marker on the timeline, `label` appears above that marker, and `clock` appears in the toolbar.
    """

    picture: Picture
    kind: Kind = "message"
    label: str = ""
    clock: str = ""


class Stage(SharedAssetsWidget):
    """A series of diagrams that the user can step through, play and interact with.

    Args:
        since: The index of the frame to start at. The default is the last one.
        play: Whether to play new frames automatically instead of jumping to the last one.
        forms: Maps an action's name to a form that the user fills in before the action is sent.
        bar: Extra buttons for the toolbar, as (label, action) pairs.
        on_action: Called with an action, the index of the frame on screen, and the key of the control.
        on_seek: Called with the index of the frame that the user moves to.
        on_width: Called with the width of the output area.
        on_look: Called for every message from the page, including the heartbeat that it sends while it is visible.
        graph: Called with a frame's index when the user opens the graph section. It returns the diagram to show there.
    """

    _esm = loader_script("picture.js", "stage.js")
    whole = traitlets.Dict().tag(sync=True, to_json=lambda _value, widget: widget._full_state())
    update = traitlets.Dict().tag(sync=True, to_json=lambda value, _widget: _serialize(value))

    def __init__(
        self,
        frames: Sequence[Frame],
        *,
        since: int | None = None,
        mode: Mode = "plain",
        play: bool = False,
        forms: Mapping[str, Any] | None = None,
        bar: Sequence[tuple[str, Mapping[str, Any]]] = (),
        on_action: Callable[[Mapping[str, Any], int, str], None] | None = None,
        on_seek: Callable[[int], None] | None = None,
        on_width: Callable[[int], None] | None = None,
        on_look: Callable[[], None] | None = None,
        graph: Callable[[int], Picture] | None = None,
        clock: Callable[[], float] = time.monotonic,
    ) -> None:
        if not frames:
            raise ValueError("expected at least one frame to show")
        self._throttle = Throttle(self._transmit, clock)
        self._lock = self._throttle.lock
        self._id = uuid4().hex  # Identifies this widget in the page.
        self._update_number = 0
        self._frames = list(frames)
        self._at = len(frames) - 1 if since is None else since
        self._fields: dict[str, Any] = {"mode": mode, "play": play, "move": 0, "code": "", "ghost": None}
        self._fields |= {"since": self._at, "report": None, "forms": dict(forms or {}), "bar": list(bar)}
        # These are sent with the next update only, and the page doesn't store them.
        self._one_time_fields: dict[str, Any] = {}
        # The page has `_page_frames` frames, of which the first `_valid_frames` are up to date.
        self._valid_frames = self._page_frames = len(frames)
        self._changed_fields: set[str] = set()
        self._last_sent: tuple[int, Document] | None = None  # The index and rendering of the last frame sent.
        self._on_action, self._on_seek, self._on_width = on_action, on_seek, on_width
        self._on_look = on_look
        self._graph_of_frame = graph
        super().__init__()
        self.on_msg(self._handle_message)

    @property
    def frames(self) -> tuple[Frame, ...]:
        """All frames so far."""
        return tuple(self._frames)

    @property
    def at(self) -> int:
        """The index of the frame on screen. It may be out of date, because the page plays by itself."""
        return self._at

    @property
    def mode(self) -> "ShownMode":
        """The state of the cluster in the last frame, such as "live" or "fork"."""
        mode: Mode = self._fields["mode"]
        return mode

    @property
    def picture(self) -> Picture:
        """The diagram on screen."""
        return self._frames[min(self._at, len(self._frames) - 1)].picture

    def put(self, keep: int, frames: Sequence[Frame], **fields: Any) -> None:
        """Replace all frames from the index `keep` onward with `frames`.

        `fields` updates the widget's other state, such as `mode` (see `_full_state`). It can also hold these commands:

        - `at=N` jumps to frame N.
        - `begin=N` plays from frame N to the end, if autoplay is on.
        - `resume=True` continues playing from the frame on screen.
        """
        with self._lock:
            self._valid_frames = min(self._valid_frames, keep)
            was_last = self._at >= min(keep, len(self._frames) - 1)
            self._frames[keep:] = frames
            for name, value in fields.items():
                if name in _ONE_TIME_FIELDS:
                    self._one_time_fields[name] = value
                elif self._fields[name] != value:
                    self._fields[name] = value
                    self._changed_fields.add(name)
            if "at" in fields or was_last:
                self._at = min(fields.get("at", len(self._frames)), len(self._frames) - 1)
            if (
                self._valid_frames < max(len(self._frames), self._page_frames)
                or self._changed_fields
                or self._one_time_fields
            ):
                self._throttle.send_soon()

    def seek(self, at: int) -> None:
        """Show a frame."""
        with self._lock:  # Don't let a frame arrive between `len` and `put`.
            self.put(len(self._frames), (), at=at)

    def report(self, text: str, control: str = "", *, error: bool = True) -> None:
        """Show an error or a note below the diagram. If `text` is empty, remove the current one.

        `control` is the key of the control that caused the message. An error reopens that control's form, if any.
        """
        report = {"text": text, "control": control, "error": error} if text else None
        with self._lock:
            self.put(len(self._frames), (), report=report)

    def tell(self, control: str, at: int) -> None:
        """Show a box's tooltip as a note below the diagram, even if the user has closed that note before.

        `control` is the key of the box, and `at` is the index of the frame.
        """
        notes = {m.key: m.tooltip for m in self._frames[at].picture.marks if isinstance(m, Box)}
        self.report("")
        self.report(notes.get(control, ""), control, error=False)

    def flush(self) -> None:
        """Send any throttled update immediately."""
        self._throttle.send_now()

    def _transmit(self) -> bool:
        """Send the pending changes to the page, and return whether there were any."""
        changes: dict[str, Any] = {
            name: self._fields[name] for name in self._changed_fields
        } | self._one_time_fields
        if self._valid_frames < max(len(self._frames), self._page_frames):
            changes |= self._new_frames()
        if changes:
            self._update_number += 1
            self._valid_frames = self._page_frames = len(self._frames)
            self._changed_fields, self._one_time_fields = set(), {}
            self.update = {"number": self._update_number, "move": self._fields["move"], **changes}
        return bool(changes)

    def _new_frames(self) -> dict[str, Any]:
        """Return the frames that the page lacks, as patches that start from the last frame that it keeps."""
        keep, frames = self._valid_frames, self._frames[self._valid_frames :]
        out: dict[str, Any] = {"keep": keep, "ticks": _ticks(frames)}
        if keep and self._last_sent is not None and self._last_sent[0] == keep - 1:
            last = self._last_sent[1]
        else:
            last = render_document(self._frames[max(keep - 1, 0)].picture)
        if keep == 0:
            out["first"] = to_json(last)
            frames = frames[1:]
        steps: list[JsonPatch] = []
        for frame in frames:
            new = render_document(frame.picture)
            steps.append(make_patch(last, new))
            last = new
        self._last_sent = len(self._frames) - 1, last
        return out | {"steps": steps}

    def _full_state(self) -> dict[str, Any]:
        """Return the widget's complete state, which the page calls `whole`.

        Saved notebooks contain these keys, so they keep their short names:

        - `number` counts the updates, so that the page can tell when it has missed one.
        - `first` is the first frame, and `steps` has a patch for each later one.
        - `ticks` has the [kind, label, clock] of each frame, for the timeline.
        - `acts` and `graphs` say whether the widget handles actions and can draw graphs.
        - `limit` is the size limit for saved frames, and `words` has the labels of the user interface.
        - `move` counts how many times the user has gone to another frame or sent an action. If the kernel tells the
          page to jump to a frame, but the user has done one of those things in the meantime, the page ignores the
          jump.
        - `code` is Python code that repeats the user's actions, and `ghost` describes where a fork began.
        - `report` is the error or note below the diagram, and `at` is the index of the frame on screen.

        The other keys are the widget's `id` and the arguments of the constructor.
        """
        with self._lock:
            documents = [render_document(frame.picture) for frame in self._frames]
            self._last_sent = len(documents) - 1, documents[-1]
            return {
                "id": self._id,
                "number": self._update_number,
                "first": to_json(documents[0]),
                "steps": [make_patch(a, b) for a, b in pairwise(documents)],
                "ticks": _ticks(self._frames),
                "acts": self._on_action is not None,
                "graphs": self._graph_of_frame is not None,
                "limit": SAVED_BYTES,
                "words": templates("stage"),
                **self._fields,
                "at": self._at,
            }

    def _handle_message(self, _widget: object, content: Mapping[str, Any], _buffers: object) -> None:
        if self._on_look is not None:
            self._on_look()
        if "act" in content or "has" in content:
            self.send({})  # Without this receipt, the page says that it is waiting.
        # After a reconnection, `has` is the number of the last update that the page received.
        if content.get("want") == "whole" or content.get("has", self._update_number) != self._update_number:
            with self._lock:
                self._update_number += 1
                self.update = {"number": self._update_number, "whole": self._full_state()}
        if "move" in content:
            self._fields["move"] = int(content["move"])
        if "width" in content and self._on_width is not None:
            self._on_width(int(content["width"]))
        if "graph" in content and self._graph_of_frame is not None:
            drawn = to_json(
                render_document(self._graph_of_frame(self._frame_index({"at": content["graph"]})))
            )
            with self._lock:
                self.put(len(self._frames), (), graph=drawn)
        if "awaits" in content:
            self._answer_form(str(content["awaits"]))
        if "act" in content and self._on_action is not None:
            with self._lock:  # Don't let a frame arrive between finding the index and acting on it.
                self._on_action(content["act"], self._frame_index(content), str(content.get("control", "")))
        elif "at" in content:
            self._at = self._frame_index(content)
            if self._on_seek is not None:
                self._on_seek(self._at)

    def _answer_form(self, control: str) -> None:
        """Tell the page that the action from this control's form is done."""
        with self._lock:
            self.put(len(self._frames), (), answered=control)

    def _frame_index(self, content: Mapping[str, Any]) -> int:
        """Return the index of the frame that a message from the page refers to.

        If the message has `end`, the page is showing the last frame that it has. In that case, return the index of the
        kernel's newest frame, even if the page hasn't received that frame yet.
        """
        last = len(self._frames) - 1
        return last if content.get("end") else min(max(int(content["at"]), 0), last)

    def _repr_mimebundle_(self, **options: Any) -> Any:
        """Return the widget's display data, plus a fallback for viewers without a kernel or saved widget state."""
        bundle = super()._repr_mimebundle_(**options)
        data = bundle[0] if isinstance(bundle, tuple) else bundle
        if data is not None:
            data.update(self.still())
        return bundle

    def still(self) -> dict[str, str]:
        """Return a static copy of the frames as text and HTML, with a note on how to get the interactive version."""
        formats = Stage.without_kernel(self)
        return {**formats, "text/html": formats["text/html"] + _static_note()}

    def without_kernel(self, start: int | None = None) -> dict[str, str]:
        """Return self-contained HTML with all frames, plus one line of text. `start` is the frame to show first."""
        pictures = [frame.picture for frame in self._frames]
        text = f"{self.picture.title}. {self.picture.sentence}"
        at = self._at if start is None else start
        html = frames_html(pictures, min(at, len(pictures) - 1))  # That frame may not have been added yet.
        return {"text/html": html, "text/plain": text}


def with_saved_frames(html: str, whole: Mapping[str, Any]) -> str:
    """Update a widget's HTML fallback with the frames saved in the notebook. `whole` is the saved widget state."""
    return with_frames(html.removesuffix(_static_note()), whole["first"], whole["steps"], whole["at"])


def _static_note() -> str:
    return f'<p class="kd kubedev">{escape(ui_text("stage.still"))}</p>'


def _serialize(update: Mapping[str, Any]) -> bytes | str:
    """Serialize an update for the page, and compress it unless it is small and has at most one frame.

    Frames are similar to each other, so they compress to about a fifth of their size. For a small update, decompression
    would take more time than it saves.
    """
    text = json.dumps(update, ensure_ascii=False)
    short = len(update.get("steps", ())) <= 1 and len(text) <= _MAX_UNCOMPRESSED_CHARS
    return text if short else zlib.compress(text.encode())


_MAX_UNCOMPRESSED_CHARS = 8_000
_ONE_TIME_FIELDS = {"answered", "at", "begin", "graph", "resume"}


def _ticks(frames: Sequence[Frame]) -> list[list[str]]:
    return [[frame.kind, frame.label, frame.clock] for frame in frames]
