"""The examples in the README and the manual work, and the generated reference pages are up to date."""

import json
import re
import subprocess
import sys

import pytest

from kubedev import core
from kubedev.__main__ import COMMANDS
from kubedev.tools import reference
from tests.unit.test_pages import LABS, PAGES

REGENERATE = "run `python -m kubedev.tools.reference`"
RUN_CELLS = """
import json, sys
from IPython.core.interactiveshell import InteractiveShell

shell = InteractiveShell.instance()
for cell in json.load(sys.stdin):
    shell.run_cell(cell, silent=True).raise_error()
"""
DUMP = {
    "apiVersion": "v1",
    "kind": "List",
    "items": [
        {
            "apiVersion": "v1",
            "kind": "Node",
            "metadata": {"name": "node-1"},
            "status": {"allocatable": {"cpu": "4", "memory": "8Gi", "pods": "10"}},
        },
        {
            "apiVersion": "v1",
            "kind": "Pod",
            "metadata": {"name": "trainer"},
            "spec": {"containers": [{"name": "main", "image": "trainer"}]},
        },
    ],
}
JOB = """
apiVersion: batch/v1
kind: Job
metadata: {name: sweep}
spec:
  template:
    spec: {restartPolicy: Never, containers: [{name: main, image: sweep}]}
"""


def python_examples(page):
    return re.findall(r"^```py(?:thon)?\n(.*?)^```", page.read_text("utf-8"), re.M | re.S)


# The example in writing-a-lab.md is a module and a notebook, which tests/support/example_lab.py runs.
WITH_EXAMPLES = [page for page in PAGES if python_examples(page) and page.name != "writing-a-lab.md"]


@pytest.mark.parametrize("page", WITH_EXAMPLES, ids=lambda page: page.name)
@pytest.mark.slow
def test_python_examples_run_and_print_what_their_comments_say(page, tmp_path, monkeypatch):
    monkeypatch.setenv("IPYTHONDIR", str(tmp_path / "ipython"))
    (tmp_path / "dump.json").write_text(json.dumps(DUMP), "utf-8")
    (tmp_path / "job.yaml").write_text(JOB, "utf-8")
    cells = python_examples(page)
    ran = subprocess.run(
        [sys.executable, "-c", RUN_CELLS],
        input=json.dumps(cells),
        cwd=tmp_path,
        capture_output=True,
        text=True,
    )
    assert (ran.returncode, ran.stderr) == (0, ""), ran.stdout
    promised = re.findall(r"^ *print\(.*\n *# (.*)", "".join(cells), re.M)
    assert [line for line in ran.stdout.splitlines() if line in promised] == promised


@pytest.fixture(scope="module")
def command_reference():
    return reference.commands_page()


@pytest.mark.slow
def test_documented_commands_and_options_exist(command_reference):
    helps = dict(re.findall(r"^## kubedev (\S+)\n(.*?)(?=^## |\Z)", command_reference, re.M | re.S))
    assert helps.keys() == COMMANDS.keys()
    checked, unknown = 0, []
    for page in PAGES:
        for command, rest in re.findall(r"(?:^|`|bin/)kubedev ([a-z-]+)([^`\n|#&]*)", code_in(page), re.M):
            options = re.findall(r"(?<!\S)--?[A-Za-z][\w-]*", rest.partition(" -- ")[0])
            offered = re.findall(r"--?[A-Za-z][\w-]*", helps.get(command, ""))
            checked += 1
            if command not in ("--help", "--version") and (
                command not in helps or set(options) - set(offered)
            ):
                unknown.append(f"{page.name}: kubedev {command}{rest}")
    assert checked > 50
    assert unknown == []


def code_in(page):
    """Return a page's shell blocks and inline code."""
    text = page.read_text("utf-8")
    return "\n".join(found[0] for found in re.finditer(r"^```sh\n(?s:.*?)^```|`[^`\n]+`", text, re.M))


@pytest.mark.slow
def test_the_command_reference_is_up_to_date(command_reference):
    # Each Python version lays out --help a little differently, so compare only the words.
    committed = (LABS / "docs/commands.md").read_text("utf-8")
    assert set(re.findall(r"\w+", committed)) == set(re.findall(r"\w+", command_reference)), REGENERATE


def test_the_api_reference_is_up_to_date():
    assert (LABS / "docs/api.md").read_text("utf-8") == reference.api_page(), REGENERATE


def test_the_api_reference_lists_what_the_core_exports():
    assert set(re.findall(r"from kubedev.core import (\w+)", reference.api_page())) == set(core.__all__)


def test_every_entry_of_the_api_reference_has_a_description():
    entries = re.split(r"^###? ", reference.api_page(), flags=re.M)[1:]
    assert [entry.split()[0] for entry in entries if not entry.split("```")[2].strip()] == []
