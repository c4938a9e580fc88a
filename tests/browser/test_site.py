"""The website, served under a sub-path to a browser that can't reach any other host.

The articles and the browser-only version are tested in one file, because they share one slow build.
"""

import json
import re
import subprocess
import sys
from collections.abc import Iterator
from functools import partial
from unittest.mock import patch
from urllib.parse import unquote, urldefrag, urljoin

import pytest
from playwright.sync_api import Browser, Page, expect

from kubedev.course import load_lesson
from kubedev.views.texts import ui_text
from tests.browser.cards import (
    answer_question,
    change_control,
    press,
    step_tour,
    use_one_of_each,
    wait_for_widgets,
)
from tests.browser.jupyterlab import SHOWN
from tests.browser.panel import EXECUTE, CellPage
from tests.browser.site_page import INSECURE_HOST, SECONDS, Served, SitePage, alone, built, served
from tests.browser.slide_deck import record_once
from tests.notebooks.labs import (
    LABS,
    NOTEBOOKS,
    WITH_LESSON,
    check_passed,
    for_each,
    read,
    solved_cells,
    wrong_outputs,
)
from tests.support.manual_commands import commands

pytestmark = [pytest.mark.slow, pytest.mark.timeout(900)]


@pytest.fixture(scope="module")
def server(chromium: Browser, tmp_path_factory: pytest.TempPathFactory) -> Iterator[Served]:
    with patch("kubedev.tools.site.pages.recording.record", partial(record_once, tmp_path_factory)):
        folder = built(tmp_path_factory.mktemp("site"))
    with served(folder) as there:
        yield there


@pytest.fixture(scope="module")
def offline(chromium: Browser) -> Iterator[Browser]:
    with alone(chromium) as context:
        yield context.browser


@pytest.fixture
def page(offline: Browser, server: Served) -> Iterator[Page]:
    """A new visitor. The test fails if a script fails, a file is missing, or a request leaves the site."""
    context = offline.new_context(base_url=server.base, reduced_motion="reduce")
    page, problems = context.new_page(), []
    page.set_default_timeout(SECONDS)
    own = (server.base, "data:", "blob:")
    page.on("pageerror", problems.append)
    page.on("request", lambda request: request.url.startswith(own) or problems.append(request.url))
    page.on("response", lambda response: response.status < 400 or problems.append(response.url))
    yield page
    context.close()
    assert problems == []


@pytest.fixture(scope="module")
def site(offline: Browser, server: Served) -> Iterator[SitePage]:
    """The browser-only version, opened from the landing page."""
    context = offline.new_context(viewport={"width": 1280, "height": 800}, reduced_motion="reduce")
    page = SitePage(context.new_page(), server.base)
    page.page.goto(server.base)
    page.start(page.page.get_by_role("link", name="Run in your browser").get_attribute("href"))
    yield page
    context.close()
    # JupyterLite pings its service worker at this path on the same host, even when it is served under a sub-path.
    own = (server.base, urljoin(server.base, "/api/service-worker-heartbeat"), "data:", "blob:")
    assert {asked for asked in page.asked if not asked.startswith(own)} == set()


def article(lab) -> str:
    return f"labs/{lab.stem}.html"


READ_PAGE = """async (url) => {
  const response = await fetch(url);
  if (!response.ok) return null;
  const text = response.headers.get("content-type").startsWith("text/html") ? await response.text() : "";
  const parsed = new DOMParser().parseFromString(text, "text/html");
  const values = (name) => [...parsed.querySelectorAll(`[${name}]`)].map((each) => each.getAttribute(name));
  const links = ["href", "src", "action", "data-settings"].flatMap(values);
  return { ids: values("id"), links: links.map((link) => new URL(link, url).href) };
}"""


def test_every_internal_link_resolves(page: Page, server: Served) -> None:
    page.goto("index.html")
    pages, broken, seen, queue = {}, [], set(), [(page.url, "")]
    while queue:
        link, source = queue.pop()
        url, anchor = urldefrag(link)
        if url not in pages:
            inside = url.startswith(server.base)
            pages[url] = page.evaluate(READ_PAGE, url) if inside else None
            found = set(pages[url]["links"]) - seen if pages[url] else set()
            seen |= found
            queue += [(each, url) for each in found if each.startswith("http://127.0.0.1")]
        is_slide = anchor.startswith("/")
        if not pages[url] or (anchor and not is_slide and unquote(anchor) not in pages[url]["ids"]):
            broken.append(f"{link} on {source}")
    assert broken == []
    reached = {url.removeprefix(server.base) for url in pages}
    for lab in LABS:
        assert {article(lab), f"slides/{lab.stem}.html", f"lab/index.html?path={lab.name}"} <= reached
    assert {"solutions.html", "search.html", "labs/docs/website.html", "labs/playground.html"} <= reached


def test_the_manuals_command_serves_the_site(page: Page, server: Served) -> None:
    arguments = [
        sys.executable,
        "-u",
        *commands("website.md")[-1][1:],
        "--bind",
        "127.0.0.1",
        "0",
    ]  # a free port
    with subprocess.Popen(arguments, cwd=server.folder.parent, stdout=subprocess.PIPE, text=True) as process:
        try:
            address = re.search(r"http://[\d.:]+/", process.stdout.readline())[0]
            assert "Run in your browser" in page.request.get(address).text()
        finally:
            process.kill()


READ_ICON = """async (url) => {
  const parsed = new DOMParser().parseFromString(await (await fetch(url)).text(), "text/html");
  const icon = parsed.querySelector("head link[rel=icon]")?.getAttribute("href");
  return icon ? (await fetch(new URL(icon, url))).ok : false;
}"""


def test_every_page_names_an_icon_before_its_scripts_run(page: Page, server: Served) -> None:
    """Otherwise, a browser may ask for /favicon.ico, which is outside the site."""
    page.goto("index.html")
    names = {file.relative_to(server.folder).as_posix() for file in server.folder.rglob("*.html")}
    assert {"lab/index.html", "reset.html", f"slides/{LABS[0].stem}.html"} <= names
    assert [name for name in sorted(names) if not page.evaluate(READ_ICON, server.base + name)] == []


def test_a_reader_steps_a_tour_and_answers_a_question_without_the_network(page: Page) -> None:
    page.goto("index.html")
    page.get_by_role("link", name="Read", exact=True).click()
    page.wait_for_url(f"**/{article(LABS[0])}")
    page.context.set_offline(True)
    step_tour(page.locator("[data-kubedev=tour]").first)
    answer_question(page.locator("[data-kubedev=question]").first)


def test_the_live_diagram_replays_its_messages(page: Page) -> None:
    page.goto(article(LABS[0]))
    diagram = page.locator("[data-kubedev-frames]").first
    button = diagram.locator(".kd-steps button:enabled").first
    expect(button).to_be_visible()
    caption = diagram.locator(".kd-sentence").text_content()
    press(button)
    expect(diagram.locator(".kd-sentence")).not_to_have_text(caption)


def test_an_explorer_redraws_without_python(page: Page) -> None:
    page.goto(article(LABS[0]))
    explorer = page.locator("[data-kubedev=explorer]").first
    explorer.scroll_into_view_if_needed()
    expect(explorer.locator("fieldset:enabled")).to_be_attached()
    change_control(explorer)


def test_a_chart_is_drawn_when_it_scrolls_into_view(page: Page) -> None:
    page.goto(article(next(lab for lab in LABS if ".chart()" in lab.read_text("utf-8"))))
    chart = page.locator(".site-chart").first
    chart.scroll_into_view_if_needed()
    expect(chart.locator(".trace").first).to_be_attached()


def test_the_search_finds_a_lab(page: Page) -> None:
    page.goto("index.html")
    page.get_by_role("searchbox").fill("sidecar")
    page.get_by_role("searchbox").press("Enter")
    expect(page.locator(".md-search-result a[href*='07-init-and-sidecars.html']").first).to_be_visible()


def test_articles_are_complete_light_and_fit_a_phone(page: Page, server: Served) -> None:
    page.set_viewport_size({"width": 375, "height": 667})
    cache = page.context.new_cdp_session(page)
    cache.send("Network.enable")
    cache.send("Network.setCacheDisabled", {"cacheDisabled": True})  # every visit counts as a first one
    for lab, url in [(None, "index.html"), (None, "solutions.html"), *((lab, article(lab)) for lab in LABS)]:
        server.sent.clear()
        page.goto(url)
        assert sum(size for path, size in server.sent.copy().items() if "/explorers/" not in path) < 1.1e6, (
            url
        )
        assert page.evaluate("document.documentElement.scrollWidth") <= 375, url
        if lab in WITH_LESSON:
            lesson = load_lesson(lab.name[:2])
            assert page.locator("[data-kubedev=question]").count() >= len(lesson.questions), url
            assert page.locator("[data-kubedev=tour]").count() >= len(lesson.tours), url


LABEL_SIZES = """(output) => [...output.querySelectorAll("svg text")].filter((label) => label.checkVisibility())
  .map((label) => parseFloat(getComputedStyle(label).fontSize) * label.getScreenCTM().a)"""


def test_a_wide_diagram_is_shown_whole_on_a_phone_and_opens_at_full_size_when_tapped(page: Page) -> None:
    page.set_viewport_size({"width": 390, "height": 844})
    page.goto(article(LABS[0]))
    opened = 0
    for output in page.locator(".site-output:has(.kdl-drawing, .kd-scroll)").all():
        output.scroll_into_view_if_needed()
        expect(output.locator(".site-pane").first).to_be_attached()
        for pane in output.locator(".site-pane:visible").all():
            drawing = pane.locator("> svg")
            assert drawing.bounding_box()["width"] <= pane.bounding_box()["width"] + 1 <= 390
            if min(pane.evaluate(LABEL_SIZES), default=11) < 11:
                pane.click(position={"x": pane.bounding_box()["width"] - 5, "y": 5})
                assert min(pane.evaluate(LABEL_SIZES)) >= 11
                assert pane.evaluate("(pane) => pane.scrollLeft") > 0
                assert page.evaluate("document.documentElement.scrollWidth") <= 390
                output.get_by_role("button", expanded=True).click()
                assert drawing.bounding_box()["width"] <= 390
                opened += 1
    assert opened


BRIGHTNESS = """(element) => ["backgroundColor", "color"].map((name) =>
  getComputedStyle(element)[name].match(/\\d+/g).slice(0, 3).reduce((sum, each) => sum + each / 765, 0))"""


@pytest.mark.parametrize("scheme", ["light", "dark"])
def test_the_page_and_its_diagrams_follow_the_color_scheme(page: Page, scheme) -> None:
    page.emulate_media(color_scheme=scheme)
    page.goto(article(LABS[0]))
    for selector in ("body", ".md-header", "[data-kubedev=tour]", ".highlight code"):
        background, text = page.locator(selector).first.evaluate(BRIGHTNESS)
        assert (text - background if scheme == "dark" else background - text) > 0.5, selector


def test_the_page_opens_lab_00_in_the_clean_layout(site: SitePage) -> None:
    expect(site.page.locator(f"{SHOWN} h1").first).to_contain_text(
        read(LABS[0]).cells[0].source.splitlines()[0].removeprefix("# ")
    )
    expect(site.page.locator("#jp-left-stack")).to_be_hidden()
    expect(site.page.locator("#jp-right-stack")).to_be_hidden()


COMPILED = """import json, os, IPython, kubedev.lab.cluster as cluster
print(json.__file__.endswith(".pyc"), os.path.exists(IPython.__cached__), os.path.exists(cluster.__cached__))"""


def test_startup_modules_are_precompiled(site: SitePage) -> None:
    assert site.run_code("import sys; print(sys.dont_write_bytecode)") == ["True"]
    assert site.run_code(COMPILED) == ["True True True"]


COMPLETE = """async (code) => {
  const { kernel } = window.jupyterapp.shell.currentWidget.sessionContext.session;
  return (await kernel.requestComplete({ code, cursor_pos: code.length })).content.matches;
}"""


def test_tab_completion_and_syntax_colors_load_on_demand(site: SitePage) -> None:
    assert site.page.evaluate(COMPLETE, "'gpu'.upper().spl") == ["split", "splitlines"]  # needs jedi
    assert site.run_code("from pygments.lexers import YamlLexer; print(YamlLexer.name)") == ["YAML"]


def test_a_link_leads_to_all_labs(site: SitePage) -> None:
    site.page.get_by_role("link", name="All labs").click()
    expect(site.page.locator(".jp-MarkdownViewer td a")).to_have_count(len(LABS), timeout=SECONDS)
    site.page.get_by_role("tab", name=LABS[0].name).click()
    site.page.wait_for_function("window.jupyterapp.shell.currentWidget?.sessionContext")


SHOW_CHART = """() => {
  const { content } = window.jupyterapp.shell.currentWidget;
  const cell = content.widgets.find((each) => each.model.type === "code");
  const figure = { data: [{ type: "scatter", y: [1, 3, 2] }], layout: {} };
  const data = { "application/vnd.plotly.v1+json": figure };
  cell.model.outputs.add({ output_type: "display_data", data, metadata: {} });
  content.scrollToCell(cell);
}"""


def test_plotly_is_downloaded_for_the_first_chart(site: SitePage) -> None:
    def chart_scripts():
        return [url for url in site.asked if "/jupyterlab-plotly/" in url and "remoteEntry" not in url]

    assert chart_scripts() == []
    site.page.evaluate(SHOW_CHART)
    expect(site.page.locator(".js-plotly-plot .trace").first).to_be_attached(timeout=SECONDS)
    assert chart_scripts()
    site.page.evaluate("window.jupyterapp.commands.execute('notebook:clear-all-cell-outputs')")


@for_each(NOTEBOOKS)
def test_a_lab_runs_from_the_top(site: SitePage, lab) -> None:
    site.errors.clear()
    site.open(lab.name)
    site.run_all()
    assert wrong_outputs(read(lab).cells, site.outputs(), sockets=False) == {}
    assert site.errors == []
    if lab in WITH_LESSON:
        wait_for_widgets(site.page)
        use_one_of_each(site.page, load_lesson(lab.name[:2]))


def test_exercises_are_solved_and_a_reload_says_what_to_do(site: SitePage) -> None:
    lab = WITH_LESSON[0]
    site.open(lab.name)
    cells, solutions = CellPage(site.page, lab), solved_cells(lab)
    for cell, source in solutions.items():
        cells.write(cell, source)
    site.page.evaluate("window.jupyterapp.shell.currentWidget.context.save()")
    saved = site.page.evaluate(WRITTEN, lab.name)
    site.run_all()
    assert solutions
    assert [cell for cell in solutions if not check_passed(site.outputs()[cell])] == []
    assert site.page.evaluate(WRITTEN, lab.name) == saved, "the next save would be a conflict"
    site.page.evaluate("window.jupyterapp.shell.currentWidget.context.save()")
    site.start(f"lab/index.html?path={lab.name}")
    waiting = site.page.locator(SHOWN).get_by_text("Loading widget").first
    assert ui_text("site.stale-output") in waiting.evaluate(
        "(widget) => getComputedStyle(widget, '::after').content"
    )


OWN_MANIFEST = """%%kubectl apply -f -
apiVersion: v1
kind: Pod
metadata:
  name: mine
spec:
  containers:
    - name: main
      image: example.com/mine:1
"""


def test_kubectl_applies_the_readers_own_manifest(site: SitePage) -> None:
    site.open(LABS[0].name)
    site.run_code("%load_ext kubedev\nfrom kubedev import Cluster\ncluster = Cluster(nodes=1)")
    assert site.run_code(OWN_MANIFEST) == ["pod/mine created"]
    assert site.run_code("%kubectl get pods")[1].split()[:3] == ["mine", "1/1", "Running"]


def test_a_shell_command_for_kubectl_points_to_the_magic(site: SitePage) -> None:
    site.run_code("%load_ext kubedev\n%block_real_kubectl")
    for command in (
        "!kubectl get pods",
        "pods = !kubectl get pods",
        "!KUBEDEV_REAL_KUBECTL=1 kubectl get pods",
    ):
        assert "%kubectl" in " ".join(site.run_code(command))
    assert "%kubectl" not in " ".join(site.run_code("!ls"))


RUN_ACTIVE_CELL = """async (source) => {
  const { content } = window.jupyterapp.shell.currentWidget, cell = content.activeCell;
  cell.model.sharedModel.setSource(source);
  await window.jupyterapp.commands.execute("notebook:run-cell");
  content.activeCellIndex = content.widgets.indexOf(cell) + 1;
  return content.activeCell.model.sharedModel.getSource();
}"""


def test_lab_02_is_repaired_with_kubectl_edit(site: SitePage) -> None:
    lab = LABS[2]
    site.open(lab.name)
    site.run_all()
    assert not check_passed(site.outputs()["broken-check"])
    site.run_code("%kubectl config use-context broken")
    CellPage(site.page, lab).run("broken-fix")
    for command, wrong, right in (
        ("-n kube-system edit ds nvidia-device-plugin", "/data/kubelet/", "/var/lib/kubelet/"),
        ("edit deployment trainer", "nvidia.com/GPU", "nvidia.com/gpu"),
    ):
        site.page.evaluate("window.jupyterapp.commands.execute('notebook:insert-cell-below')")
        added = site.page.evaluate(RUN_ACTIVE_CELL, f"%kubectl {command}")
        assert added.startswith("%%kubectl")
        assert wrong in added
        site.page.evaluate(RUN_ACTIVE_CELL, added.replace(wrong, right))
        site.page.evaluate("window.jupyterapp.commands.execute('notebook:move-cursor-up')")
    site.page.evaluate(EXECUTE, "broken-check")
    assert check_passed(site.outputs()["broken-check"])


RUN_IN_TWO_KERNELS = """async (steps) => {
  const { serviceManager, shell } = window.jupyterapp;
  const first = shell.currentWidget.sessionContext.session.kernel;
  const second = await serviceManager.kernels.startNew({ name: first.name });
  const statuses = [];
  for (const code of steps) {
    const replies = await Promise.all([first, second].map((kernel) => kernel.requestExecute({ code }).done));
    statuses.push(...replies.map(({ content }) => content.evalue ?? content.status));
  }
  await second.shutdown();
  return statuses;
}"""
SAVE_IN_A_LOOP = """for number in range(150):
    progress_file.save_answer("90:ask:loop", {"answer": "x" * (number % 7 * 40)})  # It grows and shrinks."""


def test_two_kernels_that_save_at_once_keep_the_earlier_results(site: SitePage) -> None:
    setup = "import json\nfrom kubedev.lab import progress_file"
    site.run_code(f"{setup}\nprogress_file.save_check('90:earlier-check', True)")
    assert site.page.evaluate(RUN_IN_TWO_KERNELS, [setup, SAVE_IN_A_LOOP]) == ["ok"] * 4
    saved = json.loads("\n".join(site.run_code("print(progress_file.FILE.read_text('utf-8'))")))
    assert saved["progress"]["90:earlier-check"] is True
    assert saved["90:ask:loop"] == {"answer": "x" * (149 % 7 * 40)}


def test_reading_a_file_does_not_write_it(site: SitePage) -> None:
    before = site.page.evaluate(WRITTEN, LABS[1].name)
    assert site.run_code(
        f"import kubedev.console\nprint(kubedev.console.read_file('{LABS[1].name}')[0])"
    ) == ["{"]
    assert site.page.evaluate(WRITTEN, LABS[1].name) == before


def warnings_about_saving(site: SitePage) -> list[bool]:
    """Run a lab's first cell twice and then its last, and return whether each warns that answers aren't saved."""
    cells = CellPage(site.page, LABS[0])
    first, *_, last = cells.sources
    cells.run(first)
    cells.run(first)
    expect(cells.run(last).locator("[data-download]")).to_be_attached()
    return [ui_text("site.not-saved") in cells.output(cell).text_content() for cell in (first, last)]


def test_only_a_page_that_cannot_save_answers_says_so(
    site: SitePage, offline: Browser, server: Served
) -> None:
    site.open(LABS[0].name)
    assert warnings_about_saving(site) == [False, False]
    with offline.new_context() as context:
        insecure = SitePage(context.new_page(), server.base.replace("127.0.0.1", INSECURE_HOST))
        insecure.start()
        assert warnings_about_saving(insecure) == [True, True]


def test_linked_source_files_are_part_of_the_site(site: SitePage) -> None:
    linked = {
        name
        for lab in LABS
        for name in re.findall(r"\]\(\.\./(kubedev/core/\w+\.py)", lab.read_text("utf-8"))
    }
    assert linked
    for name in linked:
        assert site.page.evaluate(WRITTEN, name), name


WRITTEN = "async (path) => (await window.jupyterapp.serviceManager.contents.get(path)).last_modified"


def test_edits_are_kept_in_the_browser_until_a_reset(site: SitePage) -> None:
    title = site.page.locator(f"{SHOWN} .jp-CodeCell .cm-line").first
    notebook = LABS[0].name
    site.open(notebook)
    before = title.text_content()
    site.page.evaluate(WRITE_AND_SAVE, "# changed by a reader")
    site.page.goto(f"{site.base}lab/index.html")
    expect(title).to_have_text("# changed by a reader", timeout=SECONDS)
    site.page.goto(f"{site.base}reset.html")
    site.page.get_by_role("button").click()
    expect(site.page.get_by_role("status")).to_be_visible()
    site.page.get_by_role("link").click()
    expect(title).to_have_text(before, timeout=SECONDS)


WRITE_AND_SAVE = """async (source) => {
  const { content, context } = window.jupyterapp.shell.currentWidget;
  [...content.model.cells].find((cell) => cell.type === "code").sharedModel.setSource(source);
  await context.save();
}"""


def test_an_article_opens_its_own_lab_in_the_browser(offline: Browser, server: Served) -> None:
    with offline.new_context() as context:
        context.route("**/pyodide.asm.wasm", lambda route: route.abort())  # opening a lab needs no Python
        page = context.new_page()
        page.set_default_timeout(SECONDS)
        page.goto(server.base + article(LABS[2]))
        page.locator("header").get_by_role("link", name="Run in your browser").click()
        is_shown = "(name) => window.jupyterapp?.shell.currentWidget?.title.label === name"
        page.wait_for_function(is_shown, arg=LABS[2].name)
        assert page.evaluate("window.jupyterapp.shell.leftCollapsed")


OPEN_LABS = """(names) => {
  const labs = [...(window.jupyterapp?.shell.widgets("main") ?? [])].filter((each) => each.context);
  return labs.map((each) => each.context.path).join() === names.join();
}"""
SAVED_LABS = """async () => {
  const { data } = await window.jupyterapp.serviceManager.workspaces.fetch("default");
  return data["layout-restorer:data"].main.dock?.widgets?.map((name) => name.replace("notebook:", ""));
}"""


def expect_labs(page: Page, *names: str) -> None:
    """Wait until exactly these labs are open, and are in the layout that all tabs share."""
    page.wait_for_function(OPEN_LABS, arg=names, timeout=SECONDS, polling=100)
    while page.evaluate(SAVED_LABS) != list(names):
        page.wait_for_timeout(100)


def test_a_link_opens_only_its_lab_and_a_reload_restores_the_layout(offline: Browser, server: Served) -> None:
    one, two, three = (lab.name for lab in LABS[1:4])
    with offline.new_context(base_url=server.base) as context:
        context.route("**/pyodide.asm.wasm", lambda route: route.abort())  # opening a lab needs no Python
        context.set_default_timeout(SECONDS)
        first = context.new_page()
        first.goto(f"lab/index.html?path={one}&path={two}")
        expect_labs(first, one, two)
        written = first.evaluate(WRITTEN, one)
        with context.new_page() as second:
            second.goto(f"lab/index.html?path={three}")
            second.wait_for_function(OPEN_LABS, arg=[three], polling=100)
            second.evaluate("dispatchEvent(new Event('focus'))")  # a headless tab never gets this event
            expect_labs(second, three)
        assert first.evaluate(WRITTEN, one) == written
        first.evaluate("dispatchEvent(new Event('focus'))")
        expect_labs(first, one, two)
        first.reload()
        expect_labs(first, one, two)
