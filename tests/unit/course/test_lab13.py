"""The facts that lab 13 teaches, and its diagram for other machines."""

import pytest

from kubedev import Cluster
from kubedev.course import lab13 as lab
from kubedev.course.lab13.nodes import exclusive_cpus_of, limits_only, pod_with_containers, start_node
from kubedev.kubectl import KubectlError
from kubedev.kubelet.config import KubeletConfig
from kubedev.kubelet.cpu.cpu_topology import CPUTopology
from kubedev.kubelet.topology.merge import NUMAInfo


@pytest.fixture(autouse=True)
def _answers_go_to_a_temporary_folder(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)


def read(cluster, pod, file):
    return cluster.kubectl(f"exec {pod} -- cat /sys/fs/cgroup/{file}").strip()


def trainer(cpus):
    return pod_with_containers("trainer", main=limits_only(cpus, gpus=1))


def test_by_default_a_request_is_a_weight_and_a_limit_is_a_quota():
    with lab.explore("noisy-node") as noisy:
        assert read(noisy, "trainer", "cpu.weight") == str(1 + (4 * 1024 - 2) * 9999 // 262142) == "157"
        assert read(noisy, "trainer", "cpu.max") == "400000 100000"
        assert read(noisy, "trainer", "memory.max") == str(16 * 2**30)
        assert read(noisy, "trainer", "cpuset.cpus.effective") == "0-15"
        assert (read(noisy, "web", "cpu.max"), read(noisy, "web", "memory.max")) == ("max 100000", "max")


@pytest.mark.parametrize(
    "arguments", ["", "/etc/passwd", "cpu.max", "/sys/fs/cgroup/cpu.max /sys/fs/cgroup/io.max"]
)
def test_cat_only_reads_the_simulated_cgroup_files(arguments):
    with start_node() as cluster, pytest.raises(KubectlError, match="can't run cat"):
        cluster.kubectl(f"exec web -- cat {arguments}")


def test_exclusive_cpus_leave_the_shared_pool_and_keep_their_quota():
    with start_node() as cluster:
        cluster.apply(trainer(4))
        assert read(cluster, "trainer", "cpuset.cpus.effective") == "1-2,9-10"
        assert read(cluster, "web", "cpuset.cpus.effective") == "0,3-8,11-15"
        assert read(cluster, "trainer", "cpu.max") == "400000 100000"
        cluster.kubectl("delete pod trainer")
        assert read(cluster, "web", "cpuset.cpus.effective") == "0-15"


@pytest.mark.parametrize(("name", "answer"), [("added-proxy", (0, 0)), ("where-web-runs", 16 - 4)])
def test_the_answers_are_those_that_the_explanations_describe(name, answer):
    assert lab.lesson.questions[name]().answer == answer


@pytest.mark.parametrize(("cpus", "reason"), [(3, "SMTAlignmentError"), (4, "")])
def test_full_pcpus_only_rejects_an_odd_request(cpus, reason):
    with start_node([trainer(cpus)], option="full-pcpus-only") as cluster:
        assert cluster.pod("trainer").reason == reason


@pytest.mark.parametrize(("policy", "gpu"), [("none", "d0"), ("single-numa-node", "d2")])
def test_eight_cpus_are_only_next_to_the_gpu_with_the_topology_manager(policy, gpu):
    with start_node([trainer(8)], topology_policy=policy) as cluster:
        assert exclusive_cpus_of(cluster, "trainer") == {4, 5, 6, 7, 12, 13, 14, 15}
        assert cluster.devices_of("trainer") == (gpu,)


def test_the_other_options_do_what_the_lab_says():
    with start_node([trainer(10)], option="distribute-cpus-across-numa") as cluster:
        assert sum(cpu % 8 < 4 for cpu in exclusive_cpus_of(cluster, "trainer")) == 5
    with start_node([trainer(3)], option="distribute-cpus-across-cores") as cluster:
        assert len({cpu % 8 for cpu in exclusive_cpus_of(cluster, "trainer")}) == 3
    with start_node(option="strict-cpu-reservation") as cluster:
        assert read(cluster, "web", "cpuset.cpus.effective") == "1-7,9-15"


def test_the_kubelet_does_not_start_with_another_policy():
    with start_node([trainer(4)]) as cluster, pytest.raises(ValueError, match='policy "none" differs'):
        cluster.apply("apiVersion: kubelet.config.k8s.io/v1beta1\nkind: KubeletConfiguration\n")


@pytest.mark.parametrize(
    ("nodes", "cores", "threads"), [(1, 4, 1), (1, 8, 2), (2, 32, 2), (4, 2, 2), (8, 8, 2)]
)
def test_the_diagram_works_for_other_machines(nodes, cores, threads):
    config = KubeletConfig(
        NUMAInfo(tuple(range(nodes))),
        cpu_manager_policy="static",
        cpu_topology=CPUTopology.regular(sockets=nodes, cores=cores, threads=threads),
        reserved_system_cpus=frozenset({0}),
    )
    with Cluster(transport="memory", config=config) as cluster:
        assert cluster.cpusets().layout_problems() == []
        cluster.apply(pod_with_containers("trainer", main=limits_only(3)))
        cluster.apply(pod_with_containers("x" * 60, **{f"worker-{n}": {} for n in range(10)}))
        diagram = cluster.cpusets("trainer")
    assert diagram.layout_problems() == []
    assert len(diagram.tables[0].rows) == 11
    sizes = {len(cpus) for _, cpus in diagram.graph.nodes(data="cpus") if cpus}
    assert sizes == {3, nodes * cores * threads - 3}


def test_a_pending_pod_has_no_cpuset_to_draw():
    with start_node([trainer(40)]) as cluster, pytest.raises(ValueError, match="isn't on a node"):
        cluster.cpusets("trainer")
