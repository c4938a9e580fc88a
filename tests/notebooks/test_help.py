"""Every exercise of every lab has help in three steps, and an answer after them where the answers are."""

import re
from pathlib import Path
from typing import Any

import pytest

from kubedev.lab import exercise_help, progress_file
from kubedev.lab.check import Checked
from kubedev.tools.lab import student_labs
from kubedev.tools.notebooks import all_labs, read_notebook
from tests.conftest import ROOT
from tests.notebooks.exercises import answers

LABS = all_labs(ROOT / "labs")
each_lab = pytest.mark.parametrize("lab", LABS, ids=lambda path: path.stem[:2])


def checks(lab: Path) -> list[str]:
    """The cells with a lab's checks, in their order."""
    cells = [cell.id for cell in read_notebook(lab).cells if cell.cell_type == "code"]
    return [f"{lab.name[:2]}-{cell}" for cell in cells if cell.split("-")[-1] == "check"]


@each_lab
def test_every_exercise_has_three_steps_of_help(lab: Path) -> None:
    number, wanted = lab.name[:2], checks(lab)
    lacking = [cell for cell in wanted if len(exercise_help.steps(cell)) < 3]
    assert not lacking, (
        f"lab {number}: write help.CELL.1 (where to look), .2 (the rule), .3 (what to change): {lacking}"
    )
    assert exercise_help.exercises(number) == wanted, "in the order of the exercises, and none too many"
    texts = [text for cell in wanted for text in exercise_help.steps(cell)]
    assert len(set(texts)) == 3 * len(wanted), "each of them says something else"
    assert all(30 < len(text) < 400 for text in texts)


@each_lab
def test_every_exercise_has_an_answer_and_no_help_gives_it_away(lab: Path) -> None:
    sections = re.split(
        r"^## .*★.*\n", (lab.parent / f"answers/{lab.name[:2]}.md").read_text("utf-8"), flags=re.M
    )
    assert len(sections) - 1 == len(checks(lab)), "a part with stars for each exercise, in the same order"
    for cell in checks(lab):
        code = re.findall(r"```python\n(.*?)```", exercise_help.answer(cell, lab.parent / "answers"), re.S)
        assert code, f"{cell}: no code in its answer"
        first, *later = exercise_help.steps(cell)
        for line in (line.strip() for block in code for line in block.splitlines()):
            assert len(line) < 9 or line not in first, cell
        assert not any("".join(block.split()) in "".join(text.split()) for block in code for text in later), (
            cell
        )


@pytest.fixture
def in_cell(monkeypatch: pytest.MonkeyPatch) -> Any:
    """Have the checks believe that they stand in a cell, and keep no record."""

    def be(cell: str, folder: Path) -> None:
        monkeypatch.chdir(folder)
        monkeypatch.setattr(progress_file, "cell", lambda: cell)
        monkeypatch.setattr(progress_file, "checked", lambda *_: None)

    return be


def test_a_check_folds_each_step_into_the_one_before_it_and_the_answer_into_the_last(in_cell: Any) -> None:
    in_cell("02-exercise-2-check", ROOT / "labs")
    said = Checked(["a dial fails"])._repr_html_()
    assert (
        said.index("Help 1 of 3")
        < said.index("Help 2 of 3")
        < said.index("Help 3 of 3")
        < said.index("The answer")
    )
    assert said.endswith("</details>" * 4 + "</div>")
    assert answers("02-registration")[1].strip().replace('"', "&quot;") in said
    solved = Checked([])._repr_html_()
    assert "Help" not in solved, "who is done needs none"
    assert "The answer" in solved


def test_a_students_copy_has_the_help_and_no_answer(in_cell: Any, tmp_path: Path) -> None:
    in_cell("02-exercise-2-check", student_labs(tmp_path / "room"))
    said = Checked(["a dial fails"])._repr_html_()
    assert "Help 3 of 3" in said
    assert "The answer" not in said
    assert "<details" not in Checked([])._repr_html_()


def test_a_readers_own_check_has_no_help(in_cell: Any) -> None:
    in_cell("02-my-own", ROOT / "labs")
    assert "<details" not in Checked(["no"])._repr_html_()
    assert exercise_help.answer("77-exercise-1-check", ROOT / "labs/answers") == ""
