"""The talk of every lab fits on its slides, and can be exported as a PDF, PowerPoint and images."""

import re
from functools import cache
from importlib.resources import files
from io import BytesIO
from xml.etree import ElementTree

import nbformat
import pytest
from bs4 import BeautifulSoup
from PIL import Image
from pptx import Presentation
from pptx.enum.shapes import MSO_SHAPE_TYPE

from kubedev.tools.slides.command import Options, main, slides_html
from kubedev.tools.slides.handout import print_pdf
from tests.browser.looks import CHECK, PALE
from tests.browser.slide_deck import ON_PAPER, SIZES, Slides, notebook, record_once, small_deck, window
from tests.notebooks.labs import LABS, for_each

pytestmark = pytest.mark.timeout(900)


@pytest.fixture(scope="module")
def deck_of(tmp_path_factory):
    @cache
    def deck_of(lab):
        deck = tmp_path_factory.mktemp("slides") / f"{lab.stem}.html"
        deck.write_text(slides_html(lab, *record_once(tmp_path_factory, lab), Options()), "utf-8")
        return deck

    return deck_of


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


CHECK_SCRIPT = (files("kubedev.tools.slides") / "reveal" / "check.js").read_text("utf-8")


def problems(slides):
    """Measure the slides on paper, where all of them are visible at once."""
    slides.page.emulate_media(media="print")
    return slides.page.evaluate(f"() => {{ {CHECK_SCRIPT}; return findProblems(); }}")


@for_each(LABS)
def test_every_lab_is_a_talk_with_no_small_or_cropped_text(show, deck_of, lab):
    slides = show(deck_of(lab))
    assert problems(slides) == []
    assert 12 <= slides.count <= 40
    assert slides.page.locator(".answer-slide:has(.choices):not(:has(.lead))").count() == 0


@for_each(LABS)
def test_the_notes_of_every_repair_exercise_start_with_its_answer(deck_of, lab):
    guide = re.sub(r"[\s`]", "", (lab.parent / "teaching.md").read_text("utf-8"))
    pages = BeautifulSoup(deck_of(lab).read_text("utf-8"), "html.parser").select("section.page")
    exercises = [page for page in pages if page.find(["h1", "h2"]).get_text().startswith("Exercise")]
    assert len(exercises) == lab.read_text("utf-8").count("## Exercise")
    for page in exercises:
        answer = re.sub(r"\s", "", page.select_one(".notes > p").get_text().partition(" ")[2])
        assert answer
        assert re.search(rf"Together:[^*]+\*\*{re.escape(answer)}", guide)


def test_cropped_and_tiny_content_is_noticed(show, small_talk):
    slides = show(small_talk / "small.html")
    for style, problem in [
        (".figure { scale: 2 }", "off the slide"),
        (".figure { scale: .6 }", "too small"),
        (".listing { font-size: 19px !important }", "too small (19.0 px)"),
        (".choice span { font-size: 19px }", "too small (19.0 px)"),
        (".figure text { font-size: 40px }", "overlapping"),
        (".figure svg > * { translate: 200px }", "cropped"),
    ]:
        tag = slides.page.add_style_tag(content=style)
        assert any(f": {problem}" in found for found in problems(slides)), style
        tag.evaluate("(tag) => tag.remove()")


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
    canvas.text(400, height - 20, "a second label")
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
def small_talk(chromium, tmp_path_factory):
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


WIDE = """from kubedev.views.drawing import Canvas, Diagram
canvas = Canvas()
canvas.keep_scale("x", 0, 1000)
for row, (length, color) in enumerate([(250, "free"), (1000, "accent")]):
    canvas.rect(0, 40 * row, length, 30, fill=color)
canvas.text(8, 15, "a label that needs most of it")
canvas.text(1000, 100, "the end", anchor="end")
with canvas.aside():
    canvas.paragraph(0, 200, 300, "Only the speaker needs to know this, and it takes several lines.")
Diagram(canvas, "Bars")"""
PARTS = """canvas = Canvas()
for x, name in [(0, "left"), (530, "right")]:
    with canvas.part(name):
        canvas.text(x, 10, f"{name} {'x' * 58}", size=13, mono=True)
Diagram(canvas, "Halves")"""
STEPS = "\n".join(f"{n}. Step number {n}." for n in range(1, 25))
YAML = "%%kubectl apply -f -\napiVersion: v1\nkind: Namespace\nmetadata:\n  name: team"


@pytest.fixture(scope="module")
def own_talk(chromium, tmp_path_factory):
    """Combine two notebooks into an instructor's talk, and return the folder."""
    folder = tmp_path_factory.mktemp("own")
    text, code = nbformat.v4.new_markdown_cell, nbformat.v4.new_code_cell
    contents = {
        "drawings": [text("# Drawings\n\nLook."), text("## Scale"), code(WIDE), code(PARTS)],
        "words": [
            text("# Words\n\nRead."),
            code("%load_ext kubedev\nfrom kubedev import Cluster\ncluster = Cluster(transport='memory')"),
            text("## Unwanted\n\nNot this."),
            text(f"## Steps\n\n{STEPS}"),
            text("## A manifest\n\nHere is a namespace."),
            code(YAML),
        ],
    }
    for name, cells in contents.items():
        document = notebook()
        document.cells = cells
        nbformat.write(document, folder / f"{name}.ipynb")
    wording = ["--title", "GPU day", "--footer", "<b>Acme</b> 2027", "--link", "https://example.com/labs"]
    labs = [str(folder / "drawings.ipynb"), f"{folder / 'words.ipynb'}:2-3"]
    options = ["--combine", "--headline", "bars=Lengths, to scale", "--pptx", "--check", "--out", str(folder)]
    assert main([*labs, *wording, *options]) == 0
    return folder


def test_a_squeezed_drawing_keeps_its_scale_and_an_aside_goes_in_the_notes(show, own_talk):
    slides = show(own_talk / "talk.html")
    slides.page.emulate_media(media="print")
    bars = slides.page.locator("section.page", has_text="Lengths, to scale")
    short, long = (bar.bounding_box()["width"] for bar in bars.locator("rect").all())
    assert long / short == pytest.approx(4, rel=0.02)
    assert "Only the speaker" not in bars.locator(".frame").text_content()
    assert (
        "Only the speaker needs to know this, and it takes several lines."
        in bars.locator(".notes").text_content()
    )


def test_a_combined_talk_has_the_instructors_words_and_splits_what_is_too_large(show, own_talk):
    slides = show(own_talk / "talk.html")
    assert slides.page.locator("section.page :is(h1, h2)").all_text_contents() == [
        *["GPU day", "Drawings", "Lengths, to scale", "Halves (1/2)", "Halves (2/2)"],
        *["Words", "Steps (1/2)", "Steps (2/2)", "Here is a namespace", "Try the labs"],
    ]
    assert slides.page.locator("footer").all_text_contents() == ["<b>Acme</b> 2027"] * slides.count
    assert slides.page.locator("a[href='https://example.com/labs']").count() == 2
    assert slides.page.locator(".prose li").all_text_contents() == [f"Step number {n}." for n in range(1, 25)]
    assert Image.open(own_talk / "talk.png").width >= 1280


def test_powerpoint_has_the_same_slides_with_indentation_numbers_and_colors(show, own_talk):
    deck = Presentation(own_talk / "talk.pptx")
    headlines = show(own_talk / "talk.html").page.locator("section.page :is(h1, h2)").all_text_contents()
    assert [slide.shapes.title.text for slide in deck.slides] == headlines
    *_, first_steps, last_steps, manifest, _ = (list(slide.shapes)[1] for slide in deck.slides)
    assert manifest.text.splitlines() == YAML.splitlines()[1:]
    assert len({run.font.color.rgb for line in manifest.text_frame.paragraphs for run in line.runs}) > 1
    starts = [set(steps.element.xpath(".//a:buAutoNum/@startAt")) for steps in (first_steps, last_steps)]
    assert starts == [{"1"}, {"13"}]
    for title in (layout.placeholders[0] for layout in list(deck.slide_layouts)[:2]):
        assert title.left + title.width / 2 == pytest.approx(deck.slide_width / 2, rel=0.01)


BUILD_UP = """from kubedev.lab import Lesson, Step
from kubedev.views.drawing import Canvas, Diagram

def drawing(title, x, extra):
    canvas = Canvas(height=100)
    for left in (0, 300, 600):
        canvas.text(left, 20, f"box {left}")
    canvas.text(485, 60, "|")
    canvas.text(x, 60, extra, size=13, mono=True)
    return Step(title, Diagram(canvas, title))

lab = Lesson("90")
lab.add_tour()(lambda: [drawing("Left", 0, "x" * 60), drawing("Right", 500, "y" * 55)])
lab.tour()"""


def test_check_warns_about_weak_slides_and_still_passes(chromium, tmp_path, capsys):
    document = notebook(BUILD_UP)
    document.cells[0].id = "shifting"
    points = "- A list with enough words in it to be worth a slide of its own"
    texts = {"bare": "Only words. " * 9, "empty": "- Hi", "fine": points, "repeated": points}
    for name, text in texts.items():
        heading = "fine" if name == "repeated" else name
        document.cells.append(nbformat.v4.new_markdown_cell(f"## {heading}\n\n{text}", id=name))
    nbformat.write(document, tmp_path / "weak.ipynb")
    assert main([str(tmp_path / "weak.ipynb"), "--check", "--out", str(tmp_path)]) == 0
    named = re.findall(r"warning .*\(cell (\w+)", capsys.readouterr().out)
    assert named == ["shifting", "bare", "empty", "repeated"]


# The text of each row that a line of a listing is wrapped into.
ROWS = """(line) => {
  const [walker, rows] = [document.createTreeWalker(line, NodeFilter.SHOW_TEXT), {}];
  while (walker.nextNode()) [...walker.currentNode.data].forEach((letter, index) => {
    const range = new Range();
    range.setStart(walker.currentNode, index), range.setEnd(walker.currentNode, index + 1);
    const { top } = range.getBoundingClientRect();
    rows[top] = (rows[top] ?? "") + letter;
  });
  return Object.values(rows);
}"""


def test_a_wrapped_line_never_breaks_inside_a_flag(show, tmp_path):
    flags = [f"--wait-for-peer-number-{n}" for n in range(20)]
    slides = show(small_deck(tmp_path, "%load_ext kubedev", f"flags = {flags}\n\n\nprint(*flags)"))
    rows = slides.page.locator(".line:not(.command)").evaluate(ROWS)
    assert len(rows) > 1
    assert sorted(word for row in rows for word in row.split()) == sorted(flags)


def test_a_long_command_wraps_between_words_and_leaves_the_table_below_it_whole(show, tmp_path):
    columns = ",".join(f"COLUMN-{n}:.metadata.name" for n in range(7))  # The table has about 90 characters.
    slides = show(small_deck(tmp_path, CLUSTER.replace(COLUMNS, columns)))
    command, *table = slides.page.locator(".line").evaluate_all(f"(lines) => lines.map({ROWS})")
    assert len(command) > 1
    assert all(row.endswith((" ", ",")) for row in command[:-1])
    assert [len(rows) for rows in table] == [1, 1, 1]
    assert problems(slides) == []


def test_a_wrapped_message_stays_in_its_column(show, tmp_path):
    source = "print('REASON      MESSAGE')\nprint('Failed      ' + 'word ' * 40)"
    slides = show(small_deck(tmp_path, "%load_ext kubedev", source))
    lefts = slides.page.locator(".line").last.evaluate("""(line) => {
      const range = new Range();
      range.selectNodeContents(line);
      range.setStart(line.firstChild, line.textContent.indexOf("word"));
      return [...range.getClientRects()].filter((row) => row.width > 50).map((row) => row.left);
    }""")
    assert len(lefts) > 1
    assert max(lefts) - min(lefts) < 2


def test_check_fails_for_a_drawing_that_cannot_be_made_readable(chromium, tmp_path, capsys):
    source = "from kubedev.views.drawing import *\nc = Canvas()\nc.text(0, 9, 'm' * 80)\nDiagram(c, 'Wide')"
    nbformat.write(notebook(source), tmp_path / "wide.ipynb")
    assert main([str(tmp_path / "wide.ipynb"), "--check", "--out", str(tmp_path)]) == 1
    assert re.search(r"slide 1 .*too small.*mmm", capsys.readouterr().out)
