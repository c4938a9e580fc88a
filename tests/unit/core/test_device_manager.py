"""Tests for the device manager's registration, capacity, allocation and container run options."""

from dataclasses import replace

import pytest

from kubedev.api.gocompat.text import quote
from kubedev.api.messages import (
    HEALTHY,
    UNHEALTHY,
    AllocateResponse,
    ContainerAllocateResponse,
    Device,
    DevicePluginOptions,
    DeviceSpec,
    Empty,
    Mount,
    PreferredAllocationResponse,
    RegisterRequest,
    RpcError,
    run_to_completion,
)
from kubedev.api.switches import FIX_SUPERSEDED_CONNECTION, SWITCHES, check_switches
from kubedev.core.allocation import DeviceRequest, devices_to_allocate, filter_by_affinity
from kubedev.core.capacity import (
    allocated_resources_status,
    get_capacity,
    sanitize_node_allocatable,
    update_plugin_resources,
)
from kubedev.core.checkpoint import checkpoint_text
from kubedev.core.device_manager import (
    allocate,
    get_device_run_container_options,
    restart,
    update_allocated_devices,
)
from kubedev.core.device_state import (
    DeviceAllocateInfo,
    DeviceManagerState,
    allocated_by,
    get_allocatable_devices,
    get_devices,
    insert,
    write_checkpoint,
)
from kubedev.core.endpoint import PLUGIN_PHASES, Endpoint
from kubedev.core.list_and_watch import list_and_watch, pods_to_update, with_plugin
from kubedev.core.registration import (
    deregister,
    open_connections,
    register,
    resource_of,
    socket_path,
    stop,
    stream_ended,
)
from kubedev.core.run_options import Conflict, device_run_container_options
from tests.support.node_world import GPU, container, ids, pod
from tests.vectors.fake_plugin import connect

FIXED = DeviceManagerState(switches=frozenset({FIX_SUPERSEDED_CONNECTION}))
NO_SPECS = ContainerAllocateResponse()
SHUFFLED = ("d7", "d2", "d12", "d0", "d10", "d5", "d1", "d3", "d11", "d6", "d4", "d8")


def holding(device_ids: dict[int, tuple[str, ...]], uid: str = "p", name: str = "c") -> DeviceManagerState:
    """Return a state with devices d0 to d2 and one container that holds `device_ids`."""
    state = list_and_watch(connect(DeviceManagerState(), GPU), GPU, ids("d0", "d1", "d2"))
    records = insert(state.pod_devices, uid, name, GPU, DeviceAllocateInfo(device_ids, NO_SPECS))
    return replace(state, pod_devices=records, allocated_devices=allocated_by(records))


# Registration


def test_every_phase_is_reachable_and_has_an_exit() -> None:
    phases = {phase for phase, _ in PLUGIN_PHASES} | set(PLUGIN_PHASES.values())
    assert {phase for phase, _ in PLUGIN_PHASES} == set(PLUGIN_PHASES.values()) == phases
    reached, new = {"absent"}, {"absent"}
    while new:
        new = {to for (phase, _), to in PLUGIN_PHASES.items() if phase in new} - reached
        reached |= new
    assert reached == phases


@pytest.mark.parametrize(
    ("directory", "endpoint", "expected"),
    [
        ("/plugins", "gpu.sock", "/plugins/gpu.sock"),
        ("/plugins/", "/x", "/plugins/x"),
        ("/plugins", "../x", "/x"),
        ("/plugins", "", "/plugins"),
        ("/", "a//b/./c", "/a/b/c"),
        ("//plugins", "x", "/plugins/x"),
        ("plugins", "x", "plugins/x"),
    ],
)
def test_the_endpoint_is_joined_to_the_directory(directory: str, endpoint: str, expected: str) -> None:
    assert socket_path(directory, endpoint) == expected


def test_register_records_each_phase() -> None:
    request = RegisterRequest(endpoint="gpu.sock", resource_name=GPU)
    conversation = register(DeviceManagerState(), request, "/plugins", 7)
    state, call = next(conversation)
    assert (call.method, call.timeout, state.connections[7].phase) == ("Dial", 10.0, "dialing")
    assert (state.clients, state.endpoints) == ({GPU: 7}, {})
    state, call = conversation.send((state, Empty()))
    assert (call.method, call.timeout, state.connections[7].phase) == (
        "GetDevicePluginOptions",
        None,
        "asking options",
    )
    with pytest.raises(StopIteration) as done:
        conversation.send((state, DevicePluginOptions(pre_start_required=True)))
    state, error = done.value.value
    assert error is None
    assert state.connections[7].phase == "connected"
    assert resource_of(state, 7) == GPU
    assert open_connections(state) == (7,)


def test_response_of_the_wrong_type_raises_type_error() -> None:
    request = RegisterRequest(endpoint="gpu.sock", resource_name=GPU)
    with pytest.raises(TypeError, match="expected DevicePluginOptions or RpcError, got Empty"):
        run_to_completion(register(DeviceManagerState(), request, "/plugins", 1), lambda call: Empty())


def fail_registration(state: DeviceManagerState, client: int) -> DeviceManagerState:
    request = RegisterRequest(endpoint="other.sock", resource_name=GPU)
    state, error = run_to_completion(
        register(state, request, "/plugins", client),
        lambda call: Empty() if call.method == "Dial" else RpcError("Unimplemented", "unknown service"),
    )
    assert error == (
        "failed to get device plugin options: rpc error: code = Unimplemented desc = unknown service"
    )
    return state


def test_failed_registration_hides_the_end_of_the_first_stream() -> None:
    state = list_and_watch(connect(DeviceManagerState(), GPU, client=1), GPU, ids("d0"))
    state = fail_registration(state, client=2)
    state, close = stream_ended(state, 1, now=5.0)
    assert (state.connections[1].phase, close) == ("dead unnoticed", ())
    assert state.healthy_devices[GPU] == {"d0"}
    state = connect(state, GPU, client=3)
    assert state.connections.keys() == {3}


def test_reconnect_fix_tracks_connections_separately() -> None:
    state = fail_registration(connect(FIXED, GPU, client=1), client=2)
    assert state.clients == {GPU: 1}
    state = connect(state, GPU, client=3)
    assert (resource_of(state, 1), resource_of(state, 3)) == (None, GPU)
    state, close = stream_ended(state, 1, now=5.0)
    assert (state.connections.keys(), close) == ({3}, ())
    state, close = stream_ended(state, 3, now=6.0)
    assert (state.connections[3].phase, state.connections[3].stop_time, close) == ("stopped", 6.0, ())


def test_end_of_an_old_stream_closes_the_new_connection() -> None:
    state = connect(connect(DeviceManagerState(), GPU, client=1), GPU, client=2)
    state, close = stream_ended(state, 1, now=5.0)
    assert close == (2,)
    assert stream_ended(state, 2, now=6.0) == (state, ()), "the new stream's own end changes nothing"
    assert stream_ended(state, 99, now=6.0) == (state, ())


def test_stop_disconnects_all_plugins() -> None:
    state = connect(connect(DeviceManagerState(), GPU, client=1), "example.com/nic", client=2)
    state, close = stop(state, now=1.0)
    assert close == (1, 2)
    assert open_connections(state) == ()
    assert deregister(state, GPU, now=2.0) == (state, ())


# Capacity


def test_capacity_reports_device_counts_and_plugin_state() -> None:
    state = list_and_watch(
        connect(DeviceManagerState(), GPU), GPU, (Device("d0"), Device("d1", UNHEALTHY), Device("d2", ""))
    )
    state, capacity = get_capacity(state, now=0.0)
    (line,) = capacity.lines
    assert (line.healthy, line.unhealthy, line.plugin) == (1, 2, "active")
    assert (capacity.capacity, capacity.allocatable) == ({GPU: 3}, {GPU: 1})
    state, _ = stream_ended(state, 1, now=10.0)
    assert get_capacity(state, now=310.0)[1].lines[0].plugin == "stopped"
    state, capacity = get_capacity(state, now=310.1)
    assert (capacity.lines[0].plugin, capacity.deleted, capacity.capacity) == ("expired", (GPU,), {})
    assert (state.endpoints, state.connections, state.healthy_devices) == ({}, {}, {})
    assert get_capacity(state, now=311.0)[1].lines == ()


def test_devices_without_a_plugin_are_deleted() -> None:
    state = list_and_watch(DeviceManagerState(), GPU, ids("d0"))
    state, capacity = get_capacity(state, now=0.0)
    assert (capacity.lines[0].plugin, capacity.deleted) == ("missing", (GPU,))


def test_id_listed_as_both_healthy_and_unhealthy_is_counted_twice() -> None:
    twice = (Device("d0", UNHEALTHY), Device("d0", HEALTHY), Device("d0", HEALTHY))
    state = list_and_watch(connect(DeviceManagerState(), GPU), GPU, twice)
    assert get_capacity(state, now=0.0)[1].capacity == {GPU: 2}
    assert get_allocatable_devices(state) == {GPU: {"d0": Device("d0")}}


def test_allocatable_is_raised_to_the_allocated_count() -> None:
    state = holding({-1: ("d0", "d1")})
    assert sanitize_node_allocatable(state, {GPU: 0, "cpu": 4}) == {GPU: 2, "cpu": 4}
    assert sanitize_node_allocatable(state, {GPU: 3}) == {GPU: 3}
    assert sanitize_node_allocatable(state, {}) == {GPU: 2}
    assert update_plugin_resources(state, "p", {GPU: 0}) == {GPU: 2}
    assert update_plugin_resources(state, "another", {GPU: 0}) == {GPU: 0}, "it holds no device"


def test_device_health_appears_in_pod_status_only_with_the_feature_gate() -> None:
    listed = (Device("d0", UNHEALTHY), Device("d1"), Device("new"))
    state = holding({-1: ("d0",)})
    assert pods_to_update(state, GPU, listed) == ()
    assert allocated_resources_status(state, "p", "c") == {}
    assert allocated_resources_status(state, "p", "c", {"a": {}}) == {"a": {}}, (
        "the existing status is unchanged"
    )
    state = replace(state, switches=frozenset({"ResourceHealthStatus"}))
    assert pods_to_update(state, GPU, listed) == ("p",)
    assert allocated_resources_status(state, "p", "c") == {GPU: {"d0": HEALTHY}}
    state = list_and_watch(state, GPU, listed)
    assert pods_to_update(state, GPU, listed) == ()
    assert allocated_resources_status(state, "p", "c") == {GPU: {"d0": UNHEALTHY}}
    state = list_and_watch(state, GPU, listed[1:])
    assert allocated_resources_status(state, "p", "c") == {GPU: {"d0": HEALTHY}}, "no longer listed"
    assert pods_to_update(state, GPU, listed) == ("p",), "the device is listed again"


def test_health_change_updates_the_first_pod_that_holds_the_id() -> None:
    """Kubernetes looks up an ID under every resource and picks a holder at random. We pick the first."""
    state = replace(holding({-1: SHUFFLED}, uid="z"), switches=frozenset({"ResourceHealthStatus"}))
    for uid in ("y", "a", "b"):
        other = {"a": "example.com/nic", "b": "example.com/nic"}.get(uid, GPU)
        info = DeviceAllocateInfo({-1: ("d0",) if uid != "y" else ("d9",)}, NO_SPECS)
        state = replace(state, pod_devices=insert(state.pod_devices, uid, "c", other, info))
    assert pods_to_update(state, GPU, ids("d0")) == (), "its health hasn't changed"
    assert pods_to_update(state, GPU, (Device("d0", UNHEALTHY),)) == ("a",)
    assert pods_to_update(state, GPU, (Device("d0", UNHEALTHY), *ids("d9", "d12"))) == ("a", "y", "z")


def test_unordered_go_collections_are_returned_sorted() -> None:
    state = replace(holding({-1: SHUFFLED}), switches=frozenset({"ResourceHealthStatus"}))
    assert list(allocated_resources_status(state, "p", "c")[GPU]) == sorted(SHUFFLED)
    resources = [f"example.com/r{i}" for i in (3, 0, 5, 1, 4, 2)]
    for resource in resources:
        state = list_and_watch(state, resource, ids("d0"))
    assert [line.resource for line in get_capacity(state, now=0.0)[1].lines] == sorted([GPU, *resources])


@pytest.mark.parametrize("preferred", [True, False])
def test_with_plugin_is_equivalent_to_registering_and_listing(preferred: bool) -> None:
    made = registered = DeviceManagerState()
    for client, resource in enumerate((GPU, "example.com/nic"), 1):
        made = with_plugin(made, resource, ids("d0", "d1"), preferred=preferred)
        registered = list_and_watch(
            connect(registered, resource, client, preferred), resource, ids("d0", "d1")
        )
    sockets = {1: "gpu.sock", 2: "nic.sock"}
    plugins = {c: replace(plugin, socket=sockets[c]) for c, plugin in registered.connections.items()}
    assert made == replace(registered, connections=plugins)
    again = with_plugin(made, GPU, ids("d2"), preferred=preferred)
    assert (again.connections, again.healthy_devices[GPU]) == (made.connections, {"d2"}), "no new connection"


# Allocation records


def test_get_devices_takes_numa_nodes_from_the_allocation_record() -> None:
    state = holding({1: ("d1", "d0"), 0: ("d0",), -1: ("d2",)})
    assert get_devices(state, "p", "c") == {
        GPU: {"d0": Device("d0", numa_nodes=(0, 1)), "d1": Device("d1", numa_nodes=(1,)), "d2": Device("d2")}
    }
    assert get_devices(state, "p", "other") == {}


def test_records_of_deleted_pods_are_kept_until_all_sources_are_ready() -> None:
    state = holding({-1: ("d0",)})
    assert update_allocated_devices(replace(state, sources_ready=False), []) == replace(
        state, sources_ready=False
    )
    assert update_allocated_devices(state, [pod("p")]) == state
    freed = update_allocated_devices(state, [pod("another")])
    assert (freed.pod_devices, freed.allocated_devices) == ({}, {})


# Allocation


def test_each_step_records_the_offered_and_taken_devices() -> None:
    numa = [(0,), (0,), (1,), (1,), None]
    devices = tuple(Device(f"d{i}", numa_nodes=nodes) for i, nodes in enumerate(numa))
    state = list_and_watch(connect(DeviceManagerState(), GPU, preferred=False), GPU, devices)
    request = DeviceRequest("p", "c", GPU, 4)
    _, decision = run_to_completion(
        devices_to_allocate(state, request, frozenset({"d1"}), affinity=0b01), lambda call: Empty()
    )
    assert [(step.rule, step.taken) for step in decision.steps] == [
        ("reusable", {"d1"}),
        ("aligned", {"d0"}),
        ("unaligned", {"d2", "d3"}),
    ]
    assert all(step.taken <= step.offered for step in decision.steps)
    assert decision.devices == decision.sets.taken == {"d0", "d1", "d2", "d3"}
    assert decision.sets.no_affinity == {"d4"}
    assert decision.sets.in_use == {"d1"}


def test_out_of_range_numa_node_counts_as_unaligned() -> None:
    """Kubernetes' `IsSet` returns false outside 0 to 63. Only -1 means "no NUMA node"."""
    places = {"a": 0, "b": -3, "c": 64, "d": -1}
    devices = {id_: Device(id_, numa_nodes=(node,)) for id_, node in places.items()}
    split = filter_by_affinity(devices, frozenset(devices), 0b01)
    assert (split.aligned, split.unaligned, split.no_affinity) == ({"a"}, {"b", "c"}, {"d"})


@pytest.mark.parametrize(
    ("mask", "why", "taken"),
    [(None, "no mask", []), (0b01, "enough aligned", ["aligned"])],
)
def test_preferred_request_is_sorted_and_a_failure_keeps_the_earlier_steps(
    mask: int | None, why: str, taken: list[str]
) -> None:
    devices = tuple(Device(id_, numa_nodes=(0 if id_ == "d1" else 1,)) for id_ in SHUFFLED)
    state = list_and_watch(connect(DeviceManagerState(), GPU), GPU, devices)
    reusable = frozenset({"d10", "d2", "d3"})
    request = DeviceRequest("p", "c", GPU, 5)
    rpc_error = RpcError("Unknown", "no")
    _, failed = run_to_completion(devices_to_allocate(state, request, reusable, mask), lambda call: rpc_error)
    assert failed.asked is not None
    assert failed.asked.available_device_ids == tuple(sorted(SHUFFLED))
    assert failed.asked.must_include_device_ids == tuple(sorted(reusable | ({"d1"} if mask else set())))
    assert [step.rule for step in failed.steps] == ["reusable", *taken, "preferred"]
    assert failed.error == f"device plugin GetPreferredAllocation rpc failed with err: {rpc_error}"
    one = PreferredAllocationResponse((("d4",),))
    _, answered = run_to_completion(devices_to_allocate(state, request, reusable, mask), lambda call: one)
    assert answered.devices is not None
    assert why in next(step.why for step in answered.steps if step.rule == "preferred")


def test_reusable_devices_are_kept_only_for_the_latest_pod() -> None:
    state = list_and_watch(connect(DeviceManagerState(), GPU, preferred=False), GPU, ids("d0", "d1"))
    for name in ("p", "q"):
        wants = pod(name, container("app"), init=(container("init", gpu=1),))
        state, _ = run_to_completion(
            allocate(state, wants, wants.init_containers[0], [pod("p"), pod("q")]),
            lambda call: AllocateResponse((NO_SPECS,)),
        )
    assert state.devices_to_reuse == {"q": {GPU: {"d1"}}}


def test_failure_on_the_second_resource_keeps_the_first_in_memory_only() -> None:
    state = list_and_watch(connect(DeviceManagerState(), GPU, 1, preferred=False), GPU, ids("d0"))
    state = list_and_watch(
        connect(state, "example.com/nic", 2, preferred=False), "example.com/nic", ids("n0")
    )
    wants = pod("p", container(nic=2, gpu=1, fpga=1))
    after, decision = run_to_completion(
        allocate(state, wants, wants.containers[0], [wants]), lambda call: AllocateResponse((NO_SPECS,))
    )
    assert [d.error is None for d in decision.decisions] == [True, False]
    assert decision.error == decision.decisions[1].error
    assert decision.skipped == ("example.com/fpga",), "no plugin ever offered it"
    assert after.pod_devices["p"]["c"].keys() == {GPU}
    assert after.checkpoint == state.checkpoint


def test_container_start_without_a_record_allocates_again() -> None:
    state = list_and_watch(connect(DeviceManagerState(), GPU, preferred=False), GPU, ids("d0"))
    wants = pod("p", gpu=1)
    asked: list[str] = []

    def plugin(call: object) -> AllocateResponse:
        asked.append(call.method)  # type: ignore[attr-defined]
        return AllocateResponse((ContainerAllocateResponse(envs=(("A", "1"),)),))

    c = wants.containers[0]
    unchanged, options = run_to_completion(get_device_run_container_options(state, wants, c, []), plugin)
    assert (unchanged, options, asked) == (state, None, []), "the pod is no longer active"
    state, options = run_to_completion(get_device_run_container_options(state, wants, c, [wants]), plugin)
    assert asked == ["Allocate"]
    assert options is not None
    assert not isinstance(options, str)
    assert options.envs == (("A", "1"),)


def test_container_start_without_a_record_fails_if_too_few_devices_remain() -> None:
    state = list_and_watch(connect(DeviceManagerState(), GPU, preferred=False), GPU, ids("d0"))
    wants = pod("p", gpu=2)
    _, error = run_to_completion(
        get_device_run_container_options(state, wants, wants.containers[0], [wants]), lambda call: Empty()
    )
    assert error == f"requested number of devices unavailable for {GPU}. Requested: 2, Available: 1"


def test_container_starts_from_the_checkpoint_before_the_plugin_registers() -> None:
    """The plugin's options are unknown at that point, so PreStartContainer isn't called."""
    info = DeviceAllocateInfo({-1: ("d0",)}, ContainerAllocateResponse(envs=(("A", "1"),)))
    state = list_and_watch(connect(DeviceManagerState(), GPU), GPU, ids("d0"))
    state = write_checkpoint(replace(state, pod_devices=insert({}, "p", "c", GPU, info)))
    state, wants = restart(checkpoint_text(state), now=0.0), pod("p", gpu=1)
    options = get_device_run_container_options(state, wants, wants.containers[0], [wants])
    with pytest.raises(StopIteration) as done:
        next(options)
    assert done.value.value[1].envs == (("A", "1"),)


def test_container_start_fails_if_the_resource_has_no_endpoint() -> None:
    state = restart(None, now=0.0)
    state = replace(state, allocated_devices={GPU: frozenset()})
    wants = pod("p", gpu=1)
    state, error = run_to_completion(
        get_device_run_container_options(state, wants, wants.containers[0], [wants]), lambda call: Empty()
    )
    assert error == f"endpoint not found in cache for a registered resource: {GPU}"


def test_pre_start_fails_without_an_allocation_record() -> None:
    state, _ = run_to_completion(
        register(DeviceManagerState(), RegisterRequest(endpoint="a.sock", resource_name=GPU), "/plugins", 1),
        lambda call: Empty() if call.method == "Dial" else DevicePluginOptions(pre_start_required=True),
    )
    state, wants = list_and_watch(state, GPU, ids("d0")), pod("p", gpu=1)
    _, error = run_to_completion(
        get_device_run_container_options(state, wants, wants.containers[0], [wants]), lambda call: Empty()
    )
    assert error == f"no devices found allocated in local cache for pod p, container c, resource {GPU}"


# Run options


def test_conflicts_are_reported_and_the_first_resource_wins() -> None:
    first = ContainerAllocateResponse(
        envs=(("E", "1"), ("F", "1")),
        mounts=(Mount("/m", "/a"),),
        devices=(DeviceSpec("/dev/x", "/dev/a", "r"),),
        annotations=(("k", "1"),),
        cdi_devices=("v/c=0",),
    )
    second = ContainerAllocateResponse(
        envs=(("E", "2"), ("F", "1")),
        mounts=(Mount("/m", "/b"),),
        devices=(DeviceSpec("/dev/x", "/dev/a", "rw"),),
        annotations=(("k", "2"),),
        cdi_devices=("v/c=0", "v/c=1"),
    )
    records = insert({}, "p", "c", "b.com/y", DeviceAllocateInfo({}, second))
    records = insert(records, "p", "c", "a.com/x", DeviceAllocateInfo({}, first))
    options = device_run_container_options(records, "p", "c")
    assert options is not None
    assert (options.envs, options.mounts, options.devices) == (first.envs, first.mounts, first.devices)
    assert options.cdi_devices == ("v/c=0", "v/c=1")
    assert options.conflicts == (
        Conflict("env", "E", "b.com/y", "1", "2"),
        Conflict("mount", "/m", "b.com/y", "/a", "/b"),
        Conflict("annotation", "k", "b.com/y", "1", "2"),
    )


# Names and switches


def test_unknown_switch_error_lists_the_known_switches() -> None:
    assert check_switches([FIX_SUPERSEDED_CONNECTION, FIX_SUPERSEDED_CONNECTION]) == {
        FIX_SUPERSEDED_CONNECTION
    }
    with pytest.raises(ValueError, match="no-such-switch") as caught:
        check_switches({FIX_SUPERSEDED_CONNECTION, "no-such-switch"})
    assert all(name in str(caught.value) for name in SWITCHES)


@pytest.mark.parametrize(
    ("text", "quoted"),
    [
        ("plain", '"plain"'),
        ('a"b\\c', '"a\\"b\\\\c"'),
        ("\t\n\x00\x7f", '"\\t\\n\\x00\\x7f"'),
        ("é€😀", '"é€😀"'),
        ("\u00a0\u2028\U000e0001", '"\\u00a0\\u2028\\U000e0001"'),
    ],
)
def test_strings_are_quoted_like_go(text: str, quoted: str) -> None:
    assert quote(text) == quoted


def test_preferred_step_records_all_offered_devices() -> None:
    """The plugin picks d2 from four aligned devices, and the step lists all four as offered."""
    devices = {f"d{i}": Device(f"d{i}", numa_nodes=(0,)) for i in range(4)}
    state = DeviceManagerState(
        all_devices={"example.com/gpu": devices},
        healthy_devices={"example.com/gpu": frozenset(devices)},
        connections={
            1: Endpoint(
                "example.com/gpu",
                "s",
                "connected",
                DevicePluginOptions(get_preferred_allocation_available=True),
            )
        },
        endpoints={"example.com/gpu": 1},
    )
    asked = devices_to_allocate(state, DeviceRequest("u", "c", "example.com/gpu", 1), affinity=0b01)
    _, decision = run_to_completion(asked, lambda _: PreferredAllocationResponse((("d2",),)))
    (step,) = decision.steps
    assert (step.rule, step.offered, step.taken) == ("preferred", frozenset(devices), {"d2"})


def test_devices_are_released_if_the_plugin_disappears_during_allocation() -> None:
    """The endpoint disappears between GetPreferredAllocation and Allocate."""
    state = list_and_watch(connect(DeviceManagerState(), GPU), GPU, ids("d0", "d1", "d2"))
    wants = pod("p", gpu=2)
    conversation = allocate(state, wants, wants.containers[0], [wants])
    state, call = next(conversation)
    assert call.method == "GetPreferredAllocation"
    with pytest.raises(StopIteration) as done:
        conversation.send((replace(state, endpoints={}), PreferredAllocationResponse((("d0", "d1"),))))
    state, decision = done.value.value
    assert decision.error == f"unknown Device Plugin {GPU}"
    assert state.allocated_devices.get(GPU, frozenset()) == frozenset()
    assert state.pod_devices == {}
