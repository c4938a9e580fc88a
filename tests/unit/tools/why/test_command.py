"""The `kubedev why` command: arguments, exit status, JSON and text output, and kubelet rejections."""

import json
import re
from pathlib import Path

import pytest

from kubedev.__main__ import main
from kubedev.tools.dump import sources
from kubedev.tools.dump.dump import REJECTION_REASONS as REFUSED
from kubedev.tools.dump.dump import read_dump
from kubedev.tools.why import command
from kubedev.tools.why.kubelet_rejections import REASONS
from kubedev.tools.why.report import VERSION
from tests.conftest import ROOT
from tests.support.why_world import GPU, Values, dump, explain, node, pod
from tests.unit.tools.why.reports import mentions

JSON_DOCS = ROOT / "labs" / "docs" / "why-json.md"


def rejected_pod(reason: str, message: str, **requests: str) -> Values:
    return pod("gone", "n", status={"phase": "Failed", "reason": reason, "message": message}, **requests)


def test_the_exit_status_says_whether_the_pod_would_be_scheduled(tmp_path: Path) -> None:
    fits = dump(tmp_path, node("n"), pod("p"), name="fits.json")
    full = dump(
        tmp_path, node("n"), pod("q", on="n", cpu="4"), pod("p"), pod("r", on="n", cpu="0"), name="full.json"
    )
    assert main(["why", fits, "p"]) == 0
    assert main(["why", fits]) == 0
    assert main(["why", full, "default/p"]) == 1
    assert main(["why", full]) == 1
    assert main(["why", full, "q"]) == 0
    assert main(["why", str(tmp_path / "none.json")]) == 2
    assert main(["why", full, "nobody"]) == 2


@pytest.mark.parametrize(
    ("arguments", "expected"),
    [
        (["DUMP", "trainr"], "trainr"),
        (["DUMP", "default/trainr"], "default/trainer?"),
        (["DUMP", "trainer-2"], "default/trainer?"),
        (["DUMP", "nobody"], "3 pods"),
        (["EMPTY"], "empty.json: expected pods and nodes"),
        (["DUMP", "one", "two"], "not found: one"),
        (["none.json", "p"], "not found: none.json"),
        (["DUMP", "twice"], "a/twice, b/twice"),
        (["DUMP", "-f", "none.yaml"], "none.yaml: No such file or directory"),
    ],
)
def test_bad_arguments_give_a_one_line_error(
    arguments: list[str], expected: str, tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    twice = [pod("twice"), pod("twice")]
    twice[0]["metadata"]["namespace"], twice[1]["metadata"]["namespace"] = "a", "b"
    path = dump(tmp_path, node("n"), pod("trainer"), *twice)
    (tmp_path / "empty.json").write_text("{}", "utf-8")
    given = {"DUMP": path, "EMPTY": str(tmp_path / "empty.json")}
    assert main(["why", *(given.get(one, one) for one in arguments)]) == 2
    error = capsys.readouterr().err
    assert expected in error
    assert len(error.splitlines()) == 1


def test_pod_from_a_manifest_gets_defaults_and_its_priority(
    tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    urgent = {
        "apiVersion": "scheduling.k8s.io/v1",
        "kind": "PriorityClass",
        "metadata": {"name": "urgent"},
        "value": 50,
    }
    path = dump(tmp_path, node("n", gpu="1"), pod("q", on="n", gpu="1"), urgent)
    manifest = tmp_path / "pod.yaml"
    manifest.write_text(
        "apiVersion: v1\nkind: Pod\nmetadata: {name: new}\nspec:\n  priorityClassName: urgent\n"
        "  containers: [{name: c, image: i, resources: {limits: {nvidia.com/gpu: 1}}}]\n",
        "utf-8",
    )
    assert main(["why", path, "-f", str(manifest), "--json"]) == 1
    report = json.loads(capsys.readouterr().out)["pods"][0]
    assert report["pod"] == "default/new"
    assert report["message"] == f"0/1 nodes are available: 1 Insufficient {GPU}."
    assert report["preemption"]["victims"] == [{"pod": "default/q", "priority": 0}]
    assert report["preemption"]["priority"] == 50


def test_pods_with_the_same_reason_are_grouped(tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    job = [pod(f"job-{n}", gpu="1") for n in range(20)]
    for one in job:
        one["metadata"]["labels"] = {}
    assert (
        main(
            [
                "why",
                dump(tmp_path, node("n"), pod("small", cpu="0"), *job, rejected_pod("OutOfcpu", "too late")),
            ]
        )
        == 1
    )
    out = capsys.readouterr().out
    assert mentions(out, "20", "Unschedulable")
    assert "default/job-0, default/job-1, default/job-2, default/job-3 and 16 more" in out
    assert mentions(out, "1", "OutOfcpu")
    assert "default/small" in out


def test_explain_lists_every_node(tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    nodes = [node(f"n{number:02d}", spec={"unschedulable": True}) for number in range(20)]
    assert main(["why", "--explain", dump(tmp_path, *nodes, pod("p")), "p"]) == 1
    out = capsys.readouterr().out
    assert all(f"  n{number:02d}: node(s) were unschedulable" in out for number in range(20))
    assert "kubectl describe node n00" in out
    assert "\x1b" not in out


def test_the_json_has_a_version_and_every_name_in_it_is_documented(
    tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    objects = [node("n", gpu="1"), node("m", spec={"unschedulable": True}), pod("q", on="n", gpu="1")]
    main(
        ["why", "--json", "--explain", dump(tmp_path, *objects, pod("p", gpu="1", spec={"priority": 5})), "p"]
    )
    found = [json.loads(capsys.readouterr().out)]
    main(["why", "--json", dump(tmp_path, *objects, rejected_pod("OutOfcpu", "x")), "gone"])
    found.append(json.loads(capsys.readouterr().out))
    main(
        ["why", "--json", dump(tmp_path, *objects, pod("g", spec={"schedulingGates": [{"name": "x"}]})), "g"]
    )
    found.append(json.loads(capsys.readouterr().out))
    main(["why", "--json", dump(tmp_path, *objects, pod("s")), "s"])
    found.append(json.loads(capsys.readouterr().out))
    assert {one["version"] for one in found} == {VERSION}
    form = JSON_DOCS.read_text("utf-8")
    assert VERSION in form
    names = set(re.findall(r'"([A-Za-z_]+)":', json.dumps([without_dynamic_keys(one) for one in found])))
    assert {name for name in names if f"`{name}`" not in form} == set()


def without_dynamic_keys(found: Values) -> Values:
    """Clear the objects whose keys are resource names, plugin names or messages."""
    for one in found["pods"]:
        one["requests"] = {}
        one.get("queue", {}).get("events", {}).clear()
        (one.get("preemption") or {}).get("in_vain", {}).clear()
    return found


REJECTIONS = {
    "UnexpectedAdmissionError": "Allocate failed due to requested number of devices unavailable for nvidia.com/gpu. "
    "Requested: 1, Available: 0, which is unexpected",
    "TopologyAffinityError": "Resources cannot be allocated with Topology locality",
    "SMTAlignmentError": "SMT Alignment Error: requested 3 cpus not multiple cpus per core = 2",
    "OutOfcpu": "Node didn't have enough resource: cpu, requested: 1000, used: 4000, capacity: 4000",
    "NodeAffinity": "Predicate NodeAffinity failed: node(s) didn't match Pod's node affinity/selector",
    "Preempting": "Preempted in order to admit critical pod",
    "Evicted": "The node was low on resource: memory.",
}


@pytest.mark.parametrize("reason", REJECTIONS)
def test_kubelet_rejection_is_explained_with_the_nodes_numbers(
    reason: str, tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    path = dump(
        tmp_path,
        node("n", capacity={GPU: "8"}, gpu="7"),
        pod("q", on="n", gpu="7"),
        rejected_pod(reason, REJECTIONS[reason], gpu="1"),
    )
    report = explain(path)
    refusal = report["refusal"]
    assert (report["state"], report["scheduled"], report["node"]) == ("refused", False, "n")
    assert refusal["message"] == REJECTIONS[reason]
    assert refusal["means"] == (REASONS.get(reason) or REASONS["OutOf"]).meaning
    gpus = next(one for one in refusal["figures"] if one["resource"] == GPU)
    assert (gpus["asked"], gpus["capacity"], gpus["allocatable"], gpus["requested"], gpus["unhealthy"]) == (
        1,
        8,
        7,
        7,
        1,
    )
    assert {"pod": "default/q", "resource": GPU, "amount": 7} in refusal["holders"]
    assert refusal["now"].startswith(f"OutOf{GPU}: Node didn't have enough resource")
    assert main(["why", path, "gone"]) == 1
    out = capsys.readouterr().out
    assert REJECTIONS[reason] in out
    assert mentions(out, GPU, "1", "0", "7")
    assert mentions(out, "Unhealthy", "1", "8")


def test_exactly_the_known_rejection_reasons_have_explanations() -> None:
    assert set(REASONS) == REFUSED | {"OutOf"}


def test_pod_that_failed_on_its_own_is_not_a_rejection(tmp_path: Path) -> None:
    failed = pod("late", "n", status={"phase": "Failed", "reason": "DeadlineExceeded"})
    report = explain(dump(tmp_path, node("n"), failed), "late")
    assert report["state"] == "failed"
    assert main(["why", dump(tmp_path, node("n"), failed)]) == 0


def test_terminating_pod_is_not_scheduled(tmp_path: Path) -> None:
    leaving = pod("p")
    leaving["metadata"]["deletionTimestamp"] = "2026-01-01T00:00:00Z"
    report = explain(dump(tmp_path, node("n"), leaving))
    assert (report["scheduled"], report["message"]) == (False, "skip schedule deleting pod: default/p")


def test_color_is_used_on_a_terminal_unless_no_color_is_set(
    tmp_path: Path, capsys: pytest.CaptureFixture[str], monkeypatch: pytest.MonkeyPatch
) -> None:
    path = dump(tmp_path, node("n"), pod("p", cpu="9"))
    monkeypatch.setenv("TERM", "xterm")
    monkeypatch.delenv("NO_COLOR", raising=False)
    monkeypatch.setattr(command, "is_terminal", lambda descriptor: descriptor == 1)
    main(["why", path, "p"])
    assert "\x1b[31m" in capsys.readouterr().out
    monkeypatch.setenv("NO_COLOR", "1")
    main(["why", path, "p"])
    assert "\x1b" not in capsys.readouterr().out


def test_control_characters_are_escaped_in_colored_output(tmp_path, capsys, monkeypatch):
    monkeypatch.setenv("TERM", "xterm")
    monkeypatch.delenv("NO_COLOR", raising=False)
    monkeypatch.setattr(command, "is_terminal", lambda descriptor: descriptor == 1)
    main(["why", dump(tmp_path, node("n"), rejected_pod("Evicted", "low\x1b[2J")), "gone"])
    assert "low\\x1b[2J" in capsys.readouterr().out


def test_devices_allocated_to_other_claims_are_unavailable(tmp_path: Path) -> None:
    version = "resource.k8s.io/v1beta1"
    device = {"name": "gpu-0", "basic": {}}
    slice_ = {
        "apiVersion": version, "kind": "ResourceSlice", "metadata": {"name": "s"},
        "spec": {"driver": "gpu.example.com", "nodeName": "n", "devices": [device],
                 "pool": {"name": "n", "generation": 1, "resourceSliceCount": 1}},
    }  # fmt: skip
    class_ = {"apiVersion": version, "kind": "DeviceClass", "metadata": {"name": "gpu"}, "spec": {}}

    def claim(name: str, allocated: bool) -> Values:
        request = {"name": "r", "deviceClassName": "gpu", "allocationMode": "ExactCount", "count": 1}
        result = {"request": "r", "driver": "gpu.example.com", "pool": "n", "device": "gpu-0"}
        given = {"allocation": {"devices": {"results": [result]}}} if allocated else {}
        return {
            "apiVersion": version, "kind": "ResourceClaim",
            "metadata": {"name": name, "namespace": "default", "uid": name},
            "spec": {"devices": {"requests": [request]}}, "status": given,
        }  # fmt: skip

    asks = pod("p", spec={"resourceClaims": [{"name": "g", "resourceClaimName": "mine"}]})
    free = explain(dump(tmp_path, node("n"), slice_, class_, claim("mine", False), asks))
    assert (free["scheduled"], free["node"]) == (True, "n")
    taken = explain(
        dump(tmp_path, node("n"), slice_, class_, claim("mine", False), claim("other", True), asks)
    )
    assert taken["message"].startswith("0/1 nodes are available: 1 cannot allocate all claims.")
    missing = explain(dump(tmp_path, node("n"), slice_, class_, asks))
    assert (missing["state"], missing["scheduled"]) == ("gated", False)
    assert missing["message"] == 'could not find ResourceClaim "default/mine"'
    newer = {**class_, "apiVersion": "resource.k8s.io/v1"}
    assert explain(dump(tmp_path, node("n"), slice_, newer, claim("mine", False), asks))["scheduled"]


def test_labs_that_rejections_refer_to_exist() -> None:
    labs = {path.stem for path in (ROOT / "labs").glob("*.ipynb")}
    assert all(any(lab.startswith(reason.lab) for lab in labs) for reason in REASONS.values() if reason.lab)


def test_device_holders_come_from_the_pod_resources_file(
    tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    holder = pod("q", on="n", gpu="1")
    listed = {"podResources": [
        {"name": "q", "namespace": "default", "containers": [
            {"name": "c", "devices": [
                {"resourceName": GPU, "deviceIds": ["GPU-1"], "topology": {"nodes": [{"ID": "1"}]}}
            ]}
        ]},
        {"name": "lost", "namespace": "default", "containers": [
            {"name": "c", "devices": [{"resourceName": GPU, "deviceIds": ["GPU-0"]}]}
        ]},
    ]}  # fmt: skip
    (tmp_path / "list.json").write_text(json.dumps(listed), "utf-8")
    objects = [node("n", gpu="2"), holder, rejected_pod("TopologyAffinityError", "x", gpu="1")]
    read = read_dump([dump(tmp_path, *objects), str(tmp_path / "list.json")])
    assert [(one.pod, one.devices, one.numa_nodes) for one in read.node_files[0].assignments] == [
        ("default/q", ("GPU-1",), (1,)),
        ("default/lost", ("GPU-0",), ()),
    ]
    main(["why", dump(tmp_path, *objects), str(tmp_path / "list.json"), "gone"])
    out = capsys.readouterr().out
    assert mentions(out, GPU, "GPU-1", "NUMA", "1", "default/q", "c", "n")
    assert mentions(out, GPU, "GPU-0", "default/lost", "dump")


def test_corrupt_checkpoint_and_kubelet_settings_are_reported(
    tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    (tmp_path / "checkpoint").write_text(
        '{"Data":{"PodDeviceEntries":null,"RegisteredDevices":{"nvidia.com/gpu":["a"]}},"Checksum":1}',
        "utf-8",
    )
    (tmp_path / "kubelet.yaml").write_text(
        "apiVersion: kubelet.config.k8s.io/v1beta1\nkind: KubeletConfiguration\n"
        "topologyManagerPolicy: single-numa-node\n",
        "utf-8",
    )
    path = dump(tmp_path, node("n", gpu="1"), rejected_pod("TopologyAffinityError", "x", gpu="1"))
    assert main(["why", path, str(tmp_path / "checkpoint"), str(tmp_path / "kubelet.yaml"), "gone"]) == 1
    out = capsys.readouterr().out
    assert "topologyManagerPolicy: single-numa-node" in out
    assert "checkpoint is corrupted" in out


def test_progress_is_shown_on_a_terminal_after_a_second(
    capsys: pytest.CaptureFixture[str], monkeypatch: pytest.MonkeyPatch
) -> None:
    now = [0.0]
    monkeypatch.setattr(sources.time, "monotonic", lambda: now[0])
    shown, hidden = sources.Progress(True), sources.Progress(False)
    shown.show("reading")
    assert capsys.readouterr().err == ""
    now[0] = 1.5
    for progress in (shown, hidden):
        progress.show("reading")
    assert capsys.readouterr().err.count("reading") == 1
    shown.clear()
    assert capsys.readouterr().err == "\r\x1b[K"
