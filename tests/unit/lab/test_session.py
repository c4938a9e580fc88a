"""An in-memory cluster: running pods, forking at any step, exporting and importing."""

from collections.abc import Iterator
from pathlib import Path

import pytest
from IPython.lib.pretty import pretty

from kubedev.api.manifests import ManifestError
from kubedev.cluster import events as e
from kubedev.cluster.history import History, HistoryError
from kubedev.cluster.simulation import ClusterError
from kubedev.cluster.step import step
from kubedev.lab.session import Lab
from kubedev.views.path.scene import path_state
from tests.support.builders import pod_yaml

GPU = "nvidia.com/gpu"


def pod(name: str, gpus: float, **fields) -> str:
    return pod_yaml(name, limits={GPU: gpus}, **fields)


@pytest.fixture
def lab() -> Iterator[Lab]:
    with Lab("test", transport="memory") as lab:
        yield lab


def test_pod_is_pending_until_a_plugin_registers(lab: Lab) -> None:
    lab.apply(pod("web", 2))
    assert lab.pod("web").conditions[0].message == (
        "0/2 nodes are available: 2 Insufficient nvidia.com/gpu. "
        "preemption: 0/2 nodes are available: 2 No preemption victims found for incoming pod."
    )
    lab.plugin(GPU, 4, numa=2)
    assert lab.pod("web").phase == "Running"
    assert lab.devices_of("web") == ("d0", "d1")


def test_allocation_changes_neither_capacity_nor_allocatable(lab: Lab) -> None:
    lab.plugin(GPU, 4)
    lab.apply(pod("web", 3))
    assert (lab.node().capacity[GPU].value(), lab.node().allocatable[GPU].value()) == (4, 4)


def test_an_unhealthy_device_lowers_allocatable_only(lab: Lab) -> None:
    lab.plugin(GPU, 4)
    lab.set_health("d1", healthy=False)
    assert (lab.node().capacity[GPU].value(), lab.node().allocatable[GPU].value()) == (4, 3)
    lab.apply(pod("web", 3))
    assert lab.devices_of("web") == ("d0", "d2", "d3")


def test_killed_plugin_keeps_its_socket_and_five_minutes_of_capacity(lab: Lab) -> None:
    lab.plugin(GPU, 4)
    lab.kill_plugin(GPU)
    assert (lab.node().capacity[GPU].value(), lab.node().allocatable[GPU].value()) == (4, 0)
    assert "nvidia.com-gpu.sock" in lab.state.sockets["gpu-node-1"]
    lab.advance(300)
    assert lab.node().capacity[GPU].value() == 4
    lab.advance(1)
    assert (lab.node().capacity[GPU].value(), lab.node().allocatable[GPU].value()) == (0, 0)


def test_deleting_a_pod_removes_its_container_and_frees_its_devices(lab: Lab) -> None:
    lab.plugin(GPU, 4)
    lab.apply(pod("web", 4))
    lab.delete("web")
    assert not lab.state.store.pods
    assert not lab.state.containers
    lab.apply(pod("next", 4))
    assert lab.pod("next").phase == "Running"


def test_fork_at_any_step_settles_and_leaves_the_live_run_unchanged(lab: Lab) -> None:
    lab.plugin(GPU, 4)
    lab.apply(pod("web", 1))
    lab.set_health("d3", healthy=False)
    run = [entry.state for entry in (lab.history[i] for i in range(len(lab.history)))]
    for index in range(3, len(run) - 1):
        lab.seek(index)
        assert lab.mode == "replay"
        lab.apply(pod("other", 1))
        assert (lab.mode, lab.forked_at) == ("fork", index)
        assert lab.state.idle
        assert lab.pod("other").phase in ("Running", "Pending")
        lab.back_to_live()
        assert lab.mode == "live"
    assert [lab.history[i].state for i in range(len(lab.history))] == run


def test_back_and_forward_move_by_one_message(lab: Lab) -> None:
    lab.plugin(GPU, 4)
    total = len(lab.state.messages)
    lab.back()
    assert len(lab.state.messages) == total - 1
    lab.back()
    lab.forward()
    assert len(lab.state.messages) == total - 1


def test_go_live_continues_from_the_current_step(lab: Lab) -> None:
    lab.plugin(GPU, 4)
    lab.apply(pod("web", 1))
    lab.delete("web")
    while not any(p.deletion_timestamp is None for p in lab.state.store.pods.values()):
        lab.back()
    lab.go_live()
    assert lab.mode == "live"
    assert lab.devices_of("web") == ("d0",)
    lab.apply(pod("more", 3))
    assert lab.devices_of("more") == ("d1", "d2", "d3")


def test_go_live_does_not_rerun_finished_init_containers(lab: Lab) -> None:
    lab.apply(pod("web", 1, initContainers=[{"name": "first", "image": "i"}]))
    lab.plugin(GPU, 4)
    lab.advance(10)
    lab.go_live()
    assert lab.pod("web").phase == "Running"
    ends = [event for event in lab.history.events_after(0) if isinstance(event, e.ContainerEnded)]
    assert [end.container for end in ends] == ["first"]


def test_exported_run_can_be_loaded_with_the_same_states(lab: Lab, tmp_path: Path) -> None:
    lab.plugin(GPU, 4)
    lab.apply(pod("web", 1))
    lab.restart_kubelet()
    lab.export(tmp_path / "run.json")
    again = History.from_json((tmp_path / "run.json").read_text("utf-8"))
    assert [again[i].state for i in range(len(again))] == [
        lab.history[i].state for i in range(len(lab.history))
    ]
    lab.reset()
    lab.load(tmp_path / "run.json")
    assert (lab.mode, lab.pod("web").phase) == ("fork", "Running")


@pytest.mark.parametrize(
    "text",
    ["", "[]", "{}", '{"format": "kubedev history 1", "events": [{"class": "os:system", "fields": {}}]}'],
)
def test_invalid_history_file_is_rejected(text: str) -> None:
    with pytest.raises(HistoryError):
        History.from_json(text)


@pytest.mark.parametrize(
    ("text", "expected"),
    [
        (": : :", "pasted text"),
        ("- 1\n", "pasted text"),
        (pod("web", 0.5), "spec.containers[0].resources.limits[nvidia.com/gpu]"),
        (pod_yaml("web", limits={"memory": "1.5Gi."}), "1.5Gi."),
        (pod("web", 1, requests={GPU: 2}), "nvidia.com/gpu"),
    ],
)
def test_bad_manifests_change_nothing(lab: Lab, text: str, expected: str) -> None:
    before = lab.state
    with pytest.raises(ManifestError) as error:
        lab.apply(text + "\n")
    assert expected in str(error.value)
    assert lab.state == before


def test_existing_name_is_a_no_op_a_conflict_or_a_rename(lab: Lab) -> None:
    lab.apply(pod("web", 1))
    before = lab.state
    lab.apply(pod("web", 1))
    assert lab.state == before
    with pytest.raises(ClusterError, match='pods "web" already exists'):
        lab.apply(pod("web", 2))
    assert lab.state == before
    lab.apply(pod("web", 2), rename=True)
    assert {p.name for p in lab.state.store.pods.values()} == {"web", "web-2"}


def test_recreated_pod_gets_a_new_allocation(lab: Lab) -> None:
    lab.plugin(GPU, 4)
    for _ in range(2):
        lab.apply(pod("web", 1))
        lab.delete("web")
    assert sum(message.key == "answer-allocate" for message in lab.state.messages) == 2


def test_diagram_state_matches_streams_and_running_containers(lab: Lab) -> None:
    lab.plugin(GPU, 4)
    lab.apply(pod("web", 1))
    for index in lab.message_steps():
        state = lab.history[index].state
        view = path_state(state, title="").nodes[0] if state.kubelets else None
        keys = {message.key for message in state.messages}
        if view is not None:
            assert [p.streaming for p in view.plugins] in ([], ["list-and-watch" in keys])
            assert all(container.running for container in view.containers)


def test_rejected_plugin_gets_the_reason_and_adds_no_capacity(lab: Lab) -> None:
    lab.plugin("gpu", 4)
    plugin = lab.state.plugins["gpu-node-1", "gpu"]
    assert (plugin.phase, plugin.error) == ("refused", 'the ResourceName "gpu" is invalid')
    assert "gpu" not in lab.node().capacity


def test_step_rejects_an_event_that_is_out_of_order(lab: Lab) -> None:
    states = [lab.history[i] for i in range(len(lab.history))]
    waiting = next(entry.state for entry in states if entry.state.pending)
    with pytest.raises(ValueError, match="expected the pending event"):
        step(waiting, e.SchedulerRequest("something else"))
    with pytest.raises(ValueError, match="expected an external event"):
        step(states[-1].state, e.SchedulerTurn())


def test_without_grpc_the_cluster_runs_in_memory_and_shows_that_mode(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    """See https://github.com/grpc/grpc/issues/35880"""
    monkeypatch.setattr("kubedev.wire.backends.have_grpc", lambda: False)
    monkeypatch.setattr("kubedev.lab.cluster.have_grpc", lambda: False)
    with Lab("windows") as lab:
        lab.plugin(GPU, 4)
        lab.apply(pod("web", 2))
        assert not lab.real
        assert lab.devices_of("web") == ("d0", "d1")
        assert lab.show().mode == "memory"


def test_only_the_four_newest_labs_stay_open() -> None:
    labs = [Lab(name, transport="memory") for name in "abcdef"]
    assert [lab.name for lab in labs if not lab.closed] == ["c", "d", "e", "f"]
    for lab in labs:
        lab.close()


def test_returned_objects_have_short_reprs(lab: Lab) -> None:
    lab.plugin(GPU)
    returned = [
        lab.apply("one-gpu"),
        lab,
        lab.run(),
        lab.history,
        lab.state,
        [lab.pod("trainer"), lab.node()],
    ]
    assert {type(each).__name__: len(pretty(each)) for each in returned if len(pretty(each)) > 240} == {}
