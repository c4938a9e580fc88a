"""Without -A, `kubectl cluster-info dump` leaves out pods. The layouts here are those of kubectl 1.34.3."""

import json
from pathlib import Path

import pytest
import yaml

from kubedev.__main__ import main
from tests.support.why_world import dump, node, pod
from tests.unit.tools.why.test_shared_uids import gpu_pod, stored

DNS = stored(pod("dns", "n1"), namespace="kube-system")
WEB = stored(pod("web", "n1"))
HOLDER = stored(gpu_pod("holder", "n1", "1"), namespace="team")
DEFAULT = ["kube-system", "default"]
BUILT_IN = ["default", "kube-node-lease", "kube-public", "kube-system"]
EMPTY_LISTS = {
    "events": "Event",
    "replication-controllers": "ReplicationController",
    "services": "Service",
    "daemonsets": "DaemonSet",
    "deployments": "Deployment",
    "replicasets": "ReplicaSet",
}


def cluster_info(path, layout, namespaces, pods=(DNS, WEB, HOLDER)):
    lists = [("nodes", "Node", [node("n1", gpu="2")])]
    for namespace in namespaces:
        lists += [(f"{namespace}/{name}", kind, []) for name, kind in EMPTY_LISTS.items()]
        own = [one for one in pods if one["metadata"]["namespace"] == namespace]
        lists.append((f"{namespace}/pods", "Pod", own))
    language, shape = layout.split()
    for name, kind, items in lists:
        document = {"kind": f"{kind}List", "apiVersion": "v1", "items": items}
        text = json.dumps(document, indent=4) if language == "json" else f"---\n{yaml.safe_dump(document)}"
        append(path / f"{name}.{language}" if shape == "folder" else path, text)
    return str(path)


def append(path, text):
    path.parent.mkdir(parents=True, exist_ok=True)
    with path.open("a", encoding="utf-8") as file:
        print(text, file=file)


@pytest.fixture(params=["json text", "yaml text", "json folder", "yaml folder"])
def save(request, tmp_path):
    return lambda *arguments: cluster_info(tmp_path / "saved", request.param, *arguments)


@pytest.fixture(params=["why", "place"])
def strict(request, tmp_path):
    def exit_status(*dumps, gpus="1", spec=None):
        manifest = dump(tmp_path, gpu_pod("new", gpus=gpus, spec=spec), name="new.json")
        return main([request.param, *dumps, "-f", manifest, "--strict", "--json"])

    return exit_status


@pytest.mark.parametrize("namespaces", [DEFAULT, ["kube-system"], [*DEFAULT, "empty"]])
def test_a_pod_that_only_seems_to_fit_is_doubted(save, strict, capsys, namespaces):
    assert strict(save(namespaces), gpus="2") == 2
    assert "cluster-info" in json.loads(capsys.readouterr().out)["uncertain"][0]


def test_a_pod_that_never_fits_only_gets_a_note(save, strict, capsys):
    assert strict(save(DEFAULT), gpus="3") == 1
    assert "cluster-info" in json.loads(capsys.readouterr().out)["missing"][0]


def test_a_required_rule_about_other_pods_is_doubted(save, strict, capsys):
    term = {"topologyKey": "zone", "namespaces": ["team"], "labelSelector": {}}
    affinity = {"podAffinity": {"requiredDuringSchedulingIgnoredDuringExecution": [term]}}
    assert strict(save(DEFAULT), spec={"affinity": affinity}) == 2
    assert "cluster-info" in json.loads(capsys.readouterr().out)["uncertain"][0]


@pytest.mark.parametrize("namespaces", [BUILT_IN, [*BUILT_IN, "team"]])
def test_a_dump_of_all_namespaces_is_trusted(save, strict, namespaces):
    assert strict(save(namespaces)) == 0


@pytest.mark.parametrize(
    ("dumped", "listed", "status"),
    [
        pytest.param([DNS, WEB], [DNS, WEB, HOLDER], 0, id="all pods"),
        pytest.param([DNS, WEB], [DNS, HOLDER], 0, id="a pod has gone since"),
        pytest.param([WEB], [WEB, HOLDER], 0, id="no system pods"),
        pytest.param([DNS, WEB], [DNS], 2, id="one namespace"),
        pytest.param([DNS, WEB], [WEB, HOLDER], 2, id="a selector"),
        pytest.param([DNS, WEB], [node("n2")], 2, id="another kind"),
    ],
)
def test_only_a_list_of_all_pods_completes_the_dump(save, strict, tmp_path, dumped, listed, status):
    files = save(DEFAULT, dumped), dump(tmp_path, *listed)
    assert strict(*files) == strict(*reversed(files)) == status


def test_one_exported_pod_does_not_complete_the_dump(save, strict, tmp_path):
    append(tmp_path / "dns.json", json.dumps(DNS))
    assert strict(save(DEFAULT, [DNS]), str(tmp_path / "dns.json")) == 2


def test_appended_outputs_count_as_they_do_in_separate_files(strict, tmp_path):
    path = tmp_path / "saved"
    for _ in range(2):
        assert strict(cluster_info(path, "json text", DEFAULT)) == 2
    append(path, Path(dump(tmp_path, DNS, WEB, HOLDER)).read_text("utf-8"))
    assert strict(str(path)) == 0


def test_lists_in_a_containers_log_are_ignored(strict, tmp_path):
    path = tmp_path / "saved"
    cluster_info(path, "json text", DEFAULT)
    append(path, "==== START logs for container c of pod default/web ====")
    cluster_info(path, "json text", BUILT_IN)
    append(path, "==== END logs for container c of pod default/web ====")
    assert strict(str(path)) == 2


@pytest.mark.parametrize(
    ("namespaces", "options", "is_doubted"),
    [
        (DEFAULT, [], True),
        (DEFAULT, ["-n", "team"], True),
        (DEFAULT, ["-n", "default"], False),
        (BUILT_IN, [], False),
    ],
)
def test_pods_may_be_waiting_in_a_namespace_that_was_left_out(save, capsys, namespaces, options, is_doubted):
    path = save(namespaces)
    assert main(["why", path, *options, "--strict"]) == (2 if is_doubted else 0)
    for name in ("trainer", "job/trainer"):
        assert main(["why", path, name, *options]) == 2
        assert ("cluster-info" in capsys.readouterr().err) is is_doubted


def test_other_signs_of_missing_pods_count_too(tmp_path):
    owner = {
        "apiVersion": "apps/v1",
        "kind": "StatefulSet",
        "metadata": {"name": "db"},
        "status": {"replicas": 1},
    }
    objects = node("n1"), DNS, WEB
    assert main(["why", dump(tmp_path, *objects), "--strict"]) == 0
    assert main(["why", dump(tmp_path, *objects, stored(owner, namespace="team")), "--strict"]) == 2


@pytest.mark.parametrize(("namespaces", "status"), [(DEFAULT, 2), (BUILT_IN, 0)])
def test_an_anonymized_copy_has_the_same_doubts(save, strict, tmp_path, capsys, namespaces, status):
    path = save(namespaces)
    for name in ("copy.json", "copy-of-the-copy.json"):
        capsys.readouterr()
        assert main(["anonymize", path]) == 0
        append(tmp_path / name, capsys.readouterr().out)
        path = str(tmp_path / name)
        assert main(["why", path, "--strict"]) == strict(path) == status
        assert strict(path, gpus="3") == 1
