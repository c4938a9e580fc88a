"""Draw the diagram of a simulated cluster that `Cluster.show` displays.

A cluster records its history as numbered steps, and the diagram shows the cluster's state at one of them. The
functions here draw into a `Scene`, which collects the diagram's shapes.
"""

from kubedev.cluster.state import ClusterState
from kubedev.views.drawing import WIDTH
from kubedev.views.live.captions import caption_of, node_of
from kubedev.views.live.control_plane import draw_control_plane
from kubedev.views.live.facts import kubectl_status, node_names, tables_of, why_not_running
from kubedev.views.live.node import KUBELET, LEFT, ROW_HEIGHT, draw_node, draw_node_row
from kubedev.views.live.scene import Scene
from kubedev.views.picture import Picture
from kubedev.views.texts import ui_text

__all__ = ["cluster_picture", "draw_cluster_scene"]

_MAX_ROWS = 3
_MIN_HEIGHT = 340


def cluster_picture(
    state: ClusterState, node: str = "", *, show_status: bool = True, interactive: bool = True
) -> Picture:
    """Draw a cluster. The caption describes the latest message between its components.

    `node` names the node to draw in detail, and defaults to the node with the most recent activity. If `show_status`
    is false, the diagram leaves out each node's `status.capacity` and `status.allocatable`. If `interactive` is false,
    the diagram has no buttons.
    """
    scene = Scene(state, show_status=show_status, interactive=interactive)
    height = draw_cluster_scene(scene, node)
    caption = caption_of(state, scene.message, show_status).text if scene.message else ui_text("live.start")
    title = ui_text("live.title")
    return Picture(
        title, caption, height, scene.marks, tables_of(state, show_status), f"{title}. {caption}", WIDTH
    )


def draw_cluster_scene(scene: Scene, node: str = "") -> float:
    """Draw the whole cluster, and return the height of the drawing."""
    names = node_names(scene.state)
    if node not in names:
        known = set(names)
        recent = (name for name in map(node_of, reversed(scene.state.messages)) if name in known)
        node = next(recent, names[0] if names else "")
    # Start the list with the node after this one, so that the "Show" buttons can cycle through all nodes.
    next_index = names.index(node) + 1 if node else 0
    other_nodes = [name for name in (*names[next_index:], *names[:next_index]) if name != node][:_MAX_ROWS]
    rows_height = len(other_nodes) * (ROW_HEIGHT + 8)

    bottom = (
        draw_node(scene, node)
        if node
        else scene.draw_note("node/none", LEFT + 18, 16, ui_text("live.no-node"), 400)
    )
    server, height = draw_control_plane(scene, node, max(bottom, _MIN_HEIGHT) + rows_height)
    with scene.part("node", behind=True) as canvas:
        canvas.panel(LEFT, 0, WIDTH - LEFT, height - rows_height)
    for index, name in enumerate(other_nodes):
        draw_node_row(scene, name, height - rows_height + 8 + index * (ROW_HEIGHT + 8))
    if node:
        _draw_links(scene, f"kubelet/{node}", server.right)

    if len(names) > len(other_nodes) + 1:
        text = ui_text("live.more-nodes", count=len(names), shown=len(other_nodes) + 1)
        height = scene.draw_note("nodes/more", LEFT, height + 4, text, WIDTH - LEFT)
    return _explain_stuck_pod(scene, height)


def _draw_links(scene: Scene, kubelet: str, left: float) -> None:
    """Draw the two arrows between the API server and the kubelet."""
    middle, label_width = (left + KUBELET.x) / 2, KUBELET.x - left - 24
    status_y, bound_y = KUBELET.y + 14, KUBELET.y + 48
    status, bound = ui_text("live.link.status"), ui_text("live.link.bound")
    scene.draw_arrow(
        kubelet,
        "store",
        (KUBELET.x, status_y),
        (left, status_y),
        label_at=(middle, status_y),
        label_width=label_width,
        idle_label=status,
    )
    scene.draw_arrow(
        "store",
        kubelet,
        (left, bound_y),
        (KUBELET.x, bound_y),
        label_at=(middle, bound_y),
        label_width=label_width,
        idle_label=bound,
    )


def _explain_stuck_pod(scene: Scene, y: float) -> float:
    """Show Kubernetes' explanation for the newest pod that is unschedulable or has failed. Return the new height."""
    for pod in reversed(list(scene.state.store.pods.values())):
        if message := why_not_running(pod)[1]:
            text = ui_text("live.why", pod=pod.name, phase=kubectl_status(scene.state, pod), message=message)
            with scene.part("why") as canvas:
                return canvas.paragraph(2, y + 6, WIDTH - 4, text, size=13, color="muted", mono=True).bottom
    return y
