"""The labs work by keyboard, in Chromium's accessibility tree, and in its emulation of high contrast."""

import io
import re
from contextlib import contextmanager

import pytest
from PIL import Image
from playwright.sync_api import expect

from kubedev.course import lab00
from kubedev.lab.teaching.tour import Step, Tour
from kubedev.views.drawing import Canvas, Diagram
from kubedev.views.texts import ui_text
from tests.browser.cards import wait_for_widgets
from tests.browser.jupyterlab import LabPage
from tests.browser.panel import PanelPage
from tests.browser.test_classroom import notebook, write_lab
from tests.browser.test_focus import CATCH_RUNS, assert_shift_enter_works

CELLS = {
    "setup": """%load_ext kubedev
from ipywidgets import interactive
from kubedev import Cluster
from kubedev.course import lab00, lab04
cluster = Cluster(gpus=4, controllers=True, transport="memory")
cluster.apply("nvidia-device-plugin")
cluster.apply("one-gpu")""",
    "live": "cluster.show()",
    "tour": "lab00.tour()",
    "question": 'lab00.ask("allocatable-after-one-pod")',
    "explorer": "lab04.explore(next(iter(lab04.lesson.explorers)))",
    "diagram": 'cluster.allocation("trainer")',
    "chart": "cluster.timeline().chart()",
    "playground": 'interactive(lambda policy, cpus: None, policy=["none", "best-effort", "restricted"], cpus=(1, 9))',
    "progress": "lab00.progress()",
    "check": "def node_status(devices):\n    return 0, 0\nlab00.check(node_status)",
}
WINDOW, ZOOMED = {"width": 1366, "height": 5000}, {"width": 683, "height": 384}
CELL_COMMANDS = ("b", "a", "r", "m", "x", "d", "d", "Shift+M", "j")


@pytest.fixture(scope="module")
def lab(chromium, lab_server):
    context = chromium.new_context(viewport=WINDOW, reduced_motion="reduce")
    lab = LabPage(context.new_page(), lab_server)
    lab.open(write_lab(lab_server.folder / "access", *CELLS.values()))
    lab.run_all()
    wait_for_widgets(lab.page)
    live_diagram(lab).wait_for_history()
    lab.page.evaluate(CATCH_RUNS)
    yield lab
    lab.set_theme("light")
    context.close()
    lab_server.end_kernels()
    assert lab.errors == []


def output(lab, name):
    return lab.output(list(CELLS).index(name))


def live_diagram(lab):
    return PanelPage(lab.page, output(lab, "live").locator(".kd-theatre"))


def cells(lab):
    return notebook(
        lab, "return [...panel.model.cells].map((cell) => [cell.type, cell.sharedModel.getSource()])"
    )


def assert_keeps_its_keys(lab, control):
    before = cells(lab)
    for key in CELL_COMMANDS:
        lab.page.keyboard.press(key)
    lab.settle()
    assert cells(lab) == before
    expect(control).to_be_focused()


def test_the_list_of_samples_keeps_its_keys(lab):
    panel = live_diagram(lab)
    panel.root.get_by_role("button", name=ui_text("live.button.add-pod")).press("Enter")
    lab.page.keyboard.press("Shift+Tab")
    samples = panel.root.locator(".kd-form select")
    lab.page.keyboard.press("Home")
    lab.page.keyboard.press("ArrowDown")
    assert samples.evaluate("(list) => list.selectedIndex") == 1
    assert_keeps_its_keys(lab, samples)
    runs = lab.page.evaluate("window.runs")
    lab.page.keyboard.press("Shift+Enter")
    lab.settle()
    lab.page.keyboard.press("Escape")
    expect(samples).to_be_hidden()
    assert lab.page.evaluate("window.runs") == runs  # Running the cell would have discarded the draft.
    assert_shift_enter_works(lab)


@pytest.mark.parametrize(
    ("cell", "role"), [("playground", "combobox"), ("playground", "slider"), ("live", "slider")]
)
def test_a_control_keeps_its_keys_except_for_escape(lab, cell, role):
    control = output(lab, cell).get_by_role(role)
    value = "(control) => control.value ?? control.ariaValueNow"
    control.press("Home")
    before = control.evaluate(value)
    lab.page.keyboard.press("ArrowDown" if role == "combobox" else "ArrowUp")
    lab.settle()
    assert control.evaluate(value) != before
    lab.page.keyboard.press("End")
    assert_keeps_its_keys(lab, control)
    assert_shift_enter_works(lab)
    lab.page.evaluate("addEventListener('keydown', ({ key }) => (window.passedOn = key), { once: true })")
    lab.page.keyboard.press("Escape")
    assert lab.page.evaluate("window.passedOn") == "Escape"


@contextmanager
def zoomed(lab):
    lab.page.set_viewport_size(ZOOMED)
    try:
        drawing = output(lab, "diagram").locator(".kdl-drawing").first.element_handle()
        lab.page.wait_for_function("(pane) => pane.scrollWidth > pane.clientWidth", arg=drawing, polling=100)
        yield
    finally:
        lab.page.set_viewport_size(WINDOW)


@pytest.mark.parametrize("cell", ["tour", "diagram"])
def test_the_arrow_keys_scroll_a_wide_drawing(lab, cell):
    with zoomed(lab):
        drawing = output(lab, cell).locator(".kdl-drawing:visible").first
        output(lab, cell).locator("summary:visible").first.press("Shift+Tab")
        expect(drawing).to_be_focused()
        lab.page.keyboard.press("ArrowRight")
        expect(drawing).not_to_have_js_property("scrollLeft", 0)
        expect(drawing).to_be_focused()
        assert_shift_enter_works(lab)


@pytest.mark.parametrize(("length", "step"), [(5, 1), (500, 0)])
def test_the_arrow_keys_step_a_tour_unless_its_focused_listing_scrolls(chromium, length, step):
    diagram = Diagram(Canvas(100, 50), title="A listing", caption=f"```\n{'x' * length}\n```")
    with chromium.new_context() as context:
        page = context.new_page()
        page.set_content(Tour([Step("First", diagram), Step("Second", diagram)])._repr_html_())
        page.locator("pre").first.press("ArrowRight")
        expect(page.locator(".kdl-step").nth(step)).to_contain_class("kdl-current")


def test_the_arrow_keys_still_step_a_wide_live_diagram(lab):
    panel = live_diagram(lab)
    with zoomed(lab):
        last = int(panel.slider.get_attribute("max"))
        panel.devices.first.press("End")
        lab.page.keyboard.press("ArrowLeft")
        expect(panel.slider).to_have_value(str(last - 1))
        lab.page.keyboard.press("ArrowRight")
        expect(panel.slider).to_have_value(str(last))


def test_the_first_tab_leaves_the_name_field(lab):
    card = output(lab, "progress")
    card.get_by_role("textbox").press_sequentially("Ada")
    lab.settle()
    lab.page.keyboard.press("Tab")
    lab.settle()
    expect(card.locator("[data-download]")).to_be_focused()


def test_pods_devices_and_sliders_have_names(lab):
    panel = live_diagram(lab)
    for pod in ("trainer", "nvidia-device-plugin"):
        name = re.compile(f"{ui_text('live.button.delete')} .*{pod}")
        expect(panel.root.get_by_role("button", name=name)).to_have_count(1)
    name = re.compile(r"^d0\W+GPU-[-0-9a-f]{36}")
    expect(panel.root.get_by_role("button", name=name)).to_have_count(1)
    panel.root.get_by_text(ui_text("stage.table")).first.press("Enter")
    expect(panel.root.get_by_role("cell", name=name)).to_have_count(1)
    lab.page.keyboard.press("Enter")
    expect(output(lab, "playground").get_by_role("slider", name="cpus")).to_have_count(1)


def test_the_feedback_on_a_wrong_answer_starts_with_a_verdict(lab):
    card, verdicts = output(lab, "question"), []
    for choice in (".kdl-correct", ".kdl-choice:not(.kdl-correct)"):
        card.locator(f"{choice} input").first.press("Space")
        card.locator(".kdl-submit").press("Enter")
        feedback = card.locator("[aria-live] > :visible").first
        verdicts += feedback.locator("p > :is(b, strong):first-child").all_inner_texts()
        card.locator(".kdl-submit").press("Enter")
    assert len(set(verdicts)) == 2


def test_only_cells_with_cards_are_rendered_while_off_screen(lab):
    for name, value in (("setup", "auto"), ("question", "visible"), ("explorer", "visible")):
        expect(lab.page.locator(f"cell={list(CELLS).index(name)}")).to_have_css("content-visibility", value)


def test_a_tour_announces_only_the_heading_of_its_new_step(chromium):
    tour = lab00.tour()
    with chromium.new_context() as context:
        page = context.new_page()
        page.set_content(tour._repr_html_())
        spoken = page.locator("[aria-live], [role=status]")
        assert spoken.text_content() == ""
        for move, step in ((1, 1), (1, 2), (-1, 1)):
            page.locator(f"[data-move='{move}']").press("Enter")
            heading = page.locator(".kdl-step-heading").nth(step).inner_text()
            assert tour.steps[step].diagram.title in spoken.text_content()
            assert re.findall(r"\w+", spoken.text_content()) == re.findall(r"\w+", heading)


@pytest.mark.parametrize("cell", ["tour", "question", "explorer", "diagram", "progress", "check"])
def test_a_cards_title_is_a_heading(lab, cell):
    title = output(lab, cell).locator(".kdl-title:visible").first.inner_text()
    assert output(lab, cell).get_by_role("heading").all_inner_texts() == [title]


def test_a_reopened_form_gets_the_focus(lab):
    root = live_diagram(lab).root
    for _ in range(2):
        root.get_by_role("button", name=ui_text("live.button.add-pod")).press("Enter")
        expect(root.locator("textarea")).to_be_focused()
        lab.page.keyboard.press("Escape")
        expect(root.locator("textarea")).to_be_hidden()


def brightness(element):
    """Return the brightness of each of an element's pixels, from 0 to 255."""
    return Image.open(io.BytesIO(element.screenshot())).convert("L").tobytes()


def count_changed(before, after):
    return sum(abs(one - other) > 100 for one, other in zip(before, after, strict=True))


@pytest.mark.parametrize("scheme", ["light", "dark"])
@pytest.mark.parametrize("theme", ["light", "dark"])
def test_labels_and_selections_show_in_forced_colors(lab, theme, scheme):
    lab.turn(theme)
    lab.page.emulate_media(forced_colors="active", color_scheme=scheme)
    try:
        labels = {"live": "Node status", "tour": "discovers", "explorer": "Healthy", "chart": "Devices"}
        for cell, text in labels.items():
            pixels = brightness(output(lab, cell).locator("svg text:visible", has_text=text).first)
            assert max(pixels) - min(pixels) > 120, cell

        first, second = output(lab, "question").locator("input").all()[:2]
        first.press("Space")
        first.blur()
        selected = brightness(first)
        second.press("Space")
        assert count_changed(selected, brightness(first)) > 40

        option = output(lab, "explorer").get_by_role("button", name="NUMA 1")
        pictures = []
        for name in ("NUMA 1", "NUMA 0"):
            output(lab, "explorer").get_by_role("button", name=name).press("Enter")
            expect(output(lab, "explorer").get_by_role("button", name=name, pressed=True)).to_be_visible()
            option.blur()
            pictures.append(brightness(option))
        assert count_changed(*pictures) > len(pictures[0]) / 2
    finally:
        lab.page.emulate_media(forced_colors="none", color_scheme="light")
