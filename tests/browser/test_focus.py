"""The keyboard keeps working after a click in any kind of widget."""

import re

import pytest
from playwright.sync_api import expect

from kubedev.views.texts import ui_text
from tests.browser.cards import cards, wait_for_widgets
from tests.browser.jupyterlab import LabPage
from tests.browser.panel import WORDS, PanelPage
from tests.browser.test_classroom import write_lab

CELLS = [
    """%load_ext kubedev
from kubedev import Cluster
from kubedev.course import lab00, lab04, lab19
cluster = Cluster(gpus=4, controllers=True, transport="memory")
cluster.apply("nvidia-device-plugin")
cluster.apply("one-gpu")""",
    "cluster.show()",
    "lab00.tour()",
    'lab00.ask("allocatable-after-one-pod")',
    "lab04.explore(next(iter(lab04.lesson.explorers)))",
    'lab00.check(lambda devices: (len(devices), 0), "node_status")',
    "lab00.progress()",
    "lab19.diagnose(lab19.incident(2))",
    'cluster.allocation("trainer")',
]
FIELDS = [
    'Cluster(transport="memory").show()',
    """from kubedev.views.controls import Control, Entry, make_action
from kubedev.views.picture import Picture
from kubedev.views.widgets.stage import Frame, Stage
field = Control("name", 4, 4, 200, 28, Entry("Your team", "", make_action("name")))
frame = Frame(Picture("Teams", "", 40, (field,), (), "A field"))
stage = Stage([frame], on_action=lambda action, *_: stage.report(action["value"]))
stage""",
]
# Count the key's commands instead of running them, which would replace the widget.
CATCH_RUNS = """() => {
  const { commands } = window.jupyterapp, execute = commands.execute.bind(commands);
  window.runs = 0;
  commands.execute = (id, given) =>
    id === "notebook:run-cell-and-select-next" ? Promise.resolve(window.runs++) : execute(id, given);
}"""


@pytest.fixture(scope="module")
def lab(chromium, lab_server):
    context = chromium.new_context(viewport={"width": 1366, "height": 5000}, reduced_motion="reduce")
    lab = LabPage(context.new_page(), lab_server)
    lab.open(write_lab(lab_server.folder / "focus", *CELLS, *FIELDS))
    lab.run_all()
    wait_for_widgets(lab.page)
    lab.page.evaluate(CATCH_RUNS)
    yield lab
    context.close()
    lab_server.end_kernels()
    assert lab.errors == []


def assert_shift_enter_works(lab):
    lab.settle()
    runs = lab.page.evaluate("window.runs")
    lab.page.keyboard.press("Shift+Enter")
    lab.page.wait_for_function("(runs) => window.runs === runs + 1", arg=runs, timeout=30_000, polling=100)


def test_the_live_diagram(lab):
    panel = PanelPage(lab.page, lab.output(1).locator(".kd-theatre"))
    panel.wait_for_history()
    panel.press(ui_text("live.button.add-pod"))
    panel.press(ui_text("form.paste.press"))
    expect(panel.pods).to_have_count(3)
    expect(panel.notice).to_be_visible()  # Until this answer, Shift+Enter doesn't run the cell.
    assert_shift_enter_works(lab)
    panel.svg.locator("[data-k='control/delete/trainer'] button").click()
    expect(panel.pods).to_have_count(2)
    expect(panel.notice).to_be_visible()
    assert_shift_enter_works(lab)
    panel.press(ui_text("live.button.add-pod"))
    panel.root.locator("textarea").press("Shift+Enter")  # Here, the key applies the manifest.
    expect(panel.pods).to_have_count(3)
    expect(panel.notice).to_contain_text("trainer")
    assert_shift_enter_works(lab)
    panel.notice.get_by_label(WORDS["close"]).click()
    assert_shift_enter_works(lab)

    gpu = panel.svg.locator("g[data-k^='device/']").last
    gpu.click()
    expect(gpu).to_contain_text(ui_text("state.unhealthy"))
    assert_shift_enter_works(lab)
    for expected in ("did.kill_plugin.registered", "did.kill_plugin.backoff"):
        panel.press(ui_text("live.button.stop"))
        expect(panel.notice).to_contain_text(ui_text(expected))
        assert_shift_enter_works(lab)

    panel.wait_for_history()
    for label in (
        "back",
        "forward",
        "back",
        "to-live",
    ):  # Next is disabled at the end, and the last one goes away.
        panel.press(WORDS[label])
        assert_shift_enter_works(lab)


def confirm_with_an_input_method(lab, text, modifiers=0):
    """Compose some text and confirm it with Enter, in Chromium's emulation of an input method."""
    session = lab.page.context.new_cdp_session(lab.page)
    session.send("Input.imeSetComposition", {"text": text, "selectionStart": 1, "selectionEnd": 1})
    key = {"key": "Enter", "code": "Enter", "windowsVirtualKeyCode": 229, "modifiers": modifiers}
    session.send("Input.dispatchKeyEvent", {"type": "rawKeyDown", **key})
    session.send("Input.insertText", {"text": text})
    session.send("Input.dispatchKeyEvent", {"type": "keyUp", **key})
    lab.settle()


def test_enter_works_in_the_live_diagrams_forms(lab):
    panel, keyboard = PanelPage(lab.page, lab.output(len(CELLS)).locator(".kd-theatre")), lab.page.keyboard
    panel.root.get_by_role("button", name=re.compile("Start.*plugin")).first.click()
    confirm_with_an_input_method(lab, "あ")
    resource = panel.root.locator("input[name=resource]")
    expect(resource).to_be_visible()
    resource.fill("nvidia.com/gpu")
    panel.root.locator("input[name=devices]").fill("3")
    keyboard.press("Enter")
    expect(panel.devices).to_have_count(3)
    expect(panel.notice).to_be_visible()
    assert_shift_enter_works(lab)

    panel.press(ui_text("live.button.add-pod"))
    manifest = panel.root.locator("textarea")
    before = manifest.input_value()
    manifest.press("Control+End")
    keyboard.press("Enter")
    keyboard.type("# ")
    confirm_with_an_input_method(lab, "あ", modifiers=8)  # Shift
    expect(manifest).to_have_value(f"{before}\n# あ")
    expect(manifest).to_be_visible()
    keyboard.press("Shift+Enter")
    expect(panel.pods).to_have_count(1)


def test_a_text_field_in_a_diagram_takes_keys_and_sends_its_text_on_enter(lab):
    panel = PanelPage(lab.page, lab.output(len(CELLS) + 1).locator(".kd-theatre"))
    panel.svg.locator("input").press_sequentially("vision ")
    confirm_with_an_input_method(lab, "あ")
    expect(panel.notice).to_be_hidden()
    lab.page.keyboard.press("Enter")
    expect(panel.notice).to_contain_text("vision あ")


def test_a_tour_keeps_its_arrow_keys(lab):
    tour = cards(lab.page, "tour")
    tour.locator(".kdl-current summary").last.click()
    for step in (1, 2):
        lab.page.keyboard.press("ArrowRight")
        expect(tour.locator(".kdl-step").nth(step)).to_contain_class("kdl-current")
    assert_shift_enter_works(lab)


@pytest.mark.parametrize("cell", range(3, len(CELLS)))
def test_the_cards(lab, cell):
    controls = lab.output(cell).locator(
        ":is(button, summary, input[type=radio], g[data-pick]):not([aria-disabled=true], :disabled):visible"
    )
    for place in (0, -1, 1, -2, 0):  # A click can add and remove controls, so take them from both ends.
        controls.nth(place % controls.count()).click()
        assert_shift_enter_works(lab)
