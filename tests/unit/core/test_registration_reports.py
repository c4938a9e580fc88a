"""Reproductions of publicly reported problems with plugin registration and node capacity.

The tests check v1.32's behavior and, where a switch enables a fix, the fixed behavior too.
"""

import pytest

from kubedev.api.messages import HEALTHY, UNHEALTHY, Device
from kubedev.api.switches import FIX_CHECKPOINT_DETECTION, FIX_SUPERSEDED_CONNECTION
from kubedev.core.capacity import should_reset_extended_resource_capacity
from kubedev.core.registration import validate
from tests.support.node_world import GPU, World, ids, pod

NO_HEALTHY_DEVICES = "no healthy devices present; cannot allocate unhealthy devices example.com/gpu"
REJECTED = f"Pod was rejected: Allocate failed due to {NO_HEALTHY_DEVICES}, which is unexpected"


@pytest.mark.parametrize("version", ["v1alpha", "", "V1beta1", "v1beta2"])
def test_unsupported_api_version_is_rejected(version: str) -> None:
    """See https://github.com/NVIDIA/k8s-device-plugin/issues/30"""
    world = World()
    world.serve(1)
    assert world.register(version=version) == (
        f'requested API version "{version}" is not supported by kubelet. Supported version is ["v1beta1"]'
    )
    assert world.device_counts() == (None, None)
    assert not world.calls, "the plugin is not even dialed"
    assert world.register() is None
    assert world.device_counts() == (1, 1)


@pytest.mark.parametrize(
    ("name", "good"),
    [
        ("gpu", False),
        ("kubernetes.io/gpu", False),
        ("batch.kubernetes.io/gpu", False),
        ("requests.example.com/gpu", False),
        (f"example.com/{'a' * 63}", True),
        (f"example.com/{'a' * 64}", False),
        ("Example.com/gpu", False),
        ("example.com/A2_4.Q", True),
        ("example.com/-x", False),
        ("nsm.ligato.io", False),
        ("mykubernetes.io/gpu", False),
        ("a/b/c", False),
    ],
)
def test_resource_name_is_validated(name: str, good: bool) -> None:
    """See https://github.com/networkservicemesh/networkservicemesh/issues/100"""
    assert validate("v1beta1", name) == (None if good else f'the ResourceName "{name}" is invalid')


def test_registration_fails_if_the_plugin_is_not_serving_yet() -> None:
    """See https://github.com/kubevirt/kubevirt/issues/8451"""
    world = World()
    assert world.register() == "failed to dial device plugin: context deadline exceeded"
    assert world.now == 10.0
    assert world.device_counts() == (None, None)
    world.serve(2)
    assert world.device_counts() == (None, None), "the kubelet doesn't retry"
    assert world.register() is None
    assert world.device_counts() == (2, 2)
    assert [call.method for call in world.calls] == ["Dial", "Dial", "GetDevicePluginOptions"]


def two_plugins(world: World) -> None:
    world.plugin(ids("a0"), endpoint="a.sock")
    world.plugin(ids("b0"), endpoint="b.sock")


def test_two_plugins_for_one_resource_overwrite_each_other() -> None:
    """See https://github.com/kubernetes/kubernetes/issues/52190"""
    world = World()
    two_plugins(world)
    assert world.device_counts() == (1, 1)
    world.send(ids("a0", "a1"), endpoint="a.sock")
    assert world.device_counts() == (2, 2), "the superseded stream overwrites the list"
    phase, message = world.admit(pod("p", gpu=2))
    assert {call.socket for call in world.calls if call.method == "Allocate"} == {"/plugins/b.sock"}
    assert (phase, "unknown device 'a0'" in message) == ("Failed", True), "plugin b is asked for a's devices"


def test_reconnect_fix_ignores_a_superseded_stream() -> None:
    """See https://github.com/kubernetes/kubernetes/issues/52190"""
    world = World(switches={FIX_SUPERSEDED_CONNECTION})
    two_plugins(world)
    world.send(ids("a0", "a1"), endpoint="a.sock")
    assert world.device_counts() == (1, 1)
    assert world.admit(pod("p", gpu=1))[0] == "Running"
    assert world.held_by("p") == {"b0"}
    world.restart()
    two_plugins(world)
    world.send(ids("a0", "a1"), endpoint="a.sock")
    assert world.device_counts() == (1, 1), "switches survive a kubelet restart"


def test_device_list_over_four_mebibytes_ends_the_stream() -> None:
    """See https://github.com/kubernetes/kubernetes/issues/109304"""
    too_big = ids(*(f"{i:064}" for i in range(100_000)))
    world = World()
    world.plugin(2)
    world.send(too_big)
    assert world.device_counts() == (2, 0), "the earlier devices become unhealthy"
    first = World()
    first.plugin(too_big)
    assert first.device_counts() == (0, 0), "there was nothing to mark"
    fits = World()
    fits.plugin(ids(*(f"{i:036}" for i in range(20_000))))
    assert fits.device_counts() == (20_000, 20_000)


def test_resource_stays_on_the_node_at_zero_after_the_grace_period() -> None:
    """See https://github.com/k8snetworkplumbingwg/sriov-network-device-plugin/issues/245"""
    world = World()
    world.plugin(2)
    world.crash_plugin()
    assert world.device_counts() == (2, 0)
    world.now = 299
    assert world.device_counts() == (2, 0)
    world.now = 300
    assert world.device_counts() == (2, 0), "it hasn't expired at exactly five minutes"
    world.now = 301
    assert world.device_counts() == (0, 0)
    world.restart()
    assert world.device_counts() == (0, 0), "the key stays until the Node is deleted"


def test_plugin_that_returns_within_the_grace_period_restores_everything() -> None:
    """See https://github.com/k8snetworkplumbingwg/sriov-network-device-plugin/issues/245"""
    world = World()
    world.plugin(2)
    world.admit(pod("p", gpu=1))
    world.crash_plugin()
    world.now = 180
    world.plugin(2)
    assert world.device_counts() == (2, 2)
    assert world.status("p")[0] == "Running"
    assert world.held_by("p") == {"d0"}
    world.now = 10_000
    assert world.device_counts() == (2, 2)


def test_allocatable_counts_healthy_devices_even_if_they_are_in_use() -> None:
    """See https://github.com/kubernetes/kubernetes/issues/57241"""
    world = World()
    world.plugin(2)
    world.admit(pod("p", gpu=2))
    assert world.device_counts() == (2, 2)
    world.send([Device("d0", UNHEALTHY), Device("d1", HEALTHY)])
    assert world.device_counts() == (2, 1)
    assert world.held_by("p") == {"d0", "d1"}


def test_any_visible_file_is_mistaken_for_a_checkpoint() -> None:
    """See https://github.com/kubernetes/kubernetes/issues/126943"""
    assert not should_reset_extended_resource_capacity(["kubelet.sock"])
    assert should_reset_extended_resource_capacity([".hidden"])
    assert should_reset_extended_resource_capacity([])


def test_checkpoint_detection_fix_counts_only_the_checkpoint_file() -> None:
    """See https://github.com/kubernetes/kubernetes/issues/126943"""
    fixed = frozenset({FIX_CHECKPOINT_DETECTION})
    assert should_reset_extended_resource_capacity(["kubelet.sock"], fixed)
    assert not should_reset_extended_resource_capacity(["kubelet.sock", "kubelet_internal_checkpoint"], fixed)


def test_capacity_stays_zero_after_a_kubelet_restart_until_the_plugin_registers() -> None:
    """See https://github.com/kubevirt/kubevirt/issues/17122"""
    world = World()
    world.plugin(2)
    world.restart()
    assert world.device_counts() == (0, 0)
    world.now = 1e6
    assert world.device_counts() == (0, 0)
    assert world.register() is None
    assert world.device_counts() == (2, 2)


def test_end_of_the_old_stream_disconnects_the_new_one() -> None:
    """See https://github.com/Project-HAMi/ascend-device-plugin/issues/129"""
    world = World()
    world.plugin(2)
    world.plugin(2)  # the same socket, a new connection
    old, new = world.streams
    world.end_stream(old)
    assert world.device_counts() == (2, 0)
    assert new not in world.streams, "the kubelet closed it"
    assert world.admit(pod("p", gpu=1)) == ("Failed", REJECTED)


def test_reconnect_fix_ignores_the_end_of_the_old_stream() -> None:
    """See https://github.com/Project-HAMi/ascend-device-plugin/issues/129"""
    world = World(switches={FIX_SUPERSEDED_CONNECTION})
    world.plugin(2)
    world.plugin(2)
    old, new = world.streams
    world.end_stream(old)
    assert world.device_counts() == (2, 2)
    assert new in world.streams
    world.send(ids("d0", "d1"))
    assert world.admit(pod("p", gpu=1))[0] == "Running"
    world.end_stream(new)
    assert world.device_counts() == (2, 0)


def failed_second_registration(world: World) -> None:
    world.plugin(2)
    assert world.register(endpoint="nobody.sock") is not None
    world.crash_plugin()


def test_plugin_crash_goes_unnoticed_after_a_failed_second_registration() -> None:
    """See https://github.com/Project-HAMi/ascend-device-plugin/issues/129"""
    world = World()
    failed_second_registration(world)
    assert world.device_counts() == (2, 2)
    phase, message = world.admit(pod("p", gpu=1))
    assert phase == "Failed"
    assert "rpc error: code = Unavailable" in message
    world.plugin(1)
    assert world.device_counts() == (1, 1)


def test_reconnect_fix_notices_a_crash_after_a_failed_second_registration() -> None:
    """See https://github.com/Project-HAMi/ascend-device-plugin/issues/129"""
    world = World(switches={FIX_SUPERSEDED_CONNECTION})
    failed_second_registration(world)
    assert world.device_counts() == (2, 0)
    assert world.admit(pod("p", gpu=1)) == ("Failed", REJECTED)


def test_pod_requesting_an_unregistered_resource_runs_without_devices() -> None:
    world = World()
    assert world.admit(pod("p", gpu=3))[0] == "Running"
    assert world.held_by("p") is None
    assert not world.calls
    assert GPU not in world.kubelet.devices.allocated_devices
    assert world.kubelet.devices.checkpoint is None
