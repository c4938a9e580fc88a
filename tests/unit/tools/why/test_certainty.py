"""When `why` and `place` admit that they can't be sure, and which version's rules they use."""

import json

import pytest

from kubedev import cluster_from
from kubedev.__main__ import main
from tests.support.versions import FUTURE, NEWEST
from tests.support.why_world import dump, node, pod
from tests.unit.tools.why.reports import fix, kinds

UNSURE = "can't be sure"
DRIVER = "disk.example.com"
MOUNTS = {"volumes": [{"name": "data", "persistentVolumeClaim": {"claimName": "data"}}]}


@pytest.fixture
def why(tmp_path):
    return lambda *objects, **options: cluster_from(dump(tmp_path, *objects), **options).why("web")


def make(kind, name, api="storage.k8s.io/v1", **fields):
    return {"apiVersion": api, "kind": kind, "metadata": {"name": name}, **fields}


def recorded(message):
    return {
        "conditions": [
            {"type": "PodScheduled", "status": "False", "reason": "Unschedulable", "message": message}
        ]
    }


def running(version, name="worker", **fields):
    found = node(name, **fields)
    found["status"]["nodeInfo"]["kubeletVersion"] = version
    return found


def manifest(folder, name="pod.json", **spec):
    containers = [{"name": "main", "image": "app"}]
    (folder / name).write_text(
        json.dumps(make("Pod", "new", "v1", spec={"containers": containers, **spec})), "utf-8"
    )
    return str(folder / name)


@pytest.mark.parametrize(("cpu", "status"), [("1", 0), ("9", 1)])
def test_an_ordinary_pod_is_certain(tmp_path, capsys, cpu, status):
    assert main(["why", "--strict", dump(tmp_path, node("worker"), pod("web", cpu=cpu)), "web"]) == status
    assert capsys.readouterr().out.startswith("default/web")


@pytest.mark.parametrize("command", ["why", "place"])
def test_another_scheduler_is_named_on_the_first_line_and_fails_strict(tmp_path, capsys, command):
    arguments = [command, dump(tmp_path, node("worker")), "-f", manifest(tmp_path, schedulerName="batch")]
    assert main(arguments) == 0
    first = capsys.readouterr().out.splitlines()[0]
    assert UNSURE in first
    assert "batch" in first
    assert main([*arguments, "--strict", "--json"]) == 2
    report = json.loads(capsys.readouterr().out)
    assert report["certain"] is False
    assert report["uncertain"][0] in first


def test_a_pod_that_already_has_a_node_is_certain_whoever_scheduled_it(why):
    assert why(node("worker"), pod("web", on="worker", spec={"schedulerName": "batch"}))["certain"]


def test_python_shows_the_same_warning_and_forgets_it_afterward(tmp_path):
    cluster = cluster_from(dump(tmp_path, node("worker"), pod("web")))
    placement = cluster.place(manifest(tmp_path, priorityClassName="unknown-class"))
    assert not placement.certain
    assert UNSURE in repr(placement).splitlines()[0]
    assert cluster.why("web")["certain"]


def test_a_contradiction_comes_before_any_other_reason(why):
    message = "0/1 nodes are available: 1 node(s) were too hot."
    report = why(node("worker"), pod("web", spec={"schedulerName": "batch"}, status=recorded(message)))
    assert len(report["uncertain"]) == 2
    assert message in repr(report).splitlines()[0]


@pytest.mark.parametrize(("reason", "differs"), [("Insufficient cpu", False), ("Insufficient memory", True)])
def test_a_different_recorded_reason_is_mentioned_but_a_different_count_is_not(why, reason, differs):
    report = why(
        node("worker"), pod("web", cpu="9", status=recorded(f"0/7 nodes are available: 7 {reason}."))
    )
    assert report["certain"]
    assert ("different" in repr(report).splitlines()[0]) == differs


def test_a_missing_kind_is_harmless_if_the_real_scheduler_agrees(why):
    assert "pvc" in why(node("worker"), pod("web", spec=MOUNTS))["uncertain"][0]
    message = '0/3 nodes are available: persistentvolumeclaim "data" not found. not found'
    assert why(node("worker"), pod("web", spec=MOUNTS, status=recorded(message)))["certain"]


def claim(**spec):
    spec = {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Gi"}}, **spec}
    return make("PersistentVolumeClaim", "data", "v1", spec=spec)


def csi_node(limit):
    return make("CSINode", "worker", spec={"drivers": [{"name": DRIVER, "allocatable": {"count": limit}}]})


def test_a_new_csi_volume_needs_its_driver(why):
    storage_class = make("StorageClass", "fast", provisioner=DRIVER, volumeBindingMode="WaitForFirstConsumer")
    objects = [
        node("worker"),
        pod("web", spec=MOUNTS),
        claim(storageClassName="fast"),
        storage_class,
        csi_node(8),
    ]
    assert "csidrivers,csistoragecapacities" in why(*objects)["uncertain"][0]
    assert why(*objects, make("CSIDriver", DRIVER, spec={"storageCapacity": False}))["certain"]
    report = why(*objects, make("CSIDriver", DRIVER, spec={"storageCapacity": True}))
    assert not report["pods"][0]["scheduled"]
    assert "csistoragecapacities" in report["uncertain"][0]


def test_attachments_matter_only_if_the_limit_is_within_reach(why):
    bound = claim(volumeName="first")
    bound["metadata"]["annotations"] = {"pv.kubernetes.io/bind-completed": "yes"}
    volumes = [
        make("PersistentVolume", name, "v1", spec={"csi": {"driver": DRIVER, "volumeHandle": name}})
        for name in ("first", "second")
    ]
    objects = [node("worker"), pod("web", spec=MOUNTS), bound, *volumes]
    assert "csinodes" in why(*objects)["uncertain"][0]
    assert "volumeattachments" in why(*objects, csi_node(1))["uncertain"][0]
    assert why(*objects, csi_node(2))["certain"]


@pytest.mark.parametrize(("selector", "certain"), [({}, True), ({"matchLabels": {"team": "a"}}, False)])
def test_namespaces_matter_only_if_their_labels_do(why, selector, certain):
    term = {"topologyKey": "zone", "labelSelector": {}, "namespaceSelector": selector}
    spec = {"affinity": {"podAntiAffinity": {"requiredDuringSchedulingIgnoredDuringExecution": [term]}}}
    assert why(node("worker"), pod("web", spec=spec))["certain"] == certain
    assert why(node("worker"), pod("web"), pod("loner", on="worker", spec=spec))["certain"] == certain


def test_a_dump_made_without_all_namespaces_is_noticed(why):
    worker, proxy = node("worker"), pod("kube-proxy-x", on="worker")
    worker["status"]["images"] = [{"names": ["registry.example.com/kube-proxy:v1.32.3"], "sizeBytes": 1}]
    proxy["metadata"]["namespace"] = "kube-system"
    assert "-A" in why(worker, pod("web"))["uncertain"][0]
    assert why(worker, pod("web"), proxy)["certain"]


def test_an_extender_takes_over_its_resources_and_only_affects_their_pods(why):
    managed = [{"name": "example.com/vram", "ignoredByScheduler": True}]
    extender = {"urlPrefix": "https://share.invalid", "filterVerb": "filter", "managedResources": managed}
    config = {
        "apiVersion": "kubescheduler.config.k8s.io/v1",
        "kind": "KubeSchedulerConfiguration",
        "extenders": [extender],
    }
    report = why(config, node("worker"), pod("web", **{"example.com/vram": "8"}))
    assert report["pods"][0]["node"] == "worker"
    assert "share.invalid" in report["uncertain"][0]
    assert why(config, node("worker"), pod("web"))["certain"]
    assert why(config, node("worker"), pod("web", cpu="9", **{"example.com/vram": "8"}))["certain"]


@pytest.mark.parametrize(
    ("kubelets", "expected", "has_note"),
    [
        (["v1.33.1-eks-113cf36"], "v1.33.", False),
        (["v1.32.2", "v1.32.2", "v1.34.1+k3s1"], "v1.34.", False),
        ([f"v{FUTURE}.0-gke.100"], f"v{NEWEST}.", True),
        (["v1.9.11"], "v1.32.", True),
        (["fake"], "v1.32.", False),
    ],
)
def test_the_newest_kubelet_selects_the_rules(why, kubelets, expected, has_note):
    report = why(*(running(version, f"worker-{i}") for i, version in enumerate(kubelets)), pod("web"))
    assert report["kubernetes"].startswith(expected)
    assert expected.strip("v.") in repr(report).splitlines()[-1]
    assert (bool(report["notes"]), report["certain"]) == (has_note, True)


@pytest.mark.parametrize(
    ("name", "expected"), [("kube-scheduler-cp", "v1.34."), ("gpu-scheduler-x", "v1.32.")]
)
def test_only_the_control_planes_own_image_beats_the_kubelets(why, name, expected):
    scheduler = pod(name, on="worker")
    scheduler["metadata"]["namespace"] = "kube-system"
    scheduler["spec"]["containers"][0]["image"] = "mirror.example.com:5000/kube-scheduler:v1.34.2@sha256:00"
    assert why(node("worker"), scheduler, pod("web"))["kubernetes"].startswith(expected)


@pytest.mark.parametrize(
    ("api", "expected"), [("v1beta1", "v1.32."), ("v1beta2", "v1.33."), ("v1", "v1.34.")]
)
def test_dra_objects_imply_a_minimum_version(why, api, expected):
    device_class = make("DeviceClass", "gpu", f"resource.k8s.io/{api}", spec={})
    report = why(node("worker"), device_class, pod("web", cpu="9"))
    assert report["kubernetes"].startswith(expected)


def test_dra_objects_turn_on_the_feature_gate_on_1_32(why):
    report = why(
        node("worker"), make("DeviceClass", "gpu", "resource.k8s.io/v1beta1", spec={}), pod("web", cpu="9")
    )
    assert "no new claims to deallocate" in report["pods"][0]["message"]


def test_an_unknown_version_option_is_rejected(tmp_path, capsys):
    with pytest.raises(SystemExit) as stop:
        main(["why", dump(tmp_path, node("worker")), "--kubernetes-version", "1.20"])
    assert stop.value.code == 2
    assert "1.34" in capsys.readouterr().err


@pytest.mark.parametrize("owner", ["web", "neighbor"])
def test_pod_level_requests_count_on_1_34_and_are_named_before(why, owner):
    shared = {owner: {"resources": {"requests": {"cpu": "4"}}}}
    pods = pod("web", spec=shared.get("web")), pod("neighbor", on="worker", spec=shared.get("neighbor"))
    new = why(running("v1.34.1"), *pods)
    assert (new["pods"][0]["scheduled"], new["certain"]) == (False, True)
    old = why(running("v1.34.1"), *pods, kubernetes_version="1.33")
    assert old["pods"][0]["scheduled"]
    assert "spec.resources" in old["uncertain"][0]


def test_a_field_from_a_newer_version_is_named(why):
    report = why(running(f"v{FUTURE}.0"), pod("web", spec={"placementGroup": {"name": "training"}}))
    assert "spec.placementGroup" in repr(report).splitlines()[0]


def test_a_pod_level_request_is_lowered_but_not_below_its_containers(why):
    spec = {"resources": {"requests": {"cpu": "8"}}}
    report = why(running("v1.34.1"), pod("web", spec=spec))["pods"][0]
    assert "spec.resources" in fix(report, "smaller request", "cpu", "4")["moves"][0]["how"]
    assert ["smaller request"] not in kinds(
        why(running("v1.34.1"), pod("web", spec=spec, cpu="6"))["pods"][0]
    )


def test_each_taint_gets_its_own_fix_although_1_34_does_not_name_it(why):
    nodes = [
        running("v1.34.3", team, spec={"taints": [{"key": team, "effect": "NoSchedule"}]})
        for team in ("research", "finance")
    ]
    report = why(*nodes, pod("web"))["pods"][0]
    for team in ("research", "finance"):
        assert fix(report, "toleration", team)["node"] == team


@pytest.fixture(params=["why", "place"])
def what_if(request, tmp_path, capsys):
    def run(*objects, **spec):
        main(
            [
                request.param,
                dump(tmp_path, node("worker"), *objects),
                "-f",
                manifest(tmp_path, **spec),
                "--json",
            ]
        )
        return json.loads(capsys.readouterr().out)

    return run


def scratch_volume(**spec):
    return [{"name": "data", "ephemeral": {"volumeClaimTemplate": {"spec": claim(**spec)["spec"]}}}]


def test_a_new_claim_without_a_class_needs_the_storage_classes(what_if):
    assert "StorageClass" in what_if(volumes=scratch_volume())["uncertain"][0]
    assert what_if(volumes=scratch_volume(storageClassName=""))["certain"]
    assert what_if(make("StorageClass", "slow", provisioner=DRIVER), volumes=scratch_volume())["certain"]


def test_a_stored_claim_without_a_class_shows_that_there_is_no_default(what_if):
    stored = claim()
    stored["metadata"]["uid"] = "1"
    assert what_if(stored, **MOUNTS)["certain"]


def test_limit_ranges_are_asked_for_if_another_pod_got_default_requests(what_if):
    neighbor = pod("web", "worker")
    assert what_if(neighbor)["certain"]
    neighbor["metadata"]["annotations"] = {
        "kubernetes.io/limit-ranger": "LimitRanger plugin set: cpu request"
    }
    assert "LimitRange" in what_if(neighbor)["uncertain"][0]
    assert what_if(neighbor, containers=pod("new", memory="1Gi")["spec"]["containers"])["certain"]


@pytest.mark.parametrize(
    ("name", "is_asked"), [("batch", True), ("", False), ("system-node-critical", False)]
)
def test_priority_classes_are_asked_for_if_there_may_be_a_default(what_if, name, is_asked):
    neighbor = pod("web", "worker", {"priorityClassName": name}, cpu="4")
    report = what_if(neighbor, containers=pod("new")["spec"]["containers"])
    assert ("PriorityClass" in str(report["missing"])) == is_asked
