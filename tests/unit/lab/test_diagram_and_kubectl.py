"""The live diagram shows what kubectl shows, whatever the reader clicks."""

import json
from random import Random
from xml.etree import ElementTree

import pytest

from kubedev import Cluster
from kubedev.views.controls import Control
from kubedev.views.live.diagram import cluster_picture
from kubedev.views.texts import ui_text
from tests.unit.lab.test_panel import caught_up, send

GPU, NODE = "nvidia.com/gpu", "gpu-node-1"
KILL = {"do": "kill_plugin", "resource": GPU, "node": NODE}
START = {"do": "start_plugin", "resource": GPU, "node": NODE, "devices": 4, "numa": 2}
ONE_GPU = "resources: {limits: {nvidia.com/gpu: 1}}"
SPECS = [
    f"containers: [{{name: main, image: example.com/trainer:1, {ONE_GPU}}}]",
    f"nodeName: {NODE}, containers: [{{name: main, image: i, resources: {{limits: {{nvidia.com/gpu: 3}}}}}}]",
    f"containers: [{{name: main, image: busybox, command: [sh, -c, exit 1], {ONE_GPU}}}]",
    "restartPolicy: Never, containers: [{name: main, image: busybox, command: [echo, done]}]",
    "restartPolicy: Never, containers: [{name: main, image: busybox, command: [nvidia-smi]}]",
    "initContainers: [{name: load, image: busybox, command: [sleep, '60']}], containers: [{name: main, image: i}]",
    "schedulingGates: [{name: example.com/queue}], containers: [{name: main, image: i}]",
]


@pytest.fixture
def cluster():
    with Cluster(gpus=4, controllers=True, transport="memory") as cluster:
        cluster.apply("nvidia-device-plugin")
        cluster.apply("one-gpu")
        yield cluster


def texts(picture, key):
    svgs = (mark.svg for mark in picture.marks if mark.key == key)
    return ["".join(text.itertext()) for svg in svgs for text in ElementTree.fromstring(svg).iter("text")]


def random_action(random, picture, number):
    """Return the action of a random button or device of the drawing, or of the clock."""
    buttons = [dict(mark.what.action) for mark in picture.marks if isinstance(mark, Control)]
    devices = [dict(mark.action) for mark in picture.marks if mark.key.startswith("device/")]
    clock = [{"do": "advance", "seconds": seconds} for seconds in (10, 301)]
    kills = [button for button in buttons if button["do"] == "kill_plugin"]
    action = random.choice([*buttons, *kills, *kills, *clock, *devices[:2], {"do": "add_pod"}])
    if action["do"] == "add_pod":
        manifest = f"{{apiVersion: v1, kind: Pod, metadata: {{name: web-{number}}}, spec: {{{random.choice(SPECS)}}}}}"
        return {"do": "apply", "manifest": manifest}
    return START if action["do"] == "start_plugin" else action


def assert_agrees_with_kubectl(cluster):
    picture = cluster_picture(cluster.state)
    lines = [line.split() for line in cluster.kubectl("get pods -A").splitlines()]
    pods = {(words[0], words[1]): words[3] for words in lines[1:]}
    devices, table, *_ = picture.tables
    assert {row[0]: row[1] for row in table.rows} == {name: status for (_, name), status in pods.items()}
    for (namespace, name), status in pods.items():
        if row := texts(picture, f"pod/{namespace}/{name}".replace("/default/", "/")):
            assert row[1].split()[0].rstrip("…") == status
    node = json.loads(cluster.kubectl(f"get node {NODE} -o json"))["status"]
    counts = [node[field].get(GPU) for field in ("capacity", "allocatable")]
    assert [text for text in texts(picture, "status") if text.isdigit()] == list(filter(None, counts))
    health = [row[3] for row in devices.rows]
    assert [len(health), health.count("Healthy")] == [int(count or 0) for count in counts]


@pytest.mark.parametrize("seed", [0, 1, 13, 52])
def test_statuses_and_device_counts_agree_after_random_clicks(cluster, seed):
    random, panel = Random(seed), cluster.show()
    panel.sleep()  # Only the last frame is compared, so the others needn't be drawn.
    for number in range(30):
        panel._perform(random_action(random, cluster_picture(cluster.state), number), None, "")
        assert_agrees_with_kubectl(cluster)


def test_a_plugin_that_will_restart_in_its_pod_leads_the_reader_to_wait(cluster):
    panel, wait = caught_up(cluster.show()), ui_text("panel.plugin-restarts", resource=GPU)
    for _ in range(2):
        send(panel, act=KILL)
    assert "CrashLoopBackOff" in cluster.kubectl("get pods -A")
    assert_agrees_with_kubectl(cluster)
    device = next(mark for mark in cluster_picture(cluster.state).marks if mark.key.startswith("device/"))
    for action in (dict(device.action), {"do": "apply", "manifest": "two-gpus"}):
        send(panel, act=action)
        assert wait in panel.get_state()["whole"]["report"]["text"]
    with pytest.raises(ValueError, match=r"advance\(300\)"):
        cluster.kill_plugin(GPU)
    cluster.advance(300)
    cluster.kill_plugin(GPU)


def test_a_second_plugin_gets_a_warning_and_a_held_gpu_isnt_drawn_as_free(cluster, caplog):
    panel = caught_up(cluster.show())
    for action in (KILL, KILL, START):
        send(panel, act=action)
    assert ui_text("did.start_plugin.competes", resource=GPU) in panel.get_state()["whole"]["report"]["text"]
    assert "same GPU" in caplog.text
    assert "trainer" in texts(cluster_picture(cluster.state), f"device/{NODE}/{GPU}/d0")
    assert cluster_picture(cluster.state).tables[0].rows[0][2:] == ("d0", "Healthy", "trainer")
    caplog.clear()
    cluster.set_gpu_health(0, healthy=False)
    assert "delete its pod" in caplog.text


def test_a_plugin_whose_daemon_set_is_gone_has_no_pod_to_delete(cluster, caplog):
    cluster.kubectl("delete -n kube-system daemonset nvidia-device-plugin")
    cluster.start_plugin(GPU, devices=4)
    cluster.set_gpu_health(0, healthy=False)
    assert "delete its pod" not in caplog.text
