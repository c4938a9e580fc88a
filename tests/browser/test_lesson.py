"""Tours, questions, explorers and checks in JupyterLab, with and without a kernel."""

import json

import nbformat
import pytest
from playwright.sync_api import expect

from kubedev.course import load_lesson
from tests.support.example_lab import load_example_lesson, write_example_lab

SETUP = """
import my_lab as lab
from kubedev.lab import Options, Slider

lab.lesson.add_explorer("inputs", n=Slider("Count", 1, 9), word=Options("Word", [letter * 30 for letter in "abc"]))(
    lambda n, word: lab.draw_node({}, f"{n} {word[0]}")
)
"""
CELLS = [
    SETUP,
    "lab.tour()",
    'lab.ask("one-gpu-fails")',
    'lab.explore("health")',
    'lab.explore("inputs")',
    'lab.check(lambda health: len(health), "allocatable")',
]


def step_through_tour(page, tour):
    steps = tour.locator(".kdl-steps")
    expect(steps.get_by_text("One GPU fails")).to_be_hidden()
    tour.get_by_role("button", name="Next").click()
    expect(steps.get_by_text("One GPU fails")).to_be_visible()
    expect(tour.get_by_role("button", name="Next")).to_be_disabled()
    page.keyboard.press("ArrowLeft")
    expect(steps.get_by_text("The node has two GPUs")).to_be_visible()


def answer_wrongly(page, question):
    expect(question.get_by_role("button", name="Check my answer")).to_be_disabled()
    question.get_by_role("radio", name="2 GPUs").click()
    page.keyboard.press("ArrowDown")
    expect(question.get_by_role("radio", name="3 GPUs")).to_be_checked()
    for spoiler in ("Correct answer", "Allocatable counts"):
        expect(question.get_by_text(spoiler)).to_be_hidden()
    page.keyboard.press("Tab")
    page.keyboard.press("Enter")
    expect(question.locator(".kdl-choice", has_text="2 GPUs").get_by_text("Correct answer")).to_be_visible()
    expect(question.locator(".kdl-choice", has_text="3 GPUs").get_by_text("Your answer")).to_be_visible()
    expect(question.get_by_text("You counted every GPU")).to_be_visible()
    expect(question.get_by_text("doesn't affect the others")).to_be_hidden()


def test_tour_ask_explore_and_check_work_in_jupyterlab(open_lab, lab_server):
    folder = lab_server.folder / "own-lab"
    folder.mkdir()
    write_example_lab(folder)
    kernel = {"name": "python3", "display_name": "Python 3", "language": "python"}
    cells = [nbformat.v4.new_code_cell(source.strip()) for source in CELLS]
    nbformat.write(
        nbformat.v4.new_notebook(cells=cells, metadata={"kernelspec": kernel}), folder / "lab.ipynb"
    )
    lab = open_lab("own-lab/lab.ipynb", "dark", height=2800)
    page = lab.page
    lab.run_all()

    step_through_tour(page, lab.output(1))
    expect(lab.output(1).locator(".kdl")).to_have_css("color-scheme", "dark")
    answer_wrongly(page, lab.output(2))
    page.keyboard.press("Shift+Enter")  # this runs the question's cell again, which must not lose the answer
    expect(page.locator("cell=2").locator(".jp-InputPrompt")).to_have_text(f"[{len(CELLS) + 1}]:")
    expect(lab.output(2).get_by_text("You counted every GPU")).to_be_visible()
    lab.output(2).get_by_role("button", name="Try again").click()
    answer_wrongly(page, lab.output(2))

    health = lab.output(3)
    health.get_by_role("button", name="d1", exact=True).click()
    expect(health.locator(".kdl-title")).to_have_text("Allocatable is 3")
    page.keyboard.press("Enter")  # the redrawn device still has the focus
    expect(health.locator(".kdl-title")).to_have_text("Allocatable is 4")
    health.get_by_label("Decrease").dblclick()
    expect(health.locator(".kdl-title")).to_have_text("Allocatable is 2")

    inputs = lab.output(4)
    inputs.get_by_role("combobox").select_option(index=2)
    inputs.get_by_role("slider").focus()
    for _ in range(5):
        page.keyboard.press("ArrowUp")
    expect(inputs.locator(".kdl-title")).to_have_text("6 c")
    expect(inputs.get_by_role("slider")).to_have_value("6")

    check = lab.output(5)
    expect(check.get_by_text("Can a pod use an unhealthy GPU?")).to_be_visible()
    expect(check.get_by_text("def allocatable")).to_be_hidden()
    check.get_by_text("Show the solution").click()
    expect(check.get_by_text("def allocatable")).to_be_visible()

    lab.settle()
    progress = json.loads((folder / ".kubedev-answers.json").read_text("utf-8"))["progress"]
    assert progress == {"90:ask:one-gpu-fails": False, "90:allocatable-check": False}


def test_tour_and_question_work_on_a_plain_page(chromium, tmp_path):
    lesson = load_example_lesson(tmp_path)
    with chromium.new_context(viewport={"width": 700, "height": 1200}) as context:
        page = context.new_page()
        page.set_content(lesson.tour()._repr_html_() + lesson.ask("one-gpu-fails").html() * 2)
        first, second = page.locator("[data-kubedev=question]").all()
        step_through_tour(page, page.locator("[data-kubedev=tour]"))
        second.get_by_role("radio", name="None").click()
        answer_wrongly(page, first)
        expect(second.get_by_role("radio", name="None")).to_be_checked()
        first.get_by_role("button", name="Try again").click()
        answer_wrongly(page, first)
        assert page.evaluate("document.documentElement.scrollWidth") <= 700


def test_the_feedback_stays_in_the_window_when_a_diagram_appears_above_it(chromium):
    with chromium.new_context(viewport={"width": 1366, "height": 500}) as context:
        page = context.new_page()
        page.set_content(load_lesson("02").ask("broken-stream").html())
        page.get_by_role("radio").first.click()
        page.get_by_role("button", name="Check my answer").click()
        expect(page.locator(".kdl-explanation")).to_be_in_viewport(ratio=1, timeout=5000)
        page.get_by_role("button", name="Try again").click()
        expect(page.get_by_role("radio").first).to_be_in_viewport(timeout=5000)


@pytest.mark.parametrize("number", ["04", "05", "14"])
def test_a_tour_keeps_its_views_open_and_its_buttons_in_the_window(chromium, number):
    tour = load_lesson(number).tour()
    with chromium.new_context(viewport={"width": 1366, "height": 768}) as context:
        page = context.new_page()
        page.set_content(tour._repr_html_() + '<div style="height:3000px"></div>')
        opened = set()
        for name in ["Next"] * (len(tour.steps) - 1) + ["Back"] * (len(tour.steps) - 1) + ["Next", "Next"]:
            for summary in page.locator(".kdl-current summary").all():
                if summary.text_content() not in opened:
                    opened.add(summary.text_content())
                    summary.click()
            assert page.locator(".kdl-current details:not([open])").count() == 0
            page.get_by_role("button", name=name).click()
            expect(page.get_by_role("button", name=name)).to_be_in_viewport()
        assert opened
