"""Validate the fields of pods and nodes that affect devices and scheduling, with the API server's error messages.

Fill in an object's defaults before you validate it. The messages deliberately differ from Kubernetes' in one way. The
API server prints some quantities as Go structs, whereas we print them as you would write them, such as `500m`.

Go source: `pkg/apis/core/validation/validation.go`.
"""

from kubedev.api import names
from kubedev.api.field_errors import (
    Problem,
    Problems,
    duplicate,
    forbidden,
    invalid,
    invalid_each,
    required,
    unsupported,
)
from kubedev.api.names import CPU, MEMORY
from kubedev.api.objects import Container, ContainerPort, Labels, Node, Pod, ResourceList
from kubedev.api.quantity import Quantity, QuantityError
from kubedev.api.requests import pod_level_resources
from kubedev.api.validators import pod_level_resources as pod_level
from kubedev.api.validators.resource_claims import pod_claim_problems
from kubedev.api.validators.scheduling import validate_scheduling, validate_taints

__all__ = ["validate_node", "validate_pod"]

COUNTED_OBJECTS = frozenset(
    {
        "pods",
        "services",
        "replicationcontrollers",
        "resourcequotas",
        "secrets",
        "configmaps",
        "persistentvolumeclaims",
        "services.nodeports",
        "services.loadbalancers",
    }
)
CONTAINER_RESOURCES = frozenset({CPU, MEMORY, names.EPHEMERAL_STORAGE})
QUOTA_RESOURCES = {f"{part}.{name}" for part in ("requests", "limits") for name in CONTAINER_RESOURCES}
STANDARD_RESOURCES = COUNTED_OBJECTS | CONTAINER_RESOURCES | QUOTA_RESOURCES | {"storage", "requests.storage"}
PROTOCOLS = ("SCTP", "TCP", "UDP")
RESTART_POLICIES = ("Always", "OnFailure", "Never")
MAX_PORT = 65535


def validate_pod(pod: Pod) -> tuple[Problem, ...]:
    """Return the reasons why the API server would reject a pod, if any. Go: `ValidatePodCreate`."""
    return tuple(pod_problems(pod))


def validate_node(node: Node) -> tuple[Problem, ...]:
    """Return the reasons why the API server would reject a node, if any. Go: `ValidateNode`."""
    return tuple(node_problems(node))


def node_problems(node: Node) -> Problems:
    yield from metadata_problems(node.name, "", node.labels)
    yield from validate_taints(node.taints, "spec.taints")
    for part, quantities in (("capacity", node.capacity), ("allocatable", node.allocatable)):
        for name in sorted(quantities):
            yield from quantity_problems(name, quantities[name], f"status.{part}.{name}")


def pod_problems(pod: Pod) -> Problems:
    yield from metadata_problems(pod.name, pod.namespace, pod.labels)
    if not pod.containers:
        yield required("spec.containers", advice="give the pod at least one container")
    yield from container_list_problems(pod)
    yield from init_container_list_problems(pod)
    if pod.restart_policy not in RESTART_POLICIES:
        yield unsupported("spec.restartPolicy", pod.restart_policy, RESTART_POLICIES)
    if pod.host_network:
        yield from host_network_problems(pod)
    if pod.overhead:
        yield from resource_problems({}, pod.overhead, "spec.overhead")
    if (pod_resources := pod_level_resources(pod)) is not None:
        yield from pod_level.forbidden_problems(pod)
        yield from resource_problems(
            pod_resources.requests, pod_resources.limits, pod_level.PATH, is_pod_level=True
        )
        yield from pod_level.consistency_problems(pod, pod_resources)
    yield from validate_scheduling(pod)
    yield from pod_claim_problems(pod)


def metadata_problems(name: str, namespace: str, labels: Labels) -> Problems:
    """Check an object's name, namespace, and labels."""
    if not name:
        yield required("metadata.name", "name or generateName is required")
    else:
        yield from invalid_each("metadata.name", name, names.dns_subdomain_problems(name))
    if namespace:
        yield from invalid_each("metadata.namespace", namespace, names.dns_label_problems(namespace))
    for key, value in labels.items():
        yield from invalid_each("metadata.labels", key, names.qualified_name_problems(key))
        yield from invalid_each("metadata.labels", value, names.label_value_problems(value))


def container_list_problems(pod: Pod) -> Problems:
    """Validate each app container. Also check that no two of them share a name or a host port."""
    seen: set[str] = set()
    for i, container in enumerate(pod.containers):
        path = f"spec.containers[{i}]"
        yield from container_problems(container, path)
        if container.name in seen:
            yield duplicate(f"{path}.name", container.name, "give each container a unique name")
        seen.add(container.name)
        if container.restart_policy is not None:
            yield forbidden(f"{path}.restartPolicy", "may not be set for non-init containers")
    yield from host_port_conflicts(pod.containers, "spec.containers")


def init_container_list_problems(pod: Pod) -> Problems:
    """Validate each init container. Also check that no other container has the same name.

    Init containers run one at a time, so two of them may use the same host port.
    """
    seen = {container.name for container in pod.containers}
    for i, container in enumerate(pod.init_containers):
        path = f"spec.initContainers[{i}]"
        yield from container_problems(container, path)
        if container.restart_policy not in (None, "Always"):
            yield unsupported(f"{path}.restartPolicy", str(container.restart_policy), ("Always",))
        if container.name in seen:
            yield duplicate(f"{path}.name", container.name, "give each container a unique name")
        if container.name:
            seen.add(container.name)
        yield from host_port_conflicts((container,), "spec.initContainers")


def container_problems(container: Container, path: str) -> Problems:
    """Check a container's name, image, ports, and resources."""
    if container.name:
        yield from invalid_each(f"{path}.name", container.name, names.dns_label_problems(container.name))
    else:
        yield required(f"{path}.name", advice="give the container a name")
    if not container.image:
        yield required(f"{path}.image", advice="give the container an image")
    for i, port in enumerate(container.ports):
        yield from port_problems(port, f"{path}.ports[{i}]")
    yield from resource_problems(container.requests, container.limits, f"{path}.resources")


def port_problems(port: ContainerPort, path: str) -> Problems:
    """Check a port's numbers and protocol."""
    detail = f"must be between 1 and {MAX_PORT}, inclusive"
    if not port.container_port:
        yield required(f"{path}.containerPort")
    elif not 0 < port.container_port <= MAX_PORT:
        yield invalid(f"{path}.containerPort", port.container_port, detail)
    if not 0 <= port.host_port <= MAX_PORT:
        yield invalid(f"{path}.hostPort", port.host_port, detail)
    if port.protocol not in PROTOCOLS:
        yield unsupported(f"{path}.protocol", port.protocol, PROTOCOLS)


def host_port_conflicts(containers: tuple[Container, ...], path: str) -> Problems:
    """Report each host port that is used more than once."""
    seen: set[str] = set()
    for i, container in enumerate(containers):
        for j, port in enumerate(container.ports):
            text = f"{port.protocol}/{port.host_ip}/{port.host_port}"
            if port.host_port and text in seen:
                yield duplicate(f"{path}[{i}].ports[{j}].hostPort", text)
            seen.add(text)


def host_network_problems(pod: Pod) -> Problems:
    """Check that each host port equals its container port, as `hostNetwork` requires."""
    for i, container in enumerate(pod.containers):
        for j, port in enumerate(container.ports):
            if port.host_port != port.container_port:
                path = f"spec.containers[{i}].ports[{j}].hostPort"
                detail = "must match `containerPort` when `hostNetwork` is true"
                yield invalid(path, port.host_port, detail)


def resource_problems(
    requests: ResourceList, limits: ResourceList, path: str, is_pod_level: bool = False
) -> Problems:
    """Validate requests and limits, and check each request against its limit. Go: `validateResourceRequirements`."""
    for part, quantities in (("limits", limits), ("requests", requests)):
        for name in sorted(quantities):
            field, quantity = f"{path}.{part}[{name}]", quantities[name]
            yield from resource_name_problems(name, field, is_pod_level)
            yield from quantity_problems(name, quantity, field)
            if part == "requests":
                yield from limit_problems(name, quantity, limits, path)
            if names.is_huge_page_resource_name(name) and not is_multiple_of_page_size(name, quantity):
                yield invalid(
                    field,
                    str(quantity),
                    f"{quantity} is not positive integer multiple of {name}",
                    "request a multiple of the page size",
                )
    all_resources = {**limits, **requests}
    if any(map(names.is_huge_page_resource_name, all_resources)) and not {CPU, MEMORY} & all_resources.keys():
        advice = "also request memory or cpu"
        yield forbidden(path, "HugePages require cpu or memory", advice)


def limit_problems(name: str, request: Quantity, limits: ResourceList, path: str) -> Problems:
    """Check a request against its limit. For devices and huge pages, the two must be equal."""
    must_be_equal = not names.is_overcommit_allowed(name)
    if name not in limits:
        if must_be_equal:
            yield required(
                f"{path}.limits",
                "Limit must be set for non overcommitable resources",
                f"add {name}: {request} under limits. The request is then optional",
            )
    elif must_be_equal and request != limits[name]:
        yield invalid(
            f"{path}.requests",
            str(request),
            f"must be equal to {name} limit of {limits[name]}",
            "use the same number for the request and the limit, or leave the request out",
        )
    elif request > limits[name]:
        yield invalid(
            f"{path}.requests",
            str(request),
            f"must be less than or equal to {name} limit of {limits[name]}",
            "lower the request or raise the limit",
        )


def resource_name_problems(name: str, field: str, is_pod_level: bool = False) -> Problems:
    """Check that a container can request a resource with this name. Go: `validateContainerResourceName`.

    If `is_pod_level` is true, check the name for the pod's `spec.resources` instead.
    """
    problems = list(invalid_each(field, name, names.qualified_name_problems(name)))
    is_container_resource = name in CONTAINER_RESOURCES or names.is_huge_page_resource_name(name)
    if not (problems or "/" in name or is_container_resource or name in STANDARD_RESOURCES):
        problems.append(invalid(field, name, "must be a standard resource type or fully qualified"))
    yield from problems
    if is_pod_level:
        if not problems:
            yield from pod_level.name_problems(name, field)
    elif "/" not in name:
        if not is_container_resource:
            detail = "must be a standard resource for containers"
            advice = "a device's resource name needs a domain, as in example.com/gpu"
            yield invalid(field, name, detail, advice)
    elif not names.is_native_resource(name) and not names.is_extended_resource_name(name):
        yield invalid(field, name, "doesn't follow extended resource name standard")


def quantity_problems(name: str, quantity: Quantity, field: str) -> Problems:
    """Check that a quantity is zero or more. A quantity of devices must also be an integer.

    Go: `ValidateResourceQuantityValue`.
    """
    if quantity.sign() < 0:
        yield invalid(field, str(quantity), "must be greater than or equal to 0")
    must_be_integer = name in COUNTED_OBJECTS or names.is_extended_resource_name(name)
    if must_be_integer and quantity.milli_value() % 1000:
        advice = "request whole devices (1, 2, ...), because a device can't be split"
        yield invalid(field, str(quantity), "must be an integer", advice)


def is_multiple_of_page_size(name: str, quantity: Quantity) -> bool:
    """Return whether an amount of huge pages is a multiple of the page size. Go: `IsHugePageResourceValueDivisible`."""
    try:
        page = Quantity.parse(name.removeprefix(names.HUGE_PAGES_PREFIX))
    except QuantityError:
        return False
    if page.sign() <= 0 or page.milli_value() % 1000 or not page.value():
        return False
    return quantity.value() % page.value() == 0
