"""Lab 14: write a device plugin, serve it with grpcio, and package it."""

from collections.abc import Callable
from typing import Any

from kubedev.api.messages import HEALTHY
from kubedev.cluster.simulation import ClusterError
from kubedev.cluster.state import ClusterState
from kubedev.course.lab14._registration import registration_checklist
from kubedev.course.lab14.overview import overview_steps
from kubedev.course.lab14.packaging import package
from kubedev.course.lab14.plugin_class import AcmePlugin, Cards, plugin_checklist
from kubedev.course.lab14.stream import stream_checklist
from kubedev.course.pod_manifest import pod_manifest
from kubedev.lab import Choice, Cluster, Lesson, Question
from kubedev.views.drawing import Diagram
from kubedev.wire._grpc_settings import configure_grpc
from kubedev.wire.socket_dir import have_grpc

__all__ = [
    "ask",
    "check",
    "cover",
    "explore",
    "lesson",
    "package",
    "progress",
    "ready",
    "tour",
    "wait_for_list",
]

configure_grpc()  # The notebook imports grpc itself.

lesson = Lesson("14")
tour, ask, explore, check = lesson.tour, lesson.ask, lesson.explore, lesson.check
progress = lesson.progress
lesson.add_tour()(overview_steps)
lesson.add_exercise("AcmePlugin")(plugin_checklist)
lesson.add_exercise("device_updates")(stream_checklist)
lesson.add_exercise("stay_registered")(registration_checklist)

NPU = AcmePlugin.resource


def cover() -> Diagram:
    """Return the lab's cover image, which shows the finished plugin between the kubelet and the hardware."""
    return overview_steps()[-1].diagram


def ready(
    plugin_class: Callable[..., Any],
    device_updates: Callable[..., Any] | None = None,
    stay_registered: Callable[..., Any] | None = None,
) -> bool:
    """Return whether a notebook cell that uses the student's solutions can run. If it can't, print why.

    The solutions must pass their checks. If `device_updates` is given, the cell starts a gRPC server, so real sockets
    must be available too.
    """
    if device_updates is not None and not have_grpc():
        print(
            "This cell needs gRPC over Unix sockets, so run it on Binder, or install kubedev on Linux or macOS."
        )
    elif not plugin_checklist().grade(plugin_class).passed:
        print(
            "This cell uses your AcmePlugin class. Get all of its checks to pass, and then run the cell again."
        )
    elif device_updates is not None and not stream_checklist().grade(device_updates).passed:
        print(
            "This cell uses your device_updates(). Get all of its checks to pass, and then run the cell again."
        )
    elif stay_registered is not None and not registration_checklist().grade(stay_registered).passed:
        print(
            "This cell uses your stay_registered(). Get all of its checks to pass, and then run the cell again."
        )
    else:
        return True
    return False


def _capacity_and_allocatable(state: ClusterState, resource: str) -> tuple[int, int]:
    """Return the first node's (capacity, allocatable) for a resource."""
    node = next(iter(state.store.nodes.values()))
    if resource not in node.capacity:
        return 0, 0
    return node.capacity[resource].value(), node.allocatable[resource].value()


def wait_for_list(cluster: Cluster, plugin: Any, timeout: float = 30) -> None:
    """Wait until the node's capacity and allocatable match the plugin's current device list, and print them."""
    devices = plugin.list_and_watch()
    expected = len(devices), sum(device["health"] == HEALTHY for device in devices)
    try:
        cluster.wait(lambda state: _capacity_and_allocatable(state, plugin.resource) == expected, timeout)
    except ClusterError:
        print(f"The plugin's device list didn't reach the kubelet within {timeout:g} seconds.")
    capacity, allocatable = _capacity_and_allocatable(cluster.state, plugin.resource)
    print(f"{plugin.resource}: capacity {capacity}, allocatable {allocatable}")


def _one_card() -> Cards:
    return {"A1": {"path": "/dev/acme0", "status": "ok"}}


class _PluginThatTracksCards(AcmePlugin):
    """A plugin that wrongly keeps its own record of which cards are in use."""

    def __init__(self, cards: Cards) -> None:
        super().__init__(cards)
        self.in_use: set[str] = set()

    def allocate(self, device_ids: list[str]) -> dict[str, Any]:
        if self.in_use & set(device_ids):
            raise RuntimeError("card is already in use")
        self.in_use.update(device_ids)
        return super().allocate(device_ids)


@lesson.add_question("careful-plugin")
def careful_plugin() -> Question:
    """Ask what happens if a plugin keeps its own record of allocations."""
    with Cluster(transport="memory") as cluster:
        cluster.serve_plugin(_PluginThatTracksCards(_one_card()))
        cluster.apply(pod_manifest("monday-job", {NPU: 1}))
        cluster.delete("monday-job")
        cluster.apply(pod_manifest("tuesday-job", {NPU: 1}))
        pod = cluster.pod("tuesday-job")
    return Question(
        "What happens to `tuesday-job`?",
        context=(
            "A colleague's plugin guards against giving one card to two pods. The node has a single card. "
            "`monday-job` uses it and is deleted. Then `tuesday-job` asks for a card."
        ),
        data=(
            "def allocate(self, device_ids):\n"
            "    if self.in_use & set(device_ids):\n"
            '        raise RuntimeError("card is already in use")\n'
            "    self.in_use.update(device_ids)\n"
            "    return self.response_for(device_ids)"
        ),
        choices=[
            Choice("Running", "It runs", "The card is free, but nothing has removed it from `self.in_use`."),
            Choice(
                "Pending",
                "It stays Pending",
                "The scheduler never asks the plugin. It sees a free card, so it sends the pod to the node.",
            ),
            Choice("Failed", "It fails"),
        ],
        answer=pod.phase,
        explanation=(
            "**The API has no call that releases a device.** The kubelet knows that the card is free and picks it "
            f"again, but the plugin raises an error, so the kubelet rejects the pod with `{pod.reason}`. "
            "Leave the bookkeeping to the kubelet."
        ),
    )


@lesson.add_question("one-list")
def one_list() -> Question:
    """Ask what the kubelet does when ListAndWatch returns."""
    with Cluster(transport="memory") as cluster:
        plugin = cluster.manual_plugin(NPU, devices=4)
        plugin.serve()
        plugin.register()
        plugin.end_stream()
        status = _capacity_and_allocatable(cluster.state, NPU)
        plugin.stop()
    return Question(
        "What does the node report a few seconds later?",
        context=(
            "This plugin's four cards never fail, so its `ListAndWatch` sends one list and returns. "
            "The plugin keeps running, and its socket stays open."
        ),
        choices=[
            Choice(
                (4, 4),
                "Capacity 4, allocatable 4",
                "The kubelet only trusts a list for as long as the stream stays open.",
            ),
            Choice((4, 0), "Capacity 4, allocatable 0"),
            Choice(
                (0, 0),
                "Capacity 0, allocatable 0",
                "That happens too, but only after the kubelet has waited five minutes for the plugin to come back.",
            ),
        ],
        answer=status,
        explanation=(
            "**To the kubelet, a stream that ends means that the plugin is gone.** It marks all of the plugin's "
            "devices as unhealthy, and it doesn't call `ListAndWatch` again until the plugin registers again."
        ),
    )


@lesson.add_question("two-names")
def two_names() -> Question:
    """Ask whether the kubelet notices that one card is listed under two resource names."""
    with Cluster(transport="memory") as cluster:
        for name in ("inference", "training"):
            plugin = AcmePlugin(_one_card())
            plugin.resource = f"acme.example/{name}"
            cluster.serve_plugin(plugin)
            cluster.apply(pod_manifest(name, {plugin.resource: 1}))
        phase = cluster.pod("training").phase
    return Question(
        "What happens to the second pod?",
        context=(
            "A node has one card, A1. One plugin lists it as `acme.example/inference`, and another lists it as "
            "`acme.example/training`. One pod is using the card under the first name. "
            "Then a second pod requests it under the second name."
        ),
        choices=[
            Choice("Running", "It runs on the same card"),
            Choice("Pending", "It stays Pending", "The scheduler counts each resource name separately."),
            Choice("Failed", "The kubelet rejects it", "The kubelet doesn't compare IDs between resources."),
        ],
        answer=phase,
        explanation=(
            "**A device ID only has a meaning within its resource.** Kubernetes sees two unrelated devices, so it's "
            "up to you to make sure that no card appears in two lists."
        ),
    )
