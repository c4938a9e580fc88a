"""Recognize the taints that say that a node is unhealthy, still starting, or about to be deleted.

Tolerating or removing such a taint would only put the pod on a node that can't run it, so `why` never suggests that.
"""

import re
from collections.abc import Iterator, Mapping
from fnmatch import fnmatchcase
from functools import lru_cache
from itertools import chain
from typing import NamedTuple

from kubedev.api.objects import Node
from kubedev.tools.why.wording import format_taint

UNHEALTHY = "Repair the node, or add another one."
STARTING = "Wait for the node. If the taint stays, check the component that should remove it."
LEAVING = "Wait for a replacement node, or add one."


class Meaning(NamedTuple):
    """What a taint says about its node, and what to do about it."""

    text: str
    advice: str


MEANINGS: Mapping[str, Meaning] = {
    pattern: Meaning(text, advice)
    for advice, texts in {
        UNHEALTHY: {
            "node.kubernetes.io/not-ready": "the node isn't ready, because it is starting or has a problem",
            "node.kubernetes.io/unreachable": "the node's kubelet has stopped reporting, so the node may be dead",
            "node.kubernetes.io/out-of-service": "an administrator has declared the node dead",
            "node.kubernetes.io/network-unavailable": "the node's network isn't set up",
            "node.kubernetes.io/*-pressure": "the node is so low on a resource that its kubelet may evict pods",
            "node.cloudprovider.kubernetes.io/shutdown": "the node's machine is shut down",
            "status-taint.cluster-autoscaler.kubernetes.io/*": "the node is temporarily unable to run pods",
            "remediator.kubernetes.azure.com/unschedulable": "AKS is repairing or draining the node",
        },
        STARTING: {
            "node.cloudprovider.kubernetes.io/uninitialized node.cluster.x-k8s.io/uninitialized": (
                "the node is starting, and its provider hasn't initialized it yet"
            ),
            "karpenter.sh/unregistered": "the node is starting, and Karpenter hasn't registered it yet",
            "*/agent-not-ready": "the node is starting, and its network or storage agent isn't ready yet",
            "startup-taint.cluster-autoscaler.kubernetes.io/* ignore-taint.cluster-autoscaler.kubernetes.io/* "
            "readiness.k8s.io/* readiness.gke.io/* nidhogg.uswitch.com/*": (
                "the node is starting, and a component that it needs isn't ready yet"
            ),
            "node.gke.io/balloon-pod-resize": "GKE is resizing the node",
        },
        LEAVING: {
            "karpenter.sh/disrupted karpenter.sh/disruption": "Karpenter is about to delete the node",
            "ToBeDeletedByClusterAutoscaler": "the cluster autoscaler is deleting the node",
            "DeletionCandidateOfClusterAutoscaler": "the cluster autoscaler plans to delete the node",
            "node.cluster.x-k8s.io/outdated-revision": "Cluster API is about to replace the node",
            "aws-node-termination-handler/* cloud.google.com/impending-node-termination": (
                "the cloud provider is about to stop the machine, as in a spot interruption or maintenance"
            ),
        },
    }.items()
    for patterns, text in texts.items()
    for pattern in patterns.split()
}
"""The meaning of each taint key. `*` matches any text. `anonymize/public_names.py` must keep all these words."""
GUESSES: Mapping[str, Meaning] = {
    "drain|terminat|interrupt|shut-?down|decommission|delet": Meaning(
        "the node is about to stop, judging by that name", LEAVING
    ),
    "not-?ready|unready|unhealthy|unreachable|unschedulable|uninitiali[sz]ed|start-?up|out-of-|reboot|remediat"
    "|upgrad|for-update|in-?progress": Meaning(
        "the node can't run pods at the moment, judging by that name",
        "Wait for the node, or add another one.",
    ),
}
"""The meaning of any other taint, by a regular expression that matches a part of the key's name."""


@lru_cache(maxsize=256)
def meaning_of(key: str) -> Meaning | None:
    """Return what a taint says about its node's state, or None for a taint that only reserves the node."""
    known = (meaning for pattern, meaning in MEANINGS.items() if fnmatchcase(key, pattern))
    name = key.rpartition("/")[2].lower()
    guessed = (meaning for words, meaning in GUESSES.items() if re.search(words, name))
    return next(chain(known, guessed), None)


def is_initializing(node: Node) -> bool:
    """Return whether Karpenter is still waiting for a node, whose startup taints can have any name."""
    return "karpenter.sh/registered" in node.labels and "karpenter.sh/initialized" not in node.labels


def describe_lifecycle_taints(node: Node) -> Iterator[str]:
    """Explain each of these taints on a node."""
    for taint in {taint.key: taint for taint in reversed(node.taints)}.values():
        is_cordon = node.unschedulable and taint.key == "node.kubernetes.io/unschedulable"
        if not is_cordon and (meaning := meaning_of(taint.key)):
            yield f"On node {node.name}, {format_taint(taint)} means that {meaning.text}. {meaning.advice}"
    if node.taints and is_initializing(node):
        yield f"Karpenter hasn't initialized node {node.name} yet, so it may still have startup taints. {STARTING}"
