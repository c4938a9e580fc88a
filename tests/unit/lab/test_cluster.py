"""`kubedev.Cluster`, and how it differs from `Lab`."""

import gc
import weakref
from contextlib import ExitStack

import psutil
import pytest

from kubedev import Cluster, Lab
from kubedev.cluster.simulation import ClusterError
from kubedev.lab.run import running
from tests.support.system import needs_unix_sockets

GPU = "nvidia.com/gpu"


@pytest.fixture
def new_cluster():
    with ExitStack() as stack:
        yield lambda *args, **kwargs: stack.enter_context(Cluster(*args, **kwargs))


def allocatable(cluster):
    return cluster.node().allocatable[GPU].value()


@needs_unix_sockets
def test_creating_clusters_suspends_the_least_recently_used_one_and_closes_none(new_cluster):
    first = new_cluster()
    first.start_plugin(GPU, devices=2)
    first.apply("one-gpu")
    [pod] = first.state.store.pods.values()
    devices, pids = first.devices_of(pod.name), first.pids()

    others = [new_cluster() for _ in range(running.MAX_REAL)]

    assert first.suspended
    assert not any(cluster.closed for cluster in (first, *others))
    assert not any(map(psutil.pid_exists, pids.values()))

    first.set_health("d1", healthy=False)

    assert allocatable(first) == 1
    assert first.devices_of(pod.name) == devices
    assert first.pids().keys() == pids.keys()
    assert all(map(psutil.pid_exists, first.pids().values()))
    assert [cluster.suspended for cluster in (first, *others)] == [False, True, False, False, False]


def test_clusters_that_nobody_refers_to_are_garbage_collected(new_cluster, monkeypatch):
    monkeypatch.setattr(running, "MAX_IN_MEMORY", 2)
    forgotten = weakref.ref(Cluster(transport="memory"))
    for _ in range(2):
        new_cluster(transport="memory")
    gc.collect()
    assert forgotten() is None


def test_a_closed_cluster_rejects_actions_and_keeps_its_history():
    with Cluster(transport="memory") as cluster:
        cluster.start_plugin(GPU, devices=3)
    with pytest.raises(ClusterError):
        cluster.advance(1)
    assert allocatable(cluster) == 3


def test_a_large_cluster_runs_in_memory_unless_grpc_is_required(new_cluster):
    assert not new_cluster(nodes=24).real
    with pytest.raises(ValueError, match="24"):
        Cluster(nodes=24, transport="grpc")


@pytest.mark.parametrize("argument", ["transport", "plugins"])
def test_an_unknown_transport_or_plugin_mode_is_rejected(argument):
    with pytest.raises(ValueError, match=r"'typo'.*choose from"):
        Cluster(**{argument: "typo"})


@needs_unix_sockets
def test_pids_lists_every_process_when_names_repeat(new_cluster):
    cluster = new_cluster(nodes=2)
    for node in ("gpu-node-1", "gpu-node-2"):
        cluster.start_plugin(GPU, devices=1, node=node)
        cluster.apply("one-gpu", rename=True)

    pids = cluster.pids()

    assert pids.keys() == {f"gpu-node-1/{GPU}", GPU, "default/trainer/main", "main"}
    assert len(set(pids.values())) == 4


def test_apply_notes_a_pod_that_requests_a_device_class_as_an_extended_resource(new_cluster):
    resource = "deviceclass.resource.kubernetes.io/gpu"
    applied = new_cluster(transport="memory", version="1.34").apply(f"""
apiVersion: v1
kind: Pod
metadata: {{name: trainer}}
spec:
  containers: [{{name: main, image: trainer, resources: {{limits: {{{resource}: 1}}}}}}]
""")

    [note] = applied.notes
    assert resource in note


def test_a_name_in_place_of_the_nodes_is_rejected():
    with pytest.raises(TypeError, match="name='demo'"):
        Cluster("demo")


def test_a_lab_closes_the_lab_of_the_same_name_but_not_a_cluster(new_cluster):
    cluster = new_cluster(name="demo", transport="memory")
    with Lab("demo", transport="memory") as first, Lab("demo", transport="memory") as second:
        assert [each.closed for each in (cluster, first, second)] == [False, True, False]


def test_only_a_lab_has_the_old_method_and_action_names(new_cluster):
    cluster = new_cluster(transport="memory")
    cluster.act({"do": "start_plugin", "resource": GPU})
    assert cluster.actions[-1].action["do"] == "start_plugin"
    assert {"plugin", "use", "look", "began", "rest"}.isdisjoint(dir(cluster))
    with pytest.raises(ValueError, match="start_plugin"):
        cluster.act({"do": "plugin", "resource": GPU})

    with Lab("old names", nodes=1, transport="memory") as lab:
        lab.act({"do": "plugin", "resource": GPU, "devices": 2})
        assert lab.actions[-1].action == {"do": "plugin", "resource": GPU, "devices": 2}
        assert allocatable(lab) == 2
