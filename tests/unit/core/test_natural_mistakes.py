"""Calls that a reader of labs/docs/core.md might make either work or raise a clear error."""

import pytest

from kubedev import Device, NodeInfo, filter_by_affinity, fits, load, make_devices, run_to_completion
from kubedev.core import DeviceManagerState, Plugin, RegisterRequest, answer, get_capacity, register
from kubedev.core.list_and_watch import list_and_watch, with_plugin
from kubedev.core.registration import stream_ended

GPU, NIC = "example.com/gpu", "example.com/nic"
DEVICES = make_devices(4, 2)


def registration(state, resource, client):
    return register(state, RegisterRequest(endpoint="a.sock", resource_name=resource), "/plugins", client)


def call_plugin(call):
    return answer(Plugin(call.resource), call.request)


def registered(state, resource, client):
    state, error = run_to_completion(registration(state, resource, client), call_plugin)
    assert error is None
    return state


@pytest.mark.parametrize("resource", [GPU, NIC])
@pytest.mark.parametrize("stopped", [False, True])
def test_a_client_number_that_a_resource_still_uses_is_rejected(resource, stopped):
    state = registered(DeviceManagerState(), GPU, 1)
    if stopped:
        state, _ = stream_ended(state, 1, now=0)
    with pytest.raises(ValueError, match="client=1"):
        registered(state, resource, 1)


def test_the_number_of_a_replaced_connection_can_be_used_again():
    state = registered(registered(registered(DeviceManagerState(), GPU, 1), GPU, 2), NIC, 1)
    assert [state.endpoint(resource).resource for resource in (GPU, NIC)] == [GPU, NIC]


def test_with_plugin_does_not_take_over_a_registered_connection():
    state = with_plugin(registered(DeviceManagerState(), GPU, 2), NIC, DEVICES)
    assert [state.endpoint(resource).resource for resource in (GPU, NIC)] == [GPU, NIC]


@pytest.mark.parametrize("available", [frozenset({"d0", "d3"}), ["d0", "d3"]])
def test_filter_by_affinity_takes_a_list_of_devices(available):
    split = filter_by_affinity(DEVICES, available, 0b01)
    assert (split.aligned, split.unaligned, split.no_affinity) == ({"d0"}, {"d3"}, set())


def test_filter_by_affinity_rejects_devices_in_place_of_their_ids():
    with pytest.raises(TypeError, match="IDs"):
        filter_by_affinity({device.id: device for device in DEVICES}, frozenset(DEVICES), 0b01)


@pytest.mark.parametrize(("given", "stored"), [([0, 1], (0, 1)), (0, (0,)), ([], ()), (None, None)])
def test_numa_nodes_can_be_a_list_or_a_number(given, stored):
    assert Device("d0", numa_nodes=given).numa_nodes == stored


def test_list_and_watch_takes_a_generator():
    devices = iter([Device("d0"), Device("d1", "Unhealthy")])
    _, counts = get_capacity(list_and_watch(registered(DeviceManagerState(), GPU, 1), GPU, devices), now=0)
    assert (counts.capacity, counts.allocatable) == ({GPU: 2}, {GPU: 1})


def test_a_callback_that_runs_out_of_answers_raises():
    answers = iter([])
    with pytest.raises(StopIteration):
        run_to_completion(registration(DeviceManagerState(), GPU, 1), lambda call: next(answers))


def test_a_conversation_cannot_run_twice():
    conversation = registration(DeviceManagerState(), GPU, 1)
    run_to_completion(conversation, call_plugin)
    with pytest.raises(ValueError, match="finished"):
        run_to_completion(conversation, call_plugin)


def test_fits_rejects_a_node_info_that_was_not_built_with_of():
    objects = load("""
        {apiVersion: v1, kind: List, items: [
          {apiVersion: v1, kind: Node, metadata: {name: worker}, status: {allocatable: {pods: 1}}},
          {apiVersion: v1, kind: Pod, metadata: {name: web}, spec: {containers: [{name: main, image: web}]}}]}
    """)
    assert fits(objects.pods[0], NodeInfo.of(objects.nodes[0])) == ()
    with pytest.raises(ValueError, match=r"NodeInfo\.of"):
        fits(objects.pods[0], NodeInfo(objects.nodes[0]))
