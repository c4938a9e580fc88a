"""What a student finds when they investigate a repair exercise with the commands that the labs teach."""

import json
import re

import pytest

from kubedev.course import load_lesson
from kubedev.kubectl import KubectlError

PLUGIN = "ds/nvidia-device-plugin -n kube-system"
SOCKETS = "/var/lib/kubelet/device-plugins"


@pytest.fixture
def wrong_folder():
    with load_lesson("02").explore("copied-manifests") as cluster:
        yield cluster


def last_places(cluster, count):
    return " ".join(re.findall(r"(\w+\.go:\d+)]", cluster.kubectl(f"logs {PLUGIN} --tail {count}")))


def test_the_plugin_serves_before_it_fails_to_register(wrong_folder):
    """The line numbers are from NVIDIA's k8s-device-plugin v0.20.0."""
    expected = "server.go:198 server.go:142 server.go:146 server.go:167 main.go:409 main.go:302"
    assert last_places(wrong_folder, 6) == expected


def test_the_plugin_tries_only_its_first_resource(wrong_folder):
    wrong_folder.label("nvidia.com/mig.config=all-balanced")
    wrong_folder.kubectl(f"set env {PLUGIN} MIG_STRATEGY=mixed")
    assert wrong_folder.kubectl(f"logs {PLUGIN}").count("Starting to serve 'nvidia.com/mig-") == 1


def test_an_older_run_keeps_its_log(wrong_folder, tmp_path):
    run = json.loads(wrong_folder.history.to_json()) | {"revision": 2}
    (tmp_path / "run.json").write_text(json.dumps(run), "utf-8")
    wrong_folder.load(tmp_path / "run.json")
    assert last_places(wrong_folder, 3) == "main.go:391 server.go:146 main.go:302"


def test_the_wrong_plugin_folder_is_empty(wrong_folder):
    assert wrong_folder.kubectl(f"exec {PLUGIN} -- ls {SOCKETS}") == ""
    assert wrong_folder.kubectl(f"exec {PLUGIN} -- ls -l {SOCKETS}/") == "total 0"
    with pytest.raises(KubectlError, match="No such file"):
        wrong_folder.kubectl(f"exec {PLUGIN} -- ls {SOCKETS}/kubelet.sock")


def test_a_folder_above_the_kubelets_is_not_listed_as_empty(wrong_folder):
    volume = "{name: device-plugins, hostPath: {path: /var/lib/kubelet}}"
    wrong_folder.kubectl(f"patch {PLUGIN} -p 'spec: {{template: {{spec: {{volumes: [{volume}]}}}}}}'")
    with pytest.raises(KubectlError, match="can't run"):
        wrong_folder.kubectl(f"exec {PLUGIN} -- ls {SOCKETS}")


@pytest.mark.parametrize("command", ["nvidia-smi", "nvidia-smi -L", "sh -c 'nvidia-smi -q'"])
def test_a_cluster_without_nvidia_smi_names_a_command_that_shows_the_gpus(command):
    with load_lesson("04").explore("rejected-pod") as cluster:
        with pytest.raises(KubectlError) as refusal:
            cluster.kubectl(f"exec inference -- {command}")
        suggested = str(refusal.value).rpartition("kubectl ")[2]
        assert cluster.kubectl(suggested) == ",".join(cluster.devices_of("inference"))


def test_tonights_node_has_a_memory_timeline():
    with load_lesson("12").explore("next-night") as cluster:
        assert cluster.memory_timeline().canvas.layout_problems() == []


def test_a_plugin_that_broke_last_night_has_no_capacity():
    with load_lesson("16").explore("repartitioned-node") as cluster:
        assert cluster.node().capacity["nvidia.com/gpu"].value() == 0


def test_the_plugins_pod_sees_every_mig_instance_and_a_workload_only_its_own():
    with load_lesson("16").explore("repartitioned-node") as cluster:
        cluster.kubectl(f"set env {PLUGIN} MIG_STRATEGY=mixed")
        cluster.advance(20)
        assert cluster.kubectl(f"exec {PLUGIN} -- nvidia-smi -L").count("UUID: MIG-") == 2 * 4
        assert cluster.kubectl("exec deploy/notebook -- nvidia-smi -L").count("UUID: MIG-") == 1


@pytest.mark.parametrize("wait", ["rollout status deployment notebook", 15, 700])
def test_waiting_for_the_plugins_next_start_solves_the_repartitioned_node(wait):
    lab = load_lesson("16")
    with lab.explore("repartitioned-node") as cluster:
        config = json.dumps({"data": {"config.yaml": "{version: v1, flags: {migStrategy: mixed}}"}})
        cluster.kubectl(f"-n kube-system patch configmap nvidia-device-plugin -p '{config}'")
        path = "/spec/template/spec/containers/0/resources"
        patch = [{"op": "replace", "path": path, "value": {"limits": {"nvidia.com/mig-3g.40gb": 1}}}]
        cluster.kubectl(f"patch deployment chatbot --type=json -p '{json.dumps(patch)}'")
        if isinstance(wait, str):
            cluster.kubectl(wait)
        else:
            cluster.advance(wait)
        assert lab.check(cluster).passed
