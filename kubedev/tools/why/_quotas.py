"""Find the ResourceQuotas that have no room for one more pod, from the usage that the cluster has recorded in them."""

from collections.abc import Iterator

from kubedev.api.field_reader import Fields
from kubedev.api.immutable import replace
from kubedev.api.names import CPU, MEMORY, PODS
from kubedev.api.objects import Pod
from kubedev.api.quantity import MILLI
from kubedev.api.requests import compute_pod_resource_request
from kubedev.tools.dump.dump import Dump
from kubedev.tools.why.amounts import amounts_by_name, format_amount


def describe_exceeded_quotas(dump: Dump, pod: Pod) -> Iterator[tuple[str, bool]]:
    """Yield `(sentence, is_sure)` for each limit of a quota that would make the API server reject the pod.

    kubedev can't be sure about a quota that has scopes.
    """
    from kubedev.api.validators.limit_ranges import (
        with_default_resources,  # the validators are slow to import
    )

    pod = with_default_resources(
        pod, [one for one in dump.of("LimitRange") if one.namespace == pod.namespace]
    )
    by_limits = replace(
        pod,
        containers=tuple(replace(one, requests=one.limits) for one in pod.containers),
        init_containers=tuple(replace(one, requests=one.limits) for one in pod.init_containers),
    )
    requests, limits = (amounts_by_name(compute_pod_resource_request(one)) for one in (pod, by_limits))
    for (kind, namespace, name), read in dump.documents.items():
        if (kind, namespace) != ("ResourceQuota", pod.namespace):
            continue
        spec, status = Fields.of(read()).child("spec"), Fields.of(read()).child("status")
        has_scopes = spec.has("scopes") or spec.has("scopeSelector")
        subject = f"ResourceQuota {name}" + (", if its scopes cover these pods," if has_scopes else "")
        used = status.quantities("used")
        for key, hard in (status.quantities("hard") or spec.quantities("hard")).items():
            resource = key.removeprefix("requests.").removeprefix("limits.").removeprefix("count/")
            amounts = limits if key.startswith("limits.") else requests
            needed, scale = (
                1 if resource == PODS else amounts.get(resource, 0),
                MILLI if resource == CPU else 0,
            )
            taken = used[key].scaled_value(scale) if key in used else 0
            if resource in (CPU, MEMORY) and resource not in amounts:
                yield (
                    f"{subject} rejects the pods, because it limits {key} and they don't specify that.",
                    not has_scopes,
                )
            elif needed and taken + needed > hard.scaled_value(scale):
                yield (
                    f"{subject} has no room for another pod. The pod needs {format_amount(resource, needed)} of "
                    f"{key}, and {format_amount(resource, taken)} of {hard} is in use.",
                    not has_scopes,
                )
