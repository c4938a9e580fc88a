"""Point out resource amounts that are too large for the scheduler's 64-bit integers.

kubedev overflows in the same way as Kubernetes, so a request for 50E of memory counts as 0. `kubedev why` therefore
reaches the same decision as the real scheduler, but the numbers that it prints make no sense without an explanation.
"""

from collections.abc import Iterable, Iterator
from itertools import chain, islice

from kubedev.api.names import CPU
from kubedev.api.objects import Pod
from kubedev.api.quantity import MILLI, Quantity
from kubedev.api.requests import Resource, compute_pod_resource_request, pod_requests
from kubedev.core.node_info import NodeInfo
from kubedev.scheduler.queue.queued_pod import key_of
from kubedev.tools.why.amounts import amounts_by_name, format_amount

__all__ = ["describe_overflows", "overflows"]

MAX_SENTENCES = 5


def overflows(name: str, quantity: Quantity) -> bool:
    """Return whether converting this quantity to a 64-bit integer changes its value. CPU is counted in millicores."""
    scale = MILLI if name == CPU else 0
    return quantity.scaled_value(scale) != quantity.rounded_up(scale)


def describe_overflows(new_pods: Iterable[Pod], nodes: Iterable[NodeInfo]) -> list[str]:
    """Describe the first few amounts that overflow. This checks the new pods, the nodes, and the pods on the nodes."""
    in_pods = (_describe_pod_overflows(pod, compute_pod_resource_request(pod)) for pod in new_pods)
    return list(
        islice(chain.from_iterable(chain(in_pods, map(_describe_node_overflows, nodes))), MAX_SENTENCES)
    )


def _describe_pod_overflows(pod: Pod, as_counted: Resource) -> Iterator[str]:
    for name, quantity in pod_requests(pod).items():
        if overflows(name, quantity):
            yield _format_overflow(f"The {name} request of {key_of(pod)}", name, as_counted)


def _describe_node_overflows(info: NodeInfo) -> Iterator[str]:
    for name, quantity in info.node.allocatable.items():
        if overflows(name, quantity):
            yield _format_overflow(f"The allocatable {name} of node {info.name}", name, info.allocatable)
    for one in info.pods:
        yield from _describe_pod_overflows(one.pod, one.resource)
    for name in dict.fromkeys(name for one in info.pods for name in amounts_by_name(one.resource)):
        if sum(one.resource.get(name) for one in info.pods) != info.requested.get(name):
            yield _format_overflow(
                f"The sum of the {name} requests on node {info.name}", name, info.requested
            )


def _format_overflow(subject: str, name: str, as_counted: Resource) -> str:
    """Say that `subject` overflows. `as_counted` has the amounts that the scheduler ends up with."""
    number = as_counted.get(name)
    result = "a negative number" if number < 0 else format_amount(name, number)
    return (
        f"{subject} overflows a 64-bit integer, so Kubernetes counts it as {result}. "
        "Check for a mistyped amount or unit."
    )
