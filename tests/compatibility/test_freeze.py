"""`freeze` records a commit with that commit's own code, and never leaves a folder half written or changed."""

import gzip
import json
import shutil

import pytest

from tests.compatibility.freeze import freeze, git
from tests.compatibility.frozen_notebooks import latest_copy
from tests.compatibility.releases import COMMITS
from tests.conftest import ROOT
from tests.support.system import needs_checkout, needs_unix_sockets

pytestmark = needs_checkout

UNCHANGED, CHANGED = "09-fits.ipynb", "10-cycle.ipynb"


@pytest.fixture
def released(tmp_path):
    (tmp_path / "released").mkdir()
    return tmp_path / "released"


@pytest.fixture
def repository(tmp_path):
    """Today's package with two labs, as the latest release had them."""
    folder = tmp_path / "repository"
    shutil.copytree(ROOT / "kubedev", folder / "kubedev", ignore=shutil.ignore_patterns("__pycache__"))
    shutil.copytree(latest_copy("manifests", COMMITS), folder / "labs/manifests")
    for name in (UNCHANGED, CHANGED):
        shutil.copy(latest_copy(name, COMMITS), folder / "labs")
    git(folder, "init")
    return folder


def edit(file, old, new):
    text = file.read_text("utf-8")
    assert old in text
    file.write_text(text.replace(old, new), "utf-8")


def commit(repository):
    git(repository, "add", ".")
    settings = "user.name=Test", "user.email=test@example.com", "commit.gpgsign=false"
    git(repository, *(word for setting in settings for word in ("-c", setting)), "commit", "-m", "Release")
    return git(repository, "rev-parse", "HEAD")[:8]


def contents(folder):
    return {file: file.read_bytes() for file in folder.rglob("*") if file.is_file()}


@pytest.mark.slow
@needs_unix_sockets
def test_a_commit_is_recorded_with_its_own_code_and_only_once(repository, released):
    (repository / "kubedev/extra.py").write_text('__all__ = ["ANSWER"]\nANSWER = 42\n', "utf-8")
    edit(repository / "kubedev/course/lab10/__init__.py", "answer=starts", 'answer="now"')
    edit(repository / "kubedev/course/lab10/__init__.py", 'Choice("never", "It', 'Choice("never", "No", "It')
    edit(repository / "labs" / CHANGED, "lab.progress()", "print(1)")
    edit(repository / "labs" / UNCHANGED, "## Summary", "## In short")
    name = commit(repository)
    (repository / "kubedev/uncommitted.py").touch()

    assert f'"{name}",' in freeze("HEAD", repository, released)
    folder = released / name
    assert "kubedev.extra:ANSWER" in json.loads(gzip.decompress((folder / "exports.json.gz").read_bytes()))
    assert "kubedev.uncommitted" not in (folder / "modules.txt").read_text("utf-8")
    results = json.loads((folder / "notebooks.json").read_text("utf-8"))
    assert results[CHANGED]["correct"]["after-reconfiguring"] == "It starts right away"
    assert results[UNCHANGED]["checks"]
    assert [file.name for file in (folder / "labs").iterdir()] == [CHANGED]

    (folder / "shown.json").write_text("added by hand", "utf-8")
    before = contents(released)
    freeze(name, repository, released)
    assert contents(released) == before

    (folder / "modules.txt").write_text("another recording", "utf-8")
    before = contents(released)
    with pytest.raises(SystemExit, match=r"modules\.txt"):
        freeze(name, repository, released)
    assert contents(released) == before


@pytest.mark.slow
def test_a_notebook_that_fails_leaves_nothing_behind(repository, released):
    edit(repository / "labs" / UNCHANGED, "%load_ext kubedev", "1 / 0")
    name = commit(repository)
    with pytest.raises(SystemExit, match=name):
        freeze(name, repository, released)
    assert list(released.iterdir()) == []


def test_an_unknown_commit_leaves_nothing_behind(released):
    with pytest.raises(SystemExit, match="no-such-release"):
        freeze("no-such-release", ROOT, released)
    assert list(released.iterdir()) == []
