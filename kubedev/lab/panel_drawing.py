"""The functions that draw one step of a cluster's history, for the interactive diagram in `kubedev.lab.panel`.

The history is the list of everything that has happened in the cluster. Each step is one event and the resulting state.
"""

from collections.abc import Callable
from dataclasses import replace

from kubedev.lab.run.panel_state import PanelState
from kubedev.views.live.diagram import cluster_picture
from kubedev.views.picture import Picture
from kubedev.views.style import WIDTH
from kubedev.views.texts import ui_text

__all__ = ["NARROW", "WIDE", "Draw", "draw_cluster", "draw_path"]

Draw = Callable[[PanelState, int], Picture]
"""A function that takes a cluster and a step number, and draws that step.

The function may have two more parameters, which the caller fills in if they exist. `width` is the width in pixels,
either 1080 or 700, and `node` is the name of the selected node.
"""

SHOW_CONTROLS = True
"""Whether to draw buttons. They are turned off on slides, because no Jupyter kernel is there to handle clicks."""

WIDE, NARROW = WIDTH, 700
"""The widths of the two layouts, in pixels."""


def draw_cluster(cluster: PanelState, step: int, node: str = "", status: bool = True) -> Picture:
    """Draw one step of a cluster's history.

    `node` names the node to show in detail. If `status` is false, the capacity and allocatable counts are hidden.
    """
    return cluster_picture(cluster.history[step].state, node, show_status=status, interactive=SHOW_CONTROLS)


def draw_path(lab: PanelState, step: int, width: int = WIDE, node: str = "", status: bool = True) -> Picture:
    """Draw one step like `draw_cluster`, but with the layout that earlier releases used for their `Lab` class."""
    from kubedev.compat.old_views.path.path import path_picture
    from kubedev.compat.old_views.path.scene import path_state
    from kubedev.compat.old_views.path.state import PathControls

    state = lab.history[step].state
    count = len(state.messages)
    samples = lab._sample_names
    controls = PathControls(samples, samples[0] if samples else "", True) if SHOW_CONTROLS else None
    title = ui_text("path.title")
    scene = path_state(
        state,
        title=title,
        step=count,
        total=count,
        mode=lab._shown_mode,
        node=node,
        controls=controls,
        show_status=status,
    )
    picture = path_picture(scene, width)
    return replace(picture, sentence=picture.sentence.partition(": ")[2] or picture.sentence)
