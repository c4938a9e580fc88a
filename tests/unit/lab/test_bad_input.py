"""Bad input raises an error that says where the problem is and what was expected, and changes nothing."""

import os
import socket
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any

import pytest

from kubedev.api.manifests import ManifestError
from kubedev.api.messages import Device
from kubedev.cluster import events as e
from kubedev.cluster.simulation import ClusterError
from kubedev.kubelet.config import KubeletConfig
from kubedev.lab.session import Lab
from kubedev.wire.socket_dir import SocketDirectoryError, create_private_directory
from tests.support.system import needs_unix_sockets

GOOD = """apiVersion: v1
kind: Pod
metadata: {name: good}
spec: {containers: [{name: main, image: i, resources: {limits: {nvidia.com/gpu: 1}}}]}
---
"""
BAD = """apiVersion: v1
kind: Pod
metadata:
  name: bad
spec:
  containers:
    - name: main
      image: i
      resources:
        limits:
          nvidia.com/gpu: 1
          memory: 1Gi
"""
FIELD = "spec.containers[0].resources."


@pytest.fixture(scope="module")
def lab() -> Iterator[Lab]:
    with Lab("bad input", transport="memory", nodes=1) as lab:
        lab.plugin("nvidia.com/gpu", 2)
        yield lab


# Manifests. A valid document that comes before the invalid one must not be created either.


@pytest.mark.parametrize(
    ("text", "place", "parts"),
    [
        ("{", "line 6", ["error converting YAML to JSON"]),
        ("\tkind: Pod", "line 6", ["error converting YAML to JSON", "tabs"]),
        ("just a sentence", "document 2", ["expected an object", '"just a sentence"']),
        ("[1, 2]", "document 2", ["expected an object", "got [1, 2]"]),
        ("5", "document 2", ["expected an object", "5"]),
        (BAD.replace("1Gi", "1.5Gi."), "document 2", [FIELD + "limits[memory]", '"1.5Gi."', "must match"]),
        (BAD.replace("1Gi", "1GB"), "document 2", [FIELD + "limits[memory]", '"1GB"', "must match"]),
        (
            BAD.replace("gpu: 1", "gpu: 0.5"),
            "document 2",
            [FIELD + "limits[nvidia.com/gpu]", '"500m"', "must be an integer"],
        ),
        (
            BAD.replace("gpu: 1", "gpu: 2") + "        requests: {nvidia.com/gpu: 1}\n",
            "document 2",
            [FIELD + "requests", '"1"', "must be equal to nvidia.com/gpu limit of 2"],
        ),
        (
            BAD.replace("limits:", "requests:"),
            "document 2",
            [FIELD + "limits", "Limit must be set for non overcommitable resources"],
        ),
        (BAD.replace("gpu: 1", "gpu: -1"), "document 2", ["limits[nvidia.com/gpu]", '"-1"', "greater than"]),
        (BAD[: BAD.index("containers")], "document 2", ["spec.containers", "Required value"]),
        (BAD[: BAD.index("1Gi") - 2], "line ", ["error converting YAML to JSON", "cut off"]),
    ],
    ids=lambda value: value[:24] if isinstance(value, str) else "",
)
def test_one_invalid_document_rejects_the_whole_manifest(
    lab: Lab, text: str, place: str, parts: list[str]
) -> None:
    before, steps = lab.state, len(lab.history)
    with pytest.raises(ManifestError) as error:
        lab.apply(GOOD + text, source="my.yaml")
    message = str(error.value)
    assert message.startswith("my.yaml")
    for part in (place, *parts):
        assert part in message
    assert lab.state is before
    assert len(lab.history) == steps


def test_manifest_error_starts_with_the_file_name(lab: Lab, tmp_path: Path) -> None:
    path = tmp_path / "cut.yaml"
    path.write_text(BAD.replace("1Gi", "1.5Gi."), "utf-8")
    with pytest.raises(ManifestError, match=r"^cut\.yaml, document 1: .*1\.5Gi\."):
        lab.apply(path)


@pytest.mark.parametrize("what", ["one-gpus", "no/such/file.yaml", "a" * 300])
def test_unknown_manifest_name_lists_the_samples(lab: Lab, what: str) -> None:
    before = lab.state
    with pytest.raises(ManifestError, match=r"YAML.*one-gpu,"):
        lab.apply(what)
    assert lab.state is before


def test_long_single_line_manifest_is_treated_as_pasted_text(lab: Lab) -> None:
    text = " ".join(GOOD.removesuffix("---\n").split())
    with pytest.raises(ManifestError, match="pasted text"):
        lab.apply(text + " " * 300)


def test_file_that_is_not_utf8_is_rejected(lab: Lab, tmp_path: Path) -> None:
    path = tmp_path / "picture.yaml"
    path.write_bytes(b"\x89PNG\xff\xfe")
    with pytest.raises(ManifestError, match=r"^picture\.yaml: .*UTF-8"):
        lab.apply(path)


def test_error_names_a_missing_file(lab: Lab, tmp_path: Path) -> None:
    with pytest.raises(ManifestError, match=r"(?i)absent\.yaml: .*no such file"):
        lab.apply(tmp_path / "absent.yaml")


def test_name_conflict_rejects_the_whole_manifest(lab: Lab) -> None:
    lab.apply(GOOD)
    before = lab.state
    with pytest.raises(ClusterError, match='pods "good" already exists'):
        lab.apply(BAD + "---\n" + GOOD.replace("gpu: 1", "gpu: 2"))
    assert lab.state is before
    lab.delete("good")


# Commands


@pytest.mark.parametrize(
    ("command", "expected"),
    [
        (lambda lab: lab.plugin("a.b/c", node="elsewhere"), "'elsewhere'.*gpu-node-1"),
        (lambda lab: lab.plugin("a.b/c", devices=-1), "-1"),
        (lambda lab: lab.kill_plugin("a.b/c"), "running plugins: nvidia.com/gpu on gpu-node-1"),
        (lambda lab: lab.set_health("d7", healthy=False), "'d7'.*d0, d1"),
        (lambda lab: lab.advance(-1), "expected 0 seconds or more, got -1"),
        (lambda lab: lab.delete("nobody"), "no pod named 'nobody'"),
        (lambda lab: lab.seek(10**6), "expected a step from 0 to "),
        (lambda lab: lab.restart_kubelet("elsewhere"), "'elsewhere'.*gpu-node-1"),
        (lambda _: Lab("other", nodes=9), "expected 1 to 4 nodes, got 9"),
        (lambda _: Lab("other", config=KubeletConfig(topology_manager_policy="best")), "best"),
        (lambda _: Lab("other", config=KubeletConfig(switches=frozenset({"1"}))), "switch '1'"),
    ],
)
def test_invalid_command_raises_and_changes_nothing(
    lab: Lab, command: Callable[[Lab], None], expected: str
) -> None:
    before = lab.state
    with pytest.raises((ValueError, LookupError), match=expected):
        command(lab)
    assert lab.state is before


def test_stale_and_repeated_events_are_tolerated(lab: Lab) -> None:
    """A button can post an event about an object that has just been removed."""
    node = "gpu-node-1"
    with Lab("late", transport="memory", nodes=1) as late:
        late.plugin("nvidia.com/gpu", 2)
        late.apply(GOOD)
        uid = late.pod("good").uid
        for event in (
            e.PodDeletionRequested(uid),
            e.PodDeletionRequested(uid),
            e.PluginKilled(node, "nvidia.com/gpu"),
            e.PluginKilled(node, "nvidia.com/gpu"),
            e.HealthSet(node, "nvidia.com/gpu", "d0", "Unhealthy"),
            e.PluginLaunched(node, "nvidia.com/gpu", ()),
            e.HealthSet(node, "nvidia.com/gpu", "d0", "Unhealthy"),
        ):
            late.post(event)
        late.wait()
        late.apply(GOOD)
        assert late.pod("good").uid != uid, "a recreated pod must get a new UID"


def test_recreated_pod_can_request_more_devices(lab: Lab) -> None:
    lab.apply(GOOD)
    lab.delete("good")
    lab.apply(GOOD.replace("gpu: 1", "gpu: 2"))
    assert (lab.pod("good").phase, lab.devices_of("good")) == ("Running", ("d0", "d1"))
    lab.delete("good")


def test_pod_recreated_after_a_kubelet_restart_starts(lab: Lab) -> None:
    lab.apply(GOOD)
    node = lab.pod("good").node_name
    lab.restart_kubelet(node)
    lab.delete("good")
    lab.apply(GOOD)
    assert "container main of pod good" in lab.output("good")
    lab.delete("good")


# Socket directories are checked before anything is started or removed.


@pytest.fixture
def directory() -> Iterator[Path]:
    path = Path(create_private_directory())
    yield path
    path.chmod(0o700)
    for entry in path.iterdir():
        entry.unlink()
    path.rmdir()


@needs_unix_sockets
def test_socket_path_that_is_too_long_is_rejected(directory: Path) -> None:
    long = directory / ("d" * 100)
    with pytest.raises(SocketDirectoryError, match=r"10[37] bytes.* 1\d\d.*shorter"):
        start_kubelet(long)
    assert not long.exists()


@needs_unix_sockets
def test_read_only_socket_directory_is_rejected(directory: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    if os.geteuid() == 0:  # Root can write anywhere.
        monkeypatch.setattr(os, "access", lambda *_: False)
    directory.chmod(0o500)
    with pytest.raises(SocketDirectoryError, match="not writable"):
        start_kubelet(directory)
    assert list(directory.iterdir()) == []


@needs_unix_sockets
def test_directory_of_a_running_kubelet_is_left_alone(directory: Path) -> None:
    with socket.socket(socket.AF_UNIX) as live, socket.socket(socket.AF_UNIX) as plugin:
        for each, name in ((live, "kubelet.sock"), (plugin, "gpu.sock")):
            each.bind(str(directory / name))
            each.listen()
        with pytest.raises(SocketDirectoryError, match="a kubelet is already running here"):
            start_kubelet(directory)
        assert {path.name for path in directory.iterdir()} == {"kubelet.sock", "gpu.sock"}


@needs_unix_sockets
def test_directory_with_unrelated_files_is_left_alone(directory: Path) -> None:
    (directory / "thesis.odt").write_text("years of work", "utf-8")
    with socket.socket(socket.AF_UNIX) as old:
        old.bind(str(directory / "gpu.sock"))
    with pytest.raises(SocketDirectoryError, match=r"neither sockets nor .*: thesis\.odt.*Move them"):
        start_kubelet(directory)
    assert {path.name for path in directory.iterdir()} == {"thesis.odt", "gpu.sock"}
    assert (directory / "thesis.odt").read_text("utf-8") == "years of work"


def start_kubelet(directory: Path) -> None:
    from kubedev.tools.kubelet.runner import KubeletTool

    tool = KubeletTool(str(directory), 0, lambda event: None)
    tool.post("quit")
    tool.run()


@pytest.mark.parametrize("devices", [["s1", "s2"], "s1", [Device("d0"), 1], 2.5, {"d0": "Healthy"}])
def test_invalid_devices_argument_is_rejected_before_the_plugin_starts(devices: Any) -> None:
    with Lab("devices", nodes=1, transport="memory") as lab:
        before = lab.state
        with pytest.raises(ValueError, match="expected a number of devices, or a list such as"):
            lab.plugin("example.com/gpu", devices)
        assert lab.state == before
        lab.plugin("example.com/gpu", 2)
        assert lab.node().allocatable["example.com/gpu"].value() == 2
