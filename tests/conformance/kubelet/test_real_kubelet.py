"""The simulated kubelet does what a real one of the same version does with the same plugins and pods."""

import base64
import json

import nbformat
import pytest
from google.protobuf.json_format import MessageToDict

from kubedev.core.checkpoint import checksum, marshal_checkpoint, read_checkpoint, unmarshal_checkpoint
from kubedev.course import lab14 as lab
from kubedev.course.lab14._registration import stay_registered
from kubedev.course.lab14.plugin_class import AcmePlugin
from kubedev.course.lab14.stream import device_updates
from kubedev.lab.teaching.source import solution_source
from kubedev.wire.proto.v1beta1_pb2 import ContainerAllocateResponse
from tests.conformance.kubelet import scenario
from tests.conformance.kubelet.sandbox import open_sandbox
from tests.conformance.kubelet.scenario import GPU, NIC, NPU, STAGES
from tests.conftest import ROOT
from tests.support.control_plane import VERSIONS, find_binaries

pytestmark = pytest.mark.slow


def package_lab_plugin(folder):
    """Run lab 14's cells with its exercises solved, and return the plugin.py that `lab.package` writes."""
    notebook = nbformat.read(ROOT / "labs/14-write-your-own-plugin.ipynb", 4)
    cells = {cell.id: cell.source for cell in notebook.cells}
    names = ("hardware", "grpc-imports", "serve-function", "register-function", "run-function")
    sources = [
        solution_source(AcmePlugin),
        solution_source(device_updates),
        solution_source(stay_registered),
        *(cells[name] for name in names),
    ]
    file = folder / "notebook.py"
    file.write_text("\n\n".join([*sources, cells["package"].partition("if lab.ready")[0]]), "utf-8")
    namespace = {"__name__": "notebook"}
    exec(compile(file.read_text("utf-8"), str(file), "exec"), namespace)
    return lab.package(namespace["main"], AcmePlugin.resource, folder).folder / "plugin.py"


@pytest.fixture(scope="module", params=VERSIONS)
def results(request, tmp_path_factory):
    binary = find_binaries(request.param, ["kubelet"]) / "kubelet"
    with open_sandbox() as sandbox:
        return sandbox.run_module(
            scenario.__name__,
            version=request.param,
            binary=str(sandbox.add(binary, "kubelet")),
            lab_plugin=str(sandbox.add(package_lab_plugin(tmp_path_factory.mktemp("lab14")), "plugin.py")),
        )


@pytest.fixture
def real(results):
    return results["real"]


@pytest.fixture
def simulated(results):
    return results["simulated"]


def by_stage(result, key):
    return {stage: result["stages"][stage][key] for stage in STAGES}


def unordered(value):
    """Sort all lists, including the device IDs in a string such as "d3,d2". Go's order is random."""
    match value:
        case dict():
            return {key: unordered(item) for key, item in value.items()}
        case list():
            return sorted(map(unordered, value), key=lambda item: json.dumps(item, sort_keys=True))
        case str():
            return ",".join(sorted(value.split(",")))
    return value


def added_by_plugins(container, plain):
    """Leave out what a real kubelet also gives to the container `plain`, which has no devices."""
    usual_paths = {mount["container_path"] for mount in plain["mounts"]}
    return container | {
        "envs": {key: value for key, value in container["envs"].items() if key not in plain["envs"]},
        "annotations": {
            key: value for key, value in container["annotations"].items() if key not in plain["annotations"]
        },
        "mounts": [mount for mount in container["mounts"] if mount["container_path"] not in usual_paths],
    }


def checkpoint_content(text):
    """Decode a checkpoint without kubedev's own reader."""
    data = json.loads(text)["Data"]
    for entry in data["PodDeviceEntries"] or ():
        response = ContainerAllocateResponse.FromString(base64.b64decode(entry["AllocResp"]))
        entry["AllocResp"] = MessageToDict(response)
    return unordered(data)


def test_plugins_register_and_register_again_after_a_restart(real, simulated):
    for stage, counts in (("registered", (4, 3, 1)), ("restarted", (2, 3, 1))):
        devices = real["stages"][stage]["GetAllocatableResources"]["devices"]
        resources = [device["resource_name"] for device in devices]
        assert tuple(map(resources.count, (GPU, NPU, NIC))) == counts
    assert by_stage(simulated, "sockets") == by_stage(real, "sockets")


def test_an_invalid_resource_name_is_rejected_with_the_same_error(real, simulated):
    (error,) = real["invalid_plugin"]["errors"]
    assert "kubernetes.io/gpu" in error
    assert simulated["invalid_plugin"] == real["invalid_plugin"]


def test_containers_get_the_same_configuration(real, simulated):
    # The list also shows that no container was created again after the restart.
    pods = [container["pod"] for container in real["containers"]]
    assert pods == ["web-node", "inference-node", "trainer-node", "fine-tuning-node"]
    expected = [added_by_plugins(container, real["containers"][0]) for container in real["containers"]]
    assert unordered(expected[2]["envs"]["ACME_VISIBLE_DEVICES"]) == "A1,A2,A4"
    assert all(expected[1].values()), "the inference pod should use every part of an Allocate response"
    assert list(map(unordered, simulated["containers"])) == list(map(unordered, expected))


def test_pods_without_a_healthy_free_device_are_rejected_with_the_same_message(real, simulated):
    for stage, pod in (("rejected", "batch-job-node"), ("plugin stopped", "notebook-node")):
        assert real["stages"][stage]["pods"][pod]["reason"] == "UnexpectedAdmissionError"
    assert by_stage(simulated, "pods") == by_stage(real, "pods")


def test_checkpoints_have_the_same_content(real, simulated):
    # Right after a restart, the plugins register at once, and any of the writes can be the last to reach the disk.
    for stage in (stage for stage in STAGES if stage != "restarted"):
        texts = [result["stages"][stage]["checkpoint"] for result in (simulated, real)]
        assert checkpoint_content(texts[0]) == checkpoint_content(texts[1]), stage


def test_kubedev_reads_a_real_checkpoint_and_writes_the_same_bytes(real):
    for text in by_stage(real, "checkpoint").values():
        data = unmarshal_checkpoint(text)
        assert data is not None, f"kubedev computes another checksum for {text}"
        assert checksum(data) == json.loads(text)["Checksum"]
        assert marshal_checkpoint(data) == text
    pods, resources, error = read_checkpoint(real["stages"]["allocated"]["checkpoint"])
    assert (set(pods), set(resources), error) == ({"inference-node", "trainer-node"}, {GPU, NPU, NIC}, None)
    assert set(pods["trainer-node"]["app"][NPU].devices) == {"A1", "A2", "A4"}


@pytest.mark.parametrize("method", ["List", "GetAllocatableResources", "Get"])
def test_pod_resources_gives_the_same_responses(real, simulated, method):
    assert unordered(by_stage(simulated, method)) == unordered(by_stage(real, method))


def test_the_devices_command_prints_the_same_for_both(real, simulated):
    assert "default/trainer-node/app" in real["stages"]["allocated"]["devices"]
    for command in ("devices", "devices --json"):
        assert by_stage(simulated, command) == by_stage(real, command)
