"""What an instructor adds to a notebook is on the slides, or else a warning names its cell."""

import base64
import threading
import uuid
from functools import partial
from http.server import HTTPServer, SimpleHTTPRequestHandler

import nbformat
import pytest
from bs4 import BeautifulSoup

from kubedev.lab.slide_capture import VISUAL_MIME
from kubedev.tools.slides._own_talk import Wording, combine, reword
from kubedev.tools.slides.deck import CHART_MIME, deck_html
from kubedev.tools.slides.talk import plan_talk
from kubedev.tools.slides.talk_html import talk_html
from tests.unit.tools.test_slides import PIXEL
from tests.unit.tools.test_talk import code, notebook, text, tour

EMBEDDED = f"data:image/png;base64,{PIXEL}"


@pytest.fixture
def lab(tmp_path, monkeypatch):
    """The cells of a copy of the only lab in a course, by ID."""
    cells = {
        "title": text("# Lab 90: Pods\n\nWhy?\n\nFor the notes."),
        "story": text("## Story\n\nNarration."),
        "tour": tour("One", "Two", "Three"),
        "exercise": text("## Exercise: fix it\n\nThe task."),
        "broken": code("%kubectl get pods", "web Pending"),
        "hint": text("### A hint\n\nLook closely."),
        "summary": text("## Summary\n\n- A point\n\nWhat this leaves out."),
        "deeper": text("## Going deeper\n\nOptional."),
    }
    for name, cell in cells.items():
        cell.id = name
    nbformat.write(notebook(*cells.values()), tmp_path / "90-pods.ipynb")
    (tmp_path / "my logo.png").write_bytes(base64.b64decode(PIXEL))
    monkeypatch.setattr("kubedev.tools.slides._additions.packaged_labs_dir", lambda: tmp_path)
    return cells


def plan(folder, lab, **added):
    """Plan the lab's talk, with a new cell after each one that a keyword names."""
    for cell in added.values():
        cell.id = str(uuid.uuid4())
    cells = [cell for name, own in lab.items() for cell in (own, added.get(name)) if cell]
    return plan_talk(notebook(*cells), folder)


def pages(talk):
    html = BeautifulSoup(talk_html(talk.slides, notes=False, then=()), "html.parser")
    return {page.select_one("h1, h2").text: page for page in html.select("section.page")}


def pictures(page):
    return [picture["src"] for picture in page.select("img")]


@pytest.mark.parametrize("place", ["title", "story", "tour", "broken", "summary"])
@pytest.mark.parametrize("in_place", [False, True])
def test_an_added_cell_is_shown_whole_and_displaces_nothing(tmp_path, lab, place, in_place):
    before = pages(plan(tmp_path, lab))
    long_item = "Short. " + "More words. " * 20 + "Finally."
    cell = text(
        f"#### Me\n\nHello.\n\n![me](my%20logo.png)\n\n- {long_item}\n\n| A |\n| - |\n| 42 |\n\nGoodbye."
    )
    if in_place:
        cell.id = str(uuid.uuid4())
        nbformat.write(notebook(*lab.values(), cell), tmp_path / "90-pods.ipynb")
    after = pages(plan(tmp_path, lab, **{place: cell}))
    own = after.pop("Me")
    assert all(words in own.text for words in ("Hello.", long_item, "42", "Goodbye."))
    assert pictures(own) == [EMBEDDED]
    assert after == before


@pytest.mark.parametrize(
    "source",
    [
        "![a](attachment:a.png)\n\n{}",
        "{}\n\n<p align='right'><img src='my logo.png' width=90></p>",
        "# Lab 90: Pods ![a](attachment:a.png)\n\nWhy?",
    ],
)
def test_a_logo_is_on_the_title_slide_of_a_lab_and_of_a_combined_talk(tmp_path, lab, source):
    lab["title"].source = source.format(lab["title"].source)
    lab["title"].attachments = {"a.png": {"image/png": PIXEL}}
    talk = plan(tmp_path, lab)
    title = pages(talk)["Lab 90: Pods"]
    assert (pictures(title), title.text.strip()) == ([EMBEDDED], "Lab 90: PodsWhy?")
    talk.slides = combine([talk.slides, talk.slides])
    opening, chapter, *_ = pages(talk).items()
    assert (pictures(opening[1]), chapter[0]) == ([EMBEDDED], "Pods")


def test_a_logo_in_a_cell_above_the_title_joins_the_title_slide(tmp_path, lab):
    talk = plan_talk(notebook(text("![](<my logo.png>)"), *lab.values()), tmp_path)
    assert pictures(next(iter(pages(talk).values()))) == [EMBEDDED]
    assert talk.slides[0].kind == "title"


def test_what_is_added_to_one_of_the_labs_cells_is_shown(tmp_path, lab):
    lab["story"].source += " ![a](my%20logo.png)"
    lab["summary"].source += "\n\nAsk in our channel."
    shown = pages(plan(tmp_path, lab))
    assert pictures(shown["Story"]) == [EMBEDDED]
    assert shown["Summary"].text.split() == ["Summary", "A", "point", "Ask", "in", "our", "channel."]


@pytest.mark.parametrize(
    "source",
    [
        "![a](gone.png)",
        "![a](attachment:gone.png)",
        "![a](90-pods.ipynb)",
        "<video src='a.mp4'></video>",
        r"$$\nosuchcommand$$",
        "```mermaid\ngraph LR\n```",
    ],
)
def test_what_cannot_be_shown_is_named_and_the_rest_is_kept(tmp_path, lab, source):
    cell = text(f"#### Me\n\n{source}\n\nStill here.")
    talk = plan(tmp_path, lab, tour=cell)
    (warning,) = talk.warnings
    assert cell.id in warning
    assert "Still here." in pages(talk)["Me"].text


def test_an_added_cell_in_the_optional_part_is_named(tmp_path, lab):
    cell = text("Thanks!")
    (warning,) = plan(tmp_path, lab, deeper=cell).warnings
    assert cell.id in warning


def test_a_stray_end_tag_does_not_end_the_deck(tmp_path, lab):
    talk = plan(tmp_path, lab, title=text("#### Me\n\nHello</div></section>"))
    html = talk_html(talk.slides).partition("<nav>")[0]
    assert html.count("</section>") == html.count("<section")


def test_a_picture_from_the_web_is_embedded(tmp_path, lab):
    with HTTPServer(("127.0.0.1", 0), partial(SimpleHTTPRequestHandler, directory=tmp_path)) as server:
        threading.Thread(target=server.serve_forever, daemon=True).start()
        address = f"http://127.0.0.1:{server.server_port}"
        talk = plan(
            tmp_path, lab, title=text(f"#### Me\n\n![]({address}/my%20logo.png) ![]({address}/gone.png)")
        )
        server.shutdown()
    assert pictures(pages(talk)["Me"]) == [EMBEDDED]
    (warning,) = talk.warnings
    assert "gone.png" in warning


def test_a_whole_notebook_shows_a_pasted_picture_and_names_a_missing_one(tmp_path):
    cell, warnings = text("![a](attachment:a.png) ![b](gone.png)"), []
    cell.attachments = {"a.png": {"image/png": PIXEL}}
    assert EMBEDDED in deck_html(notebook(cell), {}, tmp_path, warn=warnings.append)
    assert [cell.id in warning for warning in warnings] == [True]


@pytest.mark.parametrize("metadata", [{"slideshow": {"slide_type": "skip"}}, {"tags": ["talk:skip"]}])
def test_a_section_whose_heading_is_skipped_is_left_out_with_its_subsections(tmp_path, lab, metadata):
    lab["exercise"].metadata.update(metadata)
    assert list(pages(plan(tmp_path, lab))) == ["Lab 90: Pods", "One", "Two", "Three", "Summary"]


def test_two_semicolons_in_a_tag_are_a_comma(tmp_path):
    talk = plan_talk(notebook(text("## A"), code("x", "1", "title:At lunch;; it waits; really")), tmp_path)
    assert talk.slides[0].headline == "At lunch, it waits; really"


def test_a_note_goes_to_the_step_that_it_names(tmp_path, lab):
    talk = plan(
        tmp_path, lab, tour=text("Stop at step 2. Ask why.\n\nThen go on. Step 9 is fun.", slide="notes")
    )
    notes = {slide.headline: " ".join(slide.notes) for slide in talk.slides}
    assert [name for name in notes if "Ask why." in notes[name]] == ["Two"]
    assert "Then go on." in notes["Three"]
    assert ["step 9" in warning for warning in talk.warnings] == [True]


def test_the_paragraph_before_a_cell_is_in_that_cells_notes(tmp_path):
    cells = text("## A"), code("x", "1"), text("That was x.\n\nHere is y."), code("y", "2")
    assert [slide.notes for slide in plan_talk(notebook(*cells), tmp_path).slides] == [
        ["That was x."],
        ["Here is y."],
    ]


def test_a_paragraph_is_shown_when_its_picture_is_in_the_next_cell(tmp_path, lab):
    talk = plan_talk(notebook(text("## Me\n\nI run GPUs."), text("![me](my%20logo.png)")), tmp_path)
    html = talk_html(talk.slides, notes=False)
    assert "I run GPUs." in html
    assert EMBEDDED in html


def figure(kind, *tags):
    """Return a code cell with a diagram or a chart whose title is "Its title"."""
    diagram = {VISUAL_MIME: {"steps": [{"title": "Its title", "caption": "", "svg": "<svg/>", "file": ""}]}}
    chart = {CHART_MIME: {"data": [], "layout": {"title": {"text": "Its title"}}}}
    cell = code("draw()", "", *tags)
    cell.outputs = [nbformat.v4.new_output("display_data", diagram if kind == "diagram" else chart)]
    return cell


@pytest.mark.parametrize("kind", ["diagram", "chart"])
@pytest.mark.parametrize("heading", ["## Ours", "### Ours\n\nNarration.", "#### Ours"])
def test_a_heading_is_the_headline_of_the_first_figure_below_it(tmp_path, kind, heading):
    cells = text("# Talk"), text(heading), code("x = 1"), figure(kind), figure(kind)
    _, first, second = plan_talk(notebook(*cells), tmp_path).slides
    assert (first.headline, second.headline) == ("Ours", "Its title")
    assert "Its title" in [first.lead, *first.notes]


def test_a_figure_keeps_its_title_under_a_heading_of_the_course_or_one_that_has_a_slide(tmp_path, lab):
    assert "Its title" in pages(plan(tmp_path, lab, story=figure("chart")))
    talk = plan_talk(notebook(text("## Ours\n\n- A point"), figure("chart")), tmp_path)
    assert list(pages(talk)) == ["Ours", "Its title"]


@pytest.mark.parametrize("words", ["ours", "its title"])
def test_a_figure_under_a_heading_can_be_reworded_by_either_name(tmp_path, words):
    talk = plan_talk(notebook(text("## Ours"), figure("diagram")), tmp_path)
    (slide,), problems = reword(talk.slides, Wording(headlines=((words, "New"),)))
    assert (slide.headline, problems) == ("New", [])


def test_a_title_tag_wins_over_a_heading(tmp_path):
    talk = plan_talk(notebook(text("## Ours"), figure("diagram", "title:Tagged")), tmp_path)
    assert list(pages(talk)) == ["Tagged"]


def test_a_whole_notebook_names_a_widget_that_it_cannot_show(tmp_path):
    cell, warnings = code("slider"), []
    widget = {"application/vnd.jupyter.widget-view+json": {"model_id": "a"}, "text/plain": "IntSlider()"}
    cell.outputs = [nbformat.v4.new_output("display_data", widget)]
    deck_html(notebook(cell), {}, tmp_path, warn=warnings.append)
    assert [cell.id in warning for warning in warnings] == [True]


def exercise_paragraphs(folder, lab, *blocks):
    lab["exercise"].source = "\n\n".join(["## Exercise: fix it", *blocks])
    talk = plan(folder, lab)
    assert [slide.headline for slide in talk.slides].count("Exercise: fix it") == 1
    return pages(talk)["Exercise: fix it"].select_one(".lead").decode_contents().split("<br/>")


def test_an_exercise_shows_each_paragraph_up_to_the_word_cell(tmp_path, lab):
    blocks = "Ten minutes", "The\ntask. Run the next cell. Wait.", "This cell resets it.", "Work in pairs."
    assert exercise_paragraphs(tmp_path, lab, *blocks) == ["Ten minutes", "The task.", "Work in pairs."]


@pytest.mark.parametrize(
    "hidden",
    [
        "<details><summary>Answer</summary>\n\nDelete `web`.\n\n![](my%20logo.png)\n\n</details>",
        "<DETAILS class='hint'>\n\nOne.\n\n<details>\n\nTwo.\n\n</details>\n\nThree.\n\n</DETAILS>",
        "<!-- One.\n\nTwo <details>.\n\nThree. -->",
        "[//]: # (Delete web.)",
        "```html\n<details>\n```",
        "---",
    ],
)
def test_an_exercise_keeps_hidden_text_off_its_slide(tmp_path, lab, hidden):
    shown = exercise_paragraphs(
        tmp_path, lab, hidden, "The task. <!-- Easy. -->", hidden, "Open `<details>`."
    )
    assert shown == ["The task.", "Open <code>&lt;details&gt;</code>."]


@pytest.mark.parametrize("opening", ["<details>", "<!--"])
def test_an_unclosed_box_hides_the_rest_of_an_exercises_cell(tmp_path, lab, opening):
    assert exercise_paragraphs(tmp_path, lab, "The task.", opening, "Delete web.") == ["The task."]
