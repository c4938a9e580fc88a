"""The guard against running the real kubectl. Here, kubectl is a stub."""

import json
import os
import subprocess
import sys

import pytest

from tests.conftest import ROOT
from tests.notebooks.labs import LABS, code_cells, for_each, read
from tests.support.system import needs_unix_shell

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
@needs_unix_shell
def test_a_lab_stops_kubectl_and_a_readers_own_notebook_gets_one_warning(tmp_path):
    fake = tmp_path / "kubectl"
    fake.write_text(f'#!/bin/sh\necho "$1" >> "{tmp_path}/calls"\n', "utf-8")
    fake.chmod(0o755)
    cells = [
        "%load_ext kubedev\n!kubectl no-lab",
        "from kubedev.course import lab00 as lab",
        "!mkdir -p out/kubectl",
        "!kubectl warned\n!kubectl own-notebook",
        code_cells(read(LABS[0]).cells)[0].source,
        *STOPPED,
        "def f(word):\n    !echo {word} '{{word}}' kubectl >> calls\n    x = !echo $word >> calls\nf('local')",
        "!KUBEDEV_REAL_KUBECTL=1 kubectl once",
        "!kubectl stopped",
        "%env KUBEDEV_REAL_KUBECTL=1\n!kubectl always",
    ]
    environment = {"PATH": f"{tmp_path}{os.pathsep}{os.defpath}", "HOME": str(tmp_path), "SHELL": "/bin/sh"}
    command = [sys.executable, "-c", RUN_CELLS, json.dumps(cells)]
    done = subprocess.run(command, cwd=tmp_path, env=environment, capture_output=True, text=True, check=True)
    assert (tmp_path / "calls").read_text("utf-8").splitlines() == [
        "no-lab",
        "warned",
        "own-notebook",
        "local {word} kubectl",
        "local",
        "once",
        "always",
    ]
    assert done.stderr.count("%kubectl get") == len(STOPPED) + 2  # one more stop, and one warning


@for_each(sorted((ROOT / "labs").glob("*.ipynb")))
def test_every_notebook_of_the_course_turns_the_guard_on(lab):
    assert "%block_real_kubectl" in code_cells(read(lab).cells)[0].source.splitlines()
