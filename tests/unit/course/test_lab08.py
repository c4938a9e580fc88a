"""The facts that lab 08 states, and its restart timeline."""

import json

import pytest

from kubedev import Cluster
from kubedev.course import lab08
from kubedev.course.lab08.clusters import NODE, corrupt_checkpoint, inference_manifest, start_cluster
from kubedev.course.lab08.exercises import restore_allocations
from kubedev.course.pod_manifest import GPU, pod_manifest
from kubedev.views.diagrams.restart import read_restart


@pytest.mark.parametrize(
    ("name", "answer"),
    [
        ("allocatable-after-a-restart", 0),
        ("plugin-returns", "Failed"),
        ("finished-init-container", ("trainer",)),
        ("corrupted-checkpoint", ("Running", "Running", True)),
    ],
)
def test_questions_have_the_answers_that_kubernetes_gives(name, answer):
    assert lab08.ask(name).question.answer == answer


def test_kubelet_restart_restores_allocations_but_not_health():
    with start_cluster(web=True) as cluster:
        cluster.restart_kubelet()
        restart = read_restart(cluster.history, NODE)
    assert (restart.restored.allocated, restart.restored.healthy) == (("d0", "d1"), ())
    assert [one.allocatable for one in (restart.before, restart.restored, restart.after)] == [4, 0, 4]
    assert [(pod.error, pod.phase) for pod in restart.pods] == [("", "Running")] * 2


def test_reboot_fails_the_gpu_pod_and_its_entry_stays_until_the_next_allocation():
    with start_cluster(web=True) as cluster:
        cluster.restart_kubelet(reboot=True)
        cluster.start_plugin(GPU, devices=4)
        assert cluster.pod("web").phase == "Running"
        assert "no healthy devices present" in cluster.pod("trainer").message
        assert "default/trainer" in cluster.checkpoint()
        cluster.apply(pod_manifest("notebook", {GPU: 1}))
        assert "default/trainer" not in cluster.checkpoint()
        restart = read_restart(cluster.history, NODE)
    assert restart.after.allocated == ("d0", "d1")  # The later pod isn't part of the restart.
    assert restart.graph().has_edge("pod/trainer", "rejected")


def test_exited_init_container_gets_the_running_app_stopped():
    with start_cluster(inference=True) as cluster:
        cluster.restart_kubelet()
        assert {one.name for one in cluster.state.containers.values() if one.phase == "running"} == {"main"}
        assert read_restart(cluster.history, NODE).pods[1].stopped_containers == ("download",)


def test_reboot_with_a_corrupted_checkpoint_starts_the_container_without_devices():
    with start_cluster() as cluster:
        cluster.restart_kubelet(reboot=True, checkpoint=corrupt_checkpoint(cluster.checkpoint()))
        assert (cluster.pod("trainer").phase, cluster.devices_of("trainer")) == ("Running", ())


def test_request_that_differs_from_the_checkpoint_is_rejected_even_if_the_container_runs():
    with start_cluster() as other, Cluster(nodes=1, transport="memory") as cluster:
        cluster.start_plugin(GPU, devices=4)
        cluster.apply("one-gpu")
        cluster.restart_kubelet(checkpoint=other.checkpoint())
        assert f'changed request for resource "{GPU}" from 2 to 1' in cluster.pod("trainer").message


def test_the_morning_after_can_be_solved_with_deployments():
    scenario = lab08.lesson.scenarios["morning-after"]()
    with scenario.start() as broken:
        broken.kubectl(f"label node {NODE} nvidia.com/gpu.present=true")
        for manifest in (pod_manifest("trainer", {GPU: 2}), inference_manifest(init_gpus=0)):
            assert not all(scenario.progress(broken))
            pod = json.loads(manifest)
            labels = {"app": pod["metadata"]["name"]}
            template = {"metadata": {"labels": labels}, "spec": pod["spec"]}
            spec = {"selector": {"matchLabels": labels}, "template": template}
            broken.apply(json.dumps({**pod, "apiVersion": "apps/v1", "kind": "Deployment", "spec": spec}))
        assert all(scenario.progress(broken))


def test_solution_reads_a_real_checkpoint():
    with start_cluster(inference=True) as cluster:
        data = json.loads(cluster.checkpoint())["Data"]
    restored = restore_allocations(data["PodDeviceEntries"], data["RegisteredDevices"])
    assert restored == ({GPU: {"d0", "d1", "d2"}}, {GPU: set()})


def test_check_accepts_lists_and_empty_entries_for_unused_resources():
    def with_lists(entries, registered):
        allocated, healthy = restore_allocations(entries, registered)
        return {name: sorted(allocated.get(name, ())) for name in registered}, healthy

    assert lab08.check(with_lists, "restore_allocations").passed


@pytest.mark.parametrize("checkpoint", [None, "", "{not json"])
@pytest.mark.parametrize("reboot", [False, True])
@pytest.mark.parametrize(("devices", "pods"), [(1, 0), (6, 1), (64, 7)])
def test_timeline_has_a_clean_layout_for_other_nodes(devices, pods, reboot, checkpoint):
    with Cluster(nodes=1, transport="memory") as cluster:
        cluster.start_plugin(GPU, devices=devices)
        for n in range(pods):
            cluster.apply(pod_manifest(f"a-training-job-with-a-long-name-{n}", {GPU: 6}))
        cluster.restart_kubelet(reboot=reboot, checkpoint=checkpoint)
        diagram = cluster.last_restart()
    assert diagram.layout_problems() == []
    assert len(diagram.tables[1].rows) == pods


def test_timeline_needs_a_restart_and_one_resource():
    with start_cluster() as cluster:
        with pytest.raises(ValueError, match="restart_kubelet"):
            cluster.last_restart()
        cluster.start_plugin("example.com/nic", devices=2)
        cluster.restart_kubelet()
        with pytest.raises(ValueError, match=r"example\.com/nic, nvidia\.com/gpu"):
            cluster.last_restart()
        assert read_restart(cluster.history, NODE, "example.com/nic").after.allocatable == 2
