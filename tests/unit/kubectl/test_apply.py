"""kubectl apply and delete. tests/real compares their messages with a real API server."""

import json

import pytest
import yaml

from kubedev import Cluster
from kubedev.kubectl import KubectlError
from tests.support.kubectl_scenario import (
    GPU,
    OBJECTS,
    WITH_DRA,
    apply,
    manifest,
    pod,
    rows,
    statuses,
    workload,
)


def test_applying_twice_changes_nothing():
    text = (
        OBJECTS
        + workload("Deployment", "web", replicas=2)
        + workload("DaemonSet", "agent")
        + workload("Job", "once")
    )
    with Cluster(transport="memory", config=WITH_DRA) as cluster:
        first = [line for line in apply(cluster, text) if not line.startswith("Warning: ")]
        steps = len(cluster.history)
        assert apply(cluster, text) == [line.replace(" created", " unchanged") for line in first]
        assert all(line.endswith(" created") for line in first)
        assert len(cluster.history) == steps


def test_objects_created_in_python_are_recognized(cluster):
    text = pod("web") + workload("Deployment", "api")
    cluster.apply(text)
    assert apply(cluster, text) == ["pod/web unchanged", "deployment.apps/api unchanged"]


def test_a_pod_can_be_applied_from_its_own_yaml(cluster):
    apply(cluster, pod("web", {"cpu": "500m"}))
    exported = cluster.kubectl("get pod web -o yaml")
    assert apply(cluster, exported) == ["pod/web configured"]
    cluster.kubectl("delete pod web")
    assert apply(cluster, exported) == ["pod/web created"]
    assert statuses(cluster) == {"web": "Running"}


@pytest.mark.parametrize(
    "bad",
    [
        pod("bad", {GPU: "0.5"}),
        pod("bad", namespace="nowhere"),
        pod("bad", priorityClassName="missing"),
        pod("existing", {"cpu": 1}),
        pod("good"),
        manifest(
            "kubelet.config.k8s.io/v1beta1", "KubeletConfiguration", {}, topologyManagerPolicy="nonsense"
        ),
        "---\nkind: [",
    ],
)
def test_one_bad_document_leaves_the_cluster_as_it_was(cluster, bad):
    apply(cluster, pod("existing") + pod("relabeled"))
    before = cluster.state
    with pytest.raises(KubectlError):
        apply(cluster, pod("good") + pod("relabeled", labels={"new": "label"}) + bad)
    assert cluster.state is before


def test_force_replaces_a_pod_whose_resources_changed(cluster):
    cluster.start_plugin(GPU, devices=4)
    apply(cluster, pod("trainer", {GPU: 1}))
    with pytest.raises(KubectlError, match="pod updates may not change fields other than"):
        apply(cluster, pod("trainer", {GPU: 4}))
    assert apply(cluster, pod("trainer", {GPU: 4}), "--force") == ["pod/trainer configured"]
    assert len(cluster.devices_of("trainer")) == 4
    assert apply(cluster, pod("trainer", {GPU: 4}), "--force") == ["pod/trainer unchanged"]


def test_force_keeps_the_pod_if_its_replacement_is_rejected(cluster):
    apply(cluster, pod("web"))
    too_many = [{"name": f"init-{number}", "image": "busybox"} for number in range(200)]
    for changes in ({"priorityClassName": "missing"}, {"initContainers": too_many}):
        with pytest.raises(KubectlError):
            apply(cluster, pod("web", **changes), "--force")
        assert statuses(cluster) == {"web": "Running"}


def test_adding_a_toleration_and_removing_a_gate_get_a_pod_scheduled(cluster):
    cluster.kubectl("taint node gpu-node-1 gpu=true:NoSchedule")
    apply(cluster, pod("web", schedulingGates=[{"name": "hold"}]))
    assert statuses(cluster) == {"web": "SchedulingGated"}
    apply(cluster, pod("web"))
    assert statuses(cluster) == {"web": "Pending"}
    apply(cluster, pod("web", tolerations=[{"key": "gpu", "operator": "Exists"}]))
    assert statuses(cluster) == {"web": "Running"}


def test_a_deployment_scales_and_gets_new_pods_for_a_new_template(cluster):
    apply(cluster, workload("Deployment", "web", replicas=3))
    apply(cluster, workload("Deployment", "web", replicas=2))
    assert rows(cluster, "get deploy")[0]["READY"] == "2/2"
    assert "replace" in cluster.kubectl("delete pod web-0")
    assert rows(cluster, "get deploy")[0]["READY"] == "1/2"
    apply(cluster, workload("Deployment", "web", "app:2", replicas=2))
    assert cluster.kubectl("get pods -o jsonpath='{.items[*].spec.containers[0].image}'") == "app:2 app:2"


@pytest.mark.parametrize("kind", ["Deployment", "DaemonSet", "StatefulSet", "Job"])
def test_deleting_a_workload_deletes_its_pods(cluster, kind):
    apply(cluster, workload(kind, "web") + pod("other"))
    assert len(statuses(cluster)) == 2
    cluster.kubectl("delete -f -", workload(kind, "web"))
    assert cluster.kubectl("get all -o name") == "pod/other"


def test_pods_with_one_name_in_two_namespaces_are_kept_apart(cluster):
    apply(cluster, manifest("v1", "Namespace", {"name": "team"}) + pod("web"))
    apply(cluster, pod("web") + pod("db"), "-n team")
    cluster.kubectl("-n team delete pod web")
    assert [(row["NAMESPACE"], row["NAME"]) for row in rows(cluster, "get po -A")] == [
        ("default", "web"),
        ("team", "db"),
    ]
    cluster.kubectl("delete ns team")
    assert cluster.kubectl("get pods -A -o name") == "pod/web"


def test_a_claim_in_use_is_only_deleted_together_with_its_pod():
    with Cluster(transport="memory", config=WITH_DRA) as cluster:
        cluster.start_plugin(GPU)
        apply(cluster, OBJECTS)
        with pytest.raises(KubectlError, match="in use by pod/detailed"):
            cluster.kubectl("delete pvc data")
        cluster.kubectl("delete -f -", OBJECTS)
        assert cluster.kubectl("get pods,pvc,pv,sc,pdb,resourceclaims,deviceclasses -o name") == ""


def test_applying_a_node_manifest_creates_or_relabels_the_node(cluster):
    def node(**labels):
        status = {key: {"cpu": 4, "memory": "8Gi", "pods": 10, GPU: 2} for key in ("capacity", "allocatable")}
        return manifest("v1", "Node", {"name": "big", "labels": labels}, status=status)

    apply(cluster, node(zone="a", old="yes") + pod("trainer", {GPU: 2}))
    assert statuses(cluster) == {"trainer": "Running"}
    assert apply(cluster, node(zone="a", old="yes")) == ["node/big unchanged"]
    assert apply(cluster, node(zone="b")) == ["node/big configured"]
    assert cluster.kubectl("get nodes -l 'zone=b,!old,kubernetes.io/hostname' -o name") == "node/big"


def test_skipped_kinds_and_ignored_fields_get_a_warning(cluster):
    output = apply(
        cluster, manifest("v1", "ConfigMap", {"name": "settings"}) + pod("web", serviceAccountName="robot")
    )
    assert [line.startswith("Warning: ") for line in output] == [True, True, False]
    assert "settings" in output[0]
    assert "robot" in output[1]


def test_a_kubelet_configuration_is_applied_with_a_warning(cluster):
    text = manifest(
        "kubelet.config.k8s.io/v1beta1", "KubeletConfiguration", {}, topologyManagerPolicy="restricted"
    )
    assert apply(cluster, text)[0].startswith("Warning: ")
    assert cluster.state.kubelets["gpu-node-1"].config.topology_manager_policy == "restricted"


def test_yaml_output_keeps_fields_that_the_simulator_ignores(busy):
    written = list(yaml.safe_load_all(OBJECTS))[-1]
    shown = yaml.safe_load(busy.kubectl("get pod detailed -o yaml"))
    assert shown == json.loads(busy.kubectl("get pod detailed -o json"))
    assert shown["metadata"]["annotations"] == written["metadata"]["annotations"]
    assert shown["spec"]["initContainers"][0]["command"] == written["spec"]["initContainers"][0]["command"]
    for key in ("image", "args", "envFrom", "volumeMounts"):
        assert shown["spec"]["containers"][0][key] == written["spec"]["containers"][0][key]


@pytest.mark.parametrize(
    "container",
    [{"args": ["--epochs", 10]}, {"command": "sleep"}, {"livenessProbe": 5}, {"volumeMounts": ["data"]}],
)
def test_wrong_types_are_rejected_in_ignored_fields_too(cluster, container):
    with pytest.raises(KubectlError, match=rf"spec.containers\[0\].{next(iter(container))}"):
        apply(cluster, pod("web", container=container))


def test_files_and_directories_are_read(cluster, tmp_path):
    (tmp_path / "a.yaml").write_text(pod("a"), "utf-8")
    (tmp_path / "b.json").write_text(json.dumps(yaml.safe_load(pod("b"))), "utf-8")
    (tmp_path / "notes.txt").write_text("not a manifest", "utf-8")
    assert cluster.kubectl(f"apply -f '{tmp_path}/a.yaml'") == "pod/a created"
    assert cluster.kubectl(f"apply -f '{tmp_path}'") == "pod/a unchanged\npod/b created"


def test_real_manifests_apply_like_cluster_apply_and_can_be_shown(real_manifests):
    applied = 0
    for path in sorted(real_manifests.glob("*.y*ml")):
        with Cluster(transport="memory") as cluster, Cluster(transport="memory") as reference:
            try:
                skipped = reference.apply(path).skipped
                rejected = any(
                    one.api_version.startswith("resource.k8s.io/") for one in skipped
                )  # DRA is off
            except ValueError:
                rejected = True
            if rejected:
                with pytest.raises(KubectlError):
                    cluster.kubectl(f"apply -f '{path}'")
                continue
            cluster.kubectl(f"apply -f '{path}'")
            assert cluster.state.store.pods.keys() == reference.state.store.pods.keys(), path.name
            again = cluster.kubectl(f"apply -f '{path}'").splitlines()
            assert not any(line.endswith((" created", " configured")) for line in again), path.name
            listed = cluster.kubectl("get all,nodes -A -o wide") + cluster.kubectl("describe pods,nodes -A")
            assert all(one.name in listed for one in cluster.state.store.pods.values())
            applied += 1
    assert applied >= 20


@pytest.mark.parametrize("encoding", ["utf-8-sig", "utf-16"])
def test_apply_reads_a_file_as_windows_saves_it(cluster, tmp_path, encoding):
    file = tmp_path / "pod.yaml"
    file.write_text(pod("web"), encoding, newline="\r\n")
    assert cluster.kubectl(f"apply -f {file}") == "pod/web created"


def test_scaling_a_statefulset_keeps_its_pods_when_their_numbers_start_above_zero(cluster):
    apply(cluster, workload("StatefulSet", "db", replicas=3, ordinals={"start": 5}))
    cluster.advance(60)
    apply(cluster, workload("StatefulSet", "db", replicas=2, ordinals={"start": 5}))
    assert cluster.kubectl("get pods -o name").split() == ["pod/db-5", "pod/db-6"]
    assert cluster.pod("db-5").creation_timestamp <= cluster.state.now - 60
