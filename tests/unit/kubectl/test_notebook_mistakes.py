"""Contexts, `edit`, hints for cells that aren't Python, and the guard against the real kubectl."""

import json
import os
import subprocess
import sys

import pytest

from kubedev.kubectl import KubectlError
from tests.support.kubectl_scenario import apply, pod, workload


def test_use_context_switches_until_the_first_cell_runs_again(cell, cluster):
    assert "context" not in cell("%kubectl get nodes")[0]
    cell("broken = Cluster(nodes=2, transport='memory')")
    assert "cluster" in cell("%kubectl get nodes")[0].splitlines()[0]
    assert cell("%kubectl config use-context broken")[0] == 'Switched to context "broken".\n'
    assert "broken" in cell("%kubectl cordon gpu-node-1")[0].splitlines()[0]
    assert not cluster.node().unschedulable
    assert cell("%kubectl config get-contexts | grep '^\\*'")[0].split()[:2] == ["*", "broken"]
    assert 'no context exists with the name: "typo"' in cell("%kubectl config use-context typo")[1]
    assert cell("%kubectl config current-context")[0] == "broken\n"
    assert "does not exist" in cell("broken.close()\ndel broken\n%kubectl get nodes")[1]
    for _ in range(2):  # IPython only loads an extension the first time.
        cell("other = cluster\n%kubectl config use-context other")
        cell("%load_ext kubedev")
        assert cell("%kubectl config current-context")[0] == "cluster\n"


@pytest.mark.parametrize("target", ["deploy/api", "pod/web", "node/gpu-node-1"])
def test_edit_writes_a_cell_that_changes_the_same_cluster(cell, shell, cluster, target):
    apply(cluster, workload("Deployment", "api") + pod("web"))
    cell(f"first = cluster\ncluster = Cluster(transport='memory')\n%kubectl --context first edit {target}")
    edited = shell.rl_next_input.replace("\nmetadata:\n", "\nmetadata:\n  annotations: {owner: sam}\n")
    out, err = cell(edited)
    assert (out.split()[-1], err) == ("configured", "")
    assert cluster.kubectl(f"get {target} -o jsonpath={{.metadata.annotations.owner}}") == "sam"
    cell("cluster.close()")


@pytest.mark.parametrize(
    ("source", "advice"),
    [
        ("# Your repair\n%%kubectl apply -f -\n" + pod("web"), "first line"),
        ("# Your repair\n\n%%kubectl apply -f -\nkind: Pod", "first line"),
        ("%kubectl apply -f -\n" + pod("web"), "two percent signs"),
        ("kubectl get pods\nkubectl get nodes", "%kubectl get pods"),
        ("# Your repair\nkubectl get pods", "%kubectl get pods"),
        (pod("web"), "%%kubectl apply -f -"),
        ("print(1 +)", None),
        ("notes = '''\nkubectl get pods\n'''\n1 / 0", None),
    ],
)
def test_a_cell_that_was_meant_for_kubectl_gets_a_hint(shell, capsys, source, advice):
    assert not shell.run_cell(source).success
    hint = capsys.readouterr().err.partition("Hint:")[2]
    assert advice in hint if advice else not hint


@pytest.mark.parametrize(
    "mistake", ["   image: app", "    image app", "\timage: app", '    image: "app', "    name: b"]
)
def test_a_yaml_error_marks_its_line(cluster, mistake):
    text = f"{pod('web')}---\nkind: Pod\nspec:\n  containers:\n  - name: a\n{mistake}\n    args: []\n    env: []\n"
    if mistake == "    image app":
        text = text.replace("name: a", "name: 'a'\n    ports: []")
    with pytest.raises(KubectlError) as caught:
        cluster.kubectl("apply -f -", text)
    assert [line.partition("| ")[2] for line in caught.value.hints[0].split("\n") if line[0] == ">"] == [
        mistake
    ]


RUN_CELLS = """
import json, sys
from IPython.core.interactiveshell import InteractiveShell
shell = InteractiveShell.instance()
for source in json.loads(sys.argv[1]):
    shell.run_cell(source)
"""
STOPPED = [
    "!kubectl stopped",
    "!!kubectl stopped",
    "x = !kubectl stopped",
    "%sx kubectl stopped",
    "%system kubectl stopped",
    "%%bash\necho start\nif true; then kubectl stopped; fi",
    "%%sh\nx=$(kubectl stopped)",
    "%%script sh\nkubectl stopped",
    "%%!\nkubectl stopped",
    "!echo a | xargs ./kubectl stopped",
    "!sh -c 'kubectl stopped'",
    "program = 'kubectl'\n!{program} stopped",
    "%alias k kubectl\n%k stopped",
]


@pytest.mark.slow
@pytest.mark.skipif(sys.platform == "win32", reason="the fake kubectl is a shell script")
def test_a_lab_stops_shell_commands_that_run_kubectl(tmp_path):
    fake = tmp_path / "kubectl"
    fake.write_text(f'#!/bin/sh\necho "$1" >> "{tmp_path}/calls"\n')
    fake.chmod(0o755)
    cells = [
        "%load_ext kubedev\n!kubectl no-lab",
        "from kubedev.course import lab00 as lab",
        *STOPPED,
        "def f(word):\n    !echo {word} '{{word}}' kubectl >> calls\n    x = !echo $word >> calls\nf('local')",
        "!KUBEDEV_REAL_KUBECTL=1 kubectl once",
        "!kubectl stopped",
        "%env KUBEDEV_REAL_KUBECTL=1\n!kubectl always",
    ]
    environment = {"PATH": f"{tmp_path}{os.pathsep}{os.defpath}", "HOME": str(tmp_path), "SHELL": "/bin/sh"}
    command = [sys.executable, "-c", RUN_CELLS, json.dumps(cells)]
    done = subprocess.run(command, cwd=tmp_path, env=environment, capture_output=True, text=True, check=True)
    assert (tmp_path / "calls").read_text().splitlines() == [
        "no-lab",
        "local {word} kubectl",
        "local",
        "once",
        "always",
    ]
    assert done.stderr.count("%kubectl get") == len(STOPPED) + 1
