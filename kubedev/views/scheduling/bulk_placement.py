"""Draw where a batch of pods was placed. The diagram shows each node's usage and lists the pods that didn't fit."""

from collections.abc import Mapping, Sequence

from kubedev.api.names import CPU, EPHEMERAL_STORAGE, MEMORY
from kubedev.core.node_info import NodeInfo
from kubedev.views.layout import Card, Column, Grid, HiddenTable, Label, Part, build_picture
from kubedev.views.parts.cells import Legend
from kubedev.views.parts.usage_bars import UsageBar, UsageBars
from kubedev.views.picture import Picture, make_table
from kubedev.views.style import WIDTH
from kubedev.views.texts import ui_text

__all__ = ["placing_picture"]

MAX_NODE_CARDS = 36
"""The maximum number of nodes that get a card, which is a box with usage bars. The rest are only in the table."""
MAX_BARS = 4
"""The maximum number of resources that get a usage bar on each card."""


def placing_picture(
    nodes: Sequence[tuple[NodeInfo, NodeInfo, int]],
    resources: Sequence[str],
    placed_count: int,
    unplaced: Mapping[str, Sequence[str]],
    width: float = WIDTH,
) -> Picture:
    """Draw the result of placing many pods.

    Each item in `nodes` is a tuple of (the node before, the node after, the number of pods that it received).
    `unplaced` maps each `FailedScheduling` message to the names of the pods that it applies to.
    """
    names = [name for name in resources if name != EPHEMERAL_STORAGE][:MAX_BARS] or [CPU, MEMORY]
    cards = [_card(before, after, count, names) for before, after, count in nodes[:MAX_NODE_CARDS]]
    unplaced_count = sum(map(len, unplaced.values()))
    title = ui_text("placing.title", count=placed_count + unplaced_count)
    sentence = ui_text(
        "placing.all" if not unplaced_count else "placing.some",
        placed=placed_count,
        left=unplaced_count,
        nodes=len(nodes),
    )
    rows = [(after.name, str(count), _usage_text(before, after, names)) for before, after, count in nodes]
    parts: list[Part] = [HiddenTable(make_table("placing", "node pods.list sums", rows))]
    if cards:
        legend = [
            (ui_text(f"placing.{name}"), tone, outlined)
            for name, tone, outlined in (("had", "edge", False), ("got", "accent", True))
        ]
        parts += [
            Column(Label(ui_text("placing.bars", bars=", ".join(names))), Legend(extra_entries=legend), gap=6)
        ]
        parts += [Grid(*cards, max_columns=6, gap=8)]
    if len(nodes) > MAX_NODE_CARDS:
        parts.append(Label(ui_text("placing.more", count=len(nodes) - MAX_NODE_CARDS), "muted"))
    for message, pods in unplaced.items():
        parts.append(
            Card(
                ui_text("placing.left", count=len(pods), first=pods[0]),
                Label(message, "unhealthy"),
                look="dead",
            )
        )
    return build_picture(title, sentence, Column(*parts), width)


def _card(before: NodeInfo, after: NodeInfo, count: int, names: Sequence[str]) -> Part:
    bars = UsageBars(*(_usage_bar(before, after, name) for name in names), bar_height=9)
    return Card(
        after.name, bars, look="plain", corner=[Label(f"+{count}", "free", anchor="end")], key=after.name
    )


def _usage_bar(before: NodeInfo, after: NodeInfo, name: str) -> UsageBar:
    requested_before = before.requested.get(name)
    return UsageBar(
        name.rpartition("/")[2],
        requested_before,
        after.allocatable.get(name),
        after.requested.get(name) - requested_before,
    )


def _usage_text(before: NodeInfo, after: NodeInfo, names: Sequence[str]) -> str:
    return "; ".join(
        f"{name} {before.requested.get(name)} + {after.requested.get(name) - before.requested.get(name)} / "
        f"{after.allocatable.get(name)}"
        for name in names
    )
