"""The defaults that the API server fills in: requests, rounding, host ports, and priority.

Only the defaults that affect devices and scheduling are here. Each `gates` argument is the set of features that are
turned on in the cluster (see `api.versions`).

Go source: `pkg/apis/core/v1/defaults.go`, `plugin/pkg/admission/priority/admission.go`.
"""

from collections.abc import Collection, Iterable, Mapping
from functools import lru_cache

from kubedev._errors import KubedevError
from kubedev.api.immutable import IdentityKey, replace
from kubedev.api.names import is_huge_page_resource_name
from kubedev.api.objects import Container, Labels, Manifest, Node, Pod, ResourceList
from kubedev.api.quantity import MILLI
from kubedev.api.requests import pod_requests
from kubedev.api.selectors import LabelSelectorRequirement, TopologySpreadConstraint
from kubedev.api.types.cluster_objects import Namespace, PriorityClass
from kubedev.api.types.pod_resources import PodLevelResources, is_pod_level_resource
from kubedev.api.versions import (
    CONTAINER_RESTART_FIELDS,
    IN_PLACE_RESIZE,
    POD_LEVEL_RESOURCES,
    SIDECAR_HOST_PORTS,
    SPREAD_SELECTOR_MERGE,
)

__all__ = [
    "SYSTEM_PRIORITY_CLASSES",
    "AdmissionError",
    "PriorityError",
    "apply_gates",
    "default_namespace",
    "default_node",
    "default_pod",
    "is_from_api_server",
    "resolve_priority",
    "without_claims",
    "without_restart_policies",
]

SYSTEM_PRIORITY_CLASSES = (
    PriorityClass("system-cluster-critical", 2_000_000_000),
    PriorityClass("system-node-critical", 2_000_001_000),
)


class AdmissionError(KubedevError, ValueError):
    """Raised for a pod that the API server's admission plugins would reject. The message is Kubernetes' own."""


class PriorityError(AdmissionError):
    """Raised for a pod that names an unknown PriorityClass, or whose priority settings disagree with its class."""


def default_pod(pod: Pod, gates: Collection[str] = ()) -> Pod:
    """Fill in a pod's defaults. Each resource that has a limit but no request gets the limit as its request.

    Quantities are rounded up to thousandths. If the pod uses `hostNetwork`, each container port is also a host port. If
    `gates` isn't empty, this also calls `apply_gates`.

    Raises TypeError if `pod` isn't a Pod, for example if it is the text of a manifest.
    """
    if not isinstance(pod, Pod):
        raise TypeError(
            f"expected a Pod, got {type(pod).__name__}. To get the pods of a manifest, use kubedev.load(text).pods"
        )
    pod = replace(
        pod,
        containers=default_containers(IdentityKey(pod.containers), pod.host_network),
        init_containers=default_containers(IdentityKey(pod.init_containers), pod.host_network),
        overhead=round_up_list(pod.overhead) if pod.overhead else pod.overhead,
    )
    return apply_gates(without_restart_policies(pod, gates), gates) if gates else pod


def without_restart_policies(pod: Pod, gates: Collection[str]) -> Pod:
    """Remove `restartPolicy` from every container except sidecars.

    This only applies to the Kubernetes versions that drop the field instead of rejecting the pod.

    Go: `dropContainerRestartRules`.
    """
    init_containers = [one for one in pod.init_containers if not one.restartable]
    if CONTAINER_RESTART_FIELDS not in gates or all(
        one.restart_policy is None for one in (*pod.containers, *init_containers)
    ):
        return pod
    return replace(
        pod,
        containers=tuple(replace(one, restart_policy=None) for one in pod.containers),
        init_containers=tuple(
            one if one.restartable else replace(one, restart_policy=None) for one in pod.init_containers
        ),
    )


def apply_gates(pod: Pod, gates: Collection[str]) -> Pod:
    """Set `pod.gates` to the optional features that the pod uses and that are also turned on in the cluster.

    The optional features are pod-level resources, in-place resize, and host ports on sidecars. The rest of kubedev
    ignores a feature unless it is in `pod.gates`.

    This function also fills in the defaults that depend on a gate. Most pods use none of these features, and are
    returned unchanged.
    """
    spread = pod.topology_spread_constraints
    if (
        spread
        and SPREAD_SELECTOR_MERGE in gates
        and any(constraint.match_label_keys for constraint in spread)
    ):
        merged = tuple(merge_label_keys(constraint, pod.labels) for constraint in spread)
        pod = pod if merged == spread else replace(pod, topology_spread_constraints=merged)
    if pod.resources is None and pod.resize is None and not pod.init_containers and not pod.gates:
        return pod
    used = (
        (POD_LEVEL_RESOURCES, pod.resources is not None),
        (IN_PLACE_RESIZE, pod.resize is not None),
        (
            SIDECAR_HOST_PORTS,
            any(container.restartable and container.ports for container in pod.init_containers),
        ),
    )
    active_gates = frozenset(gate for gate, is_used in used if is_used and gate in gates)
    if pod.resources is not None and POD_LEVEL_RESOURCES in active_gates:
        resources = default_pod_level_resources(pod, pod.resources)
        pod = pod if resources == pod.resources else replace(pod, resources=resources)
    return pod if active_gates == pod.gates else replace(pod, gates=active_gates)


def merge_label_keys(constraint: TopologySpreadConstraint, labels: Labels) -> TopologySpreadConstraint:
    """For each pod label that is listed in `matchLabelKeys`, add a requirement to the constraint's selector.

    Go: `mutateTopologySpreadConstraints`.
    """
    selector = constraint.label_selector
    if selector is None:
        return constraint
    # An API server may have added these keys already.
    existing_keys = {expression.key for expression in selector.match_expressions}
    keys = [key for key in constraint.match_label_keys if key in labels and key not in existing_keys]
    expressions = (
        *selector.match_expressions,
        *(LabelSelectorRequirement(key, "In", (labels[key],)) for key in keys),
    )
    return replace(constraint, label_selector=replace(selector, match_expressions=expressions))


def default_pod_level_resources(pod: Pod, resources: PodLevelResources) -> PodLevelResources:
    """Fill in `spec.resources`. Go: `defaultHugePagePodLimits`, `defaultPodRequests`.

    If the pod has any pod-level limit, each missing request defaults to the total of the containers' requests. If no
    container requests that resource, the request defaults to the pod's limit.
    """
    if not resources.requests and not resources.limits:
        return resources
    # A container's request for huge pages always equals its limit, so their total request is also their total limit.
    total = pod_requests(replace(pod, overhead={}, gates=frozenset()))
    huge_pages = {name: amount for name, amount in total.items() if is_huge_page_resource_name(name)}
    limits = {
        **{name: amount for name, amount in huge_pages.items() if name not in resources.requests},
        **resources.limits,
    }
    container_totals = (
        {name: amount for name, amount in total.items() if name not in huge_pages} if limits else {}
    )
    defaults = {
        name: amount for name, amount in {**limits, **container_totals}.items() if is_pod_level_resource(name)
    }
    return PodLevelResources(round_up_list({**defaults, **resources.requests}), round_up_list(limits))


@lru_cache(maxsize=256)  # lets pods from the same template keep sharing their containers
def default_containers(
    containers_key: IdentityKey[tuple[Container, ...]], host_network: bool
) -> tuple[Container, ...]:
    """Fill in the defaults of a pod's containers."""

    def default_container(container: Container) -> Container:
        ports = container.ports
        if host_network:
            ports = tuple(replace(port, host_port=port.host_port or port.container_port) for port in ports)
        requests = {**container.limits, **container.requests}
        limits = round_up_list(container.limits)
        return replace(container, requests=round_up_list(requests), limits=limits, ports=ports)

    return tuple(map(default_container, containers_key.value))


def without_claims(pod: Pod) -> Pod:
    """Remove a pod's resource claims, as the API server does when Dynamic Resource Allocation is off.

    Go: `pkg/api/pod/util.go: dropDisabledDynamicResourceAllocationFields`.
    """
    if not pod.resource_claims and not any(
        container.claims for container in (*pod.containers, *pod.init_containers)
    ):
        return pod
    return replace(
        pod,
        resource_claims=(),
        resource_claim_statuses={},
        containers=tuple(replace(container, claims=()) for container in pod.containers),
        init_containers=tuple(replace(container, claims=()) for container in pod.init_containers),
    )


def is_from_api_server(manifest: Manifest) -> bool:
    """Return whether an object came from an API server, which gives every object a UID and a resourceVersion."""
    metadata = manifest.get("metadata")
    return isinstance(metadata, Mapping) and bool(metadata.get("uid") or metadata.get("resourceVersion"))


def default_node(node: Node) -> Node:
    """Fill in a node's defaults, and round its quantities.

    If `status.allocatable` is missing, it defaults to the capacity. If it is present but empty, it stays empty.
    """
    has_allocatable = (node.manifest.get("status") or {}).get("allocatable") is not None or bool(
        node.allocatable
    )
    allocatable = node.allocatable if has_allocatable else node.capacity
    return replace(node, capacity=round_up_list(node.capacity), allocatable=round_up_list(allocatable))


def default_namespace(namespace: Namespace) -> Namespace:
    """Add the label `kubernetes.io/metadata.name`, which holds the namespace's name."""
    return replace(namespace, labels={**namespace.labels, "kubernetes.io/metadata.name": namespace.name})


def round_up_list(quantities: ResourceList) -> ResourceList:
    """Round each quantity up to thousandths."""
    return {name: quantity.round_up(MILLI) for name, quantity in quantities.items()}


def resolve_priority(pod: Pod, classes: Iterable[PriorityClass]) -> Pod:
    """Set a pod's priority from its PriorityClass. Raises PriorityError if the class is unknown or contradicts the pod.

    A pod that names no class gets the global default class, or priority 0 if there is none. If several classes are
    marked as the global default, the one with the lowest value wins. The two system classes always exist.
    """
    by_name = {priority_class.name: priority_class for priority_class in (*SYSTEM_PRIORITY_CLASSES, *classes)}
    if pod.priority_class_name:
        if pod.priority_class_name not in by_name:
            raise PriorityError(f"no PriorityClass with name {pod.priority_class_name} was found")
        chosen = by_name[pod.priority_class_name]
    else:
        defaults = (priority_class for priority_class in by_name.values() if priority_class.global_default)
        chosen = min(defaults, key=lambda priority_class: priority_class.value, default=PriorityClass(""))
    if pod.priority is not None and pod.priority != chosen.value:
        raise PriorityError(
            f"the integer value of priority ({pod.priority}) must not be provided in pod spec; priority "
            f"admission controller computed {chosen.value} from the given PriorityClass name"
        )
    policy = pod.preemption_policy or chosen.preemption_policy
    if policy != chosen.preemption_policy:
        raise PriorityError(
            f"the string value of PreemptionPolicy ({policy}) must not be provided in pod spec; priority "
            f"admission controller computed {chosen.preemption_policy} from the given PriorityClass name"
        )
    return replace(
        pod,
        priority=chosen.value,
        priority_class_name=chosen.name,
        preemption_policy=chosen.preemption_policy,
    )
