"""The slide deck itself: keys, the speaker's view, charts, long outputs, and the diagrams of released labs."""

import re
from importlib.resources import files
from pathlib import Path
from typing import Literal

import nbformat
import pytest
from nbclient import NotebookClient
from nbconvert import HTMLExporter
from nbformat.v4 import new_code_cell, new_markdown_cell, new_output
from PIL import Image
from playwright.sync_api import Browser, expect

from kubedev.tools.slides.command import build_deck
from kubedev.tools.slides.deck import CHART_MIME, deck_html
from kubedev.tools.slides.handout import print_pdf
from kubedev.tools.slides.talk import plan_talk
from kubedev.tools.slides.talk_html import talk_html
from kubedev.tools.slides.visuals import Slide
from kubedev.views.drawing import Canvas, Diagram
from tests.browser.looks import CHECK, FINE, PALE
from tests.browser.slide_deck import ON_PAPER, SIZES, Slides, notebook, small_deck, window
from tests.compatibility.old_labs.exercises import FROZEN
from tests.conftest import ROOT

pytestmark = pytest.mark.timeout(900)


@pytest.fixture(scope="module")
def deck(tmp_path_factory: pytest.TempPathFactory) -> Path:
    """The slides of the released lab 00, which has several live diagrams."""
    return build_deck(FROZEN / "00-one-pod-one-gpu.ipynb", tmp_path_factory.mktemp("slides"), mine=True)


def test_slides_of_a_released_lab_fit_a_large_screen(chromium: Browser, deck: Path) -> None:
    assert_every_slide_fits(chromium, deck, SIZES[1])


def assert_every_slide_fits(chromium: Browser, deck: Path, size: tuple[int, int]) -> None:
    slides = Slides(window(chromium, size), deck)
    found = {number: slides.page.evaluate(CHECK) for number in slides.numbers()}
    assert len(found) > 20
    assert {number: wrong for number, wrong in found.items() if wrong != FINE} == {}
    assert slides.requests == [deck.as_uri()]
    assert slides.errors == []
    slides.page.context.close()


def test_a_deck_includes_the_license_of_reveal_js(deck: Path) -> None:
    assert (files("pyreveal") / "revealjs" / "LICENSE").read_text("utf-8") in deck.read_text("utf-8")


def test_layout_check_detects_small_clipped_and_pale_content(chromium: Browser, deck: Path) -> None:
    slides = Slides(window(chromium), deck)
    slides.page.evaluate("document.querySelector('section.present h1').style.fontSize = '15px'")
    slides.page.evaluate("document.querySelector('section.present img').style.marginTop = '400px'")
    found = slides.page.evaluate(CHECK)
    assert found["small"] == ["15 <H1> 00 One pod, one GPU, the whole way"]
    assert found["out"]
    assert found["clipped"]
    slides.page.evaluate("document.querySelector('section.present h1').style.color = '#999'")
    assert slides.page.evaluate(PALE) == ["2.8: 00 One pod, one GPU, the whole way"]
    slides.page.context.close()


def test_diagrams_step_without_a_kernel(chromium: Browser, deck: Path) -> None:
    slides = Slides(window(chromium), deck)
    slides.to_picture()
    steps = slides.page.locator("section.present.page .kd-steps")
    slider = steps.get_by_role("slider")
    slider.fill("0")
    seen = {slides.sentence}
    for _ in range(int(slider.get_attribute("max") or 0)):
        steps.get_by_role("button").last.dispatch_event("click")
        seen.add(slides.sentence)
        assert slides.page.evaluate(CHECK) == FINE, slides.sentence
    assert len(seen) > 5
    slides.page.context.close()


def test_diagram_opens_at_the_step_that_its_cell_showed(chromium: Browser, tmp_path: Path) -> None:
    scene = """from kubedev.lab import Lab
lab = Lab("moment", nodes=1, transport="memory")
lab.plugin("nvidia.com/gpu", devices=4)
lab.show()"""
    slides = Slides(window(chromium), small_deck(tmp_path, scene, "lab.set_health('d0', False)"))
    slides.to_picture()
    assert "allocatable" in slides.sentence
    slides.page.keyboard.press("Enter")
    assert "d0" in slides.sentence
    slides.page.context.close()


def test_a_run_shown_from_its_start_opens_with_its_first_message(chromium: Browser, tmp_path: Path) -> None:
    scene = """from kubedev.lab import Lab, restarts
lab = Lab("start", nodes=1, transport="memory")
lab.play(restarts.watch)"""
    slides = Slides(window(chromium), small_deck(tmp_path, scene))
    slides.to_picture()
    assert slides.at == 1
    assert slides.page.locator("section.present.page svg").get_by_text("plugin", exact=True).is_visible()
    slides.page.keyboard.press("Backspace")
    assert slides.sentence == "No node yet"
    slides.page.context.close()


def test_navigation_keys_step_the_diagram_before_changing_slides(chromium: Browser, deck: Path) -> None:
    slides = Slides(window(chromium), deck)
    slides.to_picture()
    number, start = slides.number, slides.at
    for presses, key in enumerate(("ArrowRight", "Space", "PageDown"), 1):
        slides.page.keyboard.press(key)
        assert (slides.number, slides.at) == (number, start + presses)
    for presses, key in enumerate(("ArrowLeft", "PageUp", "Shift+Space"), 1):
        slides.page.keyboard.press(key)
        assert (slides.number, slides.at) == (number, start + 3 - presses)
    last = slides.page.locator("section.present.page .kd-steps input").get_attribute("max")
    slides.page.keyboard.press("n")
    assert slides.number == number + 1
    slides.page.keyboard.press("ArrowLeft")
    assert (slides.number, slides.at) == (number, int(last or 0)), "going back opens the last step"
    slides.page.keyboard.press("ArrowRight")
    assert slides.number == number + 1
    slides.page.context.close()


@pytest.fixture(params=["talk", "whole notebook"])
def six_slides(request: pytest.FixtureRequest, tmp_path: Path) -> Path:
    """A talk, whose slides form one column in the overview, or a whole notebook with two columns of three."""
    if request.param == "talk":
        html = talk_html([Slide("text", f"Slide {n}") for n in range(6)])
    else:
        document = notebook()
        for kind in ["slide", "subslide", "subslide"] * 2:
            document.cells.append(new_markdown_cell("Text", metadata={"slideshow": {"slide_type": kind}}))
        html = deck_html(document, {}, tmp_path)
    (tmp_path / "six.html").write_text(html, "utf-8")
    return tmp_path / "six.html"


@pytest.mark.parametrize("size", [SIZES[0], (400, 700)], ids=["projector", "phone"])
def test_a_presenters_keys_change_slides(chromium: Browser, six_slides: Path, size: tuple[int, int]) -> None:
    with window(chromium, size) as context:
        slides = Slides(context, six_slides)
        assert slides.press("ArrowDown", "ArrowRight", "PageDown", "Space", "ArrowDown") == [2, 3, 4, 5, 6]
        assert slides.press("ArrowUp", "ArrowLeft", "ArrowUp", "PageUp", "Shift+Space") == [5, 4, 3, 2, 1]
        assert slides.press("ArrowUp", "End", "ArrowDown", "Home") == [1, 6, 6, 1]
        slides.page.locator("nav button").last.click()
        assert slides.press("Space") == [3], "Space must not also click the button"
        assert slides.errors == []


def test_enter_and_space_press_a_button_that_the_keyboard_focused(
    chromium: Browser, six_slides: Path
) -> None:
    with window(chromium) as context:
        slides = Slides(context, six_slides)
        back, forward = slides.page.locator("nav button").all()
        back.click()
        assert slides.press("Space", "Enter") == [2, 2], (
            "a presenter's keys work as they did before the click"
        )
        forward.focus()
        assert slides.press("Enter", "Space") == [3, 4]
        back.focus()
        assert slides.press("Enter", "Space", "PageDown") == [3, 2, 3]
        forward.focus()
        assert slides.press("Shift+Space") == [2]
        assert slides.errors == []


def test_a_click_on_a_button_takes_the_keys_from_a_diagrams_slider(chromium: Browser, tmp_path: Path) -> None:
    cell = (
        "from kubedev import Cluster\ncluster = Cluster(transport='memory')\n"
        "cluster.start_plugin('nvidia.com/gpu', devices=2)\ncluster.apply('two-gpus')\ncluster.show()"
    )
    with window(chromium) as context:
        slides = Slides(context, small_deck(tmp_path, cell, full=True))
        slides.to_picture()
        slides.page.locator("section.present.page .kd-steps input").click()
        start = slides.at
        slides.page.locator("nav button").last.click()
        for steps, key in ((2, "Space"), (3, "PageDown"), (2, "Shift+Space")):
            slides.press(key)
            assert slides.at == start + steps
        assert slides.errors == []


@pytest.mark.parametrize("full", [False, True])
def test_a_slide_is_announced_with_its_drawings_description(
    chromium: Browser, tmp_path: Path, full: bool
) -> None:
    cells = (
        "from kubedev.course import lab00\nlab00.tour()",
        "from kubedev import Cluster\ncluster = Cluster(transport='memory')\n"
        "cluster.start_plugin('nvidia.com/gpu', devices=2)\ncluster.show()",
    )
    with window(chromium) as context:
        slides, descriptions = Slides(context, small_deck(tmp_path, *cells, full=full)), set()
        status = slides.page.locator(".aria-status")
        for _ in slides.numbers():
            for drawing in slides.page.locator("section.present:not(.stack) svg[role=img]:visible").all():
                descriptions.add(description := drawing.get_attribute("aria-label"))
                expect(status).to_contain_text(description)
                expect(status).not_to_contain_text("d0: free d0")
        assert len(descriptions) >= 7
        assert slides.errors == []


def test_the_keys_select_a_slide_in_the_overview(chromium: Browser, six_slides: Path) -> None:
    with window(chromium) as context:
        slides = Slides(context, six_slides)
        has_columns = slides.page.locator(".slides > section").count() > 1
        assert slides.press("o", "ArrowRight", "ArrowLeft") == [1, 4 if has_columns else 2, 1]
        assert slides.press("ArrowDown", "ArrowDown", "ArrowDown", "ArrowUp", "PageUp") == [2, 3, 4, 3, 2]
        assert slides.press("End", "PageDown", "Home", "PageDown") == [6, 6, 1, 2]
        expect(slides.page.locator(".overview section.page.present")).to_have_css("outline-style", "solid")
        for key in ("Enter", "Space", "Escape"):
            assert slides.press(key) == [2]
            assert slides.page.locator(".overview").count() == 0
            slides.press("o")
        assert slides.errors == []


def test_no_slide_is_skipped_after_going_back_in_the_overview(chromium: Browser, six_slides: Path) -> None:
    with window(chromium) as context:
        slides = Slides(context, six_slides)
        slides.press("End", "o", "ArrowLeft", "Enter")
        later = list(range(slides.number + 1, 7))
        assert later
        assert slides.press(*["ArrowRight"] * len(later)) == later


def test_the_overview_passes_over_a_diagrams_steps(chromium: Browser, deck: Path) -> None:
    with window(chromium) as context:
        slides = Slides(context, deck)
        slides.to_picture()
        number = slides.number
        assert slides.press("o", "ArrowDown", "ArrowUp", "PageDown") == [number, number + 1] * 2


def test_tall_diagram_scrolls_to_the_part_that_changes(chromium: Browser, tmp_path: Path) -> None:
    cell = """from kubedev.lab import explore
from kubedev.views.picture import Picture, Text
def draw(n):
    lines = tuple(Text(f"t{i}", 20, 40 + 100 * i, str(i)) for i in range(9))
    return Picture("Tall", f"Line {n}.", 900, (*lines, Text("here", 90, 40 + 100 * n, f"line {n}")), (), "")
explore(draw, n=range(9), frames=[{"n": 0}, {"n": 8}, {"n": 1}])"""
    slides = Slides(window(chromium), small_deck(tmp_path, cell))
    for line in (0, 8, 1):
        slides.page.wait_for_function(SEEN, arg=f"line {line}")
        assert slides.sentence == f"(n {line}) " * bool(line) + f"Line {line}."
        slides.page.keyboard.press("ArrowRight")
    assert slides.sentence == "Line 0.", "the last step must be the cell's own output"
    for _ in range(3):
        slides.page.keyboard.press("ArrowRight")
    slides.page.wait_for_function(SEEN, arg="8")
    slides.page.context.close()


def test_each_slide_prints_as_one_page_with_its_diagram_at_the_last_step(
    chromium: Browser, deck: Path
) -> None:
    slides = Slides(window(chromium), deck)
    slides.page.emulate_media(media="print")
    slides.page.evaluate("dispatchEvent(new Event('beforeprint'))")
    assert slides.page.evaluate(ON_PAPER) == []
    slides.page.context.close()


def test_every_page_of_a_pdf_is_tagged_and_its_pictures_have_alt_text(tmp_path: Path) -> None:
    chart = "from plotly.graph_objects import Figure\nFigure().add_bar(y=[1, 3], name='throughput')"
    cells = ["from kubedev.course import lab00\nprint('first')", "lab00.tour()", chart]
    pdf = print_pdf(small_deck(tmp_path, *cells)).read_bytes()
    pages = set(re.findall(rb"(\d+) 0 obj\s*<<\s*/Type /Page\b", pdf))
    assert len(pages) > 3
    assert set(re.findall(rb"/Pg (\d+) 0 R", pdf)) == pages
    figures = [part for part in pdf.split(b"endobj") if b"/S /Figure" in part]
    assert len(figures) >= len(pages) - 2
    assert all(b"/Alt" in figure for figure in figures)
    assert sum(b"throughput" in figure for figure in figures) == 1


def test_the_other_slides_are_hidden_from_screen_readers_again_after_printing(
    chromium: Browser, deck: Path
) -> None:
    slides = Slides(window(chromium), deck)
    slides.press("n", "n")
    hidden = (
        "[...document.querySelectorAll('section.page')].map((page) => !!page.closest('[aria-hidden=true]'))"
    )
    before, number = slides.page.evaluate(hidden), slides.number
    slides.page.evaluate("dispatchEvent(new Event('beforeprint'))")
    assert not any(slides.page.evaluate(hidden))
    slides.page.evaluate("dispatchEvent(new Event('afterprint'))")
    assert (slides.page.evaluate(hidden), slides.number) == (before, number)
    assert before.count(False) == 1
    slides.page.context.close()


def test_question_has_large_choices_and_its_answer_on_the_next_slide(
    chromium: Browser, tmp_path: Path
) -> None:
    ask = "from kubedev.lab import predict\nasked = predict('count', 'How many?', count=[3, 4])\nasked"
    slides = Slides(window(chromium), small_deck(tmp_path, ask, "asked.compare(count=4)"))
    card = slides.page.locator("section.present.page .question")
    assert card.locator(".kd-offer").all_inner_texts() == ["A\n3", "B\n4"]
    assert card.get_by_text("Hands up: A or B?").is_visible()
    assert (
        slides.page.evaluate("parseFloat(getComputedStyle(document.querySelector('.kd-offer')).fontSize)")
        == 36
    )
    places = [card.locator(".kd-offer").nth(n).bounding_box() for n in range(2)]
    offers = "[...document.querySelectorAll('section.present.page .kd-offer')]"
    ticks = f"{offers}.map(offer => getComputedStyle(offer, '::after').content)"
    assert slides.page.evaluate(ticks) == ["none", "none"]
    slides.page.keyboard.press("ArrowRight")
    assert slides.number == 2
    assert slides.page.evaluate(ticks) == ["none", '"✓"']
    assert [card.locator(".kd-offer").nth(n).bounding_box() for n in range(2)] == places, "nothing moves"
    assert slides.page.locator("section.present.page .code").count() == 0
    slides.page.context.close()


def test_enter_steps_forward_and_backspace_back(chromium: Browser, deck: Path) -> None:
    slides = Slides(window(chromium), deck)
    slides.to_picture()
    number = slides.page.locator("nav output").inner_text()
    slides.page.locator("section.present.page .kd-steps input").fill("3")
    slides.page.locator("section.present.page .kd-steps input").blur()
    slides.page.keyboard.press("Enter")
    assert slides.at == 4
    slides.page.keyboard.press("Backspace")
    slides.page.keyboard.press("Backspace")
    assert slides.at == 2
    assert slides.page.locator("nav output").inner_text() == number
    slides.page.context.close()


def test_speaker_view_shows_notes_and_steps_the_audiences_diagram(chromium: Browser, deck: Path) -> None:
    slides = Slides(window(chromium), deck)
    with slides.page.context.expect_page() as opening:
        slides.page.keyboard.press("s")
    speaker = opening.value
    notes = speaker.locator(".speaker-controls-notes .value")
    notes.get_by_text("Run the first cell before anyone").wait_for()
    assert "For the speaker" not in notes.inner_text()
    assert notes.locator("details").count() == 0
    while not slides.page.locator("section.present.page .kd-steps").is_visible():
        before = slides.page.evaluate("location.hash + document.querySelectorAll('.fragment.visible').length")
        speaker.keyboard.press("ArrowRight")
        slides.page.wait_for_function(
            "before => location.hash + document.querySelectorAll('.fragment.visible').length !== before",
            arg=before,
        )
    notes.get_by_text("Point at the two directions").wait_for()
    opened = slides.at
    key, then = ("Backspace", opened - 1) if opened else ("Enter", 1)
    speaker.keyboard.press(key)
    expect(slides.page.locator("section.present.page .kd-steps input")).to_have_value(str(then))
    assert {request.split("?")[0] for request in slides.requests} == {deck.as_uri()}
    slides.page.context.close()


@pytest.mark.parametrize("minutes", [0, 30])
def test_speaker_view_only_paces_a_talk_that_has_a_planned_time(chromium, tmp_path, minutes):
    file = tmp_path / "talk.html"
    file.write_text(talk_html([Slide("title", "GPUs")], minutes), "utf-8")
    slides = Slides(window(chromium), file)
    with slides.page.context.expect_page() as opening:
        slides.page.keyboard.press("s")
    opening.value.locator(".clock-value", has_text=re.compile("[1-9]")).wait_for(state="attached")
    assert opening.value.locator(".pacing").is_visible() == bool(minutes)
    slides.page.context.close()


def test_the_version_is_between_a_full_title_slide_and_its_footer(chromium, tmp_path):
    Image.new("RGB", (900, 1200), "blue").save(tmp_path / "me.png")
    lab = nbformat.read(ROOT / "labs/06-numa-merge.ipynb", 4)
    lab.cells.insert(0, new_markdown_cell("![A portrait](me.png)\n\nPlatform team\n\n- Wi-Fi\n- Lunch"))
    file = tmp_path / "talk.html"
    file.write_text(talk_html(plan_talk(lab, tmp_path).slides[:1], footer="GPU day"), "utf-8")
    slides = Slides(window(chromium), file)
    parts = slides.page.locator("section.present.page :is(.frame > *, footer)").all()
    *_, content, version, footer = (part.bounding_box() for part in parts)
    assert content["y"] + content["height"] <= version["y"]
    assert 0 <= footer["y"] - version["y"] - version["height"] < version["height"]
    slides.page.context.close()


PANEL = """from kubedev.lab import Lab, predict
with Lab("exported", transport="memory") as lab:
    lab.plugin("nvidia.com/gpu", devices=4)
    panel = lab.show()
panel"""


def test_exported_html_shows_diagrams_and_questions(chromium: Browser, tmp_path: Path) -> None:
    """Export as `jupyter nbconvert --execute --to html` does, without widget state, which needs a network."""
    document = notebook(PANEL, "predict('exported', 'How many devices?', count=[3, 4])")
    NotebookClient(document, store_widget_state=False).execute()
    html, _ = HTMLExporter().from_notebook_node(document)  # type: ignore[no-untyped-call]
    file = tmp_path / "exported.html"
    file.write_text(html, "utf-8")
    context = window(chromium)
    page = context.new_page()
    page.goto(file.as_uri())
    history = page.get_by_role("slider", name="History")
    assert page.get_by_role("button", name="Back").is_enabled()
    history.fill("0")
    assert page.locator(".kd-sentence").inner_text().endswith("Nothing has happened yet.")
    assert page.locator("svg [data-k^='device/']").count() == 0
    history.fill("50")
    assert page.locator("svg").get_by_text("4 healthy, 0 in use").is_visible()
    assert page.get_by_text("How many devices?", exact=True).is_visible()
    assert page.get_by_text("count: 3 · 4").is_visible()
    words = page.locator("body").inner_text()
    assert [bad for bad in ("Error displaying widget", "VBox(", "Output()") if bad in words] == []
    context.close()


@pytest.mark.parametrize("theme", ["light", "dark"])
def test_chart_is_readable_in_light_and_dark_themes(
    chromium: Browser, tmp_path: Path, theme: Literal["light", "dark"]
) -> None:
    """Charts are drawn for a light background, and a CSS filter inverts them in the dark theme."""
    chart = """import plotly.graph_objects as go
go.Figure(go.Scatter(x=[0, 5], y=[8, 7]), layout={'title': {'text': 'Devices'}})"""
    slides = Slides(window(chromium, SIZES[0], theme), small_deck(tmp_path, chart))
    grid = slides.page.locator(".ygrid").first.evaluate("(line) => getComputedStyle(line).stroke")
    assert max(map(int, re.findall(r"\d+", grid))) < 230, "gridlines must stand out from a white slide"
    for chosen in (theme, {"light": "dark", "dark": "light"}[theme]):
        inks = "[...document.querySelectorAll('.main-svg text')].map(text => getComputedStyle(text).fill)"
        assert set(slides.page.evaluate(inks)) == {"rgb(27, 31, 36)"}
        look = slides.page.evaluate("getComputedStyle(document.querySelector('.js-plotly-plot')).filter")
        assert ("invert(1)" in look) == (chosen == "dark")
        slides.page.keyboard.press("t")
    slides.page.context.close()


def test_a_chart_on_a_later_slide_has_its_size_and_needs_no_network(
    chromium: Browser, tmp_path: Path
) -> None:
    chart = "import plotly.graph_objects as go\ngo.Figure(go.Scatter(x=[0, 5, 9], y=[8, 7, 8], name='allocatable'))"
    slides = Slides(window(chromium), small_deck(tmp_path, "1", "2", chart))
    found = [slides.page.evaluate(CHECK) for _ in slides.numbers()]
    assert found == [FINE] * len(found)
    box = slides.page.locator("section.present.page .main-svg").first.bounding_box()
    assert box is not None
    assert box["width"] >= 600
    assert slides.page.locator("section.present.page .scatterlayer .js-line").count() == 1
    look = "getComputedStyle(document.querySelector('section.present.page .js-plotly-plot')).filter"
    assert slides.page.evaluate(look) == "none"
    slides.page.keyboard.press("t")  # Switch to the dark theme.
    assert "invert(1)" in slides.page.evaluate(look)
    assert len(slides.requests) == 1
    assert slides.errors == []
    slides.page.context.close()


def test_a_figure_stays_with_its_heading_in_a_whole_notebook(chromium: Browser, tmp_path: Path) -> None:
    outputs = {
        "Chart": {CHART_MIME: {"data": [{"y": [1, 2]}], "layout": {}}},
        "Image": {"image/svg+xml": '<svg width="900" height="900" viewBox="0 0 9 9"></svg>'},
        "Diagram": {"text/html": Diagram(Canvas(700), "Its title", alt="Nothing")._repr_html_()},
    }
    document = notebook()
    for name, data in outputs.items():
        document.cells += [
            new_markdown_cell("Earlier text.\n\n" * 7 + f"## {name}"),
            new_code_cell("draw()", outputs=[new_output("display_data", data)]),
        ]
    (tmp_path / "deck.html").write_text(deck_html(document, {}, tmp_path), "utf-8")
    with window(chromium) as context:
        page = Slides(context, tmp_path / "deck.html").page
        page.emulate_media(media="print")
        assert page.locator(".page:has(.chart, .image, .card) h2").all_inner_texts() == list(outputs)
        assert page.evaluate(ON_PAPER) == []


@pytest.mark.parametrize(("size", "count"), [((800, 900), 1), ((3000, 2000), 1), ((800, 900), 3)])
def test_each_section_of_a_plain_notebook_gets_a_slide_with_its_pictures(
    chromium: Browser, tmp_path: Path, size: tuple[int, int], count: int
) -> None:
    Image.new("RGB", size).save(tmp_path / "me.png")
    about = f"## About me\n\n{'![Sam](me.png) ' * count}\n\n- Runs our GPU fleet\n- Gets paged"
    document = notebook()
    texts = "![Logo](me.png)\n\n# Title\n\nSubtitle", about, "![Plan](me.png)\n\n## Agenda", "## Why"
    document.cells = [new_markdown_cell(text) for text in texts]
    (tmp_path / "deck.html").write_text(deck_html(document, {}, tmp_path), "utf-8")
    with window(chromium) as context:
        slides = Slides(context, tmp_path / "deck.html")
        slides.page.emulate_media(media="print")
        assert slides.count == 4
        assert slides.page.locator("section.page:has(img):has(li) h2").all_inner_texts() == ["About me"]
        assert slides.page.locator(".section-name").count() == 0, "each slide already has its heading"
        assert slides.page.evaluate(ON_PAPER) == []


def test_diagram_nested_in_boxes_is_shown(chromium: Browser, tmp_path: Path) -> None:
    explorer = """from kubedev.lab import explore
from kubedev.views.picture import Picture, Text
def draw(count):
    text = Text("t", 20, 40, f"{count} devices")
    return Picture("Devices", f"There are {count}.", 200, (text,), (), "devices")
explore(draw, count=range(1, 5), frames=[{"count": 1}, {"count": 3}])"""
    slides = Slides(window(chromium), small_deck(tmp_path, PANEL, explorer))
    found = [slides.page.evaluate(CHECK) for _ in slides.numbers()]
    assert found == [FINE] * len(found)
    assert slides.sentence == "There are 1."
    assert slides.page.locator("section.present.page .kd-title").is_visible()
    slides.page.keyboard.press("Enter")
    assert slides.sentence == "(count 3) There are 3."
    assert slides.page.locator("section.present.page svg").text_content() == "3 devices"
    slides.page.context.close()


def test_long_output_continues_on_the_next_slide(chromium: Browser, tmp_path: Path) -> None:
    cell = "for i in range(70):\n    print('line', i)"
    slides = Slides(window(chromium), small_deck(tmp_path, cell))
    found = [slides.page.evaluate(CHECK) for _ in slides.numbers()]
    assert found == [FINE] * len(found)
    lines = slides.page.locator(".output pre").all_text_contents()
    assert "\n".join(lines).split("\n") == [f"line {i}" for i in range(70)]
    slides.page.context.close()


def test_tall_diagram_continues_on_the_next_slide(chromium: Browser, tmp_path: Path) -> None:
    tall = """from kubedev.views.widgets.live import LivePicture
from kubedev.views.picture import Picture, Panel
cards = tuple(Panel(f"c{i}", 0, 220 * i, 720, 200, f"card {i}") for i in range(5))
LivePicture(Picture("Five cards", "Too high for one slide.", 1100, cards, (), "cards"))"""
    slides = Slides(window(chromium), small_deck(tmp_path, tall))
    shown = []
    for _ in slides.numbers():
        assert slides.page.evaluate(CHECK) == FINE
        shown += slides.page.evaluate(CARDS)
    assert shown == [f"card {number}" for number in range(5)]
    assert slides.count == 5
    slides.page.context.close()


def test_part_taller_than_a_slide_scrolls_from_top_to_bottom(chromium: Browser, tmp_path: Path) -> None:
    tall = """from kubedev.views.widgets.live import LivePicture
from kubedev.views.picture import Picture, Panel, Text
cards = Panel("low", 0, 0, 720, 200, "low"), Panel("high", 0, 220, 720, 700, "high"), Text("end", 20, 900, "end")
LivePicture(Picture("Two cards", "One is too high for a slide.", 940, cards, (), "cards"))"""
    slides = Slides(window(chromium), small_deck(tmp_path, tall, "1"))
    assert slides.page.evaluate(CARDS) == ["low"]
    for part in ("high", "end"):
        slides.page.keyboard.press("ArrowRight")
        assert slides.number == 2
        slides.page.wait_for_function(f"({CARDS})().includes('{part}')")
        assert "low" not in slides.page.evaluate(CARDS)
    slides.press("Home")
    for key, last in (("ArrowDown", 3), ("ArrowUp", 1)):
        numbers = slides.press(*[key] * 8)
        assert numbers[:3] == [2, 2, 2], "these keys pan first"
        assert numbers[-1] == last
    with slides.page.context.expect_page() as opening:
        slides.press("Home", "ArrowDown", "s")
    opening.value.frame_locator("#current-slide iframe").get_by_text("2 / 3").wait_for(state="attached")
    opening.value.keyboard.press("ArrowDown")
    slides.page.wait_for_function(f"!({CARDS})().includes('high')")  # The speaker pans the audience's window.
    slides.page.context.close()


def test_table_cells_and_choices_do_not_wrap(chromium: Browser, tmp_path: Path) -> None:
    table = "from kubedev.lab import pods\npods.quantities('1024Mi', '1073741824', '1G', '5e-1')"
    ask = """from kubedev.lab import predict
rows = ("BestEffort", "BestEffort, tolerates the taint", "Burstable", "Guaranteed", "critical")
asked = predict("many", "Who lets the pod in?", **dict.fromkeys(rows, ["both", "only the kubelet", "neither"]))
asked"""
    answer = "asked.compare(**dict.fromkeys(rows, 'only the kubelet'))"
    slides = Slides(window(chromium), small_deck(tmp_path, table, ask, answer))
    seen = [text for _ in slides.numbers() for text in slides.page.evaluate(LINES)]
    assert ("1073741824", 1) in [tuple(text) for text in seen]
    assert ["only the kubelet", 1] in seen
    assert [text for text in seen if text[1] > 1] == []
    slides.page.context.close()


# Lists the table cells and choices on the current slide, each with its line count.
LINES = """() => {
  const slide = document.querySelector('section.present.page');
  return [...slide.querySelectorAll('td, .kd-offer')].map((node) => {
    const range = document.createRange();
    range.selectNodeContents(node.lastElementChild ?? node);
    if (node.matches('.kd-offer')) range.selectNodeContents(node.lastChild);
    const tops = new Set([...range.getClientRects()].map((box) => Math.round(box.top)));
    return [range.toString().trim(), tops.size];
  }).filter(([text]) => text);
}"""

# Lists the labels of the cards that are visible on the current slide.
CARDS = """() => {
  const slide = document.querySelector('section.present.page');
  const scene = slide.querySelector('.kd-scroll')?.getBoundingClientRect();
  return [...slide.querySelectorAll('svg text')].filter((text) => {
    const box = text.getBoundingClientRect();
    return box.top >= scene.top && box.bottom <= scene.bottom;
  }).map((text) => text.textContent);
}"""

# Checks whether a text is in the visible part of the current slide's diagram.
SEEN = """(words) => {
  const slide = document.querySelector('section.present.page');
  const scene = slide.querySelector('.kd-scroll').getBoundingClientRect();
  return [...slide.querySelectorAll('svg text')].some((text) => {
    const box = text.getBoundingClientRect();
    return text.textContent === words && box.top >= scene.top - 1 && box.bottom <= scene.bottom + 1;
  });
}"""
