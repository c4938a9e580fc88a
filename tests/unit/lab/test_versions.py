"""Tests for the differences between Kubernetes versions in a `Cluster`. Messages are those of the real schedulers."""

import json

import pytest

from kubedev import Cluster
from kubedev.api.podresources import GetPodResourcesRequest, ListPodResourcesRequest
from kubedev.kubelet.config import KubeletConfig
from kubedev.kubelet.config_file import KubeletConfigurationError, load_kubelet_configuration
from kubedev.kubelet.pod_resources import handle_request
from kubedev.wire.rpc.podresources_codec import method_of
from tests.support.builders import pod_document

KUBELET = "apiVersion: kubelet.config.k8s.io/v1beta1\nkind: KubeletConfiguration\n"
STATIC = KUBELET + "cpuManagerPolicy: static\nreservedSystemCPUs: '0'\n"
TWO_CPUS = {"limits": {"cpu": "2", "memory": "1Gi"}}
SIDECAR = {
    "name": "proxy",
    "image": "x",
    "restartPolicy": "Always",
    "ports": [{"containerPort": 80, "hostPort": 80}],
}


@pytest.fixture
def start():
    clusters = []

    def start(version, **arguments):
        clusters.append(Cluster(transport="memory", version=version, **arguments))
        return clusters[-1]

    yield start
    for cluster in clusters:
        cluster.close()


def pod(name, container_resources=None, **spec):
    return json.dumps(pod_document(name, container={"resources": container_resources or {}}, **spec))


def cpus(count):
    return {"requests": {"cpu": str(count)}}


def failure(cluster, name):
    return next(one.message for one in cluster.pod(name).conditions if one.type == "PodScheduled")


def kubelet(cluster):
    return cluster.state.kubelets["gpu-node-1"]


def cgroup_files(cluster, kind, name):
    return next(one.files for one in cluster.cgroups().walk() if (one.kind, one.name) == (kind, name))


def test_kubectl_shows_the_version(start):
    cluster = start("v1.33.1")
    assert (cluster.version, start(None).version) == ("1.33", "1.32")
    assert "Server Version: v1.33.4" in cluster.kubectl("version")
    assert json.loads(cluster.kubectl("version -o json"))["serverVersion"]["minor"] == "33"
    assert "v1.33.4" in cluster.kubectl("get nodes")


def test_a_bad_or_contradictory_version_is_rejected(start):
    with pytest.raises(ValueError, match=r"1\.31"):
        start("1.31")
    with pytest.raises(ValueError, match=r"1\.33.*1\.34"):
        start("1.33", config=KubeletConfig(version="1.34"))
    assert start(None, config=KubeletConfig(version="1.34")).version == "1.34"


def test_the_version_survives_suspending_forking_exporting_and_new_configurations(start, tmp_path):
    cluster = start("1.34")
    before = cluster.position
    cluster.suspend()
    cluster.apply(pod("first", resources=cpus(1), initContainers=[SIDECAR]))
    cluster.export(tmp_path / "run.json")
    cluster.seek(before)
    other = start("1.32")
    other.load(tmp_path / "run.json")
    for each in (cluster, other):
        each.apply(KUBELET)
        each.apply("apiVersion: kubescheduler.config.k8s.io/v1\nkind: KubeSchedulerConfiguration\n")
        each.apply(pod("huge", resources=cpus(99)))
        assert (each.version, kubelet(each).config.version) == ("1.34", "1.34")
        assert "1 Preemption is not helpful" in failure(each, "huge")


@pytest.mark.parametrize(("version", "phase"), [("1.33", "Running"), ("1.34", "Pending")])
def test_pod_level_requests_and_sidecar_ports_count_from_1_34(start, version, phase):
    cluster = start(version)
    cluster.apply(pod("holder", resources=cpus(10), initContainers=[SIDECAR]))
    cluster.apply(pod("big", cpus(10)))
    cluster.apply(pod("same-port", initContainers=[SIDECAR]))
    assert (cluster.pod("big").phase, cluster.pod("same-port").phase) == (phase, phase)


def test_pod_level_requests_count_in_preemption_and_kubelet_admission(start):
    cluster = start("1.34")
    cluster.apply(pod("holder", resources=cpus(10)))
    cluster.apply(pod("pinned", resources=cpus(10), nodeName="gpu-node-1"))
    assert cluster.pod("pinned").reason == "OutOfcpu"
    cluster.apply(pod("urgent", resources=cpus(10), priorityClassName="system-cluster-critical"))
    assert cluster.pod("urgent").phase == "Running"
    assert "holder" not in cluster.kubectl("get pods")


def test_a_pod_with_newer_fields_can_be_applied_twice(start):
    cluster = start("1.34")
    spread = {"maxSkew": 1, "topologyKey": "zone", "whenUnsatisfiable": "ScheduleAnyway", "labelSelector": {}}
    manifest = json.loads(pod("web", resources=TWO_CPUS, initContainers=[SIDECAR]))
    manifest["metadata"]["labels"] = {"app": "web"}
    manifest["spec"]["topologySpreadConstraints"] = [spread | {"matchLabelKeys": ["app"]}]
    for _ in range(2):
        cluster.apply(json.dumps(manifest))
    assert "pod/web" in cluster.kubectl("apply -f -", json.dumps(manifest))
    assert cluster.kubectl("get pod web -o jsonpath={.spec.resources.requests.cpu}") == "2"
    assert "Resources:\n  Limits:" in cluster.kubectl("describe pod web")
    assert cluster.kubectl("describe node gpu-node-1").count("2 (12%)") == 4


def test_invalid_pod_level_resources_are_rejected(start):
    with pytest.raises(ValueError, match="aggregate container requests of 2"):
        start("1.34").apply(pod("web", cpus(2), resources=cpus(1)))


@pytest.mark.parametrize(
    ("version", "too_large", "taint"),
    [
        ("1.33", "No preemption victims found for incoming pod", "taint {dedicated: batch}. preemption"),
        (
            "1.34",
            "Preemption is not helpful for scheduling",
            "taint(s). no new claims to deallocate, preemption",
        ),
    ],
)
def test_messages_follow_the_version(start, version, too_large, taint):
    cluster = start(version)
    cluster.apply(pod("huge", cpus(99)))
    assert failure(cluster, "huge").endswith(f"1 {too_large}.")
    cluster.taint("dedicated=batch:NoSchedule")
    cluster.apply(pod("web"))
    assert f"1 node(s) had untolerated {taint}" in failure(cluster, "web")


def volume(zone_rule, mode):
    storage = {"storage": "1Gi"}
    shared = {"accessModes": [mode], "storageClassName": ""}
    term = {"matchExpressions": [{"key": "zone", "operator": zone_rule}]}
    disk = {"capacity": storage, "csi": {"driver": "example.com", "volumeHandle": "a"}, **shared}
    disk["nodeAffinity"] = {"required": {"nodeSelectorTerms": [term]}}
    claim = {"resources": {"requests": storage}, "volumeName": "disk", **shared}
    objects = (("PersistentVolume", "disk", disk), ("PersistentVolumeClaim", "data", claim))
    items = [{"apiVersion": "v1", "kind": k, "metadata": {"name": n}, "spec": spec} for k, n, spec in objects]
    return json.dumps({"apiVersion": "v1", "kind": "List", "items": items})


@pytest.mark.parametrize(
    ("version", "zone_rule", "reason"),
    [
        ("1.32", "Exists", "node(s) had volume node affinity conflict"),
        ("1.33", "Exists", "node(s) didn't match PersistentVolume's node affinity"),
        ("1.33", "DoesNotExist", "node has pod using PersistentVolumeClaim with the same name"),
        ("1.34", "DoesNotExist", "node(s) unavailable due to PersistentVolumeClaim with ReadWriteOncePod"),
    ],
)
def test_volume_messages_follow_the_version(start, version, zone_rule, reason):
    cluster = start(version)
    cluster.apply(volume(zone_rule, "ReadWriteOncePod"))
    for name in ("first", "second"):
        cluster.apply(pod(name, volumes=[{"name": "data", "persistentVolumeClaim": {"claimName": "data"}}]))
    assert reason in failure(cluster, "second")


@pytest.mark.parametrize(("version", "node"), [("1.32", "gpu-node-2"), ("1.33", "gpu-node-1")])
def test_balance_stops_counting_for_best_effort_pods(start, version, node):
    # The first node has more free in total, but the second one is evenly used.
    cluster = start(version, nodes=2)
    cluster.apply(pod("uneven", {"requests": {"cpu": "8", "memory": "0"}}, nodeName="gpu-node-1"))
    cluster.apply(pod("even", {"requests": {"cpu": "6", "memory": "24Gi"}}, nodeName="gpu-node-2"))
    cluster.apply(pod("idle"))
    assert cluster.pod("idle").node_name == node


@pytest.mark.parametrize(("version", "waits"), [("1.32", True), ("1.33", False)])
def test_an_idle_scheduler_skips_the_backoff(start, version, waits):
    cluster = start(version)
    cluster.cordon()
    cluster.apply(pod("web"))
    cluster.uncordon()
    assert (cluster.pod("web").phase, cluster.state.now > 0) == ("Running", waits)


@pytest.mark.parametrize(
    ("version", "gates", "quota"),
    [
        ("1.32", "", "200000"),
        ("1.33", "", "max"),
        ("1.33", "DisableCPUQuotaWithExclusiveCPUs: false", "200000"),
    ],
)
def test_exclusive_cpus_have_no_quota(start, version, gates, quota):
    cluster = start(version, config=STATIC + f"featureGates: {{{gates}}}")
    cluster.apply(pod("pinned", TWO_CPUS))
    assert cluster.notes == ()
    for kind, name in (("pod", "pinned"), ("container", "main")):
        assert cgroup_files(cluster, kind, name)["cpu.max"] == f"{quota} 100000"


def test_a_pod_level_pod_shares_cpus_and_memory_and_its_containers_inherit_its_limits(start):
    memory = "memoryManagerPolicy: Static\nreservedMemory: [{numaNode: 0, limits: {memory: 100Mi}}]\n"
    cluster = start("1.34", config=STATIC + memory)
    cluster.apply(pod("shared", cpus(2), resources=TWO_CPUS))
    uid = cluster.pod("shared").uid
    assert cluster.kubectl("get pod shared -o jsonpath={.status.qosClass}") == "Guaranteed"
    assert not kubelet(cluster).cpus.assigned(uid, "main")
    assert not kubelet(cluster).memory.blocks(uid, "main")
    for kind, name in (("pod", "shared"), ("container", "main")):
        files = cgroup_files(cluster, kind, name)
        assert (files["cpu.max"], files["memory.max"]) == ("200000 100000", str(2**30))


@pytest.mark.parametrize(
    ("option", "alpha_in", "beta_in"),
    [
        ("distribute-cpus-across-numa", "1.32", "1.33"),
        ("strict-cpu-reservation", "1.32", "1.33"),
        ("prefer-align-cpus-by-uncorecache", "1.33", "1.34"),
    ],
)
def test_cpu_options_need_no_gate_once_they_are_beta(start, option, alpha_in, beta_in):
    config = STATIC + f"cpuManagerPolicyOptions: {{{option}: 'true'}}"
    with pytest.raises(KubeletConfigurationError, match="Alpha-level"):
        start(alpha_in, config=config)
    assert getattr(kubelet(start(beta_in, config=config)).cpus.policy.options, option.replace("-", "_"))


@pytest.mark.parametrize(("version", "merged"), [("1.32", False), ("1.33", True)])
def test_default_eviction_thresholds_can_be_merged(start, version, merged):
    config = KUBELET + "mergeDefaultEvictionSettings: true\nevictionHard: {memory.available: 1Gi}"
    cluster = start(version, config=config)
    thresholds = dict(kubelet(cluster).config.eviction_hard)
    assert (thresholds["memory.available"], "nodefs.available" in thresholds) == ("1Gi", merged)
    assert bool(cluster.notes) != merged


@pytest.mark.parametrize(("version", "listed"), [("1.33", ["web", "rejected"]), ("1.34", ["web"])])
def test_pod_resources_lists_only_active_pods(start, version, listed):
    cluster = start(version)
    cluster.apply(pod("web"))
    cluster.apply(pod("rejected", cpus(99), nodeName="gpu-node-1"))
    _, response = handle_request(kubelet(cluster), ListPodResourcesRequest())
    assert [one.name for one in response.pod_resources] == listed


def test_pod_resources_reports_claimed_devices_over_the_wire(start):
    cluster = start("1.34")
    cluster.start_plugin("example.com/gpu", devices=2)
    cluster.start_driver()
    cluster.apply("""
apiVersion: resource.k8s.io/v1
kind: DeviceClass
metadata: {name: any}
spec: {}
---
apiVersion: resource.k8s.io/v1
kind: ResourceClaim
metadata: {name: one-gpu}
spec: {devices: {requests: [{name: gpu, exactly: {deviceClassName: any}}]}}
""")
    claims = [{"name": "gpu", "resourceClaimName": "one-gpu"}]
    cluster.apply(pod("trainer", {"claims": [{"name": "gpu"}]}, resourceClaims=claims))
    request = GetPodResourcesRequest("trainer", "default")
    method = method_of(request)
    response = method.decode_response(method.encode_response(handle_request(kubelet(cluster), request)[1]))
    (claim,) = response.pod_resources.containers[0].dynamic_resources
    (device,) = claim.claim_resources
    assert (claim.claim_name, device.driver_name, device.device_name) == ("one-gpu", "gpu.example.com", "d0")
    assert device.cdi_devices == ("k8s.gpu.example.com/gpu=d0",)


@pytest.mark.parametrize(
    ("version", "value", "is_named"),
    [("1.34", "true", True), ("1.34", "1", True), ("1.34", "false", False), ("1.33", "true", False)],
)
def test_the_gap_in_aligning_cpus_by_cache_is_named_in_1_34(version, value, is_named):
    """https://github.com/kubernetes/kubernetes/pull/131850"""
    option = "prefer-align-cpus-by-uncorecache"
    text = f"{STATIC}cpuManagerPolicyOptions: {{{option}: '{value}'}}\n"
    text += "featureGates: {CPUManagerPolicyAlphaOptions: true}"
    for config in (text, load_kubelet_configuration(text).config, None):
        with Cluster(version=version, config=config, transport="memory") as cluster:
            if config is None:
                cluster.apply(text)
            assert any(option in note for note in cluster.notes) == is_named
