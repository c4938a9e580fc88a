"""Tests for the wheel's contents and the behavior of an installed kubedev."""

import re
import shutil
import subprocess
import sys
import sysconfig
import zipfile
from pathlib import Path

import pytest

from kubedev.tools.notebooks import all_labs
from tests.compatibility.old_labs.exercises import FROZEN
from tests.conftest import ROOT
from tests.lab_server import LabServer
from tests.unit.test_manual_examples import python_examples

pytestmark = pytest.mark.slow


@pytest.fixture(scope="module")
def wheel(tmp_path_factory: pytest.TempPathFactory) -> Path:
    out = tmp_path_factory.mktemp("wheel")
    build = [sys.executable, "-m", "build", "--wheel", "--outdir", out, ROOT]
    ran = subprocess.run(build, capture_output=True, text=True)
    assert ran.returncode == 0, ran.stdout + ran.stderr
    (built,) = out.glob("*.whl")
    return built


@pytest.fixture(scope="module")
def installed(wheel: Path, tmp_path_factory: pytest.TempPathFactory) -> Path:
    """Create a virtual environment that has the wheel and the test dependencies, but not this checkout."""
    environment = tmp_path_factory.mktemp("environment")
    subprocess.run([sys.executable, "-m", "venv", environment], check=True)
    python = environment / "bin" / "python"
    where = [python, "-c", "import sysconfig; print(sysconfig.get_path('purelib'))"]
    site = Path(subprocess.run(where, capture_output=True, text=True, check=True).stdout.strip())
    subprocess.run([python, "-m", "pip", "install", "-q", "--no-deps", wheel], check=True)
    (site / "packages.pth").write_text(
        sysconfig.get_path("purelib"), "utf-8"
    )  # Nested .pth files aren't read, so an editable kubedev stays hidden.
    return environment


def test_labs_and_package_data_are_in_the_wheel(wheel: Path) -> None:
    names = set(zipfile.ZipFile(wheel).namelist())
    files = [
        path.relative_to(ROOT) for folder in ("kubedev", "labs") for path in (ROOT / folder).rglob("*.*")
    ]
    shipped = [
        file.as_posix() for file in files if not any(part.startswith((".", "__py")) for part in file.parts)
    ]
    missing = {f"kubedev/{name}" if name.startswith("labs/") else name for name in shipped} - names
    assert missing == set()
    assert {
        "kubedev/views/widgets/live.js",
        "kubedev/tools/jupyter/overrides.json",
        "kubedev/tools/jupyter/workspace.json",
    } <= names
    licenses = {name.rpartition("/")[2] for name in names if "/licenses/" in name}
    assert licenses == {"LICENSE", "LICENSE-labs"}
    assert not [name for name in names if name.startswith("tests/")]


def test_an_installed_kubedev_upgrades_copied_labs_and_keeps_edited_ones(
    installed: Path, tmp_path: Path
) -> None:
    here = tmp_path / "here"
    (here / "kubedev-labs").mkdir(parents=True)
    first = sorted((ROOT / "labs").glob("00-*.ipynb"))[0]
    mine = here / "kubedev-labs" / first.name
    for released in all_labs(FROZEN):
        shutil.copy(released, mine.parent)
    mine.write_text(mine.read_text("utf-8").replace("# 00 ", "# My own ", 1), "utf-8")
    kept = mine.read_text("utf-8")
    server = LabServer(None, tmp_path / "home", command=(str(installed / "bin" / "kubedev"),), cwd=here)
    assert server.page == first.name
    there = {file["name"] for file in server.api("/api/contents")["content"]}
    assert server.stop() == 0
    assert there >= {path.name for path in (ROOT / "labs").glob("*.ipynb")}
    assert mine.read_text("utf-8") == kept
    for lab in all_labs(packaged(installed))[1:]:
        assert (mine.parent / lab.name).read_bytes() == lab.read_bytes()
    assert (mine.parent / "docs/writing-a-lab.md").exists()


def packaged(installed: Path) -> Path:
    return next(installed.glob("lib/*/site-packages/kubedev/labs"))


def test_an_installed_kubedev_lists_the_course_and_makes_slides(installed: Path, tmp_path: Path) -> None:
    for arguments in (["course"], ["slides", "00", "--no-code"], ["reset", "00", "--yes"]):
        ran = subprocess.run(
            [installed / "bin/kubedev", *arguments], cwd=tmp_path, capture_output=True, text=True
        )
        assert ran.returncode == 0, ran.stdout + ran.stderr
    deck = next((tmp_path / "slides").glob("00-*.html")).read_text("utf-8")
    assert deck.index("talk question-slide") < deck.index("talk answer-slide")
    assert 'class="listing python"' not in deck


def test_an_edit_to_a_copied_lab_appears_in_its_deck(installed: Path, tmp_path: Path) -> None:
    original = all_labs(ROOT / "labs")[0]
    copy = tmp_path / "kubedev-labs" / original.name
    copy.parent.mkdir()
    copy.write_text(original.read_text("utf-8").replace("# Lab 00: ", "# Lab 00: Tuesday's class, "), "utf-8")
    subprocess.run([installed / "bin/kubedev", "slides", copy], cwd=tmp_path, capture_output=True, check=True)
    assert "Tuesday" in next((tmp_path / "slides").glob("00-*.html")).read_text("utf-8")


@pytest.fixture(scope="module")
def run_light(wheel, tmp_path_factory):
    """Return a function that runs Python in a new environment that has only kubedev and PyYAML."""
    folder = tmp_path_factory.mktemp("light")
    subprocess.run([sys.executable, "-m", "venv", "--without-pip", folder], check=True)
    python = folder / "bin/python"
    install = ["install", "-q", "--no-deps", "--no-compile", wheel, "PyYAML"]
    subprocess.run([sys.executable, "-m", "pip", "--python", python, *install], check=True)
    return lambda *args: subprocess.run([python, "-I", *args], cwd=folder, capture_output=True, text=True)


@pytest.mark.parametrize("page", ["core.md", "running.md"])
def test_the_core_and_a_cluster_need_only_pyyaml(run_light, page):
    program = "\n".join(python_examples(ROOT / "labs/docs" / page))
    ran = run_light("-c", program)
    assert (ran.returncode, ran.stderr) == (0, "")
    assert ran.stdout.splitlines() == re.findall(r"^# (.*)", program, re.M) != []


@pytest.mark.parametrize(
    ("arguments", "package"),
    [
        (["-c", "import kubedev; kubedev.Cluster().show()"], "ipython"),
        (["-c", "import kubedev; kubedev.Cluster().graph()"], "networkx"),
        (["-c", "import kubedev; kubedev.Cluster().pids()"], "grpcio"),
        (["-m", "kubedev", "progress"], "rich"),
    ],
)
def test_a_feature_whose_library_is_missing_says_what_to_install(run_light, arguments, package):
    ran = run_light(*arguments)
    assert ran.returncode != 0
    assert f"pip install {package}" in ran.stderr.splitlines()[-1]


def test_another_programs_missing_import_gets_pythons_own_error(run_light):
    ran = run_light("-c", "import kubedev, networkx")
    assert ran.stderr.splitlines()[-1] == "ModuleNotFoundError: No module named 'networkx'"
