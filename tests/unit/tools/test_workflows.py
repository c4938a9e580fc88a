"""The GitHub workflows are valid, and they name files and commands that exist."""

import re
import shutil
import subprocess
import tomllib

import pytest
import yaml

from kubedev.__main__ import COMMANDS
from tests.conftest import ROOT

FILES = sorted((ROOT / ".github" / "workflows").glob("*.yml"))
WORKFLOWS = {file.stem: yaml.safe_load(file.read_text("utf-8")) for file in FILES}


@pytest.mark.skipif(not shutil.which("actionlint"), reason="actionlint isn't on the PATH")
def test_actionlint_accepts_the_workflows():
    done = subprocess.run(["actionlint", *FILES], cwd=ROOT, capture_output=True, text=True)
    assert done.returncode == 0, done.stdout + done.stderr


def test_pages_deploys_only_from_the_default_branch():
    pages = WORKFLOWS["pages"]
    assert list(pages[True]["push"]) == ["branches"]  # YAML reads the key `on` as True
    assert all("default_branch" in job["if"] for job in pages["jobs"].values())


def test_the_steps_name_files_and_commands_that_exist():
    jobs = [job for workflow in WORKFLOWS.values() for job in workflow["jobs"].values()]
    script = "\n".join(step.get("run", "") for job in jobs for step in job["steps"])
    paths = re.findall(r"(?:tests|\.ci)/[\w/]+", script)
    paths += [module.replace(".", "/") + ".py" for module in re.findall(r"python -m (\S+)", script)]
    assert ".ci/run" in paths
    assert [path for path in paths if not (ROOT / path).exists()] == []
    assert {"run", "site"} <= set(re.findall(r"^kubedev (\S+)", script, re.M)) <= set(COMMANDS)


def test_the_oldest_and_the_newest_listed_python_are_tested():
    project = tomllib.loads((ROOT / "pyproject.toml").read_text("utf-8"))["project"]
    listed = re.findall(r"Python :: (3\.\d+)", " ".join(project["classifiers"]))
    assert project["requires-python"] == f">={listed[0]}"
    assert WORKFLOWS["tests"]["jobs"]["quick"]["strategy"]["matrix"]["python"] == [listed[0], listed[-1]]
