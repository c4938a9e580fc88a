"""The scheduler's view of a node: the node, its pods, and the totals that filtering and scoring use.

A NodeInfo is immutable, so adding or removing a pod returns a new one. That is cheap, because each pod's
request is computed once and stored with the pod.

Go source: `pkg/scheduler/framework/types.go: NodeInfo`.
"""

from collections.abc import Iterable
from dataclasses import dataclass
from typing import Self

from kubedev.api.immutable import replace
from kubedev.api.matching.pod_affinity_terms import NO_TERMS, AffinityTerms, parse_affinity_terms
from kubedev.api.objects import Container, Node, Pod
from kubedev.api.requests import Resource, calculate_resource, sum_resources
from kubedev.api.versions import SIDECAR_HOST_PORTS

__all__ = ["HostPort", "NodeInfo", "PodInfo", "host_ports", "pod_host_ports"]

HostPort = tuple[str, str, int]  # address, protocol, port
ANY_ADDRESS = "0.0.0.0"
NO_RESOURCES = Resource()
NO_NODE = Node("")


@dataclass(frozen=True, slots=True)
class PodInfo:
    """A pod together with the resources and host ports that it needs on a node.

    `resource` is the pod's total request. `non_zero` is the CPU and memory that scoring uses, with defaults for missing
    requests.

    `terms` holds the parsed pod affinity terms in four lists, for required and preferred affinity and anti-affinity. If
    a term is invalid, the list that it belongs to is left empty.
    """

    pod: Pod
    resource: Resource
    non_zero: Resource
    ports: frozenset[HostPort] = frozenset()
    terms: AffinityTerms = NO_TERMS

    @classmethod
    def of(cls, pod: Pod) -> Self:
        """Compute a pod's requests, host ports and affinity terms. Go: `NewPodInfo`."""
        ports = frozenset(pod_host_ports(pod))
        return cls(pod, *calculate_resource(pod), ports, parse_affinity_terms(pod))

    @property
    def has_affinity(self) -> bool:
        """Whether the pod has any pod affinity or anti-affinity. Go: `podWithAffinity`."""
        affinity = self.pod.affinity
        return affinity is not None and (affinity.pod_affinity or affinity.pod_anti_affinity) is not None

    @property
    def has_required_anti_affinity(self) -> bool:
        """Whether the pod has required anti-affinity terms. Go: `podWithRequiredAntiAffinity`."""
        affinity = self.pod.affinity
        return (
            affinity is not None
            and affinity.pod_anti_affinity is not None
            and bool(affinity.pod_anti_affinity.required)
        )


_pod_infos: dict[int, PodInfo] = {}  # by `id(pod)`, which can't be reused while the PodInfo holds the pod


def pod_info(pod: Pod) -> PodInfo:
    """Return a pod's PodInfo.

    The result is cached, because the kubelet needs every pod's PodInfo each time it admits a new pod.
    """
    if (info := _pod_infos.get(id(pod))) is None:
        if len(_pod_infos) >= 4096:
            _pod_infos.clear()
        info = _pod_infos[id(pod)] = PodInfo.of(pod)
    return info


@dataclass(frozen=True, slots=True)
class NodeInfo:
    """A node, its pods, and their total requests. `generation` goes up with every change.

    If the scheduler sees pods before it sees their node, `node` is a placeholder with no name and no resources.
    `non_zero_requested` covers only CPU and memory, and uses a default for each container that doesn't request
    them.
    """

    node: Node = NO_NODE
    pods: tuple[PodInfo, ...] = ()
    pods_with_affinity: tuple[PodInfo, ...] = ()
    pods_with_required_anti_affinity: tuple[PodInfo, ...] = ()
    requested: Resource = NO_RESOURCES
    non_zero_requested: Resource = NO_RESOURCES
    allocatable: Resource = NO_RESOURCES
    used_ports: frozenset[HostPort] = frozenset()
    generation: int = 0

    @classmethod
    def of(cls, node: Node, pods: Iterable[Pod | PodInfo] = ()) -> Self:
        """Build a NodeInfo from a node and its pods, keeping the pods in order.

        Go: `NewNodeInfo`, then `SetNode`.
        """
        info = cls().with_node(node)
        infos = tuple([entry if isinstance(entry, PodInfo) else pod_info(entry) for entry in pods])
        if not infos:
            return info
        with_affinity = [entry for entry in infos if entry.pod.affinity is not None]
        return replace(
            info,
            pods=infos,
            pods_with_affinity=tuple([entry for entry in with_affinity if entry.has_affinity]),
            pods_with_required_anti_affinity=tuple(
                [entry for entry in with_affinity if entry.has_required_anti_affinity]
            ),
            requested=sum_resources([entry.resource for entry in infos]),
            non_zero_requested=sum_resources([entry.non_zero for entry in infos]),
            used_ports=frozenset().union(*[entry.ports for entry in infos if entry.ports]),
            generation=info.generation + len(infos),
        )

    @property
    def name(self) -> str:
        """The node's name, or an empty string if the scheduler hasn't seen the node yet."""
        return self.node.name

    def with_node(self, node: Node) -> Self:
        """Return a copy with an updated node and the same pods. Go: `SetNode`."""
        allocatable = Resource.of(node.allocatable)
        return replace(self, node=node, allocatable=allocatable, generation=self.generation + 1)

    def add_pod(self, pod: Pod | PodInfo) -> Self:
        """Return a copy with the pod added. Pass a PodInfo if you have one, to avoid recomputing the request.

        Go: `AddPod, AddPodInfo`.
        """
        info = pod if isinstance(pod, PodInfo) else pod_info(pod)
        added = (info,)
        anti_affinity = added if info.has_required_anti_affinity else ()
        return replace(
            self,
            pods=self.pods + added,
            pods_with_affinity=self.pods_with_affinity + (added if info.has_affinity else ()),
            pods_with_required_anti_affinity=self.pods_with_required_anti_affinity + anti_affinity,
            requested=self.requested.plus(info.resource),
            non_zero_requested=self.non_zero_requested.plus(info.non_zero),
            used_ports=self.used_ports | info.ports,
            generation=self.generation + 1,
        )

    def remove_pod(self, pod: Pod) -> Self:
        """Return a copy without the pod that has this UID. Raises KeyError if there is no such pod.

        These three behaviors may be surprising, but the real scheduler has them too:

        - The last pod in the list moves into the removed pod's position.
        - Host ports are a set, so if two pods share a port, removing either pod frees it.
        - The requests of the `pod` argument are subtracted, so an outdated version of the pod leaves the totals
          wrong.

        Go: `RemovePod`.
        """
        info = next((entry for entry in self.pods if entry.pod.uid == pod.uid), None)
        if info is None:
            # This is Kubernetes' own message.
            raise KeyError(f"no corresponding pod {pod.name} in pods of node {self.name}")
        removed = info if info.pod is pod else pod_info(pod)
        return replace(
            self,
            pods=remove_from_list(self.pods, info),
            pods_with_affinity=remove_from_list(self.pods_with_affinity, info),
            pods_with_required_anti_affinity=remove_from_list(self.pods_with_required_anti_affinity, info),
            requested=self.requested.plus(removed.resource, sign=-1),
            non_zero_requested=self.non_zero_requested.plus(removed.non_zero, sign=-1),
            used_ports=self.used_ports - removed.ports,
            generation=self.generation + 1,
        )


def remove_from_list(pods: tuple[PodInfo, ...], removed: PodInfo) -> tuple[PodInfo, ...]:
    """Remove a pod from the list, moving the last pod into its position. Go: `removeFromSlice`."""
    for i, info in enumerate(pods):
        if info is removed:
            rest = pods[:-1]
            return rest if i == len(rest) else (*rest[:i], pods[-1], *rest[i + 1 :])
    return pods


def pod_host_ports(pod: Pod) -> list[HostPort]:
    """Return the host ports that a pod occupies. Init containers don't count, but in newer versions, sidecars do.

    Go: `getContainerPorts` in the NodePorts plugin (v1.32), or `util.GetHostPorts` (v1.34).
    """
    if SIDECAR_HOST_PORTS not in pod.gates:
        return host_ports(pod.containers)
    return host_ports(
        (*(container for container in pod.init_containers if container.restartable), *pod.containers)
    )


def host_ports(containers: Iterable[Container]) -> list[HostPort]:
    """Return the host ports that the containers use. A port without a host IP binds to all addresses."""
    return [
        (port.host_ip or ANY_ADDRESS, port.protocol or "TCP", port.host_port)
        for container in containers
        for port in container.ports
        if port.host_port > 0
    ]
