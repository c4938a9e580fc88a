"""A plugin that floods a kubelet with device lists or Register calls. Timings are in tests/bench."""

import threading
from contextlib import contextmanager
from pathlib import Path

import pytest

from kubedev import Cluster
from kubedev.api.messages import RegisterRequest
from kubedev.cluster.events import OnKubelet
from kubedev.cluster.history import History
from kubedev.core import registration
from kubedev.kubelet.events import ListReceived, PluginRegistering
from kubedev.tools.kubelet.runner import KubeletTool
from kubedev.wire import kubelet_io
from kubedev.wire.rpc import server
from tests.contract.flood import Flood
from tests.contract.harness import Notes

GPU = "example.com/gpu"
PATIENCE = 120
POD = """{apiVersion: v1, kind: Pod, metadata: {name: trainer}, spec: {
    containers: [{name: app, image: app, resources: {limits: {example.com/gpu: 1}}}]}}"""


@pytest.fixture
def cluster():
    with Cluster(nodes=1, transport="grpc", plugins="thread") as made:
        yield made


@contextmanager
def flood_of(directory, *arguments, **options):
    flood = Flood(Path(directory), *arguments, **options)
    try:
        yield flood
    finally:
        flood.server.stop()


def manager(state):
    (kubelet,) = state.kubelets.values()
    return kubelet.devices


def is_calm(state):
    return manager(state).unhealthy_devices.get(GPU) == {"d0"} and not state.pending


def events(history, kind):
    found = (history[step].event for step in range(history.first, len(history)))
    return [event.event for event in found if isinstance(event, OnKubelet) and isinstance(event.event, kind)]


def every_stream_has_sent_a_list(history, state):
    senders = {event.client for event in events(history, ListReceived)}
    return senders.issuperset(registration.open_connections(manager(state)))


def test_a_cluster_stays_usable_under_a_flood_and_ends_with_the_last_list(cluster, caplog, monkeypatch):
    monkeypatch.setattr("kubedev.wire.backpressure.FLOOD_RATE", 3)  # a busy machine can't send many
    with flood_of(*cluster.directories.values(), 100) as flood:
        cluster.wait(lambda _: "skipping" in caplog.text, PATIENCE)
        cluster.apply(POD)
        assert cluster.pod("trainer").phase == "Running"
        flood.calm.set()
        cluster.wait(is_calm, PATIENCE)
        assert cluster.node().allocatable[GPU].value() == 99
        assert len(events(cluster.history, ListReceived)) < flood.sent
    assert caplog.text.count("skipping") == 1


def test_a_flood_of_large_lists_thins_the_history_which_still_works(cluster, caplog, monkeypatch):
    monkeypatch.setattr("kubedev.cluster.history.MAX_WEIGHT", 150_000)
    cluster.seek(1)
    with flood_of(*cluster.directories.values(), 2000) as flood:
        cluster.wait(lambda _: cluster.history.first > 20, PATIENCE)
        flood.calm.set()
        cluster.wait(is_calm, PATIENCE)
        history = cluster.history
        assert sum(len(event.devices) for event in events(history, ListReceived)) <= 150_000 / 12
        assert caplog.text.count("history is full") == 1
        assert cluster.position == history.first, "the step that was shown has been dropped"
        assert History.from_json(history.to_json()).state.kubelets == history.state.kubelets
        cluster.back_to_live()
        cluster.back()
        assert history.first <= cluster.position < len(history) - 1


def test_a_registration_storm_is_answered_with_few_threads_and_connections(cluster, caplog):
    serving = []
    cluster.listen(lambda: serving.append(sum(t.name == "serve kubelet.sock" for t in threading.enumerate())))
    with flood_of(*cluster.directories.values(), flooding=False) as flood:
        assert (
            flood.register([RegisterRequest(endpoint="flood.sock", resource_name=GPU)] * 150) == [None] * 150
        )
        cluster.wait(lambda state: is_calm(state) and not state.under_way(), PATIENCE)
        # In v1.32, an old stream's list that arrived after the plugin stopped would make its devices healthy again.
        cluster.wait(lambda state: every_stream_has_sent_a_list(cluster.history, state), PATIENCE)
        cluster.wait()
        assert max(serving) <= 2 * server.MAX_THREADS  # a thread that is exiting can overlap with a new one
        assert (
            len(manager(cluster.state).connections)
            <= kubelet_io.MAX_STREAMS_PER_RESOURCE + server.MAX_THREADS
        )
        assert cluster.node().allocatable[GPU].value() == 7
        assert "keeps registering" in caplog.text
    cluster.wait(lambda state: not registration.open_connections(manager(state)), PATIENCE)
    cluster.wait()
    assert cluster.node().allocatable[GPU].value() == 0
    assert History.from_json(cluster.history.to_json()).state.kubelets == cluster.state.kubelets


def test_overlapping_registrations_do_not_keep_each_other_alive():
    with Cluster(nodes=1, transport="memory") as cluster:
        history = cluster.history.fork(-1)
    (node,) = history.state.kubelets
    for number in range(3):
        request = RegisterRequest(endpoint="gpu.sock", resource_name=GPU)
        history.append(OnKubelet(node, PluginRegistering(number, request)))
    assert [len(talk.begun.talks) for talk in history.state.kubelets[node].talks.values()] == [0, 0, 0]


@contextmanager
def running_tool(directory):
    lines = Notes()
    tool = KubeletTool(str(directory), 0, lines.add)
    loop = threading.Thread(target=tool.run)
    loop.start()
    try:
        yield tool, lines
    finally:
        tool.end()
        loop.join()


def test_kubelet_command_rejects_plugins_beyond_its_connection_limit(directory, monkeypatch):
    monkeypatch.setattr(kubelet_io, "MAX_STREAMS", 4)
    with running_tool(directory) as (tool, lines), flood_of(directory, flooding=False) as flood:
        errors = []
        for number in range(6):
            accepted = 1 + errors.count(None)
            lines.wait(lambda all_, n=accepted: sum(line["event"] == "list" for line in all_) == n)
            errors += flood.register(
                [RegisterRequest(endpoint="flood.sock", resource_name=f"a.com/r{number}")]
            )
        assert errors[:3] == [None] * 3
        assert all("4 plugin connections" in error for error in errors[3:])
        assert flood.register([RegisterRequest(endpoint="flood.sock", resource_name=GPU)]) == [None]
        assert len(tool.state.devices.endpoints) == 4
        assert sum(line["event"] == "note" and "rejected" in line["note"] for line in lines.all) == 1


def test_queued_calls_for_missing_sockets_do_not_each_wait_for_the_dial_timeout(directory, monkeypatch):
    with running_tool(directory) as (_, lines), flood_of(directory, flooding=False) as flood:
        monkeypatch.setattr(registration, "DIAL_TIMEOUT", 0.5)
        monkeypatch.setattr(server, "DIAL_TIMEOUT", 0.5)
        missing = [RegisterRequest(endpoint=f"{n}.sock", resource_name="a.com/b") for n in range(200)]
        errors = flood.register(missing)
    assert set(errors) == {"failed to dial device plugin: context deadline exceeded"}
    assert sum(line.get("method") == "Dial" and line["event"] == "call" for line in lines.all) < len(missing)


def test_a_resumed_cluster_keeps_no_connection_of_its_earlier_run(cluster):
    cluster.start_plugin(GPU, devices=2)
    for _ in range(2):
        cluster.suspend()
        cluster.resume()
    assert [one.phase for one in manager(cluster.state).connections.values()] == ["connected"]
    assert cluster.node().allocatable[GPU].value() == 2
    cluster.kill_plugin(GPU)
    assert cluster.node().allocatable[GPU].value() == 0
    assert cluster.state.idle
