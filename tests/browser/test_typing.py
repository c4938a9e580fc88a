"""Typing stays in a diagram's text fields, where JupyterLab can't take it for its shortcuts."""

import re

import pytest
from playwright.sync_api import expect

from tests.browser.cards import wait_for_widgets
from tests.browser.jupyterlab import LabPage
from tests.browser.test_classroom import write_lab

LIVE = """%load_ext kubedev
from kubedev import Cluster
live = Cluster(transport="memory").show()
live"""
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
# Record the notebook's commands instead of running them.
CATCH_COMMANDS = """() => {
  const { commands } = window.jupyterapp, { execute } = Object.getPrototypeOf(commands);
  window.caught = [];
  commands.execute = async (id, given) =>
    /^notebook:(?!enter-)|^docmanager:save/.test(id) ? caught.push(id) : execute.call(commands, id, given);
}"""
RUN = "notebook:run-cell-and-select-next"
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


@pytest.fixture
def commands_from(lab):
    def press(*keys):
        for key in (*keys, "Control+s"):  # Saving always works, so it marks the end.
            lab.page.keyboard.press(key)
            lab.settle()
        lab.page.wait_for_function("caught.includes('docmanager:save')")
        return [one for one in lab.page.evaluate("caught.splice(0)") if one != "docmanager:save"]

    lab.page.evaluate(CATCH_COMMANDS)
    yield press
    lab.page.evaluate("delete window.jupyterapp.commands.execute")


def open_manifest(lab, text):
    lab.output(0).get_by_role("button", name="Add pod").click()
    field = lab.output(0).locator("textarea")
    retype(field, text)
    return field


def test_letters_are_only_shortcuts_once_the_focus_has_left_the_diagram(lab, commands_from):
    for selector in ("svg button", "summary", ".kd-theatre"):
        lab.output(0).locator(selector).first.focus()
        assert commands_from(*KEYS) == []
    for _ in range(10):
        if not lab.page.locator(".jp-Cell:focus").count():
            lab.page.keyboard.press("Shift+Tab")
    assert commands_from("x") == ["notebook:cut-cell"]
    for cell in (0, 1):
        lab.output(0).locator(".kd-title").first.click()
        lab.page.locator(f"cell={cell}").locator(".jp-InputPrompt").click()
        assert commands_from("x") == ["notebook:cut-cell"]


def test_shift_enter_keeps_a_draft_until_its_form_is_answered_and_closed(lab, commands_from):
    field = open_manifest(lab, "not: [yaml")
    for selector in ("form select", "form .kd-close", "svg button", ".kd-theatre"):
        lab.output(0).locator(selector).first.focus()
        assert commands_from("Shift+Enter") == []
        expect(field).to_be_visible()
    lab.page.evaluate(EXECUTE, "import threading; gate = threading.Event(); live._enqueue(gate.wait, 120)")
    field.focus()
    assert commands_from("Tab", "Space", "Space", *KEYS, "Shift+Enter") == []
    expect(field).to_be_hidden()
    lab.page.evaluate(EXECUTE, "gate.set()")
    expect(field).to_be_focused()
    expect(field).to_have_value("not: [yaml")
    assert commands_from("Escape", "Shift+Enter") == [RUN]


def test_shift_enter_runs_the_cell_after_an_action_with_no_visible_result(lab, commands_from):
    lab.output(1).get_by_role("button", name="Paste").click()
    lab.output(1).locator("form .primary").click()
    assert any(commands_from("Shift+Enter") == [RUN] for _ in range(100))


def test_undo_brings_back_a_draft_after_several_samples(lab):
    field, keyboard = open_manifest(lab, "kind: Pod\n# mine"), lab.page.keyboard
    for key in ("Shift+Tab", "ArrowDown", "Tab", "Shift+Tab", "ArrowDown", "ArrowDown", "Tab"):
        keyboard.press(key)
    sample = field.input_value()
    assert "# mine" not in sample
    keyboard.press("Control+z")
    expect(field).to_have_value("kind: Pod\n# mine")
    keyboard.press("Control+Shift+z")
    expect(field).to_have_value(sample)
    keyboard.press("Shift+Tab")  # The keys work on the list of samples too.
    keyboard.press("Control+z")
    expect(field).to_have_value("kind: Pod\n# mine")
    keyboard.press("Control+y")
    keyboard.press("Tab")
    for key in ["x"] + ["Control+z"] * 100 + ["Control+y"] * 100:
        keyboard.press(key)
    expect(field).to_have_value(f"x{sample}")
    expect(field).to_be_focused()
    keyboard.press("Escape")


SHORTCUTS = [
    *("ArrowUp", "ArrowDown", "Shift+ArrowDown", "Control+Shift+ArrowDown", "Shift+End"),
    *("Control+Enter", "Alt+Enter", "Control+z", "Control+Shift+z", "Control+Shift+s", "Control+Shift+Minus"),
]


def test_only_saving_works_while_a_form_is_open_or_waits(lab, commands_from):
    field = open_manifest(lab, "not: [yaml")
    for selector in ("form .kd-close", "svg button", "summary", ".kd-theatre"):
        control = lab.output(0).locator(selector).first
        control.focus()
        assert commands_from(*SHORTCUTS) == []
        expect(control).to_be_focused()
        expect(field).to_be_visible()
    lab.page.evaluate(EXECUTE, "import threading; gate = threading.Event(); live._enqueue(gate.wait, 120)")
    field.press("Shift+Enter")
    assert commands_from(*SHORTCUTS, "Enter", "Escape") == []
    lab.page.evaluate(EXECUTE, "gate.set()")
    expect(field).to_be_focused()
    assert commands_from("Escape", "Control+Enter") == ["notebook:run-cell"]


@pytest.mark.parametrize(
    "selector", [".kd-nav:enabled", "[type=range]", "svg button", "summary", ".kd-theatre"]
)
def test_escape_closes_the_form_from_anywhere_in_the_diagram(lab, commands_from, selector):
    field = open_manifest(lab, "mine")
    lab.output(0).locator(selector).first.focus()
    assert commands_from("Escape", "Shift+Enter") == [RUN]
    expect(field).to_be_hidden()


def test_an_input_methods_escape_leaves_the_form_open(lab):
    field = open_manifest(lab, "mine")
    for mark in ({"isComposing": True}, {"keyCode": 229}):  # These emulate Chromium and Safari.
        field.dispatch_event("keydown", {"key": "Escape", **mark})
        expect(field).to_be_visible()
    field.press("Escape")
    expect(field).to_be_hidden()


def test_undo_in_a_form_never_edits_a_cell(lab):
    editor, keyboard = lab.page.locator("cell=1").locator(".cm-content"), lab.page.keyboard
    editor.click()
    keyboard.press("Control+End")
    keyboard.type("  # mine")
    lab.output(0).get_by_role("button", name=re.compile("Start.*plugin")).first.click()
    for name in ("resource", "devices"):
        field = lab.output(0).locator(f"form [name={name}]")
        before = field.input_value()
        retype(field, "12")
        for _ in range(5):
            keyboard.press("Control+z")
        expect(field).to_have_value(before)
        expect(field).to_be_focused()
    lab.output(0).locator("form .primary").press("Control+z")
    expect(editor).to_contain_text("# mine")
    keyboard.press("Escape")
