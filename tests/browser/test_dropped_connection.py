"""The widgets catch up after the connection between Chromium and JupyterLab has lost messages."""

import copy
import json
from contextlib import closing

import pytest
from playwright.sync_api import expect

from kubedev.lab.progress_file import FILE
from kubedev.views.texts import ui_text
from tests.browser.cards import answer_question, cards, press, wait_for_widgets
from tests.browser.jupyterlab import LabPage
from tests.browser.panel import EXECUTE, PanelPage
from tests.browser.relay import Relay
from tests.browser.test_classroom import SETUP, notebook, write_lab

CELLS = [
    SETUP,
    'lab.ask("one-gpu-fails")',
    'explorer = lab.explore("health")\ndisplay(explorer, explorer)',
    "from kubedev.course import lab19\nlab19.diagnose(lab19.incident(2))",
    "cluster = lab.start_cluster({'d0': True, 'd1': True})\ncluster.show()",
    "lab.progress()",
]
WATCH = """window.connections = 0;
panel.sessionContext.connectionStatusChanged.connect((_, status) => (window.connections += status === "connected"));
panel.sessionContext.session.kernel.anyMessage.connect((_, { msg }) => {
  window.gaveUp ||= msg.header.msg_type === "comm_info_request";
});"""


@pytest.fixture
def relay(lab_server):
    with closing(Relay(lab_server.port)) as relay:
        yield relay


@pytest.fixture
def lab(chromium, lab_server, relay, tmp_path):
    relayed = copy.copy(lab_server)
    relayed.base, relayed.folder = f"http://127.0.0.1:{relay.port}", lab_server.folder / tmp_path.name
    with chromium.new_context(viewport={"width": 1366, "height": 4000}, reduced_motion="reduce") as context:
        lab = LabPage(context.new_page(), relayed)
        lab.open(write_lab(relayed.folder, *CELLS))
        lab.run_all()
        wait_for_widgets(lab.page)
        # A student's Shift+Enter runs a question again, which makes it newer than the progress card.
        lab.page.evaluate(EXECUTE, notebook(lab, "return panel.model.cells.get(1).id"))
        wait_for_widgets(lab.page)
        notebook(lab, WATCH)
        yield lab
    lab_server.end_kernels()


def reconnect(lab, relay):
    before = lab.page.evaluate("window.connections")
    relay.reset()
    lab.page.wait_for_function("(before) => window.connections > before", arg=before, polling=100)


def saved(lab):
    return json.loads((lab.server.folder / FILE).read_text("utf-8"))


def layout(card):
    return card.evaluate(
        "(card) => [card.offsetHeight, ...[...card.querySelectorAll('button')].map((each) => each.offsetLeft)]"
    )


@pytest.mark.parametrize("drop", ["clicks", "replies", "replies, then slow", "clicks, then replies"])
def test_every_widget_catches_up_and_counts_a_click_once(lab, relay, drop):
    page, downloads = lab.page, []
    page.on("download", lambda download: downloads.append(download))
    question, explorers, diagnosis, progress = (
        cards(page, kind) for kind in ("question", "explorer", "diagnosis", "progress")
    )
    panel = PanelPage(page, page.locator(".kd-theatre"))
    panel.wait_for_history()
    for label, count in (("Decrease", 3), ("Increase", 4)):
        press(explorers.first.get_by_label(label))
        expect(explorers.locator(".kdl-title")).to_have_text([f"Allocatable is {count}"] * 2)
    clicks_arrive = drop.startswith("replies")

    relay.lose(*(["down"] if clicks_arrive else ["up", "down"]))
    answer_question(question)
    before = layout(question)
    for explorer in explorers.all():
        press(explorer.get_by_label("Decrease"))
    for control in ("input[value=gpu]", "input[value=failed-gpu]", "button"):
        press(diagnosis.locator(control))
    press(progress.locator("[data-download]"))
    press(panel.device("d0"))
    expect(question.locator(".kdl-waiting")).to_be_visible()
    assert layout(question) == before
    panel.expect_mode("stalled")
    while clicks_arrive and b'"content": {}' not in relay.lost:  # the live diagram's receipt
        page.wait_for_timeout(100)

    if "then" in drop:
        relay.replies.clear()
    reconnect(lab, relay)
    if "then" in drop:
        page.wait_for_function("window.gaveUp", polling=100)  # ipywidgets no longer waits for the states
    if drop.endswith("then replies"):
        reconnect(lab, relay)
    relay.replies.set()

    expect(diagnosis.locator(".kdl-right")).to_be_visible()
    expect(page.locator(".kdl-waiting:visible")).to_have_count(0)
    expect(explorers.locator(".kdl-title")).to_have_text(["Allocatable is 2"] * 2)
    expect(progress.locator(".kdl-mark-good")).to_have_count(1)
    assert saved(lab)["progress"] == {"90:ask:one-gpu-fails": True, "19:diagnose:incident-2": True}
    panel.expect_mode("memory")
    unhealthy = panel.devices.filter(has_text=ui_text("state.unhealthy"))
    expect(unhealthy).to_have_count(int(clicks_arrive))

    for control in (".kdl-submit", "input >> nth=0", ".kdl-submit"):
        press(question.locator(control))
    press(panel.device("d1"))
    expect(unhealthy).to_have_count(clicks_arrive + 1)
    press(explorers.last.get_by_label("Increase"))
    expect(explorers.locator(".kdl-title")).to_have_text(["Allocatable is 3"] * 2)
    assert saved(lab)["90:ask:one-gpu-fails"] == {"first": "2 GPUs", "answer": "None"}
    if not downloads:
        page.wait_for_event("download")
    (download,) = downloads
    assert json.loads(download.path().read_text("utf-8"))["progress"]["90:ask:one-gpu-fails"]
