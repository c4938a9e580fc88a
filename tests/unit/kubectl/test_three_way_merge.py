"""Applying a manifest after other commands have changed the object. The results are those of real kubectl 1.34."""

import json

import pytest

from kubedev import Cluster
from kubedev.kubectl import KubectlError
from tests.support.kubectl_scenario import apply, busy_cluster, manifest, pod, workload

POD_SPEC = ".spec.template.spec"


def new_cluster(controllers=True):
    return Cluster(gpus=1, transport="memory", controllers=controllers)


@pytest.fixture
def managed():
    with new_cluster() as cluster:
        yield cluster


def web(container=None, **pod_spec):
    containers = [{"name": "main", "image": "app:1", **(container or {})}]
    template = {"metadata": {"labels": {"app": "web"}}, "spec": {"containers": containers, **pod_spec}}
    return workload("Deployment", "web", template=template)


def patch_pods(cluster, target="deploy/web", **pod_spec):
    cluster.kubectl(f"patch {target} -p '{json.dumps({'spec': {'template': {'spec': pod_spec}}})}'")


def read(cluster, path, target="deploy/web"):
    return cluster.kubectl(f"get {target} -o 'jsonpath={{{path}}}'")


def edit(cluster, target, old, new=""):
    text = cluster.kubectl(f"edit {target}") + "\n"
    assert old in text
    return apply(cluster, text.replace(old, new))


def env(*names):
    return {"env": [{"name": name, "value": "1"} for name in names]}


@pytest.mark.parametrize("controllers", [False, True])
@pytest.mark.parametrize("kind", ["Deployment", "StatefulSet", "DaemonSet"])
def test_fields_that_no_manifest_has_are_kept(kind, controllers):
    target = f"{kind}/web"
    with new_cluster(controllers) as cluster:
        apply(cluster, workload(kind, "web", minReadySeconds=0))
        patch_pods(cluster, target, runtimeClassName="nvidia")
        cluster.kubectl(f"label {target} team=ml")
        cluster.kubectl(f"set image {target} main=app:2")
        assert len(apply(cluster, workload(kind, "web", image="app:3"))) == (1 if controllers else 2)
        cluster.kubectl(f"rollout status {target}")
        assert read(cluster, ".metadata.labels.team", target) == "ml"
        assert read(cluster, ".spec.minReadySeconds", target) == ""
        assert read(cluster, "..runtimeClassName", "pods") == "nvidia"
        assert read(cluster, "..spec.containers[*].image", "pods") == "app:3"
        assert "fieldsV1" not in cluster.kubectl("get all -o yaml") + cluster.kubectl(f"edit {target}")


def test_replicas_follow_the_manifest_once_it_has_them(managed):
    apply(managed, workload("Deployment", "web"))
    managed.kubectl("scale deploy web --replicas=3")
    for spec, replicas in (({}, "3"), ({"replicas": 2}, "2"), ({}, "1")):
        apply(managed, workload("Deployment", "web", **spec))
        assert read(managed, ".spec.replicas") == replicas


def test_variables_are_merged_by_name(managed):
    apply(managed, web(env("A", "B")))
    patch_pods(managed, containers=[{"name": "main", **env("C")}])
    for container, names in ((env("A", "B"), "C A B"), (env("B", "D"), "C B D"), ({}, "")):
        apply(managed, web(container))
        assert read(managed, f"{POD_SPEC}.containers[0].env[*].name") == names


def test_tolerations_and_a_volume_source_are_replaced(managed):
    text = web(tolerations=[{"key": "a", "operator": "Exists"}], volumes=[{"name": "v", "emptyDir": {}}])
    apply(managed, text)
    volume = {"name": "v", "emptyDir": None, "hostPath": {"path": "/data"}}
    patch_pods(managed, tolerations=[{"key": "b", "operator": "Exists"}], volumes=[volume])
    apply(managed, text)
    assert read(managed, f"{POD_SPEC}.tolerations[*].key") == "a"
    assert json.loads(read(managed, f"{POD_SPEC}.volumes")) == [{"name": "v", "emptyDir": {}}]


@pytest.mark.parametrize(("flag", "replicas"), [("", "2"), ("--save-config", "1")])
def test_create_only_saves_its_manifest_when_asked(managed, flag, replicas):
    managed.kubectl(f"create {flag} -f -", workload("Deployment", "web", replicas=2))
    output = apply(managed, workload("Deployment", "web"))
    assert output[0].startswith("Warning: resource deployments/web is missing") == (not flag)
    assert read(managed, ".spec.replicas") == replicas


def test_force_only_drops_a_patch_if_it_replaces_the_object(managed):
    apply(managed, workload("Job", "train"))
    managed.kubectl("patch job train -p 'spec: {suspend: true}'")
    for image, suspend in (("example.com/app:1", "true"), ("app:2", "false")):
        managed.kubectl("apply --force -f -", workload("Job", "train", image=image))
        assert read(managed, ".spec.suspend", "job/train") == suspend


def test_a_config_map_keeps_patched_keys(managed):
    apply(managed, manifest("v1", "ConfigMap", {"name": "web"}, data={"a": "1", "b": "1"}))
    managed.kubectl("""patch cm web -p '{"data": {"a": "2", "c": "1"}}'""")
    apply(managed, manifest("v1", "ConfigMap", {"name": "web"}, data={"a": "1"}))
    assert json.loads(read(managed, ".data", "cm/web")) == {"a": "1", "c": "1"}


def test_a_pod_keeps_its_labels_until_they_are_removed(managed):
    apply(managed, pod("web", labels={"a": "x", "b": "x"}))
    managed.kubectl("patch pod web -p 'metadata: {labels: {c: x, d: x}}'")
    managed.kubectl("label pod web d- e=x")
    apply(managed, pod("web", labels={"a": "x"}))
    assert set(managed.pod("web").labels) == {"a", "c", "e"}
    edit(managed, "pod/web", "    e: x\n")
    assert set(managed.pod("web").labels) == {"a", "c"}


def test_edit_removes_any_field_and_leaves_the_last_manifest_alone(managed):
    apply(managed, web(nodeSelector={"a": "b"}))
    patch_pods(managed, runtimeClassName="nvidia")
    edit(managed, "deploy/web", "      runtimeClassName: nvidia\n")
    assert read(managed, f"{POD_SPEC}.runtimeClassName") == ""
    edit(managed, "deploy/web", "a: b\n", "c: d\n")
    assert json.loads(read(managed, f"{POD_SPEC}.nodeSelector")) == {"c": "d"}
    apply(managed, web(nodeSelector={"a": "b"}))
    assert json.loads(read(managed, f"{POD_SPEC}.nodeSelector")) == {"a": "b", "c": "d"}


def test_edit_removes_a_taint_and_rejects_a_mistake(managed):
    managed.kubectl("taint node gpu-node-1 team:NoSchedule")
    output = edit(managed, "node/gpu-node-1", "  taints:\n  - effect: NoSchedule\n    key: team\n")
    assert output == ["node/gpu-node-1 configured"]
    assert not managed.node().taints
    apply(managed, web(runtimeClassName="nvidia"))
    with pytest.raises(KubectlError, match="RFC 1123"):
        edit(managed, "deploy/web", "nvidia", "NVIDIA")


def test_the_last_manifest_is_rewound_and_exported(managed, tmp_path):
    apply(managed, workload("Deployment", "web", minReadySeconds=5))
    managed.kubectl("scale deploy web --replicas=2")
    scaled = managed.position
    managed.export(tmp_path / "run.json")
    apply(managed, workload("Deployment", "web", replicas=3))
    managed.seek(scaled)
    with new_cluster() as copy:
        copy.load(tmp_path / "run.json")
        for cluster in (managed, copy):
            apply(cluster, workload("Deployment", "web"))
            assert (read(cluster, ".spec.replicas"), read(cluster, ".spec.minReadySeconds")) == ("2", "")


def test_every_type_can_be_labeled_and_edited():
    with busy_cluster() as cluster:
        for line in cluster.kubectl("api-resources").splitlines()[1:]:
            names = cluster.kubectl(f"get {line.split()[0]} -o name --ignore-not-found").split()
            for name in names[:1] if not line.startswith("events") else ():
                before = cluster.kubectl(f"get {name} -o yaml | grep -v creationTimestamp")
                assert cluster.kubectl(f"label {name} owner=me") == f"{name} labeled"
                assert read(cluster, ".metadata.labels.owner", name) == "me"
                edit(cluster, name, "    owner: me\n")
                assert cluster.kubectl(f"get {name} -o yaml | grep -v creationTimestamp") == before
