"""Call the adapters in `kubedev.compat` the way that programs for 0.1.0 did."""

from itertools import count
from types import SimpleNamespace

import pytest

from kubedev import make_devices
from kubedev.api.yaml_reader import YAMLError
from kubedev.cluster.state import ClusterState
from kubedev.compat import adapters
from kubedev.deviceplugin.duties import DUTIES
from kubedev.deviceplugin.duties.duty import Verdict
from kubedev.deviceplugin.duties.seen import LIMITS
from kubedev.deviceplugin.plugin import Plugin
from kubedev.lab import Lab, allocation_scene, register_then
from kubedev.lab.panel import Panel
from kubedev.tools.check_report import Table
from kubedev.views.grammar import Label, Row
from kubedev.wire.backends import world
from kubedev.wire.kubelet_wire import KubeletWire
from kubedev.wire.memory import MemoryClient, MemoryPlugin, MemoryTransport
from kubedev.wire.world import World
from tests.support.system import needs_grpc

GPU = "example.com/gpu"


@pytest.fixture
def served():
    transport = MemoryTransport("/plugins")
    posted = []
    wire = KubeletWire(transport, tell=posted.append, socket_dir="/plugins", ids=count(1))
    plugin = MemoryPlugin(Plugin(GPU, make_devices(2)), transport)
    plugin.start()
    posted.clear()
    yield SimpleNamespace(transport=transport, posted=posted, wire=wire, plugin=plugin)
    wire.close()


def test_attributes_that_a_constructor_sets_have_their_old_names(served):
    assert served.plugin.up
    assert served.transport.serving[served.plugin.socket].up
    served.plugin.up = False
    assert not served.transport.servers[served.plugin.socket].running
    assert YAMLError("bad", 1, syntax=True).syntax
    row = Row(Label("a"), middle=True)
    assert row.middle
    row.middle = False
    assert not row.center_vertically


def test_a_stream_leaves_out_a_first_list_that_is_known(served):
    devices = served.plugin.state.devices
    served.wire.follow(1, served.plugin.socket, known=devices)
    assert served.posted == []
    (client,) = served.plugin.followers
    assert isinstance(client, MemoryClient)
    client.send(plugin=served.plugin)
    served.wire.follow(number=2, socket=served.plugin.socket)
    assert [(event.client, event.devices) for event in served.posted] == [(1, devices), (2, devices)]


def test_a_world_that_opens_with_recorded_events_resumes_its_operations(monkeypatch):
    resumed = []
    monkeypatch.setattr(World, "resume_operations", lambda self, state, recorded: resumed.append(recorded))
    for keywords in ({}, {"recorded": ()}):
        opened = world("memory")
        opened.open(print, ClusterState(), **keywords)
        opened.close()
    assert resumed == [()]


@needs_grpc
def test_an_rpc_error_needs_no_socket():
    from grpc import StatusCode

    from kubedev.wire.client import rpc_error

    error = rpc_error(SimpleNamespace(code=lambda: StatusCode.NOT_FOUND, details=lambda: "no such device"))
    assert (error.code, error.message) == ("NotFound", "no such device")


def test_the_terminal_view_takes_a_number_of_numa_nodes():
    run = adapters.run_on_terminal(lambda directory, configuration: (directory, configuration))
    directory, configuration = run("sockets", numa=4)
    assert (directory, configuration) == run("sockets", 4)
    assert len(configuration.config.numa.nodes) == 4


def test_a_panel_offers_the_samples_that_it_is_given(tmp_path):
    (tmp_path / "mine.yaml").write_text("kind: Pod # my sample", "utf-8")
    with Lab("samples", nodes=1, transport="memory") as lab:
        assert "my sample" in str(Panel(lab, {"mine": tmp_path / "mine.yaml"}, None, False).get_state())


@needs_grpc
def test_the_parts_of_check_plugin_take_a_plain_directory(tmp_path, capfd):
    from kubedev.tools.check_kubelet import CheckKubelet
    from kubedev.tools.check_run import PluginCheck

    kubelet = CheckKubelet(directory=str(tmp_path), tell=print, call_timeout=1)
    assert (kubelet.directory, kubelet.answering) == (str(tmp_path), 0)
    check = PluginCheck(GPU, str(tmp_path), (), "", LIMITS, print, print)
    assert (check.seen.resource, check.seen.directory) == (GPU, str(tmp_path))
    Table(GPU, False, lambda: False).end([Verdict(DUTIES[0], "broken", "")], words=["out of memory"])
    assert "out of memory" in capfd.readouterr().out


def test_choices_have_the_labels_of_the_first_release():
    assert not register_then.PLUGINS["does not serve yet"].serves
    assert register_then.draw_register("does not serve yet", "v1.32", 5).marks
    assert allocation_scene.KNOBS["moment"]["all devices are sick"] == "all sick"
    assert allocation_scene.PLUGINS["wants ids nobody knows"] == "unknown"
