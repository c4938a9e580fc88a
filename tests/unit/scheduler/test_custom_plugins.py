"""Tests for custom scheduler plugins that are registered by name and enabled in a profile."""

from typing import Any

import pytest

from kubedev.api.objects import Pod
from kubedev.api.requests import compute_pod_resource_request
from kubedev.core.node_info import NodeInfo
from kubedev.scheduler.configuration.custom_plugins import custom_plugin_registry
from kubedev.scheduler.configuration.errors import ConfigurationError
from kubedev.scheduler.configuration.loading import load_configuration
from kubedev.scheduler.cycle import Decision, Outcome
from kubedev.scheduler.queue.queue_transitions import Place
from kubedev.scheduler.scheduler import SchedulerState
from tests.support.scheduler_world import GPU, World, make_node, make_pod

HEADER = "apiVersion: kubescheduler.config.k8s.io/v1\nkind: KubeSchedulerConfiguration\n"


class GPUPacking:
    def __init__(self, resource: str = GPU) -> None:
        self.resource = resource

    def score(self, state: None, pod: Pod, node_info: NodeInfo) -> int:
        asked = compute_pod_resource_request(pod).scalar_resources.get(self.resource, 0)
        total = node_info.allocatable.scalar_resources.get(self.resource, 0)
        if not asked or not total:
            return 0
        return (node_info.requested.scalar_resources.get(self.resource, 0) + asked) * 100 // total


CUSTOM_PACKING = """
profiles:
- plugins:
    score: {disabled: [{name: "*"}], enabled: [{name: GPUPacking, weight: 2}]}
  pluginConfig:
  - {name: GPUPacking, args: {resource: nvidia.com/gpu}}
"""
BUILT_IN_PACKING = """
profiles:
- plugins:
    score: {disabled: [{name: "*"}], enabled: [{name: NodeResourcesFit}]}
  pluginConfig:
  - name: NodeResourcesFit
    args: {scoringStrategy: {type: MostAllocated, resources: [{name: nvidia.com/gpu, weight: 5}]}}
"""


def make_world(text: str, *classes: type) -> World:
    configuration = load_configuration(HEADER + text, custom_plugin_registry(*classes))
    return World(SchedulerState().with_profiles(*configuration.profiles))


def multi_point_profile(name: str) -> str:
    return f"profiles:\n- plugins:\n    multiPoint: {{enabled: [{{name: {name}}}]}}\n"


def decide(world: World, pod: Pod) -> Decision:
    world.pod(pod)
    (decision,) = world.run()
    return decision


@pytest.mark.parametrize(
    ("text", "classes"),
    [(CUSTOM_PACKING, [GPUPacking]), (BUILT_IN_PACKING, [])],
    ids=["custom", "built in"],
)
def test_custom_packing_plugin_and_most_allocated_place_jobs_the_same_way(
    text: str, classes: list[type]
) -> None:
    """See https://github.com/kubernetes/kubernetes/issues/68036"""
    world = make_world(text, *classes)
    for name, gpus in (("a", "4"), ("b", "4"), ("c", "2")):
        world.node(make_node(name, gpu=gpus))
    placed = [decide(world, make_pod(f"job-{i}", gpu=gpus)).node_name for i, gpus in enumerate("244")]
    assert placed == ["c", "a", "b"]


def test_decision_includes_custom_plugin_scores_and_weight() -> None:
    world = make_world(CUSTOM_PACKING, GPUPacking)
    for name, gpus in (("a", "4"), ("c", "2")):
        world.node(make_node(name, gpu=gpus))
    scores = decide(world, make_pod("p", gpu="1")).scores
    assert scores is not None
    (mine,) = scores.plugins
    assert (mine.plugin, mine.weight) == ("GPUPacking", 2)
    assert {name: score.value for name, score in mine.raw.items()} == {"a": 25, "c": 50}
    assert scores.totals == {"a": 50, "c": 100}


def test_custom_filter_reason_is_reported_and_a_new_node_requeues_the_pod() -> None:
    class Quiet:
        def filter(self, state: None, pod: Pod, node_info: NodeInfo) -> str | None:
            return "node(s) were not quiet" if node_info.pods else None

    world = make_world(multi_point_profile("Quiet"), Quiet)
    world.node(make_node("n"))
    assert decide(world, make_pod("first")).node_name == "n"
    second = decide(world, make_pod("second"))
    assert second.unschedulable_plugins == ("Quiet",)
    assert world.messages["second"].startswith(
        "0/1 nodes are available: 1 node(s) were not quiet. preemption:"
    )
    assert [answer.plugin for answer in second.answers("n")][-1] == "Quiet"
    world.node(make_node("m"))
    assert world.state.queue.place_of("default/second") is Place.BACKOFF


def raise_lookup_error(*args: Any) -> Any:
    raise LookupError("no such thing")


ERRORS_BY_EXTENSION_POINT = {
    "pre_filter": 'running PreFilter plugin "Breaks": LookupError: no such thing',
    "filter": 'running "Breaks" filter plugin: LookupError: no such thing',
    "pre_score": 'running PreScore plugin "Breaks": LookupError: no such thing',
    "score": 'running Score plugins: plugin "Breaks" failed with: LookupError: no such thing',
    "reserve": 'running Reserve plugin "Breaks": LookupError: no such thing',
    "permit": 'running Permit plugin "Breaks": LookupError: no such thing',
    "pre_bind": 'running PreBind plugin "Breaks": LookupError: no such thing',
    "bind": 'running Bind plugin "Breaks": LookupError: no such thing',
}


@pytest.mark.parametrize(("method", "text"), ERRORS_BY_EXTENSION_POINT.items())
def test_plugin_exception_becomes_a_framework_error_and_the_pod_is_retried(method: str, text: str) -> None:
    world = make_world(multi_point_profile("Breaks"), type("Breaks", (), {method: raise_lookup_error}))
    for name in ("n", "m"):
        world.node(make_node(name))
    world.pod(make_pod("p"))
    world.run()
    assert world.messages["p"] == text
    assert world.state.queue.place_of("default/p") is Place.BACKOFF
    assert not world.pods["p"].node_name


@pytest.mark.parametrize(
    ("method", "answer", "text"),
    [
        ("filter", True, "or None, got True"),
        ("score", 33.3, "got 33.3"),
        ("score", 101, "returns an invalid score 101, it should in the range of [0, 100] after normalizing"),
        ("pre_filter", "no", "ValueError: not enough values to unpack (expected 3, got 2)"),
    ],
)
def test_invalid_return_value_is_reported_as_an_error(method: str, answer: object, text: str) -> None:
    world = make_world(multi_point_profile("Breaks"), type("Breaks", (), {method: lambda *args: answer}))
    for name in ("n", "m"):
        world.node(make_node(name))
    assert decide(world, make_pod("p")).outcome is Outcome.ERROR
    assert text in world.messages["p"]


def test_plugin_exception_during_preemption_is_reported_and_preempts_nothing() -> None:
    class Alone:
        def pre_filter(self, pod: Pod, nodes: Any, context: Any) -> Any:
            return 0, None, None

        def filter(self, state: int, pod: Pod, node_info: NodeInfo) -> str | None:
            return "node(s) were not empty" if node_info.pods else None

        def remove_pod(self, state: int, pod: Pod, node_info: NodeInfo) -> int:
            raise LookupError("which pod?")

    world = make_world(multi_point_profile("Alone"), Alone)
    world.node(make_node("n"))
    world.add_running_pod(make_pod("low"), "n")
    world.pod(make_pod("high", priority=5))
    world.run()
    assert "LookupError: which pod?" in world.messages["high"]
    assert world.pods["low"].deletion_timestamp is None


def test_unknown_plugin_argument_is_a_configuration_error() -> None:
    text = CUSTOM_PACKING.replace("resource: nvidia", "resourse: nvidia")
    with pytest.raises(ConfigurationError) as caught:
        make_world(text, GPUPacking)
    assert caught.value.stage == "build"
    assert str(caught.value).startswith(
        "initializing profiles: creating profile for scheduler name default-scheduler: initializing plugin "
        '"GPUPacking": TypeError:'
    )
    assert "resourse" in str(caught.value)


def test_class_without_extension_points_or_with_a_duplicate_name_is_rejected() -> None:
    with pytest.raises(ValueError, match=r"Misspelt .*pre_enqueue, .*filter"):
        custom_plugin_registry(type("Misspelt", (), {"fliter": raise_lookup_error}))
    with pytest.raises(ValueError, match=r"Sorts .*pre_enqueue"):
        custom_plugin_registry(type("Sorts", (), {"queue_sort": raise_lookup_error}))
    with pytest.raises(ValueError, match=r"NodeName .*registered"):
        custom_plugin_registry(type("NodeName", (), {"filter": raise_lookup_error}))
    with pytest.raises(ValueError, match=r"GPUPacking .*registered"):
        custom_plugin_registry(GPUPacking, GPUPacking)


def test_scheduler_name_selects_the_profile() -> None:
    class Never:
        def filter(self, state: None, pod: Pod, node_info: NodeInfo) -> str:
            return "node(s) were never good enough"

    text = (
        "profiles:\n- schedulerName: default-scheduler\n- schedulerName: picky\n  plugins:\n"
        "    filter: {enabled: [{name: Never}]}\n"
    )
    world = make_world(text, Never)
    world.node(make_node("n"))
    assert decide(world, make_pod("a")).node_name == "n"
    picky = decide(world, make_pod("b", spec={"schedulerName": "picky"}))
    assert picky.unschedulable_plugins == ("Never",)
    world.pod(make_pod("c", spec={"schedulerName": "nobody"}))
    assert world.run() == []


def test_filter_with_prefilter_disabled_fails_or_recomputes_like_kubernetes() -> None:
    text = "profiles:\n- plugins:\n    preFilter: {disabled: [{name: NodeResourcesFit}]}\n"
    world = make_world(text)
    world.node(make_node("n"))
    decide(world, make_pod("p"))
    assert world.messages["p"] == (
        'running "NodeResourcesFit" filter plugin: '
        'error reading "PreFilterNodeResourcesFit" from cycleState: not found'
    )
    world = make_world(text.replace("NodeResourcesFit", "NodeAffinity"))
    world.node(make_node("n"))
    world.node(make_node("m", labels={"disk": "ssd"}))
    assert decide(world, make_pod("p", spec={"nodeSelector": {"disk": "ssd"}})).node_name == "m"


def test_score_with_prescore_disabled_fails_or_recomputes_like_kubernetes() -> None:
    text = "profiles:\n- plugins:\n    preScore: {disabled: [{name: NAME}]}\n"
    for name, works in (("NodeResourcesFit", True), ("TaintToleration", False)):
        world = make_world(text.replace("NAME", name))
        for node in ("n", "m"):
            world.node(make_node(node))
        outcome = decide(world, make_pod("p")).outcome
        assert outcome is (Outcome.SCHEDULED if works else Outcome.ERROR)


def test_unreserve_runs_in_reverse_order() -> None:
    calls: list[str] = []

    def one(name: str, **methods: Any) -> type:
        return type(name, (), {"unreserve": lambda self, pod, node: calls.append(name), **methods})

    first, second = one("First", reserve=lambda *args: None), one("Second", reserve=lambda *args: "no")
    text = "profiles:\n- plugins: {multiPoint: {enabled: [{name: First}, {name: Second}]}}\n"
    world = make_world(text, first, second)
    world.node(make_node("n"))
    world.pod(make_pod("p"))
    world.run()
    assert calls == ["Second", "First"]
