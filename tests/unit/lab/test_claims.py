"""ResourceClaims in a cluster with two GPU models on three nodes: what a claim can and can't express."""

from collections.abc import Iterator
from typing import Any

import pytest

from kubedev.cluster.history import History
from kubedev.cluster.state import ContainerState
from kubedev.lab.session import Lab
from kubedev.views.texts import ui_text
from tests.support.builders import to_yaml
from tests.support.claims_world import (
    CONFIG,
    DRIVER,
    GPU,
    MEMORY,
    a_claim,
    a_class,
    a_pod,
    a_slice,
    a_template,
    allocated_devices,
    claim_spec,
    scheduling_message,
)

RESOURCE = "example.com/gpu"
MODELS = {"gpu-node-1": ("T4", "16Gi"), "gpu-node-2": ("A100", "40Gi"), "gpu-node-3": ("A100", "80Gi")}


def new_lab(**more: Any) -> Lab:
    return Lab("claims", nodes=3, transport="memory", plugins="thread", config=CONFIG, **more)


@pytest.fixture
def lab() -> Iterator[Lab]:
    """Give each node four GPUs, two per switch. The second A100 node has twice the memory per GPU."""
    with new_lab() as made:
        made.apply(to_yaml(a_class()))
        for node, (model, memory) in MODELS.items():
            made.plugin(RESOURCE, devices=4, node=node)
            attributes = {"model": model, "switch": [0, 1, 0, 1]}
            made.driver(RESOURCE, node, attributes=attributes, capacity={"memory": memory})
        yield made


def run_with_claim(lab: Lab, spec: dict[str, Any], name: str = "p") -> tuple[str, list[str]]:
    """Create a pod with this claim spec, and return its node and its allocated devices."""
    lab.apply(to_yaml(a_template(name, spec), a_pod(name, template=name)))
    return lab.pod(name).node_name, generated_claim_devices(lab, name)


def generated_claim_devices(lab: Lab, pod: str) -> list[str]:
    return allocated_devices(lab, f"{pod}-gpu-1")


def container(lab: Lab, pod: str = "p") -> ContainerState:
    return lab.state.containers[lab.pod(pod).uid, "main"]


def explanations(lab: Lab, pod: str = "p") -> list[str]:
    """Return the allocator's explanations, one line per device."""
    return [" ".join((node, device, text)) for node, _, _, device, text in lab.claims_of(pod).rows]


# What a claim can express


def test_claim_without_a_selector_gets_the_first_gpu(lab: Lab) -> None:
    assert run_with_claim(lab, claim_spec()) == ("gpu-node-1", ["d0"])


def test_claim_can_select_a_model(lab: Lab) -> None:
    assert run_with_claim(lab, claim_spec(1, f'{GPU}.model == "A100"')) == ("gpu-node-2", ["d0"])


def test_claim_can_require_a_minimum_amount_of_memory(lab: Lab) -> None:
    enough = f'{MEMORY}.compareTo(quantity("40Gi")) >= 0'
    assert run_with_claim(lab, claim_spec(4, enough)) == ("gpu-node-2", ["d0", "d1", "d2", "d3"])
    assert run_with_claim(lab, claim_spec(1, enough), "q") == ("gpu-node-3", ["d0"])


def test_claim_can_require_two_gpus_on_the_same_switch(lab: Lab) -> None:
    pair = claim_spec(2, f'{GPU}.model == "T4"', switch=True)
    assert run_with_claim(lab, pair) == ("gpu-node-1", ["d0", "d2"])
    assert run_with_claim(lab, pair, "q") == ("gpu-node-1", ["d1", "d3"])


def test_claim_for_all_devices_needs_a_node_where_all_are_free(lab: Lab) -> None:
    assert run_with_claim(lab, claim_spec()) == ("gpu-node-1", ["d0"])
    assert run_with_claim(lab, claim_spec(0), "q") == ("gpu-node-2", ["d0", "d1", "d2", "d3"])


# Why a claim doesn't fit


def test_unallocatable_claim_is_explained_per_device(lab: Lab) -> None:
    node, _ = run_with_claim(lab, claim_spec(3, f'{GPU}.model == "A100"', switch=True))
    assert node == ""
    assert scheduling_message(lab) == (
        "0/3 nodes are available: 3 cannot allocate all claims. still not schedulable, preemption: 0/3 nodes are "
        "available: 3 Preemption is not helpful for scheduling."
    )
    lines = explanations(lab)
    mismatch = ui_text("claims.request-mismatch", number=0, expression=f'{GPU}.model == "A100"')
    assert lines[0] == f"gpu-node-1 gpu-node-1/d0 {mismatch}"
    shared = ui_text("claims.not-shared", attribute=f"{DRIVER}/switch", found=1, so_far=0)
    assert f"gpu-node-2 gpu-node-2/d1 {shared}" in lines
    assert {line.split()[0] for line in lines} == set(MODELS)


def test_explanation_distinguishes_devices_in_use_from_too_few_devices(lab: Lab) -> None:
    only_here = f'{GPU}.model == "T4"'
    run_with_claim(lab, claim_spec(3, only_here))
    assert run_with_claim(lab, claim_spec(2, only_here), "q") == ("", [])
    assert explanations(lab, "q")[:4] == [
        *(f"gpu-node-1 gpu-node-1/d{n} {ui_text('claims.in-use')}" for n in range(3)),
        f"gpu-node-1 gpu-node-1/d3 {ui_text('claims.too-few')}",
    ]


def test_explanation_covers_a_class_mismatch_and_a_node_without_devices(lab: Lab) -> None:
    other = a_class("nic")
    other["spec"]["selectors"][0]["cel"]["expression"] = 'device.driver == "nic.example.com"'
    spec = claim_spec()
    spec["devices"]["requests"][0]["deviceClassName"] = "nic"
    lab.apply(to_yaml(other))
    run_with_claim(lab, spec)
    mismatch = ui_text(
        "claims.class-mismatch", number=0, name="nic", expression='device.driver == "nic.example.com"'
    )
    assert explanations(lab)[0] == f"gpu-node-1 gpu-node-1/d0 {mismatch}"
    with new_lab() as empty:
        empty.apply(to_yaml(a_class()))
        run_with_claim(empty, claim_spec())
        assert explanations(empty) == [f"{node}  {ui_text('claims.no-devices')}" for node in MODELS]


def test_device_without_the_attribute_fails_match_attribute(lab: Lab) -> None:
    spec = claim_spec(2)
    spec["devices"]["constraints"] = [{"matchAttribute": f"{DRIVER}/rack"}]
    run_with_claim(lab, spec)
    without = ui_text("claims.no-attribute", attribute=f"{DRIVER}/rack")
    assert explanations(lab)[0] == f"gpu-node-1 gpu-node-1/d0 {without}"


def test_selector_on_a_missing_attribute_is_a_scheduler_error(lab: Lab) -> None:
    run_with_claim(lab, claim_spec(1, f'{GPU}.colour == "red"'))
    error = "claim default/p-gpu-1: selector #0: CEL runtime error: no such key: colour"
    assert scheduling_message(lab) == f'running "DynamicResources" filter plugin: {error}'
    reason = next(c.reason for c in lab.pod("p").conditions if c.type == "PodScheduled")
    assert reason == "SchedulerError"
    assert explanations(lab) == [f"gpu-node-1  {error}"]
    guarded = f'has({GPU}.colour) && {GPU}.colour == "red"'
    assert run_with_claim(lab, claim_spec(1, guarded), "q") == ("", [])
    assert "3 cannot allocate all claims." in scheduling_message(lab, "q")


# What a claim can't express


def test_claim_cannot_ask_for_the_best_device(lab: Lab) -> None:
    """A selector tests one device at a time and the first match wins, so the 80Gi GPUs aren't chosen."""
    node, _ = run_with_claim(lab, claim_spec(1, f'{MEMORY}.compareTo(quantity("0")) > 0'))
    assert node == "gpu-node-1"
    # An expression can't refer to other devices.
    invalid = f"{MEMORY}.compareTo(devices.map(d, d.memory)[0]) >= 0"
    with pytest.raises(ValueError, match="undeclared reference to 'devices'"):
        lab.apply(to_yaml(a_template("best", claim_spec(1, invalid))))
    # To get the largest device, you have to know its size.
    assert run_with_claim(lab, claim_spec(1, f'{MEMORY} == quantity("80Gi")'), "q")[0] == "gpu-node-3"


# The driver and the node


def test_driver_publishes_only_healthy_devices(lab: Lab) -> None:
    offered = lab.state.store.resource_slices[f"gpu-node-2-{DRIVER}"]
    assert [one.name for one in offered.devices] == ["d0", "d1", "d2", "d3"]
    basic = offered.devices[1].basic
    assert basic is not None
    assert {name: one.value for name, one in basic.attributes.items()} == {
        "numa": 0,
        "model": "A100",
        "switch": 1,
    }
    assert str(basic.capacity["memory"]) == "40Gi"
    assert (offered.pool.generation, offered.pool.resource_slice_count) == (1, 1)
    lab.set_health("d1", False, node="gpu-node-2")
    offered = lab.state.store.resource_slices[f"gpu-node-2-{DRIVER}"]
    assert [one.name for one in offered.devices] == ["d0", "d2", "d3"]
    assert offered.pool.generation == 2


def test_pending_pod_is_scheduled_when_a_device_recovers(lab: Lab) -> None:
    lab.set_health("d1", False, node="gpu-node-1")
    four = claim_spec(4, f'{GPU}.model == "T4"')
    assert run_with_claim(lab, four) == ("", [])
    lab.set_health("d1", True, node="gpu-node-1")
    lab.advance(20)
    assert lab.pod("p").node_name == "gpu-node-1"


def test_container_gets_cdi_device_names_and_an_environment_variable(lab: Lab) -> None:
    run_with_claim(lab, claim_spec(2, switch=True))
    started = container(lab)
    assert started.cdi_devices == ("k8s.gpu.example.com/gpu=d0", "k8s.gpu.example.com/gpu=d2")
    assert dict(started.envs) == {"KUBEDEV_GPU_EXAMPLE_COM_GPU": "d0,d2"}
    assert "KUBEDEV_GPU_EXAMPLE_COM_GPU=d0,d2" in lab.output("p")


def test_container_gets_only_the_request_that_it_names(lab: Lab) -> None:
    spec = claim_spec()
    first = spec["devices"]["requests"][0]
    spec["devices"]["requests"].append({**first, "name": "more"})
    pod = a_pod("p", template="t")
    main = pod["spec"]["containers"][0]
    main["resources"]["claims"][0]["request"] = "more"
    pod["spec"]["containers"].append({"name": "beside", "image": "i"})
    lab.apply(to_yaml(a_template("t", spec), pod))
    assert container(lab).cdi_devices == ("k8s.gpu.example.com/gpu=d1",)
    beside = lab.state.containers[lab.pod("p").uid, "beside"]
    assert (beside.cdi_devices, beside.envs) == ((), ())


def test_pod_does_not_start_until_its_driver_is_on_the_node() -> None:
    with new_lab() as lab:
        lab.apply(to_yaml(a_class(), a_slice("gpu-node-1", "T4", "16Gi")))
        run_with_claim(lab, claim_spec())
        pod = lab.pod("p")
        missing = f"plugin name {DRIVER} not found in the list of registered DRA plugins"
        assert (pod.phase, pod.reason) == ("Pending", "FailedPrepareDynamicResources")
        assert pod.message == (
            f"Failed to prepare dynamic resources: failed to get gRPC client for driver {DRIVER}: {missing}"
        )
        lab.plugin(RESOURCE, devices=4, node="gpu-node-1")
        lab.driver(RESOURCE, "gpu-node-1")
        assert lab.pod("p").phase == "Running"


def test_pod_with_node_name_waits_until_its_claim_is_allocated(lab: Lab) -> None:
    lab.apply(to_yaml(a_claim("c", claim_spec()), a_pod("p", claim="c", nodeName="gpu-node-1")))
    pod = lab.pod("p")
    assert pod.message == (
        "Failed to prepare dynamic resources: pod p(default/p) is not allowed to use resource claim c(default/c)"
    )
    lab.apply(to_yaml(a_pod("q", claim="c")))
    assert lab.pod("q").phase == "Running"
    assert lab.pod("p").phase == "Running"  # The controller reserved the claim for it.
    assert container(lab).cdi_devices == container(lab, "q").cdi_devices


def test_claims_and_drivers_survive_a_kubelet_restart(lab: Lab) -> None:
    only_here = f'{GPU}.model == "T4"'
    run_with_claim(lab, claim_spec(1, only_here))
    lab.restart_kubelet("gpu-node-1")
    assert lab.pod("p").phase == "Running"
    assert run_with_claim(lab, claim_spec(1, only_here), "q") == ("gpu-node-1", ["d1"])
    assert lab.pod("q").phase == "Running"
    assert History.from_json(lab.history.to_json()).state == lab.state


def test_deleting_a_node_deletes_its_resource_slices(lab: Lab) -> None:
    lab.delete_node("gpu-node-1")
    assert sorted(lab.state.store.resource_slices) == [f"gpu-node-{i}-{DRIVER}" for i in (2, 3)]


def test_fork_ignores_allocations_made_after_its_starting_step(lab: Lab) -> None:
    before = len(lab.history) - 1
    assert run_with_claim(lab, claim_spec(0)) == ("gpu-node-1", ["d0", "d1", "d2", "d3"])
    lab.seek(before)
    assert run_with_claim(lab, claim_spec()) == ("gpu-node-1", ["d0"])


def test_invalid_driver_arguments_are_rejected_with_a_reason(lab: Lab) -> None:
    with pytest.raises(ValueError, match="switch must be a single value, or a list of 4 values"):
        lab.driver(RESOURCE, "gpu-node-1", attributes={"switch": [0, 1]})
    with pytest.raises(ValueError, match="a valid C identifier must start with"):
        lab.driver(RESOURCE, "gpu-node-1", attributes={"my-switch": 0})
    with pytest.raises(ValueError, match="plugin isn't running"):
        lab.driver("example.com/nic", "gpu-node-1")
    with pytest.raises(ValueError, match="quantities must match"):
        lab.driver(RESOURCE, "gpu-node-1", capacity={"memory": "much"})
    with Lab("off", nodes=1, transport="memory", plugins="thread") as off:
        off.plugin(RESOURCE, devices=1)
        with pytest.raises(ValueError, match="need the feature gate DynamicResourceAllocation"):
            off.driver(RESOURCE)


def test_starting_a_driver_is_recorded_as_an_action(lab: Lab) -> None:
    done = [one.action for one in lab.actions if one.action["do"] == "driver"]
    assert done[0] == {
        "do": "driver",
        "resource": RESOURCE,
        "node": "gpu-node-1",
        "attributes": {"model": "T4", "switch": [0, 1, 0, 1]},
        "capacity": {"memory": "16Gi"},
    }
    lab.act({"do": "driver", "resource": RESOURCE, "node": "gpu-node-1", "attributes": {"model": "L4"}})
    assert run_with_claim(lab, claim_spec(1, f'{GPU}.model == "L4"')) == ("gpu-node-1", ["d0"])
