"""Dumps and manifests give the same answer however they were saved or pasted, and bad input gets one line."""

import gzip
import io
import json
import sys

import pytest
import yaml

from kubedev.__main__ import main
from kubedev.api.manifests import load
from kubedev.api.parsing import encodings, limits, pasted_text
from kubedev.tools.dump import documents
from kubedev.tools.dump.dump import read_dump
from kubedev.tools.dump.select_pods import pods_in_manifests
from kubedev.tools.dump.sources import DumpError, Source
from tests.support.why_world import dump, node, pod

NODES, PODS = [node("gpu-1", gpu="2")], [pod("trainer", cpu="30")]


def listed(items):
    return {"apiVersion": "v1", "items": items, "kind": "List", "metadata": {"resourceVersion": ""}}


def as_json(items):
    return json.dumps(listed(items), indent=4) + "\n"


def as_yaml(items):
    return yaml.safe_dump(listed(items))


def read(text):
    return read_dump([Source("input", text.encode())])


def run(capsys, *arguments):
    code = main([*map(str, arguments)])
    return code, *capsys.readouterr()


@pytest.fixture(params=["msgspec", "json"])
def either_reader(request, monkeypatch):
    if request.param == "json":
        monkeypatch.setattr(documents, "fast_json", None)


SAVED = {
    "crlf": lambda text: text.replace("\n", "\r\n").encode(),
    "cr": lambda text: text.replace("\n", "\r").encode(),
    "utf-8 with a mark": lambda text: text.encode("utf-8-sig"),
    "powershell": lambda text: text.replace("\n", "\r\n").encode("utf-16"),
    "utf-16 without a mark": lambda text: text.encode("utf-16-be"),
    "utf-32": lambda text: text.encode("utf-32"),
    "utf-32 without a mark": lambda text: text.encode("utf-32-le"),
    "big-endian utf-32 without a mark": lambda text: text.encode("utf-32-be"),
    "gzipped utf-16": lambda text: gzip.compress(text.encode("utf-16")),
}


@pytest.mark.parametrize("write", [as_json, as_yaml])
@pytest.mark.parametrize("saved", SAVED)
def test_encodings_and_line_endings_give_the_same_answer(saved, write, tmp_path, capsys):
    def answer(encode):
        (tmp_path / "dump").write_bytes(encode(write(NODES)))
        (tmp_path / "manifest").write_bytes(encode(write(PODS)))
        return run(capsys, "place", tmp_path / "dump", "-f", tmp_path / "manifest", "--json")

    clean = answer(str.encode)
    assert "Insufficient cpu" in json.loads(clean[1])["left"]["default/trainer"]
    assert answer(SAVED[saved]) == clean


PASTED = {
    "appended yaml lists": as_yaml(NODES) + as_yaml(PODS),
    "appended yaml objects": yaml.safe_dump(NODES[0]) + yaml.safe_dump(PODS[0]),
    "appended json": as_json(NODES) + as_json(PODS),
    "json and then yaml": as_json(NODES) + as_yaml(PODS),
    "yaml and then json": as_yaml(NODES) + as_json(PODS),
    "a mark on each part": f"\ufeff{as_json(NODES)}\ufeff{as_json(PODS)}",
    "jq items": json.dumps(NODES + PODS, indent=2),
    "markdown": f"My nodes:\n```yaml\n{as_yaml(NODES)}```\nAnd pods:\n```\n{as_json(PODS)}```\nAny ideas?",
    "prompts": f"$ kubectl get no \\\n  -o yaml\n{as_yaml(NODES)}me@box:~$ k get po -o json\n{as_json(PODS)}me@box:~$ ",
    "powershell prompt": f"PS C:\\Users\\me> kubectl get no,po -o json\n{as_json(NODES + PODS)}",
    "warnings": f"Warning: v1 is old\n{as_json(NODES)}W0102 03:04:05.678 1 x.go:1] slow\n{as_json(PODS)}",
    "indented": "".join(f"    {line}\n" for line in as_yaml(NODES + PODS).splitlines()),
    "non-breaking spaces": as_yaml(NODES + PODS).replace("\n  ", "\n\xa0\xa0"),
    "colors": as_json(NODES + PODS).replace('"kind"', '\x1b[34;1m"kind"\x1b[0m'),
    "cluster-info dump": (
        f"{as_json(NODES)}==== START logs for container c of pod a/b ====\n"
        f"error: oops\n{as_json([node('only-in-a-log')])}no newline==== END logs for container c of pod a/b ====\n"
        f"{as_json(PODS)}"
    ),
}


@pytest.mark.usefixtures("either_reader")
@pytest.mark.parametrize("how", PASTED)
def test_pasted_and_appended_text_is_read_as_a_dump_and_as_a_manifest(how):
    found = read(PASTED[how])
    assert ([one.name for one in found.nodes], list(found.pods)) == (["gpu-1"], ["default/trainer"])
    assert found.uncertain == []
    assert [one.name for one in load(PASTED[how]).objects] == ["gpu-1", "trainer"]


def test_keys_that_sort_before_api_version_go_with_the_next_appended_object():
    header = {"apiVersion": "storage.k8s.io/v1", "kind": "StorageClass", "provisioner": "example.com/disk"}
    zones = [{"matchLabelExpressions": [{"key": "zone", "values": ["a"]}]}]
    classes = [
        {**header, "metadata": {"name": "anywhere"}},
        {**header, "metadata": {"name": "zonal"}, "allowedTopologies": zones},
    ]
    found = read("".join(map(yaml.safe_dump, classes))).of("StorageClass")
    assert [(one.name, bool(one.allowed_topologies)) for one in found] == [
        ("anywhere", False),
        ("zonal", True),
    ]


def test_an_equals_sign_without_quotes_is_a_string():
    text = "{apiVersion: v1, kind: Pod, metadata: {name: calc}, spec: {containers: [{name: c, args: [test, =]}]}}"
    assert read(text).pod("default/calc").manifest["spec"]["containers"][0]["args"] == ["test", "="]


def test_a_repeated_key_in_a_dump_is_an_error_with_its_line_in_the_file():
    with pytest.raises(DumpError, match='line 6: key "name" already set'):
        read("$ kubectl get nodes -o yaml\napiVersion: v1\nkind: Node\nmetadata:\n  name: a\n  name: b\n")


DESCRIBE = "Name:     gpu-1\nRoles:    <none>\nAllocatable:\n  cpu:  8\n"
TABLE = "NAME      READY   STATUS    RESTARTS   AGE\ntrainer   0/1     Pending   0          5m\n"
FORBIDDEN = 'Error from server (Forbidden): pods is forbidden: User "me" cannot list resource "pods"\n'


@pytest.mark.parametrize(
    ("text", "named"),
    [
        (DESCRIBE, "kubectl describe node"),
        (TABLE, "a table"),
        ("pod/a\npod/b\n", "-o name"),
        (FORBIDDEN, "Forbidden"),
    ],
)
def test_other_kubectl_output_is_named(text, named):
    with pytest.raises(DumpError, match=named):
        read(f"$ kubectl get something\n{text}")
    (doubt,) = read(as_json(NODES) + text).uncertain
    assert named in doubt


@pytest.mark.usefixtures("either_reader")
@pytest.mark.parametrize(
    ("extra", "named"),
    [
        ({"metadata": {"name": "web"}, "spec": {"containers": []}}, "no kind"),
        ({**pod("web"), "kind": "pod"}, "pod"),
        ({**pod("web"), "kind": "Pods"}, "Pods"),
        ({**pod("web"), "metadata": {"generateName": "web-"}}, "no name"),
        (
            {"apiVersion": "policy/v1beta1", "kind": "PodDisruptionBudget", "metadata": {"name": "b"}},
            "policy/v1beta1",
        ),
        (
            {"apiVersion": "batch/v1", "kind": "Job", "metadata": {"name": "j"}, "spec": {"template": {}}},
            "-f",
        ),
        ({"apiVersion": "v1", "kind": "Status", "message": "nodes is forbidden"}, "nodes is forbidden"),
        ({"apiVersion": "v1", "kind": "PodList", "metadata": {"continue": "abc"}, "items": []}, "one page"),
    ],
)
def test_skipped_input_that_could_matter_makes_a_dump_uncertain(extra, named):
    (doubt,) = read(as_json(NODES) + json.dumps(extra)).uncertain
    assert named in doubt


def test_harmless_kinds_in_a_dump_are_only_noted():
    found = read(as_json([*NODES, {"apiVersion": "v1", "kind": "Secret", "metadata": {"name": "token"}}]))
    assert found.uncertain == []
    assert "Secret" in found.notes[0]


def test_the_reply_of_a_kubelets_configz_is_its_configuration():
    found = read('{"kubeletconfig": {"topologyManagerPolicy": "single-numa-node"}}')
    assert found.kubelet.config.topology_manager_policy == "single-numa-node"


def test_a_folder_of_dumps_is_read_with_its_subfolders(tmp_path):
    (tmp_path / "default").mkdir()
    dump(tmp_path, *NODES)
    (tmp_path / "default" / "pods.yml").write_text(as_yaml(PODS), "utf-8")
    (tmp_path / "default" / "logs.txt").write_text("hello", "utf-8")
    (tmp_path / "pvc.json").write_text("", "utf-8")
    found = read_dump([str(tmp_path)])
    assert (len(found.nodes), list(found.pods)) == (1, ["default/trainer"])
    assert "logs.txt" in found.notes[0]
    assert "pvc.json" in found.uncertain[0]


def test_manifests_come_from_files_lists_patterns_folders_and_standard_input(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    (tmp_path / "folder" / "deeper").mkdir(parents=True)
    for name in ("a", "b", "c1", "c2", "folder/d", "folder/deeper/e"):
        (tmp_path / f"{name}.yaml").write_text(yaml.safe_dump(pod(name.rpartition("/")[2])), "utf-8")
    monkeypatch.setattr(sys, "stdin", io.TextIOWrapper(io.BytesIO(as_json([pod("f")]).encode())))

    cluster = read(as_json(NODES))
    pods = pods_in_manifests(cluster, ["a.yaml,b.yaml", "c?.yaml", "folder", "-"])
    assert [one.name for one in pods] == ["a", "b", "c1", "c2", "d", "f"]
    assert "-R" in cluster.uncertain[0]

    cluster = read(as_json(NODES))
    assert [one.name for one in pods_in_manifests(cluster, ["folder"], recursive=True)] == ["d", "e"]
    assert cluster.uncertain == []


def aliases():
    levels = (f"l{n}: &l{n} [{', '.join([f'*l{n - 1}'] * 10)}]" for n in range(1, 10))
    return "\n".join(("kind: List", "l0: &l0 [x]", *levels, "items: *l9")).encode()


UNUSABLE = {
    "deep json": (b'{"kind": "List", "items": ' + b"[" * 50_000 + b"]" * 50_000 + b"}", "nested too deeply"),
    "deep yaml": (b"kind: List\nitems: " + b"[" * 600 + b"]" * 600, "nested too deeply"),
    "a list that contains itself": (b"&all\nkind: List\nitems: [*all]\n", "contains itself"),
    "aliases": (aliases(), "excessive aliasing"),
    "latin-1": (b"kind: Pod\n# caf\xe9\n", "line 2 is not UTF-8"),
    "zip": (b"PK\x03\x04....", "zip archive"),
}


@pytest.mark.parametrize("as_manifest", [False, True])
@pytest.mark.parametrize("what", UNUSABLE)
def test_unusable_input_gets_one_line_and_exit_status_2(what, as_manifest, tmp_path, capsys):
    data, named = UNUSABLE[what]
    (tmp_path / "bad").write_bytes(data)
    code, out, error = run(capsys, "why", dump(tmp_path, *NODES), *["-f"] * as_manifest, tmp_path / "bad")
    assert (code, out, error.count("\n")) == (2, "", 1)
    assert named in error


def test_a_file_over_the_size_limit_is_rejected_without_reading_it(tmp_path):
    with open(tmp_path / "huge.yaml", "wb") as file:
        file.truncate(limits.MAX_MANIFEST_BYTES + 1)
    with pytest.raises(DumpError, match="64 MiB"):
        pods_in_manifests(read(as_json(NODES)), [str(tmp_path / "huge.yaml")])


def test_the_size_limit_applies_after_decompression():
    packed = gzip.compress(b" " * (3 << 20))
    assert len(encodings.to_utf8(packed, 3 << 20)) == 3 << 20
    with pytest.raises(limits.InputError, match="decompressed"):
        encodings.to_utf8(packed, 2 << 20)


@pytest.mark.parametrize("separator", ["", "$ kubectl get pods -o yaml\n", "Warning: v1 is old\n"])
def test_the_limit_for_yaml_applies_to_each_list_without_its_carriage_returns(monkeypatch, separator):
    monkeypatch.setattr(documents, "SLOW_YAML_BYTES", 0)
    monkeypatch.setattr(documents, "MAX_YAML_BYTES", max(len(as_yaml(NODES)), len(as_yaml(PODS))) + 1)
    assert list(read(as_yaml(NODES) + separator + as_yaml(PODS)).pods) == ["default/trainer"]
    assert read(as_yaml(NODES).replace("\n", "\r\n")).nodes
    assert read(as_yaml(PODS).replace("\n", "\r\n")).pods
    with pytest.raises(DumpError, match="-o json"):
        read(as_yaml(NODES + PODS))


def test_a_message_between_the_items_of_a_yaml_list_is_still_noticed():
    found = read(as_yaml(NODES + PODS).replace("\n- ", "\nError from server: timeout\n- "))
    assert list(found.pods) == ["default/trainer"]
    assert "timeout" in found.uncertain[0]


def test_a_url_is_not_downloaded():
    with pytest.raises(DumpError, match="curl"):
        pods_in_manifests(read(as_json(NODES)), ["https://example.invalid/job.yaml"])


@pytest.mark.parametrize("before", ["", "$ kubectl get nodes -o yaml\n", "# the nodes\n", "---\n"])
@pytest.mark.parametrize("newline", ["\n", "\r\n"])
def test_a_yaml_list_over_the_limit_is_refused_before_the_text_is_split(monkeypatch, before, newline):
    text = "apiVersion: v1\nitems:\n" + "- kind: Node\n" * 100 + "kind: List\n"
    monkeypatch.setattr(pasted_text, "MAX_YAML_BYTES", len(text), raising=False)

    def split(text):
        return pasted_text.split_segments(
            (before + text).replace("\n", newline), "dump", pasted_text.Remarks()
        )

    assert len(split(text + text)) == 2
    assert len(split(json.dumps({"kind": "List", "items": [{"kind": "Node"}] * 500}, indent=4))) == 1
    with pytest.raises(limits.InputError, match="-o json"):
        split(text + text.replace("- kind: Node\n", "- kind: Node\n" * 2))


@pytest.mark.parametrize("newline", ["\n", "\r\n"])
def test_a_yaml_list_that_starts_with_its_items_is_refused_before_the_text_is_split(monkeypatch, newline):
    text = ("items:\n" + "- kind: Node\n" * 100 + "apiVersion: v1\nkind: List\n").replace("\n", newline)
    monkeypatch.setattr(pasted_text, "MAX_YAML_BYTES", len(text))
    assert len(pasted_text.split_segments(text * 3, "dump", pasted_text.Remarks())) == 3
    monkeypatch.setattr(pasted_text, "MAX_YAML_BYTES", len(text) // 2)
    with pytest.raises(limits.InputError, match="-o json"):
        pasted_text.split_segments(text, "dump", pasted_text.Remarks())


@pytest.mark.parametrize(("limit", "would_help"), [(3 << 20, True), (1 << 20, False)])
def test_the_advice_is_to_unpack_a_file_that_only_grows_too_much(monkeypatch, limit, would_help):
    monkeypatch.setattr(encodings, "MAX_MANIFEST_BYTES", 1 << 20)
    with pytest.raises(limits.InputError) as error:
        encodings.to_utf8(gzip.compress(b" " * (3 << 20)), limit)
    assert ("unpack" in str(error.value).lower()) is would_help
