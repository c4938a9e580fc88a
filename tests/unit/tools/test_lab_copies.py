"""After an upgrade, copied labs are replaced unless the reader has edited them."""

import json
import os
import re
import shutil
import subprocess
import sys
from pathlib import Path

import nbformat
import pytest

from kubedev.lab.progress_file import FILE
from kubedev.lab.teaching.lesson import STUDENT_MARKER
from kubedev.tools import lab, lab_copies, notebooks, reset
from kubedev.tools.course_outline import course
from kubedev.tools.course_page import with_lab_tables
from kubedev.tools.lab_copies import (
    FINGERPRINTS_FILE,
    UpdateResult,
    prepare_student_copy,
    prepare_work_folder,
    update_copy,
)
from kubedev.tools.notebooks import all_labs, is_note, read_notebook
from kubedev.tools.slides import command as slides
from tests.compatibility.lab_fingerprints import released_fingerprints
from tests.compatibility.releases import RELEASED, each_early_release
from tests.conftest import ROOT
from tests.support.system import needs_git
from tests.unit.test_pages import relative_links

FIRST, SECOND = "00-one-pod-one-gpu.ipynb", "01-what-a-pod-asks-for.ipynb"


def release(folder, version):
    """Write the labs of a made-up version of kubedev."""
    (folder / "docs").mkdir(parents=True, exist_ok=True)
    for page in ("docs/page.md", "teaching.md"):
        (folder / page).write_text(version, "utf-8")
    for name in (FIRST, SECOND):
        note = nbformat.v4.new_markdown_cell("note", metadata={"slideshow": {"slide_type": "notes"}})
        nbformat.write(
            nbformat.v4.new_notebook(cells=[nbformat.v4.new_code_cell(version), note]), folder / name
        )


def sources(path):
    return [cell.source for cell in read_notebook(path).cells]


def run_and_save(path):
    notebook = read_notebook(path)
    for cell in notebook.cells:
        if cell.cell_type == "code":
            cell.execution_count = 1
            cell.metadata["trusted"] = True
            cell.outputs = [nbformat.v4.new_output("stream", name="stdout", text="ran")]
    notebook.cells.append(nbformat.v4.new_code_cell(""))
    notebook.metadata["widgets"] = {}
    nbformat.write(notebook, path)


def edit(path):
    notebook = read_notebook(path)
    notebook.cells[0].source += " # mine"
    nbformat.write(notebook, path)
    return path.read_bytes()


@pytest.fixture
def packaged(tmp_path, monkeypatch):
    """The labs of an installed kubedev."""
    folder = tmp_path / "packaged"
    release(folder, "v1")
    for module in (lab_copies, notebooks):
        monkeypatch.setattr(module, "packaged_labs_dir", lambda: folder)
        monkeypatch.setattr(module, "is_installed", lambda: True)
    monkeypatch.chdir(tmp_path)
    return folder


@pytest.fixture(params=["own", "student"])
def open_labs(request, packaged, tmp_path):
    return prepare_work_folder if request.param == "own" else lambda: prepare_student_copy(tmp_path / "class")


def test_an_upgrade_replaces_what_was_only_run_and_keeps_what_was_edited(packaged, open_labs, capsys):
    folder = open_labs()
    run_and_save(folder / FIRST)
    mine = edit(folder / SECOND)
    ran = (folder / FIRST).read_bytes()
    capsys.readouterr()
    open_labs()
    assert (capsys.readouterr().out, (folder / FIRST).read_bytes()) == ("", ran), "nothing is newer yet"

    release(packaged, "v2")
    open_labs()
    assert (sources(folder / FIRST)[0], (folder / "docs/page.md").read_text("utf-8")) == ("v2", "v2")
    assert (folder / SECOND).read_bytes() == mine
    advice = capsys.readouterr().out
    assert f"my-{SECOND}" in advice
    assert FIRST not in advice

    (folder / SECOND).rename(folder / f"my-{SECOND}")
    open_labs()
    assert (sources(folder / SECOND)[0], (folder / f"my-{SECOND}").read_bytes()) == ("v2", mine)
    assert SECOND not in capsys.readouterr().out


def test_changing_a_slide_type_counts_as_editing(packaged):
    folder = prepare_work_folder()
    notebook = read_notebook(folder / FIRST)
    notebook.cells[0].metadata["slideshow"] = {"slide_type": "skip"}
    nbformat.write(notebook, folder / FIRST)
    release(packaged, "v2")
    assert update_copy(packaged, folder).kept == [FIRST]


@each_early_release
def test_copies_made_by_a_release_are_recognized_without_a_record(packaged, tmp_path, commit):
    folder = shutil.copytree(RELEASED / commit / "labs", tmp_path / "kubedev-labs")
    run_and_save(folder / FIRST)
    mine = edit(folder / SECOND)
    update = update_copy(packaged, folder)
    assert (FIRST in update.replaced, update.kept) == (True, [SECOND])
    assert (sources(folder / FIRST)[0], (folder / SECOND).read_bytes()) == ("v1", mine)
    assert (folder / "answers/01.md").exists(), "the edited notebook still shows its answers from there"


def test_a_student_copy_made_by_a_release_is_recognized(packaged, tmp_path):
    old = read_notebook(RELEASED / "e818866/labs" / FIRST)
    old.cells = [cell for cell in old.cells if not is_note(cell)]
    (tmp_path / "class").mkdir()
    nbformat.write(old, tmp_path / "class" / FIRST)
    assert sources(prepare_student_copy(tmp_path / "class") / FIRST) == ["v1"]
    assert (tmp_path / "class" / STUDENT_MARKER).exists()


def test_the_stored_fingerprints_match_the_frozen_releases():
    assert json.loads(lab_copies.RELEASED_FINGERPRINTS_FILE.read_text("utf-8")) == released_fingerprints()


@pytest.mark.parametrize("record", ["", "[]", "{", json.dumps({FIRST: ""}), json.dumps({FIRST: ["x"]})])
@pytest.mark.parametrize("content", [b"", b"half a noteb", b"\xff\xfe"])
def test_a_damaged_notebook_or_record_never_causes_a_file_to_be_lost(packaged, record, content):
    folder = prepare_work_folder()
    (folder / FINGERPRINTS_FILE).write_text(record, "utf-8")
    (folder / FIRST).write_bytes(content)
    assert update_copy(packaged, folder) == UpdateResult(kept=[FIRST])
    assert (folder / FIRST).read_bytes() == content


def test_reset_only_touches_the_named_lab_and_counts_as_a_fresh_copy(packaged):
    folder = prepare_work_folder()
    edit(folder / FIRST)
    release(packaged, "v2")
    assert reset.main(["00", "--yes"]) == 0
    assert [sources(folder / name)[0] for name in (FIRST, SECOND)] == ["v2", "v1"]
    release(packaged, "v3")
    assert update_copy(packaged, folder).kept == []


def test_a_student_copy_has_the_course_page_without_binder_badges(packaged, tmp_path):
    page, labs = (ROOT / "labs/README.md").read_text("utf-8"), course(ROOT / "labs")
    (packaged / "README.md").write_text(
        with_lab_tables(page, labs, "https://github.com/acme/course"), "utf-8"
    )
    copy = prepare_student_copy(tmp_path / "class") / "README.md"
    assert copy.read_text("utf-8") == with_lab_tables(page, labs, "")


def test_a_student_copy_of_the_course_has_no_instructor_material(tmp_path):
    folder = prepare_student_copy(tmp_path / "class")
    assert [lab.name for lab in all_labs(folder)] == [
        lab.name for lab in all_labs(notebooks.packaged_labs_dir())
    ]
    assert not any(is_note(cell) for lab in all_labs(folder) for cell in read_notebook(lab).cells)
    assert not [*folder.rglob("teaching.md"), *folder.rglob("answers")]
    assert (folder / STUDENT_MARKER).exists()
    targets = {target for page in folder.glob("*.md") for target, _ in relative_links(page)}
    assert {target.suffix for target in targets} >= {".ipynb", ".md", ".svg"}
    assert [target for target in targets if not target.exists()] == []


@pytest.fixture
def download(tmp_path, monkeypatch):
    """The labs of an unpacked ZIP, which has no git history."""
    root = tmp_path / "download"
    release(root / "labs", "v1")
    (root / "pyproject.toml").touch()
    for file in root.rglob("*"):
        os.utime(file, (1e9, 1e9))
    for module in (lab_copies, notebooks):
        monkeypatch.setattr(module, "packaged_labs_dir", lambda: root / "labs")
    return root / "labs"


def test_reset_and_student_copies_use_the_originals_of_a_download(download, tmp_path, capsys):
    unedited = (download / FIRST).read_bytes()
    prepare_work_folder()
    edit(download / FIRST)
    (download.parent / "pyproject.toml").touch()
    prepare_work_folder()
    assert sources(prepare_student_copy(tmp_path / "class") / FIRST) == ["v1"]
    note = capsys.readouterr().err
    assert (FIRST in note, SECOND in note, "--mine" in note) == (True, False, True)
    assert reset.main(["00", "--yes"]) == 0
    assert (download / FIRST).read_bytes() == unedited


@needs_git
@pytest.mark.parametrize("newline", ["\n", "\r\n"])
def test_a_clone_has_current_originals_without_git_on_the_path(
    download, tmp_path, monkeypatch, capsys, newline
):
    git = [shutil.which("git"), "-C", download.parent, "-c", "core.autocrlf=true"]
    subprocess.run([*git, "init", "-q"], check=True)
    monkeypatch.setenv("PATH", "")
    for version in ("v1", "v2"):  # The second one arrives with a pull.
        release(download, version)
        (download / FIRST).write_text(
            (download / FIRST).read_text("utf-8"), newline=newline, encoding="utf-8"
        )
        subprocess.run([*git, "add", "labs"], check=True)
        mine = edit(download / SECOND)
        assert sources(prepare_student_copy(tmp_path / "class") / FIRST) == [version]
        warning = capsys.readouterr().err
        assert (FIRST in warning, SECOND in warning) == (False, True)
        edit(download / FIRST)
        assert reset.main(["00", "--yes"]) == 0
        assert sources(download / FIRST) == [version, "note"]
        assert (download / SECOND).read_bytes() == mine


def git_add(root, *paths):
    for arguments in (["init", "-q"], ["-c", "core.autocrlf=true", "add", *paths]):
        subprocess.run(["git", "-C", root, *arguments], check=True)


@needs_git
@pytest.mark.parametrize("index_version", ["2", "4"])
def test_an_original_follows_a_pull_although_git_has_the_old_lab_elsewhere(
    download, monkeypatch, index_version
):
    monkeypatch.setenv("GIT_INDEX_VERSION", index_version)
    shutil.copytree(download, download.parent / "frozen/labs")
    git_add(download.parent, "labs", "frozen")
    prepare_work_folder()
    release(download, "v2")
    git_add(download.parent, "labs")
    monkeypatch.setenv("PATH", "")
    assert reset.main(["00", "--yes"]) == 0
    assert sources(download / FIRST) == ["v2", "note"]


@needs_git
@pytest.mark.parametrize("added", ["pyproject.toml", f"labs/{SECOND}", "backup"])
def test_a_download_keeps_an_original_when_other_files_are_added_to_git(download, tmp_path, added):
    prepare_work_folder()
    edit(download / FIRST)
    shutil.copytree(download, download.parent / "backup/labs")
    git_add(download.parent, added)
    assert sources(prepare_student_copy(tmp_path / "class") / FIRST) == ["v1"]
    assert reset.main(["00", "--yes"]) == 0
    assert sources(download / FIRST) == ["v1", "note"]


@pytest.mark.slow
def test_installing_a_download_saves_its_originals(download, tmp_path):
    root = download.parent
    (root / "kubedev/tools").mkdir(parents=True)
    for name in (
        "pyproject.toml",
        "hatch_build.py",
        "README.md",
        "kubedev/__init__.py",
        "kubedev/tools/originals.py",
    ):
        shutil.copy(ROOT / name, root / name)
    for name in ("LICENSE", "LICENSE-labs"):
        (root / name).touch()
    install = [
        sys.executable,
        "-m",
        "pip",
        "install",
        "-q",
        "--no-deps",
        "--target",
        tmp_path / "site",
        "-e",
        root,
    ]
    done = subprocess.run(install, capture_output=True, text=True)
    assert done.returncode == 0, done.stderr
    edit(download / FIRST)
    assert reset.main(["00", "--yes"]) == 0
    assert sources(download / FIRST) == ["v1", "note"]


def test_a_lab_that_was_edited_before_kubedev_saw_it_is_not_taken_for_the_original(
    download, tmp_path, capsys
):
    mine = edit(download / FIRST)
    prepare_student_copy(tmp_path / "class")
    warning = capsys.readouterr().err
    assert (FIRST in warning, SECOND in warning) == (True, False)
    with pytest.raises(SystemExit, match="2"):
        reset.main(["00", "--yes"])
    assert (download / FIRST).read_bytes() == mine


def test_a_student_copy_can_have_the_instructors_edits_but_not_their_outputs(packaged, tmp_path, capsys):
    own = prepare_work_folder()
    edit(own / FIRST)
    run_and_save(own / FIRST)
    run_and_save(own / SECOND)
    (own / "my_lab.py").write_text('lesson = Lesson("90")', "utf-8")
    folder = prepare_student_copy(tmp_path / "class", mine=True)
    assert sources(folder / FIRST)[0] == "v1 # mine"
    assert [cell.outputs for cell in read_notebook(folder / FIRST).cells] == [[], []]
    warning = capsys.readouterr().err
    assert (FIRST in warning, SECOND in warning, "my_lab.py" in warning) == (True, False, True)


def test_a_student_copy_leaves_out_the_solutions_that_the_instructor_saved(packaged, tmp_path, capsys):
    (packaged / "tiny_cluster.py").write_text("solutions", "utf-8")
    (packaged / "Untitled.ipynb").touch()
    cell = nbformat.v4.new_code_cell("mine", outputs=[nbformat.v4.new_output("stream", text="answer")])
    nbformat.write(nbformat.v4.new_notebook(cells=[cell]), packaged / "my-lab.ipynb")
    folder = prepare_student_copy(tmp_path / "class")
    assert not (folder / "tiny_cluster.py").exists()
    assert "answer" not in (folder / "my-lab.ipynb").read_text("utf-8")
    assert "my-lab.ipynb" in capsys.readouterr().err


def test_a_student_copy_cannot_replace_the_original_labs(packaged):
    with pytest.raises(OSError, match="another folder"):
        prepare_student_copy(packaged)
    assert sources(packaged / FIRST) == ["v1", "note"]
    assert not (packaged / STUDENT_MARKER).exists()


@pytest.fixture
def handout(packaged, tmp_path):
    """A student copy with an instructor's edit. The current folder is the instructor's."""
    edit(prepare_work_folder() / FIRST)
    return prepare_student_copy(tmp_path / "class", mine=True)


@pytest.mark.parametrize("mine", [False, True])
def test_a_handout_keeps_the_instructors_edits_and_gets_its_missing_files(
    packaged, handout, tmp_path, monkeypatch, capsys, mine
):
    before = {file: file.read_bytes() for file in (handout / FIRST, handout / STUDENT_MARKER)}
    (tmp_path / "student").mkdir()
    monkeypatch.chdir(tmp_path / "student")
    release(packaged, "v2")
    edit(prepare_work_folder() / FIRST)
    prepare_student_copy(tmp_path / "another", mine=True)  # The student has an ID too.
    (handout / SECOND).unlink()
    capsys.readouterr()
    prepare_student_copy(handout, mine=mine)
    assert {file: file.read_bytes() for file in before} == before
    assert sources(handout / SECOND) == ["v2"]
    note = capsys.readouterr().err
    assert (str(handout) in note, FIRST in note) == (True, False)


def test_the_instructor_can_refresh_a_handout_and_take_the_edits_out(
    packaged, handout, tmp_path, monkeypatch
):
    edit(prepare_work_folder() / FIRST)
    assert sources(prepare_student_copy(handout, mine=True) / FIRST) == ["v1 # mine # mine"]
    assert sources(prepare_student_copy(handout) / FIRST) == ["v1"]
    monkeypatch.chdir(handout)
    release(packaged, "v2")
    assert sources(prepare_student_copy(handout) / FIRST) == ["v2"], "without edits, anyone can upgrade it"


def test_a_handout_from_an_earlier_release_is_still_upgraded(packaged, handout, monkeypatch):
    (handout / STUDENT_MARKER).write_bytes(b"")
    monkeypatch.chdir(handout)
    release(packaged, "v2")
    assert sources(prepare_student_copy(handout) / FIRST) == ["v2"]


@needs_git
def test_the_instructors_id_is_neither_committed_nor_handed_out(download, tmp_path):
    shutil.copy(ROOT / ".gitignore", download.parent)
    git_add(download.parent, ".")
    folder = prepare_student_copy(tmp_path / "class", mine=True)
    (file,) = download.glob(".*")
    assert file.read_bytes() == (folder / STUDENT_MARKER).read_bytes() != b""
    assert not (folder / file.name).exists()
    assert subprocess.run(["git", "-C", download, "check-ignore", "-q", file.name]).returncode == 0


def test_a_handout_is_made_with_a_warning_if_the_id_cannot_be_saved(packaged, tmp_path, capsys):
    edit(prepare_work_folder() / FIRST)
    (prepare_work_folder() / lab_copies._ID_FILE).mkdir()
    assert sources(prepare_student_copy(tmp_path / "class", mine=True) / FIRST) == ["v1 # mine"]
    assert lab_copies._ID_FILE in capsys.readouterr().err


@pytest.fixture(params=["packaged", "download"])
def beside_copies(request):
    """A work folder with an edited lab, copies of that lab, and a lab of the reader's own."""
    request.getfixturevalue(request.param)
    folder = prepare_work_folder()
    edit(folder / FIRST)
    for name in (FIRST.replace(".ipynb", "-Copy1.ipynb"), "00-a.ipynb", f"my-{FIRST}", "90-own.ipynb"):
        shutil.copyfile(folder / FIRST, folder / name)
    return folder


@pytest.fixture
def named_by_slides(monkeypatch, capsys):
    """Return a function that gives the labs whose edits `kubedev slides` says that it leaves out."""

    def run(*arguments):
        monkeypatch.setattr(slides, "packaged_labs_dir", notebooks.packaged_labs_dir)
        monkeypatch.setattr(slides, "exit_on_signals", lambda _message: None)
        capsys.readouterr()
        assert slides.main([*arguments, "--list"]) == 0
        return re.findall(r"\S+\.ipynb", capsys.readouterr().err)

    return run


def test_slides_name_the_edits_that_they_leave_out(beside_copies, named_by_slides):
    run_and_save(beside_copies / SECOND)
    assert named_by_slides("00", "01") == [FIRST]
    assert named_by_slides("01") == []
    assert named_by_slides("00", "--mine") == []
    assert named_by_slides(str(beside_copies / FIRST)) == []


def test_slides_find_no_edits_in_a_missing_or_outdated_copy(packaged, named_by_slides):
    assert named_by_slides() == []
    assert not lab_copies.work_folder().exists()
    prepare_work_folder()
    release(packaged, "v2")
    assert named_by_slides() == []


@pytest.fixture
def outdated(packaged):
    """A work folder from before an upgrade, in which the first lab was edited and the second was only run."""
    folder = prepare_work_folder()
    edit(folder / FIRST)
    run_and_save(folder / SECOND)
    release(packaged, "v2")
    return folder


def contents(folder):
    return {file: (folder / file).read_bytes() for file in notebooks.visible_files(folder)}


@pytest.mark.parametrize(("options", "first"), [([], "v2"), (["--mine"], "v1 # mine")])
def test_a_student_copy_has_the_installed_version_of_outdated_files(outdated, capsys, options, first):
    before = contents(outdated)
    assert re.findall(r"[\w-]+\.ipynb", copy_only(capsys, *options)) == [FIRST]
    assert [sources(Path("class", name)) for name in (FIRST, SECOND)] == [[first], ["v2"]]
    assert Path("class/docs/page.md").read_text("utf-8") == "v2"
    assert contents(outdated) == before


def test_a_handout_keeps_the_metadata_of_a_lab_that_is_up_to_date(packaged, capsys):
    path = prepare_work_folder() / FIRST
    notebook = read_notebook(path)
    notebook.cells[0].metadata["editable"] = False
    nbformat.write(notebook, path)
    copy_only(capsys, "--mine")
    assert read_notebook(Path("class", FIRST)).cells[0].metadata == {"editable": False}


def test_a_handout_keeps_an_edited_page_and_a_file_that_the_new_release_lacks(packaged, outdated, capsys):
    (outdated / "docs/page.md").write_text("mine", "utf-8")
    (packaged / SECOND).unlink()
    copy_only(capsys, "--mine")
    assert Path("class/docs/page.md").read_text("utf-8") == "mine"
    assert sources(Path("class", SECOND))[0] == "v1"


@pytest.mark.parametrize("record", ["{", json.dumps({FIRST: ["x"]})])
def test_a_handout_keeps_an_edit_if_the_record_is_damaged(outdated, capsys, record):
    (outdated / FINGERPRINTS_FILE).write_text(record, "utf-8")
    assert FIRST in copy_only(capsys, "--mine")
    assert sources(Path("class", FIRST)) == ["v1 # mine"]


@pytest.mark.parametrize(
    ("labs", "expected"),
    [
        ([], ["v1 # mine", "v2"]),
        (["01", "00"], ["v2", "v1 # mine"]),
        ([f"kubedev-labs/{SECOND}"], ["v1"]),
    ],
)
def test_slides_only_use_an_outdated_lab_if_it_is_given_by_its_path(outdated, monkeypatch, labs, expected):
    before, ran = contents(outdated), []

    def record(notebook, document):
        assert notebook.parent == outdated, "the lab has to find the manifests that the instructor edited"
        ran.append(document.cells[0].source)
        return document, {}

    monkeypatch.setattr(slides, "record", record)
    monkeypatch.setattr(slides, "exit_on_signals", lambda _message: None)
    assert slides.main([*labs, "--mine"]) == 0
    assert (ran, contents(outdated)) == (expected, before)


def test_reset_restores_the_courses_labs_and_names_the_other_notebooks(beside_copies, capsys):
    others = {
        one: one.read_bytes() for one in beside_copies.glob("*.ipynb") if one.name not in (FIRST, SECOND)
    }
    (beside_copies / FILE).write_text('{"progress": {"00:ask:a": true, "90:ask:a": true}}', "utf-8")
    with pytest.raises(SystemExit, match="2"):
        reset.main(["00", "90", "--yes"])
    assert sources(beside_copies / FIRST)[0] == "v1 # mine"
    capsys.readouterr()
    assert reset.main(["--yes"]) == 0
    assert sources(beside_copies / FIRST)[0] == "v1"
    assert {one: one.read_bytes() for one in others} == others
    assert json.loads((beside_copies / FILE).read_text("utf-8")) == {"progress": {"90:ask:a": True}}
    printed = capsys.readouterr().out
    assert [one.name for one in others if one.name not in printed] == []


def test_a_number_means_the_courses_lab_and_otherwise_the_shortest_name(beside_copies, tmp_path):
    student = prepare_student_copy(tmp_path / "class", mine=True)
    for folder in (beside_copies, student):
        shutil.copyfile(folder / "90-own.ipynb", folder / "90-own-Copy1.ipynb")
        found = [notebooks.find(lab, folder).name for lab in ("00", "0", "90", "00-a", "own-Copy1")]
        assert found == [FIRST, FIRST, "90-own.ipynb", "00-a.ipynb", "90-own-Copy1.ipynb"]


def copy_only(capsys, *options):
    capsys.readouterr()
    assert lab.main(["--student", "class", "--copy-only", *options]) == 0
    return capsys.readouterr().err


@pytest.mark.parametrize(
    ("name", "use"),
    [
        (FILE.name, Path.touch),
        (".ipynb_checkpoints", lambda path: release(path, "v1")),
        ("docs/solution.py", Path.touch),
        ("broken.ipynb", Path.touch),
        (FIRST, edit),
        (FIRST, run_and_save),
    ],
)
def test_a_used_copy_gets_a_warning_before_it_is_handed_out(packaged, tmp_path, capsys, name, use):
    assert copy_only(capsys) == ""
    release(packaged, "v2")
    assert copy_only(capsys) == ""
    use(tmp_path / "class" / name)
    before = {file: file.read_bytes() for file in tmp_path.rglob("*") if file.is_file()}
    warning = copy_only(capsys)
    assert (warning.count(name), SECOND in warning) == (1, False)
    assert {file: file.read_bytes() for file in before} == before


def test_a_student_opens_a_used_copy_without_a_warning(packaged, tmp_path, capsys, monkeypatch):
    (prepare_student_copy(tmp_path / "class") / FILE).touch()
    monkeypatch.setattr(lab, "_serve", lambda *_, **__: None)
    assert lab.main(["--student", "class"]) == 0
    assert capsys.readouterr().err == ""


def test_a_long_list_is_shortened_but_names_the_answers(handout, capsys):
    for name in (FILE, *(f".extra{number}" for number in range(50))):
        (handout / name).touch()
    warning = copy_only(capsys)
    assert FILE.name in warning
    assert 0 < warning.count(".extra") < 10


def test_a_colleagues_handout_only_counts_as_used_once_it_has_changed(handout, capsys):
    (handout / STUDENT_MARKER).write_bytes(b"another ID")
    assert FIRST not in copy_only(capsys)
    edit(handout / FIRST)
    assert FIRST in copy_only(capsys)


def test_a_leftover_notebook_is_not_said_to_lack_the_instructors_changes(handout, capsys):
    own = prepare_work_folder()
    edit(own / SECOND)
    shutil.copyfile(own / FIRST, own / "90-own.ipynb")
    copy_only(capsys, "--mine")
    edit(handout / SECOND)
    shutil.copyfile(own / FIRST, own / "91-later.ipynb")
    left_out, used = (re.findall(r"[\w-]+\.ipynb", line) for line in copy_only(capsys).splitlines())
    assert (left_out, used) == ([FIRST, "91-later.ipynb"], [SECOND, "90-own.ipynb"])


def test_the_advice_to_add_mine_leads_to_the_same_folder(packaged, tmp_path, capsys):
    edit(prepare_work_folder() / FIRST)
    note = copy_only(capsys)
    assert "--mine" in note
    assert "--student --mine" not in note, "that command makes another folder"
    copy_only(capsys, "--mine")
    assert sources(tmp_path / "class" / FIRST) == ["v1 # mine"]


@pytest.mark.parametrize("installed", ["v1", "v2"])
def test_reset_names_the_edited_labs_before_it_asks(packaged, capsys, monkeypatch, installed):
    folder, printed = prepare_work_folder(), []
    release(packaged, installed)  # After an upgrade, an outdated copy isn't an edited one.
    mine = edit(folder / FIRST)
    run_and_save(folder / SECOND)
    monkeypatch.setattr(reset, "_confirm", lambda _: printed.append(capsys.readouterr().out))
    assert (reset.main([]), reset.main(["01"])) == (1, 1)
    assert [re.findall(r"[\w-]+\.ipynb", text) for text in printed] == [[FIRST], []]
    assert (folder / FIRST).read_bytes() == mine


def test_reset_names_a_file_of_answers_that_it_cannot_read(packaged, capsys):
    file = prepare_work_folder() / FILE
    assert reset.main(["--yes"]) == 0
    assert FILE.name not in capsys.readouterr().out
    file.write_bytes(b'{"progress": {"00')
    assert reset.main(["--yes"]) == 0
    assert FILE.name in capsys.readouterr().out
    assert file.read_bytes() == b'{"progress": {"00'
