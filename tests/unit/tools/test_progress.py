"""`kubedev progress` for a room of students."""

import csv
import json
import re
from pathlib import Path

import pytest

from kubedev.lab.progress_file import FILE, PROGRESS_KEY
from kubedev.tools import progress
from kubedev.tools._results.files import read_students
from kubedev.tools._results.summary import OUTCOMES


def test_a_folder_name_that_looks_like_markup_is_shown_as_it_is(tmp_path, monkeypatch, capsys):
    folder = tmp_path / "[bold]ada:smile:"
    folder.mkdir()
    (folder / FILE).write_text(json.dumps({PROGRESS_KEY: {"00:ask:one": True}}))
    monkeypatch.chdir(tmp_path)
    assert progress.main([folder.name]) == 0
    assert folder.name in capsys.readouterr().out


QUESTION, EXERCISE = "03:ask:frozen-plugin", "03:handle_update-check"
WRONG = "Capacity 4, allocatable 0"


def results(name, progress, **entries):
    return json.dumps({"student": {"id": f"id of {name}", "name": name}, PROGRESS_KEY: progress, **entries})


@pytest.fixture
def inbox(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    files = {
        "ada.json": results("Ada", {QUESTION: True}),
        "ada (1).json": results("Ada", {QUESTION: True, EXERCISE: True}),
        "bo.json": results(
            "Bo",
            {QUESTION: False, EXERCISE: True},
            **{QUESTION: {"first": WRONG, "answer": "Other"}, EXERCISE: {"solution_opened": True}},
        ),
        f"older/{FILE}": json.dumps(
            {QUESTION: {"answer": WRONG}, PROGRESS_KEY: {QUESTION: False, EXERCISE: False}}
        ),
        "cut.json": results("Cy", {QUESTION: True})[:-9],
        "list.json": "[]",
        "words.json": results("Di", {QUESTION: "false"}),
    }
    (tmp_path / "inbox/older").mkdir(parents=True)
    for name, text in files.items():
        (tmp_path / "inbox" / name).write_text(text, "utf-16" if name == "bo.json" else "utf-8")
    return tmp_path / "inbox"


def csv_rows():
    with open("out.csv", encoding="utf-8-sig", newline="") as file:
        return list(csv.DictReader(file))


def test_a_class_is_counted_without_its_damaged_and_duplicate_files(inbox, capsys):
    assert progress.main(["inbox", "--csv", "out.csv", "--html", "out.html"]) == 0
    printed = capsys.readouterr().out
    skipped = re.findall(r"Skipped inbox/(.*?):", printed)
    assert sorted(skipped) == ["ada.json", "cut.json", "list.json", "words.json"]
    assert all(name in Path("out.html").read_text("utf-8") for name in skipped)
    found = {(row["name"], row["item"]): (row["result"], row["first_answer"]) for row in csv_rows()}
    assert [found[name, "frozen-plugin"] for name in ("Ada", "Bo", "")] == [
        ("right", ""),
        ("wrong", WRONG),
        ("wrong", ""),
    ]
    assert [found[name, "handle_update"][0] for name in ("Ada", "Bo", "")] == list(OUTCOMES[:3])
    assert found["Ada", "partial-list"][0] == "not answered"
    assert re.search(rf" 1 +B +{WRONG}", printed), "an older file's last answer isn't taken for its first"


@pytest.mark.parametrize(
    "name", ["=1+1", "@SUM(A1)", "-2", "x;=1+1", "1/2", "<script>x</script>\x1b[2J\ud800"]
)
def test_a_students_text_stays_text(name, tmp_path, monkeypatch, capsys):
    monkeypatch.chdir(tmp_path)
    Path("one.json").write_text(results(name, {name: True}, **{name: {"first": name}}))
    assert progress.main(["one.json", "--csv", "out.csv", "--html", "out.html"]) == 0
    assert "\x1b" not in capsys.readouterr().out
    assert "<script>" not in Path("out.html").read_text("utf-8")
    pieces = [piece for row in csv_rows() for cell in row.values() for piece in cell.split(";")]
    assert [piece for piece in pieces if re.match(r"[=@+-]|1/2", piece)] == []


def test_downloads_in_a_lab_folder_are_not_left_out_silently(inbox):
    assert read_students([inbox / "older"])[1] == []
    (inbox / "ada.json").rename(inbox / "older/kubedev-results-ada.json")
    students, notes = read_students([inbox / "older"])
    assert (len(students), len(notes)) == (1, 1)


def test_a_students_file_is_never_overwritten(inbox):
    before = (inbox / "ada.json").read_text()
    with pytest.raises(SystemExit, match="2"):
        progress.main(["--csv", "inbox/ada.json", "inbox/bo.json"])
    assert (inbox / "ada.json").read_text() == before


def test_the_files_are_written_even_if_printing_fails(tmp_path, monkeypatch):
    def stop_reading(*_):
        raise BrokenPipeError

    (tmp_path / "ada.json").write_text('{"progress": {"00:node_status-check": true}}')
    monkeypatch.setattr(progress.Console, "print", stop_reading)
    with pytest.raises(BrokenPipeError):
        progress.main([str(tmp_path / "ada.json"), "--csv", str(tmp_path / "class.csv")])
    assert "node_status" in (tmp_path / "class.csv").read_text("utf-8")
