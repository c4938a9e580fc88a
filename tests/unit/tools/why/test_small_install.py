"""The manual's recipe for installing only `why`, `place` and `anonymize`."""

import json
import os
import re
import subprocess
import sys
from pathlib import Path

import pytest

from kubedev import Cluster
from kubedev.course.pod_manifest import GPU, pod_manifest
from tests.conftest import ROOT
from tests.contract.test_plugin_authors_page import PROJECT, URL
from tests.support.system import needs_checkout

PAGE = (ROOT / "labs/docs/why.md").read_text("utf-8")
RECIPE = re.search(r"```sh\n(python3 -m venv .*?)```", PAGE, re.S)[1]


def test_the_recipe_uses_the_projects_address_and_version_ranges():
    assert f'--no-deps "{URL}"' in RECIPE
    requirements = set(re.findall(r'"([\w-]+[<>=][^"]*)"', RECIPE))
    assert requirements
    assert requirements <= {each.partition(";")[0] for each in PROJECT["dependencies"]}


@pytest.mark.slow
@pytest.mark.timeout(900)
@needs_checkout
def test_the_tools_work_after_following_the_recipe(tmp_path):
    environment = {name: value for name, value in os.environ.items() if name != "PYTHONPATH"}
    environment["PATH"] = f"{Path(sys.executable).parent}{os.pathsep}{os.environ['PATH']}"

    def run(script):
        ran = subprocess.run(
            ["bash", "-ec", script], cwd=tmp_path, env=environment, capture_output=True, text=True
        )
        assert ran.returncode == 0, ran.stdout + ran.stderr
        return ran.stdout

    with Cluster(nodes=70, transport="memory") as cluster:
        cluster.start_plugin(GPU, devices=2, node="gpu-node-7")
        (tmp_path / "dump.json").write_text(cluster.kubectl("get nodes,pods -A -o json"), "utf-8")
    (tmp_path / "pod.json").write_text(pod_manifest("trainer", {GPU: 2}), "utf-8")

    run(RECIPE.replace(URL, f"git+{ROOT.as_uri()}"))
    for command in ("kubedev why --explain", "kubedev place"):
        assert "gpu-node-7" in run(f".kubedev/bin/{command} dump.json -f pod.json")
    assert len(json.loads(run(".kubedev/bin/kubedev anonymize dump.json"))["items"]) == 70
    assert len(list(tmp_path.glob(".kubedev/lib/*/site-packages/*.dist-info"))) <= 12
