"""Registration through `plugins_registry`, against `kubedev kubelet`."""

import socket
from queue import SimpleQueue
from threading import Event

import grpc
import pytest

from kubedev.core.plugin import Plugin, make_devices
from kubedev.wire.rpc import plugin_watcher
from kubedev.wire.rpc.plugin_server import PluginServer
from kubedev.wire.rpc.plugin_watcher import PluginWatcher
from kubedev.wire.rpc.server import SocketServer
from tests.contract.test_kubelet_tool import Tool

GPU = "example.com/gpu"
ACCEPTED = b"\x08\x01"  # field 1, plugin_registered, is true
PATIENCE = 120


def plugin_info(kind="DevicePlugin", name=GPU, endpoint="", version="v1beta1"):
    """Encode PluginInfo by hand, so that a wrong field number in our .proto file is noticed."""
    fields = [str(text).encode() for text in (kind, name, endpoint, version)]
    return b"".join(bytes([number << 3 | 2, len(data)]) + data for number, data in enumerate(fields, 1))


@pytest.fixture
def announce():
    """Return a function that serves the registration API, and returns the server and the statuses that it gets."""
    servers = []

    def serve(path, info):
        statuses = SimpleQueue()
        methods = {
            "GetInfo": lambda *_: info,
            "NotifyRegistrationStatus": lambda status, _: statuses.put(status) or b"",
        }
        handlers = {
            f"/pluginregistration.Registration/{name}": grpc.unary_unary_rpc_method_handler(method)
            for name, method in methods.items()
        }
        path.parent.mkdir(parents=True, exist_ok=True)
        servers.append(SocketServer(str(path), handlers))
        servers[-1].start()
        return servers[-1], statuses

    yield serve
    for server in servers:
        server.stop()


@pytest.fixture
def watch(directory):
    """Start a watcher that gives every plugin the same reply, and return the queue of what it reports."""
    watchers = []

    def start(error=None, get_info_timeout=PATIENCE):
        seen = SimpleQueue()

        def on_plugin(info, reply):
            seen.put(info)
            reply(error)

        def on_error(_, message):
            seen.put(message)

        watchers.append(
            PluginWatcher(str(directory), on_plugin, on_error=on_error, get_info_timeout=get_info_timeout)
        )
        watchers[-1].start()
        return seen

    yield start
    for watcher in watchers:
        watcher.stop()


def test_the_kubelet_follows_a_plugin_that_only_announces_itself(directory, announce):
    plugin = PluginServer(str(directory / "gpu.sock"), lambda: Plugin(GPU, make_devices(3)))
    plugin.start()
    tool = Tool(directory / "kubelet")
    tool.wait_for_event("listening")
    registry = directory / "kubelet" / "plugins_registry"
    server, statuses = announce(registry / "gpu.sock", plugin_info(endpoint=plugin.path))
    assert statuses.get(timeout=PATIENCE) == ACCEPTED
    tool.wait_for_event("node status", allocatable={GPU: 3})
    tool.send_line(f"allocate trainer {GPU}=2")
    assert tool.wait_for_event("container", pod="trainer")["devices"] == {GPU: ["d0", "d1"]}

    tool.send_line("restart")
    tool.wait_for_event("restarted")
    assert statuses.get(timeout=PATIENCE) == ACCEPTED
    tool.wait_for_event("node status", allocatable={GPU: 3})

    server.stop()
    tool.wait_for_event("node status", capacity={GPU: 3}, allocatable={GPU: 0})
    tool.send_line("quit")
    assert tool.end() == 0
    plugin.stop()
    assert not registry.exists()


def test_sockets_are_found_in_subdirectories_but_not_under_hidden_names(directory, announce, watch):
    _, hidden = announce(directory / ".hidden.sock", plugin_info(name="example.com/hidden"))
    server, statuses = announce(directory / "vendor" / "gpu.sock", plugin_info())
    (directory / "notes.txt").touch()
    seen = watch()
    assert statuses.get(timeout=PATIENCE) == ACCEPTED
    info = seen.get_nowait()
    assert (info.name, info.endpoint) == (GPU, server.path), "an empty endpoint means the same socket"
    assert hidden.empty()


@pytest.mark.parametrize(
    ("info", "error"),
    [
        (plugin_info(kind="Toaster"), "no handler registered for plugin type: Toaster"),
        (plugin_info(version="v1"), "manager version, v1beta1, is not among plugin supported versions [v1]"),
        (plugin_info(name="gpu"), 'the ResourceName "gpu" is invalid'),
    ],
    ids=["type", "version", "name"],
)
def test_an_invalid_plugin_is_told_why_and_tried_again(directory, announce, watch, info, error):
    _, statuses = announce(directory / "gpu.sock", info)
    seen = watch()
    for _ in range(2):
        status = statuses.get(timeout=PATIENCE)
        assert error.encode() in status
        assert not status.startswith(ACCEPTED)
    assert error in seen.get(timeout=PATIENCE)


def test_a_plugin_is_told_when_the_kubelet_cannot_connect(directory, announce, watch):
    _, statuses = announce(directory / "gpu.sock", plugin_info())
    watch("failed to dial")
    assert statuses.get(timeout=PATIENCE).endswith(b"plugin registration failed with err: failed to dial")


def test_a_damaged_response_is_reported(directory, announce, watch):
    announce(directory / "gpu.sock", b"\x0a\x7f")
    assert "failed to unmarshal" in watch().get(timeout=PATIENCE)


def test_get_infos_time_only_starts_once_the_plugin_is_serving(directory, watch, monkeypatch):
    monkeypatch.setattr(plugin_watcher, "DIAL_TIMEOUT", 0.5)
    with socket.socket(socket.AF_UNIX) as silent:
        silent.bind(str(directory / "gpu.sock"))
        silent.listen()
        error = watch(get_info_timeout=0.01).get(timeout=PATIENCE)
    assert error.startswith("RegisterPlugin error -- dial failed at socket")


def test_stopping_cancels_a_handshake_in_progress(directory):
    asked, canceled = Event(), Event()

    def get_info(_, context):
        context.add_callback(canceled.set)
        asked.set()
        canceled.wait()
        return b""

    handlers = {"/pluginregistration.Registration/GetInfo": grpc.unary_unary_rpc_method_handler(get_info)}
    server = SocketServer(str(directory / "gpu.sock"), handlers)
    watcher = PluginWatcher(str(directory), lambda *_: None, get_info_timeout=10 * PATIENCE)
    server.start()
    watcher.start()
    try:
        assert asked.wait(PATIENCE)
        watcher.stop()
        assert canceled.wait(PATIENCE)
    finally:
        canceled.set()
        watcher.stop()
        server.stop()


def test_leftover_sockets_do_not_hold_up_a_plugin(directory, announce, watch, monkeypatch):
    monkeypatch.setattr(plugin_watcher, "DIAL_TIMEOUT", 10 * PATIENCE)
    for number in range(3 * plugin_watcher.MAX_HANDSHAKES):
        with socket.socket(socket.AF_UNIX) as dead:
            dead.bind(str(directory / f"dead{number}.sock"))
    _, statuses = announce(directory / "gpu.sock", plugin_info())
    watch()
    assert statuses.get(timeout=PATIENCE) == ACCEPTED


@pytest.mark.parametrize("registry", [".", "file"])
def test_an_unusable_registry_is_an_error(directory, registry):
    (directory / "file").touch()
    tool = Tool(directory / "kubelet", "--plugins-registry", str(directory / registry))
    assert tool.readline() == ""
    assert tool.end() == 1
    assert not list(directory.rglob("*.sock"))
