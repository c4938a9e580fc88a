"""Tests for the pod conditions that the kubelet reports, and for force-deleted pods."""

from collections.abc import Iterator
from dataclasses import replace

import pytest

from kubedev.api.objects import Pod
from kubedev.api.podresources import ListPodResourcesRequest, ListPodResourcesResponse
from kubedev.kubelet import events as k
from kubedev.lab.session import Lab
from tests.support.builders import pod_yaml
from tests.support.node_world import GPU, World, container, pod

SANDBOX = "PodReadyToStartContainers"
KUBELET_CONDITIONS = (SANDBOX, "Initialized", "Ready", "ContainersReady", "PodScheduled")


def last_conditions(effects: list[k.Effect]) -> dict[str, tuple[str, str, str]]:
    """Return the conditions in the last pod status."""
    last = [effect for effect in effects if isinstance(effect, k.PodStatus)][-1]
    assert [c.type for c in last.conditions] in ([], list(KUBELET_CONDITIONS))
    return {c.type: (c.status, c.reason, c.message) for c in last.conditions}


def all_true() -> dict[str, tuple[str, str, str]]:
    return dict.fromkeys(KUBELET_CONDITIONS, ("True", "", ""))


def unready(*names: str) -> tuple[str, str, str]:
    return "False", "ContainersNotReady", f"containers with unready status: [{' '.join(names)}]"


def test_conditions_follow_the_containers_through_the_pods_life() -> None:
    world = World()
    init, side = container("init"), container("side", "Always")
    wanted = replace(pod("p", container("a"), container("b"), init=(init, side)), restart_policy="OnFailure")
    waits = last_conditions(world.feed(k.PodBound(wanted)))
    incomplete = "containers with incomplete status: [init side]"
    assert waits == {
        SANDBOX: ("True", "", ""),
        "Initialized": ("False", "ContainersNotInitialized", incomplete),
        "Ready": unready("side", "a", "b"),
        "ContainersReady": unready("side", "a", "b"),
        "PodScheduled": ("True", "", ""),
    }
    assert last_conditions(world.feed(k.ContainerExited("p", "init", 0))) == all_true()
    half = all_true() | {"Ready": unready("a"), "ContainersReady": unready("a")}
    assert last_conditions(world.feed(k.ContainerExited("p", "a", 0))) == half
    over = last_conditions(world.feed(k.ContainerExited("p", "b", 0)))
    assert over == {
        SANDBOX: ("False", "", ""),
        "Initialized": ("True", "PodCompleted", ""),
        "Ready": ("False", "PodCompleted", ""),
        "ContainersReady": ("False", "PodCompleted", ""),
        "PodScheduled": ("True", "", ""),
    }


def test_failed_pod_is_initialized_but_not_ready() -> None:
    world = World()
    world.feed(k.PodBound(replace(pod("p", container("a")), restart_policy="Never")))
    failed = last_conditions(world.feed(k.ContainerExited("p", "a", 3)))
    assert failed["Initialized"] == ("True", "", "")
    assert failed["Ready"] == failed["ContainersReady"] == ("False", "PodFailed", "")


def test_container_in_backoff_is_not_ready() -> None:
    world = World()
    world.feed(k.PodBound(pod("p", container("a"), container("b"))))
    world.feed(k.ContainerExited("p", "a", 1))
    again = last_conditions(world.feed(k.ContainerExited("p", "a", 1)))
    assert (again["Ready"], again["Initialized"]) == (unready("a"), ("True", "", ""))


def test_rejected_pod_has_no_kubelet_conditions() -> None:
    world = World()
    world.plugin(1)
    assert last_conditions(world.feed(k.PodBound(pod("p", gpu=2)))) == {}


def test_pod_with_an_unset_readiness_gate_is_not_ready() -> None:
    world = World()
    gate = {"spec": {"readinessGates": [{"conditionType": "example.com/ready"}]}}
    gated = last_conditions(world.feed(k.PodBound(replace(pod("p", container("a")), manifest=gate))))
    text = 'corresponding condition of pod readiness gate "example.com/ready" does not exist.'
    assert gated == all_true() | {"Ready": ("False", "ReadinessGatesNotReady", text)}


# Conditions in the API server


@pytest.fixture
def lab() -> Iterator[Lab]:
    with Lab("conditions", nodes=1, transport="memory") as lab:
        yield lab


def times(found: Pod) -> dict[str, tuple[str, float | None]]:
    return {c.type: (c.status, c.last_transition_time) for c in found.conditions}


def test_transition_time_changes_only_with_the_status(lab: Lab) -> None:
    lab.advance(5)
    lab.apply(pod_yaml("web", gpus=1))
    assert times(lab.pod("web")) == {"PodScheduled": ("False", 5)}
    lab.advance(5)
    lab.plugin(GPU, 1)
    at = lab.state.now
    assert times(lab.pod("web")) == dict.fromkeys(KUBELET_CONDITIONS, ("True", at))
    assert lab.pod("web").start_time == at
    lab.advance(5)
    lab.restart_kubelet()
    assert times(lab.pod("web")) == dict.fromkeys(KUBELET_CONDITIONS, ("True", at))
    assert lab.pod("web").start_time == at


def test_kubelet_keeps_conditions_set_by_other_components(lab: Lab) -> None:
    lab.apply(pod_yaml("web", gpus=0))
    lab.taint("out:NoExecute")
    steps = (lab.history[step].state.store.pods.values() for step in range(len(lab.history)))
    found = [p for pods in steps for p in pods if "DisruptionTarget" in times(p)]
    assert found, "the pod was evicted"
    assert set(times(found[-1])) == {*KUBELET_CONDITIONS, "DisruptionTarget"}


# Force deletion


class SlowToStop(World):
    """A world whose containers exit only when the test makes them."""

    def _carry_out(self, effect: k.Effect) -> list[k.KubeletEvent]:
        return [] if isinstance(effect, k.StopContainer) else super()._carry_out(effect)


def listed(world: World) -> list[str]:
    (reply,) = world.feed(k.PodResourcesRequested(1, ListPodResourcesRequest()))
    assert isinstance(reply, k.PodResourcesReply)
    assert isinstance(reply.answer, ListPodResourcesResponse)
    return [found.name for found in reply.answer.pod_resources]


@pytest.mark.parametrize("grace", [True, False])
def test_removed_pod_releases_its_devices_before_its_containers_exit(grace: bool) -> None:
    world = SlowToStop()
    world.plugin(1)
    world.admit(pod("old", gpu=1))
    if grace:
        world.feed(k.PodDeleted("old"))
        assert listed(world) == ["old"]
        assert world.admit(pod("early", gpu=1))[0] == "Failed", "a terminating pod keeps its devices"
        world.feed(k.PodDeleted("early"))
    world.feed(k.PodRemoved("old"))
    assert listed(world) == []
    assert world.admit(pod("new", gpu=1)) == ("Running", "")
    assert (world.held_by("old"), world.held_by("new")) == (None, {"d0"})
    assert world.kubelet.pods["old"].running == {"c"}
    world.feed(k.ContainerExited("old", "c", 137))
    assert list(world.kubelet.pods) == ["new"]


def test_removing_a_pod_twice_has_no_further_effect() -> None:
    world = SlowToStop()
    world.admit(pod("old"))
    assert world.feed(k.PodRemoved("old")) == [k.StopContainer("old", "c")]
    assert world.feed(k.PodRemoved("old")) == [], "it is already terminating"
    assert world.feed(k.PodRemoved("unknown")) == []
