"""Lab 02: how a device plugin registers with the kubelet, and how that can fail.

This module defines the lab's interactive parts. An *explorer* is a diagram with controls, and a *scenario* is a broken
cluster for the student to fix.
"""

from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import contextmanager

from kubedev.api.messages import (
    VERSION,
)
from kubedev.core.endpoint import STOP_GRACE_PERIOD
from kubedev.course.lab02._scenario import copied_manifests
from kubedev.course.lab02.exercise import check_register_exercise
from kubedev.course.pod_manifest import GPU
from kubedev.lab import Choice, Cluster, Lesson, Options, Question, Slider
from kubedev.lab.run.manual_plugin import ManualPlugin
from kubedev.views.diagrams.registration_states import draw_registration_states, trace_registration
from kubedev.views.drawing import Canvas, Diagram, spread

__all__ = ["ask", "check", "cover", "explore", "lesson", "progress", "tour"]

lesson = Lesson("02")
tour, ask, explore, check = lesson.tour, lesson.ask, lesson.explore, lesson.check
progress = lesson.progress
lesson.add_exercise("check_register")(check_register_exercise)
lesson.add_scenario("copied-manifests", replaces="missing-gpus")(copied_manifests)

NODE = "gpu-node-1"


def cover() -> Diagram:
    """Return the lab's cover image, which shows a successful registration."""
    return registration_explorer("none", GPU, VERSION, 4)


@contextmanager
def _serving_plugin(devices: int = 4, without: Sequence[str] = ()) -> Iterator[tuple[Cluster, ManualPlugin]]:
    """Yield a new cluster and a plugin that is serving on its socket but hasn't registered yet.

    `without` names the gRPC methods that the plugin doesn't implement.
    """
    with Cluster(transport="memory") as cluster:
        plugin = cluster.manual_plugin(GPU, devices, without=without)
        plugin.serve()
        yield cluster, plugin
        for started in cluster.manual_plugins():
            started.stop()


def _capacity_and_allocatable(cluster: Cluster) -> tuple[int, int]:
    """Return the node's GPU capacity and allocatable count."""
    node = cluster.node()
    return (node.capacity[GPU].value(), node.allocatable[GPU].value()) if GPU in node.capacity else (0, 0)


@lesson.add_explorer(
    "registration",
    fault=Options("Bug", {"None": "none", "Not serving": "not serving", "No options method": "no options"}),
    resource=Options("Resource name", [GPU, "gpu", "kubernetes.io/gpu"]),
    version=Options("API version", [VERSION, "v1alpha"], advanced=True),
    devices=Slider("GPUs", 1, 64, value=4, advanced=True),
)
def registration_explorer(fault: str, resource: str, version: str, devices: int) -> Diagram:
    """Register a plugin that may have a bug, and draw its handshake with the kubelet."""
    with Cluster(transport="memory") as cluster:
        without = ["GetDevicePluginOptions"] if fault == "no options" else []
        plugin = cluster.manual_plugin(resource, devices, version=version, without=without)
        if fault != "not serving":
            plugin.serve()
        plugin.register()
        return cluster.handshake()


def _register_second_plugin(cluster: Cluster, *, serving: bool = True) -> None:
    second = cluster.manual_plugin(GPU, devices=2)
    if serving:
        second.serve()
    second.register()


_Action = Callable[[Cluster, ManualPlugin], object]
_STEPS: dict[str, _Action] = {
    "register": lambda _, plugin: plugin.register(),
    "stop": lambda _, plugin: plugin.stop(),
    "wait": lambda cluster, _: cluster.advance(STOP_GRACE_PERIOD + 1),
    "restart kubelet": lambda cluster, _: cluster.restart_kubelet(),
    "second plugin": lambda cluster, _: _register_second_plugin(cluster),
    "second plugin fails": lambda cluster, _: _register_second_plugin(cluster, serving=False),
}
_STORIES: dict[str, tuple[tuple[str, ...], str]] = {
    "The plugin registers": (("register",), "The plugin has registered and sent its list."),
    "The plugin isn't serving": (
        ("stop", "register"),
        "The kubelet couldn't connect, so it dropped the registration.",
    ),
    "The plugin exits": (("register", "stop"), "The plugin has exited, which ended its stream."),
    "The plugin stays down": (
        ("register", "stop", "wait"),
        "The plugin has been gone for more than five minutes.",
    ),
    "The kubelet restarts": (
        ("register", "restart kubelet"),
        "The new kubelet is waiting for the plugin to register.",
    ),
    "A second plugin registers": (
        ("register", "second plugin"),
        "A plugin with 2 GPUs has taken over the resource name.",
    ),
    "A second plugin fails, then the first exits": (
        ("register", "second plugin fails", "stop"),
        "Because of a bug, the kubelet doesn't notice the exit.",
    ),
}
"""The options of the "registration-states" explorer. Each has the `_STEPS` to perform, and a caption."""


@lesson.add_explorer("registration-states", story=Options("What happens", _STORIES.keys()))
def registration_states_explorer(story: str) -> Diagram:
    """Draw the states that one registration goes through in the kubelet."""
    steps, sentence = _STORIES[story]
    with _serving_plugin() as (cluster, plugin):
        for step in steps:
            _STEPS[step](cluster, plugin)
        status = "The node reports capacity {} and allocatable {}.".format(
            *_capacity_and_allocatable(cluster)
        )
        if GPU not in cluster.node().capacity:
            status = "The node reports no GPUs."
        return draw_registration_states(
            trace_registration(cluster.history, NODE), caption=f"{sentence} {status}"
        )


@lesson.add_question("broken-stream")
def broken_stream() -> Question:
    """Ask whether Register notices that ListAndWatch doesn't work."""
    with _serving_plugin(without=["ListAndWatch"]) as (cluster, plugin):
        outcome = plugin.register() == "OK", _capacity_and_allocatable(cluster)[1]
        handshake = cluster.handshake()
    return Question(
        "What happens when this plugin registers?",
        context="A plugin for four GPUs does everything right, except that its `ListAndWatch` always returns an error.",
        choices=[
            Choice(
                (False, 0),
                "Register fails, and the node has no GPUs",
                "`Register` can only report problems that the kubelet finds before it replies.",
            ),
            Choice((True, 0), "Register succeeds, and the node has no GPUs"),
            Choice(
                (True, 4),
                "Register succeeds, and the node has 4 GPUs",
                "The `Register` request doesn't contain any devices. Only `ListAndWatch` delivers them.",
            ),
        ],
        answer=outcome,
        explanation=(
            "**The kubelet's reply doesn't depend on `ListAndWatch`.** So a line like “registered with the kubelet” "
            "in a plugin's log doesn't prove that the node has any devices. Check the node's status too."
        ),
        after=handshake,
    )


def _draw_plugins(plugins: Mapping[str, Sequence[str]], active: str = "") -> Diagram:
    """Draw two plugins that registered one after the other.

    `active` is the name of the plugin whose devices the kubelet uses. Leave it empty to avoid giving away the answer.
    """
    canvas = Canvas(480, 232)
    kubelet = canvas.card(354, 94, 126, 44, "kubelet", icon="kubelet")
    for (name, devices), top in zip(plugins.items(), (0, 124), strict=True):
        is_counted = active in ("", name)
        card = canvas.card(
            0, top, 240, 108, name, GPU, icon="plugin", color="accent" if name == active else None
        )
        for device, x in zip(devices, spread(len(devices), 0, 240, 40), strict=True):
            canvas.device(x, top + 79, device, "free" if is_counted else "unknown")
        end = kubelet.x - 3, kubelet.cy + (10 if top else -10)
        canvas.curve(
            card.east, end, color="accent" if name == active else "edge", dashed=not is_counted, arrow=True
        )
        canvas.text(
            252,
            card.cy + (18 if top else -18),
            "registers " + ("second" if top else "first"),
            size=13,
            color="muted",
        )
    counts = " and ".join(f"{name} has {len(devices)} GPUs" for name, devices in plugins.items())
    title = f"Both plugins register {GPU}. {counts}."
    if active:
        title += f" The kubelet uses {active}."
    return Diagram(canvas, title)


@lesson.add_question("same-name")
def same_name() -> Question:
    """Ask how many GPUs are allocatable when two plugins register the same resource name."""
    plugins = {"Plugin A": ["a0", "a1", "a2", "a3"], "Plugin B": ["b0", "b1"]}
    with Cluster(transport="memory") as cluster:
        for devices in plugins.values():
            plugin = cluster.manual_plugin(GPU, dict.fromkeys(devices, "Healthy"))
            plugin.serve()
            plugin.register()
        allocatable = _capacity_and_allocatable(cluster)[1]
        for plugin in cluster.manual_plugins():
            plugin.stop()
    active = next(name for name, devices in plugins.items() if len(devices) == allocatable)
    return Question(
        "How many GPUs are allocatable after both plugins register?",
        context=f"Two plugins on one node manage different GPUs. Both use the resource name `{GPU}`.",
        data=_draw_plugins(plugins),
        choices=[
            Choice(2, "2 GPUs"),
            Choice(4, "4 GPUs", "None of the checks in `Register` asks whether the name is already in use."),
            Choice(
                6,
                "6 GPUs",
                "The kubelet keeps one device list for each resource name, so it never merges two plugins' lists.",
            ),
        ],
        answer=allocatable,
        explanation=(
            "**The newest registration replaces the older one, and neither plugin gets an error.** That lets a "
            "restarted plugin take over its own name. Two plugins that run side by side need different names. "
            "Otherwise, they keep overwriting each other's device lists."
        ),
        after=_draw_plugins(plugins, active),
    )


@lesson.add_question("kubelet-restart")
def kubelet_restart() -> Question:
    """Ask whether a restarted kubelet finds a plugin by itself."""
    with _serving_plugin() as (cluster, plugin):
        plugin.register()
        cluster.advance(200)
        cluster.restart_kubelet()
        right_after = _capacity_and_allocatable(cluster)[1]
        cluster.advance(600)
        outcome, timeline = (right_after, _capacity_and_allocatable(cluster)[1]), cluster.timeline()
    return Question(
        "What happens to the number of allocatable GPUs?",
        context=(
            "Unlike NVIDIA's plugin, this one registers only when it starts. Its four GPUs are healthy. "
            "Now an upgrade restarts the kubelet. The plugin keeps running, and you leave it alone."
        ),
        choices=[
            Choice(
                (4, 4), "It stays at 4", "The connection to the plugin closed when the old kubelet exited."
            ),
            Choice(
                (0, 4),
                "It drops to 0, then returns to 4",
                "The kubelet doesn't reconnect by itself. Only a plugin can start the handshake.",
            ),
            Choice((0, 0), "It drops to 0 and stays there"),
        ],
        answer=outcome,
        explanation=(
            "**A registration doesn't survive a kubelet restart.** The new kubelet remembers the resource's name, "
            "but it counts no devices until the plugin registers again and sends a list. It waits for that during a "
            "**grace period** of five minutes, and then it forgets the plugin."
        ),
        after=timeline.diagram("The kubelet restarts, and the node has no GPUs from then on"),
    )
