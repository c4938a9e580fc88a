"""`place` and `why -f` with a manifest whose workloads or pods are already running, as in a Helm upgrade."""

import json

import pytest

from kubedev.__main__ import main
from kubedev.tools.dump.scheduler_view import SchedulerView
from tests.support.replicas import template, workload
from tests.support.why_world import dump, node, pod
from tests.unit.tools.why.reports import mentions

NODES = [node(f"gpu-{number}", cpu="64", gpu="8") for number in (1, 2)]
JOB_SET = {
    "apiVersion": "jobset.x-k8s.io/v1alpha2",
    "kind": "JobSet",
    "metadata": {"name": "serve"},
    "spec": {"replicatedJobs": [{"name": "main", "template": {"spec": workload("Job", 1)["spec"]}}]},
}
each_command = pytest.mark.parametrize("command", ["place", "why"])


@pytest.fixture
def run(tmp_path, capsys):
    def run(command, existing, *manifests):
        files = dump(tmp_path, *NODES, *existing), dump(tmp_path, *manifests, name="new.json")
        main([command, files[0], "-f", files[1], "--json"])
        return json.loads(capsys.readouterr().out)

    return run


def running(kind, name="serve", on="gpu-1", labels=None):
    """Return a running pod with one GPU that belongs to a workload."""
    found = pod(f"{name}-{on}", on, gpu="1")
    found["spec"]["containers"][0]["resources"]["limits"] = {"nvidia.com/gpu": "1"}
    if kind == "Deployment":
        kind, name, labels = "ReplicaSet", f"{name}-abc", {"pod-template-hash": "abc"}
    owner = {"apiVersion": "apps/v1", "kind": kind, "name": name, "uid": name, "controller": True}
    found["metadata"] |= {"labels": {"app": "serve", **(labels or {})}, "ownerReferences": [owner]}
    return found


def named(name, manifest):
    return manifest | {"metadata": {"name": name}}


def leader_worker_set(name, size=1, gpus=1):
    spec = {"leaderWorkerTemplate": {"size": size, "workerTemplate": template(gpus)}}
    return named(name, {"apiVersion": "leaderworkerset.x-k8s.io/v1", "kind": "LeaderWorkerSet", "spec": spec})


def job(gpus=8, pods=1, **spec):
    return named("train", workload("Job", pods, gpus=gpus, **spec))


@each_command
@pytest.mark.parametrize("kind", ["Deployment", "StatefulSet"])
def test_a_second_copy_of_the_replicas_doesnt_make_a_job_certain_to_fail(run, command, kind):
    assert run(command, [running(kind)], job())["certain"]
    report = run(command, [running(kind)], workload(kind, 1), job())
    assert mentions(report["uncertain"], kind, "default/serve")


@each_command
@pytest.mark.parametrize("replicas", [0, 1])
def test_a_job_may_fit_once_a_workload_is_scaled_down(run, command, replicas):
    existing = [running("Deployment"), running("Deployment", on="gpu-2")]
    report = run(command, existing, workload("Deployment", replicas), job())
    assert mentions(report["uncertain"], "default/serve")


@each_command
def test_one_warning_names_only_the_workloads_that_are_running(run, command):
    existing = [running("Deployment", "api"), running("StatefulSet", "cache"), running("Deployment", "other")]
    names = {"api": "Deployment", "cache": "StatefulSet", "new": "Deployment"}
    manifests = [named(name, workload(kind, 1)) for name, kind in names.items()]
    (warning,) = (
        line for line in run(command, existing, *manifests, job())["uncertain"] if "default/api" in line
    )
    assert [name for name in (*names, "other") if mentions(warning, f"default/{name}")] == ["api", "cache"]


@each_command
@pytest.mark.parametrize(
    ("group", "owner", "label"),
    [
        (leader_worker_set("serve"), "StatefulSet", "leaderworkerset.sigs.k8s.io/name"),
        (JOB_SET, "Job", "jobset.sigs.k8s.io/jobset-name"),
    ],
)
def test_a_workload_is_recognized_if_its_pods_have_another_owner(run, command, group, owner, label):
    existing = [running(owner, labels={label: "serve"})]
    assert mentions(run(command, existing, group, job())["uncertain"], group["kind"], "default/serve")


@each_command
def test_a_pod_that_must_run_next_to_the_running_pods_gets_the_doubt(run, command):
    """The Job only fits next to `serve`, whose node has room for it unless the second copy goes there."""
    term = {"labelSelector": {"matchLabels": {"app": "serve"}}, "topologyKey": "kubernetes.io/hostname"}
    train = job(gpus=7, affinity={"podAffinity": {"requiredDuringSchedulingIgnoredDuringExecution": [term]}})
    del train["spec"]["template"]["metadata"]
    serve = workload("Deployment", 1, nodeSelector={"kubernetes.io/hostname": "gpu-1"})
    assert mentions(run(command, [running("Deployment")], serve, train)["uncertain"], "default/serve")


@each_command
@pytest.mark.parametrize(("own", "full"), [("gpu-1", "gpu-2"), ("gpu-2", "gpu-1")])
def test_each_pod_of_a_daemon_set_is_tried_on_its_own_node(run, command, own, full):
    daemon_set = named("agent", workload("DaemonSet", gpus=8))
    del daemon_set["spec"]["replicas"]
    existing = [running("Deployment", on=own), running("Deployment", "other", full)]
    report = run(command, existing, workload("Deployment", 0), daemon_set)
    assert mentions(report["uncertain"], "default/serve")


@each_command
@pytest.mark.parametrize(
    "manifest",
    [job(gpus=16), job(nodeSelector={"pool": "typo"}), job(schedulingGates=[{"name": "wait"}]), job(gpus=1)],
    ids=["too large", "no such node", "gated", "fits"],
)
def test_an_answer_that_the_running_workload_cant_change_stays_certain(run, command, manifest):
    assert run(command, [running("Deployment")], workload("Deployment", 1), manifest)["certain"]


@each_command
def test_a_job_stays_certain_to_fail_if_other_workloads_are_in_its_way(run, command):
    others = [running("Deployment", "other", on) for on in ("gpu-1", "gpu-2")]
    assert run(command, [running("Deployment"), *others], workload("Deployment", 1), job())["certain"]


def without_replicas(kind):
    manifest = workload(kind)
    del manifest["spec"]["replicas"]
    return manifest


@each_command
@pytest.mark.parametrize("kind", ["Deployment", "StatefulSet", "ReplicaSet"])
@pytest.mark.parametrize("second_node", ["gpu-2", ""], ids=["running", "pending"])
def test_a_scaled_workload_without_replicas_is_uncertain(run, command, kind, second_node):
    existing = [running(kind), running(kind, on=second_node)]
    for manifest in (without_replicas(kind), workload(kind, None)):
        assert mentions(run(command, existing, manifest)["uncertain"], kind, "default/serve", "replicas")
    assert run(command, existing, workload(kind, 1))["certain"]


def test_a_deployments_replica_set_without_replicas_is_uncertain(run):
    existing = [running("Deployment"), running("Deployment", on="gpu-2")]
    report = run("place", existing, named("serve-abc", without_replicas("ReplicaSet")))
    assert mentions(report["uncertain"], "default/serve-abc", "replicas")


@each_command
@pytest.mark.parametrize(
    ("section", "change"),
    [
        ("status", {"phase": "Failed"}),
        ("status", {"phase": "Succeeded"}),
        ("metadata", {"deletionTimestamp": "2026-01-01T00:00:00Z"}),
        ("metadata", {"namespace": "other"}),
        ("metadata", running("ReplicaSet", "serve-def", labels={"pod-template-hash": "def"})["metadata"]),
    ],
    ids=["failed", "succeeded", "terminating", "another namespace", "a rollout"],
)
def test_a_workload_with_one_replica_doesnt_need_to_say_so(run, command, section, change):
    second = running("Deployment", on="gpu-2")
    second[section] |= change
    assert run(command, [running("Deployment"), second], without_replicas("Deployment"))["certain"]


@pytest.mark.parametrize("manifest", [workload("Job", 2), without_replicas("DaemonSet")])
def test_a_kind_that_has_no_replicas_field_stays_certain(run, manifest):
    existing = [running(manifest["kind"], on=on) for on in ("gpu-1", "gpu-2")]
    assert run("place", existing, manifest)["certain"]


def test_pods_that_a_workload_doesnt_control_arent_its_replicas(run):
    existing = [running("StatefulSet", on=on) for on in ("gpu-1", "gpu-2")]
    for one in existing:
        one["metadata"]["ownerReferences"].append({"kind": "Deployment", "name": "api", "uid": "api"})
    assert run("place", existing, named("api", without_replicas("Deployment")))["certain"]


def rule(labels, **fields):
    term = {"labelSelector": {"matchLabels": labels}, "topologyKey": "kubernetes.io/hostname", **fields}
    return {"requiredDuringSchedulingIgnoredDuringExecution": [term]}


def job_with_affinity(pods=1, **affinity):
    """Return a Job whose pods each need a whole node's GPUs."""
    train = job(pods=pods, affinity=affinity)
    train["spec"]["template"]["metadata"] = {"labels": {"app": "train"}}
    return train


ON_BOTH_NODES = [running("Deployment"), running("Deployment", on="gpu-2")]
CACHE = {"app": "cache"}
CACHE_ELSEWHERE = pod("cache") | {"metadata": {"name": "cache", "namespace": "team", "labels": CACHE}}
TEAM = {"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": "team", "labels": CACHE}}


@each_command
@pytest.mark.parametrize(
    ("partners", "near"),
    [
        ([pod("cache")], rule(CACHE)),
        ([pod("cache", "gpu-1")], rule(CACHE)),
        ([TEAM, CACHE_ELSEWHERE], rule(CACHE, namespaceSelector={"matchLabels": CACHE})),
        ([named("db", workload("StatefulSet", gpus=0))], rule({"apps.kubernetes.io/pod-index": "1"})),
        ([], rule({"app": "serve"})),
    ],
    ids=["a pod", "a pod that sets nodeName", "another namespace", "one replica", "the updated workload"],
)
def test_a_pod_that_needs_another_new_pod_gets_the_doubt(run, command, partners, near):
    """The update frees all GPUs, so the Job can run next to its partner."""
    manifests = [workload("Deployment", 1, gpus=0), *partners, job_with_affinity(podAffinity=near)]
    assert mentions(run(command, ON_BOTH_NODES, *manifests)["uncertain"], "default/serve")


NO_NODE = {"nodeSelectorTerms": [{"matchExpressions": [{"key": "typo", "operator": "Exists"}]}]}


@each_command
@pytest.mark.parametrize(
    "affinity",
    [
        {"podAffinity": rule({"app": "typo"})},
        {"podAffinity": rule(CACHE, namespaces=["team"])},
        {"podAffinity": rule({"app": "train"})},
        {"podAffinity": rule(CACHE), "podAntiAffinity": rule({"app": "web"})},
        {
            "podAffinity": rule(CACHE),
            "nodeAffinity": {"requiredDuringSchedulingIgnoredDuringExecution": NO_NODE},
        },
    ],
    ids=["no partner", "wrong namespace", "its own pods", "anti-affinity", "node affinity"],
)
def test_an_affinity_that_no_new_pod_can_satisfy_stays_certain(run, command, affinity):
    """The update only frees all the GPUs of gpu-2."""
    existing = [*ON_BOTH_NODES, running("Job", "earlier", labels={"app": "train"}), pod("web", "gpu-2")]
    manifests = [workload("Deployment", 1, gpus=0), pod("cache"), job_with_affinity(2, **affinity)]
    assert run(command, existing, *manifests)["certain"]


@each_command
def test_a_workloads_own_pods_get_only_one_warning(run, command):
    existing = [running("Deployment"), running("Deployment", on="gpu-2")]
    assert len(run(command, existing, workload("Deployment", 2, gpus=8))["uncertain"]) == 1


@pytest.mark.parametrize(
    "too_large",
    [lambda pods: job(gpus=16, pods=pods), lambda pods: leader_worker_set("train", pods, gpus=16)],
    ids=["equal pods", "pods with different labels"],
)
def test_more_pods_without_a_node_need_no_more_scheduling_cycles(run, monkeypatch, too_large):
    """`place` itself needs a cycle for each pod with different labels, so those cycles don't count."""
    cycles, decide = [], SchedulerView.decide

    def counting(view, pod, *arguments, **options):
        if options.get("preempting") is False or "job-name" in pod.labels:
            cycles.append(pod.name)
        return decide(view, pod, *arguments, **options)

    def count_cycles(pods):
        cycles.clear()
        run("place", [running("Deployment")], workload("Deployment", 1), too_large(pods))
        return len(cycles)

    monkeypatch.setattr(SchedulerView, "decide", counting)
    assert count_cycles(40) == count_cycles(2) > 0


@each_command
@pytest.mark.parametrize(
    "manifests",
    [
        [pod("serve-0"), pod("web")],
        [pod("serve-0", "gpu-2")],
        [workload("StatefulSet", 60, gpus=0)],
    ],
    ids=["pods", "a pod that sets nodeName", "many replicas"],
)
def test_a_running_pod_with_a_new_pods_name_doesnt_need_a_uid(run, command, manifests):
    handwritten, stored = pod("serve-0", "gpu-1"), pod("serve-0", "gpu-1")
    stored["metadata"]["uid"] = "1"
    assert run(command, [handwritten], *manifests) == run(command, [stored], *manifests)
