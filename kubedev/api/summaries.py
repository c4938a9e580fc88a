"""Print a pod or a node in the layout of `kubectl describe`, using only the object's own fields."""

from collections.abc import Iterable, Iterator, Mapping
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from kubedev.api.objects import Condition, Container, Node, Pod

__all__ = ["summarize_node", "summarize_pod"]


def summarize_node(node: "Node") -> str:
    """Return a node's name, labels, taints, conditions and resources."""
    taints = (f"{t.key}{f'={t.value}' if t.value else ''}:{t.effect}" for t in node.taints)
    fields = {
        "Name": node.name,
        "Labels": _pairs(node.labels),
        "Taints": "\n".join(taints),
        "Unschedulable": str(node.unschedulable).lower(),
    }
    sections = (
        *_section("Conditions", _conditions(node.conditions)),
        *_section("Capacity", dict(sorted(node.capacity.items()))),
        *_section("Allocatable", dict(sorted(node.allocatable.items()))),
    )
    return "\n".join((*_aligned(fields), *sections))


def summarize_pod(pod: "Pod") -> str:
    """Return a pod's name, node, status, containers and conditions."""
    optional = {"Reason": pod.reason, "Message": pod.message, "QoS Class": pod.qos_class}
    fields = {
        "Name": pod.name,
        "Namespace": pod.namespace,
        "Priority": pod.priority or 0,
        "Node": pod.node_name,
        "Labels": _pairs(pod.labels),
        "Status": pod.phase or "Pending",
        **{name: value for name, value in optional.items() if value},
    }
    sections = (
        *_containers("Init Containers", pod.init_containers),
        *_containers("Containers", pod.containers),
        *_section("Conditions", _conditions(pod.conditions)),
    )
    return "\n".join((*_aligned(fields), *sections))


def _containers(title: str, containers: "tuple[Container, ...]") -> Iterator[str]:
    if containers:
        yield f"{title}:"
    for container in containers:
        yield from _section(container.name, {"Image": container.image}, "  ")
        yield from _section("Limits", dict(sorted(container.limits.items())), "    ")
        yield from _section("Requests", dict(sorted(container.requests.items())), "    ")


def _conditions(conditions: "Iterable[Condition]") -> dict[str, str]:
    return {c.type: "  ".join(filter(None, (c.status, c.reason, c.message))) for c in conditions}


def _pairs(labels: Mapping[str, str]) -> str:
    return "\n".join(f"{key}={value}" for key, value in sorted(labels.items()))


def _section(title: str, fields: Mapping[str, object], indent: str = "") -> list[str]:
    return [f"{indent}{title}:", *_aligned(fields, indent + "  ")] if fields else []


def _aligned(fields: Mapping[str, object], indent: str = "") -> Iterator[str]:
    width = max(map(len, fields)) + 3
    for name, value in fields.items():
        for index, line in enumerate(str(value).splitlines() or ["<none>"]):
            text = f"{indent}{'' if index else f'{name}:':<{width}}{line}"
            yield "".join(c if c.isprintable() else repr(c)[1:-1] for c in text)
