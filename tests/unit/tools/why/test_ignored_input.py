"""Input that could change a verdict is either simulated or named as a doubt."""

import json
from pathlib import Path

import pytest

from kubedev import cluster_from
from kubedev.__main__ import main
from kubedev.tools.dump.kinds import DUMP_COMMAND
from tests.support.why_world import dump, node, pod
from tests.unit.tools.why.reports import fix

CONTAINERS = [{"name": "main", "image": "app", "resources": {"requests": {"cpu": "1"}}}]
VERSIONS = {
    "Pod": "v1",
    "Job": "batch/v1",
    "Deployment": "apps/v1",
    "StatefulSet": "apps/v1",
    "MPIJob": "kubeflow.org/v2beta1",
    "PyTorchJob": "kubeflow.org/v1",
    "LeaderWorkerSet": "leaderworkerset.x-k8s.io/v1",
    "RayCluster": "ray.io/v1",
}
SELECTOR = {"matchLabels": {"app": "train"}}


def make(kind, spec, name="train", **metadata):
    return {"apiVersion": VERSIONS[kind], "kind": kind, "metadata": {"name": name, **metadata}, "spec": spec}


def template(**spec):
    return {"metadata": {"labels": {"app": "train"}}, "spec": {"containers": CONTAINERS, **spec}}


def rule(part, selector, **more):
    term = {"topologyKey": "kubernetes.io/hostname", "labelSelector": selector, **more}
    return {part: {"requiredDuringSchedulingIgnoredDuringExecution": [term]}}


def apart(key, **spec):
    """Return a template whose pods avoid every pod with this label."""
    selector = {"matchExpressions": [{"key": key, "operator": "Exists"}]}
    return template(affinity=rule("podAntiAffinity", selector), **spec)


def on_version(version, name="a", **fields):
    found = node(name, **fields)
    found["status"]["nodeInfo"]["kubeletVersion"] = version
    return found


def old_replica(on, cpu="1"):
    found = pod(f"train-abc-{on}", on=on, cpu=cpu)
    found["metadata"]["labels"] = {"app": "train", "pod-template-hash": "abc"}
    found["metadata"]["ownerReferences"] = [{"kind": "ReplicaSet", "name": "train-abc", "controller": True}]
    return found


@pytest.fixture
def run(tmp_path, capsys):
    def run(command, *manifests, cluster=()):
        files = ["-f", dump(tmp_path, *manifests, name="new.json")] if manifests else []
        main([command, "--json", dump(tmp_path, *(cluster or (node("a"), node("b")))), *files])
        return json.loads(capsys.readouterr().out)

    return run


def doubts(report):
    assert report["certain"] is not bool(report["uncertain"])
    return " ".join(report["uncertain"])


@pytest.mark.parametrize(
    "workload",
    [
        make("Job", {"parallelism": 3, "template": apart("job-name", restartPolicy="Never")}),
        make(
            "StatefulSet",
            {"replicas": 3, "selector": SELECTOR, "template": apart("apps.kubernetes.io/pod-index")},
        ),
        make(
            "MPIJob",
            {
                "mpiReplicaSpecs": {
                    "Worker": {"replicas": 3, "template": apart("training.kubeflow.org/job-role")}
                }
            },
        ),
    ],
    ids=lambda workload: workload["kind"],
)
def test_anti_affinity_sees_the_labels_that_controllers_add(run, workload):
    report = run("place", workload)
    assert (len(report["placed"]), len(report["left"]), report["certain"]) == (2, 1, True)


def test_a_new_revision_can_ignore_the_old_one(run):
    affinity = rule("podAntiAffinity", SELECTOR, matchLabelKeys=["pod-template-hash"])
    deployment = make(
        "Deployment", {"replicas": 2, "selector": SELECTOR, "template": template(affinity=affinity)}
    )
    report = run("place", deployment, cluster=[node("a"), node("b"), old_replica("a"), old_replica("b")])
    assert sorted(report["placed"].values()) == ["a", "b"]


@pytest.mark.parametrize(
    ("workload", "named"),
    [
        (make("Deployment", {"replica": 30, "selector": SELECTOR, "template": template()}), "spec.replica"),
        (
            make("PyTorchJob", {"pytorchReplicaSpecs": {"Worker": {"count": 8, "template": template()}}}),
            "Worker.count",
        ),
        (
            make(
                "PyTorchJob",
                {
                    "elasticPolicy": {"minReplicas": 4},
                    "pytorchReplicaSpecs": {"Worker": {"template": template()}},
                },
            ),
            "elasticPolicy",
        ),
        (
            make(
                "LeaderWorkerSet",
                {"leaderWorkerTemplate": {"workerTemplate": apart("leaderworkerset.sigs.k8s.io/group-key")}},
            ),
            "group-key",
        ),
        (
            make(
                "RayCluster",
                {"headGroupSpec": {"template": template()}},
                labels={"ray.io/scheduler-name": "volcano"},
            ),
            "scheduler-name",
        ),
        (make("Pod", {"containers": CONTAINERS}, labels={"kueue.x-k8s.io/queue-name": "team"}), "Kueue"),
    ],
)
def test_an_ignored_setting_of_a_manifest_is_named(run, workload, named):
    assert named in doubts(run("place", workload))


def test_a_namespace_with_a_node_selector_makes_only_new_pods_uncertain(run):
    metadata = {"name": "default", "annotations": {"openshift.io/node-selector": "pool=web"}}
    cluster = [node("a"), pod("web"), {"apiVersion": "v1", "kind": "Namespace", "metadata": metadata}]
    assert "node-selector" in doubts(run("why", make("Pod", {"containers": CONTAINERS}), cluster=cluster))
    assert run("why", cluster=cluster)["certain"]


@pytest.mark.parametrize(("used", "certain"), [("1", True), ("4", False)])
def test_reapplying_a_running_workload_is_uncertain_if_the_extra_pods_do_not_fit(run, used, certain):
    deployment = make("Deployment", {"selector": SELECTOR, "template": template()})
    assert run("place", deployment, cluster=[node("a"), old_replica("a", used)])["certain"] is certain


def test_a_pod_can_wait_for_a_later_pod_of_the_same_manifest(run):
    web = make("Pod", {"containers": CONTAINERS, "affinity": rule("podAffinity", SELECTOR)}, "web")
    later = make("Pod", {"containers": CONTAINERS}, labels={"app": "train"})
    report = run("place", web, later)
    assert report["placed"]["default/web"] == report["placed"]["default/train"]
    assert not report["left"]
    assert "default/train" in doubts(run("why", web, later))
    assert list(run("place", web, make("Pod", {"containers": CONTAINERS}))["left"]) == ["default/web"]


@pytest.mark.parametrize(("name", "named"), [("gone", "gone"), ("full", "OutOfcpu"), ("a", "")])
def test_a_new_pod_with_a_node_name_is_checked_against_that_node(run, name, named):
    cluster = [node("a"), node("full"), pod("hog", on="full", cpu="4")]
    report = run("why", make("Pod", {"containers": CONTAINERS, "nodeName": name}), cluster=cluster)
    assert named in doubts(report)
    assert report["certain"] is (not named)


@pytest.mark.parametrize("cpu", ["1", "9"])
@pytest.mark.parametrize(
    ("spec", "named"),
    [
        ({"reservations": ["a"]}, "spec.reservations"),
        ({"taints": [{"key": "a", "effect": "NoAdmit"}]}, "NoAdmit"),
    ],
)
def test_an_unknown_field_of_a_node_is_named(run, spec, named, cpu):
    assert named in doubts(run("why", cluster=[on_version("v1.36.0", spec=spec), pod("web", cpu=cpu)]))


def test_a_neighbor_that_holds_more_than_it_requests_is_named(run):
    spec, status = {"resources": {"requests": {"cpu": "1"}}}, {"allocatedResources": {"cpu": "4"}}
    shrinking = pod("shrinking", on="a", spec=spec, status=status)
    shrinking["metadata"]["uid"] = "1"
    assert "default/shrinking" in doubts(run("why", cluster=[on_version("v1.35.0"), shrinking, pod("web")]))


def test_an_ordinary_newer_cluster_is_certain(run):
    newer = on_version("v1.35.0")
    newer["status"]["declaredFeatures"] = ["RestartAllContainersOnContainerExits"]
    assert run("why", cluster=[newer, pod("db", on="a"), pod("web"), pod("big", cpu="9")])["certain"]


@pytest.mark.parametrize(
    "differences",
    [
        {"spec": {"workloadRef": {"name": "gang"}}},
        {"status": {"conditions": [{"type": "PodScheduled", "status": "False", "reason": "Unschedulable"}]}},
    ],
)
def test_a_list_does_not_hide_an_uncertain_pod_behind_a_similar_one(run, differences):
    first, second = pod("first"), pod("second", **differences)
    second["metadata"]["labels"] = first["metadata"]["labels"]
    assert "default/second" in doubts(run("why", cluster=[node("a"), first, second]))


def test_removing_the_host_port_of_a_sidecar_is_suggested(tmp_path):
    container = {"name": "proxy", "image": "proxy", "ports": [{"containerPort": 80, "hostPort": 80}]}
    web = pod("web", spec={"initContainers": [{**container, "restartPolicy": "Always"}]})
    path = dump(tmp_path, on_version("v1.34.1"), pod("proxy", on="a", spec={"containers": [container]}), web)
    assert fix(cluster_from(path).why("web")["pods"][0], "no host port")["node"] == "a"


@pytest.mark.parametrize("command", ["why", "anonymize"])
@pytest.mark.parametrize(
    "text", ['{"kind": "List", "items": []}', "NAME   READY   STATUS\nweb   0/1   Pending\n", "[3]"]
)
def test_errors_suggest_the_complete_dump_command(tmp_path, capsys, command, text):
    (tmp_path / "input").write_text(text, "utf-8")
    assert main([command, str(tmp_path / "input")]) == 2
    assert DUMP_COMMAND in capsys.readouterr().err


def test_place_is_not_sure_about_a_taint_that_node_name_bypasses(run):
    tainted = node("a", {"taints": [{"key": "reserved", "effect": "NoSchedule"}]})
    pinned = make("Pod", {"containers": CONTAINERS, "nodeName": "a"})
    assert "nodeName" in doubts(run("place", pinned, cluster=[tainted]))
    assert run("why", pinned, cluster=[tainted])["certain"]


def test_an_image_name_that_is_not_valid_unicode_is_still_scheduled(run):
    broken = make("Pod", {"containers": [{"name": "main", "image": "app\ud800"}]})
    assert list(run("place", broken)["placed"]) == ["default/train"]


def test_a_stateful_set_numbers_its_pods_from_the_first_ordinal(run):
    spec = {"replicas": 2, "ordinals": {"start": 5}, "selector": SELECTOR, "template": template()}
    assert sorted(run("place", make("StatefulSet", spec))["placed"]) == ["default/train-5", "default/train-6"]


@pytest.mark.parametrize(
    ("old", "new", "name", "named"),
    [
        ("storageCapacity: true", "preventPodSchedulingIfMissing: true", "zq-scratch", "CSIDriver"),
        ("count: 2, adminAccess", "allocationMode: AtLeastOne, adminAccess", "zq-admin", "AtLeastOne"),
    ],
)
def test_a_newer_setting_of_a_driver_or_claim_is_named(tmp_path, old, new, name, named):
    path = tmp_path / "cluster.yaml"
    path.write_text(
        Path(__file__).with_name("private_cluster.yaml").read_text("utf-8").replace(old, new), "utf-8"
    )
    assert named in doubts(cluster_from(str(path)).why(name))


def replicas(count, **spec):
    return make("Deployment", {"replicas": count, "selector": SELECTOR, "template": template(**spec)})


@pytest.mark.parametrize(
    ("manifests", "left_over"),
    [
        ([replicas(2)], None),
        ([replicas(3)], "default/train-2"),
        ([replicas(2), make("Pod", {"containers": CONTAINERS}, "web")], "default/"),
        ([replicas(2), make("Pod", {"containers": CONTAINERS, "nodeName": "a"}, "web")], "default/train-1"),
    ],
)
def test_pods_that_fit_only_one_at_a_time_are_named_in_the_first_line(tmp_path, capsys, manifests, left_over):
    command = ["why", dump(tmp_path, node("a", cpu="2")), "-f", dump(tmp_path, *manifests, name="new.json")]
    assert main(command) == 0
    first_line = capsys.readouterr().out.splitlines()[0]
    assert ("together" in first_line) is bool(left_over)
    assert (left_over or "") in first_line
    assert main([*command, "--strict"]) == (2 if left_over else 0)


@pytest.mark.parametrize(("count", "certain"), [(4, True), (6, False)])
def test_replicas_with_a_node_name_share_that_node(run, count, certain):
    report = run("why", replicas(count, nodeName="a"))
    assert report["certain"] is certain
    assert doubts(report).count("OutOfcpu") == (0 if certain else 1)


@pytest.mark.parametrize("exists", [False, True])
def test_only_an_existing_pod_is_called_already_scheduled(tmp_path, capsys, exists):
    cluster = dump(tmp_path, node("a"), pod("train" if exists else "other", on="a"))
    manifest = dump(tmp_path, make("Pod", {"containers": CONTAINERS, "nodeName": "a"}), name="new.json")
    assert main(["why", cluster, "-f", manifest]) == 0
    first_line = capsys.readouterr().out.splitlines()[0]
    assert ("already" in first_line, "bypass" in first_line) == (exists, not exists)


@pytest.mark.parametrize(("source", "certain"), [("emptyDir", True), ("modelCache", False)])
def test_an_unknown_volume_source_is_named(run, source, certain):
    spec = {"containers": CONTAINERS, "volumes": [{"name": "data", source: {}}]}
    manifests = make("Pod", {"containers": CONTAINERS}, "plain"), make("Pod", spec)
    in_dump = run("why", cluster=[node("a"), pod("train", spec=spec)])
    for report in (in_dump, run("why", *manifests), run("place", *manifests)):
        assert report["certain"] is certain
        assert (f"spec.volumes[0].{source}" in doubts(report)) is not certain


@pytest.mark.parametrize("fast", [True, False])
@pytest.mark.parametrize(
    ("broken", "field"),
    [
        (pod("bad", cpu="-1"), "requests[cpu]"),
        (pod("bad", on="a", memory="-1Gi"), "requests[memory]"),
        (pod("bad", on="a", spec={"overhead": {"cpu": "-1m"}}), "overhead[cpu]"),
        (node("bad", gpu="-2"), "allocatable[nvidia.com/gpu]"),
    ],
)
def test_a_negative_amount_in_a_dump_is_rejected(tmp_path, capsys, monkeypatch, broken, field, fast):
    if not fast:
        monkeypatch.setattr("kubedev.tools.dump.documents.fast_json", None)
    assert main(["why", dump(tmp_path, node("a"), pod("web"), broken)]) == 2
    out, err = capsys.readouterr()
    (line,) = err.splitlines()
    assert not out
    assert "bad" in line
    assert field in line


@pytest.mark.parametrize(
    ("cluster", "named", "status"),
    [
        ([node("a"), pod("web", memory="50E")], "default/web", 0),
        ([node("a", memory="50E"), pod("web", memory="1Gi")], "node a", 1),
        ([node("a"), pod("hog", on="a", memory="50E"), pod("web", memory="1Gi")], "default/hog", 0),
        ([node("a"), *(pod(f"hog-{n}", on="a", memory="7Ei") for n in (1, 2)), pod("web")], "node a", 0),
        (
            [node("a"), pod("x", on="a", memory="8Ei"), pod("y", on="a", memory="1"), pod("web", memory="1")],
            "node a",
            1,
        ),
    ],
)
def test_an_amount_that_overflows_is_explained(tmp_path, capsys, cluster, named, status):
    assert main(["why", dump(tmp_path, *cluster), "web"]) == status
    out = capsys.readouterr().out
    assert any(named in line and "overflows" in line for line in out.splitlines())
    assert "advertises 0" not in out
    assert "-9223" not in out
