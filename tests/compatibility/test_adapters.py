"""Calls that commit 9a68219 accepted, and that its notebooks don't make themselves."""

import json
import subprocess
import sys

from kubedev.cluster.events import ClockAdvanced
from kubedev.lab import KubeletConfig, Lab, allocation_scene, numa_scene, timeline_scene
from kubedev.lab.numa_machine import Machine, on
from kubedev.views.live import LivePicture
from tests.support.system import needs_unix_sockets


def test_reserved_cpu_keeps_cpus_from_pods():
    by_name = KubeletConfig(cpu_manager_policy="static", reserved_cpu="2")
    by_position = KubeletConfig(by_name.numa, "none", "container", (), "static", (), None, "2")
    assert by_name == by_position
    assert by_name.reserved_cpu == "2"
    assert len(by_name.cpus().policy.reserved) == 2


def test_do_and_post_take_an_event_by_position_or_by_name():
    with Lab("events", nodes=1, transport="memory") as lab:
        lab.do(ClockAdvanced(1))
        lab.do(event=ClockAdvanced(2))
        lab.post(ClockAdvanced(4))
        lab.post(event=ClockAdvanced(8))
        lab.wait()
        assert lab.state.now == 15


def test_timeline_functions_take_a_node():
    gpu = "example.com/gpu"
    with Lab("two nodes", nodes=2, transport="memory") as lab:
        lab.plugin(gpu, devices=3, node="gpu-node-2")
        assert timeline_scene.numbers(lab, gpu, node="gpu-node-2") == (3, 3)
        assert (timeline_scene.lists(lab, gpu), timeline_scene.lists(lab, gpu, "gpu-node-2")) == (0, 1)


def test_released_device_state_names_still_work():
    machine = Machine.of(gpu=on(0, "a0 a1") + on(1, "b0 b1"))
    explorer = numa_scene.turn_devices(machine, "a0 b0", numa_scene.STATES, gpu=2)
    explorer.turn(a0="sick", b0="in use")
    verdicts = numa_scene.verdicts(numa_scene.turned(machine, explorer.values), gpu=2)
    assert verdicts == {"{0}": "too few", "{1}": "too few", "{0,1}": "not preferred"}
    assert allocation_scene.decide(allocation_scene.allocation_scene(moment="all sick")).error


def test_a_live_picture_can_be_replaced_and_clicked():
    machine = Machine.of(gpu=on(0, "a0"))
    first, second = numa_scene.board(machine), numa_scene.board(machine, 1, {"a0": "sick"})
    clicks = []
    live = LivePicture(first, on_action=clicks.append)
    live.show(second)
    assert live.picture is second
    live._handle_custom_msg({"act": {"do": "a0:unhealthy"}, "at": 0}, [])
    assert clicks == ["a0:unhealthy"]


@needs_unix_sockets
def test_plugin_child_reads_its_plugin_from_standard_input(socket_folder):
    socket = socket_folder / "kubelet.sock"
    command = [sys.executable, "-m", "kubedev", "plugin", "--child", "--kubelet-socket", str(socket)]
    plugin = {"resource": "a.com/x", "devices": [["d0", "Healthy", [0]]], "options": [], "version": "v1beta1"}
    with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True) as child:
        print(json.dumps(plugin), file=child.stdin, flush=True)
        assert json.loads(child.stdout.readline())["event"] == "away"  # it runs, and waits for a kubelet
        child.communicate()
        assert child.returncode == 0
    assert subprocess.run(command, input="{}\n", capture_output=True, text=True).returncode == 2
