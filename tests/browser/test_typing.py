"""Typing stays in a diagram's text fields, where JupyterLab can't take it for its shortcuts."""

import re

import pytest
from playwright.sync_api import expect

from tests.browser.cards import wait_for_widgets
from tests.browser.jupyterlab import LabPage
from tests.browser.test_classroom import write_lab

LIVE = """%load_ext kubedev
from kubedev import Cluster
Cluster(transport="memory").show()"""
OWN = """from kubedev.lab.run.panel_forms import build_forms
from kubedev.views.controls import Button, Control, Entry, make_action
from kubedev.views.picture import Picture
from kubedev.views.widgets.stage import Frame, Stage

def frame(title, value="", width=200):
    field = Control("name", 4, 4, width, 28, Entry("Your team", value, make_action("name")))
    paste = Control("paste", 400, 4, 100, 28, Button("Paste", make_action("paste")))
    return Frame(Picture(title, "", 40, (field, paste), (), "A field"))

stage = Stage([frame("Teams")], on_action=lambda *_: None, forms=build_forms())
stage"""
EXECUTE = """async (code) => {
  await window.jupyterapp.shell.currentWidget.sessionContext.session.kernel.requestExecute({ code }).done;
}"""
KEYS = "xaM"  # As shortcuts, these cut a cell, add one, and merge two.


@pytest.fixture(scope="module")
def lab(chromium, lab_server):
    context = chromium.new_context(viewport={"width": 1366, "height": 3000}, reduced_motion="reduce")
    lab = LabPage(context.new_page(), lab_server)
    lab.open(write_lab(lab_server.folder / "typing", LIVE, OWN))
    lab.run_all()
    wait_for_widgets(lab.page)
    yield lab
    context.close()
    lab_server.end_kernels()
    assert lab.errors == []


def retype(field, text):
    field.press("Control+a")
    field.page.keyboard.type(text)


@pytest.mark.parametrize(
    ("button", "name", "submit"),
    [("Start.*plugin", "resource", "Enter"), ("Add pod", "manifest", "Shift+Enter")],
)
def test_typing_goes_on_in_a_form_after_an_error(lab, button, name, submit):
    output, keyboard = lab.output(0), lab.page.keyboard
    output.get_by_role("button", name=re.compile(button)).first.click()
    field, error = output.locator(f"form [name={name}]"), output.get_by_role("alert")
    retype(field, "fpga")
    keyboard.press("Home")
    keyboard.press(submit)
    expect(error).to_be_visible()
    expect(field).to_be_focused()
    keyboard.type(KEYS)
    error.locator("p").click()
    keyboard.press("Backspace")
    output.locator("form button.primary").press("Tab")
    keyboard.type(KEYS)
    expect(field).to_have_value(f"xa{KEYS}fpga")
    error.locator("button").click()
    expect(field).to_be_focused()
    keyboard.press("Escape")
    expect(field).to_be_hidden()
    expect(output.locator(".kd-theatre")).to_be_focused()


def test_a_late_error_leaves_the_focus_where_the_student_has_put_it(lab):
    output = lab.output(1)
    output.get_by_role("button", name="Paste").click()
    output.locator("textarea").press("Shift+Enter")
    output.locator(".kd-entry").click()
    lab.page.evaluate(EXECUTE, 'stage.report("Too late.", "paste")')
    expect(output.locator("textarea")).to_be_visible()
    expect(output.locator(".kd-entry")).to_be_focused()
    output.locator("textarea").press("Escape")


def test_typing_goes_on_in_an_entry(lab):
    output, keyboard = lab.output(1), lab.page.keyboard
    field = output.locator(".kd-entry")

    def redraw(title, arguments):
        lab.page.evaluate(EXECUTE, f"stage.put(0, [frame({title!r}, {arguments})])")
        expect(output.locator(".kd-title")).to_have_text(title)

    retype(field, "ml")
    keyboard.press("ArrowLeft")
    redraw("Wider", "width=300")
    expect(field).to_be_focused()
    keyboard.type(KEYS)
    keyboard.press("Tab")
    redraw("Narrower", "width=100")
    expect(output.get_by_role("button", name="Paste")).to_be_focused()
    keyboard.type(KEYS)
    expect(field).to_have_value(f"m{KEYS}{KEYS}l")

    redraw("Renamed", "value='vision'")
    lab.page.evaluate(EXECUTE, 'stage.report("That name is taken.", "name")')
    output.get_by_text("That name is taken.").click()
    keyboard.type(KEYS)
    expect(field).to_have_value(f"vision{KEYS}")
