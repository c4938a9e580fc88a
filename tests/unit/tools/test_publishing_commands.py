"""The commands in the manual's pages on publishing. tests/browser/test_site.py builds the site with the others."""

import os
import shutil
import subprocess
import sys
import tomllib

from tests.support.manual_commands import ROOT, commands
from tests.support.system import needs_git


def test_the_manuals_command_sets_the_address(tmp_path):
    for name in ("kubedev", "labs"):
        shutil.copytree(ROOT / name, tmp_path / name)
    for name in ("README.md", "pyproject.toml"):
        shutil.copy(ROOT / name, tmp_path)
    ((program, *arguments),) = commands("publishing.md")
    assert program == ".venv/bin/python"  # The README never activates this environment.
    arguments = [argument.replace("OWNER/NAME", "ada/labs") for argument in arguments]
    environment = {**os.environ, "PYTHONPATH": str(tmp_path)}
    subprocess.run([sys.executable, *arguments], cwd=tmp_path, env=environment, check=True)
    for name in ("pyproject.toml", "README.md", "labs/README.md", "labs/docs/why.md"):
        assert "ada/labs" in (tmp_path / name).read_text("utf-8")


def test_the_manual_installs_an_extra_that_exists_and_builds_the_site_as_the_workflow_does():
    _, install, download, build, _ = commands("website.md")
    extras = tomllib.loads((ROOT / "pyproject.toml").read_text("utf-8"))["project"]["optional-dependencies"]
    assert install[-1] in {f".[{extra}]" for extra in extras}
    workflow = (ROOT / ".github" / "workflows" / "pages.yml").read_text("utf-8")
    assert all(" ".join(command) in workflow for command in (download, build))


@needs_git
def test_git_ignores_what_the_manuals_commands_build_but_not_their_source(tmp_path):
    shutil.copy(ROOT / ".gitignore", tmp_path)
    built = ["site/index.html", "pyodide/pyodide.js", "slides/talk.html"]
    source = ["kubedev/tools/site/command.py", "kubedev/tools/slides/command.py"]
    subprocess.run(["git", "init", "-q"], cwd=tmp_path, check=True)
    ignored = subprocess.check_output(["git", "check-ignore", *built, *source], cwd=tmp_path, text=True)
    assert ignored.split() == built
