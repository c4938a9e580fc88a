"""`set env`, `set resources`, `annotate`, `create namespace` and a kubelet's configz."""

import json

import pytest

from kubedev import Cluster
from kubedev.kubectl import KubectlError
from kubedev.kubelet.config import KubeletConfig
from kubedev.kubelet.config_file import load_kubelet_configuration
from tests.support.kubectl_scenario import GPU, pod, statuses, workload

CONFIGZ = "get --raw /api/v1/nodes/gpu-node-1/proxy/configz"


@pytest.fixture
def web():
    with Cluster(nodes=1, gpus=2, controllers=True, transport="memory") as cluster:
        cluster.apply("nvidia-device-plugin")
        cluster.kubectl("apply -f -", workload("Deployment", "web"))
        yield cluster


def test_set_env_rolls_out_pods_with_the_new_variables(web):
    web.kubectl("set env deploy/web MODE=fast OTHER=a=b")
    web.kubectl("set env deploy/web MODE-")
    web.kubectl("rollout status deploy/web")
    variables = web.kubectl("exec deploy/web -- env").splitlines()
    assert "OTHER=a=b" in variables
    assert "MODE=fast" not in variables


def test_set_resources_gives_the_new_pods_their_gpus(web):
    web.kubectl(f"set resources deploy web --limits {GPU}=2")
    web.kubectl("rollout status deploy/web")
    assert web.kubectl("exec deploy/web -- nvidia-smi -L").count("UUID") == 2


@pytest.mark.parametrize(
    "command",
    [
        "set env deploy/web",
        "set env deploy/web =1",
        "set env deploy/web -e A",
        "set env deploy/web A=1 -c nope",
        "set env deploy/web pod/bare A=1",
        "set env node/gpu-node-1 A=1",
        f"set resources deploy/web --limits {GPU}=0.5",
        f"set resources deploy/web --requests {GPU}=1",
        "set resources deploy/web --limits memory=1GB",
        "annotate deploy/web a/b/c=1",
        "annotate deploy/web a=1 a-",
        "create namespace",
        "create namespace default",
    ],
)
def test_a_rejected_command_changes_nothing(web, command):
    web.kubectl("apply -f -", pod("bare"))
    position = web.position
    with pytest.raises(KubectlError):
        web.kubectl(command)
    assert web.position == position


@pytest.mark.parametrize("target", ["deploy/web", "pod/bare", "node/gpu-node-1", "namespace/default"])
def test_annotations_are_added_and_removed(web, target):
    web.kubectl("apply -f -", pod("bare"))
    read = f"get {target} -o jsonpath={{.metadata.annotations.owner}}"
    web.kubectl(f"annotate {target} 'owner=the ML team'")
    assert web.kubectl(read) == "the ML team"
    with pytest.raises(KubectlError, match="--overwrite is false"):
        web.kubectl(f"annotate {target} owner=nobody")
    web.kubectl(f"annotate {target} owner-")
    assert web.kubectl(read) == ""
    assert set(statuses(web).values()) == {"Running"}


def test_pods_can_be_created_in_a_namespace_from_create_namespace(cluster):
    assert cluster.kubectl("create namespace gpu-resources") == "namespace/gpu-resources created"
    assert cluster.kubectl("apply -n gpu-resources -f -", pod("web")) == "pod/web created"


def test_configz_shows_the_defaults_of_a_real_kubelet(cluster):
    settings = json.loads(cluster.kubectl(CONFIGZ))["kubeletconfig"]
    assert (settings["topologyManagerPolicy"], settings["topologyManagerScope"]) == ("none", "container")
    assert (settings["cpuManagerPolicy"], settings["memoryManagerPolicy"]) == ("none", "None")
    assert settings["evictionHard"]["memory.available"] == "100Mi"


def test_configz_can_be_loaded_as_the_same_configuration():
    config = KubeletConfig(
        topology_manager_policy="single-numa-node",
        cpu_manager_policy="static",
        reserved_system_cpus=frozenset({0, 1}),
        eviction_hard=(("memory.available", "1Gi"),),
    )
    with Cluster(nodes=1, config=config, transport="memory") as cluster:
        settings = json.loads(cluster.kubectl(CONFIGZ))["kubeletconfig"]
    header = {"apiVersion": "kubelet.config.k8s.io/v1beta1", "kind": "KubeletConfiguration"}
    assert load_kubelet_configuration(json.dumps(header | settings)).config == config


def test_a_cluster_takes_an_answer_from_configz_as_its_config():
    config = KubeletConfig(topology_manager_policy="restricted", eviction_hard=(("memory.available", "1Gi"),))
    with Cluster(config=config, transport="memory") as cluster:
        answer = cluster.kubectl(CONFIGZ)
    with Cluster(config=answer, transport="memory") as copy:
        assert copy.state.kubelets["gpu-node-1"].config == config


@pytest.mark.parametrize(
    ("settings", "field"), [({"cpuManagerPolicy": "dynamic"}, "cpuManagerPolicy"), ([], "kubeletconfig")]
)
def test_a_bad_answer_from_configz_is_rejected(settings, field):
    with pytest.raises(ValueError, match=field):
        Cluster(config=json.dumps({"kubeletconfig": settings}), transport="memory")


def test_configz_needs_a_kubelet_that_can_be_reached(cluster):
    assert "NotFound" in cluster.kubectl(CONFIGZ.replace("gpu-node-1", "nowhere"), check=False)
    assert "configz" in cluster.kubectl("get --raw /healthz", check=False)
    cluster.silence_kubelet("gpu-node-1")
    assert "ServiceUnavailable" in cluster.kubectl(CONFIGZ, check=False)
