"""Format NUMA masks, and sort IDs in natural order."""

from kubedev.kubelet.topology.bitmask import nodes_of
from kubedev.views.texts import ui_text

__all__ = ["format_mask", "natural_list", "natural_sort_key"]


def format_mask(mask: int | None) -> str:
    """Format a NUMA bit mask as a set of nodes. For example, 0b11 becomes `{0,1}`. None means any node."""
    if mask is None:
        return ui_text("mask.any")
    return ui_text("mask.nodes", nodes=",".join(map(str, nodes_of(mask))))


def natural_sort_key(text: str) -> tuple[tuple[int, str], ...]:
    """Return a sort key that puts `gpu-2` before `gpu-10`."""
    parts: list[tuple[int, str]] = []
    digits = ""
    for character in text:
        if character.isascii() and character.isdigit():
            digits += character
            continue
        if digits:
            parts.append((int(digits), ""))
            digits = ""
        parts.append((-1, character))
    return (*parts, (int(digits), "")) if digits else tuple(parts)


def natural_list(ids: frozenset[str] | tuple[str, ...]) -> str:
    """Join IDs with commas, in natural order."""
    return ", ".join(sorted(ids, key=natural_sort_key)) or ui_text("set.none")
