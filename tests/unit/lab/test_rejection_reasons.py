"""A rejected pod's diagram gives the true reason, and `fix=True` names a change that gets the pod admitted."""

import re

import pytest

from kubedev import Cluster, Server
from kubedev.api.messages import Device
from tests.support.admissions import (
    DAEMON_SET,
    DGX,
    GPU,
    NIC,
    STATIC_MEMORY,
    TWO_SOCKETS,
    apply,
    container,
    pod,
    run,
    start,
    texts,
)

NODE = "gpu-node-1"
WHOLE_CORES = {"cpuManagerPolicyOptions": {"full-pcpus-only": "true"}}


def check(cluster, status, *facts, fix):
    """Check a rejection, the facts in its reason, and the fix. Looking for the fix must leave the cluster alone."""
    assert cluster.pod("trainer").reason == status
    state, steps = cluster.state, len(cluster.history)
    plain, fixed = cluster.alignment("trainer"), cluster.alignment("trainer", fix=True)
    assert [fact for fact in facts if not re.search(rf"\b{fact}\b", plain.description)] == [], (
        plain.description
    )
    assert re.search(fix, fixed.description.removeprefix(plain.description)), fixed.description
    assert "fix" not in plain.description
    assert not fixed.layout_problems()
    assert cluster.state is state
    assert len(cluster.history) == steps


def test_an_init_container_ties_the_second_pod_to_a_full_node():
    """https://github.com/kubernetes/kubernetes/issues/123816"""
    cluster = start(Server(cpus=64, sockets=2), "single-numa-node", reservedSystemCPUs="1")
    for name in ("first", "trainer"):
        run(cluster, name, cpu=26, init=[container("setup")])
    # Of 32 CPUs, one is reserved, and the first pod has 26 and still holds its init container's.
    facts = "init container setup", "NUMA node 0", "26 CPUs", "4 CPUs"
    check(cluster, "TopologyAffinityError", *facts, fix="Scope to pod")


def test_an_init_container_ties_a_pod_to_the_node_with_the_reserved_cpus():
    """https://github.com/kubernetes/kubernetes/issues/110306"""
    cluster = start(
        Server(cpus=32, sockets=2, threads_per_core=1), "single-numa-node", kubeReserved={"cpu": "3"}
    )
    run(cluster, cpu=14, init=[container("setup")])
    check(
        cluster, "TopologyAffinityError", "init container setup", "NUMA node 0", "13 CPUs", fix="Scope to pod"
    )


@pytest.mark.parametrize(
    ("cpus", "numa", "policy", "requests", "most"),
    [(18, 3, "restricted", (3, 4, 4, 4), 2), (28, 2, "single-numa-node", (10, 10, 6), 4)],
)
def test_free_cpus_are_scattered_over_the_nodes(cpus, numa, policy, requests, most):
    """https://github.com/kubernetes/kubernetes/issues/84597 and /84757"""
    cluster = start(Server(cpus=cpus, numa=numa, threads_per_core=1), policy)
    for index, request in enumerate(requests[:-1]):
        run(cluster, f"web-{index}", cpu=request)
    run(cluster, cpu=requests[-1])
    check(cluster, "TopologyAffinityError", f"more than {most} CPUs free", fix=f"Ask for {most} CPUs")


def test_an_init_container_is_not_blamed_if_the_pod_fits_nowhere():
    cluster = run(start(Server(), "single-numa-node"), cpu=9, init=[container("setup")])
    check(cluster, "TopologyAffinityError", "9 CPUs", "8 CPUs", fix="Ask for 7 CPUs in main")
    assert "setup" not in cluster.alignment("trainer").description


def test_an_init_containers_cpu_keeps_a_pod_from_its_nic():
    cluster = run(start(TWO_SOCKETS, "restricted"), cpu=2, nic=1, init=[container("setup")])
    check(cluster, "TopologyAffinityError", "setup", "NUMA node 0", "1 NIC", fix="Scope to pod")


@pytest.mark.parametrize(("server", "cpus", "enough"), [(TWO_SOCKETS, 16, 33), (DGX, 64, 97)])
def test_restricted_rejects_too_few_cpus(server, cpus, enough):
    cluster = run(start(server, "restricted"), cpu=cpus, gpu=8)
    check(cluster, "TopologyAffinityError", "too few CPUs", "8 GPUs", fix=f"Ask for {enough} CPUs")


def test_cpus_are_not_blamed_if_the_devices_disagree():
    cluster = run(start(DGX, "restricted"), cpu=24, gpu=4, nic=1)
    check(cluster, "TopologyAffinityError", "4 GPUs", "1 NIC", fix="best-effort")


def test_a_limit_of_zero_has_hints():
    cluster = run(start(TWO_SOCKETS, "restricted"), cpu=40, gpu=8, nic=0)
    check(cluster, "TopologyAffinityError", "0 NICs", fix="Remove the limit of 0")
    assert "0 NICs" in texts(cluster.alignment("trainer"))


def test_cpus_and_gpus_are_free_on_different_nodes():
    cluster = run(start(Server(devices={GPU: [0, 0]}), "restricted"), "web", cpu=5)
    run(cluster, cpu=4, gpu=2)
    facts = "4 CPUs only on NUMA node 1", "2 GPUs only on NUMA node 0"
    check(cluster, "TopologyAffinityError", *facts, fix="Ask for 2 CPUs")


def test_the_pod_scope_adds_up_the_containers():
    containers = container("first", cpu=6), container("second", cpu=6)
    cluster = apply(start(Server(), "single-numa-node", "pod"), pod("trainer", *containers))
    check(cluster, "TopologyAffinityError", "12 CPUs", "8 CPUs", fix="Scope to container")


def test_devices_without_a_numa_node_arent_counted():
    cluster = start(Server(), "restricted")
    cluster.start_plugin(GPU, devices=[Device("d0", numa_nodes=(0,)), Device("d1")])
    check(run(cluster, gpu=2), "TopologyAffinityError", "known NUMA node", fix="best-effort")


def test_memory_is_larger_than_a_node():
    cluster = run(start(Server(), "single-numa-node", **STATIC_MEMORY), memory="40Gi")
    check(cluster, "TopologyAffinityError", "40 GiB", "32 GiB", fix="Ask for 32Gi of memory")


def test_free_memory_is_scattered():
    cluster = start(Server(cpus=24, numa=3, memory="96Gi"), "restricted", **STATIC_MEMORY)
    run(run(cluster, "web", memory="24Gi"), "cache", memory="24Gi")
    run(run(cluster, "queue", memory="24Gi"), memory="12Gi")
    check(cluster, "UnexpectedAdmissionError", "12 GiB", "more than 8 GiB", fix="Ask for 8Gi")


def test_memory_cant_span_a_node_that_is_in_use():
    cluster = run(start(Server(), "best-effort", **STATIC_MEMORY), "web", memory="1Gi")
    check(
        run(cluster, memory="40Gi"), "UnexpectedAdmissionError", "40 GiB", "can't combine", "web", fix="32Gi"
    )


def test_other_pods_arent_blamed_if_an_empty_server_would_reject_the_pod():
    cluster = run(start(Server(), "single-numa-node", **STATIC_MEMORY), "web")
    check(run(cluster, memory="40Gi"), "UnexpectedAdmissionError", "single-numa-node", "empty", fix="32Gi")
    assert "web" not in cluster.alignment("trainer").description


def test_moving_one_pod_comes_before_a_large_cut():
    cluster = run(start(Server(cpus=128, devices={GPU: [0] * 4}), "single-numa-node"), "encoder", cpu=62)
    check(run(cluster, cpu=48, gpu=4), "TopologyAffinityError", "encoder", fix="Move encoder")


def test_reserved_cpus_are_named_if_only_they_are_in_the_way():
    cluster = run(start(Server(), "single-numa-node", reservedSystemCPUs="0,4"), cpu=8)
    check(cluster, "TopologyAffinityError", "reserve CPUs 0,4", fix="Ask for 7 CPUs")


def test_unhealthy_devices_are_named_if_only_they_are_in_the_way():
    cluster = start(Server(devices={GPU: 4}), "single-numa-node")
    for device in ("d0", "d2"):
        cluster.set_health(device, False)
    check(
        run(cluster, gpu=2),
        "TopologyAffinityError",
        "healthy",
        fix="best-effort.*2 GPUs on NUMA nodes 0 and 1",
    )


def test_cpus_and_pinned_memory_grow_together_to_match_the_gpus():
    cluster = run(start(TWO_SOCKETS, "restricted", **STATIC_MEMORY), cpu=16, gpu=8, memory="64Gi")
    check(cluster, "TopologyAffinityError", "8 GPUs", fix="33 CPUs.*257Gi of memory")


def test_the_pod_scope_shrinks_several_containers():
    containers = container("first", cpu=20, gpu=1), container("second", cpu=20, nic=1)
    cluster = run(start(TWO_SOCKETS, "single-numa-node", "pod"), "web", cpu=20)
    apply(cluster, pod("trainer", *containers))
    check(cluster, "TopologyAffinityError", "40 CPUs", fix="16 CPUs in first.*16 CPUs in second")


def test_best_effort_says_why_a_pod_is_misaligned():
    cluster = run(start(Server(devices={NIC: [0]}), "best-effort"), "web", cpu=6)
    reason = run(cluster, cpu=4, nic=1).alignment("trainer").description
    assert re.search("4 CPUs only on NUMA node 1.*1 NIC only on NUMA node 0.*web", reason)


def test_pods_with_huge_pages_land_where_a_real_kubelet_put_them():
    """The results are those of a v1.34.3 kubelet, on a machine with nine and eight 1Gi pages."""
    server = Server(cpus=32, sockets=2, devices={NIC: [1, 1]}, huge_pages={"1Gi": 17, "2Mi": 1024})
    cluster = start(server, "single-numa-node", **STATIC_MEMORY)
    for name, pages, nic, expected in [
        ("router", "9Gi", 1, "TopologyAffinityError"),
        ("firewall", "6Gi", 1, (1,)),
        ("gateway", "4Gi", 1, "TopologyAffinityError"),
        ("cache", "4Gi", None, (0,)),
        ("trainer", "6Gi", None, "UnexpectedAdmissionError"),
    ]:
        run(cluster, name, cpu=2, nic=nic, limits={"hugepages-1Gi": pages})
        assert (cluster.pod(name).reason or cluster.numa_nodes_of(name)) == expected
    check(cluster, "UnexpectedAdmissionError", "5 GiB of hugepages-1Gi", fix="Ask for 5Gi of hugepages-1Gi")


def test_half_a_core_is_rejected():
    cluster = run(start(Server(), "none", **WHOLE_CORES), cpu=3)
    check(cluster, "SMTAlignmentError", "3 CPUs", "2 CPUs", "whole cores", fix="Ask for 4 CPUs")


def test_several_containers_with_half_a_core_are_fixed_together():
    cluster = run(start(Server(), "restricted", **WHOLE_CORES), cpu=3, init=[container("setup")])
    check(cluster, "SMTAlignmentError", "setup", "1 CPU", fix="up to a multiple of 2")


def test_the_siblings_of_reserved_cpus_dont_count_as_whole_cores():
    cluster = run(start(Server(), "none", reservedSystemCPUs="0,1", **WHOLE_CORES), cpu=14)
    check(cluster, "SMTAlignmentError", "14 CPUs", "12 CPUs", fix="Ask for 12 CPUs")


@pytest.mark.parametrize(
    ("policy", "amounts", "status", "facts", "fix"),
    [
        ("restricted", {"gpu": 9}, "TopologyAffinityError", ("9 GPUs", "8 GPUs"), "No fix"),
        ("best-effort", {"gpu": 9}, "UnexpectedAdmissionError", ("9 GPUs", "8"), "No fix"),
        ("none", {"cpu": 64}, "UnexpectedAdmissionError", ("64 CPUs", "63 CPUs"), "Ask for 63 CPUs"),
        ("none", {"memory": "600Gi"}, "OutOfmemory", ("600",), "Ask for 511Gi"),
    ],
)
def test_a_pod_that_skips_the_scheduler_is_too_large(policy, amounts, status, facts, fix):
    check(run(start(TWO_SOCKETS, policy), node=NODE, **amounts), status, *facts, fix=fix)


def test_a_failing_plugin_gets_no_false_fix():
    class Broken:
        resource = GPU

        def get_device_plugin_options(self):
            return {}

        def list_and_watch(self):
            return [Device("d0", numa_nodes=(0,))]

        def allocate(self, device_ids):
            calls.append(device_ids)
            raise RuntimeError("the driver isn't loaded")

    calls = []
    cluster = start(Server(), "restricted")
    cluster.serve_plugin(Broken())
    check(run(cluster, cpu=2, gpu=1), "UnexpectedAdmissionError", "Allocate", fix="No fix")
    assert len(calls) == 1


def test_the_cause_of_this_rejection_comes_before_that_on_an_empty_server():
    cluster = run(start(Server(), "restricted", **STATIC_MEMORY), "web")
    check(
        run(cluster, cpu=2, memory="40Gi"),
        "UnexpectedAdmissionError",
        "Memory Manager.*empty.*2 CPUs",
        fix="32Gi",
    )


@pytest.mark.parametrize("names", [["fetch"], ["fetch", "unpack"]])
def test_init_containers_are_named_if_their_memory_is_in_the_way(names):
    cluster = start(Server(), "restricted", **STATIC_MEMORY)
    run(cluster, cpu=12, memory="40Gi", init=[container(name, cpu="100m") for name in names])
    check(cluster, "UnexpectedAdmissionError", *names, fix="Scope to pod")


@pytest.mark.parametrize(
    "owner", [DAEMON_SET, DAEMON_SET | {"apiVersion": "v1", "kind": "Node", "name": NODE}]
)
def test_a_pod_that_belongs_to_its_node_isnt_moved(owner):
    agent = pod("agent", container(cpu=6), nodeName=NODE)
    agent["metadata"]["ownerReferences"] = [owner]
    cluster = run(apply(start(Server(devices={GPU: [0]}), "single-numa-node"), agent), cpu=6, gpu=1)
    check(cluster, "TopologyAffinityError", "agent", owner["kind"], fix="best-effort")


@pytest.mark.parametrize("policy", ["none", "best-effort"])
def test_cpus_arent_cut_if_only_memory_is_in_the_way(policy):
    cluster = run(start(Server(cpus=32, numa=4, memory="128Gi"), policy, **STATIC_MEMORY), "web")
    cluster = run(run(cluster, "cache", cpu="100m", memory="32Gi"), cpu=24, memory="70Gi")
    check(cluster, "UnexpectedAdmissionError", "70 GiB", fix=r"Ask for 64Gi of memory instead of 70Gi\.")


def test_the_pod_scope_shrinks_the_app_when_the_init_container_fails():
    cluster = start(Server(), "restricted", "pod", **STATIC_MEMORY)
    run(run(cluster, "web", memory="18Gi"), "cache", memory="18Gi")
    run(cluster, cpu=10, memory="24Gi", init=[container("setup")])
    check(cluster, "UnexpectedAdmissionError", fix="7 CPUs in main.*14Gi of memory in main")


@pytest.mark.parametrize("policy", ["none", "restricted"])
def test_failed_gpus_are_blamed_instead_of_their_plugin(policy):
    cluster = start(Server(devices={GPU: 1}), policy)
    cluster.set_health("d0", False)
    text = run(cluster, gpu=1, node=NODE).alignment("trainer", fix=True).description
    assert "If every device were healthy" in text
    assert "device plugin" not in text


@pytest.mark.parametrize("policy", ["none", "restricted"])
@pytest.mark.parametrize("seconds", [10, 400])
def test_an_absent_plugin_is_named_before_and_after_its_grace_period(policy, seconds):
    cluster = start(Server(devices={GPU: 2}), policy)
    cluster.kill_plugin(GPU)
    cluster.advance(seconds)
    diagram = run(cluster, gpu=1, node=NODE).alignment("trainer")
    assert f"plugin for {GPU}" in diagram.description
    assert not re.search("healthy|Topology Manager", diagram.description + diagram.caption)


def test_a_node_under_pressure_turns_a_pod_away():
    best_effort = {"name": "main", "image": "example.com/app:1"}
    cluster = run(start(Server(), "restricted"), "web")
    cluster.set_usage("web", memory="64Gi")
    cluster.advance(10)
    apply(cluster, pod("trainer", best_effort, nodeName=NODE))
    check(cluster, "Evicted", "memory", fix="No fix")


def test_an_admitted_pod_needs_no_fix():
    cluster = run(Cluster(transport="memory"))
    assert cluster.alignment("trainer", fix=True).svg() == cluster.alignment("trainer").svg()
