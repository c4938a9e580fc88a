"""Lab 03: how ListAndWatch keeps the kubelet up to date, and what happens when the stream ends."""

from collections.abc import Callable, Mapping, Sequence

from kubedev.api.messages import HEALTHY, UNHEALTHY, Device
from kubedev.core.endpoint import STOP_GRACE_PERIOD
from kubedev.course.lab03._scenario import same_symptom
from kubedev.course.lab03.exercise import handle_update_exercise
from kubedev.course.pod_manifest import GPU, pod_manifest
from kubedev.lab import Choice, Cluster, Lesson, Options, Question, Slider
from kubedev.lab.run.manual_plugin import ManualPlugin
from kubedev.views.drawing import Canvas, DeviceMark, Diagram, spread
from kubedev.views.drawing._tooltips import health_tooltip

__all__ = ["ask", "check", "cover", "explore", "lesson", "progress", "tour"]

lesson = Lesson("03")
tour, ask, explore, check = lesson.tour, lesson.ask, lesson.explore, lesson.check
progress = lesson.progress
lesson.add_exercise("handle_update")(handle_update_exercise)
lesson.add_scenario("same-symptom", replaces="two-outages")(same_symptom)

FIRST_NODE, SECOND_NODE = "gpu-node-1", "gpu-node-2"


def cover() -> Diagram:
    """Return the lab's cover image, a timeline in which a GPU fails and recovers, and then the plugin exits."""
    return list_and_watch_explorer("recovers", 0, 4)


def _capacity_and_allocatable(cluster: Cluster, node: str = "") -> tuple[int, int]:
    """Return a node's GPU capacity and allocatable count."""
    found = cluster.node(node)
    return found.capacity[GPU].value(), found.allocatable[GPU].value()


def _start_manual_plugin(cluster: Cluster) -> ManualPlugin:
    """Start and register a plugin with four GPUs. It is "manual" because the caller operates it step by step."""
    plugin = cluster.manual_plugin(GPU, devices=4)
    plugin.serve()
    plugin.register()
    return plugin


@lesson.add_explorer(
    "list-and-watch",
    failure=Options("One GPU", {"Fails and recovers": "recovers", "Fails for good": "stays"}, advanced=True),
    returns_after=Options(
        "The plugin is back after", {"1 min": 60, "4 min": 240, "6 min": 360, "Never": 0}, value=360
    ),
    devices=Slider("GPUs", 1, 64, value=4, advanced=True),
)
def list_and_watch_explorer(failure: str, returns_after: int, devices: int) -> Diagram:
    """Draw a timeline in which a GPU fails and then the plugin exits.

    The plugin starts again after `returns_after` seconds. A value of 0 means that it never does.
    """
    failing = f"d{min(2, devices - 1)}"
    with Cluster(transport="memory") as cluster:
        cluster.start_plugin(GPU, devices)
        cluster.advance(70)
        cluster.set_health(failing, healthy=False)
        cluster.advance(70)
        if failure == "recovers":
            cluster.set_health(failing, healthy=True)
        cluster.advance(70)
        listed = cluster.state.plugins[FIRST_NODE, GPU].devices
        exit_time = cluster.state.now
        cluster.kill_plugin(GPU)
        if not 0 < returns_after <= STOP_GRACE_PERIOD:
            cluster.advance(STOP_GRACE_PERIOD + 1)
        if returns_after:
            cluster.advance(exit_time + returns_after - cluster.state.now)
            cluster.start_plugin(GPU, listed)
        cluster.advance((630 if returns_after > STOP_GRACE_PERIOD else 570) - cluster.state.now)
        timeline = cluster.timeline()
    if timeline.moments[-1].kind == "removed":
        title = "Allocatable drops as soon as the stream ends, and capacity follows five minutes later"
        if not any(device.health == HEALTHY for device in listed):
            title = "Allocatable is already 0 when the stream ends, and capacity drops five minutes later"
    elif any(moment.kind == "removed" for moment in timeline.moments):
        title = "A plugin that misses the grace period can still register again"
    else:
        title = "The plugin is back within the grace period, so capacity never drops"
    return timeline.diagram(
        title, "The grace period starts when the stream ends, and it lasts up to five minutes."
    )


def _draw_messages(messages: Mapping[str, Sequence[Device]]) -> Diagram:
    canvas = Canvas(480, 200)
    canvas.card(0, 0, 120, 42, "Plugin", icon="plugin")
    canvas.card(352, 0, 128, 42, "kubelet", icon="kubelet")
    for lifeline in (60, 416):
        canvas.line((lifeline, 42), (lifeline, 200), color="line", width=2)
    for (label, devices), y in zip(messages.items(), (94, 172), strict=True):
        canvas.line((60, y), (413, y), color="accent", width=2, arrow=True)
        box = canvas.rect(
            238 - 19 * len(devices) - 6, y - 22, 38 * len(devices) + 12, 44, stroke="accent", radius=12
        )
        canvas.text(238, y - 34, label, size=13, bold=True, anchor="middle")
        for device, x in zip(devices, spread(len(devices), box.x, box.right, 38), strict=True):
            mark: DeviceMark = "free" if device.health == HEALTHY else "unhealthy"
            canvas.device(x, y, device.id, mark, tooltip=health_tooltip(device.id, mark))
    lists = (
        f"{label}: {', '.join(f'{d.id} {d.health}' for d in devices)}." for label, devices in messages.items()
    )
    return Diagram(canvas, " ".join(lists))


@lesson.add_question("partial-list")
def partial_list() -> Question:
    """Ask what happens when a plugin sends only the device that changed."""
    with Cluster(transport="memory") as cluster:
        _start_manual_plugin(cluster).send({"d2": UNHEALTHY})
        status, (first, second) = _capacity_and_allocatable(cluster), cluster.timeline().messages
    return Question(
        "What does the node report after the second message?",
        context="Another vendor's plugin has four GPUs. When d2 fails, the plugin sends a message with only d2 in it.",
        data=_draw_messages({"First message": first, "Second message": second}),
        choices=[
            Choice(
                (4, 3),
                "Capacity 4, allocatable 3",
                "That is what the plugin meant, but the kubelet doesn't merge messages.",
            ),
            Choice(
                (4, 0), "Capacity 4, allocatable 0", "A device that is left out isn't unhealthy. It's gone."
            ),
            Choice((1, 0), "Capacity 1, allocatable 0"),
        ],
        answer=status,
        explanation=(
            "**Each message replaces the previous list.** The kubelet now believes that the node has one GPU, and "
            "that this GPU is unhealthy. A plugin must always send every device, including those that haven't changed."
        ),
    )


@lesson.add_question("frozen-plugin")
def frozen_plugin() -> Question:
    """Ask whether the kubelet notices a plugin that hangs."""
    with Cluster(transport="memory") as cluster:
        cluster.start_plugin(GPU, devices=4)
        cluster.world.plugin(FIRST_NODE, GPU).freeze()
        cluster.advance(3600)
        status, timeline = _capacity_and_allocatable(cluster), cluster.timeline()
    return Question(
        "What does the node report an hour later?",
        context=(
            "A plugin reports four healthy GPUs and then hangs. Its process and its connection stay up, "
            "but it never sends another message."
        ),
        choices=[
            Choice((4, 4), "Capacity 4, allocatable 4"),
            Choice(
                (4, 0),
                "Capacity 4, allocatable 0",
                "The kubelet doesn't expect regular messages, so nothing times out.",
            ),
            Choice(
                (0, 0), "Capacity 0, allocatable 0", "A device list doesn't expire while the stream is open."
            ),
        ],
        answer=status,
        explanation=(
            "**To the kubelet, silence means that nothing has changed.** It can't tell a hung plugin from a "
            "healthy one with nothing to report. If a GPU failed now, the node would keep offering it to pods."
        ),
        after=timeline.diagram("After the plugin's only message, nothing changes for an hour"),
    )


@lesson.add_question("pod-without-plugin")
def pod_without_plugin() -> Question:
    """Ask what happens to a running pod when its plugin stays down."""
    with Cluster(transport="memory") as cluster:
        cluster.start_plugin(GPU, devices=4)
        cluster.apply(pod_manifest("trainer", {GPU: 1}))
        cluster.kill_plugin(GPU)
        cluster.advance(600)
        outcome = cluster.pod("trainer").phase, bool(cluster.devices_of("trainer"))
    canvas = Canvas(480)
    canvas.card(2, 2, 190, 56, "Device plugin", "stopped", icon="plugin", dashed=True)
    kubelet = canvas.card(278, 2, 200, 56, "kubelet", "reports no GPUs", icon="kubelet")
    canvas.line((192, kubelet.cy), kubelet.west, dashed=True)
    canvas.verdict(235, kubelet.cy, False)
    pod = canvas.card(2, 100, 190, 56, "trainer", outcome[0], icon="pod", color="accent")
    canvas.arrow(pod.east, (384, pod.cy), label="through the driver", color="accent")
    canvas.gpu(432, pod.cy, "d0", "taken")
    return Question(
        "What happens to `trainer` when the grace period ends?",
        context="`trainer` is using one GPU. The plugin stays down, so the node's GPU capacity drops to 0.",
        choices=[
            Choice(
                ("Failed", False),
                "The kubelet stops it",
                "The kubelet doesn't stop running pods when the node's device count drops.",
            ),
            Choice(
                ("Running", False),
                "It keeps running but loses its GPU",
                "A running container talks to its GPU through the driver, not through the plugin.",
            ),
            Choice(("Running", True), "It keeps running with its GPU"),
        ],
        answer=outcome,
        explanation=(
            "**A running container doesn't need the plugin.** It got access to its GPU when it started. "
            "That's why a crashed plugin can go unnoticed until the next pod gets stuck in `Pending`."
        ),
        after=Diagram(canvas, "The plugin has stopped, and trainer still uses d0 through the driver"),
    )


@lesson.add_question("stream-returns")
def stream_returns() -> Question:
    """Ask whether the kubelet opens a new stream by itself."""
    with Cluster(transport="memory") as cluster:
        _start_manual_plugin(cluster).end_stream()
        cluster.advance(600)
        status, timeline = _capacity_and_allocatable(cluster), cluster.timeline()
    return Question(
        "What does the node report ten minutes later?",
        after=timeline.diagram("The stream ends, and the kubelet never opens another one"),
        context=(
            "A plugin with four healthy GPUs has a bug: its `ListAndWatch` function returns, without an error, "
            "after sending the first list. The plugin keeps running, and it would answer another call."
        ),
        choices=[
            Choice(
                (4, 4),
                "Capacity 4, allocatable 4",
                "Returning ends the stream, and the kubelet doesn't call `ListAndWatch` a second time.",
            ),
            Choice((4, 0), "Capacity 4, allocatable 0", "That's true for the first five minutes only."),
            Choice((0, 0), "Capacity 0, allocatable 0"),
        ],
        answer=status,
        explanation=(
            "**No matter how the stream ends, the kubelet treats it as a crash and doesn't reconnect.** "
            "It opens a new stream only after a new `Register` call. From the outside, the plugin looks fine."
        ),
    )


def _upgrade(cluster: Cluster, old: ManualPlugin) -> None:
    """Register a new plugin, and stop the old one 90 seconds later."""
    _start_manual_plugin(cluster)
    cluster.advance(90)
    old.stop()


_ENDINGS: dict[str, tuple[str, Callable[[Cluster, ManualPlugin], object]]] = {
    "The plugin shuts down": ("A clean shutdown gets no special treatment", lambda _, plugin: plugin.stop()),
    "ListAndWatch returns": ("The kubelet doesn't reopen a stream", lambda _, plugin: plugin.end_stream()),
    "A message is larger than 4 MiB": (
        "gRPC rejects a list of 60,000 devices, which ends the stream",
        lambda _, plugin: plugin.send({f"memory-slice-{n:050}": HEALTHY for n in range(60_000)}),
    ),
    "An old plugin exits after an upgrade": ("The old plugin's exit disconnects the new one", _upgrade),
}
"""The ways to end a manual plugin's stream. Each has the diagram's title and a function that ends the stream."""
_KILLED, _RESTART = "The plugin is killed", "The kubelet restarts"


@lesson.add_explorer("stream-endings", ending=Options("How the stream ends", [_KILLED, *_ENDINGS, _RESTART]))
def stream_endings_explorer(ending: str) -> Diagram:
    """End the ListAndWatch stream in one of six ways, and draw what happens if nothing else is done."""
    with Cluster(transport="memory") as cluster:
        if ending in _ENDINGS:
            title, end = _ENDINGS[ending]
            plugin = _start_manual_plugin(cluster)
            cluster.advance(90)
            end(cluster, plugin)
        else:
            cluster.start_plugin(GPU, devices=4)
            cluster.advance(90)
            if ending == _KILLED:
                title = "A killed plugin's connection breaks, so the kubelet notices at once"
                cluster.kill_plugin(GPU)
            else:
                title = "A plugin that watches for a new kubelet registers again"
                cluster.restart_kubelet()
        cluster.advance(STOP_GRACE_PERIOD + 1)
        cluster.advance(540 - cluster.state.now)
        timeline = cluster.timeline()
    error = next((moment.error for moment in timeline.moments if moment.error), "")
    caption = (
        f"The stream ends with `{error}`."
        if error
        else "Capacity and allocatable are 0 only until the new list arrives."
    )
    return timeline.diagram(title, caption)
