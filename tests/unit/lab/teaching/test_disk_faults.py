"""Answers survive a file that is blocked, unreadable or damaged, and a disk that is full or read-only.

Root ignores permissions, so these tests make the system calls fail.
"""

import errno
import json
import os
import subprocess
import sys
import time
from contextlib import contextmanager
from pathlib import Path

import nbformat
import pytest
from bs4 import BeautifulSoup

from kubedev.course import lab19
from kubedev.lab import progress_file
from kubedev.lab.progress_file import FILE, load_answer, load_result, save_answer, save_check
from kubedev.tools.reset import delete_answers
from tests.conftest import ROOT
from tests.support.example_lab import load_example_lesson
from tests.support.system import needs_checkout, needs_symlinks, needs_unix_files

QUESTION, CHECK = "90:ask:one-gpu-fails", "90:allocatable-check"
EARLIER = {"progress": {"04:ask:two": True}, "04:ask:two": {"first": "2", "answer": "2"}}
DAMAGED = [b'{"progress": {"04:ask:two": tr', b"\0" * 64, b"[1]", b'{"a": "\xff"}', b'{"progress": [true]}']


@pytest.fixture
def lab(tmp_path):
    cells = [nbformat.v4.new_markdown_cell("# Lab 90: Mine")]
    nbformat.write(nbformat.v4.new_notebook(cells=cells), "90-mine.ipynb")
    write(EARLIER)
    return load_example_lesson(tmp_path)


def write(answers):
    FILE.write_text(json.dumps(answers), "utf-8")


def saved():
    return json.loads(FILE.read_bytes())


def beside_the_file():
    return sorted(Path().glob(f"{FILE.name}?*"))


def download(lab):
    return json.loads(lab.progress()._receive({"download": True})[1])


def warnings(card):
    html = card._widget.html if card._widget else card._html(live=True)
    return [each.text for each in BeautifulSoup(html, "html.parser").select("[data-part] .kdl-error")]


@contextmanager
def failing(call, code=errno.EACCES, times=sys.maxsize):
    """Make `os.open` (reading), `os.replace` or `os.fsync` (saving) fail for the file of answers."""
    real, failures = getattr(os, call), []

    def fail(target, *rest):
        if len(failures) < times and (call == "fsync" or FILE.name in str(target)):
            failures.append(target)
            raise OSError(code, os.strerror(code))
        return real(target, *rest)

    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(os, call, fail)
        yield failures


@pytest.mark.parametrize("call", ["open", "replace"])
def test_on_windows_a_file_that_is_blocked_for_a_moment_loses_nothing(monkeypatch, call):
    write(EARLIER)
    monkeypatch.setattr(sys, "platform", "win32")
    with failing(call, times=3):
        assert load_result("04:ask:two") is True
    with failing(call, times=3):
        save_answer(QUESTION, {"answer": "3"})
    assert saved() == EARLIER | {QUESTION: {"answer": "3"}}
    with failing(call, times=3):
        delete_answers(FILE, ["90"])
    assert (saved(), beside_the_file()) == (EARLIER, [])


def test_a_retry_keeps_what_another_kernel_saved_meanwhile(monkeypatch):
    write({})
    monkeypatch.setattr(sys, "platform", "win32")
    monkeypatch.setattr(time, "sleep", lambda _: write(EARLIER))
    with failing("replace", times=1):
        save_answer(QUESTION, {"answer": "3"})
    assert saved() == EARLIER | {QUESTION: {"answer": "3"}}


@pytest.mark.parametrize("call", ["open", "replace"])
def test_a_lasting_problem_is_only_waited_for_once(monkeypatch, call):
    write(EARLIER)
    monkeypatch.setattr(sys, "platform", "win32")
    with failing(call) as failures:
        save_check(CHECK, False)
        assert len(failures) > 1
        load_result(CHECK)
        monkeypatch.setattr(time, "sleep", lambda _: pytest.fail("waited again"))
        save_check(CHECK, True)
        assert load_result(CHECK) is True


def test_a_new_version_is_flushed_before_it_replaces_the_old_one(monkeypatch):
    write(EARLIER)
    seen = []
    monkeypatch.setattr(os, "fsync", lambda descriptor: seen.append((os.fstat(descriptor).st_size, saved())))
    save_check(CHECK, True)
    assert seen == [(FILE.stat().st_size, EARLIER)]


def test_a_slow_flush_keeps_what_another_kernel_saved_meanwhile(monkeypatch):
    monkeypatch.setattr(os, "fsync", lambda _: FILE.exists() or write(EARLIER))
    save_answer(QUESTION, {"answer": "3"})
    assert saved() == EARLIER | {QUESTION: {"answer": "3"}}


def test_a_file_system_that_cannot_flush_still_saves():
    with failing("fsync", errno.EINVAL):
        save_check(CHECK, True)
    assert saved() == {"progress": {CHECK: True}}


@pytest.mark.parametrize(
    ("call", "code"), [("open", errno.EACCES), ("replace", errno.EROFS), ("fsync", errno.ENOSPC)]
)
@pytest.mark.parametrize("next_save", [download, lambda _: save_check(CHECK, False)])
def test_unsaved_answers_count_and_the_next_save_or_download_writes_them(lab, call, code, next_save):
    results = {QUESTION: False, CHECK: True}
    with failing(call, code):
        lab.ask("one-gpu-fails").answer("3 GPUs")
        lab.ask("one-gpu-fails").answer("2 GPUs")
        save_check(CHECK, True)
        save_check(CHECK, False)
        assert download(lab)["progress"] == results | ({} if call == "open" else EARLIER["progress"])
        shown = warnings(lab.progress())
        assert len(shown) == (2 if call == "open" else 1)
        assert all(os.strerror(code) in text and text in repr(lab.progress()) for text in shown)
    assert (saved(), beside_the_file()) == (EARLIER, [])
    write(EARLIER | {"05:ask:other-kernel": {"answer": "1"}})
    next_save(lab)
    assert saved()["progress"] == EARLIER["progress"] | results
    assert saved()[QUESTION] == {"first": "3 GPUs", "answer": "2 GPUs"}
    assert "05:ask:other-kernel" in saved()
    assert warnings(lab.progress()) == []


def test_a_download_updates_the_warning_on_its_card(lab):
    card = lab.progress()
    card._repr_mimebundle_()
    with failing("replace"):
        save_check(CHECK, True)
        card._receive({})
    assert len(warnings(card)) == 1
    card._receive({"download": True})
    assert warnings(card) == []


def test_a_name_that_cannot_be_saved_does_not_move_the_download_button(lab):
    card = lab.progress()
    with failing("replace"):
        card._receive({"name": "Zoë"})
        assert warnings(card) == []
        assert json.loads(card._receive({"download": True})[1])["student"]["name"] == "Zoë"
        assert len(warnings(card)) == 1


def test_the_card_warns_about_an_unreadable_file_before_anything_is_saved(lab):
    with failing("open"):
        (warning,) = warnings(lab.progress())
    assert FILE.name in warning
    assert warnings(lab.progress()) == []


def test_work_on_an_unreadable_file_does_not_replace_what_came_first(lab):
    @lab.add_scenario("seeded")
    def seeded(seed=0):
        return lab.scenarios["missing-gpu"]()

    lab.mark_added_later("one-gpu-fails")
    before = {
        "progress": {QUESTION: False, CHECK: True, "90:seeded-check": True},
        QUESTION: {"first": "3 GPUs", "answer": "3 GPUs"},
        "90:seeded-check": {"seeds": [1]},
        "student": {"id": "abc", "name": "Zoë"},
    }
    write(before)
    with failing("open"):
        lab.ask("one-gpu-fails").answer("2 GPUs")
        lab.check(lambda health: len(health), "allocatable").on_solution_opened()
        with lab.explore("seeded", seed=2) as broken:
            seeded().solution(broken)
            assert lab.check(broken).passed
        assert download(lab)["student"] == download(lab)["student"]
    changed = {QUESTION: {"first": "3 GPUs", "answer": "2 GPUs"}, "90:seeded-check": {"seeds": [1, 2]}}
    assert download(lab) == saved() == before | changed


@pytest.mark.parametrize("earlier", [{"19:diagnose:incident-1": False}, {"19:incident-1-check": True}])
def test_a_diagnosis_on_an_unreadable_file_does_not_count_if_it_is_late(earlier):
    write({"progress": earlier})
    with lab19.incident(1, seed=3) as cluster, failing("open"):
        lab19.diagnose(cluster).answer("Plugin", "A GPU node has no plugin pod")
        assert load_result("19:diagnose:incident-1") is True
    save_check(CHECK, True)
    assert saved() == {"progress": earlier | {CHECK: True}}


def test_unsaved_answers_stay_with_their_folder(tmp_path, monkeypatch):
    write(EARLIER)
    with failing("replace"):
        save_check(CHECK, True)
    (tmp_path / "other").mkdir()
    monkeypatch.chdir("other")
    assert load_result(CHECK) is None
    monkeypatch.chdir(tmp_path)
    assert load_result(CHECK) is True


def test_a_value_that_is_not_json_does_not_break_later_saves():
    with pytest.raises(TypeError):
        save_answer(QUESTION, {"answer": object()})
    save_check(CHECK, True)
    assert saved() == {"progress": {CHECK: True}}


def test_each_damaged_file_is_copied_before_a_new_one_is_started(lab):
    for content in DAMAGED:
        FILE.write_bytes(content)
        assert len(warnings(lab.progress())) == 1
        with failing("replace"):
            save_check(CHECK, True)
        assert FILE.read_bytes() == content
        save_check(CHECK, True)
        assert saved() == {"progress": {CHECK: True}}
    assert sorted(copy.read_bytes() for copy in beside_the_file()) == sorted(DAMAGED)
    (warning,) = warnings(lab.progress())
    for copy in beside_the_file():
        assert copy.name in warning
        copy.unlink()
    assert warnings(lab.progress()) == []


@needs_checkout
def test_git_ignores_a_damaged_copy():
    FILE.write_bytes(DAMAGED[0])
    save_check(CHECK, True)
    (copy,) = beside_the_file()
    subprocess.run(["git", "-C", ROOT, "check-ignore", "-q", f"labs/{copy}"], check=True)


@pytest.mark.parametrize("encoding", ["utf-8", "utf-16-le", "utf-16-be"])
def test_a_byte_order_mark_is_not_damage(encoding):
    content = f"\ufeff{json.dumps(EARLIER)}\r\n".encode(encoding)
    FILE.write_bytes(content)
    save_answer(QUESTION, {"answer": "3"})
    assert saved() == EARLIER | {QUESTION: {"answer": "3"}}
    FILE.write_bytes(content)
    delete_answers(FILE, ["04"])
    assert (saved(), beside_the_file()) == ({"progress": {}}, [])


@pytest.mark.parametrize("content", [b"", b"  \n", b"\xef\xbb\xbf", b"{}    "])
def test_an_empty_file_is_not_damage(lab, content):
    FILE.write_bytes(content)
    save_check(CHECK, True)
    assert (saved(), beside_the_file(), warnings(lab.progress())) == ({"progress": {CHECK: True}}, [], [])


def test_slides_neither_keep_answers_nor_warn(lab, monkeypatch):
    monkeypatch.setattr(progress_file, "FILE", Path(os.devnull))
    save_check(CHECK, True)
    assert (load_result(CHECK), warnings(lab.progress())) == (None, [])


@needs_unix_files
def test_answers_are_kept_in_a_folder_that_was_deleted(tmp_path, monkeypatch):
    (tmp_path / "gone").mkdir()
    monkeypatch.chdir("gone")
    (tmp_path / "gone").rmdir()
    save_answer("90:ask:gone", {"answer": "3"})
    assert load_answer("90:ask:gone") == {"answer": "3"}


ON_A_FULL_DISK = """
import resource
from kubedev.lab.progress_file import save_answer
resource.setrlimit(resource.RLIMIT_FSIZE, (200, 200))
save_answer("90:ask:long", {"answer": "x" * 500})
"""


@needs_unix_files
@needs_symlinks
@pytest.mark.parametrize("is_link", [False, True])
def test_a_full_disk_leaves_the_earlier_answers_whole(is_link):
    if is_link:
        FILE.symlink_to("elsewhere.json")
    write(EARLIER)
    subprocess.run([sys.executable, "-c", ON_A_FULL_DISK], check=True)
    assert (saved(), beside_the_file()) == (EARLIER, [])
    save_check(CHECK, True)
    assert (saved()["progress"][CHECK], FILE.is_symlink()) == (True, is_link)
