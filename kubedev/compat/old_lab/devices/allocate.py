"""What lab 04 explores: the kubelet's choice of devices, what the plugin says to it, and what a container gets."""

from kubedev.compat.old_lab.devices.allocate_response import allocate_requests as requests
from kubedev.compat.old_lab.devices.allocate_response import allocate_with as answered
from kubedev.compat.old_lab.devices.allocate_response import (
    flat_and_per_container,
    freeze,
    handover,
    post_pods,
    thaw,
    waits,
)
from kubedev.compat.old_lab.devices.allocation_scene import FRAMES as FRAMES
from kubedev.compat.old_lab.devices.allocation_scene import KNOBS as KNOBS
from kubedev.compat.old_lab.devices.allocation_scene import MOMENTS as MOMENTS
from kubedev.compat.old_lab.devices.allocation_scene import allocation_scene as scene
from kubedev.compat.old_lab.devices.allocation_scene import decide as decide
from kubedev.compat.old_lab.devices.allocation_scene import draw_allocation as draw
from kubedev.compat.old_lab.devices.allocation_scene import edge_of_alignment as edge_of_alignment
from kubedev.compat.old_lab.devices.allocation_scene import first_question as first_question
from kubedev.compat.old_lab.devices.allocation_scene import plugins_side_by_side as plugins_side_by_side
from kubedev.compat.old_lab.devices.allocation_scene import steps as steps
from kubedev.compat.old_lab.devices.device_checks import PARTNERS as PARTNERS
from kubedev.compat.old_lab.devices.device_checks import check_last as check_last
from kubedev.compat.old_lab.devices.device_checks import check_preference as check_preference
from kubedev.compat.old_lab.devices.device_checks import no_conflict as no_conflict
from kubedev.compat.old_lab.node.admin import pod_yaml as pod_yaml
from kubedev.views.graphs import allocation_graph as graph

__all__ = [
    "FRAMES",
    "KNOBS",
    "MOMENTS",
    "PARTNERS",
    "answered",
    "check_last",
    "check_preference",
    "decide",
    "draw",
    "edge_of_alignment",
    "first_question",
    "flat_and_per_container",
    "freeze",
    "graph",
    "handover",
    "no_conflict",
    "plugins_side_by_side",
    "pod_yaml",
    "post_pods",
    "requests",
    "scene",
    "steps",
    "thaw",
    "waits",
]
