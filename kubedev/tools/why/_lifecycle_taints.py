"""Recognize the taints and labels that say that a node is unhealthy, starting, being upgraded or about to be deleted.

Tolerating or removing such a taint would only put the pod on a node that can't run it, so `why` never suggests that.
"""

import re
from collections.abc import Iterator, Mapping
from fnmatch import fnmatchcase
from functools import lru_cache
from itertools import chain
from typing import NamedTuple

from kubedev.api.objects import Node
from kubedev.scheduler.plugins.node_unschedulable import UNSCHEDULABLE_TAINT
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
    "|upgrad|for-update|in-?progress|maintenance|quarantin": Meaning(
        "the node can't run pods at the moment, judging by that name",
        "Wait for the node, or add another one.",
    ),
}
"""The meaning of any other taint, by a regular expression that matches a part of the key's name."""
_WORK = "(upgrad|updat|drain|reboot|maint|terminat|delet|remov|decommission|remediat|quarantin)"
UNFINISHED_WORK = re.compile(
    rf"{_WORK}ing|=paused-for|(?=.*{_WORK}).*((state|status|phase)=|progress|ongoing|pending|required|needed)"
)
"""Matches the `name=value` of a label or a taint that tracks work on a node, but not `auto-upgrade=true`."""
NO_WORK = re.compile(
    "done|complete|succe|finished|idle|false|disabled|up-?to-?date|^(no|none|ok|ready|not-.*)$"
)
"""Matches the values which say that such work is over or isn't needed."""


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


def find_unfinished_work(node: Node) -> list[str]:
    """Quote the labels and taints which suggest that a node is in the middle of an upgrade or a removal."""
    marks = [(f"the label {key}={value}", key, value) for key, value in node.labels.items() if value]
    marks += [
        (f"the taint {format_taint(one)}", one.key, one.value)
        for one in node.taints
        if not meaning_of(one.key)
    ]
    return [text for text, key, value in marks if _tracks_work(key, value)]


@lru_cache(maxsize=1024)
def _tracks_work(key: str, value: str) -> bool:
    name, value = key.rpartition("/")[2].lower(), value.lower()
    return bool(UNFINISHED_WORK.search(f"{name}={value}")) and not NO_WORK.search(value)


def find_signs_of_trouble(node: Node) -> list[str]:
    """Quote whatever says that a node shouldn't get pods at the moment, apart from a cordon."""
    taints = [one for one in node.taints if one.key != UNSCHEDULABLE_TAINT.key and meaning_of(one.key)]
    return [*(f"the taint {format_taint(one)}" for one in taints), *find_unfinished_work(node)]


def describe_unfinished_work(node: Node) -> Iterator[str]:
    """Advise leaving a node alone if it seems to be in the middle of an upgrade or a removal."""
    if marks := find_unfinished_work(node):
        yield (
            f"Node {node.name} has {' and '.join(marks[:2])}, so it seems to be in maintenance or being removed. "
            "Wait for that work to finish. If it has failed or is stuck, check the component that started it."
        )


def describe_lifecycle_taints(node: Node) -> Iterator[str]:
    """Explain each of these taints on a node."""
    for taint in {taint.key: taint for taint in reversed(node.taints)}.values():
        is_cordon = node.unschedulable and taint.key == UNSCHEDULABLE_TAINT.key
        if not is_cordon and (meaning := meaning_of(taint.key)):
            yield f"On node {node.name}, {format_taint(taint)} means that {meaning.text}. {meaning.advice}"
    if node.taints and is_initializing(node):
        yield f"Karpenter hasn't initialized node {node.name} yet, so it may still have startup taints. {STARTING}"
