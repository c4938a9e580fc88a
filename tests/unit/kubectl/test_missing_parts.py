"""Warnings and hints for manifests that need something that the cluster doesn't have."""

import json
import re

import pytest

from kubedev import Cluster
from kubedev.api.manifests import ManifestError
from kubedev.api.parsing.kinds import VERSIONS, served_version
from kubedev.kubelet.config import KubeletConfig

WORKLOADS = (
    "Deployment",
    "ReplicaSet",
    "StatefulSet",
    "DaemonSet",
    "Job",
    "CronJob",
    "ReplicationController",
)
CONTAINER = {"name": "main", "image": "app:1"}
V1 = "resource.k8s.io/v1"


def document(kind, name, spec, version=""):
    return {"apiVersion": version or VERSIONS[kind], "kind": kind, "metadata": {"name": name}, "spec": spec}


def with_pods(kind, name, **fields):
    labels, spec = {"app": "web"}, {"containers": [CONTAINER], **fields}
    if kind in ("Job", "CronJob"):
        job = {"template": {"spec": {**spec, "restartPolicy": "Never"}}}
        spec = job if kind == "Job" else {"schedule": "@daily", "jobTemplate": {"spec": job}}
    elif kind != "Pod":
        selector = labels if kind == "ReplicationController" else {"matchLabels": labels}
        spec = {"selector": selector, "template": {"metadata": {"labels": labels}, "spec": spec}}
    return document(kind, name, spec)


def with_kubectl(cluster, manifest):
    return str(cluster.kubectl("apply -f -", stdin=json.dumps(manifest), check=False))


def with_python(cluster, manifest):
    try:
        return repr(cluster.apply(json.dumps(manifest)))
    except ManifestError as error:
        return str(error)


both_ways = pytest.mark.parametrize("apply", [with_kubectl, with_python])


@both_ways
@pytest.mark.parametrize("controllers", [False, True])
def test_every_workload_gets_the_warnings_of_a_bare_pod_once(apply, controllers):
    fields = {"schedulerName": "volcano", "runtimeClassName": "kata", "serviceAccountName": "robot"}
    fields["containers"] = [
        {**CONTAINER, "resources": {"limits": {"deviceclass.resource.kubernetes.io/fpga": 1}}}
    ]
    with Cluster(transport="memory", controllers=controllers) as cluster:
        for kind in ("Pod", *WORKLOADS):
            said = apply(cluster, with_pods(kind, kind.lower(), **fields))
            assert [said.count(word) for word in ("volcano", "kata", "robot", "fpga")] == [1] * 4, said
            assert all("kubedev" in line for line in said.splitlines() if line.startswith("Warning")), said


def test_a_change_is_warned_about_but_not_again_after_the_next_one():
    with Cluster(transport="memory", controllers=True) as cluster:
        assert "Warning" not in with_kubectl(cluster, with_pods("Deployment", "web"))
        assert "volcano" in with_kubectl(cluster, with_pods("Deployment", "web", schedulerName="volcano"))
        assert "Warning" not in str(cluster.kubectl("set image deploy/web main=app:2"))
        assert "urgent" in with_kubectl(cluster, with_pods("Job", "train", priorityClassName="urgent"))


@both_ways
def test_every_kind_without_a_name_is_asked_for_one(apply):
    with Cluster(transport="memory", version="1.34", controllers=True) as cluster:
        for kind in VERSIONS:
            empty = {"apiVersion": served_version(kind, cluster.state.gates), "kind": kind}
            said = apply(cluster, with_pods(kind, "") if kind in WORKLOADS else empty)
            assert "metadata.name: Required value" in said
            assert "-0" not in said


@both_ways
@pytest.mark.parametrize("gate", [False, True])
@pytest.mark.parametrize("version", [V1, f"{V1}beta2", f"{V1}alpha3", "resource/v1", "v1"])
def test_following_an_api_version_hint_works(apply, gate, version):
    config = KubeletConfig(switches=frozenset({"DynamicResourceAllocation"} if gate else ()))
    with Cluster(transport="memory", config=config) as cluster:
        said = apply(cluster, document("DeviceClass", "gpu", {}, version))
    if apply is with_python and version == "resource/v1":  # It could be a custom resource.
        assert "skipped" in said
        return
    newer, edit = re.search(r'version="(.*?)"', said), re.search(r"rite apiVersion: ([\w./]+)", said)
    options = {"version": newer[1]} if newer else {"config": config}
    with Cluster(transport="memory", **options) as cluster:
        apply(cluster, document("DeviceClass", "gpu", {}, edit[1] if edit else version))
        assert "gpu" in cluster.state.store.device_classes


@pytest.fixture
def with_driver():
    with Cluster(transport="memory", version="1.34") as cluster:
        cluster.start_plugin("acme.io/gpu", devices=2)
        cluster.start_driver(attributes={"model": "big"}, capacity={"memory": "8Gi"})
        cluster.apply(json.dumps(document("DeviceClass", "gpu", {}, V1)))
        yield cluster


def selecting(kind, expression, device_class="gpu"):
    spec = {"selectors": [{"cel": {"expression": expression}}]}
    if kind != "DeviceClass":
        choice = {"name": "any", "deviceClassName": device_class, **spec}
        spec = {"devices": {"requests": [{"name": "gpu", "firstAvailable": [choice]}]}}
    return document(kind, "mine", {"spec": spec} if kind == "ResourceClaimTemplate" else spec, V1)


@both_ways
@pytest.mark.parametrize(
    ("expression", "missing"),
    [
        ("device.attributes['gpu.acme.io'].model == 'small' && device.driver == 'gpu.acme.io'", ""),
        ("device.capacity['gpu.acme.io']['memory'].isGreaterThan(quantity('1Gi'))", ""),
        ("device.attributes['gpu.acme.io'].productName == 'A'", "productName"),
        ("device.attributes['gpu.nvidia.com']['model'] == 'A'", "gpu.nvidia.com/model"),
        ("device.attributes['gpu.acme.io'].memory == 1", "memory"),
        ("cel.bind(gpu, device.attributes['gpu.acme.io'], gpu.brand == 'A')", "brand"),
        ("'gpu.amd.com' == device.driver", "gpu.amd.com"),
    ],
)
def test_a_selector_is_warned_about_if_no_device_has_what_it_names(with_driver, apply, expression, missing):
    for kind in ("ResourceClaim", "ResourceClaimTemplate", "DeviceClass"):
        notes = apply(with_driver, selecting(kind, expression)).splitlines()[1:]
        assert [missing in note for note in notes] == ([True] if missing else [])


def test_a_missing_class_and_a_missing_attribute_to_match_are_named(with_driver):
    claim = selecting("ResourceClaim", "true", "gpu.nvidia.com")
    claim["spec"]["devices"]["constraints"] = [{"matchAttribute": "resource.kubernetes.io/pcieRoot"}]
    said = with_kubectl(with_driver, claim)
    assert "gpu.nvidia.com" in said
    assert "pcieRoot" in said


@pytest.mark.parametrize(("attributes", "warns"), [({}, True), ({"model": "big"}, False)])
def test_a_made_up_driver_with_its_own_attributes_leaves_nothing_out(with_driver, attributes, warns):
    with_driver.start_plugin("example.com/nic", devices=1)
    with_driver.start_driver("example.com/nic", attributes=attributes)
    claim = selecting("ResourceClaim", "device.attributes['nic.example.com'].speed == 1")
    assert ("speed" in with_kubectl(with_driver, claim)) == warns
