"""The slides of every lab: nothing is empty or cropped, and tours and questions unfold in order."""

import re
from functools import cache

import pytest

from kubedev.course import load_lesson
from kubedev.tools.slides.command import make
from kubedev.tools.slides.handout import print_pdf
from tests.browser.looks import CHECK, FINE, PALE
from tests.browser.slide_deck import ON_PAPER, SIZES, Slides, small_deck, window
from tests.notebooks.labs import LABS, WITH_LESSON, for_each

pytestmark = pytest.mark.timeout(900)


@pytest.fixture(scope="module")
def deck_of(tmp_path_factory):
    return cache(lambda lab: make(lab, tmp_path_factory.mktemp("slides"), mine=True))


@pytest.fixture
def show(chromium):
    """Open a deck. Afterward, check that it needed no network and raised no errors."""
    opened = []

    def show(deck, theme="light", query=""):
        opened.append(Slides(window(chromium, SIZES[0], theme), deck, query))
        return opened[-1]

    yield show
    for slides in opened:
        slides.page.context.close()
        assert (len(slides.requests), slides.errors) == (1, [])


@for_each(LABS)
def test_every_slide_is_whole(show, deck_of, lab):
    slides = show(deck_of(lab))
    found = {number: slides.page.evaluate(CHECK) for number in slides.numbers()}
    wrong = [f"slide {number}: {problems}" for number, problems in found.items() if problems != FINE]
    assert not wrong, "\n".join(wrong)
    if lab in WITH_LESSON:
        lesson = load_lesson(lab.name[:2])
        steps = sum(len(lesson.tour(name).steps) for name in lesson.tours)
        assert slides.page.locator(".card.tour").count() >= steps
        for kind in ("prompt", "answer"):
            assert slides.page.locator(f".card.{kind}").count() == len(lesson.questions)


def test_text_has_enough_contrast_in_the_dark_theme(show, deck_of):
    slides = show(deck_of(LABS[0]), "dark")
    assert {number: pale for number in slides.numbers() if (pale := slides.page.evaluate(PALE))} == {}
    slides.page.keyboard.press("t")
    assert slides.page.evaluate("getComputedStyle(document.body).backgroundColor") == "rgb(255, 255, 255)"


def test_the_pdf_has_one_page_per_slide(show, deck_of):
    slides = show(deck_of(LABS[0]), query="?print-pdf")
    slides.page.emulate_media(media="print")
    assert slides.page.evaluate(ON_PAPER) == []
    assert len(re.findall(rb"/Type\s*/Page\b", print_pdf(deck_of(LABS[0])).read_bytes())) == slides.count


LESSON = """from kubedev.lab import Choice, Lesson, Question, Step
from kubedev.views.drawing import Canvas, Diagram

def drawing(title, height=200):
    canvas = Canvas(height=height)
    canvas.text(10, height - 20, f"bottom of {title}")
    return Diagram(canvas, title)

lab = Lesson("90")
lab.add_tour()(lambda: [Step(name, drawing(name)) for name in ("first", "second")])
choices = [Choice(3, "three", "That is too few."), Choice(4, "four")]
lab.add_question("count")(lambda: Question("How many?", choices=choices, answer=4, explanation="Because of this."))
lab.tour()"""


def test_a_tour_is_stepped_and_an_answer_follows_its_question(show, tmp_path):
    slides = show(small_deck(tmp_path, LESSON, "lab.ask('count')", "drawing('tall', 700)"))
    texts = []
    for _ in range(slides.count):
        texts.append(slides.page.locator("section.present.page").inner_text())
        assert not any(slides.page.evaluate(CHECK)[problem] for problem in ("out", "clipped"))
        slides.page.keyboard.press("ArrowRight")
    first, second, question, answer, tall = texts
    assert ["bottom of first" in text for text in (first, second)] == [True, False]
    assert ["bottom of second" in text for text in (first, second)] == [False, True]
    assert ["How many?" in text for text in (question, answer)] == [True, True]
    assert ["Because of this." in text for text in (question, answer)] == [False, True]
    assert "bottom of tall" in tall


def test_kubectl_output_keeps_its_columns(show, tmp_path):
    setup = "%load_ext kubedev\nfrom kubedev import Cluster\ncluster = Cluster(nodes=2, transport='memory')"
    columns = ",".join(f"COLUMN-{n}:.metadata.name" for n in range(8))  # about 100 characters
    slides = show(small_deck(tmp_path, setup, f"%kubectl get nodes -o custom-columns={columns}"))
    assert [slides.page.evaluate(CHECK) for _ in slides.numbers()] == [FINE, FINE]
    output = slides.page.locator("section.present.page .output pre")
    lines = output.evaluate("(pre) => pre.offsetHeight / parseFloat(getComputedStyle(pre).lineHeight)")
    assert round(lines) == 3
