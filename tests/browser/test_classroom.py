"""What happens to a lab in a classroom: slow pages, restarts, idle kernels and handing in results."""

import json
import sys
import time

import nbformat
import pytest
from playwright.sync_api import expect

from tests.browser.cards import answer_question, cards, change_control, press, wait_for_widgets
from tests.browser.jupyterlab import LabPage
from tests.lab_server import LabServer
from tests.support.example_lab import write_example_lab

SETUP = "%load_ext kubedev\nimport my_lab as lab"


def write_lab(folder, *sources):
    folder.mkdir()
    write_example_lab(folder)
    cells = [nbformat.v4.new_code_cell(source) for source in sources]
    kernel = {"name": "python3", "display_name": "Python 3", "language": "python"}
    nbformat.write(
        nbformat.v4.new_notebook(cells=cells, metadata={"kernelspec": kernel}), folder / "90-mine.ipynb"
    )
    return f"{folder.name}/90-mine.ipynb"


def notebook(lab, script):
    return lab.page.evaluate(
        f"async () => {{ const panel = window.jupyterapp.shell.currentWidget; {script} }}"
    )


def test_a_restarted_saved_and_reopened_lab_shows_pictures_and_remembers_answers(open_lab, lab_server):
    path = write_lab(
        lab_server.folder / "restart",
        SETUP,
        'lab.ask("one-gpu-fails")',
        'lab.explore("health")',
        "cluster = lab.start_cluster({'d0': True})\ncluster.show()",
        'lab.check(lambda health: len(health), "allocatable")',
        "lab.progress()",
    )
    lab = open_lab(path, height=3200)
    page = lab.page
    lab.run_all()
    wait_for_widgets(page)
    answer_question(cards(page, "question"))
    press(cards(page, "check").get_by_text("Show the solution"))
    page.get_by_label("Your name").fill("Zoë")
    page.get_by_label("Your name").blur()  # The card is redrawn when the kernel gets the name.
    with page.expect_download() as download:
        press(page.get_by_role("button", name="Download my results"))
    results = json.loads(download.value.path().read_text("utf-8"))
    assert results["student"]["name"] == "Zoë"
    assert results["90:ask:one-gpu-fails"]["first"] == "2 GPUs"
    assert results["90:allocatable-check"] == {"solution_opened": True}

    notebook(lab, "await panel.sessionContext.restartKernel(); await panel.context.save()")
    lab.open(path)
    expect(cards(page, "question").get_by_role("radio", name="2 GPUs")).to_be_checked()
    for kind in ("question", "explorer", "check", "progress"):
        expect(cards(page, kind)).to_be_visible()
    expect(lab.output(3).locator("[data-kubedev-frames]")).to_be_visible()
    expect(page.locator(".kdl-stale")).to_have_count(4)
    assert "widget-view" not in (lab_server.folder / path).read_text("utf-8")

    notebook(
        lab,
        "panel.content.activeCellIndex = 1; await window.jupyterapp.commands.execute('notebook:run-cell')",
    )
    expect(lab.output(1)).to_contain_text("Run the notebook from the top")
    lab.run_all()
    expect(cards(page, "question").get_by_role("radio", name="2 GPUs")).to_be_checked()


# anywidget gives a widget's script 2 s to load. On this page, the time is always up.
_SLOW_PAGE = """const timeout = AbortSignal.timeout;
AbortSignal.timeout = (time) => {
  if (time !== 2000) return timeout.call(AbortSignal, time);
  const controller = new AbortController();
  queueMicrotask(() => controller.abort());
  return controller.signal;
};"""


def test_a_widget_that_was_slow_to_load_still_responds(open_lab, lab_server):
    lab = open_lab(write_lab(lab_server.folder / "slow", SETUP, 'lab.explore("health")'))
    lab.page.evaluate(f"() => {{ {_SLOW_PAGE} }}")
    lab.run_all()
    wait_for_widgets(lab.page)
    for _ in range(2):
        change_control(cards(lab.page, "explorer"))


@pytest.mark.parametrize("tabs", [1, 2])
def test_shift_enter_leaves_a_tall_diagrams_title_in_view_and_manifests_are_yaml(open_lab, lab_server, tabs):
    tall = "from kubedev.views.drawing import Canvas, Diagram\nDiagram(Canvas(height=520), 'The title')"
    manifest = "%%kubectl apply -f -\nkind: Pod" + "\n# more" * 20
    path = write_lab(lab_server.folder / f"tall-{tabs}", SETUP, tall, manifest)
    lab = open_lab(path if tabs == 1 else "frame.ipynb", width=1366, height=768)
    lab.go_to(path, "light")
    expect(lab.page.locator(".jp-NotebookPanel")).to_have_count(tabs)
    lab.page.locator("cell=0").locator(".jp-InputPrompt").click()
    for _ in range(2):
        lab.page.keyboard.press("Shift+Enter")
    expect(lab.page.locator("cell=2").locator(".cm-content")).to_have_attribute("data-language", "yaml")
    expect(cards(lab.page, "diagram")).to_be_attached()
    lab.settle()
    expect(cards(lab.page, "diagram").locator(".kdl-title")).to_be_in_viewport(ratio=1)


def test_the_instruction_of_kubectl_edit_and_the_reason_for_a_pending_pod_stay_in_view(open_lab, lab_server):
    start = (
        f"{SETUP}\nfrom kubedev import Cluster\nfrom kubedev.course.pod_manifest import pod_manifest\n"
        "cluster = Cluster(gpus=4, controllers=True, transport='memory')\n"
        "cluster.apply('nvidia-device-plugin')\n"
        "for n in range(5): cluster.apply(pod_manifest(f'web-{n}', {'nvidia.com/gpu': 1}))"
    )
    edit = "%kubectl edit -n kube-system daemonset nvidia-device-plugin"
    path = write_lab(lab_server.folder / "edit", start, "cluster.show()", edit, "# more" + "\n" * 20)
    lab = open_lab(path, width=1366, height=768)
    lab.page.locator("cell=0").locator(".jp-InputPrompt").click()
    for _ in range(2):
        lab.page.keyboard.press("Shift+Enter")
    expect(lab.output(1).locator("[data-k='why']")).to_contain_text("Insufficient")
    drawing = lab.output(1).locator(".kd-scroll").first
    assert drawing.evaluate("(drawing) => drawing.scrollHeight <= drawing.clientHeight + 1")
    lab.page.keyboard.press("Shift+Enter")
    expect(lab.page.locator("cell=3")).to_contain_text("DaemonSet")
    lab.settle()
    expect(lab.output(2)).to_be_in_viewport(ratio=0.9)


# Beat every half second instead of every two minutes, and let the test move the clock forward.
_FAST_PAGE = """const every = window.setInterval, now = Date.now;
window.setInterval = (does, time, ...more) => every(does, time === 120_000 ? 500 : time, ...more);
Date.now = () => now() + (window.minutesLater ?? 0) * 60_000;"""
# This server only culls kernels once the file `cull` exists, so that a slow start doesn't count as idleness.
_CULLING_SERVER = """import os, sys
from jupyter_server.services.kernels.kernelmanager import MappingKernelManager as Manager
from kubedev.__main__ import main
cull = Manager.cull_kernels
async def cull_when_asked(manager):
    if os.path.exists("cull"):
        await cull(manager)
Manager.cull_kernels = cull_when_asked
sys.exit(main(sys.argv[1:]))"""


@pytest.mark.timeout(600)
def test_a_visible_lab_keeps_its_kernel_until_the_reader_has_left(chromium, tmp_path):
    path = tmp_path / write_lab(tmp_path / "labs", SETUP)
    culling = {"MappingKernelManager": {"cull_idle_timeout": 10, "cull_interval": 1, "cull_connected": True}}
    (tmp_path / "home-settings").mkdir()
    (tmp_path / "home-settings/jupyter_server_config.json").write_text(json.dumps(culling), "utf-8")
    server = LabServer(path, tmp_path / "home", command=(sys.executable, "-c", _CULLING_SERVER), cwd=tmp_path)

    def wait_until(condition):
        deadline = time.monotonic() + 120
        while not condition(kernels := {kernel["id"]: kernel for kernel in server.api("/api/kernels")}):
            assert time.monotonic() < deadline, (kernels, lab.errors)
            lab.page.wait_for_timeout(300)

    try:
        with chromium.new_context() as context:
            context.add_init_script(_FAST_PAGE)
            lab = LabPage(context.new_page(), server)
            lab.open(path.name)
            lab.run_all()
            (mine,) = (kernel["id"] for kernel in server.api("/api/kernels"))
            seen = set()
            wait_until(lambda kernels: seen.add(kernels[mine]["last_activity"]) or len(seen) > 4)
            lab.page.evaluate("window.minutesLater = 40")
            unattended = server.start_kernel("other.ipynb")  # It was active later than the lab's last cell.
            (tmp_path / "cull").touch()
            wait_until(lambda kernels: unattended not in kernels)
            assert [kernel["id"] for kernel in server.api("/api/kernels")] == [mine]
            lab.page.evaluate("window.minutesLater = 46")
            wait_until(lambda kernels: not kernels)
    finally:
        server.stop()
