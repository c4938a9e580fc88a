"""A repair exercise's goal is ticked exactly when its sentence is true, whichever way the reader got there."""

from contextlib import contextmanager

import pytest

from kubedev.course import load_lesson
from kubedev.course.lab05.machines import kubelet_yaml
from kubedev.course.lab19._incident import Incident


@contextmanager
def started(number, name):
    scenario = load_lesson(number).scenarios[name]()
    with scenario.start() as cluster:
        yield scenario, cluster


def replace_pod(cluster, name, *containers):
    spec = f"{{containers: [{', '.join(containers)}]}}"
    cluster.kubectl(
        "apply --force -f -", f"{{apiVersion: v1, kind: Pod, metadata: {{name: {name}}}, spec: {spec}}}"
    )


def container(limits, name="main"):
    return f"{{name: {name}, image: example.com/{name}, resources: {{limits: {{{limits}}}}}}}"


def test_a_pod_without_a_gpu_is_not_aligned_with_one():
    with started("05", "still-slow") as (scenario, cluster):
        scenario.solution(cluster)
        replace_pod(cluster, "trainer", container("cpu: 2, memory: 8Gi"))
        assert scenario.progress(cluster) == [True, False, True]


def test_a_preemption_still_counts_after_its_event_has_expired():
    with started("11", "priority-without-preemption") as (scenario, cluster):
        scenario.solution(cluster)
        cluster.advance(7200)
        assert all(scenario.progress(cluster))


def test_a_pod_whose_limit_is_below_the_peak_does_not_survive_the_night():
    with started("12", "next-night") as (scenario, cluster):
        replace_pod(cluster, "trainer", container("cpu: 1, memory: 27Gi, nvidia.com/gpu: 1"))
        assert scenario.progress(cluster) == [True, True, False, False]


def test_a_core_that_two_containers_share_is_not_whole():
    with started("13", "unpinned-server") as (scenario, cluster):
        main = container("cpu: 3, memory: 8Gi, nvidia.com/gpu: 1")
        replace_pod(cluster, "model-server", main, container("cpu: 1, memory: 128Mi", "metrics"))
        assert scenario.progress(cluster) == [True, True, False, False]


def test_a_pod_that_slipped_past_the_taint_breaks_the_reservation():
    with started("17", "new-node") as (scenario, cluster):
        cluster.kubectl("taint node gpu-node-2 team-")
        cluster.kubectl("taint node gpu-node-2 team=research:NoSchedule")
        assert not scenario.progress(cluster)[-1]


@pytest.mark.slow
@pytest.mark.parametrize(("number", "name"), [("18", "stalled-jobs"), ("19", "incident-13")])
def test_a_complete_job_stays_complete_without_its_pods(number, name):
    with started(number, name) as (scenario, cluster):
        scenario.solution(cluster)
        cluster.advance(3600)
        assert "deleted" in cluster.kubectl("delete pods --field-selector status.phase=Succeeded")
        assert all(scenario.progress(cluster))


@pytest.mark.slow
@pytest.mark.parametrize(
    ("number", "name", "job", "pods"),
    [("18", "stalled-jobs", "translate", 5), ("19", "incident-13", Incident(13, 0).site.target.name, 3)],
)
def test_a_job_that_ran_one_pod_at_a_time_does_not_pass(number, name, job, pods):
    with started(number, name) as (scenario, cluster):
        cluster.kubectl(f"patch job {job} -p 'spec: {{parallelism: 1}}'")
        cluster.advance(4000)
        cluster.kubectl(f"patch job {job} -p 'spec: {{parallelism: {pods}}}'")
        assert not all(scenario.progress(cluster))


def test_a_pod_on_a_deleted_node_is_not_working():
    with started("17", "new-node") as (scenario, cluster):
        scenario.solution(cluster)
        cluster.kubectl("delete node gpu-node-1")
        assert scenario.progress(cluster) == [True, False, True]


def test_a_pod_that_got_in_while_the_policy_was_relaxed_does_not_pass():
    with started("06", "idle-node") as (scenario, cluster):
        cluster.apply(kubelet_yaml("best-effort"))
        cluster.kubectl("delete pod trainer")
        replace_pod(cluster, "trainer", container("cpu: 4, memory: 8Gi, nvidia.com/gpu: 3"))
        cluster.apply(kubelet_yaml("restricted"))
        assert scenario.progress(cluster) == [True, True, False]
        scenario.solution(cluster)
        assert all(scenario.progress(cluster))


def test_the_scheduler_would_not_use_a_cordoned_node():
    with started("10", "packing-the-wrong-thing") as (scenario, cluster):
        scenario.solution(cluster)
        cluster.kubectl("cordon gpu-node-2")
        assert scenario.progress(cluster) == [True, False, True]


def test_a_sidecar_counts_as_a_container():
    with started("13", "unpinned-server") as (scenario, cluster):
        metrics = container("cpu: 500m, memory: 128Mi", "metrics").replace("{", "{restartPolicy: Always, ", 1)
        main = container("cpu: 4, memory: 8Gi, nvidia.com/gpu: 1")
        spec = f"{{initContainers: [{metrics}], containers: [{main}]}}"
        cluster.kubectl(
            "apply --force -f -",
            f"{{apiVersion: v1, kind: Pod, metadata: {{name: model-server}}, spec: {spec}}}",
        )
        assert all(scenario.progress(cluster))


@pytest.mark.slow
@pytest.mark.parametrize(
    ("number", "name"),
    [
        ("00", "stuck-workloads"),
        ("03", "same-symptom"),
        ("16", "repartitioned-node"),
        ("17", "new-node"),
        ("19", "incident-1"),
    ],
)
def test_a_fix_that_loses_the_plugin_again_is_not_praised_as_before(number, name):
    with started(number, name) as (scenario, cluster):
        scenario.solution(cluster)
        assert all(scenario.progress(cluster))
        before = scenario.after_pass(cluster)
        patch = "spec: {template: {spec: {nodeSelector: {rack: none}}}}"
        cluster.kubectl(f"-n kube-system patch ds nvidia-device-plugin -p '{patch}'")
        assert not all(scenario.progress(cluster)) or len(scenario.after_pass(cluster)) > len(before)


@pytest.mark.slow
@pytest.mark.parametrize(
    "change", ["scale deployment {} --replicas=2", "set resources deployment {} --limits=nvidia.com/gpu=2"]
)
def test_asking_for_more_counts_as_changing_the_workload(change):
    with started("19", "incident-1") as (scenario, cluster):
        cluster.kubectl(change.format(Incident(1, 0).site.target.name))
        assert not scenario.progress(cluster)[1]


@pytest.mark.slow
def test_a_false_label_counts_for_as_long_as_the_pod_that_it_let_in():
    site, label = Incident(6, 0).site, "nvidia.com/gpu.product"
    with started("19", "incident-6") as (scenario, cluster):
        for model in (site.target.pod_spec["nodeSelector"][label], cluster.node(site.node).labels[label]):
            cluster.kubectl(f"label node {site.node} {label}={model} --overwrite")
        assert scenario.progress(cluster) == [True, True, True, True, False]
        scenario.solution(cluster)
        cluster.kubectl(f"delete pods -l app={site.target.name}")
        assert all(scenario.progress(cluster))
