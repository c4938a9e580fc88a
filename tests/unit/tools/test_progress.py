"""`kubedev progress` for a room of students."""

import csv
import json
import os
import re
import shutil
import subprocess
import sys
import zipfile
from pathlib import Path

import pytest

from kubedev.lab.progress_file import FILE, PROGRESS_KEY, load_answer, save_answer
from kubedev.lab.teaching._tasks import read_course
from kubedev.tools import progress
from kubedev.tools._results.files import read_students
from kubedev.tools._results.summary import DIAGNOSES, OUTCOMES
from kubedev.tools.lab_copies import prepare_student_copy
from tests.conftest import ROOT
from tests.support.system import needs_symlinks, needs_unix_files


@pytest.mark.parametrize("name", ["[bold]ada", pytest.param("ada:smile:", marks=needs_unix_files)])
def test_a_folder_name_that_looks_like_markup_is_shown_as_it_is(name, tmp_path, monkeypatch, capsys):
    folder = tmp_path / name
    folder.mkdir()
    (folder / FILE).write_text(json.dumps({PROGRESS_KEY: {"00:ask:one": True}}), "utf-8")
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
    skipped = re.findall(r"Skipped inbox.(.*?):", printed)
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
    Path("one.json").write_text(results(name, {name: True}, **{name: {"first": name}}), "utf-8")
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
    before = (inbox / "ada.json").read_text("utf-8")
    with pytest.raises(SystemExit, match="2"):
        progress.main(["--csv", "inbox/ada.json", "inbox/bo.json"])
    assert (inbox / "ada.json").read_text("utf-8") == before


def test_the_files_are_written_even_if_printing_fails(tmp_path, monkeypatch):
    def stop_reading(*_):
        raise BrokenPipeError

    (tmp_path / "ada.json").write_text('{"progress": {"00:node_status-check": true}}', "utf-8")
    monkeypatch.setattr(progress.Console, "print", stop_reading)
    with pytest.raises(BrokenPipeError):
        progress.main([str(tmp_path / "ada.json"), "--csv", str(tmp_path / "class.csv")])
    assert "node_status" in (tmp_path / "class.csv").read_text("utf-8")


def write_zip(path, files):
    with zipfile.ZipFile(path, "w", zipfile.ZIP_DEFLATED) as archive:
        for name, content in files.items():
            archive.writestr(name, content)
    return path.read_bytes()


def test_every_file_is_read_or_named(tmp_path):
    def one(name):
        return results(name, {QUESTION: True})

    inner = write_zip(tmp_path / "Cy.ZIP", {"a/b.json": one("Cy")})
    write_zip(tmp_path / "lms.zip", {"di.txt": one("Di"), "cy.zip": inner, "essay.pdf": b"%PDF\xff"})
    write_zip(tmp_path / "folder.zip", {f"labs/{FILE}": one("Ed"), "labs/00-x.ipynb": "{}"})
    for name, text in {
        "ada.txt": one("Ada"),
        "bo": one("Bo"),
        ".kubedev-answers (1).json": one("Flo"),
    }.items():
        (tmp_path / name).write_text(text, "utf-8")
    problems = {
        "cut.zip": inner[:-30],
        "photo.png": b"\x89PNG\xff",
        "empty.json": b"",
        "x.tar.gz": b"\x1f\x8b",
    }
    problems["flipped.zip"] = inner[:45] + b"\0\0\0\0" + inner[49:]
    for name, data in problems.items():
        (tmp_path / name).write_bytes(data)
    (tmp_path / ".git").mkdir()
    students, notes = read_students([tmp_path])
    assert sorted(student.name for student in students) == ["Ada", "Bo", "Cy", "Di", "Ed", "Flo"]
    for name in (*problems, "essay.pdf", str(Path("lms.zip/cy.zip")), ".git"):
        assert sum(name in note for note in notes) == 1, name


def test_a_renamed_file_next_to_an_answers_file_is_named(tmp_path):
    (tmp_path / FILE).write_text(results("Ada", {QUESTION: True}), "utf-8")
    (tmp_path / "bo.txt").write_text(results("Bo", {QUESTION: True}), "utf-8")
    (tmp_path / "README.md").write_text("# Labs", "utf-8")
    (note,) = read_students([tmp_path])[1]
    assert "bo.txt" in note


def test_two_students_who_started_from_one_folder_both_count(tmp_path):
    for name, right in (("Ada", True), ("Bo", False)):
        saved = {"student": {"id": "copied", "name": name}, PROGRESS_KEY: {QUESTION: right}}
        (tmp_path / f"{name}.json").write_text(json.dumps(saved), "utf-8")
    assert len(read_students([tmp_path])[0]) == 2


@pytest.mark.parametrize(
    ("second_name", "options", "count"),
    [
        ("zoe\u0308  m", [], 2),
        ("zoe\u0308  m", ["--merge"], 1),
        ("", ["--merge"], 2),
        ("", ["--same", "Zoë M", "after.json"], 1),
        ("Zoe", ["--same", "in/before.json", "zoe"], 1),
    ],
)
def test_two_sessions_of_one_person_are_merged_on_request(second_name, options, count, tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    Path("in").mkdir()
    before = results("Zoë M", {QUESTION: False, EXERCISE: False}, **{QUESTION: {"first": WRONG}})
    Path("in/before.json").write_text(before, "utf-8")
    Path("in/after.json").write_text(results(second_name, {QUESTION: True, EXERCISE: True}), "utf-8")
    assert progress.main(["in", "--csv", "out.csv", *options]) == 0
    found = [(row["result"], row["first_answer"]) for row in csv_rows() if row["item"] in QUESTION + EXERCISE]
    assert len(found) == 2 * count
    if count == 1:
        assert sorted(found) == [(OUTCOMES[0], ""), ("wrong", WRONG)]


def test_merging_with_an_unknown_student_writes_nothing(inbox):
    with pytest.raises(SystemExit, match="2"):
        progress.main(["inbox", "--csv", "out.csv", "--same", "Ada", "Nobody"])
    assert not Path("out.csv").exists()


def test_the_report_has_each_students_totals_with_diagnoses_apart_from_repairs(tmp_path, monkeypatch, capsys):
    monkeypatch.chdir(tmp_path)
    repaired = {f"19:incident-{number}-check": True for number in (1, 2, 9)}
    diagnosed = {
        "19:diagnose:incident-1": True,
        "19:diagnose:incident-2": False,
        "19:diagnose:incident-9": True,
    }
    Path("old.json").write_text(results("Old", repaired | {"19:ask:free-gpus": True}), "utf-8")
    Path("new.json").write_text(results("New", repaired | diagnosed), "utf-8")
    assert progress.main(["old.json", "new.json", "--html", "out.html", "--csv", "out.csv"]) == 0
    printed, page = capsys.readouterr().out, Path("out.html").read_text("utf-8")
    for row in (
        ("Old", "1 of 2", "2 of 5", "not asked", "2 of 5"),
        ("New", "0 of 2", "2 of 5", "1 of 2", "2 of 5"),
    ):
        assert re.search(" +".join(row), printed)
        assert "</td><td>".join(row) in page
    found = {(row["name"], row["item"]): row["result"] for row in csv_rows() if row["kind"] == "diagnosis"}
    assert [found["New", f"incident-{number}"] for number in (1, 2, 9)] == [*DIAGNOSES, DIAGNOSES[0]]
    assert {result for (name, _), result in found.items() if name == "Old"} == {"not asked"}


def test_a_task_that_a_finished_lab_gained_later_is_not_held_against_the_student(
    tmp_path, monkeypatch, capsys
):
    monkeypatch.chdir(tmp_path)
    lab = next(lab for lab in read_course(tmp_path) if lab.number == "03")
    monkeypatch.setattr(lab.lesson, "added_later", {"frozen-plugin"})
    Path("ada.json").write_text(
        results("Ada", {task.key: True for task in lab.required() if task.key != QUESTION}), "utf-8"
    )
    assert progress.main(["ada.json", "--csv", "out.csv"]) == 0
    assert re.search(r"Ada +(\d) of \1 +(\d) of \2", capsys.readouterr().out)
    assert [row["result"] for row in csv_rows() if row["item"] == "frozen-plugin"] == ["not asked"]


@pytest.mark.slow
def test_the_manuals_commands_run_as_they_are_printed(tmp_path):
    page = (ROOT / "labs/docs/results.md").read_text("utf-8")
    (tmp_path / "results").mkdir()
    (tmp_path / "results/example.json").write_text(re.search(r"```json\n(.*?)```", page, re.S)[1], "utf-8")
    (tmp_path / "results/kubedev-results-ada-lovelace.json").write_text(
        results("Ada Lovelace", {QUESTION: True}), "utf-8"
    )
    (tmp_path / "results/kubedev-results-5f0c1e.json").write_text(results("", {EXERCISE: True}), "utf-8")
    blocks = re.findall(r"```(?:bash|sh)\n(.*?)```", page, re.S)
    assert blocks
    environment = os.environ | {"PATH": f"{Path(sys.executable).parent}{os.pathsep}{os.environ['PATH']}"}
    for block in blocks:
        done = subprocess.run(
            ["bash", "-ec", block], cwd=tmp_path, env=environment, capture_output=True, text=True
        )
        assert done.returncode == 0, done.stderr
        assert "Ada Lovelace" in done.stdout
        assert "Skipped" not in done.stdout
        for written in re.findall(r"--(?:html|csv) (\S+)", block):
            assert "Ada Lovelace" in (tmp_path / written).read_text("utf-8")


@needs_symlinks
def test_a_folder_that_contains_itself_is_named_once(tmp_path):
    (tmp_path / "loop").symlink_to(tmp_path)
    (note,) = read_students([tmp_path])[1]
    assert "loop" in note


def test_wildcards_work_without_a_shell(tmp_path):
    folder = tmp_path / "class [b]"
    folder.mkdir()
    for name in ("Ada.json", "Bo.json", "Cy.txt"):
        (folder / name).write_text(results(Path(name).stem, {QUESTION: True}), "utf-8")
    students, (note,) = read_students([folder / "*.json", folder / "*.zip"])
    assert [student.name for student in students] == ["Ada", "Bo"]
    assert "*.zip" in note


@pytest.mark.parametrize("is_student_copy", [True, False])
def test_the_courses_own_files_are_not_taken_for_damaged_results(tmp_path, is_student_copy):
    folder = tmp_path / "labs"
    if is_student_copy:
        prepare_student_copy(folder)
    else:
        shutil.copytree(ROOT / "labs", folder, ignore=shutil.ignore_patterns(FILE.name))
    for path in (folder, tmp_path):
        students, (note,) = read_students([path])
        assert (students, FILE.name in note) == ([], True)
    (folder / "ada.txt").write_text(results("Ada", {QUESTION: True}), "utf-8")
    (folder / "cut.json").write_text("{", "utf-8")
    (student,), (_, note) = read_students([folder])
    assert (student.name, "cut.json" in note) == ("Ada", True)


@pytest.mark.parametrize("is_zipped", [False, True])
def test_damaged_uploads_in_the_subfolders_of_an_unused_lab_folder_are_named(tmp_path, is_zipped):
    folder = prepare_student_copy(tmp_path / "class")
    uploads = [f"hank/{FILE.name}", "inbox/monday/ivy.JSON", "jo/results.txt", "manifests/kim.json"]
    others = ["acme-plugin/Dockerfile", "slides/talk.html", "__pycache__/lab.pyc", ".vscode/settings.json"]
    for name in (*uploads, *others, "img/.DS_Store", "grades.csv"):
        (folder / name).parent.mkdir(parents=True, exist_ok=True)
        (folder / name).write_text('{"student": {', "utf-8")
    path = Path(shutil.make_archive(str(folder), "zip", folder)) if is_zipped else folder
    students, (_, *notes) = read_students([path])
    assert students == []
    for upload, note in zip(uploads, notes, strict=True):
        assert upload in note.replace(os.sep, "/")


@pytest.mark.parametrize("name", ["kubedev-student", "my class"])
def test_without_answers_a_student_copy_is_named(name, tmp_path, monkeypatch, capsys):
    monkeypatch.chdir(tmp_path)
    monkeypatch.setattr(progress, "work_folder", lambda: tmp_path / "labs")
    for folder in ("labs", "unrelated", name):
        Path(folder).mkdir()
    Path(name, ".kubedev-student").touch()
    assert progress.main([]) == 1
    printed = capsys.readouterr().out
    assert str(Path(name).absolute()) in printed
    assert "unrelated" not in printed
    assert progress.main(["unrelated"]) == 1
    assert name not in capsys.readouterr().out


def test_a_file_that_the_browser_only_version_padded_is_read(tmp_path, monkeypatch, capsys):
    monkeypatch.chdir(tmp_path)
    longer = results("Zoë", {QUESTION: True}, **{QUESTION: {"answer": "x" * 500}})
    FILE.write_text(json.dumps(json.loads(longer), ensure_ascii=False), "utf-8")
    size = FILE.stat().st_size
    with monkeypatch.context() as patch:
        patch.setattr(sys, "platform", "emscripten")
        save_answer(QUESTION, {"answer": WRONG})
    assert (FILE.stat().st_size, load_answer(QUESTION)) == (size, {"answer": WRONG})
    assert progress.main([str(FILE)]) == 0
    assert "Zoë" in capsys.readouterr().out
