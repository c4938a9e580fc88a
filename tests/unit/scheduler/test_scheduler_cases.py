"""Reproductions of publicly reported problems with scheduling, preemption and requeueing."""

from dataclasses import replace

from kubedev.api.selectors import LabelSelector, Taint
from kubedev.api.types.cluster_objects import PodDisruptionBudget
from kubedev.scheduler.preemption.preemption import Preemption
from kubedev.scheduler.queue.queue_transitions import Place
from tests.support.scheduler_world import World, make_node, make_pod

NOT_HELPFUL = "Preemption is not helpful for scheduling"
NO_VICTIMS = "No preemption victims found for incoming pod"


def make_world(*nodes: object) -> World:
    made = World()
    for node in nodes:
        made.node(node)  # type: ignore[arg-type]
    return made


def test_failed_scheduling_message_merges_three_causes_of_insufficient_devices() -> None:
    """A missing resource, a count of 0 and fully used devices all count as the same reason.

    See https://github.com/NVIDIA/k8s-device-plugin/issues/33
    """
    world = make_world(
        make_node("a"),
        make_node("b", gpu="0"),
        make_node("c", gpu="1"),
        replace(make_node("d", gpu="1"), taints=(Taint("nvidia.com/gpu", "", "NoSchedule"),)),
    )
    world.add_running_pod(make_pod("other", gpu="1"), "c")
    world.pod(make_pod("p", gpu="1"))
    world.run()
    assert world.messages["p"] == (
        "0/4 nodes are available: 1 node(s) had untolerated taint {nvidia.com/gpu: }, "
        f"3 Insufficient nvidia.com/gpu. preemption: 0/4 nodes are available: 1 {NOT_HELPFUL}, 3 {NO_VICTIMS}."
    )
    world.pod(make_pod("none", spec={"tolerations": [{"operator": "Exists"}]}))
    (decision,) = world.run()
    assert decision.found is not None
    assert len(decision.found.feasible) == 4


def test_request_above_allocatable_preempts_nothing() -> None:
    """On nodes with lower-priority pods, the preemption message repeats the filter's reason.

    See https://github.com/kubernetes/kubernetes/issues/131310
    """
    world = make_world(make_node("a", gpu="4"), make_node("b", gpu="4"))
    for node in ("a", "b"):
        world.add_running_pod(make_pod(f"low-{node}", gpu="4"), node)
    world.pod(make_pod("big", gpu="8", priority=1000))
    world.run()
    assert world.messages["big"] == (
        "0/2 nodes are available: 2 Insufficient nvidia.com/gpu. "
        "preemption: 0/2 nodes are available: 2 Insufficient nvidia.com/gpu."
    )
    assert all(pod.deletion_timestamp is None for pod in world.pods.values())


def test_no_victims_are_found_without_lower_priority_pods() -> None:
    """See https://github.com/kubernetes/kubernetes/issues/131310"""
    world = make_world(make_node("a", gpu="4"), make_node("b", gpu="4"))
    world.pod(make_pod("big", gpu="8", priority=1000))
    world.run()
    assert world.messages["big"].endswith(f"preemption: 0/2 nodes are available: 2 {NO_VICTIMS}.")


def test_preemptor_waits_for_its_victim_to_terminate() -> None:
    """See https://github.com/kubernetes-sigs/kube-scheduler-simulator/issues/271"""
    world = make_world(make_node("n", cpu="5"))
    world.add_running_pod(make_pod("low", cpu="4"), "n")
    world.add_running_pod(make_pod("precious", cpu="1", priority=2_000_000), "n")
    world.pod(make_pod("high", cpu="4", priority=1_000_000))
    world.run()
    assert world.pods["high"].nominated_node_name == "n"
    assert world.pods["low"].deletion_timestamp is not None
    assert world.queue_of("high") is Place.UNSCHEDULABLE
    world.remove_pod("precious")
    world.wait(2)
    assert world.messages["high"] == (
        "0/1 nodes are available: 1 Insufficient cpu. "
        "preemption: not eligible due to a terminating pod on the nominated node."
    )
    assert world.pods["high"].nominated_node_name == "n"
    world.remove_pod("low")
    decisions = world.wait(10)
    assert [one.node_name for one in decisions] == ["n"]
    assert world.pods["high"].node_name == "n"


def nominated_to_a() -> World:
    """Return two full nodes, where `high` has preempted `low` on node a and `low` is still terminating."""
    world = make_world(make_node("a"), make_node("b"))
    world.add_running_pod(make_pod("low", cpu="4", priority=1), "a")
    world.add_running_pod(make_pod("mid", cpu="4", priority=5), "b")
    world.pod(make_pod("high", cpu="4", priority=100))
    world.run()
    assert world.pods["high"].nominated_node_name == "a"
    return world


def test_pod_preempts_elsewhere_when_its_nominated_node_becomes_not_ready() -> None:
    """See https://github.com/kubernetes/kubernetes/issues/95752"""
    world = nominated_to_a()
    taint = Taint("node.kubernetes.io/not-ready", "", "NoSchedule")
    world.node(replace(world.nodes["a"], taints=(taint,)))
    decisions = world.wait(2)
    assert [one.nominated_node_name for one in decisions] == ["b"]
    assert world.pods["mid"].deletion_timestamp is not None
    world.remove_pod("mid")
    world.wait(10)
    assert world.pods["high"].node_name == "b"


def test_pod_keeps_waiting_for_a_stuck_victim_on_a_healthy_node() -> None:
    """See https://github.com/kubernetes/kubernetes/issues/95752"""
    world = nominated_to_a()
    decisions = world.wait(700)
    assert len(decisions) >= 1, "the five-minute flush retries the pod"
    assert world.messages["high"].endswith("not eligible due to a terminating pod on the nominated node.")
    assert world.pods["mid"].deletion_timestamp is None


def zookeeper(world: World, node: str) -> None:
    """Add three running pods and a disruption budget that allows one disruption."""
    labels = {"app": "zk"}
    for i in range(3):
        world.add_running_pod(make_pod(f"zk-{i}", labels=labels), node, start_time=i)
    world.add_budget(PodDisruptionBudget("zk", "default", LabelSelector(labels), disruptions_allowed=1))


def test_preemption_violates_a_disruption_budget_as_a_last_resort() -> None:
    """Pods whose removal would violate the budget are reprieved first, so one of them is spared.

    See https://github.com/kubernetes/kubernetes/issues/91492
    """
    world = make_world(make_node("only", cpu="3"))
    zookeeper(world, "only")
    world.pod(make_pod("high", cpu="2", priority=100))
    (decision,) = world.run()
    assert decision.post_filter is not None
    preemption = decision.post_filter.why
    assert isinstance(preemption, Preemption)
    (trial,) = preemption.trials
    assert [one.pod.name for one in trial.reprieves] == ["zk-1", "zk-2", "zk-0"]
    assert [one.violates_budget for one in trial.reprieves] == [True, True, False]
    assert sorted(pod.name for pod in preemption.victims) == ["zk-0", "zk-2"]
    assert trial.num_pdb_violations == 1


def test_preemption_prefers_a_node_without_budget_violations() -> None:
    """See https://github.com/kubernetes/kubernetes/issues/91492"""
    world = make_world(make_node("only", cpu="3"), make_node("other", cpu="3"))
    zookeeper(world, "only")
    for i in range(3):
        world.add_running_pod(make_pod(f"plain-{i}", priority=50), "other")
    world.pod(make_pod("high", cpu="2", priority=100))
    (decision,) = world.run()
    assert decision.nominated_node_name == "other"
    assert isinstance(decision.post_filter and decision.post_filter.why, Preemption)
    assert decision.post_filter.why.rounds[0].values == {"only": 1, "other": 0}  # type: ignore[union-attr]


def waiting_for_a_gpu() -> World:
    world = make_world(make_node("n"))
    world.add_running_pod(make_pod("neighbour"), "n")
    world.pod(make_pod("p", gpu="1"))
    world.run()
    assert world.queue_of("p") is Place.UNSCHEDULABLE
    return world


def test_new_devices_requeue_the_pod() -> None:
    """See https://github.com/kubernetes/kubernetes/issues/72122"""
    world = waiting_for_a_gpu()
    world.node(make_node("n", gpu="1"))
    assert world.queue_of("p") is Place.BACKOFF, "its one-second backoff hasn't expired"
    assert [one.node_name for one in world.wait(1)] == ["n"]


def test_unrelated_label_does_not_requeue_the_pod() -> None:
    """See https://github.com/kubernetes/kubernetes/issues/72122"""
    world = waiting_for_a_gpu()
    world.node(make_node("n", labels={"colour": "blue"}))
    assert world.queue_of("p") is Place.UNSCHEDULABLE


def test_increase_in_another_resource_does_not_requeue_the_pod() -> None:
    """See https://github.com/kubernetes/kubernetes/issues/72122"""
    world = waiting_for_a_gpu()
    world.node(make_node("n", cpu="64"))
    assert world.queue_of("p") is Place.UNSCHEDULABLE


def test_deleting_any_bound_pod_requeues_the_pod() -> None:
    """See https://github.com/kubernetes/kubernetes/issues/72122"""
    world = waiting_for_a_gpu()
    world.wait(5)
    world.remove_pod("neighbour")
    assert world.queue_of("p") is Place.ACTIVE, "its backoff has already expired"
    world.run()
    assert world.queue_of("p") is Place.UNSCHEDULABLE


def test_new_node_that_is_too_small_does_not_requeue_the_pod() -> None:
    """See https://github.com/kubernetes/kubernetes/issues/72122"""
    world = waiting_for_a_gpu()
    world.node(make_node("small", cpu="500m", gpu="1"))
    assert world.queue_of("p") is Place.UNSCHEDULABLE


def test_unschedulable_pod_is_retried_after_five_minutes() -> None:
    """See https://github.com/kubernetes/kubernetes/issues/72122"""
    world = waiting_for_a_gpu()
    assert world.wait(300) == []
    tried = world.wait(31)
    assert [one.pod.name for one in tried] == ["p"]
    assert world.queue_of("p") is Place.UNSCHEDULABLE
