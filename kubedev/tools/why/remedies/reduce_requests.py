"""Make copies of a pod that request less of a resource, or request a different one."""

from collections.abc import Mapping

from kubedev.api.immutable import replace
from kubedev.api.names import PODS
from kubedev.api.objects import Container, Pod
from kubedev.api.requests import Resource, compute_pod_resource_request, pod_level_resources
from kubedev.tools.why.amounts import to_quantity

__all__ = ["cap_requests", "container_request", "pod_level_request", "rename_resource", "without_resource"]


def cap_requests(pod: Pod, max_amounts: Mapping[str, int]) -> Pod | None:
    """Return a copy of the pod whose total requests are at most `max_amounts`, or None if that isn't possible."""
    for name, number in max_amounts.items():
        if number <= 0 or name == PODS:
            return None
        while (total := compute_pod_resource_request(pod).get(name)) > number:
            changed = lower_request(pod, name, total - number)
            if changed is None or compute_pod_resource_request(changed).get(name) >= total:
                return None
            pod = changed
    return pod if max_amounts else None


def rename_resource(pod: Pod, name: str, new_name: str) -> Pod:
    """Return a copy of the pod that requests the resource `new_name` instead of `name`."""

    def edit_containers(containers: tuple[Container, ...]) -> tuple[Container, ...]:
        return tuple(
            replace(
                container,
                requests={
                    new_name if key == name else key: value for key, value in container.requests.items()
                },
            )
            for container in containers
        )

    return replace(
        pod, containers=edit_containers(pod.containers), init_containers=edit_containers(pod.init_containers)
    )


def without_resource(pod: Pod, name: str) -> Pod:
    """Return the pod without any request for this resource."""

    def edit_containers(containers: tuple[Container, ...]) -> tuple[Container, ...]:
        return tuple(
            replace(
                container, requests={key: value for key, value in container.requests.items() if key != name}
            )
            for container in containers
        )

    return replace(
        pod, containers=edit_containers(pod.containers), init_containers=edit_containers(pod.init_containers)
    )


def lower_request(pod: Pod, name: str, reduction: int) -> Pod | None:
    """Return a copy of the pod that requests `reduction` less of a resource, or None if the request can't go that low.

    If there is a pod-level request, that request is lowered. Otherwise, the largest container request is lowered.
    """
    if (pod_level := pod_level_resources(pod)) is not None and name in pod_level.requests:
        remaining = pod_level_request(pod, name) - reduction
        # The API server rejects a pod-level request that is less than the containers' total.
        if remaining < max(
            compute_pod_resource_request(replace(pod, resources=None, overhead={})).get(name), 1
        ):
            return None
        return replace(
            pod,
            resources=replace(pod_level, requests={**pod_level.requests, name: to_quantity(name, remaining)}),
        )
    containers = [*pod.containers, *pod.init_containers]
    largest = max(containers, key=lambda container: container_request(container, name), default=None)
    if largest is None or container_request(largest, name) <= reduction:
        return None
    reduced = replace(
        largest,
        requests={**largest.requests, name: to_quantity(name, container_request(largest, name) - reduction)},
    )

    def edit_containers(originals: tuple[Container, ...]) -> tuple[Container, ...]:
        return tuple(reduced if container is largest else container for container in originals)

    return replace(
        pod, containers=edit_containers(pod.containers), init_containers=edit_containers(pod.init_containers)
    )


def pod_level_request(pod: Pod, name: str) -> int:
    """Return the amount of a resource that the pod requests in `spec.resources`, or 0 if it sets none there."""
    pod_level = pod_level_resources(pod)
    return Resource.of(pod_level.requests).get(name) if pod_level else 0


def container_request(container: Container, name: str) -> int:
    """Return the amount of a resource that one container requests. CPU is in millicores."""
    return Resource.of({name: container.requests[name]}).get(name) if name in container.requests else 0
