"""Lab 11's pictures: the lanes of the scheduling queue with who was asked, and the search for victims."""

import json
from collections.abc import Iterator

import pytest

from kubedev.api.objects import Pod
from kubedev.api.types.cluster_objects import PodDisruptionBudget
from kubedev.compat.old_views.scheduling.preemption import victims_pictures
from kubedev.compat.old_views.scheduling.queue import queue_picture
from kubedev.core.node_info import NodeInfo
from kubedev.lab import Lab, admin, pods, queueing, scheduling, victims
from kubedev.scheduler.cycle import Decision
from kubedev.views.picture import Box, Panel, Text
from tests.support.picture_checks import problems

GPU = "nvidia.com/gpu"


@pytest.fixture
def lab() -> Iterator[Lab]:
    """A node whose four GPUs are taken, and pods that wait: each for something else."""
    with Lab("queue", nodes=1, transport="memory") as made:
        made.plugin(GPU, devices=4)
        made.apply(manifest("old", {"resources": {"limits": {GPU: 4}}}))
        made.apply(manifest("large", {"resources": {"limits": {GPU: 8}}}))
        made.apply(manifest("zoned", {}, nodeSelector={"zone": "b"}))
        made.apply(manifest("gated", {}, schedulingGates=[{"name": "example.com/gate"}]))
        yield made


def manifest(name: str, container: dict[str, object], **spec: object) -> str:
    containers = [{"name": "c", "image": "example.com/c:1", **container}]
    named = {"apiVersion": "v1", "kind": "Pod", "metadata": {"name": name}}
    return json.dumps({**named, "spec": {"containers": containers, **spec}})


def test_a_pod_that_stays_says_so_as_one_that_is_woken(lab: Lab) -> None:
    at = lab.position
    lab.label("zone=b")
    told = queueing.answers(lab.history, at)
    assert {name: (each.event, bool(each.strategy), each.plugin) for name, each in told.items()} == {
        "large": ("NodeUpdateNodeLabel", False, ""),
        "zoned": ("NodeUpdateNodeLabel", True, "NodeAffinity"),
    }
    assert lab.pod("zoned").phase == "Running"
    picture = queueing.draw(lab.history, queueing.asked(lab.history, at))
    assert "Woken: zoned. Not woken: large." in picture.sentence
    assert problems(picture) == []


def test_a_gated_pod_is_not_asked_and_its_own_gate_wakes_it(lab: Lab) -> None:
    at = lab.position
    lab.remove_gate("gated", "example.com/gate")
    assert {name: each.plugin for name, each in queueing.answers(lab.history, at).items()} == {
        "gated": "SchedulingGates"
    }


def test_a_pod_keeps_its_column_in_all_lanes(lab: Lab) -> None:
    at = lab.position
    lab.delete("old")
    columns: dict[str, set[float]] = {}
    for frame in queueing.watch(lab.history, at).frames:
        assert problems(frame.picture) == []
        for mark in frame.picture.marks:
            if isinstance(mark, Box) and mark.key.startswith("pod/"):
                columns.setdefault(mark.key, set()).add(mark.x)
    assert columns.keys() == {"pod/default/large", "pod/default/zoned", "pod/default/gated"}
    assert {len(places) for places in columns.values()} == {1}


def test_what_stands_below_the_lanes_does_not_move(lab: Lab) -> None:
    at = lab.position
    lab.label("zone=b")
    lab.delete("old")
    shown = [frame.picture for frame in queueing.watch(lab.history, at).frames]
    assert len({picture.height for picture in shown}) == 1
    alone = {queueing.draw(lab.history, step).height for step in range(at, lab.position + 1)}
    assert len(alone) > 1  # one by one they differ
    said = " ".join(picture.sentence for picture in shown)
    assert "zoned is being tried." in said
    assert "zoned has left the queue." in said


def test_more_pods_than_columns_stand_in_rows(lab: Lab) -> None:
    for n in range(20):
        lab.apply(manifest(f"p{n}", {"resources": {"limits": {GPU: 8}}}))
    picture = queueing.draw(lab.history, lab.position)
    assert problems(picture) == []
    assert len(picture.tables[0].rows) == 23


def test_a_label_is_written_as_for_kubectl(lab: Lab) -> None:
    lab.label("zone=c")
    assert lab.node().labels["zone"] == "c"
    with pytest.raises(ValueError, match="expected a label as key=value, got 'zone'"):
        lab.label("zone")


def test_a_manifest_brings_the_class_of_its_priority() -> None:
    with Lab("arrive", nodes=1, transport="memory") as made:
        for text in (
            admin.pod_yaml("low", {GPU: 8}, priority=20),
            admin.pod_yaml("plain", {}, port=80, labels={"app": "web"}),
            admin.pod_yaml("b", {}, priority=20, nodeSelector={"zone": "b"}),
        ):
            made.advance(1)
            made.apply(text)
        low, plain, b = map(made.pod, ("low", "plain", "b"))
        assert [(p.name, p.priority) for p in (low, plain, b)] == [("low", 20), ("plain", 0), ("b", 20)]
        assert (plain.phase, dict(plain.labels), plain.containers[0].ports[0].host_port) == (
            "Running",
            {"app": "web"},
            80,
        )
        assert b.node_selector == {"zone": "b"}
        assert queueing.tries(made.history, "low") == [1.0]


# Victims


def pod(name: str, priority: int, gpus: int) -> Pod:
    asks = [{"name": "main", "resources": {"requests": {GPU: gpus}}}]
    return pods.from_spec(name, {"app": name}, priority=priority, containers=asks)


def node(name: str, *held: Pod) -> NodeInfo:
    return scheduling.node(name, {GPU: 4}, holds=held)


def search(wants: Pod, nodes: list[NodeInfo]) -> Decision:
    return scheduling.decide(wants, nodes, budgets=[BUDGET])


BUDGET = PodDisruptionBudget.parse(
    {"metadata": {"name": "b"}, "spec": {"selector": {"matchLabels": {"app": "guard"}}}}
)


def test_the_table_ends_with_the_criterion_that_decides() -> None:
    nodes = [
        node("n1", pod("api", 2000, 2), pod("batch", 100, 2)),
        node("n2", pod("web", 300, 2), pod("job", 50, 2)),
        node("n3", pod("log", 50, 2), pod("sync", 50, 2), pod("idle", 10, 0)),
        node("n4", pod("db", 2000, 2), pod("guard", 20, 2)),
    ]
    pictures = [frame.picture for frame in victims.show(search(pod("trainer", 1000, 2), nodes), nodes).frames]
    assert [problems(picture) for picture in pictures] == [[]] * len(pictures)
    assert {picture.height for picture in pictures} == {pictures[0].height}
    last = pictures[-1]
    assert last.sentence.startswith("n2 is nominated for trainer, and job must go.")
    who = {row[1]: row[3] for row in last.tables[0].rows}
    assert who == {
        "api": "stays", "batch": "would go", "web": "↩ back", "job": "✕ victim", "log": "↩ back", "sync": "would go",
        "idle": "↩ back", "db": "stays", "guard": "would go, against its budget",
    }  # fmt: skip
    assert [row[2] for row in last.tables[1].rows[:2]] == ["n1, n2, n3", "n2, n3"]


def test_where_nobody_helps_the_message_says_why() -> None:
    nodes = [node("n1", pod("low", 1, 4))]
    pictures = victims.show(search(pod("big", 1000, 8), nodes), nodes, end=True).frames
    assert (
        "preemption: 0/1 nodes are available: 1 Insufficient nvidia.com/gpu." in pictures[-1].picture.sentence
    )
    assert problems(pictures[-1].picture) == []


def test_of_many_nodes_some_are_drawn_and_the_others_counted() -> None:
    nodes = [node(f"n{n:02}", pod(f"low-{n}", n, 4)) for n in range(12)]
    picture = victims.draw(search(pod("trainer", 1000, 2), nodes), nodes)
    assert problems(picture) == []
    assert "7 more nodes are not drawn." in picture.sentence
    assert len(picture.tables[0].rows) == 12


def test_a_pod_that_fits_needs_no_victims() -> None:
    with pytest.raises(ValueError, match="trainer fits"):
        victims.show(search(pod("trainer", 1000, 2), [node("n1")]), [node("n1")])


def test_both_pictures_keep_their_columns_on_a_slide(lab: Lab) -> None:
    at = lab.position
    lab.delete("old")
    state = lab.history[queueing.asked(lab.history, at)].state
    names = ["default/large", "default/zoned", "default/gated"]
    picture = queue_picture(state.scheduler.queue, state.now, names, 720)
    assert problems(picture) == []
    places = {mark.key: mark.x for mark in picture.marks if isinstance(mark, Box)}
    assert places["pod/default/large"] < places["pod/default/zoned"] < places["pod/default/gated"]
    nodes = [node(f"n{n}", pod(f"batch-{n}", 100 * n, 4)) for n in range(1, 5)]
    shown = victims_pictures(search(pod("trainer", 1000, 2), nodes), nodes, 720)[-1]
    assert problems(shown) == []
    assert len({mark.y for mark in shown.marks if isinstance(mark, Panel)}) == 1


@pytest.mark.parametrize("count", [6, 24, 200])
def test_the_node_that_is_chosen_has_a_column_and_priorities_have_all_their_digits(count: int) -> None:
    def asks(name: str, priority: int) -> Pod:
        return pods.from_spec(
            name, priority=priority, containers=[{"name": "c", "resources": {"limits": {GPU: 4}}}]
        )

    nodes = [
        scheduling.node(f"n{n}", {GPU: 4}, holds=[asks(f"p{n}", 10**7 + (n != 5))]) for n in range(count)
    ]
    shown = victims.draw(scheduling.decide(asks("high", 10**9), nodes), nodes)
    assert problems(shown) == []
    assert {"nominated", "10000000 ✓", "10000001 ✕"} <= {m.text for m in shown.marks if isinstance(m, Text)}


@pytest.mark.parametrize("count", [24, 200])
def test_many_who_wait_are_whole_and_an_older_event_is_no_answer(count: int) -> None:
    with Lab("many wait", nodes=1, transport="memory") as lab:
        lab.apply("---\n".join(admin.pod_yaml(f"p{n}", {}, nodeSelector={"zone": "b"}) for n in range(count)))
        at = lab.position
        lab.label("zone=c")
        told = queueing.answers(lab.history, at)
        assert len(told) == count
        assert problems(queueing.side_by_side({"zone=c": told}).picture) == []
        assert problems(queueing.draw(lab.history, lab.position)) == []
        assert queueing.answers(lab.history, queueing.asked(lab.history, at)) == {}
