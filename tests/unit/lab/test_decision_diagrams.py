"""`Cluster.alignment`, `allocation` and `numa_nodes_of` draw the decision that the kubelet made about a pod."""

from xml.etree import ElementTree

import networkx as nx
import pytest

from kubedev import Cluster, Server
from kubedev.api.messages import Device
from kubedev.cluster import history
from tests.support.admissions import (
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
from tests.unit.lab.test_gpus import install, sliced


def marked(diagram, mark):
    return sorted(data["label"] for _, data in diagram.graph.nodes(data=True) if data.get("mark") == mark)


def deployment(name, replicas, namespace="default", **amounts):
    labels = {"app": name}
    template = {"metadata": {"labels": labels}, "spec": {"containers": [container(**amounts)]}}
    spec = {"replicas": replicas, "selector": {"matchLabels": labels}, "template": template}
    metadata = {"name": name, "namespace": namespace}
    return {"apiVersion": "apps/v1", "kind": "Deployment", "metadata": metadata, "spec": spec}


def test_gpus_and_nics_are_counted_separately():
    cluster = run(run(start(TWO_SOCKETS, "single-numa-node"), "web", cpu=4, gpu=1), cpu=12, gpu=2, nic=1)
    diagram = cluster.alignment("trainer")
    expected = {"27 CPUs free", "3 GPUs free", "no NICs", "gets 12 CPUs", "gets 2 GPUs", "gets 1 NIC"}
    assert expected <= set(texts(diagram))
    assert marked(diagram, "taken") == sorted(cluster.devices_of("trainer"))
    assert cluster.numa_nodes_of("trainer") == (1,)
    assert cluster.allocation("trainer").graph.nodes["Allocated"]["devices"] == {"d4", "d5"}
    assert cluster.allocation("trainer", resource=NIC).graph.nodes["Allocated"]["devices"] == {"n0"}


def test_later_events_dont_change_the_diagrams(tmp_path):
    cluster = run(run(start(TWO_SOCKETS, "restricted"), "web", gpu=1), cpu=4, gpu=2)
    drawn = cluster.alignment("trainer").svg(), cluster.allocation("trainer").svg()
    cluster.kubectl("delete pod web")
    run(cluster, "batch-job", cpu=8, gpu=4)
    cluster.set_health("d3", False, resource=GPU)
    cluster.restart_kubelet()
    cluster.export(tmp_path / "run.json")
    loaded = Cluster(transport="memory")
    loaded.load(tmp_path / "run.json")
    for each in (cluster, loaded):
        assert (each.alignment("trainer").svg(), each.allocation("trainer").svg()) == drawn


def test_a_pod_that_is_applied_again_gets_a_new_diagram():
    cluster = run(start(TWO_SOCKETS, "single-numa-node"), gpu=5)
    assert "TopologyAffinityError" in cluster.alignment("trainer").title
    cluster.kubectl("delete pod trainer")
    assert "gets 3 GPUs" in texts(run(cluster, gpu=3).alignment("trainer"))


def test_a_rejection_after_a_reboot_is_mentioned():
    cluster = run(start(TWO_SOCKETS, "restricted"), gpu=1)
    cluster.restart_kubelet(reboot=True)
    diagram = cluster.alignment("trainer")
    assert "gets 1 GPU" in texts(diagram)
    assert cluster.pod("trainer").reason == "UnexpectedAdmissionError"
    assert "UnexpectedAdmissionError" in diagram.caption


def test_a_dropped_admission_raises_an_error(monkeypatch):
    cluster = run(start(TWO_SOCKETS, "restricted"), gpu=1)
    monkeypatch.setattr(history, "MAX_WEIGHT", 1000)
    cluster.restart_kubelet()
    with pytest.raises(ValueError, match="dropped"):
        cluster.alignment("trainer")


def test_pods_that_are_admitted_in_one_step_see_only_earlier_pods():
    cluster = start(TWO_SOCKETS, "single-numa-node")
    requests = {"a": {"gpu": 1}, "b": {"cpu": 10}, "c": {"cpu": 40}, "d": {"cpu": 5}}
    apply(cluster, *(pod(name, container(**each), nodeName="gpu-node-1") for name, each in requests.items()))
    assert {"20 CPUs free", "32 CPUs free"} <= set(texts(cluster.alignment("c")))


def test_a_pod_that_arrives_during_a_restart_sees_the_running_pods():
    cluster = run(start(Server(), "single-numa-node"), "web", cpu=4)
    cluster.silence_kubelet()
    run(cluster, cpu=9, node="gpu-node-1")
    with pytest.raises(ValueError, match="hasn't decided"):
        cluster.alignment("trainer")
    run(cluster, "later", cpu=2, node="gpu-node-1")
    cluster.restart_kubelet()
    assert {"3 CPUs free", "8 CPUs free"} <= set(texts(cluster.alignment("trainer")))


def test_chosen_devices_dont_look_busy():
    cluster = run(run(start(TWO_SOCKETS, "restricted"), "web", gpu=1), gpu=2)
    assert marked(cluster.allocation("trainer"), "other") == list(cluster.devices_of("web"))


def test_each_container_has_its_own_diagrams():
    containers = container("logger"), container("main", cpu=4, gpu=2)
    cluster = apply(
        start(TWO_SOCKETS, "restricted"), pod("trainer", *containers, init=[container("setup", gpu=1)])
    )
    assert "gets 4 CPUs" in texts(cluster.alignment("trainer"))
    assert "`main`" in cluster.allocation("trainer").caption
    assert marked(cluster.alignment("trainer", "logger"), "reusable") == ["d0"]
    assert cluster.allocation("trainer").graph.nodes["Reusable"]["devices"] == {"d0"}
    assert marked(cluster.allocation("trainer", "setup"), "taken") == ["d0"]
    for call in (cluster.alignment, cluster.allocation):
        with pytest.raises(ValueError, match="setup, logger, main"):
            call("trainer", "mian")
    for arguments in ({"container": "logger"}, {"resource": "gpu"}):
        with pytest.raises(ValueError, match=f"{GPU} in main"):
            cluster.allocation("trainer", **arguments)


def test_the_pod_scope_shows_all_containers_together():
    containers = container("first", cpu=2, gpu=1), container("second", cpu=4, gpu=2)
    cluster = apply(start(TWO_SOCKETS, "restricted", "pod"), pod("trainer", *containers))
    assert {"gets 6 CPUs", "gets 3 GPUs"} <= set(texts(cluster.alignment("trainer")))
    assert {"gets 4 CPUs", "gets 2 GPUs", "3 GPUs"} <= set(texts(cluster.alignment("trainer", "second")))


def test_a_rejected_pod_is_drawn_at_the_container_that_failed():
    containers = container("first", gpu=1), container("second", gpu=5), container("third")
    cluster = apply(start(TWO_SOCKETS, "single-numa-node"), pod("trainer", *containers))
    diagram = cluster.alignment("trainer")
    assert {"5 GPUs", "3 GPUs free", "Rejected"} <= set(texts(diagram))
    assert cluster.allocation("trainer").svg() == diagram.svg()
    assert cluster.numa_nodes_of("trainer") == ()
    assert "gets 1 GPU" in texts(cluster.alignment("trainer", "first"))
    assert "TopologyAffinityError" in cluster.allocation("trainer", "first").caption
    with pytest.raises(ValueError, match="never got to"):
        cluster.alignment("trainer", "third")


def test_an_unschedulable_pod_gets_the_schedulers_diagram():
    cluster = run(start(TWO_SOCKETS, "restricted"), gpu=9)
    for diagram in (cluster.alignment("trainer", fix=True), cluster.allocation("trainer")):
        assert diagram.graph.has_edge("gpu-node-1", f"Insufficient {GPU}")
    apply(cluster, pod("gated", container(), schedulingGates=[{"name": "example.com/wait"}]))
    with pytest.raises(ValueError, match="hasn't decided"):
        cluster.alignment("gated")


def test_the_diagrams_show_the_pods_own_node():
    cluster = start(TWO_SOCKETS, "restricted", cluster={"nodes": 2})
    run(run(cluster, "web", cpu=8, gpu=4, node="gpu-node-1"), cpu=2, gpu=1, node="gpu-node-2")
    assert (
        marked(cluster.alignment("trainer"), "other") == marked(cluster.allocation("trainer"), "other") == []
    )
    assert "trainer" in cluster.cpusets("trainer").graph
    assert "web" not in cluster.cpusets("trainer").graph


@pytest.mark.parametrize("controllers", [False, True])
def test_a_workload_stands_for_one_of_its_pods(controllers):
    cluster = start(TWO_SOCKETS, "restricted", cluster={"controllers": controllers})
    cluster.apply("apiVersion: v1\nkind: Namespace\nmetadata: {name: team}")
    apply(
        cluster,
        deployment("trainer", 2, gpu=1),
        deployment("trainer", 1, "team", nic=1),
        deployment("idle", 0),
    )
    assert "gets 1 GPU" in texts(cluster.alignment("deploy/trainer"))
    assert marked(cluster.allocation("team/deployments.apps/trainer"), "taken") == ["n0"]
    assert cluster.numa_nodes_of("team/deploy/trainer") == (1,)
    assert "trainer" in cluster.cpusets("deploy/trainer").title
    for name, hint in (("deploy/nope", "deploy/trainer"), ("deploy/idle", "no pods"), ("nope", "trainer")):
        with pytest.raises(KeyError, match=hint):
            cluster.alignment(name)


def test_a_name_in_several_namespaces_is_not_guessed():
    cluster = start(TWO_SOCKETS, "restricted")
    for namespace, cpus in (("kube-system", 2), ("kube-public", 4)):
        apply(cluster, pod("trainer", container(cpu=cpus), namespace=namespace))
    assert "gets 4 CPUs" in texts(cluster.alignment("kube-public/trainer"))
    with pytest.raises(KeyError, match="kube-system/trainer"):
        cluster.alignment("trainer")
    assert "gets 6 CPUs" in texts(run(cluster, cpu=6).alignment("pod/trainer"))


def test_a_resource_without_a_plugin_is_named_as_left_out():
    cluster = run(start(Server(), "restricted"), limits={"example.com/license": 1}, node="gpu-node-1")
    assert "example.com/license" in cluster.alignment("trainer").caption


def test_an_unavoidable_spread_is_told_apart_from_an_avoidable_one():
    unavoidable = run(start(DGX, "restricted"), cpu=48, gpu=4).alignment("trainer")
    avoidable = run(start(TWO_SOCKETS, "none"), cpu=2, nic=1).alignment("trainer")
    assert "as few as" in unavoidable.title
    assert "as few as" not in avoidable.title


def test_memory_that_exceeds_a_numa_node_is_pointed_out():
    small, large = (
        run(start(TWO_SOCKETS, "single-numa-node"), memory=memory).alignment("trainer")
        for memory in ("4Gi", "400Gi")
    )
    assert "256 GiB" in large.caption
    assert "256 GiB" not in small.caption


def test_a_later_containers_cpus_arent_drawn_as_free():
    containers = container("model", cpu=4, nic=1), container("loader", cpu=16)
    diagram = apply(start(TWO_SOCKETS, "restricted"), pod("trainer", *containers)).alignment("trainer")
    assert "15 CPUs free" in texts(diagram)
    assert "loader" in diagram.caption


@pytest.mark.parametrize(
    ("resources", "field"),
    [
        ({"limits": {"cpu": 1}}, "limits.memory"),
        ({"limits": {"cpu": 2, "memory": "1Gi"}, "requests": {"cpu": 1}}, "requests.cpu"),
    ],
)
def test_the_field_that_keeps_a_pod_from_being_guaranteed_is_named(resources, field):
    containers = container(cpu=4, gpu=1), container("logger", resources=resources)
    caption = (
        apply(start(TWO_SOCKETS, "restricted"), pod("trainer", *containers)).alignment("trainer").caption
    )
    assert "`logger`" in caption
    assert f"`{field}`" in caption


@pytest.mark.parametrize(("policy", "slow"), [("best-effort", True), ("single-numa-node", False)])
def test_billions_of_hint_combinations_get_a_warning(policy, slow):
    server = Server(cpus=128, numa=8, devices={GPU: 8, NIC: 8})
    caption = run(start(server, policy, **STATIC_MEMORY), gpu=1, nic=1).alignment("trainer").caption
    assert (f"{255**4:,}" in caption) == ("minutes" in caption) == slow


def test_a_rejected_pod_shows_no_merged_mask():
    assert "{0, 1}" not in texts(run(start(DGX, "restricted"), cpu=24, gpu=4).alignment("trainer"))


def test_resources_with_similar_long_names_get_different_labels():
    names = [f"example.com/sriov_rdma_dual_port_{side}_{n}" for side in ("east", "west") for n in (1, 2)]
    cluster = start(Server(cpus=64, numa=8, devices={name: [0] * 3 for name in names}), "single-numa-node")
    drawn = texts(run(cluster, limits=dict.fromkeys(names, 2)).alignment("trainer"))
    for start_of_label in ("gets 2 ", "2 "):
        assert len({text for text in drawn if text.startswith(start_of_label)}) == len(names)


def test_no_container_means_the_default_one():
    cluster = run(start(TWO_SOCKETS, "restricted"), gpu=1)
    assert cluster.allocation("trainer", None, None).svg() == cluster.allocation("trainer").svg()


def test_long_ids_are_numbered_from_zero_in_the_plugins_order():
    cluster = Cluster(transport="memory")
    ids = ["GPU-f3a9", "GPU-10b2", "GPU-9c41"]
    cluster.start_plugin(GPU, devices=[Device(name, numa_nodes=(0,)) for name in ids])
    number = str(ids.index(*run(cluster, gpu=1).devices_of("trainer")))
    for diagram in (cluster.alignment("trainer"), cluster.allocation("trainer"), cluster.cpusets("trainer")):
        assert {"0", "1", "2"} <= set(texts(diagram))
        assert not [text for text in texts(diagram) if text.startswith("G") and text.endswith("…")]
    assert (
        marked(cluster.alignment("trainer"), "taken")
        == marked(cluster.allocation("trainer"), "taken")
        == [number]
    )


def test_a_timeline_numbers_gpus_as_nvidia_smi_does():
    cluster = install(Cluster(gpus=4, transport="memory"))
    cluster.set_gpu_health(2, False)
    assert "Device 2 fails" in texts(cluster.timeline().diagram())
    assert not [text for text in texts(cluster.timeline().diagram()) if text.endswith("…")]


def test_a_device_that_a_failed_allocation_leaked_isnt_free():
    class Silent:
        resource = GPU

        def get_device_plugin_options(self):
            return {}

        def list_and_watch(self):
            return [Device(f"d{index}", numa_nodes=(0,)) for index in range(2)]

        def allocate(self, device_ids):
            return []

    cluster = start(Server(), "restricted")
    cluster.serve_plugin(Silent())
    run(run(cluster, "first", gpu=1), gpu=2)
    assert cluster.pod("trainer").reason == "TopologyAffinityError"
    assert "1 GPU free" in texts(cluster.alignment("trainer"))


def test_replicas_are_not_called_gpus():
    cluster = install(start(Server(), "restricted", cluster={"gpus": 8}), sliced(4))
    run(cluster, gpu=1)
    assert {"gets 1 replica", "16 replicas free"} <= set(texts(cluster.alignment("trainer")))
    assert texts(cluster.alignment("trainer")).count("7") <= 2  # once as a CPU, and once as a GPU
    assert "32 replicas of 8 GPUs" in cluster.allocation("trainer").title


def test_names_stay_text_and_long_ones_fit():
    resource, name = "example.com/" + "very-long-" * 6 + "x", "c" * 63
    cluster = start(Server(cpus=64, numa=8), "restricted")
    cluster.start_plugin(resource, devices=[Device("<b>&", numa_nodes=(0,)), Device("</svg><script>")])
    apply(cluster, pod("p" * 200, container(name, limits={resource: 1}), container("other")))
    for diagram in (cluster.alignment("p" * 200), cluster.allocation("p" * 200)):
        assert not diagram.layout_problems()
        assert "<script" not in diagram._repr_html_()
        assert name in diagram.caption
        assert not [node for node in ElementTree.fromstring(diagram.svg()).iter() if node.tag.endswith("}b")]


@pytest.mark.parametrize(
    ("cpus", "numa", "gpus"),
    [(2, 1, 1), (64, 1, 16), (512, 2, 400), (144, 9, 9), (768, 1, 8), (4096, 64, 64)],
)
def test_servers_of_any_size_are_drawn_without_overlaps(cpus, numa, gpus):
    server = Server(cpus=cpus, numa=numa, devices={GPU: gpus, NIC: [0, None]})
    options = {"topologyManagerPolicyOptions": {"max-allowable-numa-nodes": "64"}}
    cluster = run(start(server, "best-effort", **options), gpu=1, nic=2)
    diagram = cluster.alignment("trainer")
    assert not diagram.layout_problems()
    assert not cluster.cpusets().layout_problems()
    assert {f"NUMA node {node}" for node in range(numa)} <= set(texts(diagram))


def test_every_diagram_of_a_cluster_can_be_saved_and_has_a_graph(tmp_path):
    cluster = run(start(TWO_SOCKETS, "restricted"), gpu=1)
    apply(cluster, pod("notebook", {"name": "main", "image": "example.com/app:1"}))
    cluster.set_usage("notebook", memory="512Gi")
    cluster.advance(10)
    diagrams = [cluster.memory_timeline(), cluster.eviction_ranking()]
    cluster.restart_kubelet()
    diagrams += [cluster.handshake(), cluster.timeline(GPU), cluster.last_restart(GPU), cluster.cpusets()]
    for diagram in (*diagrams, cluster.alignment("trainer"), cluster.allocation("trainer")):
        diagram.save(tmp_path / "diagram.svg", "dark")
        assert (tmp_path / "diagram.svg").read_text("utf-8") == diagram.svg("dark") != diagram.svg()
        assert isinstance(diagram.as_graph().graph, nx.Graph)
        with pytest.raises(ValueError, match=r"\.svg"):
            diagram.save(tmp_path / "diagram.png")
    assert [path.name for path in tmp_path.iterdir()] == ["diagram.svg"]


@pytest.mark.parametrize(
    ("policy", "numa", "devices", "amounts", "settings", "by_chance"),
    [
        ("none", 2, {GPU: 8, NIC: 8}, {"cpu": "100m", "gpu": 4, "nic": 4}, {}, True),
        ("none", 2, {GPU: [0, 0]}, {"cpu": 2, "gpu": 1}, {}, True),
        ("none", 2, {GPU: [0], NIC: [None]}, {"cpu": 2, "gpu": 1, "nic": 1}, {}, True),
        ("none", 2, {GPU: [0]}, {"cpu": 2}, STATIC_MEMORY, True),
        ("best-effort", 2, {GPU: 8, NIC: 8}, {"cpu": "100m", "gpu": 4, "nic": 4}, {}, False),
        ("none", 1, {GPU: 8, NIC: 8}, {"cpu": 2, "gpu": 4, "nic": 4}, STATIC_MEMORY, False),
        ("none", 2, {GPU: 8}, {"cpu": "100m", "gpu": 2}, {}, False),
        ("none", 2, {GPU: [1]}, {"cpu": 2, "gpu": 1}, {}, False),
        ("none", 2, {GPU: [0], NIC: [0, None]}, {"cpu": "100m", "gpu": 1, "nic": 1}, {}, False),
        ("none", 2, {GPU: 8, NIC: [None]}, {"cpu": "100m", "gpu": 1, "nic": 1}, {}, False),
    ],
)
def test_an_alignment_is_called_chance_if_nothing_kept_the_resources_together(
    policy, numa, devices, amounts, settings, by_chance
):
    server = Server(cpus=32, sockets=numa, numa=numa, memory="64Gi", devices=devices)
    cluster = run(start(server, policy, **settings), **amounts)
    assert cluster.pod("trainer").phase == "Running"
    assert ("chance" in cluster.alignment("trainer").caption) is by_chance


def test_an_alignment_isnt_chance_if_the_other_numa_node_is_full():
    cluster = start(Server(cpus=32, sockets=2, devices={GPU: 2, NIC: 2}), "none")
    for name in ("first", "second"):
        run(cluster, name, cpu="100m", gpu=1, nic=1)
        assert len(cluster.numa_nodes_of(name)) == 1
    assert ["chance" in cluster.alignment(name).caption for name in ("first", "second")] == [True, False]
