"""A node that can run short: what is kept from pods, what its kubelet does about it, and whom it would evict."""

from collections.abc import Mapping
from dataclasses import replace
from typing import Any

from kubedev.api.defaults import default_pod
from kubedev.api.names import MEMORY
from kubedev.api.objects import Node, Pod
from kubedev.api.quantity import Quantity
from kubedev.cluster import events as e
from kubedev.compat.old_lab.pods import Amounts, from_spec
from kubedev.compat.old_lab.session import Lab
from kubedev.compat.old_views.node.eviction_ranking import draw_order, order, side_by_side
from kubedev.compat.old_views.node.pressure import (
    draw,
    evictions,
    looks,
    show,
)
from kubedev.kubelet.config import KubeletConfig
from kubedev.kubelet.initial_node import registered_node
from kubedev.kubelet.pressure.eviction import admit_under_pressure
from kubedev.kubelet.pressure.settings import DEFAULT_EVICTION_HARD, SettingsError

__all__ = [
    "DEFAULT_EVICTION_HARD",
    "add",
    "admit_under_pressure",
    "begin",
    "draw",
    "draw_order",
    "evictions",
    "looks",
    "order",
    "pod",
    "settings",
    "show",
    "side_by_side",
    "start_error",
]

NODE = "node"
_MACHINE = {"cpu": "8", MEMORY: "8Gi", "pods": "110", "ephemeral-storage": "100Gi"}
_FIELDS = {
    "hard": "eviction_hard",
    "soft": "eviction_soft",
    "grace": "eviction_soft_grace_period",
    "kube": "kube_reserved",
    "system": "system_reserved",
}


def settings(**given: Any) -> KubeletConfig:
    """A kubelet's settings: `hard` is evictionHard, `soft` evictionSoft with its `grace` periods, `kube` and `system`
    what is reserved, all of them amounts by name; the others are fields of KubeletConfig.
    """
    fields: dict[str, Any] = {}
    for name, to in given.items():
        if name in _FIELDS and not isinstance(to, Mapping):
            raise ValueError(f"expected {name} as a dict by signal or resource, got {to!r}")
        if name == "eviction_max_pod_grace_period" and not isinstance(to, int):
            raise ValueError(f"expected evictionMaxPodGracePeriod as a number of seconds, got {to!r}")
        texts = tuple((key, str(amount)) for key, amount in to.items()) if isinstance(to, Mapping) else to
        fields[_FIELDS.get(name, name)] = texts
    return KubeletConfig(**fields)


def pod(
    name: str, requests: Amounts | None = None, limits: Amounts | None = None, priority: int = 0, **spec: Any
) -> Pod:
    """A pod with one container `main`, as the API server stores it; `spec` are further fields. It is bound to the node,
    unless another `nodeName` is among them.
    """
    resources = {"requests": dict(requests or {}), "limits": dict(limits or {})}
    container = {"name": "main", "image": "app", "resources": resources}
    fields = {"terminationGracePeriodSeconds": 30, "nodeName": NODE, **spec}
    return default_pod(from_spec(name, containers=[container], priority=priority, **fields))


def begin(
    name: str, config: KubeletConfig, *pods: Pod, uses: Mapping[str, int] | None = None, machine: str = "0"
) -> Lab:
    """A lab in memory with one node, on which these pods run: each `uses` so many MiB, and the `machine` so much.

    SettingsError where its kubelet does not start.
    """
    config.eviction()
    there = {resource: Quantity.parse(text) for resource, text in _MACHINE.items()}
    node = registered_node(Node(NODE, capacity=there, allocatable=there))
    lab = Lab(name, nodes=[node], transport="memory", config=config)
    add(lab, *pods)
    for each, mib in (uses or {}).items():
        if lab.pod(each).phase == "Running":
            lab.set_usage(each, memory=f"{mib}Mi")
    if uses is not None or machine != "0":
        lab.set_machine_usage(memory=machine)
    return lab


def add(lab: Lab, *pods: Pod) -> None:
    """Create pods."""
    lab.do(*(e.PodCreated(replace(each, creation_timestamp=lab.state.now)) for each in pods))


def start_error(config: KubeletConfig) -> str:
    """Why a kubelet does not start with these settings, empty if it does."""
    try:
        config.eviction()
    except SettingsError as error:
        return str(error)
    return ""
