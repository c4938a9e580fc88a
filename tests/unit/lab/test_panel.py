"""How the live diagram and its cluster affect each other, and how a cluster's results print."""

import json
import time

import pytest
from IPython.core.events import EventManager, available_events
from IPython.lib.pretty import pretty

from kubedev import Cluster
from kubedev.lab import Lab, magics
from kubedev.views.live.facts import kubectl_status
from kubedev.views.texts import ui_text
from tests.support.system import needs_unix_sockets

GPU = "nvidia.com/gpu"
POD = "apiVersion: v1\nkind: Pod\nmetadata: {name: p, %s}\nspec: {containers: [{name: c, image: i}], %s}"
FAIL_D0 = {"do": "set_health", "device": "d0", "healthy": False}


@pytest.fixture
def cluster():
    with Cluster(transport="memory") as cluster:
        cluster.start_plugin(GPU, devices=4)
        cluster.apply("one-gpu")
        yield cluster


def until(condition):
    deadline = time.monotonic() + 120
    while not condition():
        assert time.monotonic() < deadline
        time.sleep(0.01)


def caught_up(panel):
    until(lambda: panel._frame_steps == panel._steps() and panel._states[-1] is panel.lab.state)
    with panel._lock:
        return panel


def send(panel, **message):
    """Deliver a message from the page, and wait until the diagram has handled it."""
    panel._handle_custom_msg({"at": 0, "end": "at" not in message, **message}, [])
    done = []
    panel._enqueue(done.append, True)
    until(lambda: done)


def allocatable(cluster):
    return cluster.node().allocatable[GPU].value()


def test_the_diagram_opens_at_the_present_and_does_not_play(cluster):
    panel = caught_up(cluster.show())
    whole = panel.get_state()["whole"]
    assert not whole["play"]
    assert whole["at"] == len(panel.frames) - 1 > 20


def test_a_long_loop_over_advance_adds_only_a_few_frames_and_keeps_the_other_actions(cluster):
    panel = caught_up(cluster.show())
    before = len(panel.frames)
    for healthy in (False, True):
        for _ in range(100):
            cluster.advance(10)
        cluster.set_health("d3", healthy=healthy)
    added = caught_up(panel).frames[before:]
    assert len(added) < 60
    assert [frame.clock for frame in added if frame.kind in ("health", "healthy")] == [
        ui_text("frame.clock", now=f"{cluster.state.now - ago:g}") for ago in (1000, 0)
    ]


def test_stepping_back_does_not_change_what_cells_see(cluster):
    panel = caught_up(cluster.show())
    send(panel, at=3)
    assert panel.at == 3
    assert "Running" in cluster.kubectl("get pods")
    cluster.set_health("d3", healthy=False)
    assert (cluster.mode, cluster.pod("trainer").phase) == ("live", "Running")
    assert caught_up(panel).at == len(panel.frames) - 1


def test_acting_at_an_earlier_step_starts_a_branch(cluster):
    panel = caught_up(cluster.show())
    send(panel, at=14, act=FAIL_D0)
    assert cluster.mode == "fork"
    assert panel._fields["report"]["text"].splitlines()[-1] == ui_text("panel.forked", at=14)


def test_an_action_that_fails_at_an_earlier_step_leaves_the_cluster_in_the_present(cluster):
    panel = caught_up(cluster.show())
    send(panel, at=1, act=FAIL_D0)
    assert panel._fields["report"]["error"]
    assert (cluster.mode, cluster.pod("trainer").phase) == ("live", "Running")


def test_kubectl_warns_unless_the_cluster_is_in_its_live_present(cluster, capsys):
    class Shell:
        def __init__(self):
            self.user_ns = {"cluster": cluster}
            self.events = EventManager(self, available_events)

        def register_magic_function(self, function, kind):
            setattr(self, function.__name__, function)

    def warns():
        shell.kubectl("get nodes")
        return "cluster.back_to_live()" in capsys.readouterr().err

    magics.load(shell := Shell())
    assert not warns()
    cluster.back()
    assert warns()
    cluster.set_health("d3", healthy=False)
    assert warns()
    cluster.back_to_live()
    assert not warns()


def test_an_action_in_an_older_diagram_makes_it_follow_again(cluster):
    first, second = cluster.show(), cluster.show()
    assert first.mode == "paused"
    cluster.set_health("d3", healthy=False)
    send(first, act=FAIL_D0)
    assert (cluster.mode, allocatable(cluster)) == ("live", 2)
    assert (caught_up(first).mode, second.mode) == ("memory", "paused")


@pytest.mark.parametrize("kind", [Cluster, Lab])
@pytest.mark.parametrize(
    ("action", "expected"), [(FAIL_D0, 3), ({"do": "start_over"}, 4), ({"do": "resume"}, 4)]
)
def test_an_action_reopens_a_closed_cluster(kind, action, expected):
    with kind(nodes=1, transport="memory") as cluster:
        cluster.start_plugin(GPU, devices=4)
        panel = cluster.show()
        cluster.close()
        assert panel.mode == "closed"
        send(panel, act=action)
        assert not cluster.closed
        assert allocatable(cluster) == expected
        until(lambda: panel.mode == "memory")


def test_a_device_that_recovers_has_its_own_marker(cluster):
    cluster.set_health("d3", healthy=False)
    cluster.set_health("d3", healthy=True)
    frames = caught_up(cluster.show()).frames
    assert [frame.kind for frame in frames if frame.label.startswith("d3")] == ["health", "healthy"]


def test_the_manifest_form_starts_with_a_sample_that_can_be_applied_again(cluster):
    panel = cluster.show()
    form = panel.get_state()["whole"]["forms"]["add_pod"]
    send(panel, act={**form["action"], "manifest": form["samples"][0][1]})
    assert [pod.phase for pod in cluster.state.store.pods.values()] == ["Running", "Running"]


def test_the_manifest_form_suggests_a_name_that_no_pod_has(cluster):
    panel = cluster.show()
    for count in (2, 3):
        _, sample = caught_up(panel).get_state()["whole"]["forms"]["add_pod"]["samples"][0]
        send(panel, act={"do": "apply", "manifest": sample})  # This doesn't rename the pod.
        assert len(cluster.state.store.pods) == count


@pytest.fixture
def nvidia_cluster():
    with Cluster(gpus=2, controllers=True, transport="memory") as cluster:
        cluster.apply("nvidia-device-plugin")
        cluster.apply("one-gpu")
        yield cluster


def click(panel, do, **arguments):
    send(panel, act={"do": do, **arguments})
    assert not panel._fields["report"]["error"]
    return panel._fields["report"]["text"]


def test_a_click_says_what_became_of_a_plugin_in_a_pod(nvidia_cluster):
    panel, plugin = nvidia_cluster.show(), {"resource": GPU, "node": "gpu-node-1"}
    device = nvidia_cluster.devices_of("trainer")[0]
    assert ui_text("did.unhealthy", devices="d0") in click(panel, "set_health", device=device, healthy=False)
    assert (
        click(panel, "kill_plugin", **plugin)
        == f"{ui_text('did.kill_plugin.registered')} {ui_text('did.back')}"
    )
    assert ui_text("did.kill_plugin.backoff") in click(panel, "kill_plugin", **plugin)
    assert ui_text("did.advance.registered", seconds=10) in click(panel, "advance", seconds=10)
    assert ui_text("did.restart_kubelet.registered") in click(panel, "restart_kubelet", node="gpu-node-1")


@pytest.mark.parametrize(
    ("layout", "replicated", "parts"),
    [("all-disabled", GPU, 3), ("all-balanced", "nvidia.com/mig-1g.10gb", 8)],
)
def test_a_second_click_repairs_all_the_parts_of_that_gpu_and_no_others(layout, replicated, parts):
    sharing = {"timeSlicing": {"resources": [{"name": replicated, "replicas": 3}]}}
    config = json.dumps({"version": "v1", "flags": {"migStrategy": "mixed"}, "sharing": sharing})
    patch = json.dumps({"data": {"config.yaml": config}})
    with Cluster(gpus=2, controllers=True, transport="memory") as cluster:
        cluster.apply("nvidia-device-plugin-config")
        cluster.kubectl(f"-n kube-system patch configmap nvidia-device-plugin -p '{patch}'")
        cluster.kubectl(f"label node gpu-node-1 nvidia.com/mig.config={layout} --overwrite")
        cluster.kubectl("-n kube-system rollout restart daemonset nvidia-device-plugin")
        panel, offered = cluster.show(), []
        first, *_, last = cluster.state.plugins["gpu-node-1", replicated].devices
        for device, healthy in ((first, False), (last, False), (first, True), (last, True)):
            click(panel, "set_health", resource=replicated, device=device.id, healthy=healthy)
            offered.append(sum(n.value() for name, n in cluster.node().allocatable.items() if "/" in name))
    assert offered == [parts, 0, parts, 2 * parts]


@needs_unix_sockets
def test_waking_up_is_not_reported_as_a_result_of_the_click():
    with Cluster(transport="grpc") as cluster:
        cluster.start_plugin(GPU, devices=4)
        panel = cluster.show()
        until(lambda: cluster.suspend() or cluster.suspended)
        assert ui_text("did.advance.registered", seconds=1) not in click(panel, "advance", seconds=1)


@pytest.mark.parametrize(
    ("action", "note"),
    [
        ({"do": "restart_kubelet"}, "did.restart_kubelet.registered"),
        ({"do": "kill_plugin", "resource": GPU}, "did.kill_plugin.no-pod"),
        (FAIL_D0, "did.unhealthy"),
    ],
)
def test_a_registration_that_is_under_way_does_not_change_the_note(cluster, action, note):
    panel = caught_up(cluster.show())
    at = max(n for n, state in enumerate(panel._states) if all(m.key != "registered" for m in state.messages))
    send(panel, act=action, at=at)
    assert ui_text(note, devices="d0") in panel._fields["report"]["text"]


def test_a_plugin_that_is_killed_while_it_registers_is_not_said_to_be_back(nvidia_cluster):
    nvidia_cluster.kill_plugin(GPU)  # After a second kill, the kubelet delays the restart.
    panel = caught_up(nvidia_cluster.show())
    counts = [sum(message.key == "registered" for message in state.messages) for state in panel._states]
    send(panel, act={"do": "kill_plugin", "resource": GPU}, at=counts.index(2) - 1)
    assert ui_text("did.kill_plugin.backoff") in panel._fields["report"]["text"]


def test_a_pod_is_drawn_as_running_once_the_kubelet_reports_it(nvidia_cluster):
    uid, states = nvidia_cluster.pod("trainer").uid, caught_up(nvidia_cluster.show())._states
    pods = [(state, state.store.pods[uid]) for state in states if uid in state.store.pods]
    assert {kubectl_status(state, pod) for state, pod in pods if pod.phase == "Running"} == {"Running"}


def test_a_click_says_what_became_of_a_plugin_without_a_pod_and_of_a_waiting_pod(cluster):
    panel = cluster.show()
    assert ui_text("did.kill_plugin.no-pod") in click(panel, "kill_plugin", resource=GPU)
    assert ui_text("did.restart_kubelet") in click(panel, "restart_kubelet")
    assert ui_text("did.apply.pod", pod="web", status="Pending") in click(panel, "apply", manifest="two-gpus")
    assert "web is now Running" in click(panel, "start_plugin", resource=GPU, devices=4)
    assert ui_text("did.delete", pod="web") in click(panel, "delete", pod="web")


def test_the_note_about_a_click_disappears_when_a_cell_changes_the_cluster(cluster):
    panel = cluster.show()
    click(panel, "kill_plugin", resource=GPU)
    assert caught_up(panel)._fields["report"]
    cluster.start_plugin(GPU)
    until(lambda: panel._fields["report"] is None)


def test_the_graph_uses_the_names_of_the_diagram(nvidia_cluster):
    nvidia_cluster.delete("trainer")
    graph = caught_up(nvidia_cluster.show())._draw_graph(10_000)
    drawn = repr(graph.marks)
    assert "GPU-" not in drawn
    assert all(name in drawn for name in ("d0", "d1", ui_text("live.deleted-pod")))
    assert "GPU-" in repr(graph.tables)


def test_advice_after_a_manifest_error_is_on_its_own_line(cluster):
    panel = cluster.show()
    manifest = POD % ("namespace: nowhere", "")
    send(panel, act={"do": "apply", "manifest": manifest})
    *error, advice = panel._fields["report"]["text"].splitlines()
    assert 'namespaces "nowhere" not found. ' in error[-1]
    assert advice == ui_text("panel.fix")


def section(text, title):
    """Return the indented lines below a heading, split into words."""
    lines = text.partition(f"\n{title}:\n")[2].splitlines()
    end = next((n for n, line in enumerate(lines) if not line.startswith(" ")), len(lines))
    return [line.split() for line in lines[:end]]


@pytest.mark.parametrize("show", [str, pretty])
def test_a_node_prints_the_same_resources_as_kubectl_describe(cluster, show):
    cluster.set_health("d3", healthy=False)
    printed, described = show(cluster.node()), cluster.kubectl("describe node gpu-node-1")
    for title, count in (("Capacity", "4"), ("Allocatable", "3")):
        assert [f"{GPU}:", count] in section(printed, title)
        assert section(printed, title) == section(described, title)


def test_a_pod_prints_its_status_and_limits(cluster):
    lines = [line.split() for line in str(cluster.pod("trainer")).splitlines()]
    assert all(line in lines for line in (["Status:", "Running"], ["Node:", "gpu-node-1"], [f"{GPU}:", "1"]))
    assert pretty([cluster.pod("trainer")]).count("\n") == 0


def test_a_quantity_inside_a_container_shows_its_value(cluster):
    assert "64Gi" in repr(cluster.node().capacity)
    assert "mantissa" not in repr(cluster.pod("trainer"))


def test_apply_prints_its_objects_and_notes(cluster):
    applied = cluster.apply(POD % ("", "schedulerName: mine"))
    first, note = pretty(applied).splitlines()
    assert first.startswith("pod/p ")
    assert note.endswith(applied.notes[0])


def test_logs_display_as_plain_lines(cluster):
    assert "NVIDIA_VISIBLE_DEVICES=d0" in pretty(cluster.logs("trainer")).splitlines()


def test_messages_prints_one_line_for_each_of_the_last_few(cluster):
    total = len(cluster.state.messages)
    lines = repr(cluster.messages(last=3)).splitlines()
    assert [int(line.split()[0]) for line in lines] == [total - 2, total - 1, total]
    with pytest.raises(ValueError, match="-1"):
        cluster.messages(last=-1)
