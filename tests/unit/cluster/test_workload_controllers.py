"""`Cluster(controllers=True)`: workloads replace and update their pods, and commands exit on the simulated clock."""

import json
import re
from collections import Counter

import pytest

from kubedev import Cluster
from kubedev.api.manifests import ManifestError
from kubedev.cluster.history import History
from kubedev.kubectl.errors import KubectlError

GPU = "nvidia.com/gpu"
DAY = 86400


def workload(kind, name, gpus=1, image="cuda:1", command=(), pod=None, **spec):
    container = {"name": "main", "image": image, "command": list(command)}
    container["resources"] = {"limits": {GPU: gpus}} if gpus else {}
    pod_spec = {"containers": [container], "restartPolicy": "Never" if kind == "Job" else "Always"}
    spec["template"] = {"metadata": {"labels": {"app": name}}, "spec": pod_spec | (pod or {})}
    if kind != "Job":
        spec["selector"] = {"matchLabels": {"app": name}}
    version = "batch/v1" if kind == "Job" else "apps/v1"
    return {"apiVersion": version, "kind": kind, "metadata": {"name": name}, "spec": spec}


def quota(**hard):
    return {"apiVersion": "v1", "kind": "ResourceQuota", "metadata": {"name": "team"}, "spec": hard}


def gpu_quota(count):
    return quota(hard={f"requests.{GPU}": count})


def apply(cluster, *objects):
    return cluster.kubectl("apply -f -", "\n---\n".join(map(json.dumps, objects)))


def pods(cluster, app=None):
    found = cluster.state.store.pods.values()
    return [pod for pod in found if pod.namespace == "default" and app in (None, pod.labels.get("app"))]


def phases(cluster, app=None):
    return Counter(pod.phase for pod in pods(cluster, app))


def images(cluster):
    return Counter((pod.containers[0].image, pod.phase) for pod in pods(cluster))


def get(cluster, name):
    return json.loads(cluster.kubectl(f"get {name} -o json"))


def conditions(cluster, name):
    return {c["type"]: (c["status"], c["reason"]) for c in get(cluster, name)["status"].get("conditions", [])}


def messages(cluster, reason):
    events = get(cluster, "events")["items"]
    return [event["message"] for event in events if event["reason"] == reason]


def states_since(cluster, step):
    return [cluster.history[index].state for index in range(step, len(cluster.history))]


def make_cluster(transport="memory", **options):
    cluster = Cluster(nodes=2, gpus=4, controllers=True, transport=transport, plugins="thread", **options)
    cluster.apply("nvidia-device-plugin")
    return cluster


@pytest.fixture
def cluster():
    with make_cluster() as made:
        yield made


# Deployments


def test_deployment_replaces_a_deleted_pod_and_its_pods_go_with_it(cluster):
    apply(cluster, workload("Deployment", "web", replicas=2))
    before = {pod.name for pod in pods(cluster)}
    assert all(re.fullmatch("web-[4-9b-f]{6,10}-[a-z2-9]{5}", name) for name in before)
    cluster.delete(min(before))
    assert phases(cluster) == {"Running": 2}
    assert {pod.name for pod in pods(cluster)} & before == {max(before)}
    cluster.kubectl("delete deployment web")
    assert not pods(cluster)
    assert not get(cluster, "replicasets")["items"]


@pytest.mark.parametrize(("surge", "unavailable"), [(1, 0), (0, 1), (2, 2)])
def test_rolling_update_stays_within_its_limits(cluster, surge, unavailable):
    strategy = {"rollingUpdate": {"maxSurge": surge, "maxUnavailable": unavailable}}
    apply(cluster, workload("Deployment", "web", replicas=5, strategy=strategy))
    start = cluster.position
    apply(cluster, workload("Deployment", "web", replicas=5, strategy=strategy, image="cuda:2"))
    live = [
        [
            pod
            for pod in state.store.pods.values()
            if pod.namespace == "default" and pod.deletion_timestamp is None
        ]
        for state in states_since(cluster, start)
    ]
    assert max(map(len, live)) <= 5 + surge
    assert min(sum(pod.phase == "Running" for pod in some) for some in live) == 5 - unavailable
    assert images(cluster) == {("cuda:2", "Running"): 5}


def test_rollout_without_a_spare_gpu_stalls_until_it_is_recreated(cluster):
    apply(cluster, workload("Deployment", "web", gpus=4, replicas=2))
    apply(cluster, workload("Deployment", "web", gpus=4, replicas=2, image="cuda:2"))
    cluster.advance(599)
    assert images(cluster) == {("cuda:1", "Running"): 2, ("cuda:2", "Pending"): 1}
    assert conditions(cluster, "deploy/web")["Progressing"] == ("True", "ReplicaSetUpdated")
    cluster.advance(2)
    assert conditions(cluster, "deploy/web")["Progressing"] == ("False", "ProgressDeadlineExceeded")
    apply(
        cluster,
        workload("Deployment", "web", gpus=4, replicas=2, image="cuda:2", strategy={"type": "Recreate"}),
    )
    assert images(cluster) == {("cuda:2", "Running"): 2}
    assert conditions(cluster, "deploy/web")["Progressing"] == ("True", "NewReplicaSetAvailable")


def test_an_earlier_template_reuses_its_replica_set(cluster):
    for image in ("cuda:1", "cuda:2", "cuda:1"):
        apply(cluster, workload("Deployment", "web", image=image))
    found = get(cluster, "replicasets")["items"]
    revisions = {rs["metadata"]["annotations"]["deployment.kubernetes.io/revision"]: rs for rs in found}
    assert {number: rs["spec"]["replicas"] for number, rs in revisions.items()} == {"2": 0, "3": 1}


@pytest.mark.parametrize("kind", ["Deployment", "StatefulSet", "DaemonSet", "Job"])
def test_applying_what_get_printed_replaces_no_pod(cluster, kind):
    apply(cluster, workload(kind, "web", image="cuda"))
    before = pods(cluster)
    apply(cluster, get(cluster, f"{kind}/web"))
    assert pods(cluster) == before


def test_scaling_a_stalled_rollout_is_proportional():
    """The example under "Proportional scaling" in Kubernetes' documentation of Deployments."""
    strategy = {"rollingUpdate": {"maxSurge": 3, "maxUnavailable": 2}}
    with make_cluster() as cluster:
        apply(cluster, workload("Deployment", "web", gpus=0, replicas=10, strategy=strategy))
        for replicas, sizes in ((10, [5, 8]), (15, [7, 11])):
            apply(cluster, workload("Deployment", "web", gpus=5, replicas=replicas, strategy=strategy))
            assert sorted(rs["spec"]["replicas"] for rs in get(cluster, "rs")["items"]) == sizes


def test_min_ready_seconds_paces_a_rollout(cluster):
    apply(cluster, workload("Deployment", "web", minReadySeconds=30))
    cluster.advance(30)
    apply(cluster, workload("Deployment", "web", minReadySeconds=30, image="cuda:2"))
    cluster.advance(29)
    assert phases(cluster) == {"Running": 2}
    cluster.advance(1)
    assert images(cluster) == {("cuda:2", "Running"): 1}


def test_preempted_pod_is_replaced(cluster):
    apply(cluster, workload("Deployment", "web", gpus=4, replicas=2))
    urgent = {"priorityClassName": "system-cluster-critical"}
    apply(cluster, workload("Job", "urgent", gpus=4, command=["sleep", "60"], pod=urgent))
    assert phases(cluster, "web") == {"Running": 1, "Pending": 1}
    cluster.advance(90)
    assert phases(cluster) == {"Running": 2, "Succeeded": 1}


def test_relabeled_pod_is_released_and_replaced(cluster):
    apply(cluster, workload("Deployment", "web"))
    cluster.kubectl(f"label pod {pods(cluster)[0].name} app=debug --overwrite")
    assert [bool(pod.owner_references) for pod in pods(cluster)] == [False, True]


@pytest.mark.slow
def test_rejected_pods_pile_up_to_a_limit_and_a_repair_still_works(cluster):
    cluster.kubectl("label node gpu-node-1 pool=b")
    pinned = {"nodeName": "gpu-node-1", "nodeSelector": {"pool": "a"}}
    apply(cluster, workload("Deployment", "web", gpus=0, pod=pinned))
    assert phases(cluster) == {"Failed": 1}
    cluster.advance(5)
    assert 10 < phases(cluster)["Failed"] < 100
    cluster.advance(DAY)
    assert phases(cluster) == {"Failed": 100}
    assert "Warning:" in cluster.kubectl("get pods")
    cluster.kubectl("label node gpu-node-1 pool=a --overwrite")
    assert phases(cluster) == {"Failed": 100, "Running": 1}
    assert "Warning:" not in cluster.kubectl("get pods")


@pytest.mark.parametrize("kind", ["Deployment", "StatefulSet"])
def test_pods_that_are_evicted_at_once_are_replaced_as_the_clock_advances(cluster, kind):
    cluster.kubectl("taint node gpu-node-1 broken:NoExecute")
    apply(cluster, workload(kind, "web", gpus=0, pod={"nodeName": "gpu-node-1"}))
    cluster.advance(2)
    cluster.kubectl("taint node gpu-node-1 broken:NoExecute-")
    cluster.advance(1)
    assert phases(cluster)["Running"] == 1


@pytest.mark.parametrize("kind", ["Deployment", "StatefulSet"])
def test_pod_that_is_rejected_after_a_reboot_is_replaced(cluster, kind):
    apply(cluster, workload(kind, "web"))
    (before,) = pods(cluster)
    cluster.restart_kubelet(reboot=True, node=before.node_name)
    assert [pod.uid != before.uid for pod in pods(cluster) if pod.phase == "Running"] == [True]


# StatefulSets and DaemonSets


def test_stateful_set_starts_in_order_and_updates_down_to_its_partition(cluster):
    apply(cluster, workload("StatefulSet", "db", gpus=3, replicas=4))
    assert {pod.name: pod.phase for pod in pods(cluster)} == {
        "db-0": "Running",
        "db-1": "Running",
        "db-2": "Pending",
    }
    cluster.kubectl("delete statefulset db")
    apply(cluster, workload("StatefulSet", "db", replicas=3))
    strategy = {"rollingUpdate": {"partition": 1}}
    apply(cluster, workload("StatefulSet", "db", replicas=3, image="cuda:2", updateStrategy=strategy))
    cluster.delete("db-0")
    assert [(pod.name, pod.containers[0].image) for pod in pods(cluster)] == [
        ("db-2", "cuda:2"),
        ("db-1", "cuda:2"),
        ("db-0", "cuda:1"),
    ]


def test_stateful_set_creates_a_claim_for_each_pod(cluster):
    spec = {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Gi"}}}
    claims = [{"metadata": {"name": "data"}, "spec": spec}]
    options = {"replicas": 2, "volumeClaimTemplates": claims, "podManagementPolicy": "Parallel"}
    apply(cluster, workload("StatefulSet", "db", **options))
    assert list(cluster.state.store.storage.claims) == ["default/data-db-0", "default/data-db-1"]
    assert [pod.volumes[0].claim_name for pod in pods(cluster)] == ["data-db-0", "data-db-1"]


@pytest.mark.parametrize(("limits", "fewest"), [({}, 1), ({"maxSurge": 1, "maxUnavailable": 0}, 2)])
def test_daemon_set_updates_one_node_at_a_time(cluster, limits, fewest):
    strategy = {"rollingUpdate": limits}
    apply(cluster, workload("DaemonSet", "agent", updateStrategy=strategy))
    start = cluster.position
    apply(cluster, workload("DaemonSet", "agent", updateStrategy=strategy, image="cuda:2"))
    running = [
        sum(pod.labels.get("app") == "agent" and pod.phase == "Running" for pod in state.store.pods.values())
        for state in states_since(cluster, start)
    ]
    assert (min(running), max(running)) == (fewest, fewest + 1)
    assert images(cluster) == {("cuda:2", "Running"): 2}


# Jobs and commands


def test_job_runs_its_completions_and_frees_its_gpus(cluster):
    options = {"parallelism": 2, "completions": 3, "completionMode": "Indexed"}
    apply(cluster, workload("Job", "train", gpus=4, command=["sleep", "30"], **options))
    cluster.advance(59)
    assert phases(cluster) == {"Succeeded": 2, "Running": 1}
    cluster.advance(100)
    assert cluster.kubectl("get job train --no-headers").split()[:4] == ["train", "Complete", "3/3", "60s"]
    assert get(cluster, "job/train")["status"]["completedIndexes"] == "0-2"


def test_failed_job_pods_are_replaced_after_10_and_20_seconds(cluster):
    apply(cluster, workload("Job", "train", command=["false"], backoffLimit=2))
    cluster.advance(1000)
    assert [pod.creation_timestamp for pod in pods(cluster)] == [0, 10, 30]
    assert conditions(cluster, "job/train")["Failed"] == ("True", "BackoffLimitExceeded")


def test_restarts_count_toward_the_backoff_limit(cluster):
    apply(
        cluster,
        workload("Job", "train", command=["false"], backoffLimit=3, pod={"restartPolicy": "OnFailure"}),
    )
    cluster.advance(1000)
    assert not pods(cluster)
    assert conditions(cluster, "job/train")["Failed"] == ("True", "BackoffLimitExceeded")


def test_job_deadline_and_ttl(cluster):
    apply(cluster, workload("Job", "train", activeDeadlineSeconds=50, ttlSecondsAfterFinished=20))
    cluster.advance(69)
    assert conditions(cluster, "job/train")["Failed"] == ("True", "DeadlineExceeded")
    cluster.advance(1)
    assert not get(cluster, "jobs")["items"]


def test_jobs_applied_together_deadlock_until_one_is_suspended(cluster):
    command = ["gpu-workload", "--seconds", "60", "--wait-for-peers"]
    options = {"gpus": 2, "command": command, "parallelism": 3, "completions": 3}
    apply(cluster, workload("Job", "a", **options), workload("Job", "b", **options))
    cluster.advance(600)
    assert phases(cluster, "a") == phases(cluster, "b") == {"Running": 2, "Pending": 1}
    apply(cluster, workload("Job", "b", suspend=True, **options))
    cluster.advance(70)
    assert phases(cluster) == {"Succeeded": 3}
    apply(cluster, workload("Job", "b", suspend=False, **options))
    cluster.advance(70)
    assert phases(cluster) == {"Succeeded": 6}
    assert "failed" not in get(cluster, "job/b")["status"]


def test_init_container_sleeps_before_the_app_starts(cluster):
    init = {"initContainers": [{"name": "download", "image": "busybox:1", "command": ["sleep", "20"]}]}
    apply(cluster, workload("Deployment", "web", pod=init))
    cluster.advance(19)
    assert phases(cluster) == {"Pending": 1}
    cluster.advance(1)
    assert phases(cluster) == {"Running": 1}


def test_days_pass_in_few_steps_and_restarts_are_still_counted(cluster):
    apply(cluster, workload("Deployment", "crash", command=["false"]), workload("Deployment", "big", gpus=5))
    apply(cluster, workload("Job", "train", command=["sleep", "1d"]))
    start = cluster.position
    cluster.advance(3 * DAY)
    assert cluster.position - start < 3000
    (status,) = get(cluster, f"pod/{pods(cluster, 'crash')[0].name}")["status"]["containerStatuses"]
    assert status["restartCount"] == pytest.approx(3 * DAY / 300, abs=10)
    assert get(cluster, "job/train")["status"]["completionTime"] == "2025-01-02T00:00:00Z"
    assert messages(cluster, "FailedScheduling")


# Quotas and invalid input


def test_quota_stops_a_deployment_until_it_is_raised(cluster):
    apply(cluster, gpu_quota(3), workload("Deployment", "web", gpus=2, replicas=3))
    cluster.advance(DAY)
    assert phases(cluster) == {"Running": 1}
    (message,) = messages(cluster, "FailedCreate")
    amounts = f"requested: requests.{GPU}=2, used: requests.{GPU}=2, limited: requests.{GPU}=3"
    assert message.endswith(f"is forbidden: exceeded quota: team, {amounts}")
    assert conditions(cluster, "deploy/web")["ReplicaFailure"] == ("True", "FailedCreate")
    apply(cluster, gpu_quota(6))
    assert phases(cluster) == {"Running": 3}
    assert get(cluster, "quota/team")["status"]["used"] == {f"requests.{GPU}": "6"}
    assert "ReplicaFailure" not in conditions(cluster, "deploy/web")


@pytest.mark.parametrize(
    ("hard", "error"),
    [
        ({f"requests.{GPU}": 0}, "exceeded quota: team"),
        ({"limits.cpu": 1}, "must specify limits.cpu for: main"),
    ],
)
def test_quota_rejects_a_bare_pod(cluster, hard, error):
    apply(cluster, quota(hard=hard))
    spec = workload("Job", "train")["spec"]["template"]["spec"]
    with pytest.raises(KubectlError, match=rf"^Error from server \(Forbidden\).*{error}"):
        apply(cluster, {"apiVersion": "v1", "kind": "Pod", "metadata": {"name": "train"}, "spec": spec})
    assert not pods(cluster)


def test_quota_on_gpu_limits_warns_and_counts_nothing(cluster):
    assert "Warning" in apply(cluster, quota(hard={f"limits.{GPU}": 0}), workload("Deployment", "web"))
    assert phases(cluster) == {"Running": 1}


@pytest.mark.parametrize(
    "name",
    [
        "gpu.nvidia.com.deviceclass.resource.k8s.io/devices",
        "fast.storageclass.storage.k8s.io/requests.storage",
    ],
)
def test_quota_on_a_class_warns_without_recommending_another_key(cluster, name):
    output = apply(cluster, quota(hard={name: 2}))
    assert name in output
    assert f"requests.{name}" not in output


@pytest.mark.parametrize(
    ("spec", "field"),
    [
        ({"strategy": {"type": "Rolling"}}, "spec.strategy"),
        ({"strategy": {"rollingUpdate": {"maxSurge": "two"}}}, "maxSurge"),
        ({"strategy": {"rollingUpdate": {"maxSurge": 0, "maxUnavailable": "0%"}}}, "maxUnavailable"),
        ({"strategy": {"type": "Recreate", "rollingUpdate": {"maxSurge": 1}}}, "rollingUpdate"),
        ({"strategy": "Recreate"}, "spec.strategy"),
        ({"minReadySeconds": -1}, "minReadySeconds"),
        ({"replicas": 10**6}, "replicas"),
        ({"replica": 2}, "spec.replica"),
    ],
)
def test_invalid_settings_change_nothing(cluster, spec, field):
    step = cluster.position
    with pytest.raises(KubectlError, match=field):
        apply(cluster, workload("Deployment", "web", **spec))
    assert cluster.position == step


def test_a_jobs_template_is_immutable(cluster):
    apply(cluster, workload("Job", "train"))
    with pytest.raises(ManifestError, match="field is immutable"):
        cluster.apply(json.dumps(workload("Job", "train", image="cuda:2")))


# Transports, rewinding and export


def story(cluster):
    apply(cluster, gpu_quota(6), workload("Deployment", "web", replicas=2))
    apply(cluster, workload("Job", "train", command=["sleep", "10"]))
    apply(cluster, workload("Deployment", "web", replicas=2, image="cuda:2"))
    cluster.advance(15)
    return cluster.kubectl("get deployments,jobs,pods -o wide")


@pytest.mark.slow
def test_grpc_gives_the_same_names_and_statuses(cluster):
    pytest.importorskip("grpc")
    with make_cluster("grpc") as real:
        assert story(real) == story(cluster)


def test_exported_run_replays_to_the_same_state(cluster):
    story(cluster)
    loaded = History.from_json(cluster.history.to_json()).state
    assert (loaded.store, loaded.controllers) == (cluster.state.store, cluster.state.controllers)


def test_a_fork_in_the_middle_of_a_rollout_finishes_it(cluster):
    apply(cluster, workload("Deployment", "web", replicas=2))
    start = cluster.position
    apply(cluster, workload("Deployment", "web", replicas=2, image="cuda:2"))
    for step in range(start + 1, cluster.position, 9):
        cluster.seek(step)
        cluster.advance(5)
        assert images(cluster) == {("cuda:2", "Running"): 2}
        cluster.back_to_live()


def test_without_controllers_nothing_is_replaced_and_nothing_exits():
    with Cluster(transport="memory") as cluster:
        apply(cluster, workload("Deployment", "web", gpus=0, replicas=2, command=["sleep", "1"]))
        cluster.delete("web-0")
        cluster.advance(60)
        assert [(c.phase, c.attempt) for c in cluster.state.containers.values()] == [("running", 0)]
