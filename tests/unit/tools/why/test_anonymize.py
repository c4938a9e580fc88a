"""`kubedev anonymize` hides a cluster's identity, and `kubedev why` gives the same answer apart from names."""

import json
import re
from pathlib import Path
from typing import Any

import pytest

from kubedev.__main__ import main
from kubedev.tools.anonymize import anonymized
from tests.conftest import ROOT
from tests.support.why_world import GPU, Values, dump, explain, node, pod
from tests.unit.tools.why.test_vectors import KINDS, failing

SECRETS = ("acme", "10.1.2.3", "s3cret", "registry.acme.com", "payroll", "frankfurt-rack")


def acme_objects() -> list[Values]:
    first = node(
        "acme-gpu-1",
        {"taints": [{"key": "acme.com/team", "value": "payroll", "effect": "NoSchedule"}]},
        gpu="8",
    )
    first["metadata"]["labels"] |= {"acme.com/rack": "frankfurt-rack-7", "topology.kubernetes.io/zone": "b"}
    first["metadata"]["annotations"] = {"acme.com/owner": "s3cret"}
    first["spec"]["providerID"] = "aws:///acme/i-1"
    first["status"] |= {
        "addresses": [{"type": "InternalIP", "address": "10.1.2.3"}],
        "images": [{"names": ["registry.acme.com/x"]}],
    }
    second = node("acme-gpu-2", gpu="8")
    user = pod("payroll-0", on="acme-gpu-2", gpu="7")
    user["metadata"]["namespace"] = "acme-prod"
    user["metadata"]["labels"] = {"app.kubernetes.io/name": "payroll", "shard": "7"}
    user["status"]["podIP"] = "10.1.2.3"
    container = {
        "name": "payroll",
        "image": "registry.acme.com/payroll",
        "env": [{"name": "KEY", "value": "s3cret"}],
    }
    asking = pod("payroll-train", spec={"nodeSelector": {"acme.com/rack": "frankfurt-rack-7"}}, gpu="2")
    asking["spec"]["containers"][0] |= container
    asking["status"]["conditions"] = [
        {"type": "PodScheduled", "status": "False", "reason": "Unschedulable",
         "message": "0/2 nodes are available: 1 node(s) had untolerated taint {acme.com/team: payroll}, seen on "
         "acme-gpu-1 at 10.1.2.3."}
    ]  # fmt: skip
    return [first, second, user, asking]


def test_identifying_strings_are_removed(tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    assert main(["anonymize", dump(tmp_path, *acme_objects())]) == 0
    out = capsys.readouterr().out
    assert [secret for secret in SECRETS if secret in out] == []
    kept = json.loads(out)["items"]
    assert kept[0]["status"]["allocatable"][GPU] == "8"
    assert kept[0]["metadata"]["labels"]["topology.kubernetes.io/zone"] != "b"
    assert kept[0]["metadata"]["labels"]["kubernetes.io/hostname"] == kept[0]["metadata"]["name"]
    assert kept[2]["spec"]["nodeName"] == kept[1]["metadata"]["name"]
    assert kept[2]["metadata"]["labels"]["app.kubernetes.io/name"] != "payroll"
    assert "env" not in out


def explain_both(objects: list[Values], tmp_path: Path, name: str) -> list[Any]:
    """Return the `why` report for the original dump, with names translated, and for the anonymized dump."""
    found, hides = anonymized(objects)
    namespace, _, last = name.partition("/")
    theirs = explain(
        dump(tmp_path, *found["items"], name="a.json"), f"{hides.name(namespace)}/{hides.name(last)}"
    )
    ours = explain(dump(tmp_path, *objects, name="o.json"), name)
    words = re.compile(r"[A-Za-z0-9_.-]+(?:/[A-Za-z0-9_.-]+)*")

    def word(match: re.Match[str]) -> str:
        text = match[0].rstrip(".,")
        parts = text.split("/")
        plain = hides.name(text) if hides.name(text) != text else "/".join(map(hides.name, parts))
        return plain + match[0][len(text) :]

    translated = json.loads(words.sub(word, json.dumps(ours)))
    return [translated, theirs]


def test_why_gives_the_same_answer_apart_from_names(tmp_path: Path) -> None:
    ours, theirs = explain_both(acme_objects(), tmp_path, "default/payroll-train")
    assert ours["message"] == theirs["message"]
    assert facts(ours) == facts(theirs)
    assert theirs["remedies"]


@pytest.mark.parametrize("family", ["schedule_one", "preemption"])
def test_unschedulable_vectors_keep_their_counts_and_causes(family: str, tmp_path: Path) -> None:
    different = []
    for case in failing(family)[::3]:
        given = case["in"]
        objects = [
            {"apiVersion": version, "kind": kind, **one}
            for key, (version, kind) in KINDS.items()
            for one in given.get(key) or ()
        ]
        asked = {"apiVersion": "v1", "kind": "Pod", **given["pod"]}
        found, hides = anonymized([*objects, asked])
        namespace, name = asked["metadata"].get("namespace", "default"), asked["metadata"]["name"]
        theirs = explain(
            dump(tmp_path, *found["items"], name="a.json"), f"{hides.name(namespace)}/{hides.name(name)}"
        )
        ours = explain(dump(tmp_path, *objects, asked, name="o.json"), f"{namespace}/{name}")
        if facts(ours) != facts(theirs):
            different.append((case["name"], facts(ours), facts(theirs)))
    assert not different, different[:2]


def facts(report: Values) -> Any:
    """Return the parts of a report that don't contain names."""
    preemption = report.get("preemption") or {}
    return (
        re.sub(r"\{.*?\}", "{}", report["message"]),
        sorted(
            (group["plugin"], group["count"], [one["text"] for one in group["sums"]])
            for group in report.get("groups", ())
        ),
        [[move["kind"] for move in one["moves"]] for one in report.get("remedies", ())],
        (preemption.get("helps"), len(preemption.get("victims", ()))),
        report["scheduled"],
    )


def test_bad_input_gives_a_one_line_error(tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    (tmp_path / "x").write_text("{", "utf-8")
    assert main(["anonymize", str(tmp_path / "x")]) == 2
    assert main(["anonymize", str(ROOT / "pyproject.toml")]) == 2
    assert len(capsys.readouterr().err.splitlines()) == 2


def test_dropped_kinds_and_files_are_reported(tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    path = dump(
        tmp_path, *acme_objects(), {"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "c"}}
    )
    (tmp_path / "devices.json").write_text('{"pod_resources": []}', "utf-8")
    assert main(["anonymize", path, str(tmp_path / "devices.json")]) == 0
    errors = capsys.readouterr().err.splitlines()
    assert any("dump.json" in line and "ConfigMap (1)" in line for line in errors)
    assert any("devices.json" in line for line in errors)
    assert main(["anonymize", dump(tmp_path, *acme_objects())]) == 0
    assert capsys.readouterr().err == ""


@pytest.mark.parametrize(
    ("expression", "scheduled"),
    [
        ("ip('10.1.2.3').family() == 4", True),
        ("device.driver.matches(r'\\p{Greek}acme')", True),
        ("[?optional.of('acme')].size() == 1", True),
        ("device.driver == 'gpu.acme.com' && string(1e30) != ''", False),
        ("device.driver.acme(", False),
    ],
)
def test_a_selector_that_cannot_be_evaluated_is_hidden_and_noted(expression, scheduled, tmp_path):
    def resource(kind, spec, **metadata):
        metadata = {"name": "acme", **metadata}
        return {"apiVersion": "resource.k8s.io/v1", "kind": kind, "metadata": metadata, "spec": spec}

    worker = node("a")
    worker["status"]["nodeInfo"]["kubeletVersion"] = "v1.34.3"
    pool = {"name": "a", "generation": 1, "resourceSliceCount": 1}
    devices = {"driver": "gpu.acme.com", "nodeName": "a", "pool": pool, "devices": [{"name": "d0"}]}
    request = {"name": "gpu", "exactly": {"deviceClassName": "acme"}}
    objects = [
        worker,
        resource("ResourceSlice", devices),
        resource("DeviceClass", {"selectors": [{"cel": {"expression": expression}}]}),
        resource("ResourceClaim", {"devices": {"requests": [request]}}, namespace="default"),
        pod("web", spec={"resourceClaims": [{"name": "gpu", "resourceClaimName": "acme"}]}),
    ]
    assert explain(dump(tmp_path, *objects))["scheduled"] == scheduled
    result, _ = anonymized(objects)
    assert [secret for secret in SECRETS if secret in json.dumps(result)] == []
    assert result["items"][-1]["kind"] == "AnonymizerNotes"
    copy = dump(tmp_path, *result["items"])
    assert explain(copy)["scheduled"] == scheduled
    assert main(["why", copy, "--strict"]) == 2
