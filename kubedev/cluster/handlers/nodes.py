"""Handles the user's actions on nodes: patching them, deleting them, and cutting them off from the API server."""

from collections.abc import Iterator
from dataclasses import replace

from kubedev.cluster import events as e
from kubedev.cluster.controllers.effects import SwapTaints
from kubedev.cluster.controllers.manager import swap_taints
from kubedev.cluster.handlers.apiserver import pods_sent_to_kubelet, remove, write
from kubedev.cluster.handlers.kubelets import (
    claims_changed_event,
    node_as_seen_by_kubelet,
    pod_bound_event,
    reconnect,
)
from kubedev.cluster.state import ClusterState, enqueue
from kubedev.kubelet import events as k

__all__ = ["handle_deleted", "handle_patched", "handle_silenced"]


def handle_patched(state: ClusterState, event: e.NodePatched) -> ClusterState:
    """Cordon or uncordon a node, or change its taints or labels."""
    node = state.store.nodes[event.node]
    if event.unschedulable is not None and event.unschedulable != node.unschedulable:
        state = write(state, replace(node, unschedulable=event.unschedulable))
    if event.labels:
        node = state.store.nodes[event.node]
        state = write(state, replace(node, labels={**node.labels, **event.labels}))
    if event.add or event.remove:
        state = swap_taints(state, SwapTaints(event.node, event.add, event.remove))
    return state


def handle_deleted(state: ClusterState, event: e.NodeDeleted) -> ClusterState:
    """Delete a Node object and the ResourceSlices that it owns.

    The kubelet keeps running. Its pods also keep running, until the pod garbage collector deletes them.
    """
    for slice in list(state.store.resource_slices.values()):
        if any((owner.kind, owner.name) == ("Node", event.node) for owner in slice.owner_references):
            state = remove(state, slice)
    return remove(state, state.store.nodes[event.node])


def handle_silenced(state: ClusterState, event: e.KubeletSilenced) -> ClusterState:
    """Cut a kubelet off from the API server, or reconnect it."""
    node = event.node
    if event.silent:
        return replace(state, silent={**state.silent, node: state.now})
    return resync_kubelet(state, node)


def resync_kubelet(state: ClusterState, node: str) -> ClusterState:
    """Reconnect a kubelet to the API server.

    The kubelet catches up on the changes to its Node and its pods. Then it sends the updates that it couldn't send
    while it was disconnected.
    """
    unsent = state.unsent.get(node, {}).values()
    state = reconnect(state, node)
    state = enqueue(state, (e.OnKubelet(node, event) for event in _sync_events(state, node)))
    return enqueue(state, (e.FromKubelet(node, effect) for effect in unsent))


def _sync_events(state: ClusterState, node: str) -> Iterator[k.KubeletEvent]:
    """Yield the events that bring a kubelet up to date with its Node object and its new and deleted pods."""
    if node in state.store.nodes:
        yield k.NodeUpdated(node_as_seen_by_kubelet(state, state.store.nodes[node]))
    pods = state.store.pods_on(node)
    uids = {pod.uid for pod in pods}
    sent = dict.fromkeys(pods_sent_to_kubelet(state, node))
    for uid in (uid for uid in sent if uid not in uids):
        yield k.PodRemoved(uid)
    for pod in pods:
        if pod.deletion_timestamp is not None:
            yield k.PodDeleted(pod.uid)
        elif pod.uid not in sent:
            yield pod_bound_event(state, pod)
        elif pod.resource_claims:
            yield claims_changed_event(state, pod)
    yield k.NodeStatusDue()
