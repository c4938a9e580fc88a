"""Propose changes for a pod whose nodeSelector or node affinity rules out some nodes.

`groups` are the sets of nodes that the scheduler filtered out for the same reason.
"""

from collections.abc import Iterator, Mapping
from functools import partial

from kubedev.api.immutable import replace
from kubedev.api.objects import Node, Pod
from kubedev.api.selectors import Affinity
from kubedev.tools.dump.scheduler_view import SchedulerView
from kubedev.tools.why.missing_labels import missing_labels
from kubedev.tools.why.rejection_groups import Group
from kubedev.tools.why.remedies.change import ProposedChange, best_node, edit_node, edit_pod
from kubedev.tools.why.remedies.safety import can_add_label, is_tied_to_node, kubectl_command

__all__ = ["propose_label_changes"]

MAX_LABELED_NODES = 3


def propose_label_changes(
    view: SchedulerView, pod: Pod, groups: tuple[Group, ...]
) -> Iterator[ProposedChange]:
    """Propose labeling a node, removing an entry from the pod's nodeSelector, or relaxing its node affinity."""
    names = [name for group in groups if group.plugin == "NodeAffinity" for name in group.nodes]
    if not names or is_tied_to_node(pod):  # a DaemonSet's pod belongs on one particular node
        return
    missing = {name: safe_labels(pod, info.node) for name in names if (info := view.node(name))}
    candidates = sorted(
        (name for name in missing if missing[name]), key=lambda name: (len(missing[name]), name)
    )
    unconstrained = replace(pod, node_selector=None, affinity=without_required_node_affinity(pod))
    best = best_node(view, unconstrained)
    if missing.get(best):
        candidates = [best, *(name for name in candidates if name != best)]
    for name in candidates[:MAX_LABELED_NODES]:
        added = missing[name]
        labels = [f"{key}={value}" for key, value in added.items()]
        yield ProposedChange(
            cost=15 + 5 * len(added),
            kind="label",
            description=f"Label node {name} with {' '.join(labels)}, if it belongs in that group",
            instructions=kubectl_command("label node", [name, *labels]),
            apply=edit_node(name, partial(with_labels, added=added)),
        )
    for key, value in (pod.node_selector or {}).items():
        yield ProposedChange(
            cost=25,
            kind="selector",
            description=f"Remove `{key}: {value}` from the pod's nodeSelector, if the pod can run on other nodes",
            instructions=(
                "Edit the manifest and recreate the pod, because an existing pod's nodeSelector can't be changed."
            ),
            apply=edit_pod(partial(without_selector_key, key=key)),
            recreates_pod=True,
        )
    if pod.affinity and pod.affinity.node_affinity and pod.affinity.node_affinity.required:
        yield ProposedChange(
            cost=28,
            kind="node affinity preferred",
            description="Make the pod's node affinity a preference, if the pod can run on other nodes",
            instructions="Recreate the pod with each term under preferredDuringSchedulingIgnoredDuringExecution, "
            "as `{weight: 100, preference: TERM}`.",
            apply=edit_pod(lambda pod: replace(pod, affinity=without_required_node_affinity(pod))),
            recreates_pod=True,
        )


def safe_labels(pod: Pod, node: Node) -> Mapping[str, str]:
    """Return the labels that the node needs to match the pod. The result is empty if any of them is unsafe to add."""
    labels = missing_labels(pod, node)
    return labels if all(can_add_label(pod, node, key, value) for key, value in labels.items()) else {}


def with_labels(node: Node, added: Mapping[str, str]) -> dict[str, object]:
    """Return the node fields that change when labels are added."""
    return {"labels": {**node.labels, **added}}


def without_selector_key(pod: Pod, key: str) -> Pod:
    """Return a copy of the pod without one entry of its nodeSelector."""
    rest = {other: value for other, value in (pod.node_selector or {}).items() if other != key}
    return replace(pod, node_selector=rest)


def without_required_node_affinity(pod: Pod) -> Affinity | None:
    """Return the pod's affinity without its required node affinity."""
    affinity = pod.affinity
    if affinity is None or affinity.node_affinity is None:
        return affinity
    return replace(affinity, node_affinity=replace(affinity.node_affinity, required=None))
