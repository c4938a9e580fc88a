"""The labs in a browser alone: every lab runs from the top, and some are stepped, forked and solved."""

from collections.abc import Iterator
from pathlib import Path

import nbformat
import pytest
from playwright.sync_api import Browser, expect

from kubedev.views.texts import ui_text
from tests.browser.jupyterlab import SHOWN
from tests.browser.panel import SECONDS, CellPage
from tests.browser.site_page import SitePage, alone, built, served
from tests.compatibility.old_labs.exercises import answers
from tests.conftest import ROOT

pytestmark = [pytest.mark.slow, pytest.mark.timeout(600)]

LABS = sorted((ROOT / "labs").glob("*.ipynb"))
GOOD = ui_text("check.good")
MISSING = ui_text("needs-wire", what="|").partition("|")


@pytest.fixture(scope="module")
def site(chromium: Browser, tmp_path_factory: pytest.TempPathFactory) -> Iterator[SitePage]:
    with served(built(tmp_path_factory.mktemp("site"))) as there, alone(chromium) as context:
        page = SitePage(context.new_page(), there.base)
        page.start()
        yield page
        own = (there.base, "data:", "blob:")
        assert {asked for asked in page.asked if not asked.startswith(own)} == set()


def test_the_page_opens_lab_00_in_the_clean_layout(site: SitePage) -> None:
    expect(site.page.locator(f"{SHOWN} h1").first).to_contain_text("00 One pod, one GPU")
    expect(site.page.locator("#jp-left-stack")).to_be_hidden()
    expect(site.page.locator("#jp-right-stack")).to_be_hidden()


COMPILED = """import json, os, IPython, kubedev.lab.panel as panel
print(json.__file__.endswith(".pyc"), os.path.exists(IPython.__cached__), os.path.exists(panel.__cached__))"""


def test_what_a_page_starts_with_comes_compiled(site: SitePage) -> None:
    assert site.say("import sys; print(sys.dont_write_bytecode)") == ["True"]
    assert site.say(COMPILED) == ["True True True"]


def test_a_link_leads_to_all_labs(site: SitePage) -> None:
    site.page.get_by_role("link", name="All labs").click()
    expect(site.page.locator(".jp-MarkdownViewer td a")).to_have_count(len(LABS), timeout=SECONDS)
    site.page.get_by_role("tab", name=LABS[0].name).click()
    site.page.wait_for_function("window.jupyterapp.shell.currentWidget?.sessionContext")


def said(outputs: list[dict[str, object]]) -> str:
    return "".join(str(output["text"]) for output in outputs if output["output_type"] == "stream")


def run(site: SitePage, lab: Path) -> None:
    """Run a lab from the top: no cell fails, only what is tagged says that something is missing, no note is empty."""
    site.open(lab.name)
    site.run_all()
    outputs = site.outputs()
    failed = {id_: each for id_, outs in outputs.items() for each in outs if each["output_type"] == "error"}
    assert failed == {}
    for cell in nbformat.read(lab, as_version=4).cells:
        if cell.cell_type == "code":
            words = said(outputs[cell.id]).strip()
            lacks = words.startswith(MISSING[0]) and words.endswith(MISSING[2])
            assert lacks == ("needs-wire" in cell.metadata.get("tags", ())), (cell.id, words)
    assert "" not in site.page.locator(f"{SHOWN} .kd-callout:visible").all_inner_texts()
    assert site.errors == []


DONE_HERE = ("00", "05", "10")


@pytest.mark.parametrize(
    "lab", [lab for lab in LABS if lab.name[:2] not in DONE_HERE], ids=lambda lab: lab.stem
)
def test_a_lab_runs_from_the_top(site: SitePage, lab: Path) -> None:
    run(site, lab)


def done_by_hand(site: SitePage, lab: str) -> CellPage:
    """A lab of which all cells were run."""
    (notebook,) = (each for each in LABS if each.name.startswith(lab))
    run(site, notebook)
    return CellPage(site.page, notebook)


def test_lab_00_is_solved_stepped_and_forked_with_its_buttons(site: SitePage) -> None:
    cells = done_by_hand(site, "00")
    cells.run("exercise-scene")
    panel = cells.panel("exercise-scene")
    expect(panel.mode).to_contain_text("in memory", timeout=SECONDS)
    panel.device("d0").click()
    panel.device("d1").click()
    expect(panel.holds("web")).to_contain_text("holds d1, d2", timeout=SECONDS)
    expect(cells.run("exercise-check")).to_contain_text(GOOD)
    last = panel.slider.input_value()
    panel.press("Step back")
    expect(panel.mode).to_contain_text(f"{int(last) - 1} of {last}")
    panel.device("d0").click()
    expect(panel.mode).to_contain_text("fork", timeout=SECONDS)
    panel.press("start over")
    expect(panel.status).to_have_text("capacity 3, allocatable 1", timeout=SECONDS)


STEPS = """lab.back()
print(lab.mode)
lab.kill_plugin({resource!r})
print(lab.mode)
lab.back_to_live()
print(lab.mode)"""


@pytest.mark.parametrize(
    ("lab", "resource", "exercises"),
    [
        ("05", "example.com/gpu", ("one", "two", "three", "four")),
        ("10", "nvidia.com/gpu", ("one", "two", "three")),
    ],
)
def test_a_lab_is_stepped_forked_and_solved(
    site: SitePage, lab: str, resource: str, exercises: tuple[str, ...]
) -> None:
    cells = done_by_hand(site, lab)
    assert site.say(STEPS.format(resource=resource)) == ["replay", "fork", "live"]
    for exercise, answer in zip(exercises, answers(lab), strict=True):
        expect(cells.output(f"{exercise}-check").locator("details").first, exercise).to_be_visible()  # help
        cells.run(f"{exercise}-scene")
        cells.write(f"{exercise}-yours", answer)
        cells.run(f"{exercise}-yours")
        expect(cells.run(f"{exercise}-check"), exercise).to_contain_text(GOOD, timeout=SECONDS)


def test_a_check_leaves_the_notebook_as_it_was_saved_and_a_reload_says_what_to_do(site: SitePage) -> None:
    site.open(LABS[0].name)
    cells = CellPage(site.page, LABS[0])
    for cell_id in ("imports-see", "exercise-scene"):
        cells.run(cell_id)
    site.page.evaluate("window.jupyterapp.shell.currentWidget.context.save()")
    saved = site.page.evaluate(WRITTEN, LABS[0].name)
    expect(cells.run("exercise-check")).to_contain_text(ui_text("help.answer"))
    assert site.page.evaluate(WRITTEN, LABS[0].name) == saved, "the next save would be a conflict"
    site.start()
    waiting = cells.output("imports-see").get_by_text("Loading widget")
    assert ui_text("site.waits") in waiting.evaluate(
        "(widget) => getComputedStyle(widget, '::after').content"
    )


WRITTEN = "async (path) => (await window.jupyterapp.serviceManager.contents.get(path)).last_modified"


def test_what_a_reader_changes_is_kept_in_the_browser_until_it_is_reset(site: SitePage) -> None:
    title = site.page.locator(f"{SHOWN} .jp-CodeCell .cm-line").first
    notebook = LABS[0].name
    site.open(notebook)
    before = title.inner_text()
    site.page.evaluate(WRITE_AND_SAVE, "# changed by a reader")
    site.page.goto(site.base)
    expect(title).to_have_text("# changed by a reader", timeout=SECONDS)
    site.page.goto(f"{site.base}reset.html")
    site.page.get_by_role("button").click()
    expect(site.page.get_by_role("status")).to_be_visible()
    site.page.get_by_role("link").click()
    expect(title).to_have_text(before, timeout=SECONDS)


WRITE_AND_SAVE = """async (source) => {
  const { content, context } = window.jupyterapp.shell.currentWidget;
  [...content.model.cells].find((cell) => cell.type === "code").sharedModel.setSource(source);
  await context.save();
}"""
