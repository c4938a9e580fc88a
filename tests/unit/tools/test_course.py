"""The course outline and plans, links to sections, `kubedev progress` and `kubedev reset`."""

import json
import os
import re
from pathlib import Path
from types import SimpleNamespace

import nbformat
import pytest

from kubedev.compat.old_lab.check import Checked
from kubedev.lab import Choice, Lesson, Question, predict, progress_file
from kubedev.tools import course_page, notebooks, progress, reset
from kubedev.tools import lab as lab_tool
from kubedev.tools.course_outline import course, read_outline
from kubedev.tools.course_page import BEGIN, END, labs_table, plans, with_lab_tables, with_plans, write_pages
from kubedev.tools.notebooks import all_labs, find, section_cell
from kubedev.tools.repository import repository
from tests.compatibility.old_labs.exercises import FROZEN
from tests.conftest import ROOT

LABS = ROOT / "labs"


def lab_with(*cells, **metadata):
    made = [nbformat.v4.new_markdown_cell(source, id=f"cell-{n}") for n, source in enumerate(cells)]
    return nbformat.v4.new_notebook(cells=made, metadata=metadata)


def test_time_and_prerequisites_come_from_the_metadata() -> None:
    facts = {"minutes": 30, "prerequisites": ["00", "04"], "summary": "Learn a | b."}
    words = " word" * 1000
    notebook = lab_with(
        "# Lab 90: Mine",
        f"## One\n{words}",
        f"## Two\n{words * 2}",
        f"## Going deeper\n{words}",
        kubedev=facts,
    )
    lab = read_outline("90-mine", notebook)
    assert (lab.title, lab.minutes, lab.prerequisites) == ("Lab 90: Mine", 30, ("00", "04"))
    assert [round(section.minutes) for section in lab.sections] == [0, 10, 20, 10]
    assert r"| [Lab 90: Mine](90-mine.ipynb) | 30 | 00, 04 | Learn a \| b. |" in labs_table([lab])


def test_released_lab_gives_time_and_prerequisites_in_its_first_cell() -> None:
    lab = course(FROZEN)[9]  # "40 minutes. Labs 00 and 01 are a good start, and not needed."
    assert (lab.minutes, lab.prerequisites) == (40, ("00", "01"))


@pytest.mark.parametrize("metadata", ["30", {"minutes": "30"}, {"minutes": -1}, {"prerequisites": "00"}])
def test_invalid_metadata_is_reported(metadata) -> None:
    with pytest.raises(notebooks.BadNotebookError, match="90-mine has invalid"):
        read_outline("90-mine", lab_with("# Mine", kubedev=metadata))


def test_the_plans_fit_their_time_and_the_weeks_cover_every_lab() -> None:
    labs = course(LABS)
    assert all(lab.minutes for lab in labs)
    half, day, weeks = (plans(labs)[name] for name in ("half", "day", "weeks"))
    assert sum(lab.minutes for lab in half[0]) <= 3 * 60
    assert sum(lab.minutes for session in day for lab in session) <= 6 * 60
    assert [lab for session in weeks for lab in session] == labs
    assert len(weeks) == 7
    mine = read_outline("90-mine", lab_with("# Mine", kubedev={"minutes": 30}))
    assert plans([*labs, mine]) == plans(labs)


def test_writing_the_course_page_only_changes_the_text_between_the_markers() -> None:
    page = with_lab_tables(f"before\n{BEGIN}\nstale\n{END}\nafter", course(LABS), "")
    assert (page.splitlines()[0], page.splitlines()[-1], "stale" in page) == ("before", "after", False)
    assert all(f"({lab.name})" in page for lab in all_labs(LABS))
    assert with_lab_tables(page, course(LABS), "") == page


def test_each_lab_is_listed_under_its_part_and_the_shortest_path_is_marked() -> None:
    labs = course(LABS)
    _, *parts = with_lab_tables(BEGIN + END, labs, "").split("\n### ")
    listed = [(part.splitlines()[0], name) for part in parts for name in re.findall(r"\((\S+)\.ipynb", part)]
    assert listed == [(lab.part, lab.name) for lab in labs]
    assert re.findall(r"\((\d\d)\S+\) ★", "".join(parts)) == ["00", "03", "04", "09"]


def test_the_command_groups_the_labs_into_parts(capsys, monkeypatch) -> None:
    monkeypatch.setenv("COLUMNS", "250")
    assert course_page.main([]) == 0
    out = capsys.readouterr().out
    expected = dict.fromkeys(text for lab in course(LABS) for text in (lab.part, lab.title))
    places = [out.index(f"\n {text} ") for text in expected]
    assert places == sorted(places)


def test_no_plan_has_a_lab_without_its_prerequisites() -> None:
    needs = {lab.number: set(lab.prerequisites) for lab in course(LABS)}
    for plan in (course_page.SHORTEST_PATH, course_page.FULL_DAY_LABS, *course_page.TOPICS.values()):
        assert all(needs[number] <= set(plan[:index]) for index, number in enumerate(plan)), plan


def test_the_course_pages_paths_include_their_prerequisites() -> None:
    needs = {lab.number: set(lab.prerequisites) for lab in course(LABS)}
    table = (LABS / "README.md").read_text("utf-8").partition("| Path |")[2].partition("\n\n")[0]
    paths = [re.findall(r"\[(\d\d)\]", row) for row in table.splitlines()[2:]]
    assert len(paths) == 3
    assert all(needs[number] <= set(path[:index]) for path in paths for index, number in enumerate(path))


@pytest.mark.parametrize("length", [90, 180])
def test_a_workshop_fills_its_time_and_leaves_newcomers_room_for_the_sections_that_it_keeps(length) -> None:
    labs = {f"Lab {lab.number}": lab for lab in course(LABS)}
    plan = (
        (LABS / "teaching.md").read_text("utf-8").partition(f"### A {length}-minute")[2].partition("###")[0]
    )
    elapsed = 0
    for start, minutes, what, skip in re.findall(r"^\| (\d:\d\d) \| (\d+) \| (.+?) \|(.*)\|$", plan, re.M):
        assert start == f"{elapsed // 60}:{elapsed % 60:02}"
        elapsed += int(minutes)
        if what in labs:
            sections = {section.title: section.minutes for section in labs[what].sections}
            skipped = sum(sections[title] for title in skip.strip().split("; "))
            assert (labs[what].minutes - skipped) * 1.3 <= int(minutes), what
    assert elapsed == length


def test_the_committed_tables_are_up_to_date() -> None:
    readme, guide = ((LABS / name).read_text("utf-8") for name in ("README.md", "teaching.md"))
    assert readme == with_lab_tables(readme, course(LABS), repository()), "run `kubedev course --write`"
    assert guide == with_plans(guide, course(LABS)), "run `kubedev course --write`"


@pytest.mark.parametrize("guide", ["no markers", f"{BEGIN} my text", f"{END} my text {BEGIN}"])
def test_nothing_is_written_if_a_page_has_lost_a_marker(guide, tmp_path) -> None:
    pages = {tmp_path / "README.md": BEGIN + END, tmp_path / "teaching.md": guide}
    for path, text in pages.items():
        path.write_text(text, "utf-8")
    with pytest.raises(ValueError, match=r"teaching\.md"):
        write_pages(tmp_path, course(LABS), "")
    assert {path: path.read_text("utf-8") for path in pages} == pages


def test_the_command_lists_links_that_open_each_section(capsys: pytest.CaptureFixture[str]) -> None:
    assert course_page.main([]) == course_page.main(["00"]) == 0
    cells = re.findall(r"kubedev lab 00#(\S+)", capsys.readouterr().out)
    assert len(cells) > 3
    assert [section_cell(find("00", LABS), cell) for cell in cells] == cells


@pytest.mark.parametrize(
    ("where", "cell"), [("cell-1", "cell-1"), ("See it", "cell-1"), ("see-it", "cell-1"), ("step", "")]
)
def test_a_link_opens_a_section_or_the_top_with_a_note(where, cell, tmp_path, monkeypatch, capsys) -> None:
    path, served = tmp_path / "90-mine.ipynb", []
    nbformat.write(lab_with("# Mine", "## See it"), path)
    monkeypatch.setattr(lab_tool, "_serve", lambda notebook, cell, *_, **__: served.append((notebook, cell)))
    assert lab_tool.main([f"{path}#{where}"]) == 0
    assert served == [(path, cell)]
    assert ("see-it" in capsys.readouterr().out) == (not cell)


def test_answers_from_earlier_releases_count_next_to_new_ones(tmp_path, monkeypatch, capsys) -> None:
    monkeypatch.chdir(tmp_path)
    old = {"progress": {"00-numbers": False, "00-exercise-check": True, "04-exercise-1-check": False}}
    progress_file.FILE.write_text(json.dumps(old), "utf-8")
    lesson = Lesson("00")
    choices = [Choice(3, "3", "Too few."), Choice(4, "4")]
    lesson.add_question("numbers")(lambda: Question("How many?", choices=choices, answer=4, explanation="."))
    lesson.ask("numbers").answer("4")
    monkeypatch.setattr(progress, "work_folder", lambda: tmp_path)
    assert progress.main([]) == 0
    rows = [" ".join(line.split()) for line in capsys.readouterr().out.splitlines()[1:]]
    assert rows == ["00 1 of 2 1 of 1", "04 0 of 0 0 of 1"]
    reset.delete_answers(progress_file.FILE, ["00"])
    assert json.loads(progress_file.FILE.read_text("utf-8")) == {"progress": {"04-exercise-1-check": False}}


def test_prediction_and_check_results_are_saved_in_one_file(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    monkeypatch.chdir(tmp_path)
    for right in (8, 7):  # Only the first attempt counts.
        asked = predict("00-numbers", "How many?", capacity=[7, 8])
        asked.choose(capacity=7)
        asked.compare(capacity=right)
    monkeypatch.setattr(progress_file, "running_cell_key", lambda: "00-exercise-check")
    for broken in ([], ["again"]):  # The best attempt counts.
        Checked(broken)
    assert progress.main([str(tmp_path)]) == 0
    assert "0 of 1" in capsys.readouterr().out
    kept = json.loads((tmp_path / progress_file.FILE).read_text("utf-8"))
    assert kept["progress"] == {"00-numbers": False, "00-exercise-check": True}
    assert progress.main([str(tmp_path / "nobody")]) == 1
    assert "no .kubedev-answers.json yet" in capsys.readouterr().out


@pytest.mark.parametrize("session", ["", "some/where/02-mine.ipynb"])
def test_cell_is_identified_by_the_session_name_or_else_by_its_source(
    session: str, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.chdir(tmp_path)
    for name, code in (("01-a.ipynb", "check(1)"), ("04-b.ipynb", "check(4)")):
        notebook = nbformat.v4.new_notebook(cells=[nbformat.v4.new_code_cell(code, id="one-check")])
        nbformat.write(notebook, tmp_path / name)
    (tmp_path / "00-broken.ipynb").write_text("not a notebook", "utf-8")
    monkeypatch.setenv("JPY_SESSION_NAME", session)
    parent: dict[str, object] = {"metadata": {"cellId": "one-check"}, "content": {"code": "check(4)"}}
    shell = SimpleNamespace(kernel=SimpleNamespace(get_parent=lambda: parent))
    monkeypatch.setattr("IPython.get_ipython", lambda: shell)
    assert progress_file.running_cell_key() == ("02-one-check" if session else "04-one-check")
    parent["content"] = {"code": "check(5)"}
    assert progress_file.running_cell_key() == ("02-one-check" if session else "")
    parent["metadata"] = {}
    assert progress_file.running_cell_key() == ""


def test_reset_restores_a_lab_and_clears_its_answers(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    original = nbformat.writes(nbformat.v4.new_notebook())
    for name in ("00-a.ipynb", "01-b.ipynb"):
        (tmp_path / name).write_text("done", "utf-8")
    answers = {"00-x": {"a": 1}, "01-y": {"a": 1}, "progress": {"00-x": True, "01-y": False}}
    (tmp_path / progress_file.FILE).write_text(json.dumps(answers), "utf-8")
    monkeypatch.setattr(reset, "prepare_work_folder", lambda upgrade: tmp_path)
    monkeypatch.setattr(reset, "original", lambda notebook: original)
    monkeypatch.setattr("sys.stdin", open(os.devnull, encoding="utf-8"))  # noqa: SIM115
    assert reset.main(["00"]) == 1
    assert (tmp_path / "00-a.ipynb").read_text("utf-8") == "done", "reset must ask for confirmation"
    assert reset.main(["00", "--yes"]) == 0
    assert (tmp_path / "00-a.ipynb").read_text("utf-8") == original
    assert (tmp_path / "01-b.ipynb").read_text("utf-8") == "done"
    assert json.loads((tmp_path / progress_file.FILE).read_text("utf-8")) == {
        "01-y": {"a": 1},
        "progress": {"01-y": False},
    }
    capsys.readouterr()


def test_the_file_with_answers_is_ignored_by_git() -> None:
    assert str(progress_file.FILE) in (ROOT / ".gitignore").read_text("utf-8").splitlines()
    assert notebooks.original(LABS / "mine.ipynb") is None
