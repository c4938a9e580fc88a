"""Tests for the scheduling cycle: custom plugins, node sampling, binding and preemption."""

from dataclasses import dataclass, replace
from typing import Any

import pytest

from kubedev.api.objects import Pod
from kubedev.core.node_info import NodeInfo
from kubedev.scheduler.cache.cache import Cache
from kubedev.scheduler.cache.snapshot import Snapshot
from kubedev.scheduler.context import Context
from kubedev.scheduler.cycle import Decision, Outcome, schedule_one
from kubedev.scheduler.events import Bind, ClearNomination, DeleteVictim
from kubedev.scheduler.extension_points import EXTENSION_POINTS
from kubedev.scheduler.framework import Framework
from kubedev.scheduler.plugins.default_plugins import default_framework
from kubedev.scheduler.preemption.preemption import DefaultPreemption, Preemption
from kubedev.scheduler.queue.queue_transitions import Place
from kubedev.scheduler.queue.queueing_hints import RegisteredEvent
from kubedev.scheduler.scheduler import SchedulerState, bind_finished, permit_finished, schedule_next, tick
from kubedev.scheduler.score_helpers import Score
from kubedev.scheduler.status import SUCCESS, Code, Status
from tests.support.scheduler_world import World, make_node, make_pod


@dataclass(frozen=True)
class OnlyQuietNodes:
    name: str = "OnlyQuietNodes"

    def filter(self, state: None, pod: Pod, node_info: NodeInfo) -> Status:
        if len(node_info.pods) < 1:
            return SUCCESS
        return Status(Code.UNSCHEDULABLE, ("node(s) were not quiet",))


@dataclass(frozen=True)
class NumberInName:
    """Scores each node by the number in its name."""

    factor: int = 1
    name: str = "NumberInName"

    def score(self, state: None, pod: Pod, node_info: NodeInfo) -> Score:
        return Score(int(node_info.name[1:]) * self.factor)


@dataclass(frozen=True)
class FixedStatus:
    """Returns a fixed status at the extension point that `method` names."""

    status: Status
    method: str
    name: str = "FixedStatus"

    def events_to_register(self) -> tuple[RegisteredEvent, ...]:
        return ()

    def __getattr__(self, method: str) -> Any:
        if method == self.method:
            return lambda pod, node_name: self.status
        raise AttributeError(method)


def snapshot_of(*infos: NodeInfo, nominated: tuple[Pod, ...] = ()) -> Snapshot:
    return Snapshot.of(Context(infos), nominated)


def nodes(number: int) -> list[NodeInfo]:
    return [NodeInfo.of(make_node(f"n{i}")) for i in range(number)]


def world_with(framework: Framework, ttl: float = 0) -> World:
    state = SchedulerState(cache=Cache(ttl)).with_framework(framework)
    world = World(state)
    world.node(make_node("n0"))
    return world


def test_custom_filter_runs_last_and_its_reason_is_reported() -> None:
    framework = default_framework().with_plugin(OnlyQuietNodes())
    busy = NodeInfo.of(make_node("a"), [replace(make_pod("q"), node_name="a")])
    decision = schedule_one(framework, make_pod("p", priority=-1), snapshot_of(busy))
    assert decision.message.startswith("0/1 nodes are available: 1 node(s) were not quiet. preemption:")
    assert decision.unschedulable_plugins == ("OnlyQuietNodes",)
    answers = decision.answers("a")
    assert answers[-1].plugin == "OnlyQuietNodes"
    assert [one.status is not None and one.status.is_success for one in answers[:-1]] == [True] * 4


def test_filters_stop_at_the_first_failure() -> None:
    decision = schedule_one(default_framework(), make_pod("p", cpu="64"), snapshot_of(*nodes(1)))
    answers = {one.plugin: one.status for one in decision.answers("n0")}
    assert list(answers) == ["NodeUnschedulable", "NodeName", "TaintToleration", "NodeResourcesFit"]
    decision = schedule_one(
        default_framework(), make_pod("p", spec={"nodeName": "other"}), snapshot_of(*nodes(1))
    )
    assert decision.answers("n0")[2].status is None


def test_custom_score_is_multiplied_by_its_weight() -> None:
    framework = default_framework().with_plugin(NumberInName(), weight=10)
    decision = schedule_one(framework, make_pod("p"), snapshot_of(*nodes(3)))
    assert decision.node_name == "n2"
    assert decision.scores is not None
    mine = next(one for one in decision.scores.plugins if one.plugin == "NumberInName")
    assert mine.weighted("n2") == 20


def test_a_score_out_of_range_is_an_error() -> None:
    framework = default_framework().with_plugin(NumberInName(factor=101))
    decision = schedule_one(framework, make_pod("p"), snapshot_of(*nodes(2)))
    assert decision.outcome is Outcome.ERROR
    assert 'plugin "NumberInName" returns an invalid score 101' in decision.message


def test_caller_breaks_ties_between_the_best_nodes() -> None:
    decision = schedule_one(default_framework(), make_pod("p"), snapshot_of(*nodes(3)), choose=max)
    assert decision.scores is not None
    assert decision.scores.best() == ("n0", "n1", "n2")
    assert decision.node_name == "n2"


def test_cycle_samples_nodes_and_the_next_cycle_continues_from_there() -> None:
    snapshot = snapshot_of(*nodes(300))
    first = schedule_one(default_framework(), make_pod("p"), snapshot)
    assert first.found is not None
    assert len(first.found.feasible) == 300 * (50 - 300 // 125) // 100
    second = schedule_one(default_framework(), make_pod("q"), snapshot, first.next_start)
    assert second.found is not None
    assert second.found.feasible[0].name == "n144"


def test_extension_points_are_listed_in_cycle_order() -> None:
    names = [point.name for point in EXTENSION_POINTS]
    assert names.index("PreFilter") < names.index("Filter") < names.index("PostFilter") < names.index("Score")
    assert names[-3:] == ["PreBind", "Bind", "PostBind"]


def test_plugin_without_extension_points_is_rejected() -> None:
    @dataclass(frozen=True)
    class Misspelt:
        name: str = "Misspelt"

        def fliter(self, state: None, pod: Pod, node_info: NodeInfo) -> Status:
            return SUCCESS

    with pytest.raises(ValueError, match=r"Misspelt .*pre_enqueue, .*filter"):
        default_framework().with_plugin(Misspelt())


def test_removing_an_unknown_plugin_is_an_error() -> None:
    with pytest.raises(ValueError, match=r"'NodeNmae'.*NodeName"):
        default_framework().without_plugin("NodeNmae")


def test_nominated_pods_count_against_a_node() -> None:
    rival = replace(make_pod("rival", cpu="3", priority=10), nominated_node_name="n0")
    decision = schedule_one(
        default_framework(), make_pod("p", cpu="2", priority=10), snapshot_of(*nodes(1), nominated=(rival,))
    )
    assert decision.found is not None
    check = decision.found.checks["n0"]
    assert (check.nominated, check.passes) == (("default/rival",), 1)
    assert check.status.reasons == ("Insufficient cpu",)


def test_failed_binding_releases_the_assumed_resources() -> None:
    world = world_with(default_framework())
    world.bind_error = "the API server is away"
    world.pod(make_pod("p", cpu="4"))
    world.run()
    assert world.queue_of("p") is Place.BACKOFF
    assert world.state.cache.nodes["n0"].requested.milli_cpu == 0
    world.bind_error = ""
    world.wait(1)
    assert world.pods["p"].node_name == "n0"
    assert world.state.cache.assumed == {}


def test_failed_binding_requeues_a_pod_that_needed_its_resources() -> None:
    world = World()
    world.node(make_node("n0"))
    world.pod(make_pod("first", cpu="4"))
    world.state, _, (bind,) = schedule_next(world.state, 0)
    assert isinstance(bind, Bind)
    world.pod(make_pod("second", cpu="4"))
    world.wait(5)
    assert world.queue_of("second") is Place.UNSCHEDULABLE
    world.state, _ = bind_finished(world.state, bind.pod, bind.node_name, "the API server is away", world.now)
    assert world.queue_of("second") is Place.ACTIVE


def test_unconfirmed_assumed_pod_expires_after_the_ttl() -> None:
    state = World(SchedulerState(cache=Cache(ttl=30)))
    state.node(make_node("n0"))
    state.pod(make_pod("p"))
    scheduler, _, (bind,) = schedule_next(state.state, 0)
    assert isinstance(bind, Bind)
    scheduler, _ = bind_finished(scheduler, bind.pod, bind.node_name, "", 5)
    assert scheduler.cache.assumed.keys() == {"default/p"}
    scheduler, _ = tick(scheduler, 35)
    assert scheduler.cache.assumed.keys() == {"default/p"}, "it hasn't expired at exactly 30 s"
    scheduler, _ = tick(scheduler, 36.5)
    assert scheduler.cache.pods == {}


@pytest.mark.parametrize("method", ["reserve", "permit", "pre_bind", "bind"])
def test_rejection_after_node_selection_releases_the_assumed_pod(method: str) -> None:
    rejection = Status(Code.UNSCHEDULABLE, ("not this one",))
    world = world_with(default_framework().with_plugin(FixedStatus(rejection, method)))
    world.pod(make_pod("p"))
    world.run()
    assert world.queue_of("p") is Place.UNSCHEDULABLE
    assert world.state.queue.unschedulable["default/p"].unschedulable_plugins == {"FixedStatus"}
    assert world.state.cache.pods == {}


def test_permit_plugin_can_make_a_pod_wait() -> None:
    wait = Status(Code.WAIT)
    world = world_with(default_framework().with_plugin(FixedStatus(wait, "permit")))
    world.pod(make_pod("p", cpu="3"))
    world.pod(make_pod("q", cpu="3"))
    world.run()
    assert world.queue_of("p") is Place.IN_FLIGHT, "it keeps its resources while it waits"
    assert world.queue_of("q") is Place.UNSCHEDULABLE
    _, effects = permit_finished(world.state, "default/p", SUCCESS, 1)
    assert effects == (Bind(replace(world.pods["p"], node_name="n0"), "n0"),)
    world.remove_pod("p")
    assert world.state.cache.pods == {}
    assert world.queue_of("q") is Place.BACKOFF, "q may fit now that p is gone"
    assert world.state.permit_waiting == ()


def schedule_on_full_nodes(priority: int, *lower: Pod) -> tuple[Decision, tuple[object, ...]]:
    """Schedule a pod with this priority on two full nodes. The `lower` pods are already nominated."""
    world = World()
    for i in range(2):
        world.node(make_node(f"n{i}"))
        world.add_running_pod(make_pod(f"low-{i}", cpu="4", priority=i), f"n{i}")
    for pod in lower:
        world.state = replace(world.state, queue=world.state.queue.nominate(pod, None))
    world.pod(make_pod("p", cpu="4", priority=priority))
    _, decision, effects = schedule_next(world.state, 0)
    assert decision is not None
    return decision, effects


def test_preemption_criteria_apply_until_one_candidate_remains() -> None:
    decision, effects = schedule_on_full_nodes(100)
    assert decision.post_filter is not None
    preemption = decision.post_filter.why
    assert isinstance(preemption, Preemption)
    assert [(one.criterion, one.left) for one in preemption.rounds] == [
        ("fewest broken disruption budgets", ("n0", "n1")),
        ("lowest highest priority", ("n0",)),
    ]
    victims = [one for one in effects if isinstance(one, DeleteVictim)]
    assert [one.pod.name for one in victims] == ["low-0"]
    assert victims[0].message == "default-scheduler: preempting to accommodate a higher priority pod"
    assert decision.message == "0/2 nodes are available: 2 Insufficient cpu."


def test_preemption_clears_lower_priority_nominations() -> None:
    lower = replace(make_pod("lower", priority=50), nominated_node_name="n0")
    _, effects = schedule_on_full_nodes(100, lower)
    assert ClearNomination(lower) in effects


def test_pods_of_equal_priority_are_not_preempted() -> None:
    decision, effects = schedule_on_full_nodes(0)
    assert decision.nominated_node_name == ""
    assert not [one for one in effects if isinstance(one, DeleteVictim)]


def test_preemption_tries_only_a_sample_of_a_large_cluster() -> None:
    infos = []
    for i in range(30):
        node = make_node(f"n{i:02}")
        infos.append(NodeInfo.of(node, [replace(make_pod(f"low-{i}", cpu="4"), node_name=node.name)]))
    few = DefaultPreemption(min_candidate_nodes_absolute=2, offset=28)
    framework = default_framework().with_plugin(few)
    decision = schedule_one(framework, make_pod("p", cpu="4", priority=1), snapshot_of(*infos))
    assert decision.post_filter is not None
    assert isinstance(decision.post_filter.why, Preemption)
    assert [one.node_name for one in decision.post_filter.why.trials] == ["n28", "n29", "n00"]
