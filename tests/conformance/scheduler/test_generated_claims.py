"""`kubedev why` on a dump from the documented kubectl command, with claims that real controllers generated."""

import shlex

import pytest

from kubedev.tools.dump.kinds import DRA_RESOURCES, DUMP_COMMAND
from tests.conformance.scheduler.comparison import run_why
from tests.conformance.scheduler.manifests import manifest
from tests.conformance.scheduler.real_scheduler import API_SERVER_FLAGS
from tests.support.control_plane import running_control_plane

pytestmark = pytest.mark.slow

API, DRIVER = "resource.k8s.io/v1", "gpu.example.com"


def cluster_objects(release):
    resources = {"cpu": "8", "memory": "32Gi", "pods": "110"}
    status = {"capacity": resources, "allocatable": resources, "nodeInfo": {"kubeletVersion": release}}
    yield manifest("v1", "Node", "cpu-node", status=status)
    yield manifest("v1", "Node", "gpu-node", status=status)
    yield manifest(API, "DeviceClass", "gpu", spec={})
    pool = {"name": "gpu-node", "generation": 1, "resourceSliceCount": 1}
    spec = {"driver": DRIVER, "nodeName": "gpu-node", "pool": pool, "devices": [{"name": "gpu-0"}]}
    yield manifest(API, "ResourceSlice", "gpu-node", spec=spec)
    containers = [{"name": "main", "image": "app"}]
    for name, count in (("notebook", 1), ("trainer", 2)):
        request = {"name": "gpu", "exactly": {"deviceClassName": "gpu", "count": count}}
        template = {"spec": {"devices": {"requests": [request]}}}
        yield manifest(API, "ResourceClaimTemplate", name, "default", spec=template)
        claims = [{"name": "gpu", "resourceClaimTemplateName": name}]
        yield manifest(
            "v1", "Pod", name, "default", spec={"containers": containers, "resourceClaims": claims}
        )
    claim = {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Gi"}}}
    volumes = [{"name": "scratch", "ephemeral": {"volumeClaimTemplate": {"spec": claim}}}]
    yield manifest("v1", "Pod", "cache", "default", spec={"containers": containers, "volumes": volumes})


def test_pods_with_generated_claims_get_the_real_answer(tmp_path):
    with running_control_plane("1.34", tmp_path, *API_SERVER_FLAGS) as real:
        real.add_service_account("default")
        for obj in cluster_objects(real.version):
            real.create(obj)
        real.start_controller_manager("resourceclaim-controller", "ephemeral-volume-controller")

        def pods_with(field):
            return [pod for pod in real.list("v1", "Pod") if pod["status"].get(field)]

        real.wait_for(lambda: len(pods_with("resourceClaimStatuses")) == 2, "the resource claims")
        real.wait_for(lambda: real.list("v1", "PersistentVolumeClaim"), "the volume's claim")
        _, verb, kinds, *options = shlex.split(DUMP_COMMAND.partition(">")[0])
        succeeded, dump = real.kubectl([verb, f"{kinds},{DRA_RESOURCES}", *options])
        assert succeeded, dump
        (tmp_path / "dump.json").write_text(dump, "utf-8")
        real.start_scheduler()
        real.wait_for(lambda: len(pods_with("conditions")) == 3, "the scheduler to try every pod")
        pods = pods_with("conditions")

    assert [pod["spec"].get("nodeName") for pod in pods] == [None, "gpu-node", None]
    for pod in pods:
        report, _ = run_why(tmp_path / "dump.json", pod["metadata"]["name"])
        (answer,), (condition,) = report["pods"], pod["status"]["conditions"]
        assert answer["node"] == pod["spec"].get("nodeName", "")
        assert answer["message"] == condition.get("message", "")
