"""The facts that lab 05 states."""

import json
import re
from functools import partial

import pytest

from kubedev.course import lab05 as lab
from kubedev.course.lab05.exercises import topology_hints
from kubedev.course.lab05.machines import exclusive_pod_manifest, kubelet_yaml, read_placement
from kubedev.course.lab05.overview import overview_steps
from kubedev.course.pod_manifest import GPU
from kubedev.lab import Cluster
from kubedev.views.diagrams.numa.machine import read_hardware
from tests.conftest import ROOT
from tests.notebooks.labs import read


@pytest.mark.parametrize(("policy", "cpu_nodes"), [("none", [0, 0, 0]), ("best-effort", [0, 0, 1])])
def test_only_a_policy_moves_the_third_replica_next_to_its_gpu(policy, cpu_nodes):
    with Cluster(transport="memory", config=kubelet_yaml(policy)) as cluster:
        cluster.start_plugin(GPU, devices=4, numa=2)
        for name in lab.REPLICAS:
            cluster.apply(exclusive_pod_manifest(name, {"cpu": 2, GPU: 1}))
        assert [cluster.devices_of(name) for name in lab.REPLICAS] == [("d0",), ("d1",), ("d2",)]
        assert [read_placement(cluster, name).pod_memory_nodes for name in lab.REPLICAS] == [
            {node} for node in cpu_nodes
        ]
    for name, node, gpu in zip(lab.REPLICAS, cpu_nodes, ("d0", "d1", "d2"), strict=True):
        (table,) = lab.explore("replicas", pod=name, policy=policy).diagram.tables
        *cpus, device = [row for row in table.rows if row[3] == f"used by {name}"]
        assert ([row[2] for row in cpus], device[1]) == ([str(node)] * 2, gpu)


def test_the_replicas_and_the_tour_number_their_cpus_as_a_cluster_does():
    with Cluster(transport="memory") as cluster:
        rows = read_hardware(cluster.state.kubelets["gpu-node-1"]).table().rows
    for diagram in (lab.explore("replicas").diagram, *(step.diagram for step in overview_steps())):
        assert [row[1:3] for row in diagram.tables[0].rows if row[0] == "CPU"] == [row[1:3] for row in rows]


@pytest.mark.parametrize(
    ("name", "answer"),
    [
        ("one-free-on-each", (("{0,1}", False),)),
        ("three-gpus", (("{0,1}", True),)),
        ("one-gpu-reports-topology", ()),
        ("unhealthy-or-unlisted", (False, True)),
    ],
)
def test_the_simulator_gives_the_answer_that_is_explained(name, answer):
    assert lab.lesson.questions[name]().answer == answer


def test_preferred_hints_depend_on_which_gpus_are_free():
    def preferred(**values):
        graph = lab.explore("hints", **values).graph
        return [
            name for name, hints in graph.nodes(data="hints", default={}) if "preferred" in hints.values()
        ]

    assert preferred() == ["{1}", "{2}"]
    assert preferred(in_use=["d2"]) == ["{0}", "{2}"]


def test_the_example_in_the_exercise():
    hints = topology_hints(1, {"d0": 0, "d1": 1, "d2": None}, {"d1", "d2"}, [{0}, {1}, {0, 1}])
    assert hints == [({1}, True), ({0, 1}, False)]


def test_the_broken_clusters_checkpoint_shows_unknown_numa_nodes():
    with lab.explore("still-slow") as broken:
        entries = json.loads(broken.checkpoint())["Data"]["PodDeviceEntries"]
    assert [entry["DeviceIDs"] for entry in entries] == [{"-1": ["d0", "d1"]}, {"-1": ["d2"]}]


def test_the_cover_compares_a_local_gpu_with_a_remote_one():
    cover = lab.cover()
    assert {"10", "21"} <= {text for text, _ in cover.canvas.texts}
    assert cover.graph.nodes["d2"]["mark"] == "taken"


@pytest.mark.parametrize(("step", "gpu"), [(2, "d0"), (3, "d2")])
def test_the_tours_callout_points_at_the_gpu_that_the_pod_got(step, gpu):
    diagram = overview_steps()[step].diagram
    pointers = re.findall(r'L([\d.]+) [\d.]+"[^>]*></path><rect[^>]*width="146"', diagram.svg())
    labels = {text: box.cx for text, box in diagram.canvas.texts if re.fullmatch(r"d\d", text)}
    assert min(labels, key=lambda name: abs(labels[name] - float(pointers[-1]))) == gpu


def test_the_statefulset_waits_for_a_pending_pod():
    """The node has 15 CPUs for pods, so the second pod with 8 doesn't fit, and the third is never created."""
    cells = {cell.id: cell.source for cell in read(ROOT / "labs/05-numa-hints.ipynb").cells}
    names = {"Cluster": partial(Cluster, transport="memory")}
    exec(cells["start-cluster"], names)
    with names["cluster"] as cluster:
        cluster.apply(cells["create-replicas"].partition("\n")[2].replace("cpu: 2", "cpu: 8"))
        phases = {pod.name: pod.phase for pod in cluster.state.store.pods.values()}
    assert phases == {"trainer-0": "Running", "trainer-1": "Pending"}
