"""The live diagram in JupyterLab: its controls, playback, and what a saved notebook keeps of it."""

import contextlib
import json
import re
import urllib.request
from dataclasses import dataclass

import nbformat
import pytest
from playwright.sync_api import expect

from kubedev.views.texts import ui_text
from tests.browser.jupyterlab import LabPage
from tests.browser.panel import WORDS, CellPage, PanelPage

CELLS = {
    "show": """
from kubedev import Cluster
cluster = Cluster(transport="memory")
cluster.start_plugin("nvidia.com/gpu", devices=4)
cluster.apply("one-gpu")
stage = cluster.show()
stage""",
    "again": "stage",
    "play": "cluster.play()",
    "paced": "cluster.show(paced=True)",
    "flip": "cluster.set_health('d3', healthy=False)",
    "close": "cluster.close()",
    "suspend": "cluster.suspend()",
    "linked": """
import ipywidgets as widgets
box = widgets.Checkbox(True, description="d2 is healthy")
stage.link(box, {"do": "set_health", "device": "d2"})
box""",
    "looks": "looks = []; stage._on_look = lambda: looks.append(1)",
    "looked": "print(len(looks))",
    "released": """
from kubedev.lab import Lab
lab = Lab("released", nodes=1, transport="memory")
with lab.play():
    lab.plugin("nvidia.com/gpu", devices=4)
    lab.apply("one-gpu")""",
    "asked": "from kubedev.lab import predict; predict('late', 'Does it come?', comes=['yes', 'no'])",
}

# Keep hold of the report that a stage sends every two minutes, so that a test can trigger it.
_KEEP_REPORTS = """const every = window.setInterval;
window.setInterval = (does, time, ...more) => {
  if (time === 120_000 && String(does).includes("sendHeartbeat")) window.report = does;
  return every(does, time, ...more);
};"""
_PLACE = "(root, offset) => { root.style.translate = offset }"


@dataclass
class Opened:
    lab: LabPage
    cells: CellPage

    def show(self, cell="show"):
        self.cells.run(cell)
        panel = self.cells.panel(cell)
        panel.root.scroll_into_view_if_needed()
        return panel


@contextlib.contextmanager
def notebook(chromium, server, name):
    kernel = {"name": "python3", "display_name": "Python 3 (ipykernel)", "language": "python"}
    cells = [nbformat.v4.new_code_cell(source.strip(), id=key) for key, source in CELLS.items()]
    nbformat.write(
        nbformat.v4.new_notebook(cells=cells, metadata={"kernelspec": kernel}), server.folder / name
    )
    page = chromium.new_context(viewport={"width": 1280, "height": 800}).new_page()
    page.add_init_script(_KEEP_REPORTS)
    lab = LabPage(page, server)
    try:
        lab.open(name)
        yield Opened(lab, CellPage(page, server.folder / name))
    finally:
        page.context.close()
        server.end_kernels()
    assert lab.errors == []


@pytest.fixture(scope="class")
def opened(chromium, lab_server):
    with notebook(chromium, lab_server, "controls.ipynb") as opened:
        yield opened


@pytest.fixture
def panel(opened):
    """The diagram of a new cluster, in which `trainer` is running on one of four GPUs."""
    opened.lab.page.evaluate("window.jupyterapp.commands.execute('notebook:clear-all-cell-outputs')")
    panel = opened.show()
    panel.wait_for_history()
    return panel


# Step back while the diagram is hidden for a few frames, as it is during a change of theme.
_STEP_WHILE_HIDDEN = """async (root, hidden) => {
  root.style.display = "none";
  root.querySelector(".kd-nav").click();
  while (hidden--) await new Promise(requestAnimationFrame);
  root.style.display = "";
}"""


class TestWithAKernel:
    """These tests share one page and one kernel, because opening JupyterLab takes longer than they do."""

    def test_the_keys_step_after_a_click_and_keep_working_at_both_ends(self, panel):
        last, keyboard = panel.wait_for_history(), panel.page.keyboard
        panel.sentence.click()
        keyboard.press("ArrowLeft")
        expect(panel.slider).to_have_value(str(last - 1))
        panel.press(WORDS["forward"])  # This disables the button that has the focus.
        keyboard.press("Home")
        expect(panel.slider).to_have_value("0")
        expect(panel.devices).to_have_count(0)
        panel.press(WORDS["to-live"])
        keyboard.press("ArrowLeft")
        expect(panel.slider).to_have_value(str(last - 1))
        nameless = "(all) => all.filter((b) => !(b.ariaLabel || b.textContent.trim() || b.title)).length"
        assert panel.root.locator("button, select, input").evaluate_all(nameless) == 0

    def test_a_branch_and_its_note_cover_nothing(self, panel):
        panel.press(WORDS["back"])
        panel.device("d3").click()
        panel.expect_mode("fork")
        expect(panel.notice).to_be_visible()
        panel.press(ui_text("live.button.add-pod"))
        panel.root.locator(".kd-more summary").click()
        assert panel.overlaps() == []
        expect(panel.numbers).to_have_text(["4", "3"])
        panel.press(WORDS["back-to-live"])
        expect(panel.numbers).to_have_text(["4", "4"])
        panel.expect_mode("memory")

    def test_the_manifest_form_starts_filled_and_keeps_a_rejected_manifest(self, panel):
        area, apply = panel.root.locator("textarea"), ui_text("form.paste.press")
        panel.press(ui_text("live.button.add-pod"))
        expect(area).to_have_value(re.compile("name: trainer"))
        area.fill("not: [yaml")
        panel.press(apply)
        expect(panel.notice).to_contain_text("error converting YAML to JSON")
        expect(area).to_be_visible()
        expect(area).to_have_value("not: [yaml")
        assert panel.overlaps() == []
        panel.root.get_by_label(WORDS["sample"]).select_option("two-gpus")
        panel.press(apply)
        expect(panel.pod("web")).to_contain_text("Running")
        panel.svg.locator("[data-k='control/delete/trainer'] button").click()
        expect(panel.pods).to_have_count(1)
        expect(panel.pod("web")).to_be_visible()

    def test_the_buttons_kill_a_plugin_advance_the_clock_and_start_over(self, panel):
        panel.press(ui_text("live.button.stop"))
        expect(panel.numbers).to_have_text(["4", "0"])
        panel.option(ui_text("panel.clock", seconds=301))
        expect(panel.numbers).to_have_text(["0", "0"])
        panel.option(ui_text("panel.start-over"))
        expect(panel.numbers).to_have_text(["4", "4"])
        expect(panel.pod("trainer")).to_contain_text("Running")

    def test_a_device_works_by_keyboard_and_recovery_has_its_own_marker(self, panel):
        for allocatable in ("3", "4"):
            panel.device("d1").press("Enter")
            expect(panel.numbers).to_have_text(["4", allocatable])
        panel.wait_for_history()
        pattern = "(tick) => getComputedStyle(tick, '::before').backgroundImage"
        assert "gradient" in panel.root.locator(".kd-rail .health").evaluate(pattern)
        assert panel.root.locator(".kd-rail .healthy").evaluate(pattern) == "none"

    def test_a_closed_cluster_says_so_at_every_step_and_a_click_reopens_it(self, opened, panel):
        opened.cells.run("close")
        panel.expect_mode("closed")
        panel.press(WORDS["back"])
        panel.expect_mode("closed")
        panel.press(WORDS["forward"])
        panel.device("d3").click()
        expect(panel.numbers).to_have_text(["4", "3"])
        opened.cells.run("suspend")
        panel.expect_mode("asleep")
        panel.press(WORDS["resume"])
        panel.expect_mode("memory")

    def test_all_views_and_linked_widgets_show_the_same_state(self, opened, panel):
        other = opened.show("again")
        other.press(WORDS["back"])
        expect(panel.slider).to_have_value(other.slider.input_value())
        other.press(WORDS["to-live"])
        box = opened.cells.run("linked").locator("input[type=checkbox]")
        box.uncheck()
        expect(other.numbers).to_have_text(["4", "3"])
        other.device("d2").click()
        expect(box).to_be_checked()

    def test_playback_waits_off_screen_and_continues_when_partly_visible(self, opened, panel):
        played = opened.show("play")
        played.expect_mode("playing")
        played.root.evaluate(_PLACE, "-3000px")
        played.expect_mode("waiting")
        stopped = played.slider.input_value()
        played.root.evaluate(_PLACE, "-800px")
        played.expect_mode("playing")
        expect(played.slider).not_to_have_value(stopped)

    def test_a_paced_diagram_that_was_scrolled_away_jumps_to_the_present(self, opened, panel):
        paced = opened.show("paced")
        paced.wait_for_history()
        paced.root.scroll_into_view_if_needed()
        opened.lab.settle()
        paced.root.evaluate(_PLACE, "-3000px")
        opened.lab.settle()
        opened.cells.run("flip")
        expect(paced.numbers).to_have_text(["4", "3"])

    def test_the_timeline_has_its_labels_after_the_diagram_was_hidden(self, panel):
        for frames in (1, 3):
            panel.root.evaluate(_STEP_WHILE_HIDDEN, frames)
            labels = [ui_text("tick.plugin-launched"), ui_text("tick.pod-created", pod="trainer")]
            expect(panel.root.locator(".kd-rail em")).to_have_text(labels)

    def test_only_a_visible_page_keeps_its_cluster_running(self, opened, panel):
        def reports(visibility):
            opened.cells.run("looks")
            send = """(state) => {
                Object.defineProperty(document, "visibilityState", { value: state, configurable: true });
                window.report();
                delete document.visibilityState;
            }"""
            panel.page.evaluate(send, visibility)
            opened.lab.settle()
            opened.cells.run("looked")
            return int("".join(output["text"] for output in opened.lab.outputs()["looked"]))

        assert reports("visible") >= 1
        assert reports("hidden") == 0

    def test_the_diagram_of_a_released_notebook_still_plays_and_acts(self, opened, panel):
        old = opened.show("released")
        expect(opened.cells.output("released").locator(".kd-theatre")).to_have_count(1)
        old.option(WORDS["start"])
        old.option(WORDS["end"])
        expect(old.svg.locator("g[data-k='pod/trainer/phase']")).to_have_text("Running")
        old.press(ui_text("path.paste"))
        expect(old.root.locator("textarea")).to_have_value(re.compile("name: trainer"))
        old.root.locator("textarea").fill("my draft")
        old.svg.locator("[data-k='control/sample'] select").select_option("two-gpus")
        old.root.locator("textarea").press("Escape")
        old.press(ui_text("path.paste"))  # Choosing a sample in the diagram's own list has ended the draft.
        expect(old.root.locator("textarea")).to_have_value(re.compile("name: web"))


def save(lab, file):
    """Save until the file holds the newest frame, which the stage hands over once it is quiet."""
    for _ in range(240):
        lab.page.evaluate("window.jupyterapp.shell.currentWidget.context.save()")
        with contextlib.suppress(KeyError, ValueError):
            widgets = json.loads(file.read_text("utf-8"))["metadata"]["widgets"]
            models = list(widgets["application/vnd.jupyter.widget-state+json"]["state"].values())
            stages = [model["state"]["whole"] for model in models if "whole" in model["state"]]
            if any(
                s.get("saved") and "allocatable 3" in json.dumps(s) and "d3 unh" in str(s["ticks"])
                for s in stages
            ):
                return models
        lab.page.wait_for_timeout(500)
    raise AssertionError("the stage was not saved")


# ipywidgets polls for a model for 2 s and doesn't look again after its last wait. Make the models arrive during it.
_LAST_NAP = """const later = window.setTimeout, now = Date.now;
const nap = (wake) => {
  if (!window.kubedevModules?.size) return later(nap, 10, wake);
  Date.now = () => now() + 2000;
  wake();
};
window.setTimeout = (does, time, ...more) =>
  time === 100 && new Error().stack.includes("get_model") ? nap(does) : later(does, time, ...more);"""


def test_a_diagram_still_steps_without_its_kernel_when_exported_and_when_reopened(
    chromium, lab_server, tmp_path
):
    with notebook(chromium, lab_server, "saved.ipynb") as opened:
        lab, page, panel = opened.lab, opened.lab.page, opened.show()
        for cell in ("asked", "flip"):
            opened.cells.run(cell)
        expect(panel.numbers).to_have_text(["4", "3"])
        assert (
            max(len(json.dumps(model)) for model in save(lab, lab_server.folder / "saved.ipynb")) <= 210_000
        )

        address = f"{lab_server.base}/nbconvert/html/saved.ipynb?token={lab_server.token}"
        with urllib.request.urlopen(address) as answer:
            (tmp_path / "exported.html").write_bytes(answer.read())
        export = page.context.new_page()
        export.set_default_timeout(120_000)
        export.route("http*://**", lambda route: route.abort())
        export.goto((tmp_path / "exported.html").as_uri())
        exported = PanelPage(export, export.locator("[data-kubedev-frames]").first)
        exported.root.get_by_role("button", name=ui_text("frame.back")).click()
        expect(exported.sentence).to_contain_text("d3 Unhealthy")
        expect(export.get_by_text(WORDS["still"])).to_have_count(0)
        export.close()

        page.evaluate("window.jupyterapp.shell.currentWidget.sessionContext.shutdown()")
        panel.press(WORDS["back"])
        panel.expect_mode("recording")

        page.add_init_script(_LAST_NAP)
        lab.open("saved.ipynb")
        panel.expect_mode("recording")
        expect(panel.numbers).to_have_text(["4", "3"])
        panel.press(WORDS["back"])
        expect(panel.sentence).to_contain_text("d3 Unhealthy")
        opened.cells.cell("asked").scroll_into_view_if_needed()
        expect(page.locator(".kd-question")).to_have_count(1)
        expect(page.get_by_text("Error displaying widget")).to_have_count(0)
        assert {error.splitlines()[0] for error in lab.errors} == {"Error: widget model not found"}
        lab.errors.clear()
