"""Tours, questions, explorers and scenarios, mostly through the manual's example."""

import json
from dataclasses import replace

import networkx as nx
import pytest

from kubedev import Cluster
from kubedev.lab import (
    Choice,
    Lesson,
    Options,
    Question,
    Selection,
    Slider,
    Step,
    Stepper,
    Toggle,
    find_problems,
)
from kubedev.lab.progress_file import FILE
from kubedev.views.drawing import Canvas, Diagram
from tests.support.example_lab import load_example_lesson


@pytest.fixture
def lesson(tmp_path):
    return load_example_lesson(tmp_path)


def saved_progress():
    return json.loads(FILE.read_text("utf-8"))["progress"]


def test_manuals_example_has_no_problems(lesson):
    assert find_problems(lesson) == []


@pytest.mark.parametrize(
    ("verb", "valid"), [("tour", "main"), ("ask", "one-gpu-fails"), ("explore", "missing-gpu")]
)
def test_unknown_name_lists_the_valid_ones(lesson, verb, valid):
    with pytest.raises(ValueError, match=f"'typo'.*{valid}"):
        getattr(lesson, verb)("typo")


@pytest.mark.parametrize("name", ["health", "missing-gpu", "two words", "health-check", ""])
def test_duplicate_or_malformed_name_is_rejected(lesson, name):
    with pytest.raises(ValueError, match=repr(name)):
        lesson.add_explorer(name)


def test_parts_are_built_only_when_asked_for():
    lesson = Lesson("91")
    lesson.add_question("later")(lambda: 1 / 0)
    with pytest.raises(ZeroDivisionError):
        lesson.ask("later")


def test_tour_as_text_has_every_step(lesson):
    tour = lesson.tour()
    assert all(step.diagram.title in repr(tour) and step.diagram.caption in repr(tour) for step in tour.steps)


@pytest.mark.parametrize(
    ("choices", "problem"),
    [
        ([Choice(2, "two", "no"), Choice(3, "three", "no")], "exactly one"),
        ([Choice(1, "one", "no"), Choice(1, "also one", "no")], "exactly one"),
        ([Choice(1, "one"), Choice(2, "two")], "needs feedback"),
        ([Choice(1, "one")], "two choices"),
        ([Choice(1, "same"), Choice(2, "same", "no")], "own label"),
    ],
)
def test_faulty_question_is_rejected(choices, problem):
    with pytest.raises(ValueError, match=problem):
        Question("How many?", choices=choices, answer=1, explanation="Because.")


def test_question_as_text_does_not_depend_on_the_answer():
    choices = [Choice(1, "one", "feedback one"), Choice(2, "two", "feedback two")]
    first = Question("How many?", choices=choices, answer=1, explanation="Because.", data="kind: Pod")
    lesson = Lesson("91")
    lesson.add_question("first")(lambda: first)
    lesson.add_question("second")(lambda: replace(first, answer=2, explanation="Other.", after="kind: Node"))
    assert repr(lesson.ask("first")) == repr(lesson.ask("second"))
    assert "kind: Pod" in repr(lesson.ask("first"))


def test_first_answer_counts_and_older_answers_are_kept(lesson):
    FILE.write_text(json.dumps({"00-old": {"gpus": 4}, "progress": {"00-old": True}}), "utf-8")
    question = lesson.ask("one-gpu-fails")
    assert "2 GPUs" in question.answer("3 GPUs")
    question.answer("2 GPUs")
    assert saved_progress() == {"00-old": True, "90:ask:one-gpu-fails": False}
    assert json.loads(FILE.read_text("utf-8"))["00-old"] == {"gpus": 4}


@pytest.mark.parametrize(("label", "offered"), [("3 GPUs", True), ("2 GPUs", False)])
def test_only_a_wrong_answer_is_asked_to_try_again(lesson, label, offered):
    question = lesson.ask("one-gpu-fails")
    question.answer(label)
    assert (">Try again</button>" in question._answered_html()) is offered


def test_unknown_choice_is_not_saved(lesson):
    with pytest.raises(ValueError, match="'2 GPUs'"):
        lesson.ask("one-gpu-fails").answer("7")
    assert not FILE.exists()


def test_explorer_follows_its_values(lesson):
    explorer = lesson.explore("health", gpus=3, failed=["d0"])
    assert explorer.diagram.title.endswith("2")
    explorer.set(failed=set())
    assert explorer.diagram.title.endswith("3")
    assert explorer.values == {"gpus": 3, "failed": frozenset()}
    assert lesson.explore("health").values["gpus"] == 4


@pytest.mark.parametrize(
    "bad", [{"gpus": 5}, {"gpus": "2"}, {"gpus": True}, {"failed": "d0"}, {"failed": ["d9"]}, {"x": 1}]
)
def test_invalid_value_changes_nothing(lesson, bad):
    explorer = lesson.explore("health")
    with pytest.raises(ValueError, match=r"must be|choose from"):
        explorer.set(**{"gpus": 1, "failed": ["d1"], **bad})
    assert explorer.values == {"gpus": 4, "failed": frozenset()}


@pytest.mark.parametrize(
    ("control", "picked", "expected"),
    [
        (Stepper("n", 0, 4, 2, step=2), "up", 4),
        (Stepper("n", 0, 4, 0), "down", 0),
        (Slider("n", 0, 9), "7", 7),
        (Options("n", {"None": None, "Both": (0, 1)}), "Both", (0, 1)),
        (Options("n", {"1": 0, "2": 1}, 1), "1", 0),
        (Toggle("n"), "Yes", True),
        (Selection("n", [0, 1], [0]), "1", {0, 1}),
        (Selection("n", [0, 1], [0]), "0", set()),
    ],
)
def test_controls_turn_clicks_into_values(control, picked, expected):
    assert control.apply_input(control.value, picked) == expected


def test_error_while_redrawing_is_shown_and_keeps_the_old_values():
    lesson = Lesson("91")
    lesson.add_explorer("share", n=Stepper("Pods", 0, 2, 1))(
        lambda n: Diagram(Canvas(), f"Each gets {4 // n}", graph=nx.path_graph(n))
    )
    explorer = lesson.explore("share")
    bundle = explorer._repr_mimebundle_()
    assert "Each gets 4" in bundle["text/plain"]
    assert "Each gets 4" in bundle["text/html"]
    explorer._receive({"control": "n", "input": "down"})
    assert "by zero" in explorer._widget.html
    explorer._receive({"control": "n", "input": "up"})
    assert "by zero" not in explorer._widget.html
    assert len(explorer.graph) == 2


def test_explorer_without_controls_returns_its_object():
    lesson, figure = Lesson("91"), object()
    lesson.add_explorer("chart")(lambda: figure)
    assert lesson.explore("chart") is figure
    with pytest.raises(ValueError, match="no controls"):
        lesson.explore("chart", gpus=2)


def test_layout_faults_are_found_in_tours_and_at_a_controls_extreme():
    def draw(x):
        canvas = Canvas(200, 40)
        canvas.text(x, 20, "label")
        canvas.device(20, 20, control="typo")
        return Diagram(canvas, "Title", "Caption.")

    lesson = Lesson("91")
    lesson.add_explorer("moving", x=Slider("x", 50, 190))(draw)
    lesson.add_tour()(lambda: [Step("Start", draw(190))])
    problems = find_problems(lesson)
    assert [problem.split(":")[0] for problem in problems if "outside" in problem] == [
        "tour main",
        "explorer moving",
    ]
    assert any("'typo'" in problem for problem in problems)


def test_scenario_passes_once_it_is_fixed(lesson):
    with lesson.explore("missing-gpu") as broken, lesson.explore("missing-gpu") as untouched:
        assert lesson.check(broken).status == "unfinished"
        assert not FILE.exists()
        broken.set_health("d1", healthy=True)
        assert lesson.check(broken).passed
        assert not lesson.check(untouched).passed
    assert saved_progress() == {"90:missing-gpu-check": True}


def test_scenario_rejects_another_cluster_that_meets_its_goals(lesson):
    with Cluster(nodes=1, transport="memory") as other:
        other.start_plugin("nvidia.com/gpu", devices=2)
        assert all(lesson.scenarios["missing-gpu"]().progress(other))
        for result in (lesson.check(other), lesson.check(other, "missing-gpu")):
            assert result.status == "refused"
            assert 'lab.explore("missing-gpu")' in result.message
    assert not FILE.exists()
