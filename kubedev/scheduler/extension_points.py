"""The extension points at which the scheduler calls plugins, and the signatures of the plugin methods.

Go source: `pkg/scheduler/framework/interface.go`.
"""

from dataclasses import dataclass

__all__ = ["EXTENSION_POINTS", "PARENT_METHODS", "POINT_NAME_BY_METHOD", "ExtensionPoint"]


@dataclass(frozen=True, slots=True)
class ExtensionPoint:
    """An extension point. `name` is its name in Kubernetes, and `method` is the plugin method that implements it."""

    name: str
    method: str
    signature: str
    purpose: str


EXTENSION_POINTS = (
    ExtensionPoint(
        "PreEnqueue", "pre_enqueue", "(pod) -> Status", "decide whether the pod may enter the active queue"
    ),
    ExtensionPoint(
        "PreFilter",
        "pre_filter",
        "(pod, nodes, context) -> (state, Status, node names | None)",
        "compute the filter's state once, and optionally limit the nodes to check",
    ),
    ExtensionPoint(
        "Filter", "filter", "(state, pod, node_info) -> Status", "check whether the pod fits a node"
    ),
    ExtensionPoint(
        "PostFilter", "post_filter", "(failed cycle) -> PostFilterResult", "try to make room if no node fits"
    ),
    ExtensionPoint(
        "PreScore",
        "pre_score",
        "(pod, nodes, context) -> (state, Status)",
        "compute the state for scoring once",
    ),
    ExtensionPoint("Score", "score", "(state, pod, node_info) -> Score", "rate a node that fits"),
    ExtensionPoint(
        "NormalizeScore", "normalize", "(state, scores) -> scores", "scale the scores to the range 0 to 100"
    ),
    ExtensionPoint("Reserve", "reserve", "(pod, node name) -> Status", "reserve resources on the node"),
    ExtensionPoint("Permit", "permit", "(pod, node name) -> Status", "allow, reject or delay the binding"),
    ExtensionPoint("PreBind", "pre_bind", "(pod, node name) -> Status", "prepare for the binding"),
    ExtensionPoint("Bind", "bind", "(pod, node name) -> Status", "bind the pod to the node"),
    ExtensionPoint("PostBind", "post_bind", "(pod, node name) -> None", "clean up after the binding"),
)
"""The extension points, in the order in which a pod passes through them."""


POINT_NAME_BY_METHOD = {point.method: point.name for point in EXTENSION_POINTS}
"""Maps a plugin method to the name of its extension point, such as "pre_bind" to "PreBind"."""
PARENT_METHODS = {
    "add_pod": "pre_filter",
    "remove_pod": "pre_filter",
    "unreserve": "reserve",
    "normalize": "score",
}
"""The plugin methods that a profile can't enable separately, each mapped to the method that it depends on.

For example, a plugin's `unreserve` runs only if its `reserve` is enabled.
"""
