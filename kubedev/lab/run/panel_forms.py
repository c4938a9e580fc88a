"""The forms in the diagram that `Cluster.show` returns, and the notes that appear after a form is submitted.

An *action* is the message that the diagram sends to Python when the user presses a button or submits a form, such as
`{"do": "start_plugin", "resource": "nvidia.com/gpu"}`.
"""

import re
from collections.abc import Mapping
from itertools import chain, count
from typing import Any

from kubedev.api.manifests import Manifests
from kubedev.cluster._nvidia.plugin import RESOURCE
from kubedev.cluster._nvidia.plugin_pod import has_plugin_pod, is_waiting_to_restart
from kubedev.cluster.state import ClusterState, PluginState
from kubedev.lab.run.panel_state import PanelState
from kubedev.views.texts import ui_text

__all__ = ["build_forms", "note_on_manifest", "note_on_plugin"]

_POD_NAME = re.compile(r"(?m)^(kind: Pod\nmetadata:[\s{]+name: )([\w.-]+)")


def build_forms(samples: Mapping[str, str] | None = None) -> dict[str, Any]:
    """Return the forms, keyed by the name of the action that opens each one.

    `samples` maps the name of each sample manifest to its text. The user can choose a sample as a starting point.
    """

    def field(name: str, kind: str, value: Any, options: tuple[str, ...] = ()) -> dict[str, Any]:
        return {
            "name": name,
            "label": ui_text(f"form.{name}"),
            "kind": kind,
            "value": value,
            "options": options,
        }

    def manifest_form(rename: bool) -> dict[str, Any]:
        return {
            "action": {"do": "apply", "source": ui_text("panel.yaml.source"), "rename": rename},
            "press": ui_text("form.paste.press"),
            "fields": [field("manifest", "area", "")],
            "samples": list((samples or {}).items()),
        }

    resources = ("nvidia.com/gpu", "example.com/dongle")
    return {
        "start_plugin": {
            "action": {"do": "start_plugin"},
            "press": ui_text("form.start_plugin.press"),
            "fields": [
                field("resource", "text", resources[0], resources),
                field("devices", "number", 4),
                field("numa", "number", 2),
            ],
        },
        "add_pod": manifest_form(rename=True),
        "paste": manifest_form(rename=False),
    }


def with_unused_names(samples: Mapping[str, str], state: ClusterState) -> dict[str, str]:
    """Return the sample manifests, with a number added to the name of each pod that the cluster already has."""
    taken = {pod.name for pod in state.store.pods.values()}

    def rename(match: re.Match[str]) -> str:
        names = chain([match[2]], (f"{match[2]}-{number}" for number in count(2)))
        return match[1] + next(name for name in names if name not in taken)

    return {name: _POD_NAME.sub(rename, text) for name, text in samples.items()}


def note_on_manifest(cluster: PanelState, result: object) -> str:
    """Return a note about an applied manifest, or an empty string if `result` didn't come from applying one.

    The note lists the objects that were skipped, and the requested resources that no node has.
    """
    if not isinstance(result, Manifests):
        return ""
    notes = [ui_text("panel.skipped", kind=skipped.kind, name=skipped.name) for skipped in result.skipped]
    for name in cluster._missing_resources(result.pods):
        plugins = [plugin for plugin in cluster.state.plugins.values() if plugin.resource == name]
        if not any(plugin.alive for plugin in plugins):
            advice = filter(None, (note_on_plugin_pod(cluster.state, plugin) for plugin in plugins))
            notes.append(next(advice, ui_text("panel.offer", resources=name)))
    return "\n".join([*notes, *result.notes])


def note_on_plugin_pod(state: ClusterState, stopped: PluginState) -> str:
    """Say how a stopped plugin comes back, if it has a pod. Otherwise, return ""."""
    if stopped.settings is None and stopped.resource != RESOURCE:
        return ""
    if is_waiting_to_restart(state, stopped.node):
        return ui_text("panel.plugin-restarts", resource=stopped.resource)
    was_replaced = stopped.settings is None and has_plugin_pod(state, stopped.node)
    return ui_text("panel.plugin-replaced", resource=stopped.resource) if was_replaced else ""


def note_on_plugin(cluster: PanelState, action: Mapping[str, Any]) -> str:
    """If `action` started a plugin and the kubelet rejected it, return the reason. Otherwise, return ""."""
    plugins = cluster.state.plugins.values() if action.get("do") == "start_plugin" else ()
    errors = (p.error for p in plugins if p.phase == "refused" and p.resource == action.get("resource"))
    return next((ui_text("panel.refused", error=error) for error in errors), "")
