"""Sum up what a click in the live diagram did, from the cluster's states before and after it."""

from collections.abc import Mapping, Sequence
from typing import Any

from kubedev.api.objects import Pod
from kubedev.cluster._nvidia.plugin import RESOURCE
from kubedev.cluster._nvidia.plugin_pod import has_plugin_pod
from kubedev.cluster.message_log.parties import plugin_party
from kubedev.cluster.state import ClusterState, Message
from kubedev.views.live.captions import node_of
from kubedev.views.live.facts import devices_on, kubectl_status
from kubedev.views.texts import TEXTS, ui_text

_MAX_NAMED = 3


def summarize(action: Mapping[str, Any], before: ClusterState, after: ClusterState) -> str:
    """Say what an action did, and which pods it affected. Return "" for an action that has no button."""
    name, messages = action["do"], after.messages[len(before.messages) :]
    if name in ("start_over", "back_to_live", "go_live", "resume", "show_node"):
        return ui_text(f"did.{name}", node=action.get("node"))
    changed = [pod for uid, pod in after.store.pods.items() if _status(after, uid) != _status(before, uid)]
    if name == "apply" and len(changed) == 1 and changed[0].uid not in before.store.pods:
        first = ui_text("did.apply.pod", pod=changed[0].name, status=_status(after, changed.pop().uid))
    elif name == "set_health":
        first = _health_change(before, after, bool(action["healthy"]))
    elif f"did.{name}" in TEXTS:
        values = {**action, "pod": str(action.get("pod")).removeprefix("default/")}
        first = ui_text(f"did.{name}{_outcome(action, before, after, messages)}", **values)
    else:
        return ""
    others = [
        ui_text(
            "did.pod" if pod.uid in before.store.pods else "did.new-pod",
            pod=pod.name,
            status=_status(after, pod.uid),
        )
        for pod in changed
    ]
    if len(others) > _MAX_NAMED:
        others = [ui_text("did.pods", count=len(others))]
    if len(messages) > 1:
        others.append(ui_text("did.back"))
    return " ".join([first, *others])


def _outcome(
    action: Mapping[str, Any], before: ClusterState, after: ClusterState, messages: Sequence[Message]
) -> str:
    """Return the suffix of the text that describes how an action ended, or "" for the action's plain text."""
    on_node = [message for message in messages if action.get("node") in (None, "", node_of(message))]
    keys = [message.key for message in on_node]
    registered = {message.target for message in on_node if message.key == "registered"}
    # At an earlier step, a registration may be under way, and it completes even if the click kills its plugin.
    registered -= {plugin_party(one.node, one.name) for one in after.plugins.values() if not one.alive}
    node = action.get("node") or next(iter(before.kubelets), "")
    plugin = before.plugins.get((node, action.get("resource", "")))
    backs_off = any(("reason", "CrashLoopBackOff") in message.values for message in messages)
    match action["do"]:
        case "kill_plugin" if plugin is not None and plugin.settings is None:
            return ".no-pod"
        case "kill_plugin" | "restart_kubelet" | "advance" if registered:
            several = action["do"] == "restart_kubelet" and len(registered) > 1
            return ".several" if several else ".registered"
        case "kill_plugin" if backs_off:
            return ".backoff"
        case "start_plugin" if not registered:
            return ".unregistered"
        case "start_plugin" if action["resource"] == RESOURCE and has_plugin_pod(before, node):
            return ".competes"
        case "start_plugin" if plugin is not None and plugin.alive:
            return ".replaced" if plugin.settings is None else ".competes"
        case "delete" if any(pod.deletion_timestamp is not None for pod in _named(after, action["pod"])):
            return ".terminating"
        case "delete" if registered:
            return ".registered"
        case "advance" if len(keys) <= 1:
            return ".nothing"
        case "advance" if "node-status" in keys:
            return ".status"
        case "apply" if not keys:
            return ".nothing"
    return ""


def _named(state: ClusterState, name: str) -> list[Pod]:
    return [pod for pod in state.store.pods.values() if name in (pod.name, f"{pod.namespace}/{pod.name}")]


def _status(state: ClusterState, uid: str) -> str:
    if (pod := state.store.pods.get(uid)) is None:
        return ""
    status = kubectl_status(state, pod)
    return ui_text("live.phase-on", phase=status, node=pod.node_name) if pod.node_name else status


def _health_change(before: ClusterState, after: ClusterState, healthy: bool) -> str:
    """Name the devices that changed to the requested health. All the parts of a shared GPU fail together."""
    changed = []
    for node in after.kubelets:
        if after.kubelets[node].devices is not before.kubelets[node].devices:
            earlier = devices_on(before, node)
            for resource, devices in devices_on(after, node).items():
                health = {device.id: device.healthy for device in earlier.get(resource, ())}
                matching = (device for device in devices if device.healthy == healthy)
                changed += [device for device in matching if health.get(device.id) != healthy]
    if not changed:
        return ui_text("did.unheard")
    names = ", ".join(device.name for device in changed[:_MAX_NAMED])
    if len(changed) > _MAX_NAMED:
        names = ui_text("did.more", names=names, count=len(changed) - _MAX_NAMED)
    return ui_text("did.healthy" if healthy else "did.unhealthy", devices=names)
