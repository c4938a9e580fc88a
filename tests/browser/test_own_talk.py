"""An instructor follows the manual's page on slides, and gets their own talk in all three formats."""

import base64
import io
import re
from contextlib import redirect_stdout
from zipfile import ZipFile

import nbformat
import pytest
from nbformat.v4 import new_code_cell, new_markdown_cell
from PIL import Image
from pptx import Presentation
from pptx.enum.shapes import MSO_SHAPE_TYPE, PP_PLACEHOLDER
from pptx.enum.text import PP_ALIGN

from tests.browser.slide_deck import Slides, notebook, record_once, window
from tests.support.manual_commands import code_blocks, commands, run_kubedev

pytestmark = [pytest.mark.slow, pytest.mark.timeout(900)]

LONG = [
    "Opening.",
    *(f"- Point {n}" for n in range(20)),
    "",
    "```",
    "kubectl get pods",
    "```",
    "",
    "The end.",
]
FORMULAS = r"""## Scores

$$s = \frac{a}{b}$$

| Left | Center | Right |
| :-- | :-: | --: |
| $a_1$ | b | $5 |
"""


@pytest.fixture(scope="module")
def folder(chromium, tmp_path_factory):
    """Make the manual's notebook with more cells, run the manual's commands, and return where they wrote."""
    folder = tmp_path_factory.mktemp("manual")
    Image.new("RGB", (600, 150), "red").save(folder / "logo.png")
    Image.new("RGB", (900, 1200), "blue").save(folder / "me.png")
    Image.new("RGB", (3000, 1000), "green").save(screenshot := io.BytesIO(), "WEBP")
    pasted = {"a.webp": {"image/webp": base64.b64encode(screenshot.getvalue()).decode()}}
    document = notebook()
    document.cells = [
        *map(new_markdown_cell, code_blocks("slides.md", "markdown")),
        new_markdown_cell("## Last week\n\n![Alert](attachment:a.webp)", attachments=pasted),
        new_markdown_cell("## Agenda\n\n" + "\n".join(LONG), id="too-long"),
        new_markdown_cell(FORMULAS, id="formulas"),
        new_code_cell(code_blocks("server.md", "python")[0], id="server"),
    ]
    nbformat.write(document, folder / "intro.ipynb")
    with pytest.MonkeyPatch.context() as patch, redirect_stdout(io.StringIO()) as output:
        patch.chdir(folder)
        patch.setattr("kubedev.tools.slides.command.exit_on_signals", lambda _: None)
        patch.setattr(
            "kubedev.tools.slides.command.record", lambda lab, _: record_once(tmp_path_factory, lab)
        )
        for command in commands("slides.md"):
            assert run_kubedev(command) == 0, output.getvalue()
    (folder / "slides" / "output.txt").write_text(output.getvalue(), "utf-8")
    return folder / "slides"


@pytest.fixture(scope="module")
def deck(chromium, folder):
    with window(chromium) as context:
        slides = Slides(context, folder / "talk.html")
        slides.page.emulate_media(media="print")
        yield slides
    assert (len(slides.requests), slides.errors) == (1, [])


def test_the_pictures_are_whole_and_undistorted_in_html_and_powerpoint(folder, deck):
    powerpoint = Presentation(folder / "talk.pptx")
    for index, ratio in enumerate([4, 0.75, 3]):
        page = deck.page.locator("section.page").nth(index)
        box, bounds = page.locator("img").bounding_box(), page.bounding_box()
        assert box["width"] / box["height"] == pytest.approx(ratio, rel=0.02)
        assert box["height"] >= 100
        assert bounds["y"] <= box["y"] <= bounds["y"] + 720 - box["height"]
        assert 0 <= box["x"] <= 1280 - box["width"]
        (picture,) = (s for s in powerpoint.slides[index].shapes if s.shape_type == MSO_SHAPE_TYPE.PICTURE)
        assert picture.width / picture.height == pytest.approx(ratio, rel=0.02)


def test_a_long_cell_is_named_and_continues_on_more_slides_without_losing_a_line(folder, deck):
    warnings = (folder / "output.txt").read_text("utf-8")
    assert "cell too-long" in warnings
    assert "cell server" not in warnings
    expected = [line.removeprefix("- ") for line in LONG if line.strip("`")]
    shown = "\n".join(deck.page.locator("[data-cell=too-long] .body").all_inner_texts())
    assert list(filter(None, shown.splitlines())) == expected
    slides = [
        s for s in Presentation(folder / "talk.pptx").slides if s.shapes.title.text.startswith("Agenda")
    ]
    texts = [shape.text for slide in slides for shape in slide.shapes if not shape.is_placeholder]
    assert "\n".join(texts).splitlines() == expected


def test_formulas_are_drawn_and_columns_keep_their_alignment(folder, deck):
    page = deck.page.locator("[data-cell=formulas]")
    assert page.locator(".formula > svg:visible").count() == 2
    assert page.inner_text().count("$") == 1
    aligned = page.locator(".prose td").evaluate_all(
        "(all) => all.map((cell) => getComputedStyle(cell).textAlign)"
    )
    assert aligned == ["left", "center", "right"]
    (slide,) = (s for s in Presentation(folder / "talk.pptx").slides if s.shapes.title.text == "Scores")
    picture, table = (shape for shape in slide.shapes if not shape.is_placeholder)
    assert Image.open(io.BytesIO(picture.image.blob)).convert("L").getextrema() == (0, 255)
    cells = [cell.text_frame.paragraphs[0] for cell in table.table.rows[1].cells]
    assert [(cell.text, cell.alignment) for cell in cells] == [
        ("$a_1$", PP_ALIGN.LEFT),
        ("b", PP_ALIGN.CENTER),
        ("$5", PP_ALIGN.RIGHT),
    ]
    assert "LaTeX" in (folder / "output.txt").read_text("utf-8")


def test_the_talk_has_the_instructors_server_and_no_lab_numbers(deck):
    assert deck.page.locator(".figure", has_text="NUMA node 7").count()
    titles = deck.page.locator("h1").all_text_contents()
    assert titles[0] == "GPUs on Kubernetes"
    assert not any(title.startswith("Lab ") for title in titles)


def test_every_format_has_all_slides_with_their_numbers(folder, deck):
    assert len(re.findall(rb"/Type\s*/Page\b", (folder / "talk.pdf").read_bytes())) == deck.count
    printed = deck.page.locator("section.page").last.evaluate(
        "(page) => getComputedStyle(page, '::after').content"
    )
    assert printed.startswith("counter(")
    numbers = [
        shape.text
        for slide in Presentation(folder / "talk.pptx").slides
        for shape in slide.placeholders
        if shape.placeholder_format.type == PP_PLACEHOLDER.SLIDE_NUMBER
    ]
    assert numbers == [str(number) for number in range(1, deck.count + 1)]


def test_the_powerpoint_file_lists_its_notes_master_and_has_its_own_title_and_font(folder):
    """See https://github.com/scanny/python-pptx/issues/1051"""
    powerpoint = Presentation(folder / "talk.pptx")
    (reference,) = powerpoint.element.xpath("p:sldMasterIdLst/following-sibling::*[1]/p:notesMasterId/@r:id")
    assert powerpoint.part.related_part(reference) is powerpoint.notes_master.part
    assert powerpoint.core_properties.title == "GPUs on Kubernetes"
    with ZipFile(folder / "talk.pptx") as archive:
        assert Presentation().core_properties.last_modified_by.encode() not in archive.read(
            "docProps/core.xml"
        )
        assert (
            re.findall(rb'<a:latin typeface="(\w+)"', archive.read("ppt/theme/theme1.xml")) == [b"Arial"] * 2
        )
    assert powerpoint.slides[1].element.xpath(".//p:sp[.//p:ph]//a:latin") == []  # It has the theme's font.
