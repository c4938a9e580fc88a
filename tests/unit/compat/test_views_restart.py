"""The released restart diagrams: a node's timeline and its checkpoint file, after any kind of restart."""

import pytest

from kubedev.compat.old_views.devices.checkpoint import file_leaves
from kubedev.compat.old_views.parts.lanes import Lanes, Life
from kubedev.compat.old_views.parts.tree import Leaf, Tree
from kubedev.lab import Lab, Machine, pods, restarts
from kubedev.views.layout import build_picture
from kubedev.views.picture import Box, Cell, Dot, Picture, Text
from tests.support.picture_checks import problems

GPU = "example.com/gpu"


def running_cluster(count: int) -> Lab:
    lab = Lab("restart pictures", nodes=1, transport="memory")
    lab.plugin(GPU, devices=count, numa=2)
    lab.apply(pods.manifest(pods.container("app", {}, {GPU: count // 2}), name="trainer"))
    return lab


def texts(shown: Picture) -> list[str]:
    return [mark.text for mark in shown.marks if isinstance(mark, Text)]


@pytest.mark.parametrize("count", [8, 64])
@pytest.mark.parametrize("width", [1080, 700])
def test_nothing_overlaps_or_is_truncated_at_any_step(count: int, width: int) -> None:
    with running_cluster(count) as lab:
        lab.kill_plugin(GPU)
        lab.advance(10)
        lab.restart_kubelet()
        lab.plugin(GPU, devices=count, numa=2)
        lab.restart_kubelet(reboot=True, checkpoint=lab.checkpoint().replace("d0", "d3", 1))
        lab.restart_kubelet(checkpoint=lab.checkpoint()[:200])
        for step in range(0, len(lab.history), 1 if count == 8 else 7):
            shown = restarts.draw(lab, step, width)
            assert problems(shown) == [], step
            assert not any("…" in text for text in texts(shown))
            assert width < 1080 or count == 64 or shown.height <= 430


def test_allocations_are_restored_but_the_device_list_is_not() -> None:
    with running_cluster(4) as lab:
        lab.kill_plugin(GPU)
        lab.restart_kubelet()
        leaves = {
            leaf.text: leaf.note
            for leaf in file_leaves(lab.checkpoint(), lab.state.kubelets["gpu-node-1"].devices)
        }
    assert leaves["default/trainer app example.com/gpu"] == leaves["example.com/gpu"] == "read back"
    assert leaves["[d0, d1, d2, d3]"] == "not used"
    (checked,) = (note for text, note in leaves.items() if text.startswith("Checksum"))
    assert checked == "right"


@pytest.mark.parametrize(
    "text", ["", "{", "[]", "null", '{"Data": {"PodDeviceEntries": [7]}, "Checksum": 1}', "no JSON"]
)
def test_malformed_checkpoint_can_be_drawn(text: str) -> None:
    assert problems(build_picture("", "A file", Tree(*file_leaves(text)), 500)) == []


def test_timeline_row_breaks_at_a_restart() -> None:
    one = Life("a", (("x", "plain", 0), ("x", "plain", 0), ("x", "plain", 1), ("y", "dead", 1)))
    shown = build_picture("", "Lanes", Lanes(["1 s", "2 s", "3 s", "4 s"], one), 600)
    assert len([mark for mark in shown.marks if isinstance(mark, Box)]) == 3
    assert len([mark for mark in shown.marks if isinstance(mark, Dot)]) == 1
    assert problems(shown) == []


def test_a_changed_line_is_marked() -> None:
    shown = build_picture("", "A tree", Tree(Leaf(0, "a"), Leaf(1, "b", "changed", "changed")), 300)
    assert "changed" in texts(shown)


def test_diagram_shows_the_devices_that_the_kubelet_knows() -> None:
    with running_cluster(4) as lab:
        before = [mark for mark in restarts.draw(lab, lab.position).marks if isinstance(mark, Cell)]
        lab.kill_plugin(GPU)
        lab.restart_kubelet()
        after = [mark for mark in restarts.draw(lab, lab.position).marks if isinstance(mark, Cell)]
    assert [cell.label for cell in before] == ["d0", "d1", "d0", "d1", "d2", "d3"]
    assert [cell.label for cell in after] == [
        "d0",
        "d1",
        "d0",
        "d1",
    ]  # They are allocated, but none is healthy.


def test_pod_named_kubelet_and_a_deleted_node_can_be_drawn() -> None:
    with running_cluster(4) as lab:
        lab.apply(pods.pod_yaml("kubelet", {GPU: 1}))
        assert "kubelet: no. 1" in restarts.draw(lab, lab.position).sentence
        assert "kubelet: Running" in restarts.draw(lab, lab.position).sentence
        lab.delete_node()
        assert problems(restarts.draw(lab, lab.position)) == []


# Cluster actions


def test_a_container_is_killed_and_starts_again() -> None:
    with running_cluster(4) as lab:
        running = lab.position
        lab.kill_container("trainer")
        assert lab.state.containers["default/trainer", "app"].attempt == 1
        assert lab.actions[-1].action == {"do": "kill_container", "pod": "trainer"}
        with pytest.raises(ValueError, match=r"trainer.*'other'.*app"):
            lab.kill_container("trainer", "other")
        lab.seek(running - 1)
        lab.kill_container("trainer")
        assert lab.mode == "fork"


def test_kubelet_starts_with_a_given_checkpoint() -> None:
    with running_cluster(4) as lab:
        lab.restart_kubelet(checkpoint="")
        devices = lab.state.kubelets["gpu-node-1"].devices
        assert (devices.read_error, devices.pod_devices) == (None, {})
        lab.restart_kubelet(checkpoint="{")
        assert lab.state.kubelets["gpu-node-1"].devices.read_error


def test_plugin_can_require_pre_start_calls() -> None:
    with Lab("pre-start", nodes=1, transport="memory") as lab:
        lab.plugin(GPU, devices=2, pre_start=True)
        lab.apply(pods.pod_yaml("web", {GPU: 1}))
        assert [m.key for m in lab.state.messages].count("ask-pre-start") == 1


def test_pod_can_be_bound_under_a_deleted_pods_name() -> None:
    from kubedev.lab import admin

    with running_cluster(4) as lab:
        lab.delete("trainer")
        assert admin.bind(lab, "trainer", GPU) == "Running"


@pytest.mark.parametrize("count", [8, 64])
def test_comparison_and_checkpoint_diagrams_have_clean_layouts(count: int) -> None:
    with running_cluster(count) as lab:
        machine, text = Machine.known_to(lab), lab.checkpoint()
        lab.restart_kubelet(reboot=True)
        assert problems(restarts.side_by_side({"one": lab, "two": lab}).picture) == []
        assert problems(restarts.files({"whole": text, "cut": text[:-9]}).picture) == []
        assert problems(restarts.draw_again(machine.restarted(runs=False), *machine.pods)) == []


def test_side_by_side_timelines_start_once_everything_is_running() -> None:
    with running_cluster(4) as lab:
        lab.kill_plugin(GPU)
        assert not {"runs nothing", "Pending"} & {*texts(restarts.side_by_side({"one": lab}).picture)}


def test_timeline_follows_whichever_plugin_is_running() -> None:
    with Lab("another resource", nodes=1, transport="memory") as lab:
        lab.plugin("vendor.io/nic", devices=3)
        assert "3 / 3" in restarts.draw(lab, lab.position).sentence
        assert "3 / 3" in restarts.side_by_side({"no pod": lab}).picture.sentence
