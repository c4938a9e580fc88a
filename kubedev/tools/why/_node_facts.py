"""Quote the conditions, taints and labels that say something about a node's state.

These are only shown to the reader. They never decide whether a remedy is listed.
"""

import re
from collections.abc import Iterator

from kubedev.api.objects import Condition, Node
from kubedev.scheduler.plugins.node_unschedulable import UNSCHEDULABLE_TAINT
from kubedev.tools.why._lifecycle_taints import hard_taints, meaning_of, words_in
from kubedev.tools.why.remedies.safety import kubectl_command
from kubedev.tools.why.wording import abbreviate, format_taint

MAX_CONDITIONS = 3
GOOD_IF_TRUE = re.compile(
    r"(?<!not )(?<!non )\b(ready for .*|ready|healthy?|available|reachable|schedulable|ok|up|online|active|running"
    r"|working|connected|passed|valid|validated|loaded|installed|initialized|registered|voter)$"
)
"""Matches a condition type such as `AcceleratedHardwareReady`. Most others name a problem, as `DiskPressure` does."""
WORK = re.compile(
    r"(upgrad|updat|drain|reboot|maint|terminat|delet|remov|decommission|remediat|quarantin)"
    r"(ing|.*((state|status|phase)=|progress|ongoing|pending|required|needed))|=paused-for"
)
"""Matches the `name=value` of a label that tracks work on a node, but not `auto-upgrade=true`."""
NO_WORK = re.compile(
    "done|complete|succe|finished|idle|false|disabled|up-?to-?date|^(|no|none|ok|ready|not-.*)$"
)
"""Matches the values which say that such work is over or isn't needed."""


def is_abnormal(condition: Condition) -> bool:
    """Return whether a condition seems to report a problem. Only its name says whether True is good or bad."""
    if GOOD_IF_TRUE.search(words_in(condition.type)):
        return condition.status != "True"
    return condition.status == "True"


def describe_conditions(node: Node) -> Iterator[str]:
    """Quote a node's abnormal conditions."""
    abnormal = list(filter(is_abnormal, node.conditions))
    for one in abnormal[:MAX_CONDITIONS]:
        reason = f" ({one.reason})" if one.reason else ""
        ending = f': "{one.message.strip()}"' if one.message else "."
        yield f"Node {node.name} has the condition {one.type}={one.status}{reason}{ending}"
    if others := [f"{one.type}={one.status}" for one in abnormal[MAX_CONDITIONS:]]:
        yield f"Node {node.name} also has {abbreviate(others, 8)}."


def find_work_labels(node: Node) -> list[str]:
    """Return the labels that seem to track work on a node, such as an upgrade, as `key=value`."""
    return [
        f"{key}={value}"
        for key, value in node.labels.items()
        if WORK.search(f"{key.rpartition('/')[2]}={value}".lower()) and not NO_WORK.search(value.lower())
    ]


def find_signs_of_trouble(node: Node) -> list[str]:
    """Quote the taints and labels which suggest that a node is out of service, apart from a cordon."""
    taints = [one for one in hard_taints(node) if one.key != UNSCHEDULABLE_TAINT.key and meaning_of(one)]
    return [
        *(f"the taint {format_taint(one)}" for one in taints),
        *(f"the label {label}" for label in find_work_labels(node)),
    ]


def describe_state(node: Node) -> Iterator[str]:
    """Quote the conditions and labels that may explain why a node is cordoned or tainted."""
    yield from describe_conditions(node)
    for label in find_work_labels(node)[:2]:
        yield f"Node {node.name} has the label {label}."
    if "karpenter.sh/registered" in node.labels and "karpenter.sh/initialized" not in node.labels:
        yield f"Karpenter hasn't marked node {node.name} as initialized, so it may still have startup taints."


def how_to_look_at(node: Node, advice: str) -> str:
    """Return the instructions for an obstacle on a node: what the dump shows, the advice, and a command that looks."""
    command = kubectl_command("describe node", [node.name])
    return " ".join((*describe_state(node), advice, f"To see the node's events, run: {command}"))
