"""The fixes that `kubedev why` suggests: minimal, combined with preemption where it helps, and explained."""

from pathlib import Path

import pytest

from kubedev.__main__ import main
from kubedev.tools.dump.dump import read_dump
from kubedev.tools.dump.scheduler_view import build_view
from kubedev.tools.dump.select_pods import select_by_name
from kubedev.tools.why.rejection_groups import group_rejected_nodes
from kubedev.tools.why.remedies.candidates import propose_changes
from kubedev.tools.why.remedies.search import Attempt, drop_unneeded_changes
from tests.support.why_world import GPU, Values, dump, explain, node, pod
from tests.unit.tools.why.reports import mentions


def offered(report: Values) -> list[tuple[str, list[str]]]:
    return [
        (" and ".join(move["kind"] for move in one["moves"]), [victim["pod"] for victim in one["evicts"]])
        for one in report["remedies"]
    ]


def run_why(path: str, capsys: pytest.CaptureFixture[str], *more: str) -> str:
    main(["why", path, *more])
    return capsys.readouterr().out


def test_non_preempting_pod_is_shown_its_possible_victims(
    tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    never = {"priority": 10, "preemptionPolicy": "Never"}
    path = dump(tmp_path, node("a"), pod("h", "a", {"priority": 5}, cpu="4"), pod("p", spec=never, cpu="2"))
    policy = "preemption policy"
    assert offered(explain(path))[0] == (policy, ["default/h"])
    assert mentions(run_why(path, capsys, "p"), "default/h", "5", "10", "a")
    equal = dump(tmp_path, node("a"), pod("h", "a", {"priority": 10}, cpu="4"), pod("p", spec=never, cpu="2"))
    assert policy not in dict(offered(explain(equal)))


def test_fix_that_enables_preemption_ranks_above_three_changes(
    tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    team = {"key": "team", "value": "ml", "effect": "NoSchedule"}
    asks = pod("p", spec={"priority": 10, "nodeSelector": {"pool": "batch"}}, gpu="3")
    nodes = [node("a", {"taints": [team]}, gpu="4"), node("b", capacity={GPU: "4"}, gpu="2")]
    users = [pod("low", "b", {"priority": -5}, gpu="2"), pod("x", "a", {"priority": 100}, gpu="4")]
    path = dump(tmp_path, *nodes, *users, asks)
    first = offered(explain(path))[0]
    assert first == (
        "label and smaller request",
        ["default/low"],
    )
    assert mentions(run_why(path, capsys, "p"), "default/low", "-5", "10", "b")
    assert all("default/x" not in victims for _, victims in offered(explain(path)))


def test_no_extra_evictions_are_suggested_if_preemption_already_helps(tmp_path: Path) -> None:
    low = pod("low", "a", cpu="4")
    report = explain(dump(tmp_path, node("a"), low, pod("p", spec={"priority": 5}, cpu="2")))
    assert report["preemption"]["helps"]
    assert all(victims == [] for _, victims in offered(report))


def test_unneeded_change_is_dropped(tmp_path: Path) -> None:
    cordoned = [node("a", {"unschedulable": True}), node("b", {"unschedulable": True})]
    read = read_dump([dump(tmp_path, *cordoned, pod("p"))])
    asked = select_by_name(read, "p").pod
    world = build_view(read, [asked])
    start = Attempt((), world, asked, allow_preemption=False)
    first, second = propose_changes(world, asked, group_rejected_nodes(start.decision, world))
    both = start.and_then(first).and_then(second)
    assert both.scheduled
    assert len(drop_unneeded_changes(start, both).changes) == 1
    assert drop_unneeded_changes(start, both).scheduled


def test_uncordon_ranks_above_adding_a_label(tmp_path: Path) -> None:
    asks = pod("p", spec={"nodeSelector": {"pool": "batch"}})
    cordoned = node("b", {"unschedulable": True})
    cordoned["metadata"]["labels"]["pool"] = "batch"
    report = explain(dump(tmp_path, node("a"), cordoned, asks))
    assert [what for what, _ in offered(report)][:2] == ["uncordon", "label"]


def test_conflicting_pod_is_named_for_each_node(tmp_path: Path) -> None:
    term = {"labelSelector": {"matchLabels": {"app": "kafka"}}, "topologyKey": "kubernetes.io/hostname"}
    anti_affinity = {"podAntiAffinity": {"requiredDuringSchedulingIgnoredDuringExecution": [term]}}
    brokers = [
        pod(f"kafka-{n}", on=f"k{n}" if n < 2 else "", spec={"affinity": anti_affinity}) for n in range(3)
    ]
    for one in brokers:
        one["metadata"]["labels"] = {"app": "kafka"}
    report = explain(dump(tmp_path, node("k0"), node("k1"), *brokers))
    for n in range(2):
        assert mentions(report["groups"][0]["details"], f"kubernetes.io/hostname=k{n}", f"default/kafka-{n}")


def test_skew_explanation_mentions_only_eligible_nodes(tmp_path: Path) -> None:
    taint = {"key": "down", "effect": "NoSchedule"}
    nodes = [node("a"), node("c", {"taints": [taint]}), node("other", {"taints": [taint]})]
    for one, zone in zip(nodes, "acc", strict=True):
        one["metadata"]["labels"] |= {"zone": zone, "disk": "hdd" if zone == "c" else "nvme"}
    nodes[1]["metadata"]["labels"]["disk"] = "nvme"
    spread = {"maxSkew": 1, "topologyKey": "zone", "whenUnsatisfiable": "DoNotSchedule"}
    spread |= {"labelSelector": {"matchLabels": {"app": "web"}}}
    web = [
        pod("w0", on="a"),
        pod("w1", spec={"topologySpreadConstraints": [spread], "nodeSelector": {"disk": "nvme"}}),
    ]
    for one in web:
        one["metadata"]["labels"] = {"app": "web"}
    report = [line for group in explain(dump(tmp_path, *nodes, *web))["groups"] for line in group["details"]]
    assert mentions(report, "zone=c", "down:NoSchedule", "c")
    assert not mentions(report, "zone=c", "other")


def test_host_port_conflict_names_the_port_and_its_holder(
    tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    pods = [pod("h", on="a"), pod("p")]
    for one in pods:
        one["spec"]["containers"] = [{"name": "c", "ports": [{"containerPort": 80, "hostPort": 8080}]}]
    path = dump(tmp_path, node("a"), *pods)
    report = explain(path)
    assert report["host_ports"] == ["8080/TCP"]
    assert mentions(report["groups"][0]["details"], "8080/TCP", "a", "default/h")
    out, explained = run_why(path, capsys, "p"), run_why(path, capsys, "p", "--explain")
    assert "8080/TCP" in out
    assert mentions(explained, "NodePorts", "PodDelete")
    assert "PodDelete" not in out


def test_score_is_shown_only_with_explain(tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    path = dump(tmp_path, node("a"), node("b"), pod("p"))
    assert "score" not in run_why(path, capsys, "p")
    assert mentions(run_why(path, capsys, "p", "--explain"), "score", str(explain(path)["score"]))


@pytest.mark.parametrize(("others", "where"), [([], "Pending"), ([node("m", gpu="4")], "m")])
def test_rejection_shows_the_arithmetic_and_where_a_replacement_would_go(
    others: list[Values], where: str, tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    status = {"phase": "Failed", "reason": "UnexpectedAdmissionError", "message": "Allocate failed"}
    user, gone = pod("q", on="n", gpu="2"), pod("gone", "n", status=status, gpu="2")
    path = dump(tmp_path, node("n", capacity={GPU: "4"}, gpu="3"), *others, user, gone)
    out = run_why(path, capsys, "gone")
    assert mentions(out, GPU, "2", "1", "3")
    assert mentions(out, "replacement", where)
    assert "OutOf" not in out


def test_missing_kinds_come_with_the_resources_to_dump(
    tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    volume = {"name": "v", "persistentVolumeClaim": {"claimName": "data"}}
    path = dump(tmp_path, node("a"), pod("p", spec={"volumes": [volume]}))
    out = run_why(path, capsys, "p")
    assert "pvc,pv,sc" in out
    assert "csinodes" in out


@pytest.mark.parametrize(("limit", "suggested"), [(2, True), (1, False)])
def test_a_new_node_has_the_attach_limit_of_the_node_that_it_copies(tmp_path, limit, suggested):
    def make(api, kind, name, **spec):
        return {"apiVersion": api, "kind": kind, "metadata": {"name": name}, "spec": spec}

    driver, disks = {"name": "disk.example.com", "allocatable": {"count": limit}}, ("data", "logs")
    objects = [node("worker"), pod("db", on="worker", cpu="4")]
    objects.append(make("storage.k8s.io/v1", "CSINode", "worker", drivers=[driver]))
    for disk in disks:
        claim = make("v1", "PersistentVolumeClaim", disk, volumeName=disk)
        claim["metadata"] |= {
            "namespace": "default",
            "annotations": {"pv.kubernetes.io/bind-completed": "yes"},
        }
        source = {"driver": driver["name"], "volumeHandle": disk}
        objects += [claim, make("v1", "PersistentVolume", disk, csi=source)]
    volumes = [{"name": disk, "persistentVolumeClaim": {"claimName": disk}} for disk in disks]
    report = explain(dump(tmp_path, *objects, pod("web", spec={"volumes": volumes})))
    assert any(remedy["moves"][0]["kind"] == "node more" for remedy in report["remedies"]) == suggested


def test_fix_that_adds_a_node_points_to_the_new_node(
    tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    path = dump(tmp_path, node("a"), pod("web", "a", cpu="4"), pod("trainer", cpu="2"))
    assert "-> the new node" in run_why(path, capsys, "trainer")


def test_cordoned_nodes_do_not_crowd_out_other_remedies(tmp_path):
    busy = [node("a", gpu="8"), pod("neighbor", "a", gpu="4"), pod("p", gpu="8")]
    cordoned = [node(f"idle-{number}", {"unschedulable": True}, gpu="8") for number in range(6)]
    kinds = dict(offered(explain(dump(tmp_path, *busy, *cordoned))))
    assert {"uncordon", "smaller request", "pods gone", "node more"} <= kinds.keys()


def test_a_cordoned_node_does_not_end_the_search_for_two_changes_to_the_pod(tmp_path):
    reserved = node("a", {"taints": [{"key": "team", "value": "ml", "effect": "NoSchedule"}]}, gpu="4")
    path = dump(tmp_path, reserved, node("b", {"unschedulable": True}, gpu="8"), pod("p", gpu="8"))
    assert {"uncordon", "toleration and smaller request"} <= dict(offered(explain(path))).keys()


@pytest.mark.parametrize("leaving_from", ["a", "b"])
def test_a_terminating_holder_is_named_before_one_that_would_have_to_be_stopped(tmp_path, leaving_from):
    holders = {name: pod(f"holder-{name}", name, gpu="1") for name in "ab"}
    holders[leaving_from]["metadata"]["deletionTimestamp"] = "2026-03-01T02:00:00Z"
    path = dump(tmp_path, node("a", gpu="1"), node("b", gpu="1"), *holders.values(), pod("p", gpu="1"))
    (remedy,) = (one for one in explain(path)["remedies"] if one["moves"][0]["kind"] == "pods gone")
    assert remedy["node"] == leaving_from
    assert "terminating" in remedy["moves"][0]["how"]
    assert "owner" not in remedy["moves"][0]["how"]
