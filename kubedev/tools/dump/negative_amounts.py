"""Check a dump (a saved copy of a cluster's objects), and reject any pod or node with a negative resource amount.

An API server never stores such an object, so the dump must have been edited or damaged. Any analysis based on it would
be wrong.

Go: `ValidateResourceQuantityValue`.
"""

from kubedev.api.field_reader import FieldError
from kubedev.api.objects import Node, Pod, ResourceList
from kubedev.api.types.pod_resources import Resize

__all__ = ["checked_node", "checked_pod", "checked_resize"]


def checked_pod(pod: Pod) -> Pod:
    """Return the pod unchanged, or raise FieldError if it has a negative amount."""
    for field, containers in (("containers", pod.containers), ("initContainers", pod.init_containers)):
        for index, container in enumerate(containers):
            _check(f"spec.{field}[{index}].resources.requests", container.requests)
            _check(f"spec.{field}[{index}].resources.limits", container.limits)
    _check("spec.overhead", pod.overhead)
    if pod.resources is not None:
        _check("spec.resources.requests", pod.resources.requests)
        _check("spec.resources.limits", pod.resources.limits)
    checked_resize(pod.resize)
    return pod


def checked_resize(resize: Resize | None) -> Resize | None:
    """Check a pod's in-progress resize, if any. Return it unchanged, or raise FieldError if an amount is negative."""
    if resize:
        for container, requests in resize.held.items():
            _check(f"status.containerStatuses[{container}].resources.requests", requests)
    return resize


def checked_node(node: Node) -> Node:
    """Return the node unchanged, or raise FieldError if it has a negative amount."""
    _check("status.allocatable", node.allocatable)
    _check("status.capacity", node.capacity)
    return node


def _check(path: str, amounts: ResourceList) -> None:
    for name, quantity in amounts.items():
        if quantity.sign() < 0:
            raise FieldError(
                f"{path}[{name}]",
                "the amount is negative, which an API server never allows. Correct it, or create the dump again",
            )
