"""A plugin's socket and folder can be deleted, impossible to create, or shared with other runs."""

import json
import os
import subprocess
import sys
from pathlib import Path

import pytest

from kubedev import Cluster
from kubedev.wire.transport import endpoint_name
from tests.contract.program import Program
from tests.contract.test_kubelet_tool import Tool

GPU = "example.com/gpu"
NEW_PID_NAMESPACE = ["unshare", "--user", "--map-root-user", "--pid", "--fork"]
OWNER = """
import sys
from kubedev.wire.socket_dir import create_private_directory, remove_private_directories
print(create_private_directory(), flush=True)
sys.stdin.read()
remove_private_directories()
"""


def test_our_plugin_restores_its_socket_and_hands_out_paths_that_exist(directory):
    tool = Tool(directory)
    kubelet_socket = tool.wait_for_event("listening")["socket"]
    plugin = Program(
        [sys.executable, "-m", "kubedev", "plugin", "--devices=2", "--kubelet-socket", kubelet_socket]
    )
    tool.wait_for_event("node status", allocatable={GPU: 2})
    while json.loads(plugin.readline())["event"] != "registered":
        pass
    (directory / endpoint_name(GPU)).unlink()
    tool.wait_for_event("registered", resource=GPU)
    tool.wait_for_event("list", resource=GPU)
    assert (directory / endpoint_name(GPU)).is_socket()

    tool.send_line(f"allocate trainer {GPU}=2")
    container = tool.wait_for_event("container", pod="trainer")
    assert [node["container_path"] for node in container["device_nodes"]] == ["/dev/gpu0", "/dev/gpu1"]
    assert all(Path(node["host_path"]).is_char_device() for node in container["device_nodes"])
    assert all(Path(mount["host_path"]).exists() for mount in container["mounts"])
    plugin.send_line("stop")
    tool.send_line("quit")
    assert (plugin.end(), tool.end()) == (0, 0)


@pytest.mark.parametrize("plugins", ["process", "thread"])
def test_a_plugin_that_cannot_bind_says_why(plugins, caplog):
    with Cluster(nodes=1, transport="grpc", plugins=plugins) as cluster:
        obstacle = Path(*cluster.directories.values(), endpoint_name(GPU))
        obstacle.touch()
        cluster.start_plugin(GPU)
        assert [plugin.phase for plugin in cluster.state.plugins.values()] == ["dead"]
    assert str(obstacle) in caplog.text


def test_a_plugin_that_is_killed_is_not_reported_as_an_error(caplog):
    with Cluster(nodes=1, transport="grpc", plugins="thread") as cluster:
        cluster.start_plugin(GPU)
        cluster.kill_plugin(GPU)
    assert not caplog.records


def test_runs_in_separate_pid_namespaces_keep_each_others_folders(directory):
    try:
        subprocess.run([*NEW_PID_NAMESPACE, "true"], check=True, capture_output=True)
    except (OSError, subprocess.CalledProcessError):
        pytest.skip("this system has no unprivileged PID namespaces")
    command = [*NEW_PID_NAMESPACE, sys.executable, "-c", OWNER]
    options = {"env": {**os.environ, "TMPDIR": str(directory)}, "text": True, "stdout": subprocess.PIPE}
    with subprocess.Popen(command, stdin=subprocess.PIPE, **options) as first:
        folder = Path(first.stdout.readline().strip())
        second = Path(subprocess.run(command, input="", check=True, **options).stdout.strip())
        assert (folder.parent, second.parent) == (directory, directory)
        assert (folder.exists(), second.exists()) == (True, False)
    assert not folder.exists()
