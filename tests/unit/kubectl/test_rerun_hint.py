"""A cell that is rerun on a different cluster gets a hint."""

import io
import re
from contextlib import redirect_stderr, redirect_stdout

import pytest

GET = "%kubectl get nodes"
ADDED = "3f2b8c1e-7a4d-4e0b-9c55-0d6e1a2b3c4d"


@pytest.fixture
def run(shell, cell, cluster, capsys):
    def run(context, source=GET, cell_id="look"):
        cell(f"%kubectl config use-context {context}")
        assert shell.run_cell(source, cell_id=cell_id).success
        return capsys.readouterr()

    cell("broken = Cluster(nodes=7, transport='memory')")
    yield run
    cell("broken.close()")


@pytest.mark.parametrize("source", [GET, f"{GET}\n{GET}", f"# Try --context later.\n{GET}"])
def test_the_hint_names_both_clusters_and_leads_back(run, cell, source):
    run("cluster", source)
    out, err = run("broken", source)
    assert "gpu-node-7" in out
    assert err.count("Hint:") == 1
    assert "broken" in err
    cell(re.search(r"%kubectl config use-context \w+", err)[0])
    assert cell("%kubectl config current-context")[0] == "cluster\n"


@pytest.mark.parametrize(
    ("first", "second"),
    [
        (("broken",), ("broken",)),
        (("broken",), ("cluster",)),
        (("cluster",), ("broken", f"{GET} -o wide")),
        (("cluster",), ("broken", GET, "another")),
        (("cluster", GET, None), ("broken", GET, None)),
        (("cluster", GET, ADDED), ("broken", GET, ADDED)),
    ],
)
def test_other_runs_get_no_hint(run, first, second):
    assert run(*first).err == run(*second).err == ""


def test_the_hint_comes_after_an_error(run):
    run("cluster", "%kubectl delete pod trainer")
    assert "use-context cluster" in run("broken", "%kubectl delete pod trainer").err.splitlines()[-1]


@pytest.mark.parametrize(
    "source", [f"{GET} --context=cluster", f"{GET}\n%kubectl config use-context broken\n{GET}"]
)
def test_a_cell_that_names_a_context_gets_no_hint(run, source):
    assert run("cluster", source).err == run("broken", source).err == ""


def test_the_hint_stays_until_you_are_back_where_the_cell_first_ran(run, cell):
    cell("spare = Cluster(transport='memory')")
    first, wrong, again, back = (run(context).err for context in ("broken", "spare", "spare", "broken"))
    cell("spare.close()")
    assert first == back == ""
    assert wrong == again
    assert "use-context broken" in again


def test_the_hint_comes_after_buffered_output(run, cell, shell):
    source, screen = f"{GET}\nprint('done')", io.BytesIO()
    run("cluster", source)
    cell("%kubectl config use-context broken")
    out, err = (io.TextIOWrapper(screen, encoding="utf-8") for _ in range(2))
    with redirect_stdout(out), redirect_stderr(err):
        shell.run_cell(source, cell_id="look")
    out.flush()
    assert b"use-context cluster" in screen.getvalue().splitlines()[-1]
