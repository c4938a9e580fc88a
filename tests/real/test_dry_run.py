"""`--server-dry-run`, and kubedev's own admission checks, against a real API server."""

import json

import pytest

from kubedev.api.objects import Pod
from kubedev.api.parsing.pasted_text import Remarks
from kubedev.tools.dump._pod_security import ENFORCE_LABEL, find_violations
from kubedev.tools.dump._references import check_references
from kubedev.tools.dump.sources import DumpError
from tests.real.test_live import kubedev
from tests.support.control_plane import running_control_plane

GPU = "nvidia.com/gpu"
RESTRICTED = {
    "allowPrivilegeEscalation": False,
    "runAsNonRoot": True,
    "seccompProfile": {"type": "RuntimeDefault"},
    "capabilities": {"drop": ["ALL"]},
}


def make(kind, name, api="v1", namespace=None, **fields):
    metadata = {"name": name} | ({"namespace": namespace} if namespace else {})
    return {"apiVersion": api, "kind": kind, "metadata": metadata, **fields}


def pod(namespace="default", container=None, **spec):
    main = {"name": "main", "image": "app", "resources": {"limits": {GPU: "1"}}, **(container or {})}
    return make("Pod", "new", namespace=namespace, spec={"containers": [main], **spec})


@pytest.fixture(scope="module")
def cluster(tmp_path_factory):
    """One tainted GPU node, and an API server that adds the toleration."""
    flags = ("--enable-admission-plugins=ExtendedResourceToleration", "--allow-privileged")
    with running_control_plane("1.34", tmp_path_factory.mktemp("control-plane"), *flags) as real:
        room = {"cpu": "4", "memory": "8Gi", "pods": "110", GPU: "2"}
        taints = [{"key": GPU, "value": "present", "effect": "NoSchedule"}]
        real.create(
            make("Node", "worker", spec={"taints": taints}, status={"capacity": room, "allocatable": room})
        )
        for name in ("baseline", "restricted", "limited"):
            labels = {} if name == "limited" else {ENFORCE_LABEL: name}
            real.create(make("Namespace", name) | {"metadata": {"name": name, "labels": labels}})
        for name in ("default", "baseline", "restricted", "limited"):
            real.add_service_account(name)
        hard = {f"requests.{GPU}": "1"}
        status = {"hard": hard, "used": {f"requests.{GPU}": "0"}}
        real.create(make("ResourceQuota", "gpus", namespace="limited", spec={"hard": hard}, status=status))
        for command in (
            "create clusterrole reader --verb=list --resource=nodes,pods",
            "create clusterrolebinding reader --clusterrole=reader --user=viewer",
        ):
            assert real.kubectl(command.split())[0]
        config = json.loads((real.directory / "kubeconfig").read_text("utf-8"))
        config["users"][0]["user"]["as"] = "viewer"
        (real.directory / "viewer").write_text(json.dumps(config), "utf-8")
        real.wait_for(lambda: real.kubectl(["get", "nodes", "--as=viewer"])[0], "the role binding")
        yield real


def dry_run(cluster, command, *objects, kubeconfig="kubeconfig"):
    path = cluster.directory / "new.json"
    path.write_text(json.dumps({"apiVersion": "v1", "kind": "List", "items": objects}), "utf-8")
    result = kubedev(
        cluster, command, "--live", "--server-dry-run", "--json", "-f", path, kubeconfig=kubeconfig
    )
    assert cluster.list("v1", "Pod") == []
    return json.loads(result.stdout) if result.stdout else result.stderr


def test_the_server_adds_the_toleration_and_checks_the_quota(cluster):
    report = dry_run(cluster, "why", pod("limited"))
    assert (report["pods"][0]["node"], report["uncertain"]) == ("worker", [])
    assert "exceeded quota: gpus" in dry_run(
        cluster, "why", pod("limited", {"resources": {"limits": {GPU: "2"}}})
    )


def test_replicas_share_one_dry_run_which_cannot_settle_their_quota(cluster):
    template = {"spec": pod(restartPolicy="Never")["spec"]}
    job = make("Job", "tune", "batch/v1", "limited", spec={"parallelism": 3, "template": template})
    report = dry_run(cluster, "place", job)
    assert (list(report["placed"].values()), len(report["left"])) == (["worker", "worker"], 1)
    assert "ResourceQuota gpus" in report["uncertain"][0]


def test_a_namespace_from_the_same_manifests_is_a_doubt(cluster):
    report = dry_run(cluster, "why", make("Namespace", "fresh"), pod("fresh"))
    assert 'namespaces "fresh" not found' in report["uncertain"][0]


def test_a_user_who_may_not_create_pods_is_told_so(cluster):
    assert "--server-dry-run needs" in dry_run(cluster, "why", pod(), kubeconfig="viewer")


def server_error(cluster, manifest):
    """Return why the API server rejects a pod, or "" if it accepts it."""
    try:
        cluster.request(
            "POST", f"/api/v1/namespaces/{manifest['metadata']['namespace']}/pods?dryRun=All", manifest
        )
    except AssertionError as error:
        return json.loads(str(error).partition(": ")[2])["message"]
    return ""


@pytest.mark.parametrize("level", ["baseline", "restricted"])
def test_pod_security_violations_match_the_server(cluster, level):
    contexts = [
        RESTRICTED,
        {},
        {"privileged": True},
        *({key: value for key, value in RESTRICTED.items() if key != omitted} for omitted in RESTRICTED),
        *(
            RESTRICTED | {"capabilities": {"drop": ["ALL"], "add": [name]}}
            for name in ("CHOWN", "IPC_LOCK", "NET_BIND_SERVICE")
        ),
        RESTRICTED | {"seccompProfile": {"type": "Unconfined"}},
        RESTRICTED | {"runAsUser": 0},
    ]
    specs = [
        {"hostIPC": True},
        {"volumes": [{"name": "data", "hostPath": {"path": "/data"}}]},
        {"volumes": [{"name": "data", "nfs": {"server": "files", "path": "/data"}}]},
        {"volumes": [{"name": "data", "emptyDir": {}}]},
    ]
    manifests = [pod(level, {"securityContext": context}) for context in contexts]
    manifests += [pod(level, {"securityContext": RESTRICTED}, **spec) for spec in specs]
    for manifest in manifests:
        is_rejected = "violates PodSecurity" in server_error(cluster, manifest)
        assert bool(find_violations(Pod.parse(manifest), level)) == is_rejected, manifest


@pytest.mark.parametrize(
    "manifest",
    [
        pod(container={"volumeMounts": [{"name": "shm", "mountPath": "/dev/shm"}]}),
        pod(container={"volumeDevices": [{"name": "disk", "devicePath": "/dev/disk"}]}),
        pod(container={"envFrom": [{"configMapRef": {"name": "My_Map"}}]}),
        pod(container={"envFrom": [{"configMapRef": {"name": "prefix-"}}]}),
        pod(
            container={"env": [{"name": "A", "valueFrom": {"secretKeyRef": {"name": "My_Keys", "key": "a"}}}]}
        ),
        pod(volumes=[{"name": "My_Data", "emptyDir": {}}]),
        pod(volumes=[{"name": "data", "emptyDir": {}}] * 2),
        pod(volumes=[{"name": "data", "configMap": {}}]),
        pod(volumes=[{"name": "data", "secret": {"secretName": "My_Keys"}}]),
        pod(volumes=[{"name": "data", "persistentVolumeClaim": {"claimName": "My_Data"}}]),
        *(
            pod(container={"volumeMounts": mounts}, volumes=[{"name": "data", "emptyDir": {}}])
            for mounts in ([{"name": "data"}], [{"name": "data", "mountPath": "/data"}] * 2)
        ),
        pod(container={"env": [{"name": "A", "valueFrom": {"configMapKeyRef": {"name": "settings"}}}]}),
        pod(imagePullSecrets=[{"name": "My_Keys"}]),
        pod(subdomain="My_Service"),
    ],
)
def test_reference_errors_match_the_server(cluster, manifest):
    try:
        check_references([Pod.parse(manifest)], Remarks([], []))
        ours = ""
    except DumpError as error:
        ours = str(error).partition("is invalid: ")[2].partition(". Hint")[0]
    assert ours == server_error(cluster, manifest).partition("is invalid: ")[2]


def test_stateful_sets_and_daemon_sets_keep_what_their_controllers_add(cluster):
    labels = {"app": "db"}
    spec = {
        "selector": {"matchLabels": labels},
        "template": {"metadata": {"labels": labels}, "spec": pod()["spec"]},
    }
    assert dry_run(
        cluster,
        "place",
        make(
            "DaemonSet",
            "agent",
            "apps/v1",
            spec=spec
            | {"template": spec["template"] | {"spec": pod(tolerations=[{"operator": "Exists"}])["spec"]}},
        ),
    )["placed"] == {"default/agent-worker": "worker"}
    spec["template"]["spec"] = pod(container={"volumeMounts": [{"name": "data", "mountPath": "/data"}]})[
        "spec"
    ]
    claim = {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Gi"}}}
    spec |= {"replicas": 2, "volumeClaimTemplates": [{"metadata": {"name": "data"}, "spec": claim}]}
    left = dry_run(cluster, "place", make("StatefulSet", "db", "apps/v1", spec=spec))["left"]
    assert ["unbound immediate PersistentVolumeClaims" in message for message in left.values()] == [
        True,
        True,
    ]


def test_workloads_that_real_controllers_cannot_create_pods_for(cluster):
    cluster.start_controller_manager("deployment", "replicaset", "job")
    spec = pod(container={"resources": {"limits": {GPU: "2"}}})["spec"]
    template = {"metadata": {"labels": {"app": "web"}}, "spec": spec}
    deployment = {"selector": {"matchLabels": {"app": "web"}}, "template": template}
    path, _ = cluster.create(make("Deployment", "web", "apps/v1", "limited", spec=deployment))
    job = {"template": {"spec": spec | {"restartPolicy": "Never"}}}
    cluster.create(make("Job", "tune", "batch/v1", "limited", spec=job))
    cluster.wait_for(
        lambda: "ReplicaFailure" in str(cluster.request("GET", path)), "the Deployment's condition"
    )
    for name in ("deploy/web", "job/tune"):
        result = kubedev(
            cluster, "why", "--live", name, "-n", "limited", "--json", "--strict", kubeconfig="kubeconfig"
        )
        assert (result.returncode, json.loads(result.stdout)["workload"]["blocked_by"]) == (1, "quota")
