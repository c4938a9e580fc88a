"""Publicly reported scheduling problems as dumps: the exact message, the arithmetic, and the fixes."""

from pathlib import Path
from typing import Any

import pytest

from tests.support.why_world import GPU, Values, dump, explain, node, pod
from tests.unit.tools.why.reports import fix, kinds, mentions

LOW, HIGH = {"priority": 0}, {"priority": 1000}
NO_VICTIMS = "No preemption victims found for incoming pod"
MAX_INT64 = "9223372036854775807"
TAINT = {"key": GPU, "effect": "NoSchedule"}


def shortages(report: Values) -> list[tuple[str, int, int, int, int]]:
    """Return each shortage as (resource, requested, free, allocatable, used)."""
    fields = ("resource", "requested", "free", "allocatable", "used")
    return [tuple(one[name] for name in fields) for group in report["groups"] for one in group["sums"]]


def causes(report: Values) -> dict[str, str]:
    return {group["closest"]: cause["kind"] for group in report["groups"] for cause in group["causes"]}


def test_three_causes_of_insufficient_gpu_are_distinguished(tmp_path: Path) -> None:
    report = explain(dump(
        tmp_path, node("a"), node("b", gpu="0"), node("c", gpu="1"), node("d", spec={"taints": [TAINT]}, gpu="1"),
        pod("user", on="c", gpu="1"), pod("trainer", gpu="1"),
    ))  # fmt: skip
    assert report["message"] == (
        "0/4 nodes are available: 1 node(s) had untolerated taint {nvidia.com/gpu: }, 3 Insufficient nvidia.com/gpu. "
        f"preemption: 0/4 nodes are available: 1 Preemption is not helpful for scheduling, 3 {NO_VICTIMS}."
    )
    assert causes(report) == {"a": "absent", "b": "none", "c": "in use"}
    assert (GPU, 1, 0, 1, 1) in shortages(report)
    assert next(g["holders"] for g in report["groups"] if g["closest"] == "c") == [
        {"pod": "default/user", "resource": GPU, "amount": 1}
    ]
    first = report["remedies"][0]
    assert (first["moves"][0]["kind"], first["node"], first["wakes"]) == ("toleration", "d", True)
    assert fix(report, "pods gone", "default/user")["node"] == "c"


def test_request_larger_than_any_node_needs_a_smaller_request(tmp_path: Path) -> None:
    nodes = [node("n1", gpu="4"), node("n2", gpu="4")]
    users = [pod(f"low-{n}", on=n, spec=LOW, gpu="4") for n in ("n1", "n2")]
    report = explain(dump(tmp_path, *nodes, *users, pod("high", spec=HIGH, gpu="8")))
    assert report["message"] == (
        f"0/2 nodes are available: 2 Insufficient {GPU}. preemption: 0/2 nodes are available: 2 Insufficient {GPU}."
    )
    assert set(causes(report).values()) == {"too small"}
    assert shortages(report) == [(GPU, 8, 0, 4, 4)]
    assert not report["preemption"]["helps"]
    assert kinds(report) == [["smaller request"]]
    assert fix(report, "smaller request", GPU, "4")["node"] == "n1"
    assert report["remedies"][0]["evicts"] == [{"pod": "default/low-n1", "priority": 0}]


def terminating_victim(name: str, on: str, **requests: str) -> Values:
    """Return a pod that has been preempted but is still terminating."""
    target = {"type": "DisruptionTarget", "status": "True", "reason": "PreemptionByScheduler"}
    found = pod(name, on, {"priority": 0}, {"conditions": [target]}, **requests)
    found["metadata"]["deletionTimestamp"] = "2026-01-01T00:00:30Z"
    return found


def test_preemptor_waits_for_its_victim_and_then_fits(tmp_path: Path) -> None:
    high = pod("high", spec=HIGH, cpu="4")
    report = explain(dump(tmp_path, node("n"), pod("low", on="n", spec=LOW, cpu="4"), high))
    assert report["message"] == "0/1 nodes are available: 1 Insufficient cpu."
    assert report["preemption"]["node"] == "n"
    assert [one["pod"] for one in report["preemption"]["victims"]] == ["default/low"]
    high["status"]["nominatedNodeName"] = "n"
    report = explain(dump(tmp_path, node("n"), terminating_victim("low", "n", cpu="4"), high))
    eligible = "not eligible due to a terminating pod on the nominated node."
    assert report["message"] == f"0/1 nodes are available: 1 Insufficient cpu. preemption: {eligible}"
    assert report["preemption"]["not_eligible"] == eligible
    assert shortages(report) == [("cpu", 4000, 0, 4000, 4000)]
    assert fix(report, "pods gone", "default/low")["node"] == "n"
    assert explain(dump(tmp_path, node("n"), high))["node"] == "n"


def test_preemptor_picks_another_node_when_its_nominated_node_is_not_ready(tmp_path: Path) -> None:
    high = pod("high", spec=HIGH, status={"nominatedNodeName": "a"}, cpu="4")
    trouble = {"taints": [{"key": "node.kubernetes.io/not-ready", "effect": "NoSchedule"}]}
    middle = pod("mid", on="b", spec={"priority": 10}, cpu="4")
    report = explain(
        dump(tmp_path, node("a", trouble), node("b"), terminating_victim("low", "a", cpu="4"), middle, high)
    )
    assert report["message"] == (
        "0/2 nodes are available: 1 Insufficient cpu, 1 node(s) had untolerated taint {node.kubernetes.io/not-ready: }."
    )
    assert (report["preemption"]["node"], report["preemption"]["victims"][0]["pod"]) == ("b", "default/mid")
    healthy = explain(
        dump(tmp_path, node("a"), node("b"), terminating_victim("low", "a", cpu="4"), middle, high)
    )
    assert "terminating pod on the nominated node" in healthy["message"]


def test_disruption_budget_is_violated_only_as_a_last_resort(tmp_path: Path) -> None:
    budget = {
        "apiVersion": "policy/v1",
        "kind": "PodDisruptionBudget",
        "metadata": {"name": "zk", "namespace": "default"},
        "spec": {"minAvailable": 2, "selector": {"matchLabels": {"zk": "yes"}}},
        "status": {"disruptionsAllowed": 1},
    }
    ensemble = [pod(f"zk-{n}", on="a", spec=LOW, cpu="1") for n in range(3)]
    for member in ensemble:
        member["metadata"]["labels"] = {"zk": "yes"}
    high = pod("high", spec=HIGH, cpu="3")
    alone = explain(dump(tmp_path, node("a"), *ensemble, budget, high))
    assert alone["message"] == "0/1 nodes are available: 1 Insufficient cpu."
    assert shortages(alone) == [("cpu", 3000, 1000, 4000, 3000)]
    assert alone["preemption"]["budgets_broken"] == 1
    others = [pod(f"web-{n}", on="b", spec=LOW, cpu="2") for n in range(2)]
    two = explain(dump(tmp_path, node("a"), node("b"), *ensemble, *others, budget, high))
    assert (two["preemption"]["node"], two["preemption"]["budgets_broken"]) == ("b", 0)
    assert two["preemption"]["chosen_by"] == "fewest broken disruption budgets"


def test_fragmented_gpus_suggest_deleting_a_holder_or_requesting_fewer(tmp_path: Path) -> None:
    nodes = [node("a", gpu="4"), node("b", gpu="4"), node("c", gpu="2")]
    report = explain(
        dump(
            tmp_path, *nodes, pod("two", on="a", gpu="2"), pod("four", on="b", gpu="4"), pod("last", gpu="4")
        )
    )
    assert report["message"] == (
        f"0/3 nodes are available: 3 Insufficient {GPU}. preemption: 0/3 nodes are available: 3 {NO_VICTIMS}."
    )
    assert (GPU, 4, 2, 4, 2) in shortages(report)
    assert fix(report, "pods gone", "default/two")["node"] == "a"
    assert fix(report, "smaller request", GPU, "2")["node"] in ("a", "c")


@pytest.mark.parametrize(
    ("requests", "shortage"),
    [
        ({"memory": "50E"}, None),
        ({"cpu": "10E"}, None),
        ({"cpu": "10Mi"}, ("cpu", 10485760000, 4000, 4000, 0)),
        ({"gpu": MAX_INT64}, (GPU, int(MAX_INT64), 1, 1, 0)),
    ],
)  # fmt: skip
def test_huge_quantities_are_counted_as_in_v1_32(
    requests: dict[str, Any], shortage: tuple | None, tmp_path: Path
) -> None:
    report = explain(dump(tmp_path, node("n", gpu="1"), pod("p", **requests)))
    assert report["scheduled"] is (shortage is None)
    if shortage:
        name = "cpu" if "cpu" in requests else GPU
        assert report["message"] == (
            f"0/1 nodes are available: 1 Insufficient {name}. preemption: 0/1 nodes are available: 1 {NO_VICTIMS}."
        )
        assert shortages(report) == [shortage]
        assert report["remedies"]


def test_init_container_request_counts_for_the_pods_whole_lifetime(tmp_path: Path) -> None:
    first = pod("first", on="n", cpu="1", gpu="1")
    first["spec"]["initContainers"] = [{"name": "i", "resources": {"requests": {"cpu": "8", GPU: "4"}}}]
    report = explain(dump(tmp_path, node("n", cpu="10", gpu="4"), first, pod("second", cpu="4")))
    assert report["message"] == (
        f"0/1 nodes are available: 1 Insufficient cpu. preemption: 0/1 nodes are available: 1 {NO_VICTIMS}."
    )
    assert shortages(report) == [("cpu", 4000, 2000, 10000, 8000)]
    assert report["groups"][0]["holders"] == [{"pod": "default/first", "resource": "cpu", "amount": 8000}]
    assert fix(report, "smaller request", "cpu", "2")["node"] == "n"


def test_overhead_counts_on_top_of_the_containers(tmp_path: Path) -> None:
    asking = pod("p", spec={"overhead": {"cpu": "250m", "memory": "120Mi"}}, cpu="500m", memory="100Mi")
    asking["spec"]["containers"].append(
        {"name": "d", "resources": {"requests": {"cpu": "1500m", "memory": "100Mi"}}}
    )
    report = explain(dump(tmp_path, node("n", cpu="2"), asking))
    assert report["requests"] == {"cpu": 2250, "memory": 320 << 20}
    assert shortages(report) == [("cpu", 2250, 2000, 2000, 0)]
    assert report["message"] == (
        f"0/1 nodes are available: 1 Insufficient cpu. preemption: 0/1 nodes are available: 1 {NO_VICTIMS}."
    )
    assert fix(report, "smaller request", "cpu", "2")["node"] == "n"
    assert explain(dump(tmp_path, node("n", cpu="2"), node("m", cpu="2250m"), asking))["node"] == "m"


def test_requeue_events_and_a_stale_condition_are_reported(tmp_path: Path) -> None:
    waiting = pod("p", gpu="1")
    message = (
        f"0/1 nodes are available: 1 Insufficient {GPU}. preemption: 0/1 nodes are available: 1 {NO_VICTIMS}."
    )
    waiting["status"]["conditions"] = [
        {"type": "PodScheduled", "status": "False", "reason": "Unschedulable", "message": message}
    ]
    report = explain(dump(tmp_path, node("n"), waiting))
    assert (report["message"], report["condition"]) == (message, None)
    events = report["queue"]["events"]["NodeResourcesFit"]
    assert {"PodDelete", "NodeAdd", "NodeUpdateNodeAllocatable"} <= set(events)
    assert "NodeUpdateNodeLabel" not in events
    registered = explain(dump(tmp_path, node("n", gpu="2"), waiting))
    assert registered["scheduled"]
    assert registered["condition"] == {"reason": "Unschedulable", "message": message}


def test_a_gated_pod_has_its_own_message_and_fits_without_the_gate(tmp_path: Path) -> None:
    report = explain(dump(tmp_path, node("n"), pod("p", spec={"schedulingGates": [{"name": "x"}]})))
    assert (report["state"], report["reason"]) == ("gated", "SchedulingGated")
    assert report["message"] == "Scheduling is blocked due to non-empty scheduling gates"
    assert kinds(report) == [["gates"]]
    assert fix(report, "gates", "x")["node"] == "n"
    full = dump(
        tmp_path, node("n"), pod("q", on="n", cpu="4"), pod("p", spec={"schedulingGates": [{"name": "x"}]})
    )
    assert ["gates", "pods gone"] in kinds(explain(full))


@pytest.mark.parametrize("given", [{"nodeSelector": {}}, {}])
def test_node_affinity_filter_runs_for_an_empty_selector_but_not_an_absent_one(
    given: Values, tmp_path: Path
) -> None:
    from kubedev.tools.dump.dump import read_dump
    from kubedev.tools.dump.scheduler_view import build_view

    path = dump(tmp_path, node("n"), pod("full", on="n", spec=given, cpu="4"), pod("p", spec=given))
    read = read_dump([path])
    for key in ("default/p", "default/full"):
        decision = build_view(read).decide(read.pods[key])
        assert decision.found is not None
        assert ("NodeAffinity" in decision.found.asked) == ("nodeSelector" in given)
    report = explain(path)
    assert report["message"] == (
        f"0/1 nodes are available: 1 Insufficient cpu. preemption: 0/1 nodes are available: 1 {NO_VICTIMS}."
    )
    assert shortages(report) == [("cpu", 1000, 0, 4000, 4000)]
    assert fix(report, "pods gone", "default/full")["node"] == "n"


# Explanations and suggested fixes


def details(report: Values) -> list[str]:
    return [detail for group in report["groups"] for detail in group["details"]]


def test_misspelled_resource_suggests_the_similar_name(tmp_path: Path) -> None:
    report = explain(dump(tmp_path, node("n", gpu="8"), pod("p", **{"nvidia.com/gpus": "1"})))
    assert causes(report) == {"n": "absent"}
    assert fix(report, "resource name", GPU, "nvidia.com/gpus")["node"] == "n"


def test_unhealthy_devices_are_reported_as_the_cause(tmp_path: Path) -> None:
    full = dump(
        tmp_path, node("n", capacity={GPU: "8"}, gpu="7"), pod("q", on="n", gpu="6"), pod("p", gpu="2")
    )
    report = explain(full)
    assert shortages(report) == [(GPU, 2, 1, 7, 6)]
    assert causes(report) == {"n": "unhealthy"}
    assert fix(report, "devices healthy again", GPU, "1", "8")["node"] == "n"


def test_topology_skew_is_explained_with_its_numbers(tmp_path: Path) -> None:
    zones = [node("a"), node("b"), node("c", spec={"taints": [{"key": "down", "effect": "NoSchedule"}]})]
    for one in zones:
        one["metadata"]["labels"]["zone"] = one["metadata"]["name"]
    spread = {"maxSkew": 1, "topologyKey": "zone", "whenUnsatisfiable": "DoNotSchedule", "labelSelector": {}}
    spread["labelSelector"] = {"matchLabels": {"app": "web"}}
    web = [pod("w0", on="a"), pod("w1", on="b"), pod("w2", spec={"topologySpreadConstraints": [spread]})]
    for one in web:
        one["metadata"]["labels"] = {"app": "web"}
    report = explain(dump(tmp_path, *zones, *web))
    assert mentions(details(report), "zone=a", "2", "0", "maxSkew", "1")
    assert mentions(details(report), "zone=c", "down:NoSchedule", "c")
    assert fix(report, "toleration", "down:NoSchedule")["node"] == "c"
    assert fix(report, "taint gone", "down:NoSchedule")["node"] == "c"
    how = {move["how"] for one in report["remedies"] for move in one["moves"]}
    assert mentions(how, "kubectl describe node c")
    assert ["spread over nodes that it tolerates"] in kinds(report)


def test_conflicting_pod_and_missing_label_are_both_named(tmp_path: Path) -> None:
    term = {"labelSelector": {"matchLabels": {"app": "kafka"}}, "topologyKey": "kubernetes.io/hostname"}
    anti_affinity = {"podAntiAffinity": {"requiredDuringSchedulingIgnoredDuringExecution": [term]}}
    asks = {"affinity": anti_affinity, "nodeSelector": {"pool": "kafka"}}
    nodes = [node("k1"), node("k2")]
    nodes[0]["metadata"]["labels"]["pool"] = "kafka"
    brokers = [pod("kafka-0", on="k1", spec=asks), pod("kafka-1", spec=asks)]
    for one in brokers:
        one["metadata"]["labels"] = {"app": "kafka"}
    report = explain(dump(tmp_path, *nodes, *brokers))
    assert mentions(details(report), "kubernetes.io/hostname=k1", "default/kafka-0")
    assert mentions(details(report), "k2", "pool=kafka")
    first = report["remedies"][0]
    assert first["moves"][0]["how"] == "kubectl label node k2 pool=kafka"
    assert first["wakes"]
    assert fix(report, "pods gone", "default/kafka-0")["node"] == "k1"


def test_missing_volume_claim_applies_to_all_nodes_and_suggests_a_similar_name(tmp_path: Path) -> None:
    claim = {
        "apiVersion": "v1",
        "kind": "PersistentVolumeClaim",
        "metadata": {"name": "data", "namespace": "default"},
    }
    volume = {"name": "v", "persistentVolumeClaim": {"claimName": "dta"}}
    report = explain(dump(tmp_path, node("a"), node("b"), claim, pod("p", spec={"volumes": [volume]})))
    assert report["message"].startswith('0/2 nodes are available: persistentvolumeclaim "dta" not found.')
    assert [group["count"] for group in report["groups"]] == [2]
    missing, alternative = details(report)
    assert mentions([missing], "dta", "default", "data")
    assert alternative.endswith("0/2 nodes are available: pod has unbound immediate PersistentVolumeClaims.")
    volume_of = {"apiVersion": "v1", "kind": "PersistentVolume", "metadata": {"name": "pv"}, "spec": {}}
    bound = {**claim, "spec": {"volumeName": "pv"}}
    bound["metadata"] = {**claim["metadata"], "annotations": {"pv.kubernetes.io/bind-completed": "yes"}}
    report = explain(dump(tmp_path, node("a"), bound, volume_of, pod("p", spec={"volumes": [volume]})))
    assert kinds(report) == [["claim name"]]
    assert fix(report, "claim name", "data", "dta")["node"] == "a"


def test_two_changes_are_combined_when_one_is_not_enough(tmp_path: Path) -> None:
    tainted = node("a", {"taints": [TAINT], "unschedulable": True}, gpu="4")
    report = explain(dump(tmp_path, tainted, pod("p", gpu="2")))
    assert ["uncordon", "toleration"] in kinds(report)
    pairs = [frozenset(move["what"] for move in one["moves"]) for one in report["remedies"]]
    assert len(pairs) == len(set(pairs))


def test_three_changes_are_combined_when_two_are_not_enough(tmp_path: Path) -> None:
    team = {"key": "team", "value": "ml", "effect": "NoSchedule"}
    asks = pod("p", gpu="3", spec={"nodeSelector": {"pool": "batch"}})
    report = explain(dump(tmp_path, node("a", {"taints": [team]}, gpu="4"), pod("x", on="a", gpu="4"), asks))
    assert set(kinds(report)[0]) == {"toleration", "label", "pods gone"}
