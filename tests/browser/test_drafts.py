"""An edited manifest outlives its form, its diagram and the kernel."""

import re

import pytest
from playwright.sync_api import expect

from tests.browser.cards import wait_for_widgets
from tests.browser.jupyterlab import LabPage
from tests.browser.test_classroom import write_lab
from tests.browser.test_typing import EXECUTE, LIVE, retype

NOTEBOOK = "window.jupyterapp.shell.currentWidget"
RUN_ALL = "window.jupyterapp.commands.execute('notebook:run-all-cells')"
SAMPLE = re.compile("name: trainer")


@pytest.fixture(scope="module")
def opened(chromium, lab_server):
    context = chromium.new_context(viewport={"width": 1366, "height": 3000}, reduced_motion="reduce")
    lab = LabPage(context.new_page(), lab_server)
    path = write_lab(lab_server.folder / "drafts", LIVE, LIVE)
    lab.open(path)
    yield lab, path
    context.close()
    lab_server.end_kernels()


@pytest.fixture
def lab(opened):
    """Two new diagrams, and no draft."""
    lab, _ = opened
    run_again(lab)
    add_pod(lab, 0)
    samples(lab, 0).select_option(index=0)
    lab.output(0).locator("textarea").press("Escape")
    return lab


def run_again(lab):
    lab.page.evaluate(RUN_ALL)
    wait_for_widgets(lab.page)


def add_pod(lab, cell):
    lab.output(cell).get_by_role("button", name="Add pod").click()
    return lab.output(cell).locator("textarea")


def samples(lab, cell):
    return lab.output(cell).locator("form select")


def write(lab, cell, text):
    retype(add_pod(lab, cell), text)
    lab.page.keyboard.press("Escape")


def test_a_draft_outlives_another_form_and_being_applied(lab):
    field = add_pod(lab, 0)
    lab.page.keyboard.type("# mine\n")
    draft = field.input_value()
    lab.page.keyboard.press("Shift+Enter")
    expect(lab.output(0).get_by_role("button", name="Delete trainer")).to_be_visible()
    lab.output(0).get_by_role("button", name=re.compile("Start.*plugin")).first.click()
    expect(add_pod(lab, 0)).to_have_value(draft)
    expect(samples(lab, 0)).to_have_value("")
    field.press("Control+z")
    expect(field).to_have_value(re.compile("name: trainer-2"))
    expect(samples(lab, 0)).not_to_have_value("")
    expect(add_pod(lab, 1)).to_have_value(re.compile("^(?!# mine).*name: trainer", re.DOTALL))


def test_only_a_form_with_its_own_edits_ignores_a_newer_draft(lab):
    write(lab, 0, "first")
    expect(add_pod(lab, 1)).to_have_value("first")
    lab.page.keyboard.press("Escape")
    write(lab, 0, "second")
    expect(add_pod(lab, 1)).to_have_value("second")
    retype(lab.output(1).locator("textarea"), "third")
    expect(add_pod(lab, 0)).to_have_value("second")
    run_again(lab)
    expect(add_pod(lab, 0)).to_have_value("third")


def test_choosing_a_sample_ends_the_draft(lab):
    write(lab, 0, "mine")
    expect(add_pod(lab, 1)).to_have_value("mine")
    samples(lab, 1).select_option(index=0)
    run_again(lab)
    expect(add_pod(lab, 0)).to_have_value(SAMPLE)


def test_the_sample_that_an_edit_started_from_can_be_chosen_again(lab):
    field, keyboard = add_pod(lab, 0), lab.page.keyboard
    sample, name = field.input_value(), samples(lab, 0).input_value()
    keyboard.type("x")
    expect(samples(lab, 0)).to_have_value("")
    keyboard.press("Backspace")
    expect(samples(lab, 0)).to_have_value(name)
    for key in ("x", "Shift+Tab", "Home"):  # Unlike `select_option`, a key only reports a real change.
        keyboard.press(key)
    expect(field).to_have_value(sample)


@pytest.mark.parametrize("redo", ["Control+y", "Control+Shift+z"])
def test_redo_brings_back_a_restored_draft_after_its_form_was_closed(lab, redo):
    write(lab, 0, "mine")
    field = add_pod(lab, 1)
    field.press("Control+z")
    expect(field).to_have_value(SAMPLE)
    field.press("Escape")
    add_pod(lab, 1).press(redo)
    expect(field).to_have_value("mine")
    run_again(lab)
    expect(add_pod(lab, 0)).to_have_value("mine")


def test_a_restart_keeps_the_draft_and_ends_the_wait_for_an_answer(lab):
    lab.page.evaluate(EXECUTE, "import threading; live._enqueue(threading.Event().wait, 120)")
    retype(add_pod(lab, 1), "mine")
    lab.page.keyboard.press("Shift+Enter")
    lab.page.evaluate(f"async () => void (await {NOTEBOOK}.sessionContext.restartKernel())")
    lab.page.wait_for_function(f"{NOTEBOOK}.sessionContext.kernelDisplayStatus === 'idle'")
    lab.output(1).locator(".kd-title").first.click()
    lab.page.keyboard.press("Control+Enter")
    expect(lab.page.locator("cell=1").locator(".jp-InputPrompt")).to_contain_text("[1]")
    expect(add_pod(lab, 1)).to_have_value("mine")


def test_the_draft_isnt_saved_and_ends_with_its_notebook(lab, opened):
    _, path = opened
    write(lab, 0, "unsaved words")
    lab.page.evaluate(f"{NOTEBOOK}.context.save()")
    assert "unsaved words" not in (lab.server.folder / path).read_text("utf-8")
    lab.leave()
    lab.go_to(path, "light")
    run_again(lab)
    expect(add_pod(lab, 0)).to_have_value(SAMPLE)
