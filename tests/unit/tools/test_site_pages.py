"""The website's pages: links, articles, precomputed explorers, solutions, and what a student site leaves out."""

import re
from pathlib import Path

import markdown
import nbformat
import pytest
from nbformat.v4 import new_code_cell, new_markdown_cell, new_notebook, new_output

from kubedev.course import load_lesson
from kubedev.lab import Lesson, Options, Selection, Slider, Stepper
from kubedev.tools.course_outline import course, read_outline
from kubedev.tools.lab_copies import prepare_student_copy
from kubedev.tools.notebooks import all_labs, is_note, packaged_labs_dir, read_notebook
from kubedev.tools.site.errors import SiteError
from kubedev.tools.site.pages._wording import for_article
from kubedev.tools.site.pages.article import Article
from kubedev.tools.site.pages.explorers import find_explorer, precompute
from kubedev.tools.site.pages.generator import _manual_groups, build_pages
from kubedev.tools.site.pages.links import Links
from kubedev.tools.site.pages.overviews import solutions_page
from kubedev.tools.site.pages.page import Page, from_github_markdown
from kubedev.views.drawing import Canvas, Diagram

ADDRESS = "https://github.com/example/kubedev"


@pytest.fixture
def labs(tmp_path: Path) -> Path:
    (tmp_path / "docs").mkdir()
    for name in ("90-first.ipynb", "91-second.ipynb", "README.md", "docs/topic.md", "cover.svg"):
        (tmp_path / name).touch()
    return tmp_path


@pytest.mark.parametrize(
    ("text", "expected"),
    [
        ("[a](../90-first.ipynb#The-End)", "[a](../90-first.md#the-end)"),
        ("[a](../91-second.ipynb)", "[a](../../lab/index.html?path=91-second.ipynb)"),
        ("[a](../README.md)", "[a](../index.md)"),
        ("[`a`](../../kubedev/core/fits.py#L3)", "[`a`](../../source/kubedev/core/fits.py.md)"),
        ("[a](../../CONTRIBUTING.md)", f"[a]({ADDRESS}/blob/HEAD/CONTRIBUTING.md)"),
        ("[a](../../../outside.py)", "a"),
        ("[![a](https://example.com/badge.svg)](https://example.com)", "[a](https://example.com)"),
        (
            '<a href="../90-first.ipynb"><img src="../cover.svg">',
            '<a href="../90-first.html"><img src="../cover.svg">',
        ),
        ("`f[0](x)` and\n```\nf[0](x)\n```", "`f[0](x)` and\n```\nf[0](x)\n```"),
    ],
)
def test_links_lead_to_the_sites_own_pages(labs: Path, text: str, expected: str) -> None:
    assert Links(labs, ["90-first"], ADDRESS).rewrite(text, "labs/docs/topic.md") == expected


def test_links_in_a_deck_lead_out_of_the_slides_folder(labs: Path) -> None:
    deck = '<a href="90-first.html"><a href="docs/topic.md#end"><a href="gone.md"><a href="#/2">'
    assert Links(labs, ["90-first"]).rewrite_deck(deck) == (
        '<a href="../labs/90-first.html"><a href="../labs/docs/topic.html#end"><a><a href="#/2">'
    )


def test_a_student_site_has_no_links_to_solutions(labs: Path) -> None:
    links = Links(labs, [], ADDRESS, student=True)
    assert links.rewrite("[a](teaching.md) [b](../kubedev/course/images.py)", "labs/README.md") == "a b"
    assert links.sources == {}


def test_lists_and_folds_read_as_they_do_in_jupyter() -> None:
    text = (
        "Two things:\n- one\n  - inner\n- two\n\n<details><summary>More</summary>\n\n**bold**\n\n</details>"
    )
    html = markdown.markdown(from_github_markdown(text), extensions=["md_in_html"])
    assert html.count("<ul>") == 2
    assert "<strong>bold</strong>" in html


def test_a_style_sheet_is_sent_once_per_page() -> None:
    page = Page("page.md")
    page.add_html("<style>a{}</style>first")
    page.add_html("<style>a{}</style><style>b{}</style>second")
    html = page.fill("".join(page.blocks))
    assert (html.count("a{}"), html.count("b{}"), html.count("first"), html.count("second")) == (1, 1, 1, 1)


def article_html(labs: Path, *cells) -> str:
    notebook = new_notebook(cells=list(cells))
    page = Article(read_outline("90-first", notebook), notebook, Links(labs, [])).page
    return page.fill(markdown.markdown("\n\n".join(page.blocks), extensions=["pymdownx.superfences"]))


def test_printed_text_stays_text(labs: Path) -> None:
    pieces = [new_output("stream", text=text) for text in ("\x1b[31m```\n<scr", "ipt>alert(1)</script>\n")]
    html = article_html(labs, new_code_cell("print(name)", outputs=pieces))
    assert "```\n&lt;script&gt;alert(1)&lt;/script&gt;" in html
    assert "<script>" not in html
    assert "\x1b" not in html


def test_code_that_only_displays_something_is_hidden(labs: Path) -> None:
    card = new_output("execute_result", {"text/html": "<b>the question</b>"})
    html = article_html(
        labs,
        new_code_cell("%load_ext kubedev\nfrom kubedev import Cluster"),
        new_code_cell('lab.ask("room")', outputs=[card]),
        new_code_cell("worth_reading = 1"),
    )
    assert "<b>the question</b>" in html
    assert "worth_reading" in html
    assert not re.search("load_ext|room", html)


def test_an_output_does_not_ask_to_run_its_cell_again(labs: Path) -> None:
    card = new_output("execute_result", {"text/html": "<p>Fix it, and then run the cell again.</p>"})
    assert "<p>Fix it.</p>" in article_html(labs, new_code_cell("check()", outputs=[card]))


def test_an_article_shows_pasted_pictures_but_no_preview_of_its_own_diagram(labs: Path) -> None:
    (labs / "img").mkdir()
    (labs / "img" / "main.svg").touch()
    pasted = new_markdown_cell("![mine](attachment:a.png)", attachments={"a.png": {"image/png": "AAAA"}})
    preview = new_markdown_cell("![preview](img/main.svg)", metadata={"slideshow": {"slide_type": "skip"}})
    html = article_html(labs, pasted, preview)
    assert 'src="data:image/png;base64,AAAA"' in html
    assert "preview" not in html


def test_the_sidebar_groups_the_manual_as_its_index_does() -> None:
    index = "# Manual\n\n## Teach\n\n| [B](b.md) | See [A](a.md) |\n| [T](../t.md) |\n\n## Use\n\n- [A](a.md#top)\n"
    pages = [Page(f"labs/{name}.md") for name in ("docs/a", "docs/b", "docs/new", "t")]
    groups = _manual_groups([Page("labs/docs/index.md", blocks=[index]), *pages])
    assert groups[1:3] == [{"Teach": ["labs/docs/b.md", "labs/t.md"]}, {"Use": ["labs/docs/a.md"]}]
    assert list(groups[-1].values()) == [["labs/docs/new.md"]]


def test_an_article_shows_the_diagnosis_form_once(labs: Path) -> None:
    card = new_output("execute_result", {"text/html": '<div data-kubedev="diagnosis">The form</div>'})
    cells = [new_code_cell("lab.diagnose(cluster)", outputs=[card]) for _ in range(3)]
    assert article_html(labs, *cells).count("The form") == 1


def explore(source: str, **controls):
    """Return a function that follows picks through the precomputed cards and returns the last card's title."""
    lesson = Lesson("90")
    lesson.add_explorer("x", **controls)(
        lambda **values: Diagram(Canvas(10, 10), " ".join(str(value) for value in values.values()))
    )
    settings = precompute(*find_explorer(source, lesson))

    def title_after(*picks: tuple[str, str]) -> str:
        card = 0
        for control, pick in picks:
            card = settings["moves"][card][control][pick]
        return re.search(r'"kdl-title">(.*?)<', settings["cards"][card])[1]

    return title_after, settings["complete"]


def test_a_small_explorer_has_every_combination() -> None:
    title_after, complete = explore('lab.explore("x", n=2)', n=Stepper("N", 1, 4), mode=Options("Mode", "ab"))
    assert complete
    assert title_after() == "2 a"
    assert title_after(("n", "up"), ("mode", "b"), ("n", "up")) == "4 b"


def test_a_large_explorer_changes_one_control_at_a_time() -> None:
    title_after, complete = explore(
        'lab.explore("x")', n=Stepper("N", 1, 8), load=Slider("Load", 0, 100), off=Selection("Off", [0, 1])
    )
    assert not complete
    assert title_after(("n", "up"), ("n", "up")) == "3 0 frozenset()"
    assert title_after(("n", "up"), ("load", "100")) == "1 100 frozenset()"
    assert title_after(("off", "0"), ("off", "1")) == "1 0 frozenset({1})"


def test_an_explorer_whose_values_only_the_kernel_knows_is_static() -> None:
    lesson = load_lesson("00")
    name = next(iter(lesson.explorers))
    assert find_explorer(f"lab.explore({name!r})", lesson)
    assert find_explorer(f"lab.explore({name!r}, gpus=count)", lesson) is None


def test_the_solutions_page_defines_every_exercise() -> None:
    labs = course(packaged_labs_dir())
    defined = set()
    for code in re.findall(r"^```python\n(.*?)^```$", solutions_page(labs).markdown(), re.M | re.S):
        names = {}
        exec(code, names)
        defined |= names.keys()
    exercises = {name for lab in labs for name in load_lesson(lab.number).exercises}
    assert exercises
    assert exercises <= defined


def test_a_lab_that_fails_stops_the_build(tmp_path: Path) -> None:
    cells = [new_markdown_cell("# Broken"), new_code_cell("1 / 0")]
    nbformat.write(new_notebook(cells=cells), tmp_path / "90-broken.ipynb")
    with pytest.raises(SiteError, match=r"90-broken.*ZeroDivisionError"):
        build_pages(tmp_path, ["90-broken"], tmp_path / "scratch", student=False, on_lab=print)


@pytest.mark.slow
def test_a_student_site_has_no_solutions_or_notes(tmp_path: Path, monkeypatch) -> None:
    monkeypatch.setattr("kubedev.tools.site.pages.generator.repository", lambda: ADDRESS)
    lab = all_labs(packaged_labs_dir())[0]
    folder = prepare_student_copy(tmp_path / "labs")
    site = build_pages(folder, [lab.stem], tmp_path / "scratch", student=True, on_lab=print)
    assert not [page for page in site.rglob("*.html") if "mybinder.org/v2" in page.read_text("utf-8")]
    article = (site / "labs" / f"{lab.stem}.html").read_text("utf-8")
    deck = (site / "slides" / f"{lab.stem}.html").read_text("utf-8")
    index = (site / "search" / "search_index.json").read_text("utf-8")
    assert "<summary>Show a hint" in article
    assert "<summary>Show the solution" not in article + deck
    assert '<aside class="notes"' not in deck
    notes = [cell.source for cell in read_notebook(lab).cells if is_note(cell)]
    assert notes
    for note in notes:
        assert max(re.findall(r"[A-Za-z ]+", note), key=len) not in article + deck + index
    assert not [*site.rglob("solutions.html"), *site.rglob("teaching.html"), *site.rglob("answers")]


@pytest.mark.parametrize(
    ("text", "expected"),
    [
        ("Here is a tour. Run the cell, and then click **Next**.", "Here is a tour. Click **Next**."),
        ("Edit the manifest and run the cell.", "In the notebook, edit the manifest."),
        ("The next cell starts it, and you can run it again to start over.", "The code below starts it."),
        ("The pod waits. Run the cell again. It starts.", "The pod waits. It starts."),
        ("```\nRun the cell.\n```", "```\nRun the cell.\n```"),
        ("Read it. Then look in the cells below.", "Read it. In the notebook, look in the cells below."),
        ("Kubernetes can't run it.", "Kubernetes can't run it."),
        ("It fits. Click d2 at the bottom.", "It fits. In the notebook, click d2 at the bottom."),
        ("Then set up a conflict. Select d4.", "In the notebook, set up a conflict. Select d4."),
    ],
)
def test_an_article_does_not_ask_its_reader_to_run_a_cell(text: str, expected: str) -> None:
    assert for_article(text) == expected
