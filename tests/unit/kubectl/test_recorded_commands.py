"""kubectl commands that change a cluster are recorded, so "Start over" and "Show as code" include them."""

import pytest

from kubedev import Cluster
from kubedev.kubectl import KubectlError
from kubedev.lab.run.actions import format_as_code
from tests.support.builders import pod_yaml


def change_with_kubectl(cluster):
    cluster.kubectl("apply -f -", pod_yaml("web"))
    cluster.kubectl("apply -f -", pod_yaml("trainer", metadata={"annotations": {"note": 'a\\b """ c'}}))
    cluster.kubectl("delete pod web")
    cluster.kubectl("-n default label pod trainer 'team=ml'")
    cluster.kubectl("taint node gpu-node-1 team=ml:NoSchedule")
    cluster.kubectl("cordon gpu-node-1")


def assert_changed(cluster):
    assert cluster.kubectl("get pods -o name").split() == ["pod/trainer"]
    assert cluster.pod("trainer").labels["team"] == "ml"
    assert cluster.kubectl("get pod trainer -o jsonpath={.metadata.annotations.note}") == 'a\\b """ c'
    assert cluster.node().unschedulable
    assert "team" in [taint.key for taint in cluster.node().taints]


def test_start_over_repeats_kubectl_commands():
    with Cluster(transport="memory") as cluster:
        change_with_kubectl(cluster)
        diagram = cluster.show()
        cluster.kubectl("uncordon gpu-node-1")
        assert cluster.actions[-1].action["command"] == "uncordon gpu-node-1"
        diagram.start_over()
        assert_changed(cluster)
        assert len(cluster.actions) == 6


def test_code_for_the_recorded_commands_builds_the_same_cluster():
    with Cluster(transport="memory") as first, Cluster(transport="memory") as second:
        change_with_kubectl(first)
        exec("\n".join(format_as_code(done.action, "second") for done in first.actions), {"second": second})
        assert_changed(second)


def test_commands_that_change_nothing_are_not_recorded():
    with Cluster(transport="memory") as cluster:
        cluster.kubectl("get nodes")
        cluster.kubectl("delete pod web --ignore-not-found")
        with pytest.raises(KubectlError):
            cluster.kubectl("delete pod web")
        assert cluster.actions == ()


def test_command_in_a_fork_leaves_the_actions_of_the_live_run_alone():
    with Cluster(transport="memory") as cluster:
        start = cluster.position
        cluster.kubectl("cordon gpu-node-1")
        cluster.seek(start)
        cluster.kubectl("apply -f -", pod_yaml("web"))
        assert [done.action["command"] for done in cluster.actions] == ["apply -f -"]
        cluster.back_to_live()
        assert [done.action["command"] for done in cluster.actions] == ["cordon gpu-node-1"]


def test_going_live_after_a_rewind_drops_the_later_actions():
    with Cluster(transport="memory") as cluster:
        cluster.kubectl("apply -f -", pod_yaml("web"))
        step = cluster.position
        cluster.kubectl("delete pod web")
        cluster.seek(step)
        cluster.go_live()
        assert [done.action["do"] for done in cluster.actions] == ["kubectl", "go_live"]
        cluster.show().start_over()
        assert cluster.pod("web").phase == "Running"


def test_a_fork_keeps_the_earlier_actions_even_if_no_action_started_it():
    with Cluster(transport="memory") as cluster:
        cluster.kubectl("cordon gpu-node-1")
        step = cluster.position
        cluster.kubectl("uncordon gpu-node-1")
        cluster.seek(step)
        cluster.do()
        assert [done.action["command"] for done in cluster.actions] == ["cordon gpu-node-1"]
