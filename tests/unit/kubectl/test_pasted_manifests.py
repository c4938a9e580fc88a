"""What kubectl says about manifests from elsewhere: their mistakes, and the parts that kubedev doesn't simulate."""

import json
from pathlib import Path

import pytest

from kubedev import Cluster
from kubedev.api._field_support import ignored_fields
from kubedev.api.parsing.yaml_reader import documents
from kubedev.api.validators._strict import strict_problems
from kubedev.kubectl import KubectlError
from tests.support.kubectl_scenario import GPU, apply, manifest, pod, rows, workload

LABS = Path(__file__).parents[3] / "labs"
PROBE = {"tcpSocket": {"port": 80}}
SECRET = manifest("v1", "Secret", {"name": "hub"}, stringData={"token": "x"})


@pytest.fixture
def full():
    with Cluster(nodes=2, gpus=2, controllers=True, version="1.34", transport="memory") as cluster:
        yield cluster


def with_pods(kind, name="web", container=None, **spec):
    containers = [{"name": "main", "image": "app:1", **(container or {})}]
    spec |= {"restartPolicy": "Never"} if kind == "Job" else {}
    template = {"metadata": {"labels": {"app": name}}, "spec": {"containers": containers, **spec}}
    return workload(kind, name, template=template)


def warnings(cluster, text):
    return [line for line in apply(cluster, text) if line.startswith("Warning: ")]


@pytest.mark.parametrize("kind", ["Pod", "Deployment", "DaemonSet", "StatefulSet"])
@pytest.mark.parametrize(
    ("fields", "named"),
    [
        (
            {
                "container": {
                    "env": [{"name": "T", "valueFrom": {"secretKeyRef": {"name": "hub", "key": "t"}}}]
                }
            },
            "hub",
        ),
        ({"container": {"envFrom": [{"secretRef": {"name": "hub"}}]}}, "hub"),
        ({"volumes": [{"name": "token", "secret": {"secretName": "hub"}}]}, "hub"),
        ({"volumes": [{"name": "data", "nfs": {"server": "files", "path": "/"}}]}, "nfs"),
        ({"container": {"readinessProbe": PROBE}}, "readinessProbe"),
        ({"container": {"imagePullPolicy": "Never"}}, "imagePullPolicy"),
        ({"serviceAccountName": "trainer"}, "trainer"),
    ],
)
def test_an_ignored_field_or_reference_gets_one_warning(full, kind, fields, named):
    text = pod("web", **fields) if kind == "Pod" else with_pods(kind, **fields)
    (warning,) = warnings(full, text)
    assert named in warning
    assert warnings(full, text) == []


def test_harmless_fields_and_a_plain_deployment_get_no_warning(cluster):
    harmless = {"workingDir": "/work", "imagePullPolicy": "Always", "securityContext": {"runAsUser": 1}}
    text = with_pods("DaemonSet", "agent", harmless, hostIPC=True, serviceAccountName="default")
    assert warnings(cluster, text + workload("Deployment", "web", replicas=2)) == []


@pytest.mark.parametrize(
    "text",
    [
        workload("Deployment", "web", strategy={"type": "Recreate"}),
        with_pods("Deployment", resources={"limits": {"cpu": 1}}),
        with_pods("Deployment", container={"envFrom": [{"configMapRef": {"name": "settings"}}]}),
    ],
)
def test_a_field_only_gets_a_warning_in_a_cluster_that_ignores_it(cluster, full, text):
    assert (len(warnings(cluster, text)), len(warnings(full, text))) == (1, 0)


def test_jobs_whose_programs_will_not_end_share_one_note(full):
    text = "".join(
        with_pods("Job", name, {"name": name, "command": ["python", f"{name}.py"]}) for name in "abc"
    )
    (warning,) = warnings(full, text)
    assert "python a.py" in warning
    assert warnings(full, with_pods("Job", "short", {"command": ["sleep", "5"]})) == []


def test_a_patch_only_warns_about_what_it_adds(full):
    apply(full, with_pods("Deployment", serviceAccountName="trainer"))
    body = {"spec": {"template": {"spec": {"containers": [{"name": "main", "livenessProbe": PROBE}]}}}}
    warning, _ = full.kubectl(f"patch deploy web -p '{json.dumps(body)}'").splitlines()
    assert "livenessProbe" in warning


def test_pod_security_labels_get_a_warning(cluster):
    key = "pod-security.kubernetes.io/enforce"
    assert (
        key in warnings(cluster, manifest("v1", "Namespace", {"name": "a", "labels": {key: "baseline"}}))[0]
    )
    assert "Warning" in cluster.kubectl(f"label namespace default {key}=restricted")
    assert "Warning" not in cluster.kubectl(f"label namespace a {key}=privileged --overwrite")


def test_a_big_manifest_gets_a_few_lines(full):
    container = {"livenessProbe": PROBE, "lifecycle": {"preStop": PROBE}, "imagePullPolicy": "Never"}
    text = ""
    for number in range(20):
        name = f"app-{number}"
        volumes = [{"name": "a", "secret": {"secretName": name}}, {"name": "b", "csi": {"driver": "files"}}]
        text += with_pods("Deployment", name, container, serviceAccountName=name, volumes=volumes)
        text += manifest("rbac.authorization.k8s.io/v1", "Role", {"name": name})
        text += manifest("policy/v1", "PodDisruptionBudget", {"name": name}, spec={"minAvailable": 1})
    lines = warnings(full, text)
    assert len(lines) <= 6
    assert max(map(len, lines)) < 250
    for part in ("app-0", "livenessProbe", "lifecycle", "imagePullPolicy", "csi", "Role"):
        assert part in "\n".join(lines)


def test_the_manifests_of_the_labs_have_nothing_to_warn_about(full):
    cells = (cell for path in LABS.glob("*.ipynb") for cell in json.loads(path.read_text("utf-8"))["cells"])
    sources = ("".join(cell["source"]) for cell in cells)
    texts = [source.partition("\n")[2] for source in sources if source.startswith("%%kubectl")]
    texts += [path.read_text("utf-8") for path in LABS.glob("manifests/*.yaml")]
    objects = [document.value for text in texts for document in documents(text)]
    assert len(objects) > 30
    for obj in objects:
        assert list(ignored_fields(obj, full.state.gates)) == []
    for path in LABS.glob("manifests/*.yaml"):
        for document in documents(path.read_text("utf-8")):
            assert list(strict_problems(document.value, full.state.gates)) == []


MISTAKES = {
    'unknown field "spec.selector.app"': workload("Deployment", "web", selector={"app": "web"}),
    'unknown field "spec.replica"': workload("Deployment", "web", replica=2),
    'Unsupported value: "nvidia.com/gpu"': with_pods("Deployment", resources={"limits": {GPU: 1}}),
    'volumeMounts[0].name: Not found: "data"': with_pods(
        "DaemonSet", container={"volumeMounts": [{"name": "data", "mountPath": "/data"}]}
    ),
    'volumes[1].name: Duplicate value: "a"': pod("web", volumes=[{"name": "a"}, {"name": "a"}]),
    "env[0].name: Required value": with_pods("StatefulSet", container={"env": [{"value": "1"}]}),
    "securityContext.privileged": with_pods("Job", container={"securityContext": {"privileged": "true"}}),
    "cannot be both set": manifest(
        "policy/v1", "PodDisruptionBudget", {"name": "web"}, spec={"minAvailable": 1, "maxUnavailable": 1}
    ),
}


@pytest.mark.parametrize(("message", "text"), MISTAKES.items(), ids=range(len(MISTAKES)))
def test_kubectl_rejects_mistakes_that_cluster_apply_accepts(message, text):
    with Cluster(version="1.34", transport="memory") as cluster:
        position = cluster.position
        assert message in cluster.kubectl("apply -f -", text, check=False)
        assert cluster.position == position
        assert cluster.apply(text).objects


def test_a_mistake_from_cluster_apply_does_not_block_other_changes(full):
    full.apply(with_pods("Deployment", container={"volumeMounts": [{"name": "data", "mountPath": "/data"}]}))
    assert full.kubectl("scale deploy web --replicas 2") == "deployment.apps/web scaled"
    assert full.kubectl("apply -f -", full.kubectl("edit deploy web").replace("app:1", "app:2")).endswith(
        "configured"
    )


@pytest.mark.parametrize(
    ("version", "kind", "intended"),
    [
        ("v1", "Configmap", "ConfigMap"),
        ("apps/v1", "Deploymnet", "Deployment"),
        ("app/v1", "Deployment", "apps/v1"),
        ("v1", "Secrets", "Secret"),
    ],
)
def test_a_misspelled_kind_or_group_is_an_error(cluster, version, kind, intended):
    for verb in ("apply", "delete"):
        with pytest.raises(KubectlError) as caught:
            cluster.kubectl(f"{verb} -f -", manifest(version, kind, {"name": "web"}))
        assert intended in caught.value.hints[0]


def test_delete_skips_the_kinds_that_apply_skipped(cluster):
    apply(cluster, workload("Job", "train"))
    text = SECRET + manifest("batch.volcano.sh/v1alpha1", "Job", {"name": "train"}) + pod("web")
    apply(cluster, text)
    assert 'pod "web" deleted' in cluster.kubectl("delete -f -", text)
    assert cluster.kubectl("get jobs -o name") == "job.batch/train"


def test_a_pending_claim_names_its_missing_class_until_it_is_bound(cluster):
    spec = {
        "storageClassName": "fast",
        "accessModes": ["ReadWriteOnce"],
        "resources": {"requests": {"storage": 1}},
    }
    apply(cluster, manifest("v1", "PersistentVolumeClaim", {"name": "models"}, spec=spec))
    for command in ("events", "describe pvc models"):
        assert 'storageclass.storage.k8s.io "fast" not found' in cluster.kubectl(command)
    apply(
        cluster,
        manifest("storage.k8s.io/v1", "StorageClass", {"name": "fast"}, provisioner="example.com/disks"),
    )
    cluster.advance(60)
    described = cluster.kubectl("describe pvc models")
    assert "Bound" in described
    assert "not found" not in described


def test_get_service_shows_node_ports(cluster):
    ports = [{"name": "a", "port": 80, "nodePort": 30080}, {"name": "b", "port": 81}]
    apply(cluster, manifest("v1", "Service", {"name": "lab"}, spec={"type": "NodePort", "ports": ports}))
    chosen, assigned = rows(cluster, "get svc")[0]["PORT(S)"].split(",")
    assert chosen == "80:30080/TCP"
    assert 30000 <= int(assigned.removeprefix("81:").removesuffix("/TCP")) <= 32767


def test_a_job_without_labels_gets_those_of_its_template_and_keeps_them(full):
    apply(full, workload("Job", "tune"))
    assert full.kubectl("get jobs -l app=tune -o name") == "job.batch/tune"
    full.kubectl("label job tune team=ml")
    assert full.kubectl("get jobs -l app=tune,team=ml -o name") == "job.batch/tune"


def test_undo_restores_the_change_cause(full):
    apply(full, workload("Deployment", "web"))
    full.kubectl("annotate deploy web kubernetes.io/change-cause=first")
    full.kubectl("set image deploy/web main=app:2")
    full.kubectl("annotate deploy web kubernetes.io/change-cause=second")
    full.kubectl("rollout undo deploy/web")
    assert full.kubectl("rollout history deploy/web").split()[-4:] == ["2", "second", "3", "first"]


@pytest.mark.parametrize("controllers", [False, True])
def test_a_daemon_set_does_not_count_pods_on_nodes_where_it_is_not_desired(controllers):
    with Cluster(nodes=2, controllers=controllers, transport="memory") as cluster:
        apply(cluster, workload("DaemonSet", "agent"))
        cluster.kubectl("taint node gpu-node-1 maintenance=soon:NoSchedule")
        assert cluster.kubectl("get ds --no-headers").split()[1:6] == ["1"] * 5


def test_describe_lists_the_completed_indexes_of_a_job(full):
    template = {
        "spec": {"restartPolicy": "Never", "containers": [{"name": "a", "image": "a", "command": ["true"]}]}
    }
    apply(full, workload("Job", "sweep", completionMode="Indexed", completions=4, template=template))
    full.kubectl("wait job/sweep --for condition=Complete")
    assert full.kubectl("describe job sweep | grep Indexes").split() == ["Completed", "Indexes:", "0-3"]
