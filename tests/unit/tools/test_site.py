"""The browser-only version: which packages it loads and when, and the errors when it can't be built."""

import json
import zipfile
from pathlib import Path

import pytest

from kubedev.course import load_lesson
from kubedev.lab.teaching.lesson import STUDENT_VARIABLE
from kubedev.tools.site.command import main
from kubedev.tools.site.pyodide import (
    CORE_FILES,
    DEFERRED_PACKAGES,
    NotPyodideError,
    fetch_lock,
    kernel_settings,
)
from kubedev.tools.site.wheels import (
    KUBEDEV_DISTRIBUTION,
    Wheel,
    build_wheel,
    resolve_dependencies,
    split_unused,
)
from tests.conftest import ROOT

PYTHON = "3.14"


def test_browser_dependencies_exclude_native_and_server_packages() -> None:
    needed = set(resolve_dependencies([KUBEDEV_DISTRIBUTION], PYTHON))
    assert needed >= {"ipywidgets", "anywidget", "networkx", "plotly", "pyyaml", "protobuf"}
    assert needed.isdisjoint({"grpcio", "watchfiles", "jupyterlab", "ipykernel", "numpy", "msgspec", "rich"})


def test_browser_wheel_contains_the_package_and_the_labs(tmp_path: Path) -> None:
    wheel = build_wheel(KUBEDEV_DISTRIBUTION, tmp_path, PYTHON)
    names = set(zipfile.ZipFile(tmp_path / wheel.file).namelist())
    modules = {path.relative_to(ROOT).as_posix() for path in (ROOT / "kubedev").rglob("*.py")}
    assert modules <= names
    assert {
        f"kubedev/{path.relative_to(ROOT).as_posix()}" for path in (ROOT / "labs").glob("*.ipynb")
    } <= names
    assert not [name for name in names if "__pycache__" in name]
    assert wheel.modules == ("kubedev",)


def test_browser_wheel_has_no_native_extensions(tmp_path: Path) -> None:
    names = zipfile.ZipFile(tmp_path / build_wheel("protobuf", tmp_path, PYTHON).file).namelist()
    assert "google/protobuf/message.py" in names
    assert not [name for name in names if name.endswith((".so", ".pyd"))]


def test_chart_and_graph_libraries_are_loaded_lazily() -> None:
    wheels = [
        Wheel(name, "1", f"{name}.whl", "", (), (name,))
        for name in ("ipywidgets", KUBEDEV_DISTRIBUTION, *DEFERRED_PACKAGES)
    ]
    options = kernel_settings(wheels, PYTHON, own=True)["loadPyodideOptions"]
    assert isinstance(options, dict)
    assert options["packages"] == ["ipywidgets", KUBEDEV_DISTRIBUTION]


def test_an_unused_package_moves_to_its_own_archive(tmp_path: Path) -> None:
    wheel = build_wheel("parso", tmp_path, PYTHON)
    before = set(zipfile.ZipFile(tmp_path / wheel.file).namelist())
    rest, part = split_unused(wheel, tmp_path, "parso.python")
    kept, moved = (set(zipfile.ZipFile(tmp_path / each.file).namelist()) for each in (rest, part))
    assert moved == {name for name in before if name.startswith("parso/python/")}
    assert kept == before - moved
    assert (rest.modules, part.modules) == (("parso",), ("parso.python",))


def test_a_package_that_is_imported_at_startup_stays_in_its_wheel(tmp_path: Path) -> None:
    wheel = build_wheel("parso", tmp_path, PYTHON)
    with zipfile.ZipFile(tmp_path / wheel.file, "a") as archive:
        archive.writestr("parso/python/tree.pyc", b"")
    assert split_unused(wheel, tmp_path, "parso.python") == [wheel]
    assert "parso/python/parser.py" in zipfile.ZipFile(tmp_path / wheel.file).namelist()


def test_without_a_local_copy_pyodide_is_loaded_from_the_lock_files_address(tmp_path: Path) -> None:
    there = tmp_path / "there"
    there.mkdir()
    micropip = {"version": "1", "file_name": "micropip-1-py3-none-any.whl", "sha256": "12"}
    (there / "pyodide-lock.json").write_text(
        json.dumps({"info": {}, "packages": {"micropip": micropip}}), "utf-8"
    )
    address = (there / "pyodide-lock.json").as_uri()
    wheel = fetch_lock(address, tmp_path / "static")
    assert wheel.file == (there / "micropip-1-py3-none-any.whl").as_uri()
    assert (tmp_path / "static" / "pyodide-lock.json").is_file()
    assert "pyodideUrl" not in kernel_settings([wheel], PYTHON, own=False)


def test_address_without_pyodide_suggests_the_pyodide_flag(tmp_path: Path) -> None:
    with pytest.raises(NotPyodideError, match=r"nothing.json.*--pyodide DIR"):
        fetch_lock((tmp_path / "nothing.json").as_uri(), tmp_path)


def test_nonempty_output_folder_is_rejected_and_left_alone(
    tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    (tmp_path / "mine").write_text("mine", "utf-8")
    with pytest.raises(SystemExit, match="2"):
        main(["--out", str(tmp_path), "--pyodide", str(tmp_path)])
    assert f"{tmp_path}: the output folder must be new or empty" in capsys.readouterr().err
    assert [path.name for path in tmp_path.iterdir()] == ["mine"]


def test_incomplete_pyodide_folder_lists_the_missing_files(
    tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    for name in CORE_FILES[1:]:
        (tmp_path / name).touch()
    with pytest.raises(SystemExit, match="2"):
        main(["--out", str(tmp_path / "out"), "--pyodide", str(tmp_path)])
    error = capsys.readouterr().err
    assert str(tmp_path) in error
    assert "pyodide.mjs, micropip-*.whl" in error
    assert not (tmp_path / "out").exists()


def test_an_unknown_lab_is_reported_before_anything_is_written(tmp_path: Path, capsys) -> None:
    with pytest.raises(SystemExit, match="2"):
        main(["97", "--out", str(tmp_path / "out"), "--pyodide", str(tmp_path)])
    assert "'97'" in capsys.readouterr().err
    assert not (tmp_path / "out").exists()


def test_the_kernel_of_a_student_site_hides_solutions(tmp_path: Path, monkeypatch) -> None:
    def node_status(health): ...

    monkeypatch.chdir(tmp_path)
    assert load_lesson("00").check(node_status).solution
    options = kernel_settings([], PYTHON, own=True, variables={STUDENT_VARIABLE: "1"})["loadPyodideOptions"]
    monkeypatch.setenv(STUDENT_VARIABLE, options["env"][STUDENT_VARIABLE])
    assert not load_lesson("00").check(node_status).solution
