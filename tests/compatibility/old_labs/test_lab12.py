"""The released lab 12: its predictions' answers, its statements, and its exercise checks."""

import re
from typing import Any

import pytest

from kubedev.api.objects import Pod
from kubedev.kubelet.cgroups.oom import container_oom_score_adjust
from kubedev.kubelet.pressure.critical import is_critical_pod
from kubedev.kubelet.pressure.stats import request_quantity
from kubedev.lab import Lab, pods, pressure
from tests.compatibility.old_labs.exercises import Notebook, facts

NAME = "12-pressure"
MEMORY, TAINT = "memory.available", "node.kubernetes.io/memory-pressure"
MI, GI = 2**20, 2**30


def node(lab: Notebook, name: str = "test", **settings: Any) -> Lab:
    made: Lab = lab.names["node"](name, **settings)
    return made


def memory_pod(name: str, memory: str = "", **more: Any) -> Pod:
    return pressure.pod(name, {"memory": memory} if memory else {}, **more)


# Node conditions


def test_soft_threshold_sets_the_condition_and_taint_before_any_eviction(lab: Notebook) -> None:
    lab.run("see-show")
    seen = [look for look, _ in pressure.looks(lab.names["lab"])]
    crossed = next(look for look in seen if look.used > 7 * GI)
    before = seen[seen.index(crossed) - 1]
    assert (before.conditions, before.taints) == ((), ())
    assert (crossed.conditions, crossed.taints) == (("MemoryPressure",), ("memory-pressure",))
    assert [taint.effect for taint in lab.names["lab"].node().taints] == ["NoSchedule"]
    assert not [look for look in seen if look.evicted]
    assert seen[-1].at - crossed.at == 90 - 10, "ten seconds of the grace period are left"
    assert crossed.used > lab.names["lab"].node().allocatable["memory"].value(), "and nothing happened before"


# Eviction order


def test_pods_are_ranked_by_three_keys_and_not_by_qos_class(lab: Notebook) -> None:
    lab.run("who-predict", "who-run")
    assert facts(lab.run("who-gap")) == {"first": "cache", "second": "batch", "last": "db"}
    assert lab.names["order"] == ["cache", "batch", "web", "etl", "db"]
    ranking = lab.names["ranked"](**lab.names["now"])
    assert [each.key for each in ranking.comparisons()] == [
        "amount over request", "priority", "over request", "priority",
    ]  # fmt: skip
    assert [each.over // (10**9 * MI) for each in ranking.ranked] == [826, 300, 376, -448, -136]
    classes = {pod.name: pods.compute_pod_qos(pod).qos_class for pod in lab.names["five"]}
    assert (classes["batch"], classes["cache"]) == ("BestEffort", "Burstable")


def test_pod_within_its_request_is_evicted_later(lab: Notebook) -> None:
    lab.run("who-predict", "who-run")
    ranked, now = lab.names["ranked"], lab.names["now"]
    for mib, place in ((1050, 1), (1000, 2)):
        assert [each.pod.name for each in ranked(**{**now, "cache": mib}).ranked].index("cache") == place
    least = ranked(**{**now, "batch": 50}).ranked
    assert next(each for each in least if each.pod.name == "batch").over_request


def test_top_ranked_pod_is_evicted_after_the_grace_period(
    lab: Notebook, capsys: pytest.CaptureFixture[str]
) -> None:
    lab.run("who-seen")
    assert "Failed Evicted | The node was low on resource: memory." in capsys.readouterr().out
    seen = [look for look, _ in pressure.looks(lab.names["lab"])]
    first = next(look.at for look in seen if look.waits)
    assert pressure.evictions(lab.names["lab"]) == [(first + 90, "cache", "soft", 1)]


def test_disk_and_pid_pressure_have_their_own_rankings(lab: Notebook) -> None:
    lab.run("who-predict", "who-run", "who-multiples")
    assert [len(group) for group in lab.names["disk"].groups()] == [1, 1, 1, 2]
    ids = lab.names["ids"]
    assert [key for key, _ in ids.ranked[0].keys("pids")] == ["priority", "no stats", "amount over request"]
    assert [each.pod.name for each in ids.ranked] == ["etl", "cache", "batch", "web", "db"]


def test_sidecar_request_counts_like_an_init_containers() -> None:
    web, side = pods.container("web", memory="1Gi"), pods.container("side", sidecar=True, memory="2Gi")
    assert str(request_quantity(pods.pod(web, init=[side]), "memory")) == "2Gi"


# Admission


def test_scheduler_blocks_more_pods_than_the_kubelet_under_memory_pressure(lab: Notebook) -> None:
    lab.run("in-predict", "in-scene", "in-run")
    assert facts(lab.run("in-gap")) == {
        "BestEffort": "neither",
        "BestEffort with toleration": "both",
        "Burstable": "only the kubelet",
        "Guaranteed": "only the kubelet",
        "critical": "only the kubelet",
    }
    disk = lab.names["by_kubelet"]["DiskPressure"]
    assert [name for name, said in disk.items() if not said] == ["critical"]
    assert "untolerated taint {node.kubernetes.io/memory-pressure: }" in lab.names["told"]["Guaranteed"]


def test_only_critical_pods_are_admitted_under_two_conditions(lab: Notebook) -> None:
    lab.run("in-predict", "in-scene")
    bound = lab.names["comers"]("node")
    both = {
        name: pressure.admit_under_pressure(["MemoryPressure", "PIDPressure"], pod)
        for name, pod in bound.items()
    }
    assert [name for name, said in both.items() if not said] == ["critical"]


@pytest.mark.parametrize(
    ("metadata", "priority", "critical"),
    [
        ({"kubernetes.io/config.source": "file"}, 0, True),
        ({"kubernetes.io/config.mirror": "x"}, 0, True),
        ({}, 2_000_000_000, True),
        ({}, 1_999_999_999, False),
    ],
)
def test_static_mirror_and_high_priority_pods_are_critical(
    metadata: dict[str, str], priority: int, critical: bool
) -> None:
    about = {"metadata": {"name": "p", "annotations": metadata}, "spec": {"priority": priority}}
    assert (
        is_critical_pod(Pod.parse({**about, "spec": {**about["spec"], "containers": [{"name": "c"}]}}))
        == critical
    )


def test_pod_rejected_under_pressure_is_marked_evicted(
    lab: Notebook,
) -> None:
    lab.run("in-predict", "in-scene")
    under = lab.names["under"]
    pressure.add(under, memory_pod("late"))
    late = under.pod("late")
    assert (late.phase, late.reason) == ("Failed", "Evicted")
    assert late.message == "Pod was rejected: The node had condition: [MemoryPressure]. "


def test_the_pods_of_a_daemon_set_tolerate_pressure() -> None:
    with Lab("daemons", nodes=1, transport="memory") as lab:
        lab.apply("""
apiVersion: apps/v1
kind: DaemonSet
metadata: {name: d}
spec:
  selector: {matchLabels: {a: d}}
  template: {metadata: {labels: {a: d}}, spec: {containers: [{name: c, image: i}]}}
""")
        (daemon,) = lab.state.store.pods.values()
        assert any(t.key == TAINT and t.effect == "NoSchedule" for t in daemon.tolerations)


# Pressure that no pod caused


def test_guaranteed_pod_can_be_evicted_first_if_no_pod_exceeds_its_request(lab: Notebook) -> None:
    lab.run("sins-predict", "sins-scene", "sins-run")
    assert facts(lab.run("sins-gap")) == {"it_is": "vault"}
    drawn = lab.run_code("pressure.draw(quiet(4400), 60, True)")
    assert drawn.sentence.endswith("Evicted: vault.")
    assert "in the order of their eviction: vault, web, etl" in drawn.alt
    vault = lab.names["quiet"](1000).pod("vault")
    assert pods.compute_pod_qos(vault).qos_class == "Guaranteed"
    assert pressure.evictions(lab.names["quiet"](1000)) == []
    assert pressure.evictions(lab.names["quiet"](8192, 1000))[0][1] == "web"


def test_higher_priority_pod_is_evicted_last(lab: Notebook) -> None:
    lab.run("sins-scene")
    lasting = lab.names["quiet"](8192, 1000)
    lasting.advance(30)
    assert [pod for _, pod, *_ in pressure.evictions(lasting)] == ["web", "etl", "vault"]


# Allocatable


def test_reservations_and_two_hard_thresholds_reduce_allocatable(lab: Notebook) -> None:
    lab.run("sum-predict", "sum-run")
    assert facts(lab.run("sum-gap")) == {
        "hard: nodefs.available": "lowers it",
        "hard: imagefs.available": "does not",
        "hard: pid.available": "does not",
        "soft: memory.available": "does not",
        "reserved: cpu": "lowers it",
    }


def test_kubepods_cgroup_limit_ignores_eviction_thresholds(
    lab: Notebook, capsys: pytest.CaptureFixture[str]
) -> None:
    lab.run("sum-cgroup")
    assert capsys.readouterr().out == "allocatable: 6656Mi | memory.max of kubepods: 7.0 Gi\n"


def test_the_defaults_are_hard_thresholds_of_memory_and_disks() -> None:
    assert pressure.DEFAULT_EVICTION_HARD == {
        MEMORY: "100Mi",
        "nodefs.available": "10%",
        "imagefs.available": "15%",
        "nodefs.inodesFree": "5%",
        "imagefs.inodesFree": "5%",
    }
    default = pressure.settings()
    assert (default.eviction_soft, default.kube_reserved, default.system_reserved) == ((), (), ())


# Thresholds and grace periods


def test_outcome_of_crossing_a_threshold_depends_on_how_long_and_how_far(lab: Notebook) -> None:
    lab.run("grace-predict", "grace-scene", "grace-run")
    assert facts(lab.run("grace-gap")) == {
        "Given back: who is evicted?": "nobody",
        "Given back: the taint is there for": "about 6 minutes",
        "Kept: seconds the pod gets to end": "1 s",
        "Over: it is evicted after": "10 s",
    }


def test_condition_and_taint_last_five_minutes_after_pressure_ends(lab: Notebook) -> None:
    lab.run("grace-predict", "grace-scene", "grace-run", "grace-gap")
    seen = [look for look, _ in pressure.looks(lab.names["back"])]
    below = [look.at for look in seen if look.used > 7 * GI]
    held = [look.at for look in seen if look.taints]
    assert (held[0], held[-1]) == (below[0], below[-1] + 290), "the check at 300 s clears it"
    assert [look.at for look in seen if look.conditions] == held


def test_eviction_check_runs_every_ten_seconds(lab: Notebook) -> None:
    made = node(lab)
    made.advance(35)
    assert [look.at for look, _ in pressure.looks(made)] == [10, 20, 30]


def test_pod_grace_period_applies_only_to_soft_evictions_when_configured(
    lab: Notebook, capsys: pytest.CaptureFixture[str]
) -> None:
    lab.run("grace-scene", "grace-run", "grace-start")
    first, second, third = capsys.readouterr().out.splitlines()
    assert first == f"grace period must be specified for the soft eviction threshold {MEMORY}"
    assert second.endswith("'soft', 20)]")
    assert re.findall(r"'(\w+)', 'soft', 1", third) == ["cache", "batch"], "evicts until the minimum reclaim"
    leak = lab.names["leak"]
    assert pressure.evictions(leak("a", eviction_max_pod_grace_period=600))[0][3] == 30
    assert pressure.evictions(leak("b", 2500, eviction_max_pod_grace_period=600))[0][2:] == ("hard", 1)


def test_no_eviction_happens_unless_the_soft_threshold_is_crossed(lab: Notebook) -> None:
    lab.run("grace-scene", "grace-run")
    leak = lab.names["leak"]
    assert pressure.evictions(leak("c", soft={MEMORY: "768Mi"})) == []
    assert pressure.evictions(leak("d", 1400)) == []


# The kernel


def test_each_qos_class_gets_its_oom_score_and_cgroup_files(lab: Notebook) -> None:
    lab.run("kernel-predict", "kernel-run")
    assert facts(lab.run("kernel-gap")) == {
        "Guaranteed": -997,
        "BestEffort": 1000,
        "Burstable_that_requests_1Gi": 875,
        "Burstable_that_requests_2Gi": 750,
    }
    files = {name: container.files for name, container in lab.names["of"].items()}
    assert files["two"]["memory.max"] == str(4 * GI)
    assert "memory.max" not in {**files["one"], **files["none"]}
    assert files["one"] == files["none"], "a memory request sets no cgroup file"


@pytest.mark.parametrize(("request_", "adjust"), [("1Ki", 999), ("7900Mi", 36), ("8Gi", 3)])
def test_burstable_oom_score_is_between_3_and_999(request_: str, adjust: int) -> None:
    pod = memory_pod("p", request_)
    assert container_oom_score_adjust(pod, pod.containers[0], 8 * GI) == adjust


def test_node_critical_pod_gets_the_guaranteed_oom_score() -> None:
    pod = memory_pod("p", priority=2_000_001_000, priorityClassName="system-node-critical")
    assert container_oom_score_adjust(pod, pod.containers[0], 8 * GI) == -997


def test_oom_killer_order_differs_from_eviction_order(
    lab: Notebook,
) -> None:
    lab.run("kernel-two")
    _, kubelet, kernel, _ = zip(*lab.names["rows"], strict=True)
    assert kubelet == ("cache", "batch", "web", "etl", "db")
    assert kernel.index("web") < kernel.index("batch")
    assert kernel.index("db") < kernel.index("etl")


# Disk pressure, critical pods and taints


def test_garbage_collection_runs_before_a_disk_eviction(lab: Notebook) -> None:
    lab.run("disk-run")
    assert lab.names["rows"] == [
        ("70Gi", "25Gi", "containers, images", ""),
        ("95Gi", "0", "containers, images", "writer"),
    ]


def test_all_pods_over_their_storage_limit_are_evicted_in_one_check() -> None:
    limits = {"ephemeral-storage": "1Gi"}
    full = pressure.begin(
        "limits", pressure.settings(), *(pressure.pod(n, {}, limits) for n in ("a", "b", "c"))
    )
    for name, logs in {"a": "2Gi", "b": "3Gi", "c": "1Mi"}.items():
        full.use(name, logs=logs)
    full.advance(10)
    assert [(at, pod) for at, pod, *_ in pressure.evictions(full)] == [(10, "a"), (10, "b")]
    assert full.node().taints == ()


def test_critical_pod_preempts_for_resources_but_not_for_devices(lab: Notebook) -> None:
    lab.run("room-run")
    room = {pod.name: pod for pod in lab.names["room"].state.store.pods.values()}
    assert {name for name, pod in room.items() if pod.phase == "Failed"} == {"large", "urgent"}
    assert (room["large"].reason, room["large"].message) == (
        "Preempting", "Preempted in order to admit critical pod",
    )  # fmt: skip
    assert room["urgent"].reason == "UnexpectedAdmissionError"
    assert pods.compute_pod_qos(room["sure"]).qos_class == "Guaranteed"


def test_guaranteed_pod_is_preempted_if_the_others_are_not_enough() -> None:
    whole = {"cpu": "4", "memory": "1Gi"}
    there = [
        pressure.pod("sure", whole, whole),
        pressure.pod("large", {"cpu": "3"}),
        pressure.pod("small", {"cpu": "1"}),
    ]
    room = pressure.begin("more", pressure.settings(), *there)
    pressure.add(room, pressure.pod("critical", {"cpu": "5"}, {}, 2_000_000_000))
    assert {pod.name for pod in room.state.store.pods.values() if pod.phase == "Failed"} >= {"sure"}


def test_shortest_toleration_wins_and_no_seconds_means_forever(
    lab: Notebook, capsys: pytest.CaptureFixture[str]
) -> None:
    lab.run("taint-scene", "taint-run")
    assert capsys.readouterr().out.replace(", still there", "").splitlines() == [
        "0 s: both ever minute", "61 s: both ever", "121 s: ever", "3721 s: ever",
    ]  # fmt: skip


def test_first_matching_toleration_counts_for_a_taint() -> None:
    twice = [{"key": "k", "operator": "Exists", "tolerationSeconds": s} for s in (300, 60)]
    bare = pressure.begin("twice", pressure.settings(), memory_pod("p", tolerations=twice))
    bare.taint("k:NoExecute")
    bare.advance(299)
    assert bare.pod("p").phase == "Running"
    bare.advance(2)
    assert not bare.state.store.pods


def test_cordoned_node_fails_as_unschedulable_before_its_taint_is_checked(
    lab: Notebook, capsys: pytest.CaptureFixture[str]
) -> None:
    lab.run("taint-scene", "taint-run", "taint-cordon")
    said = capsys.readouterr().out.splitlines()[-2:]
    assert said == [
        "['node.kubernetes.io/unschedulable']",
        "0/1 nodes are available: 1 node(s) were unschedulable.",
    ]


def test_silent_node_gets_the_unreachable_taints() -> None:
    silent = pressure.begin("silent", pressure.settings())
    silent.silence_kubelet()
    silent.advance(60)
    assert {(t.key, t.effect) for t in silent.node().taints} == {
        ("node.kubernetes.io/unreachable", "NoSchedule"),
        ("node.kubernetes.io/unreachable", "NoExecute"),
    }


def test_critical_pod_is_never_evicted(lab: Notebook) -> None:
    high = memory_pod("high", priority=2_000_000_000)
    made = pressure.begin(
        "high", pressure.settings(), high, memory_pod("low", "1Gi"), uses={"high": 6000, "low": 900}
    )
    made.machine_uses(memory="2Gi")
    made.advance(40)
    assert {pod for _, pod, *_ in pressure.evictions(made)} == {"low"}


# Exercises


@pytest.mark.parametrize(
    ("name", "answer", "right"),
    [
        ("one", "db = {'requests': '2Gi', 'priority': 0}", True),
        ("one", "db = {'requests': '1400Mi', 'priority': 0}", False),
        ("one", "db = {'requests': '1Gi', 'priority': 1_000_000_000}", False),
        ("one", "db = {'requests': '2561Mi', 'priority': 1000}", False),
        ("two", "thresholds = {'hard': '512Mi', 'soft': '1Gi', 'grace': '1m', 'max_pod_grace': 30}", True),
        ("two", "thresholds = {'hard': '512Mi', 'soft': '1Gi', 'grace': '1m', 'max_pod_grace': 0}", False),
        (
            "two",
            "thresholds = {'hard': '512Mi', 'soft': '600Mi', 'grace': '10s', 'max_pod_grace': 30}",
            False,
        ),
        ("two", "thresholds = {'hard': '512Mi', 'soft': '712Mi', 'grace': '10s', 'max_pod_grace': 30}", True),
        ("two", "thresholds = {'hard': '50Mi', 'soft': '150Mi', 'grace': '10s', 'max_pod_grace': 30}", False),
        ("two", "thresholds = {'hard': '1Mi', 'soft': '100Mi', 'grace': '10s', 'max_pod_grace': 30}", False),
        ("two", "thresholds = {'hard': '1Mi', 'soft': '1Gi', 'grace': '10s', 'max_pod_grace': 30}", True),
        ("two", "thresholds = {'hard': '512Mi', 'soft': '4Gi', 'grace': '1m', 'max_pod_grace': 30}", False),
        ("two", "thresholds = {'hard': '512Mi', 'soft': '1Gi', 'grace': '5m', 'max_pod_grace': 30}", False),
        (
            "three",
            "key = lambda p: (p['used'] < p['requests'], p['priority'], p['requests'] - p['used'])",
            False,
        ),
        ("three", "key = lambda p: (p['priority'], p['requests'] - p['used'])", False),
        ("three", "key = lambda p: (p['used'] <= p['requests'], p['priority'], -p['used'])", False),
        ("three", "key = lambda p: (p['used'] <= p['requests'], p['priority'], p['name'])", False),
    ],
)
def test_checks_accept_only_the_correct_alternative_answers(
    lab: Notebook, name: str, answer: str, right: bool
) -> None:
    assert bool(lab.exercise(name, answer)) == right


def test_claims_in_the_published_answers_hold(lab: Notebook) -> None:
    assert not lab.exercise("one", "db = {'requests': '2561Mi', 'priority': 0}")
    assert "OutOfmemory" in repr(lab.exercise("one", "db = {'requests': '2561Mi', 'priority': 0}"))
    assert lab.exercise("one", "db = {'requests': '2560Mi', 'priority': 0}")
    zero = "thresholds = {'hard': '256Mi', 'soft': '1Gi', 'grace': '0s', 'max_pod_grace': 30}"
    assert "('hard', 1)" in repr(lab.exercise("two", zero)), "a soft one without grace is a hard one"


def test_inode_pressure_evicts_the_pod_that_uses_them(lab: Notebook) -> None:
    assert "10 inodes" in repr(lab.run("disk-inodes").picture.tables)
    assert [name for _, name, *_ in pressure.evictions(lab.names["many"])] == ["empty-files"]


@pytest.mark.parametrize(("used", "lines"), [(84, []), (86, ["imagefs"]), (91, ["imagefs", "nodefs"])])
def test_one_disk_has_separate_imagefs_and_nodefs_thresholds(used: int, lines: list[str]) -> None:
    with pressure.begin("two lines", pressure.settings()) as run:
        run.machine_uses(disk=f"{used}Gi")
        run.advance(10)
        crossed = [each.signal for each in run.look().crossed]
    assert [name for name in ("imagefs", "nodefs") if f"{name}.available" in crossed] == lines
