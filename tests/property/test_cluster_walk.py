"""Apply random, interleaved events to a whole cluster, and check its invariants whenever it is idle."""

from collections import Counter
from collections.abc import Iterator
from dataclasses import replace
from itertools import count

import pytest
from hypothesis import settings
from hypothesis import strategies as st
from hypothesis.stateful import RuleBasedStateMachine, initialize, precondition, rule

from kubedev.api.manifests import load
from kubedev.api.messages import HEALTHY, UNHEALTHY, DevicePluginOptions
from kubedev.api.objects import Container, Node, Pod
from kubedev.api.quantity import Quantity
from kubedev.api.selectors import Taint
from kubedev.api.switches import FIX_LEAKED_ALLOCATION, FIX_SUPERSEDED_CONNECTION
from kubedev.cluster import events as e
from kubedev.cluster.controllers.tainteviction import seconds_tolerated
from kubedev.cluster.history import History
from kubedev.cluster.serialize import encode
from kubedev.cluster.state import ClusterState
from kubedev.cluster.usage import MachineUsage, Usage
from kubedev.core.fits import fits
from kubedev.core.node_info import NodeInfo, PodInfo
from kubedev.core.plugin import make_devices
from kubedev.kubelet import events as k
from kubedev.kubelet.config import KubeletConfig
from kubedev.kubelet.pods import api_phase
from kubedev.kubelet.pressure.critical import is_critical_pod
from kubedev.kubelet.pressure.eviction import Outcome
from kubedev.scheduler.plugins.taint_toleration import (
    DO_NOT_SCHEDULE_EFFECTS,
    find_matching_untolerated_taint,
)
from kubedev.scheduler.queue.queue_transitions import Place
from kubedev.scheduler.queue.queued_pod import key_of
from tests.support.builders import container_document, pod_yaml

from .cluster_run import Run, run_with_nodes

GPU, NIC = "example.com/gpu", "example.com/nic"
NODES = ("n1", "n2")
BUG_FIXES = frozenset({FIX_SUPERSEDED_CONNECTION, FIX_LEAKED_ALLOCATION})
ALL = 1000
GI = 1 << 30
POLICIES = ("Always", "OnFailure", "Never")
taints = st.builds(
    Taint, st.sampled_from(("a", "b")), st.just(""), st.sampled_from(("NoSchedule", "NoExecute"))
)

steps = st.sampled_from((0, 1, 2, 4, 8, 16, ALL, ALL, ALL))
few = st.sampled_from((0, 1, 1, 2))
containers = st.lists(st.tuples(few, st.sampled_from((0, 0, 0, 1))), min_size=1, max_size=2)
inits = st.lists(st.tuples(few, st.booleans()), max_size=2)


def device_pod(name: str, requests: list[tuple[int, int]], init: list[tuple[int, bool]], policy: str) -> Pod:
    main = [
        container_document(f"c{i}", limits={GPU: gpus, NIC: nics}) for i, (gpus, nics) in enumerate(requests)
    ]
    before = [
        container_document(f"i{i}", limits={GPU: gpus, NIC: 0}, sidecar=sidecar)
        for i, (gpus, sidecar) in enumerate(init)
    ]
    return load(pod_yaml(name, containers=main, initContainers=before, restartPolicy=policy)).pods[0]


class Walk(RuleBasedStateMachine):
    """Posts random events with a few steps between them, and checks the invariants once the cluster is idle."""

    @initialize(
        fixed=st.booleans(),
        policy=st.sampled_from(("none", "single-numa-node")),
        pods=st.lists(st.tuples(containers, inits, st.sampled_from(POLICIES)), min_size=2, max_size=4),
    )
    def start(
        self,
        fixed: bool,
        policy: str,
        pods: list[tuple[list[tuple[int, int]], list[tuple[int, bool]], str]],
    ) -> None:
        self.fixed = fixed
        switches = BUG_FIXES if fixed else frozenset()
        self.run = run_with_nodes(
            len(NODES), KubeletConfig(topology_manager_policy=policy, switches=switches)
        )
        for node in NODES:
            self.run.post(e.PluginLaunched(node, GPU, make_devices(4, 2)))
        self.run.settle()
        self.first_step = len(self.run.history) - 1
        self.names = count(1)
        self.saved_runs: list[tuple[Run, str]] = []
        for requests, init, restart_policy in pods:
            self.create(requests, init, restart_policy, "", 0, 0, ALL)

    @property
    def state(self) -> ClusterState:
        return self.run.state

    def post(self, event: e.Event, steps: int) -> None:
        """Post an event, and then run this many steps."""
        self.run.post(event)
        self.run_steps(steps)

    def run_steps(self, steps: int) -> None:
        for _ in range(steps):
            self.run.step()

    # Actions

    @rule(
        node=st.sampled_from(NODES),
        resource=st.sampled_from((GPU, GPU, NIC, NIC, f"{GPU}#new", "gpu")),
        devices=st.integers(0, 5),
        options=st.builds(DevicePluginOptions, st.booleans(), st.booleans()),
        again=st.sampled_from((True, True, True, False)),
        steps=steps,
    )
    def launch(
        self, node: str, resource: str, devices: int, options: DevicePluginOptions, again: bool, steps: int
    ) -> None:
        self.post(e.PluginLaunched(node, resource, make_devices(devices, 2), options, again), steps)

    @rule(data=st.data(), listed=st.booleans(), steps=steps)
    def list_device(self, data: st.DataObject, listed: bool, steps: int) -> None:
        known = [
            (*key, d.id, listed)
            for key, p in self.state.plugins.items()
            if p.alive
            for d in (p.left_out if listed else p.devices)
        ]
        if known:
            self.post(e.DeviceListed(*data.draw(st.sampled_from(known))), steps)

    @rule(data=st.data(), steps=steps)
    def kill(self, data: st.DataObject, steps: int) -> None:
        alive = [key for key, plugin in self.state.plugins.items() if plugin.alive]
        if alive:
            self.post(e.PluginKilled(*data.draw(st.sampled_from(alive))), steps)

    @rule(data=st.data(), health=st.sampled_from((HEALTHY, UNHEALTHY)), steps=steps)
    def set_health(self, data: st.DataObject, health: str, steps: int) -> None:
        known = [(*key, d.id) for key, p in self.state.plugins.items() if p.alive for d in p.devices]
        if known:
            self.post(e.HealthSet(*data.draw(st.sampled_from(known)), health), steps)

    @rule(
        requests=containers,
        init=inits,
        policy=st.sampled_from(POLICIES),
        node=st.sampled_from(("", "", "", "", *NODES)),
        again=st.integers(0, 3),
        priority=st.sampled_from((0, 0, 10)),
        steps=steps,
    )
    def create(
        self,
        requests: list[tuple[int, int]],
        init: list[tuple[int, bool]],
        policy: str,
        node: str,
        again: int,
        priority: int,
        steps: int,
    ) -> None:
        kind = "bound" if node else "p"
        name = f"{kind}{next(self.names)}"
        gone = sorted(
            uid
            for uid in self.state.store.uids.keys() - self.state.store.pods.keys()
            if uid.startswith(f"default/{kind}")
        )
        if gone and again and not self.run.inbox:  # reuse a deleted pod's name, as users do
            name = gone[again % len(gone)].partition("/")[2].partition("#")[0]
        if any(pod.name == name for pod in self.state.store.pods.values()):
            return
        pod = replace(device_pod(name, requests, init, policy), node_name=node, priority=priority)
        self.post(e.PodCreated(replace(pod, creation_timestamp=self.state.now)), steps)

    @rule(node=st.sampled_from(NODES), between=steps, steps=steps)
    def critical_pod_finds_the_node_full(self, node: str, between: int, steps: int) -> None:
        for priority, after in ((0, between), (2_000_001_000, steps)):
            name = f"cpu{next(self.names)}"
            half = Container("c", requests={"cpu": Quantity.of(5)})
            pod = Pod(name, uid=name, containers=(half,), node_name=node, priority=priority)
            self.post(e.PodCreated(replace(pod, creation_timestamp=self.state.now)), after)

    @rule(data=st.data(), gigabytes=st.sampled_from((9, 15)), steps=steps)
    def exhaust_memory(self, data: st.DataObject, gigabytes: int, steps: int) -> None:
        """Raise a container's memory usage, and advance the clock to the next eviction check."""
        if known := sorted(self.state.containers):
            key = data.draw(st.sampled_from(known))
            machine = e.MachineUsageSet(self.state.containers[key].node, MachineUsage(memory=8 * GI))
            self.post(e.UsageSet(*key, Usage(memory=gigabytes * GI)), steps)
            self.post(machine, steps)
            self.post(e.ClockAdvanced(10), steps)

    @rule(data=st.data(), grace=st.sampled_from((None, None, 1, 0)), steps=steps)
    def delete(self, data: st.DataObject, grace: int | None, steps: int) -> None:
        if uids := sorted(self.state.store.pods):
            self.post(e.PodDeletionRequested(data.draw(st.sampled_from(uids)), grace), steps)

    @rule(
        node=st.sampled_from(NODES),
        unschedulable=st.sampled_from((None, True, False)),
        add=st.lists(taints, max_size=1),
        remove=st.lists(taints, max_size=1),
        steps=steps,
    )
    def patch_node(
        self, node: str, unschedulable: bool | None, add: list[Taint], remove: list[Taint], steps: int
    ) -> None:
        self.post(e.NodePatched(node, unschedulable, tuple(add), tuple(remove)), steps)

    @rule(node=st.sampled_from(NODES), steps=steps)
    def delete_node(self, node: str, steps: int) -> None:
        self.post(e.NodeDeleted(node), steps)

    @rule(node=st.sampled_from(NODES), silent=st.booleans(), steps=steps)
    def silence(self, node: str, silent: bool, steps: int) -> None:
        self.post(e.KubeletSilenced(node, silent), steps)

    @rule(data=st.data(), number=st.integers(5, 30), steps=steps)
    def flood(self, data: st.DataObject, number: int, steps: int) -> None:
        """Make a plugin send many lists in a row."""
        known = [(*key, d.id) for key, p in self.state.plugins.items() if p.alive for d in p.devices]
        if known:
            device = data.draw(st.sampled_from(known))
            for i in range(number):
                self.run.post(e.HealthSet(*device, HEALTHY if i % 2 else UNHEALTHY))
            self.run_steps(steps)

    @rule(seconds=st.sampled_from((1, 10, 60, 301)), steps=steps)
    def advance(self, seconds: float, steps: int) -> None:
        self.post(e.ClockAdvanced(seconds), steps)

    @rule(data=st.data(), gigabytes=st.sampled_from((0, 4)), steps=steps)
    def set_usage(self, data: st.DataObject, gigabytes: int, steps: int) -> None:
        if known := sorted(self.state.containers):
            usage = Usage(memory=gigabytes * GI)
            self.post(e.UsageSet(*data.draw(st.sampled_from(known)), usage), steps)

    @rule(node=st.sampled_from(NODES), reboot=st.booleans(), steps=steps)
    def restart(self, node: str, reboot: bool, steps: int) -> None:
        self.post(e.KubeletStopped(node, reboot), steps)

    @rule(data=st.data(), code=st.sampled_from((0, 1, 137)), steps=steps)
    def container_ends(self, data: st.DataObject, code: int, steps: int) -> None:
        if running := sorted(self.run.running()):
            self.run.end_container(data.draw(st.sampled_from(running)), code)
            self.run_steps(steps)

    # History

    @rule(back=st.integers(0, 40))
    def fork(self, back: int) -> None:
        self.saved_runs.append((self.run, str(encode(self.state))))
        self.run = self.run.fork(max(len(self.run.history) - 1 - back, self.first_step))

    @rule(back=st.integers(0, 40), data=st.data(), steps=steps)
    def change_after_stepping_back(self, back: int, data: st.DataObject, steps: int) -> None:
        """A change applies at the chosen step, ahead of any events that were pending there."""
        step = max(len(self.run.history) - 1 - back, self.first_step)
        change = data.draw(self.changes(self.run.history[step].state))
        self.saved_runs.append((self.run, str(encode(self.state))))
        self.run = self.run.fork(step, change)
        assert self.run.history[step + 1].event == change
        self.run_steps(steps)

    def changes(self, state: ClusterState) -> st.SearchStrategy[e.Event]:
        """Return a strategy for the changes that a user can make in this state."""
        name = f"p{next(self.names)}"
        pod = replace(device_pod(name, [(1, 0)], [], "Always"), creation_timestamp=state.now)
        found: list[e.Event] = [
            *(e.KubeletStopped(node, reboot) for node in NODES for reboot in (False, True)),
            *(e.PluginLaunched(node, GPU, make_devices(3, 2)) for node in NODES),
            *(e.PodDeletionRequested(uid, grace) for uid in state.store.pods for grace in (None, 0)),
            *(e.NodePatched(node, unschedulable) for node in NODES for unschedulable in (True, False)),
            *(e.NodePatched(node, add=(Taint("a", "", "NoExecute"),)) for node in NODES),
            *(e.NodePatched(node, remove=(Taint("a", "", "NoExecute"),)) for node in NODES),
            *(e.NodeDeleted(node) for node in NODES),
            *(e.KubeletSilenced(node, silent) for node in NODES for silent in (True, False)),
            *(e.PluginKilled(*key) for key, plugin in state.plugins.items() if plugin.alive),
            *(
                e.HealthSet(*key, device.id, health)
                for key, plugin in state.plugins.items()
                if plugin.alive
                for device in plugin.devices
                for health in (HEALTHY, UNHEALTHY)
            ),
            *(e.UsageSet(*key, Usage(memory=20 * GI)) for key in state.containers),
            e.ClockAdvanced(10),
            e.ClockAdvanced(301),
            e.PodCreated(pod),
        ]
        return st.sampled_from(found)

    @precondition(lambda self: self.saved_runs)
    @rule()
    def back_to_live(self) -> None:
        self.run, before = self.saved_runs.pop()
        assert str(encode(self.state)) == before, "a fork changed the original run"

    # Invariants of an idle cluster

    @rule()
    def settle_and_check(self) -> None:
        self.run.settle()
        state = self.state
        assert state.idle, state.under_way()
        problems = [
            *find_problems(state),
            *find_extra_restarts(self.run.history),
            *find_wrong_evictions(self.run.history),
        ]
        if self.fixed:
            problems += find_shared_devices(state)
        actual = {key for key, c in state.containers.items() if c.phase == "running"}
        if actual != self.run.running():
            problems.append(f"containers {sorted(actual)}, processes {sorted(self.run.running())}")
        assert not problems, problems

    @rule()
    def no_pod_is_forgotten(self) -> None:
        """Once node pressure is gone and all pending pods have been retried, every pod that fits is scheduled."""
        for key in self.state.usage:
            self.run.post(e.UsageSet(*key, Usage()))
        for node in self.state.machine_usage:
            self.run.post(e.MachineUsageSet(node, MachineUsage()))
        self.settle_and_check()
        for seconds in (301, 30, 30):
            self.run.post(e.ClockAdvanced(seconds))
            self.run.settle()
        nodes = [NodeInfo.of(n, self.state.store.pods_on(n.name)) for n in self.state.store.nodes.values()]
        for pod in self.state.store.pods.values():
            if not pod.node_name:
                assert all(
                    fits(PodInfo.of(pod).resource, node)
                    or find_matching_untolerated_taint(
                        node.node.taints, pod.tolerations, DO_NOT_SCHEDULE_EFFECTS
                    )
                    for node in nodes
                ), f"{pod.name} fits, but is still pending"

    def teardown(self) -> None:
        if hasattr(self, "run"):
            self.settle_and_check()
            assert History.from_json(self.run.history.to_json()).state == self.state


def find_problems(state: ClusterState) -> Iterator[str]:
    for name, agent in state.kubelets.items():
        if agent.waiting or agent.talks:
            yield f"{name}: the kubelet waits: {agent.waiting} {agent.talks}"
        gone = agent.pods.keys() - state.store.pods.keys()
        if gone and name not in state.silent:
            yield f"{name}: still knows deleted pods: {gone}"
    for name, node in state.store.nodes.items():
        agent = state.kubelets[name]
        yield from find_taint_problems(state, node)
        if name in state.silent:
            continue
        if (node.capacity, node.allocatable) != (agent.node.capacity, agent.node.allocatable):
            yield f"{name}: the API server and the kubelet disagree about capacity or allocatable"
        for resource, amount in node.allocatable.items():
            if amount.value() > node.capacity[resource].value():
                yield f"{name}: allocatable {resource} exceeds capacity"
        if agent.making_room:
            yield f"{name}: {agent.making_room} waits for pods that never terminate"
    for pod in state.store.pods.values():
        yield from find_pod_problems(state, pod)
    for uid, name in state.containers:
        if uid not in state.store.pods and state.containers[uid, name].node not in state.silent:
            yield f"container {name} of {uid}, which is gone"


def find_taint_problems(state: ClusterState, node: Node) -> Iterator[str]:
    """Yield taints that contradict the node's state, and pods that should be evicted but aren't."""
    keys = {(taint.key.rpartition("/")[2], taint.effect) for taint in node.taints}
    if (("unschedulable", "NoSchedule") in keys) != node.unschedulable:
        yield f"{node.name}: unschedulable is {node.unschedulable}, its taints are {node.taints}"
    unknown = any(c.type == "Ready" and c.status == "Unknown" for c in node.conditions)
    if ({("unreachable", "NoSchedule"), ("unreachable", "NoExecute")} <= keys) != unknown:
        yield f"{node.name}: conditions {node.conditions}, taints {node.taints}"
    if unknown and node.name not in state.silent:
        yield f"{node.name}: Ready is Unknown although the kubelet is reporting"
    evicting = tuple(taint for taint in node.taints if taint.effect == "NoExecute")
    for pod in state.store.pods_on(node.name):
        seconds = seconds_tolerated(pod, evicting)
        if (
            seconds is not None
            and pod.deletion_timestamp is None
            and pod.uid not in state.evictions
            and evicting
        ):
            yield f"{pod.name}: tolerates {node.name} for {seconds} s, but has no eviction timer"


def find_pod_problems(state: ClusterState, pod: Pod) -> Iterator[str]:
    uid = pod.uid
    if not pod.node_name:
        if state.scheduler.queue.place_of(key_of(pod)) in (Place.OUTSIDE, Place.IN_FLIGHT):
            yield f"{pod.name}: pending, and in no queue"
        return
    if pod.node_name in state.silent:
        return
    record = state.kubelets[pod.node_name].pods.get(uid)
    if record is None:
        if pod.phase not in ("Succeeded", "Failed"):
            yield f"{pod.name}: bound, {pod.phase}, and not known to its kubelet"
    elif api_phase(record) != pod.phase:
        yield f"{pod.name}: {pod.phase} in the API server, {record.phase} for its kubelet"
    running = {name for (owner, name), c in state.containers.items() if owner == uid and c.phase == "running"}
    if record is not None and record.running != running:
        yield f"{pod.name}: the kubelet has {sorted(record.running)}, but {sorted(running)} run"
    if pod.phase in ("Succeeded", "Failed"):
        if running:
            yield f"{pod.name}: {pod.phase}, and {sorted(running)} run"
        return
    if pod.phase == "Running":
        wanted = {c.name for c in pod.containers}
        ended = {n for (owner, n), c in state.containers.items() if owner == uid and c.phase == "ended"}
        if pod.restart_policy == "Always" and not (wanted <= running or pod.reason):
            yield f"{pod.name}: Running without {sorted(wanted - running)}"
        if not wanted <= running | ended:
            yield f"{pod.name}: Running, and {sorted(wanted - running - ended)} never started"
        held = state.kubelets[pod.node_name].devices.pod_devices.get(uid, {})
        for c in pod.containers:
            for resource, amount in c.limits.items():
                got = held.get(c.name, {}).get(resource)
                if got is None and pod.name.startswith("bound"):
                    continue  # the kubelet didn't know the resource, so it admitted the pod without devices
                if amount.value() and (got is None or len(got.devices) != amount.value()):
                    yield f"{pod.name}: {c.name} asked for {amount} {resource}, has {got}"


def find_extra_restarts(history: History) -> Iterator[str]:
    """Yield containers that restarted without an exit or a reboot."""
    events = history.events_after(0)
    ends = Counter((x.pod_uid, x.container) for x in events if isinstance(x, e.ContainerEnded))
    reboots = Counter(x.node for x in events if isinstance(x, e.KubeletStopped) and x.reboot)
    for key, container in history.state.containers.items():
        if container.attempt > ends[key] + reboots[container.node]:
            yield f"{key}: started {container.attempt + 1} times, ended {ends[key]} times"


def find_wrong_evictions(history: History) -> Iterator[str]:
    """Yield eviction checks that skipped a higher-ranked pod, or evicted several pods without a local limit."""
    for entry in history:
        match entry.event:
            case e.OnKubelet(node, k.StatsCollected()):
                look = entry.state.kubelets[node].look
            case _:
                continue
        if look is None or not look.evicted or look.outcome is Outcome.LOCAL_LIMITS:
            continue
        if len(look.evicted) > 1 or look.ranking is None:
            yield f"{node}: the eviction check at {look.at:g} evicted {look.evicted}"
            continue
        for ranked in look.ranking.ranked:
            if ranked.pod.uid == look.evicted[0]:
                break
            if not is_critical_pod(ranked.pod):
                yield f"{node}: {look.evicted[0]} was evicted before {ranked.pod.uid}"
                break


def find_shared_devices(state: ClusterState) -> Iterator[str]:
    """Yield devices that more than one active pod holds."""
    for node, agent in state.kubelets.items():
        for resource in (GPU, NIC):
            holders = Counter(
                device
                for uid, held in agent.devices.pod_devices.items()
                if uid in agent.pods and agent.pods[uid].active
                for device in {
                    d for c in held.values() for r, info in c.items() if r == resource for d in info.devices
                }
            )
            for device, holding in holders.items():
                if holding > 1:
                    yield f"{node}: {holding} pods hold {device} of {resource}"


Walk.TestCase.settings = settings(max_examples=30, stateful_step_count=40)
test_cluster_invariants_hold_after_random_events = Walk.TestCase


@pytest.mark.parametrize("before", [0, 1, 2, 4])
@pytest.mark.parametrize("after", [4, 8, 16])
def test_overlapping_registrations_on_one_socket_all_end_when_the_plugin_is_killed(
    before: int, after: int
) -> None:
    """Each registration has its own stream, so killing the plugin must end all of them."""
    run = run_with_nodes(1, KubeletConfig())
    for devices, steps in ((4, ALL), (2, before), (5, 16)):
        run.post(e.PluginLaunched("n1", GPU, make_devices(devices, 2)))
        for _ in range(steps):
            run.step()
    run.post(e.PluginKilled("n1", GPU))
    for _ in range(after):
        run.step()
    run.settle()
    assert run.state.idle, run.state.under_way()


def run_with_gpus() -> Run:
    run = run_with_nodes(1, KubeletConfig())
    run.post(e.PluginLaunched("n1", GPU, make_devices(4, 2)))
    run.settle()
    return run


def bound_gpu_pod(name: str) -> Pod:
    return replace(device_pod(name, [(1, 0)], [], "Always"), node_name="n1")


@pytest.mark.parametrize("silent", [False, True], ids=["connected", "deleted while silent"])
@pytest.mark.parametrize("arrival", ["scheduled", "behind another admission", "kubelet reconnects"])
def test_force_deleting_a_pod_at_any_step_of_its_startup_leaves_nothing_on_the_node(
    arrival: str, silent: bool
) -> None:
    """The kubelet must hear of the deletion even if it hasn't yet processed the pod's arrival."""
    run = run_with_gpus()
    events: list[e.Event] = {
        "scheduled": [e.PodCreated(device_pod("victim", [(1, 0)], [], "Always"))],
        "behind another admission": [e.PodCreated(bound_gpu_pod(name)) for name in ("first", "victim")],
        "kubelet reconnects": [
            e.KubeletSilenced("n1", True),
            e.PodCreated(bound_gpu_pod("victim")),
            e.KubeletSilenced("n1", False),
        ],
    }[arrival]
    for event in events:
        run.post(event)
    run.settle()
    uid = "default/victim"
    assert (uid, "c0") in run.running()

    for step in [step for step, entry in enumerate(run.history) if uid in entry.state.store.pods]:
        fork = run.fork(step, *[e.KubeletSilenced("n1", True)] * silent, e.PodDeletionRequested(uid, 0))
        fork.post(e.KubeletSilenced("n1", False))
        fork.settle()
        assert list(find_problems(fork.state)) == [], f"deleted at step {step}"
        assert (uid, "c0") not in fork.running(), f"deleted at step {step}"


def test_reconnecting_at_any_step_of_admission_starts_each_container_once() -> None:
    """A kubelet that reconnects must not get a second copy of a pod that is already on its way."""
    run = run_with_gpus()
    first_step = len(run.history)
    for name in ("first", "second"):
        run.post(e.PodCreated(bound_gpu_pod(name)))
    run.settle()

    for step in range(first_step, len(run.history)):
        fork = run.fork(step, e.KubeletSilenced("n1", True), e.KubeletSilenced("n1", False))
        fork.settle()
        assert fork.running() == {(uid, "c0") for uid in fork.state.store.pods}, f"reconnected at step {step}"
        assert list(find_extra_restarts(fork.history)) == [], f"reconnected at step {step}"


@pytest.mark.parametrize("reboot", [False, True], ids=["restart", "reboot"])
def test_restarted_kubelet_reports_the_capacity_that_it_lost_while_silent(reboot: bool) -> None:
    run = run_with_gpus()
    for event in (e.KubeletSilenced("n1", True), e.PluginKilled("n1", GPU), e.ClockAdvanced(301)):
        run.post(event)
        run.settle()
    assert run.state.store.nodes["n1"].capacity[GPU].value() == 4

    run.post(e.KubeletStopped("n1", reboot))
    run.settle()
    node = run.state.store.nodes["n1"]
    assert (node.capacity[GPU].value(), node.allocatable[GPU].value()) == (0, 0)
