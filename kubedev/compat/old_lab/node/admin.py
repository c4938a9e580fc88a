"""What an administrator can do to one node without asking the scheduler: edit its status, bind a pod to it."""

import json
from collections.abc import Mapping
from dataclasses import replace
from typing import Any

from kubedev.api.objects import ResourceList
from kubedev.api.quantity import Quantity
from kubedev.cluster.events import ObjectApplied
from kubedev.compat.old_lab.session import Lab

__all__ = ["bind", "patch_node", "pod_yaml"]

_PRIORITY_CLASS = """apiVersion: scheduling.k8s.io/v1
kind: PriorityClass
metadata:
  name: {name}
value: {value}
---
"""


def patch_node(lab: Lab, resource: str, count: int | None, node: str = "") -> None:
    """Set a resource in a node's capacity by hand, or with None remove its key.

    It is what `kubectl patch node NODE --subresource=status` does; the kubelet copies capacity to allocatable.
    """
    old = lab.node(node)
    changed = replace(
        old,
        capacity=_with(old.capacity, resource, count),
        allocatable=_with(old.allocatable, resource, count),
    )
    lab.do(ObjectApplied(changed))


def _with(resources: ResourceList, resource: str, count: int | None) -> ResourceList:
    others = {name: quantity for name, quantity in resources.items() if name != resource}
    return others if count is None else {**others, resource: Quantity.of(count)}


def pod_yaml(
    name: str,
    *limits: Mapping[str, int],
    node: str = "",
    env: Mapping[str, str] | None = None,
    labels: Mapping[str, str] | None = None,
    priority: int = 0,
    port: int = 0,
    **spec: Any,
) -> str:
    """A pod's manifest: a container for each mapping of limits, bound to `node` if one is named.

    `env` are variables that the pod sets in all its containers, `port` is a port of its node that each wants, `spec`
    what else stands in its spec. A pod cannot write a priority itself: it names a class that has one, and the class
    stands before it.
    """
    variables = ", ".join(f"{{name: {key}, value: '{value}'}}" for key, value in (env or {}).items())
    ports = f"ports: [{{containerPort: {port}, hostPort: {port}}}], " if port else ""
    containers = "\n".join(
        f"  - {{name: c{number}, image: example.com/app:1, {ports}env: [{variables}], resources: {{limits: {{"
        + ", ".join(f"{resource}: {count}" for resource, count in limit.items())
        + "}}}"
        for number, limit in enumerate(limits, 1)
    )
    before = _PRIORITY_CLASS.format(name=f"p{priority}", value=priority) if priority else ""
    named = {"nodeName": node} if node else {}
    named |= {"priorityClassName": f"p{priority}"} if priority else {}
    fields = "".join(f"  {key}: {value}\n" for key, value in named.items())
    fields += "".join(f"  {key}: {json.dumps(value)}\n" for key, value in spec.items())
    about = f"  name: {name}\n" + (f"  labels: {json.dumps(labels)}\n" if labels else "")
    return (
        f"{before}apiVersion: v1\nkind: Pod\nmetadata:\n{about}spec:\n{fields}  containers:\n{containers}\n"
    )


def bind(lab: Lab, name: str, resource: str, count: int = 1, node: str = "") -> str:
    """Create a pod that names its node, so that no scheduler is asked; what became of it, in a sentence."""
    text = pod_yaml(name, {resource: count}, node=lab.node(node).name)
    pod = lab.pod(lab.apply(text, rename=True).pods[0].name)
    return " | ".join(part for part in (pod.phase, pod.reason, pod.message) if part)
