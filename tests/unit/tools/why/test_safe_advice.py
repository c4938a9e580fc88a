"""Suggestions are valid as written, and following them does no harm."""

import json
import shlex

import pytest

from tests.support.why_world import GPU, dump, explain, node, pod
from tests.unit.tools.why.reports import fix, kinds, mentions


def how(report, kind):
    return fix(report, kind)["moves"][0]["how"]


def owned(manifest, kind):
    manifest["metadata"]["ownerReferences"] = [{"kind": kind, "name": "agent", "controller": True}]
    return manifest


def test_commands_keep_each_name_in_one_shell_word(tmp_path):
    taint = {"key": "team", "value": "it's; a b", "effect": "NoSchedule"}
    nodes = [node("a b", {"taints": [taint]}), node("--all", {"unschedulable": True})]
    report = explain(dump(tmp_path, *nodes, pod("web")))
    for kind, operands in (("taint gone", ["a b"]), ("uncordon", ["--", "--all"])):
        assert shlex.split(how(report, kind).partition("kubectl ")[2]) == ["describe", "node", *operands]


@pytest.mark.parametrize("value", ["", "true", "123", "it's"])
def test_the_printed_toleration_makes_the_pod_fit(value, tmp_path):
    tainted = node("a", {"taints": [{"key": "team", "value": value, "effect": "NoSchedule"}]})
    text = how(explain(dump(tmp_path, tainted, pod("web"))), "toleration")
    toleration = json.loads(text[text.index("{") :])
    assert explain(dump(tmp_path, tainted, pod("web", spec={"tolerations": [toleration]})))["scheduled"]


@pytest.mark.parametrize(
    ("label", "suggested"),
    [
        ("nvidia.com/gpu.product=H100", False),
        ("topology.kubernetes.io/zone=b", False),
        ("kubernetes.io/arch=arm64", False),
        ("cloud.google.com/gke-nodepool=batch", False),
        ("disktype=fast", False),
        ("rack=7", False),
        ("pool=a100", False),
        ("pool=gpu", False),
        ("pool=not valid", False),
        ("env=staging", False),
        ("team=research", True),
        ("node-pool=batch", True),
    ],
)
def test_only_new_grouping_labels_are_suggested(label, suggested, tmp_path):
    key, value = label.split("=")
    worker = node("a")
    worker["metadata"]["labels"]["env"] = "production"
    report = explain(dump(tmp_path, worker, pod("web", spec={"nodeSelector": {key: value}})))
    assert (["label"] in kinds(report)) == suggested
    assert ["selector"] in kinds(report)


def requirement(key, operator, *values):
    return {"key": key, "operator": operator, "values": list(values)}


@pytest.mark.parametrize(
    ("field", "requirements", "labels"),
    [
        ("matchExpressions", [requirement("cores", "Gt", "4")], ["team=research"]),
        ("matchExpressions", [requirement("cores", "Lt", "16")], ["team=research"]),
        ("matchFields", [requirement("metadata.name", "In", "a")], ["team=research"]),
        ("matchExpressions", [requirement("team", "In", "sales", "research")], ["team=research"]),
        (
            "matchExpressions",
            [requirement("pool", "In", "web", "batch"), requirement("pool", "NotIn", "web")],
            ["pool=batch", "team=research"],
        ),
        ("matchExpressions", [requirement("cores", "Gt", "8")], []),
        ("matchFields", [requirement("metadata.name", "NotIn", "a")], []),
        ("matchExpressions", [requirement("team", "NotIn", "research")], []),
        ("matchExpressions", [], []),
    ],
)
def test_labels_are_suggested_only_if_they_satisfy_the_node_affinity_too(
    field, requirements, labels, tmp_path
):
    worker = node("a")
    worker["metadata"]["labels"]["cores"] = "8"
    required = {"nodeSelectorTerms": [{field: requirements}]}
    affinity = {"nodeAffinity": {"requiredDuringSchedulingIgnoredDuringExecution": required}}
    web = pod("web", spec={"nodeSelector": {"team": "research"}, "affinity": affinity})
    report = explain(dump(tmp_path, worker, web))
    if labels:
        assert sorted(shlex.split(how(report, "label"))[4:]) == labels
    else:
        assert ["label"] not in kinds(report)


@pytest.mark.parametrize("owner", ["DaemonSet", "Node"])
def test_an_ordinary_pod_is_removed_instead_of_one_tied_to_the_node(owner, tmp_path):
    agent = owned(pod("agent", "a", {"priority": -1}, cpu="2"), owner)
    batch = pod("batch", "a", {"priority": 5}, cpu="2")
    report = explain(dump(tmp_path, node("a"), agent, batch, pod("web", spec={"priority": -1}, cpu="2")))
    assert fix(report, "pods gone", "default/batch")["node"] == "a"
    assert "default/agent" not in json.dumps(report["remedies"])


def test_no_suggestion_gets_a_daemonset_pod_removed_or_preempted(tmp_path):
    tainted = node("a", {"taints": [{"key": "team", "effect": "NoSchedule"}]})
    agent = owned(pod("agent", "a", cpu="3"), "DaemonSet")
    report = explain(dump(tmp_path, tainted, agent, pod("web", spec={"priority": 10}, cpu="2")))
    assert report["remedies"]
    assert "default/agent" not in json.dumps(report["remedies"])


@pytest.mark.parametrize("extra", [{}, {"minDomains": 3}])
def test_schedule_anyway_comes_with_removing_min_domains(extra, tmp_path):
    spread = {"maxSkew": 1, "topologyKey": "zone", "whenUnsatisfiable": "DoNotSchedule", **extra}
    report = explain(dump(tmp_path, node("a"), pod("web", spec={"topologySpreadConstraints": [spread]})))
    assert ("minDomains" in how(report, "spread preferred")) == bool(extra)


def test_a_smaller_request_leaves_room_for_overhead_and_lowers_device_limits(tmp_path):
    web = pod("web", spec={"overhead": {"cpu": "250m"}}, cpu="4", gpu="2")
    text = how(explain(dump(tmp_path, node("a", gpu="1"), web)), "smaller request")
    assert mentions(text.split(";"), "cpu: 3750m", "c")
    assert mentions(text.split(";"), f"{GPU}: 1", "limits")


@pytest.mark.parametrize(
    ("name", "is_typo"),
    [("nvidia.com/gpumem", False), ("amd.com/gpu", False), ("nvidia/gpu", True), ("nvidai.com/gpu", True)],
)
def test_a_resource_is_renamed_only_to_fix_a_typo(name, is_typo, tmp_path):
    report = explain(dump(tmp_path, node("a", gpu="8"), pod("web", **{name: "1"})))
    assert any("resource name" in moves for moves in kinds(report)) == is_typo


def test_a_resource_is_not_renamed_to_one_the_pod_already_requests(tmp_path):
    report = explain(dump(tmp_path, node("a", gpu="8"), pod("web", gpu="1", **{f"{GPU}s": "1"})))
    assert kinds(report) == [["request removed"]]


@pytest.mark.parametrize("anti_affinity", [True, False])
def test_a_fix_promises_a_quick_retry_only_if_its_evictions_requeue_the_pod(anti_affinity, tmp_path):
    """In Kubernetes 1.32, deleting a pod whose own anti-affinity was in the way doesn't requeue the blocked pod."""
    term = {"labelSelector": {"matchLabels": {"app": "web"}}, "topologyKey": "kubernetes.io/hostname"}
    affinity = {"podAntiAffinity": {"requiredDuringSchedulingIgnoredDuringExecution": [term]}}
    victim = pod("batch", "a", {"affinity": affinity}) if anti_affinity else pod("batch", "a", cpu="4")
    web = pod("web", spec={"priority": 10, "nodeSelector": {"pool": "fast"}})
    remedy = fix(explain(dump(tmp_path, node("a"), victim, web)), "label")
    assert remedy["evicts"] == [{"pod": "default/batch", "priority": 0}]
    assert remedy["wakes"] is not anti_affinity
