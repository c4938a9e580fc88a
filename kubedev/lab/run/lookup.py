"""Look up nodes, pods and plugins by name, and parse arguments. The errors list the valid choices."""

from collections.abc import Iterable

from kubedev.api.messages import Device
from kubedev.api.objects import Node, Pod
from kubedev.api.selectors import Taint
from kubedev.cluster._nvidia.plugin_pod import is_waiting_to_restart
from kubedev.cluster.state import ClusterState
from kubedev.core.holdings import who_holds

__all__ = [
    "devices_of",
    "find_plugin_key",
    "find_pod",
    "matching_taints",
    "parse_taint",
    "resolve_kubelet_name",
    "resolve_node_name",
    "validate_devices",
]


def find_pod(state: ClusterState, name: str) -> Pod:
    """Return the pod called `name` or `namespace/name`. Raises KeyError if there is none."""
    for pod in state.store.pods.values():
        if name in (pod.name, f"{pod.namespace}/{pod.name}"):
            return pod
    names = ", ".join(pod.name for pod in state.store.pods.values()) or "none"
    raise KeyError(f"there is no pod named {name!r} (existing pods: {names})")


def devices_of(state: ClusterState, pod: Pod) -> tuple[str, ...]:
    """Return the IDs of the devices that are allocated to a pod, across all resources."""
    if pod.node_name not in state.kubelets:
        return ()
    holdings = who_holds(state.kubelets[pod.node_name].devices)
    return tuple(sorted({holding.device for holding in holdings if holding.pod_uid == pod.uid}))


def resolve_kubelet_name(state: ClusterState, node: str) -> str:
    """Return `node`, or the name of the first node with a kubelet if `node` is empty.

    A deleted node's kubelet keeps running, but is only the default if there is no other. Raises ValueError if there is
    no such node, or if it has no kubelet.
    """
    if not state.kubelets or (node and node not in state.kubelets):
        names = ", ".join(state.kubelets) or "none"
        raise ValueError(f"there is no node named {node!r} (existing nodes: {names})")
    return node or min(state.kubelets, key=lambda name: name not in state.store.nodes)


def find_plugin_key(state: ClusterState, resource: str = "", node: str = "") -> tuple[str, str]:
    """Return the node and name of the first running plugin that matches. An empty argument matches anything.

    Raises ValueError if no running plugin matches.
    """
    running = [(key, plugin) for key, plugin in state.plugins.items() if plugin.alive]
    for key, plugin in sorted(running, key=lambda each: each[1].node not in state.store.nodes):
        if resource in ("", plugin.name) and node in ("", plugin.node):
            return key
    matching = [p for p in state.plugins.values() if resource in ("", p.name) and node in ("", p.node)]
    if any(plugin.settings is not None and is_waiting_to_restart(state, plugin.node) for plugin in matching):
        raise ValueError(
            "that device plugin isn't running, but it will restart in its pod. To wait for that, call advance(300)"
        )
    if any(plugin.phase == "dead" for plugin in matching):
        raise ValueError("that device plugin isn't running, because it has already exited or been killed")
    names = ", ".join(f"{plugin.name} on {plugin.node}" for _, plugin in running) or "none"
    raise ValueError(f"that device plugin isn't running, so start it first (running plugins: {names})")


def validate_devices(devices: Iterable[Device]) -> tuple[Device, ...]:
    """Return the devices as a tuple. Raises ValueError if any of them isn't a Device."""
    found = tuple(devices) if isinstance(devices, Iterable) else (devices,)
    invalid = [device for device in found if not isinstance(device, Device)]
    if invalid:
        raise ValueError(
            f"expected a number of devices, or a list such as [Device('d0')], got {invalid[0]!r}"
        )
    return found


TAINT_EFFECTS = ("NoSchedule", "PreferNoSchedule", "NoExecute")


def resolve_node_name(state: ClusterState, node: str) -> str:
    """Return `node`, or the name of the first Node object if `node` is empty.

    Raises ValueError if the API server has no such Node.
    """
    nodes = state.store.nodes
    if not nodes or (node and node not in nodes):
        raise ValueError(f"there is no node named {node!r} (existing nodes: {', '.join(nodes) or 'none'})")
    return node or next(iter(nodes))


def parse_taint(text: str) -> Taint:
    """Parse a taint in kubectl's syntax, which is `key=value:Effect` or `key:Effect`.

    Go source: `pkg/cmd/taint/utils.go: parseTaint`.
    """
    pair, _, effect = text.partition(":")
    key, _, value = pair.partition("=")
    if not key or text.count(":") != 1 or pair.count("=") > 1:
        raise ValueError(f"invalid taint spec: {text}; expected key=value:Effect or key:Effect")
    if effect not in TAINT_EFFECTS:
        # The text before the semicolon is kubectl's own message.
        raise ValueError(
            f"invalid taint effect: {effect}, unsupported taint effect; expected one of {', '.join(TAINT_EFFECTS)}"
        )
    return Taint(key, value, effect)


def matching_taints(node: Node, text: str) -> tuple[Taint, ...]:
    """Return the node's taints that match `key`, `key:Effect` or `key=value:Effect`. Raises ValueError if none do."""
    pair, _, effect = text.removesuffix("-").partition(":")
    key = pair.partition("=")[0]
    found = tuple(t for t in node.taints if t.key == key and effect in ("", t.effect))
    if not found:
        raise ValueError(f'taint "{text}" not found')
    return found
