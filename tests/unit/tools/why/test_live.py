"""`--live` and `kubectl why`, with a shell script in place of kubectl. tests/real has the same with a real one."""

import json
import re
import sys
import tomllib

import pytest

from kubedev.__main__ import main
from kubedev.tools.dump import live
from kubedev.tools.dump.kinds import DRA_RESOURCES, DUMP_COMMAND, KINDS
from kubedev.tools.why import command
from tests.conftest import ROOT
from tests.support.system import needs_unix_shell
from tests.support.why_world import dump, node, pod
from tests.unit.tools.why.test_shared_uids import stored

pytestmark = needs_unix_shell

SCRIPT = """#!/bin/sh
cd "${0%/*}"
echo "$*" >> calls
for name in "$1 $2 $3" "$1 $2" "$1"; do
    if [ -e "$name.out" ]; then exec /bin/cat "$name.out"; fi
    if [ -e "$name.err" ]; then /bin/cat "$name.err" >&2; exit 1; fi
done
"""
FORBIDDEN = 'Error from server (Forbidden): User "dev" cannot list this resource'
MOUNTS = {"volumes": [{"name": "data", "persistentVolumeClaim": {"claimName": "data"}}]}


class FakeKubectl:
    """Answers each command from the file whose name matches most of its first three words."""

    def __init__(self, folder):
        self.folder = folder
        folder.mkdir()
        (folder / "kubectl").write_text(SCRIPT, "utf-8")
        (folder / "kubectl").chmod(0o755)
        self.reply("version", json.dumps({"serverVersion": {"gitVersion": "v1.33.5-gke.1200"}}))
        self.serve("get")
        self.serve("get nodes", node("worker"))
        self.serve("get pods", pod("web"))

    def reply(self, words, text):
        (self.folder / f"{words}.out").write_text(text, "utf-8")

    def serve(self, words, *items):
        self.reply(words, json.dumps({"apiVersion": "v1", "kind": "List", "items": items}))

    def fail(self, words, message):
        (self.folder / f"{words}.out").unlink(missing_ok=True)
        (self.folder / f"{words}.err").write_text(message, "utf-8")

    @property
    def calls(self):
        return [line.split() for line in (self.folder / "calls").read_text("utf-8").splitlines()]


@pytest.fixture
def kubectl(tmp_path, monkeypatch):
    monkeypatch.setenv("PATH", str(tmp_path / "bin"))
    monkeypatch.chdir(tmp_path)
    return FakeKubectl(tmp_path / "bin")


@pytest.fixture
def why(capsys):
    def run(*arguments):
        main(["why", "--live", "--json", *arguments])
        return json.loads(capsys.readouterr().out)

    return run


def in_namespace(namespace, obj):
    obj["metadata"]["namespace"] = namespace
    return obj


def test_only_reads_and_passes_the_cluster_options_to_every_call(kubectl, why):
    report = why("web", "--context", "staging", "--kubeconfig", "my-config")
    assert (report["pods"][0]["node"], report["certain"]) == ("worker", True)
    assert {call[0] for call in kubectl.calls} == {"version", "config", "get"}
    assert [call[1] for call in kubectl.calls if call[0] == "config"] == ["view"]
    assert all({"--context=staging", "--kubeconfig=my-config"} <= set(call) for call in kubectl.calls)
    assert len([call for call in kubectl.calls if call[0] == "get"]) == len(KINDS)


def test_the_servers_version_beats_the_kubelets(kubectl, why):
    report = why("web")
    assert report["kubernetes"].startswith("v1.33.")
    assert report["rules"]["source"] == "server"


@pytest.mark.parametrize(
    ("arguments", "expected"),
    [
        (["web"], ["research/web"]),
        (["pod/web"], ["research/web"]),
        (["pod", "web"], ["research/web"]),
        (["web", "-n", "default"], ["default/web"]),
        (["default/web"], ["default/web"]),
        ([], ["research/web"]),
        (["-A"], ["default/web", "research/web"]),
    ],
)
def test_the_namespace_is_chosen_as_kubectl_does(kubectl, why, arguments, expected):
    kubectl.reply("config", "research")
    kubectl.serve("get pods", pod("web"), in_namespace("research", pod("web")))
    assert [one["pod"] for one in why(*arguments)["pods"]] == expected


def test_a_folder_with_the_pods_name_is_not_mistaken_for_a_dump(kubectl, why, tmp_path):
    (tmp_path / "web").mkdir()
    assert why("web")["pods"][0]["pod"] == "default/web"


def test_a_forbidden_kind_matters_only_to_pods_that_need_it(kubectl, why):
    kubectl.serve("get pods", pod("web"), pod("database", spec=MOUNTS))
    assert why("database")["certain"], "an empty list is complete"
    kubectl.fail("get persistentvolumeclaims", FORBIDDEN)
    assert why("web")["certain"]
    assert "persistentvolumeclaims (forbidden)" in why("database")["uncertain"][0]
    kubectl.serve("get persistentvolumeclaims --namespace=default")
    assert why("database")["certain"], "only the pod's own namespace matters"


def test_pods_from_one_namespace_give_an_uncertain_answer(kubectl, why):
    kubectl.fail("get pods --all-namespaces", FORBIDDEN)
    report = why("web")
    assert (report["pods"][0]["node"], report["certain"]) == ("worker", False)
    kubectl.serve("get pods", pod("web", on="worker"))
    assert why("web")["certain"]
    assert not why("-A")["certain"]


def test_a_cluster_without_dra_is_complete(kubectl, why):
    for resource in DRA_RESOURCES.split(","):
        message = f'error: the server doesn\'t have a resource type "{resource}"'
        kubectl.fail(f"get {resource}.resource.k8s.io", message)
    kubectl.serve("get pods", pod("web", cpu="64"))
    report = why("web")
    assert report["certain"]
    assert "claims" not in report["pods"][0]["message"]


@pytest.mark.parametrize(
    ("words", "message", "expected"),
    [
        ("version", "E0101 10:00:00.1 noise\nThe connection to the server was refused", "was refused"),
        ("get nodes", FORBIDDEN, "can't list nodes"),
        ("get pods", FORBIDDEN, "can't list pods"),
        ("get pods", "error: You must be logged in\x1b[2J", "logged in\\x1b[2J"),
    ],
)
def test_fatal_problems_give_a_one_line_error(kubectl, capsys, words, message, expected):
    kubectl.fail(words, message)
    assert main(["why", "--live", "web"]) == 2
    (line,) = capsys.readouterr().err.splitlines()
    assert expected in line
    assert "noise" not in line


def test_a_missing_kubectl_is_reported(kubectl, capsys):
    (kubectl.folder / "kubectl").unlink()
    assert main(["why", "--live", "web"]) == 2
    assert "PATH" in capsys.readouterr().err


def test_a_server_that_never_answers_is_reported(kubectl, capsys, monkeypatch):
    (kubectl.folder / "kubectl").write_text("#!/bin/sh\nexec /bin/sleep 600\n", "utf-8")
    monkeypatch.setattr(live, "CONNECT_TIMEOUT", 0.01)
    assert main(["why", "--live", "web"]) == 2
    assert "timed out" in capsys.readouterr().err


@pytest.mark.parametrize(
    ("arguments", "expected"),
    [
        (["--live", "wbe"], "default/web?"),
        (["--live", "default/web", "-n", "research"], "different namespace"),
        (["--live", "web", "--context="], "--context is empty"),
        (["--context", "staging"], "only applies with --live"),
        ([], "--live"),
        (["-", "-f", "-"], "only be read once"),
    ],
)
def test_mistakes_in_the_arguments_are_explained(kubectl, capsys, arguments, expected):
    assert main(["why", *arguments]) == 2
    assert expected in capsys.readouterr().err


def test_place_puts_new_pods_in_the_contexts_namespace(kubectl, capsys, tmp_path):
    kubectl.reply("config", "research")
    spec = {"containers": [{"name": "main", "image": "app"}]}
    manifest = {"apiVersion": "v1", "kind": "Pod", "metadata": {"name": "new"}, "spec": spec}
    (tmp_path / "pod.json").write_text(json.dumps(manifest), "utf-8")
    assert main(["place", "--live", "--strict", "--json", "-f", "pod.json"]) == 0
    assert json.loads(capsys.readouterr().out)["placed"] == {"research/new": "worker"}
    kubectl.fail("get limitranges", FORBIDDEN)
    assert main(["place", "--live", "--strict", "-f", "pod.json"]) == 2


def test_the_kubectl_plugin_implies_live(kubectl, capsys, monkeypatch):
    scripts = tomllib.loads((ROOT / "pyproject.toml").read_text("utf-8"))["project"]["scripts"]
    module, _, function = scripts["kubectl-why"].partition(":")
    monkeypatch.setattr(command, "setup_streams", lambda: None)  # it would replace pytest's signal handlers
    monkeypatch.setattr(sys, "argv", ["kubectl-why", "web"])
    assert getattr(sys.modules[module], function)() == 0
    assert "worker" in capsys.readouterr().out


@pytest.mark.parametrize("name", ["why", "place"])
def test_the_help_lists_the_kinds(name, capsys):
    with pytest.raises(SystemExit):
        main([name, "--help"])
    assert {kind.short_name for kind in KINDS.values()} <= set(re.split(r"[\s,]", capsys.readouterr().out))


def test_the_readme_and_the_manual_use_the_same_list_of_kinds():
    manual = (ROOT / "labs/docs/why.md").read_text("utf-8")
    assert DUMP_COMMAND in manual
    assert DRA_RESOURCES in manual
    for page in (ROOT / "README.md", *(ROOT / "labs/docs").glob("*.md")):
        for line in re.findall(r"kubectl get nodes,pods,.*> dump\.json", page.read_text("utf-8")):
            assert line == DUMP_COMMAND, page


@pytest.mark.parametrize("kind", ["resourcequotas", "limitranges", "namespaces"])
def test_a_new_pod_is_uncertain_if_admission_cannot_be_read(kubectl, why, tmp_path, kind):
    (tmp_path / "new.json").write_text(json.dumps(pod("new")), "utf-8")
    assert why("-f", "new.json")["certain"]
    kubectl.fail(f"get {kind}", FORBIDDEN)
    assert kind in why("-f", "new.json")["uncertain"][0]
    assert "create" not in {call[0] for call in kubectl.calls}


def test_a_server_dry_run_schedules_the_pod_that_the_server_returns(kubectl, why, tmp_path):
    (tmp_path / "new.json").write_text(json.dumps(pod("new")), "utf-8")
    kubectl.reply("create", json.dumps(pod("new", cpu="9")))
    report = why("-f", "new.json", "--server-dry-run")
    assert (report["pods"][0]["requests"], report["pods"][0]["scheduled"]) == ({"cpu": 9000}, False)
    assert [call[1] for call in kubectl.calls if call[0] == "create"] == ["--dry-run=server"]
    assert main(["why", "--live", "web", "--server-dry-run"]) == 2


@pytest.mark.parametrize("arguments", [["job/tune"], ["job", "tune"]])
def test_a_workload_is_fetched_when_it_is_named(kubectl, why, arguments):
    metadata = {"name": "tune", "resourceVersion": "1"}
    job = {"apiVersion": "batch/v1", "kind": "Job", "metadata": metadata, "spec": {"suspend": True}}
    kubectl.serve("get jobs.batch", job)
    assert why(*arguments)["workload"]["blocked_by"] == "suspension"


@pytest.mark.parametrize("name", [[], ["trainer"], ["job/trainer"]])
def test_only_a_file_is_suspected_of_being_partial(kubectl, tmp_path, capsys, name):
    owner = {
        "apiVersion": "apps/v1",
        "kind": "StatefulSet",
        "metadata": {"name": "db"},
        "status": {"replicas": 1},
    }
    objects = stored(pod("web", "worker")), stored(owner, namespace="team")
    kubectl.serve("get pods", *objects)
    for source, is_suspected in ((dump(tmp_path, node("worker"), *objects), True), ("--live", False)):
        status = main(["why", source, *name, "-A", "--strict"])
        assert status == (2 if name or is_suspected else 0)
        assert ("without a selector" in " ".join("".join(capsys.readouterr()).split())) is is_suspected


@pytest.mark.parametrize("is_listed", [True, False])
def test_only_a_complete_list_shows_that_a_claim_or_a_template_is_missing(kubectl, why, is_listed):
    devices = {"resourceClaims": [{"name": "gpu", "resourceClaimTemplateName": "one-card"}]}
    kubectl.serve("get pods", pod("web", spec=devices), pod("db", spec=MOUNTS))
    if not is_listed:
        kubectl.fail("get", FORBIDDEN)
    notes = why("web")["notes"]
    assert ["missing" in note for note in notes if "default/one-card" in note] == [is_listed]
    assert any("default/db" in note for note in notes) is not is_listed
