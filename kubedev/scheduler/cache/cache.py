"""The scheduler's cache of nodes and the pods on them.

The scheduler starts on the next pod while the previous one is still being bound. To avoid giving out the same resources
twice, it *assumes* that a pod is bound as soon as a node has been chosen (`assume`). The assumed pod is confirmed when
a watch event shows it as bound (`add_pod`), or removed if binding fails (`forget`). If neither happens, the assumed pod
expires after `ttl` seconds. Kubernetes uses a `ttl` of 0, which means that assumed pods never expire.

If a node is deleted while it still has pods, the cache keeps a *ghost* entry for it until those pods are deleted.

Go source: `pkg/scheduler/backend/cache/cache.go`.
"""

from collections.abc import Iterable, Mapping
from dataclasses import dataclass, field

from kubedev._errors import KubedevError
from kubedev.api.immutable import SharedMap, replace, with_item, without_item
from kubedev.api.objects import Node, Pod
from kubedev.core.node_info import NO_NODE, NodeInfo, PodInfo
from kubedev.scheduler.cache.node_list import NodesInOrder
from kubedev.scheduler.cache.node_tree import NodeTree, zone_key
from kubedev.scheduler.queue.queued_pod import key_of

__all__ = ["AssumedPod", "Cache", "CacheError"]

CORRUPTED = "scheduler cache is corrupted and can badly affect scheduling decisions"
EMPTY_NODE = NodeInfo()


class CacheError(KubedevError, ValueError):
    """Raised when a change conflicts with the contents of the cache. The message is the same as in Go."""


@dataclass(frozen=True, slots=True)
class AssumedPod:
    """A pod that the scheduler treats as bound, although no watch event has confirmed that yet.

    `deadline` is set when binding finishes. Once that time (in seconds) has passed, the pod expires. A pod whose
    deadline is None never expires.
    """

    pod: Pod
    binding_finished: bool = False
    deadline: float | None = None


@dataclass(frozen=True, slots=True)
class Cache:
    """The contents of the cache. `pods` has all pods by UID, and `assumed` has those that aren't confirmed yet.

    Go: `pkg/scheduler/backend/cache/cache.go: cacheImpl`.
    """

    ttl: float = 0
    nodes: SharedMap[str, NodeInfo] = field(default_factory=SharedMap)
    pods: Mapping[str, Pod] = field(default_factory=SharedMap)
    assumed: Mapping[str, AssumedPod] = field(default_factory=SharedMap)
    tree: NodeTree = field(default_factory=NodeTree)

    @classmethod
    def of(cls, nodes: Iterable[Node], pods: Iterable[Pod], ttl: float = 0) -> "Cache":
        """Build a cache from nodes and bound pods."""
        pods_by_uid = {pod.uid: pod for pod in pods}
        pods_by_node: dict[str, list[PodInfo]] = {}
        for pod in pods_by_uid.values():
            pods_by_node.setdefault(pod.node_name, []).append(PodInfo.of(pod))
        nodes = {node.name: node for node in nodes}.values()
        infos = {node.name: NodeInfo.of(node, pods_by_node.pop(node.name, ())) for node in nodes}
        ghosts = {
            name: replace(NodeInfo.of(NO_NODE, node_pods), generation=len(node_pods))
            for name, node_pods in pods_by_node.items()
        }
        return cls(ttl, SharedMap(infos | ghosts), SharedMap(pods_by_uid), tree=NodeTree.of(nodes))

    # Pods

    def assume(self, pod: Pod) -> "Cache":
        """Treat the pod as bound to its `node_name`. Go: `AssumePod`."""
        if pod.uid in self.pods:
            raise CacheError(f"pod {describe_pod(pod)} is in the cache, so can't be assumed")
        cache = self._add(pod)
        return replace(cache, assumed=with_item(cache.assumed, pod.uid, AssumedPod(pod)))

    def finish_binding(self, pod: Pod, now: float) -> "Cache":
        """Start an assumed pod's expiration timer once binding has succeeded or failed. Go: `FinishBinding`."""
        if pod.uid not in self.assumed:
            return self
        deadline = None if self.ttl == 0 else now + self.ttl
        finished = replace(self.assumed[pod.uid], binding_finished=True, deadline=deadline)
        return replace(self, assumed=with_item(self.assumed, pod.uid, finished))

    def forget(self, pod: Pod) -> "Cache":
        """Remove an assumed pod. Go: `ForgetPod`."""
        cached = self.pods.get(pod.uid)
        if cached is not None and cached.node_name != pod.node_name:
            raise CacheError(
                f"pod {describe_pod(pod)} was assumed on {pod.node_name} but assigned to {cached.node_name}"
            )
        if pod.uid not in self.assumed:
            raise CacheError(f"pod {describe_pod(pod)} wasn't assumed so cannot be forgotten")
        return self._remove(pod)

    def add_pod(self, pod: Pod) -> "Cache":
        """Add a bound pod. This confirms an assumed pod, even if it ended up on a different node. Go: `AddPod`."""
        if pod.uid in self.assumed:
            return self._confirm(self.pods[pod.uid], pod)
        if pod.uid in self.pods:
            raise CacheError(f"pod {describe_pod(pod)} was already in added state")
        return self._add(pod)

    def update_pod(self, old: Pod, new: Pod) -> "Cache":
        """Update a bound pod. If its node changed, raise CacheError (the real scheduler exits). Go: `UpdatePod`."""
        cached = self.pods.get(old.uid)
        if cached is None:
            raise CacheError(f"pod {describe_pod(old)} is not added to scheduler cache, so cannot be updated")
        if old.uid in self.assumed:
            raise CacheError(f"assumed pod {describe_pod(old)} should not be updated")
        if cached.node_name != new.node_name:
            raise CacheError(CORRUPTED)
        before = old if old.node_name == cached.node_name else cached
        nodes, pods = self._replace_pod(before, new)
        return replace(self, nodes=nodes, pods=pods)

    def remove_pod(self, pod: Pod) -> "Cache":
        """Remove a bound pod. If `pod` has no node name, use the one in the cache. Go: `RemovePod`."""
        cached = self.pods.get(pod.uid)
        if cached is None:
            raise CacheError(
                f"pod {describe_pod(pod)} is not found in scheduler cache, so cannot be removed from it"
            )
        if pod.node_name not in ("", cached.node_name):
            raise CacheError(CORRUPTED)
        return self._remove(cached)

    def cleanup(self, now: float) -> "Cache":
        """Remove the expired assumed pods. The real cache does this every second. Go: `cleanupAssumedPods`."""
        cache = self
        for uid in sorted(self.assumed):
            assumed = self.assumed[uid]
            if assumed.deadline is not None and now > assumed.deadline:
                cache = cache._remove(assumed.pod)
        return cache

    def is_assumed(self, pod: Pod) -> bool:
        """Return whether the pod is assumed and not yet confirmed."""
        return pod.uid in self.assumed

    # Nodes

    def add_node(self, node: Node) -> "Cache":
        """Add a node, keeping any pods that the cache already has for it. Go: `AddNode`."""
        info = self.nodes.get(node.name, NodeInfo()).with_node(node)
        return replace(self, nodes=with_item(self.nodes, node.name, info), tree=self.tree.add(node))

    def update_node(self, old: Node, new: Node) -> "Cache":
        """Update a node. Go: `UpdateNode`."""
        tree = self.tree if new.name in self.nodes else self.tree.add(new)
        info = self.nodes.get(new.name, NodeInfo()).with_node(new)
        return replace(self, nodes=with_item(self.nodes, new.name, info), tree=tree.update(old, new))

    def remove_node(self, node: Node) -> "Cache":
        """Remove a node. If it still has pods, keep a ghost entry, which `snapshot` ignores. Go: `RemoveNode`."""
        info = self.nodes.get(node.name)
        if info is None:
            raise CacheError(f"node {node.name} is not found")
        if not info.name:
            raise CacheError(f'node "{node.name}" in group "{zone_key(node)}" was not found')
        ghost = replace(info, node=NO_NODE)
        nodes = self.nodes
        nodes = with_item(nodes, node.name, ghost) if info.pods else without_item(nodes, node.name)
        return replace(self, nodes=nodes, tree=self.tree.remove(info.node))

    def snapshot(self) -> NodesInOrder:
        """Return the nodes for a scheduling cycle, interleaved by zone and without ghost entries.

        Go: `UpdateSnapshot`.
        """
        return NodesInOrder(self.nodes, self.tree.names())

    def _add(self, pod: Pod) -> "Cache":
        info = self.nodes.get(pod.node_name, EMPTY_NODE).add_pod(pod)
        return replace(
            self,
            nodes=with_item(self.nodes, pod.node_name, info),
            pods=with_item(self.pods, pod.uid, pod),
        )

    def _confirm(self, assumed: Pod, pod: Pod) -> "Cache":
        """Replace an assumed pod with the bound version from the watch, which is usually on the same node."""
        if assumed.node_name != pod.node_name:
            return self._remove(assumed)._add(pod)
        nodes, pods = self._replace_pod(assumed, pod)
        return replace(self, nodes=nodes, pods=pods, assumed=without_item(self.assumed, pod.uid))

    def _replace_pod(self, old: Pod, new: Pod) -> tuple[SharedMap[str, NodeInfo], Mapping[str, Pod]]:
        """Return new values for `self.nodes` and `self.pods`, in which `new` replaces `old`.

        If this is the only pod on a ghost node, the ghost's entry is created again from scratch.
        """
        info = self.nodes[new.node_name].remove_pod(old)
        info = (info if info.pods or info.name else NodeInfo()).add_pod(new)
        return with_item(self.nodes, new.node_name, info), with_item(self.pods, new.uid, new)

    def _remove(self, pod: Pod) -> "Cache":
        """Remove a pod. If it was the last pod on a ghost node, remove the node too."""
        nodes, name = self.nodes, pod.node_name
        info = nodes[name].remove_pod(pod)
        nodes = with_item(nodes, name, info) if info.pods or info.name else without_item(nodes, name)
        assumed = self.assumed
        if pod.uid in assumed:
            assumed = without_item(assumed, pod.uid)
        return replace(self, nodes=nodes, pods=without_item(self.pods, pod.uid), assumed=assumed)


def describe_pod(pod: Pod) -> str:
    """Format a pod as `uid(namespace/name)` for an error message."""
    return f"{pod.uid}({key_of(pod)})"
