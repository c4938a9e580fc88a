"""The browser-only version: every lab runs from the top, and the reader's work is kept."""

import re
from collections.abc import Iterator

import pytest
from playwright.sync_api import Browser, expect

from kubedev.course import load_lesson
from kubedev.views.texts import ui_text
from tests.browser.cards import use_one_of_each, wait_for_widgets
from tests.browser.jupyterlab import SHOWN
from tests.browser.panel import CellPage
from tests.browser.site_page import SECONDS, SitePage, alone, built, served
from tests.notebooks.labs import (
    LABS,
    WITH_LESSON,
    check_passed,
    for_each,
    read,
    solved_cells,
    wrong_outputs,
)

pytestmark = [pytest.mark.slow, pytest.mark.timeout(900)]


@pytest.fixture(scope="module")
def site(chromium: Browser, tmp_path_factory: pytest.TempPathFactory) -> Iterator[SitePage]:
    with served(built(tmp_path_factory.mktemp("site"))) as there, alone(chromium) as context:
        page = SitePage(context.new_page(), there.base)
        page.start()
        yield page
        own = (there.base, "data:", "blob:")
        assert {asked for asked in page.asked if not asked.startswith(own)} == set()


def test_the_page_opens_lab_00_in_the_clean_layout(site: SitePage) -> None:
    expect(site.page.locator(f"{SHOWN} h1").first).to_contain_text(
        read(LABS[0]).cells[0].source.splitlines()[0].removeprefix("# ")
    )
    expect(site.page.locator("#jp-left-stack")).to_be_hidden()
    expect(site.page.locator("#jp-right-stack")).to_be_hidden()


COMPILED = """import json, os, IPython, kubedev.lab.cluster as cluster
print(json.__file__.endswith(".pyc"), os.path.exists(IPython.__cached__), os.path.exists(cluster.__cached__))"""


def test_what_a_page_starts_with_comes_compiled(site: SitePage) -> None:
    assert site.say("import sys; print(sys.dont_write_bytecode)") == ["True"]
    assert site.say(COMPILED) == ["True True True"]


def test_a_link_leads_to_all_labs(site: SitePage) -> None:
    site.page.get_by_role("link", name="All labs").click()
    expect(site.page.locator(".jp-MarkdownViewer td a")).to_have_count(len(LABS), timeout=SECONDS)
    site.page.get_by_role("tab", name=LABS[0].name).click()
    site.page.wait_for_function("window.jupyterapp.shell.currentWidget?.sessionContext")


@for_each(LABS)
def test_a_lab_runs_from_the_top(site: SitePage, lab) -> None:
    site.errors.clear()
    site.open(lab.name)
    site.run_all()
    assert wrong_outputs(read(lab).cells, site.outputs(), sockets=False) == {}
    assert site.errors == []
    if lab in WITH_LESSON:
        wait_for_widgets(site.page)
        use_one_of_each(site.page, load_lesson(lab.name[:2]))


def test_exercises_are_solved_and_a_reload_says_what_to_do(site: SitePage) -> None:
    lab = WITH_LESSON[0]
    site.open(lab.name)
    cells, solutions = CellPage(site.page, lab), solved_cells(lab)
    for cell, source in solutions.items():
        cells.write(cell, source)
    site.page.evaluate("window.jupyterapp.shell.currentWidget.context.save()")
    saved = site.page.evaluate(WRITTEN, lab.name)
    site.run_all()
    assert solutions
    assert [cell for cell in solutions if not check_passed(site.outputs()[cell])] == []
    assert site.page.evaluate(WRITTEN, lab.name) == saved, "the next save would be a conflict"
    site.page.evaluate("window.jupyterapp.shell.currentWidget.context.save()")
    site.start(f"lab/index.html?path={lab.name}")
    waiting = site.page.locator(SHOWN).get_by_text("Loading widget").first
    assert ui_text("site.waits") in waiting.evaluate(
        "(widget) => getComputedStyle(widget, '::after').content"
    )


OWN_MANIFEST = """%%kubectl apply -f -
apiVersion: v1
kind: Pod
metadata:
  name: mine
spec:
  containers:
    - name: main
      image: example.com/mine:1
"""


def test_kubectl_applies_the_readers_own_manifest(site: SitePage) -> None:
    site.open(LABS[0].name)
    site.say("%load_ext kubedev\nfrom kubedev import Cluster\ncluster = Cluster(nodes=1)")
    assert site.say(OWN_MANIFEST) == ["pod/mine created"]
    assert site.say("%kubectl get pods")[1].split()[:3] == ["mine", "1/1", "Running"]


def test_linked_source_files_are_part_of_the_site(site: SitePage) -> None:
    linked = {
        name for lab in LABS for name in re.findall(r"\]\(\.\./(kubedev/core/\w+\.py)", lab.read_text())
    }
    assert linked
    for name in linked:
        assert site.page.evaluate(WRITTEN, name), name


WRITTEN = "async (path) => (await window.jupyterapp.serviceManager.contents.get(path)).last_modified"


def test_what_a_reader_changes_is_kept_in_the_browser_until_it_is_reset(site: SitePage) -> None:
    title = site.page.locator(f"{SHOWN} .jp-CodeCell .cm-line").first
    notebook = LABS[0].name
    site.open(notebook)
    before = title.text_content()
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
