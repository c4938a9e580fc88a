"""Who holds which device: as a monitoring agent is told, and as exercises check it."""

from collections.abc import Callable, Collection, Iterable, Iterator
from typing import TYPE_CHECKING

from kubedev.api.podresources import (
    AllocatableResourcesRequest,
    AllocatableResourcesResponse,
    ContainerDevices,
    ListPodResourcesRequest,
    ListPodResourcesResponse,
    PodResourcesAnswer,
)
from kubedev.cluster.state import ClusterState
from kubedev.compat.old_lab.check import Checked, Invariant, Row, devices_of, invariant, tried
from kubedev.core.holdings import condition_of
from kubedev.kubelet.kubelet_state import KubeletState
from kubedev.kubelet.pod_resources import handle_request
from kubedev.lab.needs_grpc import NeedsGrpcError
from kubedev.lab.run.branches import Branches
from kubedev.views.graphs import holdings_graph
from kubedev.views.texts import ui_text
from kubedev.wire.socket_dir import have_grpc

if TYPE_CHECKING:
    from networkx import DiGraph

__all__ = ["agent", "check_at_risk", "container_holds", "finds_idle", "hold_together", "listed"]


def listed(state: ClusterState) -> Iterator[tuple[str, str, str]]:
    """What the kubelets' PodResources List tells an agent, as (pod, container, device)."""
    for kubelet in state.kubelets.values():
        said = handle_request(kubelet, ListPodResourcesRequest())[1]
        assert isinstance(said, ListPodResourcesResponse)
        for pod in said.pod_resources:
            for c in pod.containers:
                yield from ((pod.name, c.name, device) for held in c.devices for device in held.device_ids)


def agent(state: ClusterState, directory: str = "") -> str:
    """What an agent is told: each pod with its devices (List), and what may be given out (GetAllocatableResources).

    With the real `directory` of the node it is asked on the kubelet's socket there, as by an agent of anybody's.
    """
    told = []
    for kubelet in state.kubelets.values():
        pods, there = _asked(kubelet, directory)
        assert isinstance(pods, ListPodResourcesResponse)
        assert isinstance(there, AllocatableResourcesResponse)
        for pod in pods.pod_resources:
            held = [device for c in pod.containers for device in c.devices]
            told.append(ui_text("agent.pod", name=pod.name, devices=_told(held)))
        told.append(ui_text("agent.allocatable", devices=_told(there.devices)))
    return " | ".join(told)


def _asked(kubelet: KubeletState, directory: str) -> list[PodResourcesAnswer]:
    requests = (ListPodResourcesRequest(), AllocatableResourcesRequest())
    if not directory:
        return [handle_request(kubelet, request)[1] for request in requests]
    if not have_grpc():
        raise NeedsGrpcError(ui_text("agent.socket"))
    from kubedev.wire.rpc.pod_resources import ask_pod_resources, pod_resources_path  # grpc is waited for

    return ask_pod_resources(pod_resources_path(directory), *requests)


def _told(devices: Iterable[ContainerDevices]) -> str:
    """Ids with their NUMA nodes, if they have any."""
    told = (
        (d, ui_text("agent.numa", nodes=", ".join(map(str, d.numa_nodes))) if d.numa_nodes else "")
        for d in devices
    )
    return ", ".join(f"{id_}{on}" for device, on in told for id_ in device.device_ids) or ui_text("set.none")


def container_holds(pod: str, container: str, resource: str, count: int | None, role: str = "") -> Invariant:
    """A container's record holds just so many devices, and it is init, sidecar or app: as far as that is said."""

    def rows(state: ClusterState) -> Iterator[Row]:
        graph, name = holdings_graph(state), f"container {pod} {container}"
        held = (
            sum(of == resource for _, _, of in graph.out_edges(name, data="resource")) if name in graph else 0
        )
        is_ = graph.nodes[name]["role"] if name in graph else role
        if count is None and name not in graph:
            yield {"key": "no-such-container", "pod": pod, "container": container}
        if count not in (None, held):
            yield {"pod": pod, "container": container, "held": held, "count": count, "resource": resource}
        if role and is_ != role:
            yield {"key": "container-role", "pod": pod, "container": container, "is_": is_, "role": role}

    return invariant("container-holds", rows)


def hold_together(count: int, *pods: str) -> Invariant:
    """These pods hold just so many devices in all."""

    def rows(state: ClusterState) -> Iterator[Row]:
        held = len({tuple(device) for pod, *device in devices_of(state) if pod in pods})
        if held != count:
            yield {"pods": ", ".join(pods), "held": held, "count": count}

    return invariant("hold-together", rows)


def check_at_risk(function: "Callable[[DiGraph], Collection[str]]", lab: Branches) -> Checked:
    """Whether a function of the graph of who holds what names the pods with an unhealthy device, at every message."""
    cases = {}
    for step in lab.message_steps():
        state = lab.history[step].state
        right = {pod for pod, node, of, id_ in devices_of(state)
                 if condition_of(state.kubelets[node].devices, of, id_) != "healthy"}  # fmt: skip
        cases[ui_text("check.at-message", number=len(state.messages))] = holdings_graph(state), right
    return tried(lambda graph: set(function(graph)), cases)


def finds_idle(function: "Callable[[DiGraph], Collection[str]]") -> Invariant:
    """A function of the graph of who holds what names the ids of the idle devices, all of them and no others.

    Idle are those that ordinary init containers alone hold: the pod's later containers run, and do not have them.
    """

    def rows(state: ClusterState) -> Iterator[Row]:
        graph, idle = holdings_graph(state), dict[str, str]()
        for device, facts in graph.nodes(data=True):
            holders = (
                [graph.nodes[c] for c in graph.predecessors(device)] if facts["kind"] == "device" else []
            )
            if holders and all(holder["role"] == "init" for holder in holders):
                idle[facts["id"]] = ", ".join(holder["name"] for holder in holders)
        try:
            said = set(map(str, function(graph)))
        except Exception as error:  # whatever a reader's function does
            yield {"key": "error", "what": "idle", "error": repr(error)}
            return
        yield from ({"device": i, "container": by} for i, by in sorted(idle.items()) if i not in said)
        yield from ({"key": "not-idle", "device": device} for device in sorted(said - idle.keys()))

    return invariant("idle", rows)
