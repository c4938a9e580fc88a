"""Every lab works in JupyterLab after Run All, and fits a 1366x768 window next to the file browser."""

import json
import shutil

import pytest
from playwright.sync_api import expect

from kubedev.course import load_lesson
from kubedev.lab.progress_file import FILE, PROGRESS_KEY
from tests.browser.cards import (
    PATIENCE,
    overflowing,
    press,
    reveal_everything,
    use_one_of_each,
    wait_for_widgets,
)
from tests.browser.jupyterlab import SHOWN, LabPage
from tests.notebooks.labs import LABS, WITH_LESSON, for_each, read, wrong_outputs

pytestmark = pytest.mark.timeout(900)


@pytest.fixture(scope="module")
def window(chromium, lab_server):
    """One JupyterLab page for all labs, because loading it takes longer than running a lab."""
    context = chromium.new_context(viewport={"width": 1366, "height": 768}, reduced_motion="reduce")
    yield LabPage(context.new_page(), lab_server)
    context.close()
    lab_server.end_kernels()


@pytest.fixture
def opened(window, lab):
    shutil.copy(lab, window.server.folder)  # another test may have saved outputs into it
    (window.server.folder / FILE).unlink(missing_ok=True)
    window.errors.clear()
    window.go_to(lab.name, "light")
    window.page.evaluate("window.jupyterapp.shell.activateById('filebrowser')")
    expect(window.page.locator("#filebrowser")).to_be_visible()
    window.page.evaluate("window.jupyterapp.shell.currentWidget.activate()")
    yield window
    window.leave()


@for_each(LABS)
def test_a_lab_runs_and_its_widgets_respond(opened, lab):
    opened.run_all(timeout=600)
    assert wrong_outputs(read(lab).cells, opened.outputs()) == {}
    wait_for_widgets(opened.page)
    assert overflowing(opened.page) == []
    if lab in WITH_LESSON:
        lesson = load_lesson(lab.name[:2])
        use_one_of_each(opened.page, lesson)
        opened.settle()
        if lesson.questions:
            progress = json.loads((opened.server.folder / FILE).read_text("utf-8"))[PROGRESS_KEY]
            assert any(progress.get(f"{lesson.number}:ask:{name}") for name in lesson.questions)
    reveal_everything(opened.page)
    assert overflowing(opened.page) == []
    assert opened.errors == []


@for_each([lab for lab in WITH_LESSON if "](../kubedev/core/" in lab.read_text("utf-8")][:1])
def test_a_link_to_the_source_opens_it(opened, lab):
    link = opened.page.locator(f"{SHOWN} .jp-MarkdownCell a[href*='/files/kubedev/core/']").first
    press(link)
    expect(opened.page.locator(".jp-FileEditor .cm-line").first).to_contain_text('"""', timeout=PATIENCE)
    expect(opened.page.locator(".jp-FileEditor .cm-content")).to_have_attribute("data-language", "python")
    opened.page.evaluate("window.jupyterapp.shell.currentWidget.dispose()")
    assert not (opened.server.folder / "kubedev").exists()
    assert opened.errors == []
