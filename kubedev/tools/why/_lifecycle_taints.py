"""Judge a taint by its own key and value: it reserves its node, it says that the node can't run pods, or we don't know.

Tolerating a taint of the second kind would only put the pod on a node that is unhealthy, starting or about to be
deleted, so `why` never suggests that.
"""

import re
from collections.abc import Iterator, Mapping
from fnmatch import fnmatchcase
from functools import lru_cache
from typing import NamedTuple

from kubedev.api.objects import Node
from kubedev.api.selectors import Taint
from kubedev.scheduler.plugins.node_unschedulable import UNSCHEDULABLE_TAINT
from kubedev.scheduler.plugins.taint_toleration import DO_NOT_SCHEDULE_EFFECTS
from kubedev.tools.why.remedies.safety import GROUPING_KEY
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
            "node.kubernetes.io/unschedulable": "the node is cordoned, or was until a moment ago",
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
    "drain|terminat|interrupt|shut ?down|decommission|delet|remov|retir|evacuat|evict": Meaning(
        "the node is about to stop", LEAVING
    ),
    r"(not |un)(ready|healthy|reachable|schedulable|available|initiali[sz]ed)|notready|(ready|healthy?) false"
    r"|out of|reboot|remediat|upgrad|for update|in ?progress|maintenance|quarantin|cordon|repair|replac"
    r"|fault|error|broken|degraded|problem|(xid|fail|failed|failing|failure|fatal|bad|offline)\b": Meaning(
        "the node can't run pods at the moment", UNHEALTHY
    ),
}
"""The likely meaning of any other taint, by a regular expression for the start of a word in its name and value."""
NOT_A_STATE = r"(?!\w*([ai]ble|ability| tolerant)\b)"
"""Rules out words such as `interruptible` and `fault-tolerant`, which say what may happen and not what has happened."""
OUT_OF_SERVICE = re.compile("quarantined?|broken|faulty|unhealthy|unschedulable|draining")
"""The only group names that report a fault. A team or a pool can have any other name, such as `repair`."""
RESERVATION = re.compile(
    r"((nvidia|amd)\.com/gpu|google\.com/tpu|aws\.amazon\.com/neuron|gpu|cloud\.google\.com/gke-(spot|preemptible))"
    r"=(true|present|)|sku=gpu|kubernetes\.azure\.com/scalesetpriority=spot"
)
"""Matches the `key=value` of the usual taints of accelerator nodes and spot nodes."""


def words_in(name: str) -> str:
    """Split a name such as `GPUNotReady` or `gpu-not-ready` into lowercase words: "gpu not ready"."""
    return " ".join(re.findall("[A-Z]?[a-z]+|[A-Z]+(?![a-z])", name)).lower()


def _known_meaning(key: str) -> Meaning | None:
    return next((meaning for pattern, meaning in MEANINGS.items() if fnmatchcase(key, pattern)), None)


def _guess_meaning(taint: Taint) -> Meaning | None:
    words = words_in(f"{taint.key.rpartition('/')[2]}={taint.value}")
    return next(
        (one for stems, one in GUESSES.items() if re.search(rf"\b({stems}){NOT_A_STATE}", words)), None
    )


@lru_cache(maxsize=256)
def meaning_of(taint: Taint) -> Meaning | None:
    """Return what a taint says about its node's state, or None if it doesn't seem to be about that."""
    is_group = GROUPING_KEY.fullmatch(taint.key.rpartition("/")[2].lower())
    if is_group and not OUT_OF_SERVICE.fullmatch(taint.value.lower()):
        return _known_meaning(taint.key)
    return _known_meaning(taint.key) or _guess_meaning(taint)


def is_reservation(taint: Taint) -> bool:
    """Return whether a taint has the usual form of one that reserves nodes, such as `team=research`."""
    if _guess_meaning(taint):
        return False
    return bool(GROUPING_KEY.fullmatch(taint.key) or RESERVATION.fullmatch(f"{taint.key}={taint.value}"))


def hard_taints(node: Node) -> list[Taint]:
    """Return the taints that keep pods off a node. PreferNoSchedule only lowers its score."""
    return [taint for taint in node.taints if taint.effect in DO_NOT_SCHEDULE_EFFECTS]


def describe_lifecycle_taints(node: Node) -> Iterator[str]:
    """Explain each taint that says something about a node's state."""
    for taint in {taint.key: taint for taint in reversed(node.taints)}.values():
        is_cordon = node.unschedulable and taint.key == UNSCHEDULABLE_TAINT.key
        if is_cordon or not (meaning := meaning_of(taint)):
            continue
        name = format_taint(taint)
        if taint.effect not in DO_NOT_SCHEDULE_EFFECTS:
            yield f"Node {node.name} has the taint {name}, which discourages new pods but allows them."
        elif _known_meaning(taint.key):
            yield f"On node {node.name}, {name} means that {meaning.text}. {meaning.advice}"
        else:
            yield (
                f"kubedev doesn't know the taint {name} on node {node.name}, but its words suggest that "
                f"{meaning.text}. Find out what it's for before you run pods there."
            )
