"""Small released functions that kubedev itself doesn't need."""

from collections.abc import Callable, Generator, Iterable, Mapping
from typing import TypeVar

from kubedev.api.messages import Answer, Call
from kubedev.api.parsing.kinds import Object
from kubedev.api.types.cluster_objects import Workload
from kubedev.core.device_state import DeviceManagerState, Ids
from kubedev.views.style import SIZE_TEXT, text_width
from kubedev.views.texts import TEXTS


def refuse_duplicates(found: Iterable[Object], known: set[tuple[str, str, str]]) -> None:
    """ValueError where an object of the same kind and name came before; else its name is noted."""
    for each in found:
        kind = each.kind if isinstance(each, Workload) else type(each).__name__
        key = (kind, getattr(each, "namespace", ""), each.name)
        if key in known:
            raise ValueError(f'{kind} "{each.name}" already exists: give each object a name of its own')
        known.add(key)


def running_containers(state: DeviceManagerState, pod_uid: str) -> Ids:
    """The pod's containers that ran when the kubelet started."""
    return state.running.get(pod_uid, frozenset())


R = TypeVar("R")
S = TypeVar("S")


def carry(
    conversation: Generator[tuple[S, Call], tuple[S, Answer], R], answer: Callable[[Call], Answer]
) -> R:
    """Carry a conversation to its end: `answer` is the plugin."""
    try:
        state, call = next(conversation)
        while True:
            state, call = conversation.send((state, answer(call)))
    except StopIteration as end:
        result: R = end.value
        return result


def fit_middle(
    text: str, width: float, size: float = SIZE_TEXT, *, bold: bool = False, mono: bool = False
) -> str:
    """Return `text`, its middle replaced by an ellipsis where it is too wide: names differ at their end."""
    if text_width(text, size, bold=bold, mono=mono) <= width:
        return text
    for kept in range(len(text) - 1, 1, -1):
        shorter = text[: kept - kept // 2] + "…" + text[len(text) - kept // 2 :]
        if text_width(shorter, size, bold=bold, mono=mono) <= width:
            return shorter
    return "…"


def register(messages: Mapping[str, str]) -> None:
    """Add texts to the catalog. Raises ValueError if a key is already in it."""
    if taken := sorted(messages.keys() & TEXTS.keys()):
        raise ValueError(f"these keys already have a text: {', '.join(taken)}")
    TEXTS.update(messages)
