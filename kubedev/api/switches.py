"""Switches that turn on a feature gate, or the fix for a known Kubernetes bug.

With no switches on, kubedev behaves like the chosen Kubernetes version, bugs included. Each switch is a string. For
a bug fix, it is the number of the Kubernetes issue, such as "130145", so that you can look it up. For a feature
gate, it is the gate's name. `versions.py` lists the features that newer versions turn on by default.

One difference from Kubernetes has no switch. kubedev rejects a quantity that would have more than 10,000 digits if
written out in full (`quantity.MAX_LENGTH`), because such a number takes minutes to process and could hang the program.
"""

from collections.abc import Iterable, Mapping
from dataclasses import dataclass

from kubedev.api.versions import DYNAMIC_RESOURCE_ALLOCATION, POD_RESOURCES_GET

__all__ = [
    "CLAIMS_GATE",
    "FIX_CHECKPOINT_DETECTION",
    "FIX_FULL_CORES_AFTER_RESTART",
    "FIX_LEAKED_ALLOCATION",
    "FIX_QUANTITY_OVERFLOW",
    "FIX_SUPERSEDED_CONNECTION",
    "SWITCHES",
    "Switch",
    "check_switches",
]

FIX_SUPERSEDED_CONNECTION = "121994"  # https://github.com/kubernetes/kubernetes/issues/121994
FIX_LEAKED_ALLOCATION = "130145"  # https://github.com/kubernetes/kubernetes/issues/130145
FIX_CHECKPOINT_DETECTION = "126943"  # https://github.com/kubernetes/kubernetes/issues/126943
FIX_QUANTITY_OVERFLOW = "128684"  # https://github.com/kubernetes/kubernetes/issues/128684
FIX_FULL_CORES_AFTER_RESTART = "129078"  # https://github.com/kubernetes/kubernetes/issues/129078

CLAIMS_GATE = DYNAMIC_RESOURCE_ALLOCATION
"""The feature gate for Dynamic Resource Allocation, which enables resource.k8s.io and the claim fields of pods."""


@dataclass(frozen=True, slots=True)
class Switch:
    """The documentation of one switch.

    `default` says what Kubernetes v1.32.10 does, and `on` says what the switch changes.
    """

    name: str
    title: str
    default: str
    on: str


_ALL = (
    Switch(
        FIX_SUPERSEDED_CONNECTION,
        "A superseded plugin connection",
        "When an old connection closes, the kubelet disconnects the newer one. A device list from the old stream "
        "overwrites the newer list, and a rejected second registration makes the kubelet forget the first.",
        "Nothing changes when an old connection sends a device list or closes, or when a registration is rejected.",
    ),
    Switch(
        FIX_LEAKED_ALLOCATION,
        "Devices leaked by a failed allocation",
        "When GetPreferredAllocation fails or Allocate returns no container response, the devices chosen so far "
        "stay allocated until the kubelet cleans up after a terminated pod or restarts.",
        "The devices are released immediately.",
    ),
    Switch(
        FIX_CHECKPOINT_DETECTION,
        "Detecting a checkpoint",
        "Any file in the plugin directory counts as a checkpoint, even kubelet.sock, so a new machine that "
        "reuses a node's name keeps the old machine's device counts.",
        "Only kubelet_internal_checkpoint counts. Without it, extended resources are reset to 0 at startup.",
    ),
    Switch(
        FIX_QUANTITY_OVERFLOW,
        "Quantities that overflow int64",
        "Huge quantities wrap around when they are added up or converted to milli-units, so a pod that "
        "requests 50E of memory can be scheduled. From 1.38 alpha.1, they saturate instead.",
        "Nothing overflows, so such a pod never fits.",
    ),
    Switch(
        FIX_FULL_CORES_AFTER_RESTART,
        "Exclusive CPUs with full-pcpus-only after a kubelet restart",
        "The kubelet checks a running pod as if it were new, so it rejects the pod unless there are enough "
        "free whole cores for a second copy.",
        "A container keeps the CPUs that it already has.",
    ),
    Switch(
        CLAIMS_GATE,
        "A feature gate, beta and off in v1.32",
        "The API server doesn't serve resource.k8s.io, and it drops a pod's resourceClaims.",
        "ResourceClaims are stored, allocated by the scheduler, and prepared by the kubelet.",
    ),
    Switch(
        "ResourceHealthStatus",
        "A feature gate, alpha and off in v1.32",
        "A device's health is not shown in the status of the pod that holds it.",
        "Each container's status lists its devices with their health.",
    ),
    Switch(
        POD_RESOURCES_GET,
        "A feature gate, alpha and off in v1.32",
        "The Get call of the PodResources API returns an error.",
        "Get returns the resources of one pod.",
    ),
)

SWITCHES: Mapping[str, Switch] = {switch.name: switch for switch in _ALL}


def check_switches(names: Iterable[str]) -> frozenset[str]:
    """Return the names as a set, or raise ValueError if any of them isn't a known switch."""
    chosen = frozenset(names)
    unknown = sorted(chosen - SWITCHES.keys())
    if unknown:
        known = ", ".join(sorted(SWITCHES))
        raise ValueError(f"unknown switch {', '.join(map(repr, unknown))} (choose from {known})")
    return chosen
