"""The page for plugin authors matches the code, and its CI recipe works."""

import os
import re
import shlex
import subprocess
import sys
import tomllib
from pathlib import Path
from xml.etree import ElementTree

import pytest
import yaml

from kubedev.deviceplugin.checks import CHECKS
from kubedev.tools.check_plugin.options import parse_options
from tests.conftest import ROOT
from tests.support.system import needs_checkout

PAGE = (ROOT / "labs/docs/plugin-authors.md").read_text("utf-8")
PROJECT = tomllib.loads((ROOT / "pyproject.toml").read_text("utf-8"))["project"]
URL = f"git+{PROJECT['urls']['Repository']}"
STEPS = yaml.safe_load(re.search(r"```yaml\n(.*?)```", PAGE, re.S)[1])["jobs"]["check-plugin"]["steps"]
SCRIPT = "".join(step.get("run", "") for step in STEPS)


def test_every_check_is_explained_once():
    section = PAGE.partition("\n## The checks\n")[2].partition("\n## ")[0]
    explained = re.findall(r"(?m)^\| `([\w-]+)` \| .+ \| .+ \|$", section)
    assert sorted(explained) == sorted(duty.key for duty in CHECKS)


def test_every_option_is_mentioned_and_every_example_parses(capsys):
    with pytest.raises(SystemExit):
        parse_options(["--help"])
    options = set(re.findall(r"--[a-z][a-z-]+", capsys.readouterr().out)) - {"--help"}
    assert {option for option in options if option not in PAGE} == set()
    examples = re.findall(r"kubedev check-plugin (--.*)", PAGE.replace("\\\n", ""))
    assert examples
    assert all(parse_options(shlex.split(example)).command for example in examples)


def test_the_recipe_uses_the_projects_address_and_version_ranges():
    assert f'--no-deps "{URL}"' in SCRIPT
    requirements = set(re.findall(r'"([\w-]+[<>=][^"]*)"', SCRIPT))
    assert requirements
    assert requirements <= {each.partition(";")[0] for each in PROJECT["dependencies"]}


def test_the_recipe_uploads_the_report_even_after_a_failure():
    (upload,) = (step for step in STEPS if "upload-artifact" in step.get("uses", ""))
    assert upload["if"] == "always()"
    assert f"--junit {upload['with']['path']}" in SCRIPT


@pytest.mark.slow
@pytest.mark.timeout(900)
@needs_checkout
def test_the_recipe_works_in_a_clean_environment_without_jupyter(tmp_path):
    plugin = tmp_path / "my-plugin"
    start = shlex.join([sys.executable, "-m", "tests.contract.fake_plugins"])
    plugin.write_text(f'#!/bin/sh\ncd {shlex.quote(str(ROOT))} && exec {start} "$@"\n', "utf-8")
    plugin.chmod(0o755)
    environment = {name: value for name, value in os.environ.items() if name != "PYTHONPATH"}
    environment["PATH"] = f"{Path(sys.executable).parent}{os.pathsep}{os.environ['PATH']}"
    script = SCRIPT.replace(URL, f"git+{ROOT.as_uri()}")
    ran = subprocess.run(
        ["bash", "-ec", script], cwd=tmp_path, env=environment, capture_output=True, text=True
    )
    assert ran.returncode == 0, ran.stdout + ran.stderr
    suite = ElementTree.parse(tmp_path / "report.xml").getroot()
    assert (suite.get("failures"), suite.get("errors")) == ("0", "0")
    assert suite.find("testcase[@name='allocate-one']/system-out") is not None
    installed = [path.name for path in tmp_path.glob(".kubedev/lib/*/site-packages/*.dist-info")]
    assert installed
    assert not [name for name in installed if "jupyter" in name]
