"""The files that Binder builds from, and the README badge that links to it."""

import os
import re
import shutil
import subprocess
import sys
import sysconfig
import tomllib
from pathlib import Path
from urllib.parse import quote

import pytest
from packaging.requirements import Requirement
from packaging.utils import canonicalize_name

from kubedev.lab.teaching.lesson import STUDENT_MARKER
from kubedev.tools import badge as badge_command
from kubedev.tools import repository as repository_module
from kubedev.tools.badge import with_address
from kubedev.tools.course_outline import course
from kubedev.tools.course_page import with_lab_tables
from kubedev.tools.notebooks import is_note, read_notebook
from kubedev.tools.repository import OWNER_PLACEHOLDER, github_pages_link, repository
from tests.conftest import ROOT
from tests.lab_server import private_environment
from tests.support.system import needs_checkout

PROJECT = tomllib.loads((ROOT / "pyproject.toml").read_text("utf-8"))["project"]
PINS = (ROOT / "binder" / "requirements.txt").read_text("utf-8").splitlines()
FIRST = ROOT / "labs" / "00-one-pod-one-gpu.ipynb"


def test_every_package_is_pinned_and_none_is_local() -> None:
    """See https://github.com/pyiron/pyiron_base/issues/1427"""
    assert [line for line in PINS if not re.fullmatch(r"[a-z0-9.-]+==[0-9][0-9a-z.]*", line)] == []


def test_pins_satisfy_the_declared_dependencies() -> None:
    """See https://github.com/pyiron/pyiron_base/issues/1427"""
    pinned = dict(line.split("==") for line in PINS)
    for dependency in map(Requirement, PROJECT["dependencies"]):
        version = pinned[canonicalize_name(dependency.name)]
        assert dependency.specifier.contains(version), f"{dependency} is pinned to {version}"


def test_the_notebook_package_of_binders_image_is_pinned_to_match_jupyterlab() -> None:
    """Notebook 7.x only works with JupyterLab 4.x. The slow test below checks the exact ranges."""
    pinned = dict(line.split("==") for line in PINS)
    assert pinned["notebook"].split(".")[1] == pinned["jupyterlab"].split(".")[1]


def test_python_is_pinned_to_a_supported_version() -> None:
    """See https://github.com/pyiron/pyiron_base/issues/1427"""
    runtime = (ROOT / "binder" / "runtime.txt").read_text("utf-8").strip()
    version = re.fullmatch(r"python-(3\.\d+)", runtime)
    assert version
    assert Requirement(f"python{PROJECT['requires-python']}").specifier.contains(version[1])


def test_postbuild_does_not_build_jupyterlab_extensions() -> None:
    """See https://github.com/pyiron/pyiron_base/issues/1427"""
    script = ROOT / "binder" / "postBuild"
    assert os.access(script, os.X_OK)
    text = script.read_text("utf-8")
    assert "pip install --no-deps ." in text
    assert "labextension" not in text
    assert "lab build" not in text


def test_badge_links_to_the_repository_in_pyproject() -> None:
    address, readme = PROJECT["urls"]["Repository"], (ROOT / "README.md").read_text("utf-8")
    is_placeholder = address.split("/")[3] == OWNER_PLACEHOLDER
    assert binder_links(readme) == ([] if is_placeholder else [link_to(address)])


def test_setting_the_address_replaces_the_badge() -> None:
    readme = (ROOT / "README.md").read_text("utf-8")
    for address in ("https://github.com/ada/labs", "https://github.com/bob/other"):
        readme = with_address(readme, address)
        assert binder_links(readme) == [link_to(address)]


def test_each_lab_has_its_badge_once_there_is_an_address() -> None:
    text, labs = (ROOT / "labs" / "README.md").read_text("utf-8"), course(ROOT / "labs")
    assert len(binder_links(text)) == (len(labs) if repository() else 0)
    with_badges = with_lab_tables(text, labs, "https://github.com/ada/labs")
    links = binder_links(with_badges)
    assert links[0] == link_to("https://github.com/ada/labs")
    assert [link.rpartition("%2F")[2] for link in links] == [f"{lab.name}.ipynb" for lab in labs]
    assert with_lab_tables(with_badges, labs, "") == with_lab_tables(text, labs, ""), (
        "badges must be removed too"
    )


@pytest.fixture
def checkout(tmp_path, monkeypatch):
    shutil.copytree(ROOT / "labs", tmp_path / "labs")
    for name in ("README.md", "pyproject.toml"):
        shutil.copy(ROOT / name, tmp_path)
    for module in (badge_command, repository_module):
        monkeypatch.setattr(module, "ROOT", tmp_path)
    return tmp_path


def published_texts(folder):
    return [(folder / name).read_text("utf-8") for name in ("README.md", "labs/README.md", "pyproject.toml")]


@pytest.mark.parametrize("given", ["https://github.com/ada/labs/", "git@github.com:ada/labs.git"])
def test_one_command_replaces_the_address_everywhere(checkout, given) -> None:
    for address in ("https://github.com/earlier-owner/other", given):
        assert badge_command.main([address]) == 0
    readme, course_page, _ = texts = published_texts(checkout)
    assert repository() == "https://github.com/ada/labs"
    assert binder_links(readme) == binder_links(course_page)[:1] == [link_to("https://github.com/ada/labs")]
    assert "(https://ada.github.io/labs/)" in readme
    authors = (checkout / "labs/docs/plugin-authors.md").read_text("utf-8")
    assert '"git+https://github.com/ada/labs"' in authors
    assert '"git+https://github.com/ada/labs"' in (checkout / "labs/docs/why.md").read_text("utf-8")
    assert "earlier-owner" not in "".join([*texts, authors])


@pytest.mark.parametrize(
    "given",
    ["ada/labs", "https://github.com/OWNER/NAME", "https://github.com/ada/labs/tree/main", "no markers"],
)
def test_a_bad_address_or_a_damaged_page_changes_nothing(checkout, given) -> None:
    if given == "no markers":
        (checkout / "labs/README.md").write_text("# The labs", "utf-8")
        given = "https://github.com/ada/labs"
    before = published_texts(checkout)
    with pytest.raises(SystemExit, match="2"):
        badge_command.main([given])
    assert published_texts(checkout) == before


def test_an_owners_own_site_is_at_the_root_of_its_host() -> None:
    assert github_pages_link("https://github.com/Ada/ada.github.io").endswith("(https://ada.github.io/)")


def test_an_installed_wheel_reads_the_address_from_its_metadata(tmp_path, monkeypatch) -> None:
    (tmp_path / "kubedev/labs").mkdir(parents=True)
    monkeypatch.setattr(repository_module, "ROOT", tmp_path)
    metadata = tmp_path / "kubedev_lab-1.0.dist-info/METADATA"
    metadata.parent.mkdir()
    for owner, expected in (("ada", "https://github.com/ada/labs"), (OWNER_PLACEHOLDER, "")):
        metadata.write_text(
            f"Name: kubedev-lab\nProject-URL: Repository, https://github.com/{owner}/labs\n", "utf-8"
        )
        assert repository() == expected


def binder_links(readme: str) -> list[str]:
    return re.findall(r"https://mybinder\.org/v2/[^)\s]*", readme)


def link_to(address: str) -> str:
    path = quote(f"lab/tree/labs/{FIRST.name}", safe="")
    where = address.removeprefix("https://github.com/")
    return f"https://mybinder.org/v2/gh/{where}/HEAD?urlpath={path}"


@needs_checkout
def test_repository_address_appears_only_in_files_that_the_badge_command_updates() -> None:
    address = re.compile(r"github\.com/[^/\s]+/kubedev\b")
    listed = subprocess.run(
        ["git", "ls-files", ":!tests"], cwd=ROOT, capture_output=True, text=True, check=True
    ).stdout.split("\n")
    texts = {name: (ROOT / name).read_text("utf-8", "replace") for name in listed if (ROOT / name).is_file()}
    found = {name for name, text in texts.items() if address.search(text)}
    assert found <= {"pyproject.toml", "labs/docs/plugin-authors.md", "labs/docs/why.md"}, (
        "the badge command must update each one"
    )


@needs_checkout
@pytest.mark.slow
@pytest.mark.timeout(1200)
def test_fresh_binder_environment_runs_lab_00(tmp_path: Path) -> None:
    """See https://github.com/pyiron/pyiron_base/issues/1427"""
    source = tmp_path / "repo"
    subprocess.run(["git", "clone", "-q", ROOT, source], check=True)
    environment = tmp_path / "environment"
    subprocess.run([sys.executable, "-m", "venv", environment], check=True)
    path = f"{environment / 'bin'}{os.pathsep}{os.environ['PATH']}"
    home = {**private_environment(tmp_path / "home"), "PATH": path}

    def run(*command: str | Path) -> str:
        ran = subprocess.run(command, cwd=source, env=home, capture_output=True, text=True)
        assert ran.returncode == 0, ran.stdout + ran.stderr
        return ran.stdout

    pip = environment / "bin" / "pip"
    run(pip, "install", "-q", "-r", "binder/requirements.txt")
    run("binder/postBuild")
    run(pip, "check")
    settings = environment / "share" / "jupyter" / "lab" / "settings" / "overrides.json"
    assert settings.read_text("utf-8") == (
        ROOT / "kubedev" / "tools" / "jupyter" / "overrides.json"
    ).read_text("utf-8")
    assert '"collapsed"' in run(environment / "bin" / "jupyter", "lab", "workspaces", "export")
    output = run(environment / "bin" / "kubedev", "run", f"labs/{FIRST.name}")
    assert re.fullmatch(rf"{FIRST.stem}  [0-9.]+ s  ok\n", output)


@pytest.mark.parametrize("for_students", [False, True])
@pytest.mark.slow
def test_an_image_has_instructor_material_unless_it_is_built_for_students(for_students, tmp_path):
    for folder in ("labs", "binder"):
        shutil.copytree(ROOT / folder, tmp_path / folder)
    if for_students:
        (tmp_path / "binder/student").touch()
    environment = {**os.environ, "PATH": sysconfig.get_path("scripts") + os.pathsep + os.environ["PATH"]}
    subprocess.run(["sh", "binder/use-student-labs"], cwd=tmp_path, env=environment, check=True)
    cells = read_notebook(tmp_path / "labs" / FIRST.name).cells
    assert any(map(is_note, cells)) != for_students
    assert (tmp_path / "labs/teaching.md").exists() != for_students
    assert (tmp_path / "labs" / STUDENT_MARKER).exists() == for_students


def test_the_sites_pins_add_its_extra_to_binders() -> None:
    lines = (ROOT / ".github" / "site-constraints.txt").read_text("utf-8").splitlines()
    pinned = dict(line.split("==") for line in [*PINS, *lines])
    assert len(pinned) == len(PINS) + len(lines)
    for dependency in map(Requirement, PROJECT["optional-dependencies"]["site"]):
        assert dependency.specifier.contains(pinned[canonicalize_name(dependency.name)])
