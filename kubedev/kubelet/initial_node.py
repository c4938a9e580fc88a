"""The default labels and conditions that a kubelet adds when it registers its node.

Source: `pkg/kubelet/kubelet_node_status.go: initialNode, updateDefaultLabels`, `pkg/kubelet/nodestatus/setters.go`.
"""

from dataclasses import replace

from kubedev.api.objects import Condition, Node

__all__ = ["HEALTHY_CONDITIONS", "registered_node"]

HOSTNAME_LABEL = "kubernetes.io/hostname"
DEPRECATED_LABELS = {
    "kubernetes.io/os": "beta.kubernetes.io/os",
    "kubernetes.io/arch": "beta.kubernetes.io/arch",
    "node.kubernetes.io/instance-type": "beta.kubernetes.io/instance-type",
    "topology.kubernetes.io/zone": "failure-domain.beta.kubernetes.io/zone",
    "topology.kubernetes.io/region": "failure-domain.beta.kubernetes.io/region",
}
"""Maps a label to its deprecated name.

The last three labels have no default. If a node has such a label under either name, the other name is added.
"""
DEFAULT_LABELS = {"kubernetes.io/os": "linux", "kubernetes.io/arch": "amd64"}
HEALTHY_CONDITIONS = (
    ("MemoryPressure", "False", "KubeletHasSufficientMemory", "kubelet has sufficient memory available"),
    ("DiskPressure", "False", "KubeletHasNoDiskPressure", "kubelet has no disk pressure"),
    ("PIDPressure", "False", "KubeletHasSufficientPID", "kubelet has sufficient PID available"),
    ("Ready", "True", "KubeletReady", "kubelet is posting ready status"),
)
"""The type, status, reason, and message of each condition of a healthy node."""


def registered_node(node: Node, now: float = 0.0) -> Node:
    """Return the node with any missing default labels and conditions added. Existing values are kept.

    The operating system defaults to linux, and the architecture to amd64.
    """
    labels = {HOSTNAME_LABEL: node.name, **DEFAULT_LABELS, **node.labels}
    for name, deprecated_name in DEPRECATED_LABELS.items():
        if value := node.labels.get(name) or node.labels.get(deprecated_name) or labels.get(name):
            labels.setdefault(deprecated_name, value)
            if name not in node.labels:
                labels[name] = value
    existing = {condition.type for condition in node.conditions}
    added = (
        Condition(*fields, last_transition_time=now)
        for fields in HEALTHY_CONDITIONS
        if fields[0] not in existing
    )
    return replace(node, labels=labels, conditions=(*node.conditions, *added))
