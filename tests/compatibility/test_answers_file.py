"""A reader's `.kubedev-answers.json` from a release is still read, and is written in the same format."""

import json
import re
import shutil

import pytest

from kubedev.__main__ import main
from kubedev.course import load_lesson
from kubedev.lab import predict, progress_file, tried
from kubedev.lab.teaching.question import AskedQuestion
from tests.compatibility.releases import RELEASED

SAVED = RELEASED / "e818866" / "kubedev-answers.json"


@pytest.fixture
def file(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    return shutil.copyfile(SAVED, tmp_path / ".kubedev-answers.json")


def test_saved_choices_are_offered_again(file):
    question = predict("00-numbers", "What does the node report?", capacity=range(9), allocatable=range(9))
    assert question.answers == {"capacity": 8, "allocatable": 7}


def test_progress_counts_the_saved_results(file, capsys):
    assert main(["progress", str(file.parent)]) == 0
    assert capsys.readouterr().out.count("1 of 2") == 2


def test_new_results_are_added_in_the_released_format(file, monkeypatch):
    question = predict("04-who", "Who performs the mount?", who=["the kubelet", "the container runtime"])
    question.choose(who="the kubelet")
    question.compare(who="the container runtime")
    monkeypatch.setattr(progress_file, "running_cell_key", lambda: "09-one-check")
    assert tried(abs, {"negative": (-1, 1)})
    expected = json.loads(SAVED.read_text("utf-8"))
    expected["04-who"] = {"who": "the kubelet"}
    expected["progress"] |= {"04-who": False, "09-one-check": True}
    assert json.loads(file.read_text("utf-8")) == expected


def test_a_file_with_lesson_keys_is_counted_and_extended(file, capsys):
    shutil.copyfile(RELEASED / "4bed72e7" / "kubedev-answers.json", file)
    saved = json.loads(file.read_text("utf-8"))
    assert main(["progress", str(file.parent)]) == 0
    assert re.findall(r"(\d+) of \d+", capsys.readouterr().out)[:2] == ["1", "1"]  # right answers and passes
    # The saved answer is the correct one, but the first attempt, which is the one that counts, was wrong.
    key = "04:ask:too-few-aligned"
    question = AskedQuestion(key, load_lesson("04").questions["too-few-aligned"]())
    assert saved[key] == {"answer": question.question.correct.label}
    question.answer(saved[key]["answer"])
    assert json.loads(file.read_text("utf-8")) == saved


def test_a_file_with_a_student_and_their_code_is_counted(file, capsys):
    shutil.copyfile(RELEASED / "23af7e7c" / "kubedev-answers.json", file)
    assert main(["progress", str(file.parent)]) == 0
    counts = re.findall(r"(\d+) of \d+", capsys.readouterr().out)
    # The file has two right answers and five passes, one of which is in an optional section.
    assert counts[:2] == ["2", "4"]


def test_a_file_with_diagnoses_is_counted(file, capsys):
    shutil.copyfile(RELEASED / "b25fa39c" / "kubedev-answers.json", file)
    assert main(["progress", str(file.parent)]) == 0
    counts = re.findall(r"(\d+) of \d+", capsys.readouterr().out)
    # The file has one right answer, four passes, one right diagnosis and two repairs.
    assert counts[:4] == ["1", "4", "1", "2"]


def test_a_file_with_a_repair_but_no_diagnosis_is_counted(file, capsys):
    shutil.copyfile(RELEASED / "9c41abdf" / "kubedev-answers.json", file)
    assert main(["progress", str(file.parent)]) == 0
    counts = re.findall(r"(\d+) of \d+", capsys.readouterr().out)
    assert counts[:3] == ["1", "1", "1"]  # The file has one right answer and one pass, which is a repair.


def test_a_file_with_a_wrong_first_answer_and_no_pass_is_counted(file, capsys):
    shutil.copyfile(RELEASED / "81f26cae" / "kubedev-answers.json", file)
    assert main(["progress", str(file.parent)]) == 0
    counts = re.findall(r"(\d+) of \d+", capsys.readouterr().out)
    assert counts[:2] == ["1", "0"]  # The file has one right answer and one wrong one.


def test_a_file_with_a_right_answer_and_a_repair_is_counted(file, capsys):
    shutil.copyfile(RELEASED / "a3e425c7" / "kubedev-answers.json", file)
    assert main(["progress", str(file.parent)]) == 0
    assert re.findall(r"(\d+) of \d+", capsys.readouterr().out)[:2] == ["1", "1"]
