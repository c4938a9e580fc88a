"""The playground runs in JupyterLab, and stock ipywidgets redraw its diagrams."""

import pytest
from playwright.sync_api import expect

from tests.browser.cards import overflowing
from tests.browser.jupyterlab import SHOWN
from tests.browser.panel import CellPage
from tests.conftest import ROOT
from tests.notebooks.labs import read, wrong_outputs


def enter(output, control, value):
    """Type a value into the readout of a slider."""
    readout = output.locator(".widget-slider", has_text=control).locator(".widget-readout")
    readout.fill(str(value))
    readout.press("Enter")


@pytest.mark.timeout(900)
def test_more_cpus_get_a_rejected_pod_admitted(open_lab):
    lab = open_lab("playground.ipynb", width=1366, height=768)
    lab.run_all(timeout=600)
    assert wrong_outputs(read(ROOT / "labs/playground.ipynb").cells, lab.outputs()) == {}
    expect(lab.page.locator(f"{SHOWN} .heatmaplayer .hm")).to_have_count(4)
    output = lab.output(4)
    enter(output, "gpus", 4)
    expect(output).to_contain_text("TopologyAffinityError")
    tops = output.locator(".widget-inline-hbox").evaluate_all("(all) => all.map((each) => each.offsetTop)")
    assert tops == [tops[0]] * 4
    output.locator("select").last.select_option("allocation")
    expect(output).to_contain_text("Nothing was allocated")
    expect(output).to_contain_text("TopologyAffinityError")
    window = lab.page.locator(f"{SHOWN} .jp-WindowedPanel-outer").bounding_box()
    assert output.bounding_box()["height"] <= window["height"]
    output.locator("select").last.select_option("alignment")
    enter(output, "cpus", 48)
    expect(output).to_contain_text("Admitted")
    assert overflowing(lab.page) == []


IN_VIEW = """(element) => {
  const frame = element.closest(".jp-WindowedPanel-outer").getBoundingClientRect();
  const box = element.getBoundingClientRect();
  return box.height > 0 && box.top >= frame.top - 1 && box.bottom <= frame.bottom + 1;
}"""
SELECT = """async (id) => {
  const notebook = window.jupyterapp.shell.currentWidget.content;
  notebook.activeCellIndex = notebook.widgets.findIndex((cell) => cell.model.id === id);
  await notebook.scrollToItem(notebook.activeCellIndex);
  notebook.activeCell.node.focus();
}"""
TEXT_OR_DIAGRAM = """def show(gpus=1):
    if gpus == 2:
        return run("none", 8, gpus).alignment("trainer")
    print("Only text for", gpus)


interactive(show, {"auto_display": True}, gpus=(1, 3))"""


def shift_enter(lab, cell_id):
    lab.page.evaluate(SELECT, cell_id)
    lab.page.keyboard.press("Shift+Enter")


def expect_in_view(lab, *locators):
    for locator in locators:
        locator.wait_for()
    lab.settle()
    for locator in locators:
        lab.page.wait_for_function(IN_VIEW, arg=locator.element_handle(), timeout=30_000)


def open_sections(output):
    return output.locator("details").evaluate_all("(all) => all.map((each) => each.open)")


@pytest.mark.timeout(900)
def test_the_playground_follows_the_student(open_lab):
    lab = open_lab("playground.ipynb", width=1366, height=768)
    cells = CellPage(lab.page, ROOT / "labs/playground.ipynb")
    small = cells.sources["server"].replace("[3, 3, 1, 1, 7, 7, 5, 5]", "4").replace("nvidia.com", "amd.com")
    cells.write("server", small.replace("cpus=256, sockets=2, numa=8", "cpus=48, sockets=2, numa=2"))
    for cell in ("server", "run"):
        cells.run(cell)

    explore, restart = cells.output("explore"), cells.output("restart")
    shift_enter(lab, "explore")
    expect_in_view(lab, explore.locator(".kdl-title"), explore.locator(".widget-slider").first)
    for name, most in (("cpus", "47.0"), ("gpus", "4.0")):
        expect(explore.get_by_role("slider", name=name)).to_have_attribute("aria-valuemax", most)

    spoken = explore.get_by_role("status").element_handle()
    explore.get_by_text("Show as a graph").click()
    enter(explore, "gpus", 4)
    expect(explore.get_by_role("status")).to_contain_text("TopologyAffinityError")
    assert spoken.evaluate("(region) => region.isConnected")
    assert open_sections(explore) == [True, False]

    cells.run("restart")
    restart.get_by_text("Show as a table").nth(1).click()
    before = restart.locator(".kdl-drawing > svg").first.get_attribute("aria-label")
    enter(restart, "outage", 600)
    expect(restart.locator(".kdl-drawing > svg").first).not_to_have_attribute("aria-label", before)
    expect(restart.locator("details")).to_have_count(4)
    assert open_sections(restart) == [False, False, False, True]
    after = restart.locator(".kdl-drawing > svg").first.get_attribute("aria-label")
    expect(restart.get_by_role("status")).to_have_text(after)

    # Replace both cells, so that the page has no diagram left to provide a style sheet.
    cells.write("restart", "")
    cells.write("explore", TEXT_OR_DIAGRAM)
    for cell in ("restart", "explore"):
        cells.run(cell)
    enter(explore, "gpus", 2)
    expect(explore.get_by_role("status")).to_contain_text("trainer")
    enter(explore, "gpus", 3)
    expect(explore).to_contain_text("Only text for 3")
    expect(explore.get_by_role("status")).to_have_text("")
    expect(explore.get_by_role("status")).to_have_css("opacity", "0")
    lab.page.emulate_media(forced_colors="active")
    expect(explore.locator(".noUi-connects")).to_have_css("outline-style", "solid")


def test_the_download_button_is_in_view_after_a_labs_last_cell(open_lab):
    lab = open_lab("04-allocate.ipynb", width=1366, height=768)
    cells = CellPage(lab.page, ROOT / "labs/04-allocate.ipynb")
    first, *_, last = cells.sources
    cells.run(first)
    shift_enter(lab, last)
    expect_in_view(lab, lab.page.get_by_role("button", name="Download my results"))


@pytest.mark.timeout(900)
def test_the_top_of_a_chart_is_in_view_if_its_cell_was_at_the_bottom(open_lab):
    lab = open_lab("playground.ipynb", width=1366, height=768)
    cells = CellPage(lab.page, ROOT / "labs/playground.ipynb")
    for cell in ("server", "run", "explore"):
        cells.run(cell)
    cells.output("explore").locator(".kdl-title").wait_for()
    lab.page.evaluate(SELECT, "chart")
    lab.page.locator(f"{SHOWN} .jp-Cell.jp-mod-active .jp-InputArea").evaluate(
        "(input) => input.scrollIntoView({block: 'end'})"
    )
    lab.settle()
    lab.page.keyboard.press("Shift+Enter")
    policy = cells.output("chart").locator(".annotation-text", has_text="restricted")
    policy.wait_for(timeout=600_000)
    lab.settle()
    expect(policy).to_be_in_viewport(ratio=0.9, timeout=30_000)
