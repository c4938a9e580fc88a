"""Rules that keep suggestions safe to follow."""

import re
import shlex
from collections.abc import Sequence

from kubedev.api.names import label_value_problems, qualified_name_problems
from kubedev.api.objects import Node, Pod

__all__ = ["can_add_label", "is_tied_to_node", "kubectl"]

GROUPING_KEY = re.compile(
    r"(node[-_.]?)?(app|dedicated|env|environment|group|owner|pool|project|purpose|role|team|tenant|tier|workload)"
)
"""Label keys that assign a node to a group. Any other key might describe its hardware or location."""
HARDWARE_VALUE = re.compile(
    r"[cgtn]pu|accel|fpga|cuda|nvidia|tesla|amd|intel|ssd|nvme|hdd|rdma|infiniband|highmem|zone|region|rack"
    r"|\b(arm|mig|spot|east|west|north|south|central)\b|[a-z]\d"
)
"""Values that name hardware or a location. A letter followed by a digit is often a model, such as `h100`."""


def kubectl(command: str, operands: Sequence[str], *flags: str) -> str:
    """Build a kubectl command in which neither the shell nor kubectl can misread a name from the dump."""
    if any(operand.startswith("-") for operand in operands):
        return f"kubectl {command} {shlex.join([*flags, '--', *operands])}"
    return f"kubectl {command} {shlex.join([*operands, *flags])}"


def can_add_label(pod: Pod, node: Node, key: str, value: str) -> bool:
    """Return whether a label only assigns the node to a group, without changing or inventing a fact about it."""
    if key in node.labels or qualified_name_problems(key) or label_value_problems(value):
        return False
    if any(constraint.topology_key == key for constraint in pod.topology_spread_constraints):
        return False
    return bool(GROUPING_KEY.fullmatch(key.lower())) and not HARDWARE_VALUE.search(value.lower())


def is_tied_to_node(pod: Pod) -> bool:
    """Return whether this is a DaemonSet's pod or a static pod. Both come right back if they are deleted."""
    return any(owner.kind in ("DaemonSet", "Node") for owner in pod.owner_references)
