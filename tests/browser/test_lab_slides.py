"""The talk of every lab fits on its slides, and can be exported as a PDF, PowerPoint and images."""

import re
from functools import cache
from io import BytesIO
from xml.etree import ElementTree

import nbformat
import pytest
from PIL import Image
from pptx import Presentation
from pptx.enum.shapes import MSO_SHAPE_TYPE

from kubedev.tools.slides.command import build_deck, main
from kubedev.tools.slides.handout import print_pdf
from tests.browser.looks import CHECK, PALE
from tests.browser.slide_deck import ON_PAPER, SIZES, Slides, notebook, small_deck, window
from tests.notebooks.labs import LABS, for_each

pytestmark = pytest.mark.timeout(900)


@pytest.fixture(scope="module")
def deck_of(tmp_path_factory):
    return cache(lambda lab: build_deck(lab, tmp_path_factory.mktemp("slides"), mine=True))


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


# For each slide on paper, where all of them are visible at once: what is cropped, overlaps or is too small to read.
PROBLEMS = """() => [...document.querySelectorAll('section.page')].flatMap((page, index) => {
  const frame = page.getBoundingClientRect();
  const shown = [...page.querySelectorAll('.frame *')].filter((node) => node.getBoundingClientRect().height > 0);
  const outside = (node, around) => {
    const box = node.getBoundingClientRect();
    return box.left < around.left - 2 || box.top < around.top - 2
      || box.right > around.right + 2 || box.bottom > around.bottom + 2;
  };
  const size = (node) => parseFloat(getComputedStyle(node).fontSize)
    * (node.getScreenCTM ? Math.hypot(node.getScreenCTM().a, node.getScreenCTM().b) : 1);
  const within = (selector, parent) => shown.filter(
    (node) => node.matches(selector) && outside(node, node.closest(parent).getBoundingClientRect()));
  const problems = {
    'off the slide': shown.filter((node) => !node.closest('svg *') && outside(node, frame)),
    'cropped': [...within('.figure text', 'svg'), ...within('.line', '.listing')],
    'overlapping': [...within('.visuals > *', '.visuals'), ...within('.choice', '.body')],
    'too small': shown.filter(
      (node) => node.matches('text, pre, .prose') && size(node) < (node.matches('text') ? 10 : 13)),
    'no headline': page.querySelector('h1, h2').textContent.trim() ? [] : [page],
    'no visual': index && !page.querySelector('.visuals > *, .choice') ? [page] : [],
  };
  return Object.entries(problems).flatMap(
    ([problem, nodes]) => nodes.map((node) => `slide ${index + 1}: ${problem}: ${node.textContent.slice(0, 40)}`));
})"""


def problems(slides):
    slides.page.emulate_media(media="print")
    return slides.page.evaluate(PROBLEMS)


@for_each(LABS)
def test_every_lab_is_a_short_talk_in_which_everything_fits(show, deck_of, lab):
    slides = show(deck_of(lab))
    assert problems(slides) == []
    assert 12 <= slides.count <= 28


def test_cropped_and_tiny_content_is_noticed(show, deck_of):
    slides = show(deck_of(LABS[0]))
    slides.page.add_style_tag(content=".figure { scale: 2 } .listing { font-size: 9px !important }")
    assert {"off the slide", "too small"} <= {problem.split(": ")[1] for problem in problems(slides)}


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
CHART = """import plotly.graph_objects as go
go.Figure(go.Scatter(x=[0, 5], y=[1, 4]), layout_title_text="A rising line")"""
COLUMNS = ",".join(f"COLUMN-{n}:.metadata.name" for n in range(8))  # about 100 characters
CLUSTER = f"""%load_ext kubedev
from kubedev import Cluster
cluster = Cluster(nodes=2, transport="memory")
cluster.start_plugin("nvidia.com/gpu", devices=2, node="gpu-node-1")
%kubectl get nodes -o custom-columns={COLUMNS}"""
FAILURE = "cluster.set_health('d0', healthy=False)\ncluster.show(title='After')"


@pytest.fixture(scope="module")
def small_talk(tmp_path_factory):
    """Build a small notebook's deck and all its exports, and return the folder."""
    folder = tmp_path_factory.mktemp("talk")
    cells = [
        LESSON,
        "lab.ask('count')",
        "drawing('tall', 700)",
        CHART,
        CLUSTER,
        "cluster.show(title='Before')",
        FAILURE,
    ]
    document = notebook(*cells)
    for cell, name in zip(
        document.cells, ["tour", "ask", "tall", "chart", "nodes", "before", "after"], strict=True
    ):
        cell.id = name
    nbformat.write(document, folder / "small.ipynb")
    assert main([str(folder / "small.ipynb"), "--out", str(folder), "--pptx", "--figures", "svg"]) == 0
    return folder


def test_steps_come_in_order_and_an_answer_follows_its_question(show, small_talk):
    slides = show(small_talk / "small.html")
    first, second, question, answer, tall, *_ = (
        slides.page.locator("section.present.page").inner_text() for _ in slides.numbers()
    )
    assert ["bottom of first" in text for text in (first, second)] == [True, False]
    assert ["bottom of second" in text for text in (first, second)] == [False, True]
    assert ["How many?" in text for text in (question, answer)] == [True, True]
    assert ["Because of this" in text for text in (question, answer)] == [False, True]
    assert "bottom of tall" in tall


def test_a_tall_diagram_a_chart_and_a_wide_table_fit(show, small_talk):
    slides = show(small_talk / "small.html")
    assert problems(slides) == []
    assert slides.page.locator(".chart .main-svg").count() > 0


def test_every_step_is_saved_and_a_live_diagram_shows_the_state_at_its_own_cell(small_talk):
    texts = {
        file.stem: " ".join(
            "".join(text.itertext()) for text in ElementTree.parse(file).iterfind(".//{*}text")
        )
        for file in small_talk.glob("small/*.svg")
    }
    assert texts.keys() == {"tour-1", "tour-2", "tall", "chart", "before", "after"}
    assert "bottom of second" in texts["tour-2"]
    assert "A rising line" in texts["chart"]
    assert ["unhealthy" in texts[name].lower() for name in ("before", "after")] == [False, True]


def test_powerpoint_has_editable_headlines_and_notes_and_an_image_of_each_diagram(small_talk):
    deck = Presentation(small_talk / "small.pptx")
    slides = list(deck.slides)
    headlines = [slide.shapes.title.text for slide in slides]
    assert headlines[:6] == ["first", "second", "How many?", "Because of this", "tall", "A rising line"]
    assert "That is too few." in slides[3].notes_slide.notes_text_frame.text
    for slide in (slides[0], slides[4], slides[5], slides[-1]):
        (picture,) = (shape for shape in slide.shapes if shape.shape_type == MSO_SHAPE_TYPE.PICTURE)
        assert 0 <= picture.top < picture.top + picture.height <= deck.slide_height
        assert len(Image.open(BytesIO(picture.image.blob)).getcolors(1 << 24)) > 2


def test_the_full_layout_keeps_cards_whole_and_kubectl_columns_intact(show, tmp_path):
    slides = show(small_deck(tmp_path, LESSON, "lab.ask('count')", CLUSTER, full=True))
    for _ in slides.numbers():
        assert not any(slides.page.evaluate(CHECK)[problem] for problem in ("out", "clipped"))
    assert [slides.page.locator(f".card.{kind}").count() for kind in ("tour", "prompt", "answer")] == [
        2,
        1,
        1,
    ]
    output = slides.page.locator("section.present.page .output pre")
    lines = output.evaluate("(pre) => pre.offsetHeight / parseFloat(getComputedStyle(pre).lineHeight)")
    assert round(lines) == 3
