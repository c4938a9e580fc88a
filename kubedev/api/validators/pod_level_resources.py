"""Check a pod's `spec.resources` against the rest of the pod.

The error messages are Kubernetes' own, word for word. Only the advice is kubedev's.

Go source: `pkg/apis/core/validation/validation.go: validatePodResources, validatePodResourceConsistency`.
"""

from kubedev.api.field_errors import Problems, forbidden, invalid, unsupported
from kubedev.api.field_reader import Fields
from kubedev.api.immutable import replace
from kubedev.api.names import CPU, HUGE_PAGES_PREFIX, MEMORY, is_huge_page_resource_name
from kubedev.api.objects import Pod
from kubedev.api.requests import pod_requests
from kubedev.api.types.pod_resources import PodLevelResources, is_pod_level_resource

__all__ = ["PATH", "consistency_problems", "forbidden_problems", "name_problems"]

PATH = "spec.resources"


def forbidden_problems(pod: Pod) -> Problems:
    """Yield a problem if a Windows pod sets `spec.resources`, or if `spec.resources` lists claims."""
    spec = Fields.of(pod.manifest).child("spec")
    if spec.child("os").text("name") == "windows":
        yield forbidden(PATH, "may not be set for a windows pod")
    if spec.child("resources").has("claims"):
        detail = "claims may not be set for Resources at pod-level"
        yield forbidden(f"{PATH}.claims", detail, "list the claim in a container's resources")


def name_problems(name: str, field: str) -> Problems:
    """Yield a problem for a resource that only containers can request. Go: `validatePodResourceName`."""
    if not is_pod_level_resource(name):
        problem = unsupported(field, name, (CPU, HUGE_PAGES_PREFIX, MEMORY))
        yield replace(problem, advice="request it in a container's resources")


def consistency_problems(pod: Pod, pod_resources: PodLevelResources) -> Problems:
    """Yield a problem wherever the containers ask for more than the pod-level resources allow."""
    total = pod_requests(replace(pod, overhead={}, gates=frozenset()))
    # A container's huge page request always equals its limit, so `total` is also the total of the huge page limits.
    huge_pages = {
        name: amount for name, amount in pod_resources.limits.items() if is_huge_page_resource_name(name)
    }
    for part, amounts in (("requests", pod_resources.requests), ("limits", huge_pages)):
        for name, amount in sorted(amounts.items()):
            if name in total and total[name] > amount:
                detail = f"must be greater than or equal to aggregate container {part} of {total[name]}"
                advice = f"raise the pod's {part} or lower those of its containers"
                yield invalid(f"{PATH}.{part}[{name}]", str(amount), detail, advice)
    for i, container in enumerate(pod.containers):
        for name, limit in sorted(container.limits.items()):
            if name in pod_resources.limits and limit > pod_resources.limits[name]:
                detail = f"must be less than or equal to pod limits of {pod_resources.limits[name]}"
                advice = "raise the pod's limit or lower the container's"
                yield invalid(f"{PATH}.containers[{i}][{name}].limits", str(limit), detail, advice)
