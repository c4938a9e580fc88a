"""Tests for how ResourceClaims are allocated, reserved and released during scheduling."""

from collections.abc import Iterator

import pytest

from kubedev.api.objects import Pod
from kubedev.api.switches import CLAIMS_GATE
from kubedev.api.types.resource_claims import DeviceClass, ResourceClaim
from kubedev.api.types.resource_slices import ResourceSlice
from kubedev.cluster.history import History
from kubedev.lab.session import Lab
from kubedev.scheduler.configuration.custom_plugins import custom_plugin_registry
from kubedev.scheduler.configuration.loading import load_configuration
from kubedev.scheduler.cycle import Decision, Outcome
from kubedev.scheduler.events import Bind, BindClaims, Effect, UnreserveClaims, WatchEvent
from kubedev.scheduler.queue.queue_transitions import Place
from kubedev.scheduler.scheduler import (
    SchedulerState,
    bind_finished,
    claims_finished,
    observe,
    schedule_next,
)
from kubedev.scheduler.status import Code, Status
from tests.support.builders import to_yaml
from tests.support.claims_world import (
    CONFIG,
    DRIVER,
    GPU,
    a_claim,
    a_class,
    a_pod,
    a_slice,
    a_template,
    allocated_devices,
    claim_spec,
    scheduling_message,
)
from tests.support.scheduler_world import make_node

HEADER = "apiVersion: kubescheduler.config.k8s.io/v1\nkind: KubeSchedulerConfiguration\n"


@pytest.fixture
def lab() -> Iterator[Lab]:
    with Lab("claims", nodes=2, transport="memory", plugins="thread", config=CONFIG) as made:
        made.apply(to_yaml(a_class(), a_slice("gpu-node-1", "A100", "40Gi", 2)))
        yield made


def reserved_pods(lab: Lab, claim: str) -> list[str]:
    return [one.name for one in lab.state.store.resource_claims[f"default/{claim}"].reserved_for]


# With a whole cluster


def test_pod_is_gated_until_its_claim_exists(lab: Lab) -> None:
    lab.apply(to_yaml(a_pod("p", claim="c")))
    queue = lab.state.scheduler.queue
    assert queue.place_of("default/p") is Place.GATED
    assert queue.framework.pre_enqueue(lab.pod("p")).message == 'could not find ResourceClaim "default/c"'
    lab.apply(to_yaml(a_claim("c", claim_spec())))
    assert lab.pod("p").node_name == "gpu-node-1"
    assert (allocated_devices(lab, "c"), reserved_pods(lab, "c")) == (["gpu-0"], ["p"])


def test_pod_waits_for_its_template_and_gets_a_generated_claim(lab: Lab) -> None:
    lab.apply(to_yaml(a_pod("p", template="t")))
    queue = lab.state.scheduler.queue
    expected = 'pod "default/p": ResourceClaim not created yet'
    assert queue.framework.pre_enqueue(lab.pod("p")).message == expected
    lab.apply(to_yaml(a_template("t", claim_spec())))
    pod = lab.pod("p")
    assert pod.node_name == "gpu-node-1"
    assert pod.resource_claim_statuses == {"gpu": "p-gpu-1"}
    claim = lab.state.store.resource_claims["default/p-gpu-1"]
    assert claim.annotations == {"resource.kubernetes.io/pod-claim-name": "gpu"}
    assert [(one.kind, one.uid, one.controller) for one in claim.owner_references] == [("Pod", pod.uid, True)]


def test_pod_waits_for_its_device_class_and_matching_devices(lab: Lab) -> None:
    spec = claim_spec()
    spec["devices"]["requests"][0]["deviceClassName"] = "late"
    lab.apply(to_yaml(a_claim("c", spec), a_pod("p", claim="c")))
    assert "request gpus: device class late does not exist" in scheduling_message(lab, "p")
    late = a_class("late")
    late["spec"]["selectors"][0]["cel"]["expression"] = f'{GPU}.model == "H100"'
    lab.apply(to_yaml(late))
    lab.advance(20)
    assert "2 cannot allocate all claims." in scheduling_message(lab, "p")
    lab.apply(to_yaml(a_slice("gpu-node-2", "H100", "80Gi")))
    lab.advance(20)
    assert lab.pod("p").node_name == "gpu-node-2"


def test_shared_claim_is_deallocated_after_its_last_pod_is_deleted(lab: Lab) -> None:
    lab.apply(to_yaml(a_claim("c", claim_spec(2)), a_pod("p", claim="c"), a_pod("q", claim="c")))
    assert {lab.pod(name).node_name for name in "pq"} == {"gpu-node-1"}
    assert sorted(reserved_pods(lab, "c")) == ["p", "q"]
    lab.apply(to_yaml(a_claim("d", claim_spec(1)), a_pod("r", claim="d")))
    assert lab.pod("r").node_name == ""
    lab.delete("p")
    lab.advance(60)
    assert (allocated_devices(lab, "c"), reserved_pods(lab, "c")) == (["gpu-0", "gpu-1"], ["q"])
    assert lab.pod("r").node_name == ""
    lab.delete("q")
    lab.advance(60)
    assert (allocated_devices(lab, "c"), reserved_pods(lab, "c")) == ([], [])
    assert (lab.pod("r").node_name, allocated_devices(lab, "d")) == ("gpu-node-1", ["gpu-0"])


def test_generated_claim_is_deleted_with_its_pod(lab: Lab) -> None:
    lab.apply(to_yaml(a_template("t", claim_spec()), a_pod("p", template="t")))
    assert list(lab.state.store.resource_claims) == ["default/p-gpu-1"]
    lab.delete("p")
    lab.advance(60)
    assert dict(lab.state.store.resource_claims) == {}
    assert lab.state.scheduler.listers.claims.in_use() == frozenset()


def test_unused_claim_is_reallocated_when_the_pod_needs_another_node(lab: Lab) -> None:
    lab.apply(to_yaml(a_slice("gpu-node-2", "A100", "40Gi")))
    result = {"request": "gpus", "driver": DRIVER, "pool": "gpu-node-1", "device": "gpu-1"}
    term = {"matchFields": [{"key": "metadata.name", "operator": "In", "values": ["gpu-node-1"]}]}
    status = {"allocation": {"devices": {"results": [result]}, "nodeSelector": {"nodeSelectorTerms": [term]}}}
    lab.apply(to_yaml(a_claim("c", claim_spec(), status=status)))
    wants = {"kubernetes.io/hostname": "gpu-node-2"}
    lab.apply(to_yaml(a_pod("p", claim="c", nodeSelector=wants)))
    lab.advance(20)
    log_text = " ".join(value for one in lab.state.messages for _, value in one.values)
    assert "1 resourceclaim not available on the node" in log_text
    assert "deallocation of ResourceClaim completed, preemption: 0/2 nodes are available" in log_text
    assert (lab.pod("p").node_name, allocated_devices(lab, "c")) == ("gpu-node-2", ["gpu-0"])


def test_claim_in_use_restricts_other_pods_to_its_node(lab: Lab) -> None:
    lab.apply(to_yaml(a_claim("c", claim_spec(2)), a_pod("p", claim="c")))
    wants = {"kubernetes.io/hostname": "gpu-node-2"}
    lab.apply(to_yaml(a_pod("q", claim="c", nodeSelector=wants)))
    assert "1 resourceclaim not available on the node" in scheduling_message(lab, "q")
    assert "still not schedulable" in scheduling_message(lab, "q")
    assert allocated_devices(lab, "c") == ["gpu-0", "gpu-1"]


def test_pod_without_claims_is_scheduled_normally(lab: Lab) -> None:
    pod = a_pod("p", claim="c")
    del pod["spec"]["resourceClaims"], pod["spec"]["containers"][0]["resources"]
    lab.apply(to_yaml(pod))
    assert lab.pod("p").node_name


def test_reapplying_a_claim_keeps_its_allocation(lab: Lab) -> None:
    lab.apply(to_yaml(a_claim("c", claim_spec()), a_pod("p", claim="c")))
    lab.apply(to_yaml(a_claim("c", claim_spec()), a_class()))
    assert allocated_devices(lab, "c") == ["gpu-0"]


def test_history_with_claims_survives_export_and_import(lab: Lab) -> None:
    lab.apply(to_yaml(a_template("t", claim_spec(0)), a_pod("p", template="t"), a_pod("q", template="t")))
    assert History.from_json(lab.history.to_json()).state == lab.state


def test_generated_claim_name_is_truncated_for_a_long_pod_name(lab: Lab) -> None:
    name = "p" * 80
    lab.apply(to_yaml(a_template("t", claim_spec()), a_pod(name, template="t")))
    (claim,) = lab.state.store.resource_claims.values()
    assert len(claim.name) <= 63
    assert claim.name.startswith("ppp")
    assert claim.name.endswith("-gp-1")
    assert lab.pod(name).node_name


# With only the scheduler


def a_scheduler(*pods: Pod, gpus: int = 1) -> SchedulerState:
    """Return a scheduler that knows one GPU node, the single-GPU claims c and d, and these pods."""
    profile = load_configuration(HEADER, gates=[CLAIMS_GATE]).profiles[0]
    state = SchedulerState().with_profiles(profile)
    objects = [
        make_node("n1"),
        DeviceClass.parse(a_class()),
        ResourceSlice.parse(a_slice("n1", "A100", "40Gi", gpus)),
        *(ResourceClaim.parse(a_claim(name, exact_count_spec())) for name in "cd"),
        *pods,
    ]
    for obj in objects:
        state, _ = observe(state, WatchEvent("ADDED", obj), 0)
    return state


def exact_count_spec() -> dict[str, object]:
    spec = claim_spec()
    spec["devices"]["requests"][0] |= {"allocationMode": "ExactCount"}
    return spec


def pod(name: str, claim: str) -> Pod:
    return Pod.parse(a_pod(name, claim=claim))


def run_cycle(state: SchedulerState) -> tuple[SchedulerState, Decision, tuple[Effect, ...]]:
    state, decision, effects = schedule_next(state, 0)
    assert decision is not None
    return state, decision, effects


def test_in_flight_allocation_blocks_other_pods() -> None:
    state, first, effects = run_cycle(a_scheduler(pod("p", "c"), pod("q", "c"), pod("r", "d")))
    assert first.outcome is Outcome.SCHEDULED
    assert [type(one) for one in effects] == [BindClaims]
    state, second, _ = run_cycle(state)
    assert "resource claim default/c is in the process of being allocated" in second.message
    _, third, _ = run_cycle(state)
    assert "1 cannot allocate all claims." in third.message


def claim_after_update(effect: Effect) -> ResourceClaim:
    assert isinstance(effect, BindClaims)
    (one,) = effect.reservations
    assert one.allocation is not None
    manifest = a_claim("c", exact_count_spec())
    reserved_pods = [{"resource": "pods", "name": effect.pod.name, "uid": effect.pod.uid}]
    result = result_fields(one.allocation.devices[0])
    manifest["status"] = {"allocation": {"devices": {"results": [result]}}, "reservedFor": reserved_pods}
    return ResourceClaim.parse(manifest)


def result_fields(result: object) -> dict[str, object]:
    return {name: getattr(result, name) for name in ("request", "driver", "pool", "device")}


def test_failed_claim_update_frees_the_devices() -> None:
    state, _, (effect,) = run_cycle(a_scheduler(pod("p", "c")))
    assert isinstance(effect, BindClaims)
    text = "claim default/c got deleted in the meantime"
    state, effects = claims_finished(state, effect.pod, (), text, 0)
    assert state.listers.claims.in_use() == frozenset()
    assert not state.claim_bindings
    assert not any(isinstance(one, Bind) for one in effects)
    texts = [getattr(one, "text", "") for one in effects]
    assert f'running PreBind plugin "DynamicResources": {text}' in texts


def test_failed_binding_unreserves_the_claim_but_keeps_it_allocated() -> None:
    state, _, (effect,) = run_cycle(a_scheduler(pod("p", "c")))
    assert isinstance(effect, BindClaims)
    state, (bind,) = claims_finished(state, effect.pod, (claim_after_update(effect),), "", 0)
    assert isinstance(bind, Bind)
    assert len(state.listers.claims.in_use()) == 1  # assumed until the watch event arrives
    state, effects = bind_finished(state, bind.pod, "n1", "timeout", 0)
    assert [one.keys for one in effects if isinstance(one, UnreserveClaims)] == [("default/c",)]
    assert len(state.listers.claims.in_use()) == 1  # it stays allocated


def test_successful_binding_clears_in_flight_state() -> None:
    state, _, (effect,) = run_cycle(a_scheduler(pod("p", "c")))
    assert isinstance(effect, BindClaims)
    state, (bind,) = claims_finished(state, effect.pod, (claim_after_update(effect),), "", 0)
    assert isinstance(bind, Bind)
    state, _ = bind_finished(state, bind.pod, "n1", "", 0)
    assert not state.claim_bindings
    assert not state.listers.claims.in_flight


def test_stale_watch_event_does_not_drop_an_assumed_claim() -> None:
    """The watch can still deliver older versions after the scheduler has updated the claim."""
    state, _, (effect,) = run_cycle(a_scheduler(pod("p", "c")))
    assert isinstance(effect, BindClaims)
    updated = claim_after_update(effect)
    state, _ = claims_finished(state, effect.pod, (updated,), "", 0)
    before = effect.reservations[0].claim
    labeled = ResourceClaim.parse(
        a_claim("c", exact_count_spec()) | {"metadata": {"name": "c", "labels": {"a": "b"}}}
    )
    state, _ = observe(state, WatchEvent("MODIFIED", labeled, before), 0)
    assert len(state.listers.claims.in_use()) == 1
    state, _ = observe(state, WatchEvent("MODIFIED", updated, labeled), 0)
    assert not state.listers.claims.assumed
    assert len(state.listers.claims.in_use()) == 1


class Later:
    """A Permit plugin that makes every pod wait."""

    def permit(self, pod: Pod, node_name: str) -> Status:
        return Status(Code.WAIT, ("later",), "Later")


def test_deleting_a_pod_that_waits_at_permit_frees_its_devices() -> None:
    enabled = "profiles:\n- plugins: {permit: {enabled: [{name: Later}]}}\n"
    profile = load_configuration(HEADER + enabled, custom_plugin_registry(Later), [CLAIMS_GATE]).profiles[0]
    state = a_scheduler(pod("p", "c")).with_profiles(profile)
    state, _, effects = run_cycle(state)
    assert effects == ()
    assert len(state.listers.claims.in_use()) == 1
    state, _ = observe(state, WatchEvent("DELETED", pod("p", "c")), 0)
    assert state.listers.claims.in_use() == frozenset()
    assert not state.claim_bindings


def test_plugin_needs_its_feature_gate_and_runs_before_preemption() -> None:
    points = ("pre_enqueue", "pre_filter", "filter", "post_filter", "reserve", "pre_bind")
    with_gate = load_configuration(HEADER, gates=[CLAIMS_GATE]).profiles[0]
    for point in points:
        assert "DynamicResources" in with_gate.order[point]
    order = with_gate.order["post_filter"]
    assert order.index("DynamicResources") < order.index("DefaultPreemption")
    without = load_configuration(HEADER).profiles[0]
    assert not any("DynamicResources" in without.order[point] for point in points)


def test_new_devices_requeue_the_pod_but_an_unrelated_claim_does_not() -> None:
    state = a_scheduler(pod("p", "c"), gpus=0)
    state, decision, _ = run_cycle(state)
    assert "1 cannot allocate all claims." in decision.message
    unrelated = ResourceClaim.parse(a_claim("e", exact_count_spec()))
    state, _ = observe(state, WatchEvent("ADDED", unrelated), 10)
    assert state.queue.place_of("default/p") is Place.UNSCHEDULABLE
    more = ResourceSlice.parse(a_slice("n1", "A100", "40Gi", 1))
    state, _ = observe(state, WatchEvent("MODIFIED", more, more), 10)
    assert state.queue.place_of("default/p") is Place.ACTIVE
