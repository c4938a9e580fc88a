"""The released lab 03's checks reject unsolved exercises and wrong answers, and say why."""

import pytest

from tests.compatibility.old_labs.exercises import check_with

LAB = "03-list-and-watch"


@pytest.mark.parametrize(
    ("exercise", "answer", "sentence"),
    [
        (1, "", "pod second is Pending, not Running"),
        (
            1,
            "lab.advance(3600)",
            "device d0 of nvidia.com/gpu on gpu-node-1 is unhealthy, and pod trainer holds it",
        ),
        (1, "lab.delete('second')", "there is no pod second"),
        (2, "", "nvidia.com/gpu on gpu-node-1 is not back: capacity 4, allocatable 0"),
        (2, "lab.advance(101); lab.plugin(gpu, devices=4)", "fell to 0 at 301 s"),
        (2, "lab.plugin(gpu, devices=3)", "fell to 3 at 200 s"),
        (3, "", "the list has 4620000 bytes, and the kubelet takes 4194304"),
        (3, "slices = slices[:50_000]", "the list has 50000 devices, not 60000"),
        (
            3,
            "slices = [Device(f'm{i % 50_000}') for i in range(60_000)]",
            "device m0 is in the list more than once",
        ),
    ],
)
def test_wrong_answer_is_rejected_with_the_reason(exercise: int, answer: str, sentence: str) -> None:
    checked = check_with(LAB, exercise, answer)
    assert not checked
    assert any(sentence in broken for broken in checked.broken), checked.broken


def test_plugin_started_too_late_can_be_fixed_by_stepping_back() -> None:
    late = "lab.advance(101)\nwhile lab.state.now > 200: lab.back()\nlab.plugin(gpu, devices=4, numa=1)"
    assert check_with(LAB, 2, late)
