"""Make sure that every fix suggested by `kubedev why` is safe to apply.

Commands are quoted for the shell, no node gets a label that might be false, and system pods are left alone.
"""

import re
import shlex
from collections.abc import Sequence

from kubedev.api.names import label_value_problems, qualified_name_problems
from kubedev.api.objects import Node, Pod
from kubedev.kubelet.pressure.critical import SYSTEM_CRITICAL_PRIORITY

__all__ = ["can_add_label", "is_tied_to_node", "kubectl_command"]

GROUPING_KEY = re.compile(
    r"(node[-_.]?)?(app|dedicated|env|environment|group|owner|pool|project|purpose|role|team|tenant|tier|workload)"
)
"""Label keys that assign a node to a team or a purpose. Any other key might describe its hardware or location."""
HARDWARE_VALUE = re.compile(
    r"[cgtn]pu|accel|fpga|cuda|nvidia|tesla|amd|intel|ssd|nvme|hdd|rdma|infiniband|highmem|zone|region|rack"
    r"|\b(arm|mig|spot|east|west|north|south|central)\b|[a-z]\d"
)
"""Values that name hardware or a location. A letter followed by a digit is often a model, such as `h100`."""


def kubectl_command(command: str, operands: Sequence[str], *flags: str) -> str:
    """Build a kubectl command line for the user to copy.

    The `operands` are names from an untrusted file of cluster objects, so they are quoted for the shell. If any operand
    starts with a hyphen, they all go after `--` so that kubectl can't mistake an operand for a flag.
    """
    if any(operand.startswith("-") for operand in operands):
        return f"kubectl {command} {shlex.join([*flags, '--', *operands])}"
    return f"kubectl {command} {shlex.join([*operands, *flags])}"


def can_add_label(pod: Pod, node: Node, key: str, value: str) -> bool:
    """Return whether it is safe to suggest adding this label to the node.

    A label such as `team=ml` is safe. A label such as `gpu=a100` isn't, because it would claim something about the
    hardware that may be false. It also isn't safe to overwrite a label, or to add one that the pod's topology spread
    constraints use as their `topologyKey`.
    """
    if key in node.labels or qualified_name_problems(key) or label_value_problems(value):
        return False
    if any(constraint.topology_key == key for constraint in pod.topology_spread_constraints):
        return False
    return bool(GROUPING_KEY.fullmatch(key.lower())) and not HARDWARE_VALUE.search(value.lower())


def must_keep_running(pod: Pod) -> bool:
    """Return whether removing a pod would be pointless, or could break the cluster as removing its DNS server does."""
    return (
        is_tied_to_node(pod)
        or pod.namespace == "kube-system"
        or (pod.priority or 0) >= SYSTEM_CRITICAL_PRIORITY
    )


def is_tied_to_node(pod: Pod) -> bool:
    """Return whether this is a DaemonSet's pod or a static pod. Both come right back if they are deleted."""
    return any(owner.kind in ("DaemonSet", "Node") for owner in pod.owner_references)
