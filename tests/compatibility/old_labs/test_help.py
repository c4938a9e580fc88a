"""Checks in released notebooks offer three hints, and the answer unless the folder is a student copy."""

from pathlib import Path
from typing import Any

import pytest

from kubedev.compat.old_lab import exercise_help
from kubedev.compat.old_lab.check import Checked
from kubedev.lab import progress_file
from tests.compatibility.old_labs.exercises import FROZEN, answers


@pytest.fixture
def in_cell(monkeypatch: pytest.MonkeyPatch) -> Any:
    """Make checks behave as if they ran in a given cell, without saving progress."""

    def enter_cell(cell: str, folder: Path) -> None:
        monkeypatch.chdir(folder)
        monkeypatch.setattr(progress_file, "running_cell_key", lambda: cell)
        monkeypatch.setattr(progress_file, "save_check", lambda *_: None)

    return enter_cell


def test_hints_and_the_answer_are_nested_in_order(in_cell: Any) -> None:
    in_cell("02-exercise-2-check", FROZEN)
    html = Checked(["a dial fails"])._repr_html_()
    assert (
        html.index("Help 1 of 3")
        < html.index("Help 2 of 3")
        < html.index("Help 3 of 3")
        < html.index("The answer")
    )
    assert html.endswith("</details>" * 4 + "</div>")
    assert answers("02-registration")[1].strip().replace('"', "&quot;") in html
    solved = Checked([])._repr_html_()
    assert "Help" not in solved, "a passed check needs no hints"
    assert "The answer" in solved


def test_a_student_copy_offers_only_hints(in_cell: Any, tmp_path: Path) -> None:
    (tmp_path / ".kubedev-student").touch()
    in_cell("02-exercise-2-check", tmp_path)
    html = Checked(["a dial fails"])._repr_html_()
    assert "Help 3 of 3" in html
    assert "The answer" not in html
    assert "<details" not in Checked([])._repr_html_()


def test_custom_check_has_no_hints(in_cell: Any) -> None:
    in_cell("02-my-own", FROZEN)
    assert "<details" not in Checked(["no"])._repr_html_()
    assert exercise_help.answer("77-exercise-1-check", FROZEN / "answers") == ""
