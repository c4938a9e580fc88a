"""Describe the messages that a cluster's components exchange, in whole sentences."""

from dataclasses import dataclass
from functools import lru_cache

from kubedev.cluster.state import ClusterState, Message
from kubedev.console import escape_control_chars
from kubedev.views.texts import TEXTS, ui_text

__all__ = ["Caption", "MessageLog", "arrow_label", "caption_of", "node_of", "timeline_label"]


@dataclass(frozen=True, slots=True)
class Caption:
    """The description of one message between two components.

    `source` and `target` are the display names of the sender and the receiver. `text` is a complete sentence.
    """

    number: int
    source: str
    target: str
    text: str
    node: str = ""

    @property
    def route(self) -> str:
        """The sender and the receiver, such as "kubelet → API server"."""
        return self.source if self.source == self.target else f"{self.source} → {self.target}"


def caption_of(state: ClusterState, message: Message, show_status: bool = True) -> Caption:
    """Describe a message. If `show_status` is false, leave out the node's capacity and allocatable."""
    kind, _, name = message.target.partition("/")
    pod = state.store.pods.get(name.rpartition("/")[0]) if kind == "container" else None
    return _caption(message, pod.name if pod else "", show_status)


@lru_cache(4096)  # Cached because the diagram's message table repeats each message at every later step.
def _caption(message: Message, pod: str, show_status: bool) -> Caption:
    """Build a message's caption from a text template in en.toml.

    For a message whose key is `pod-created`, the template is `caption.pod-created`. A template can have variants,
    whose names add a suffix. We use the first variant in this list that exists and applies:

    - `.hidden`, if `show_status` is false.
    - `.dial`, if the message's method is "Dial", which means that the kubelet is connecting to a plugin.
    - `.one`, if the message's count is 1.
    - `.plain`, if a value that the main template needs is empty.
    """
    values = {"node": node_of(message), "pod": pod, **_values(message)}
    key = f"caption.{message.key}"
    variants = {
        f"{key}.hidden": not show_status,
        f"{key}.dial": values.get("method") == "Dial",
        f"{key}.one": values.get("count") == "1",
        f"{key}.plain": any(not value and f"{{{name}}}" in TEXTS[key] for name, value in values.items()),
    }
    chosen = next((variant for variant, applies in variants.items() if applies and variant in TEXTS), key)
    source, target = (ui_text(f"component.{p.partition('/')[0]}") for p in (message.source, message.target))
    return Caption(message.number, source, target, ui_text(chosen, **values), node_of(message))


def node_of(message: Message) -> str:
    """Return the node that a message comes from or goes to, or an empty string."""
    kind, _, name = message.target.partition("/")
    return name if kind == "kubelet" else message.node


def _values(message: Message) -> dict[str, str]:
    return {name: value.lower() if name == "health" else value for name, value in message.values}


def arrow_label(message: Message) -> str:
    """Return the short label for a message's arrow, or an empty string if it has no arrow."""
    return _text_if_defined(f"arrow.{message.key}", message)


def timeline_label(message: Message) -> str:
    """Return the label that marks a user's action on the playback timeline, or "" for any other message."""
    return _text_if_defined(f"tick.{message.key}", message)


def _text_if_defined(key: str, message: Message) -> str:
    return ui_text(key, **_values(message)) if key in TEXTS else ""


class MessageLog:
    """The messages between a cluster's components, printed as one line each. `last` keeps only the latest few."""

    def __init__(self, state: ClusterState, last: int | None = None) -> None:
        if last is not None and last < 0:
            raise ValueError(f"last must be 0 or more, got {last}")
        messages = state.messages if last is None else state.messages[-last:] if last else ()
        self.messages = tuple(caption_of(state, message) for message in messages)
        self._name_nodes = len(state.kubelets) > 1

    def __repr__(self) -> str:
        routes = [
            f"{caption.route} ({caption.node})" if self._name_nodes and caption.node else caption.route
            for caption in self.messages
        ]
        width = max(map(len, routes), default=0)
        lines = (
            escape_control_chars(f"{caption.number:>3}  {route:<{width}}  {caption.text}")
            for caption, route in zip(self.messages, routes, strict=True)
        )
        return "\n".join(lines) or ui_text("messages.none")
