"""Labs 01 to 14 in JupyterLab: every prediction, knob, button and exercise, right and wrong.

A lab is done in one theme, those with odd numbers in the light one, and then looked at in the other, too.
"""

import json
import re
from collections.abc import Iterator

import pytest
from playwright.sync_api import Browser, Locator, expect

from tests.browser.jupyterlab import LabPage, Theme
from tests.browser.looks import CUT, PALE
from tests.browser.panel import EXECUTE, SECONDS, CellPage
from tests.conftest import ROOT
from tests.lab_server import LabServer
from tests.notebooks.exercises import answers

STAGE = 560  # pixels that a stage or a question may be high
_HEIGHT = "(stage) => new Promise((drawn) => requestAnimationFrame(() => drawn(stage.offsetHeight)))"
OURS = "svg, .kd-question, .kubedev-check"
_PALE_OUTPUT = f"""async (cell) => {{
  const output = cell.querySelector(".jp-OutputArea");
  if (!output.querySelector(".jp-OutputArea-output :is({OURS})")) return [];
  for (let top; top !== output.getBoundingClientRect().top; ) {{ // cells get their heights as they come into view
    output.scrollIntoView({{ block: "center" }});
    top = output.getBoundingClientRect().top;
    await new Promise((drawn) => requestAnimationFrame(() => requestAnimationFrame(drawn)));
  }}
  return [...output.querySelectorAll(".jp-OutputArea-output")].flatMap({PALE});
}}"""


class Reader(CellPage):
    """A lab on the page, and what a reader does in it."""

    runs_by = EXECUTE

    def __init__(self, lab: LabPage, name: str, theme: Theme) -> None:
        super().__init__(lab.page, ROOT / "labs" / f"{name}.ipynb")
        self.lab, self.name, self.theme = lab, name, theme

    def idle(self) -> None:
        """Wait until what was pressed has reached the kernel, and its answer the page."""
        self.page.wait_for_timeout(150)
        self.lab.settle()

    def pale(self, cell_id: str) -> list[str]:
        """The texts of what a cell shows that do not stand out."""
        return list(self.cell(cell_id).evaluate(_PALE_OUTPUT))

    def panels(self, live: bool) -> list[Locator]:
        """The stages: those of a lab that is `live`, or those with knobs around them."""
        kind = ".kd-theatre:not(.kubedev-panel *)" if live else ".kubedev-panel"
        return [p for cell_id in self.sources for p in self.output(cell_id).locator(kind).all()]


@pytest.fixture(scope="module")
def window(chromium: Browser, lab_server: LabServer) -> Iterator[LabPage]:
    """One JupyterLab for lab after lab, each with a kernel of its own, as a reader has it."""
    context = chromium.new_context(viewport={"width": 1280, "height": 900}, reduced_motion="reduce")
    yield LabPage(context.new_page(), lab_server)
    context.close()
    lab_server.end_kernels()


@pytest.fixture(scope="class")
def reader(request: pytest.FixtureRequest, window: LabPage) -> Iterator[Reader]:
    """The lab as a reader has it; afterwards the page's console shows no error of ours."""
    name = request.cls.lab
    theme: Theme = "light" if int(name[:2]) % 2 else "dark"
    window.go_to(f"{name}.ipynb", theme)
    yield Reader(window, name, theme)
    window.leave()
    errors, window.errors = window.errors, []
    assert errors == []


def _press(control: Locator) -> None:
    """Press it without the mouse, which costs a page many frames; a lab's first question is answered with one."""
    control.evaluate("(control) => control.click()")


# Chooses every option, each looked up anew, since the card is drawn anew; those that were not chosen then.
_CHOOSE_ALL = """(card) => [...card.querySelectorAll("[role=radio]")].flatMap((_, at) => {
  const option = () => card.querySelectorAll("[role=radio]")[at];
  option().click();
  return option().ariaChecked === "true" ? [] : [option().textContent];
})"""
_ROWS = """(card) => [...card.querySelectorAll(".kd-choices")].map((row) => {
  const texts = (which) => [...row.querySelectorAll(`${which} .kd-text`)].map((text) => text.textContent);
  const verdict = row.parentNode.querySelector(".kd-name b")?.textContent;
  return { all: texts(""), chosen: texts("[aria-checked=true]"), is: texts(".is"), verdict };
})"""


_CHOOSE = """(card, said) => said.forEach((answer, at) => {
  const texts = card.querySelectorAll(".kd-choices")[at].querySelectorAll("[role=radio] .kd-text");
  [...texts].find((text) => text.textContent === answer).click();
})"""


def _answer(reader: Reader, form: Locator, said: list[str], *, mouse: bool = False) -> None:
    """Choose an option in each row, and lock them."""
    lock = form.get_by_role("button", name="Lock my prediction", disabled=False)
    if not mouse:
        form.evaluate(_CHOOSE, said)
        reader.lab.settle()
        return _press(lock)
    for answer, row in zip(said, form.locator(".kd-choices").all(), strict=True):
        row.get_by_role("radio", name=answer, exact=True).click()
        reader.lab.settle()  # what the kernel says to it may draw the card anew
    lock.click()


def _compared(card: Locator, said: list[str]) -> list[str]:
    """Check what was said beside what is; the right answers."""
    expect(card).to_have_attribute("data-state", "seen", timeout=SECONDS)
    rows = card.evaluate(_ROWS)
    for chosen, row in zip(said, rows, strict=True):
        assert row["chosen"] == [chosen]
        assert row["verdict"] == ("as you said" if chosen in row["is"] else "not as you said")
    return [row["is"][0] for row in rows]


_BUTTONS = """(stage) => [...stage.querySelectorAll("button")]
  .filter((button) => button.offsetParent).map((button) => [button.ariaLabel ?? button.textContent, button])"""
# Whether it could be pressed: one that was pressed before may have taken it away.
_PRESS_NAMED = f"""(stage, name) => {{
  const [, button] = ({_BUTTONS})(stage).find(([its]) => its === name) ?? [];
  return button && !button.disabled && (button.click(), true);
}}"""
NAMELESS = ":is(select, input, [role=slider]):not([aria-label], label *)"

# The sentence and the marks of a panel's picture, in whatever order they were drawn.
_PICTURE = """panel => panel.querySelector('.kd-sentence').textContent
  + [...panel.querySelectorAll('svg > g')].map((mark) => mark.outerHTML).sort().join()"""


def _still(reader: Reader, panel: Locator) -> str:
    """The picture once it has stopped changing."""
    before, now = "", str(panel.evaluate(_PICTURE))
    while now != before:
        reader.idle()
        before, now = now, str(panel.evaluate(_PICTURE))
    return now


def _becomes(reader: Reader, panel: Locator, same: str, picture: str) -> None:
    """Wait until the picture is (`===`) or is no more (`!==`) the one given."""
    reader.page.wait_for_function(
        f"([panel, picture]) => ({_PICTURE})(panel) {same} picture",
        arg=[panel.element_handle(), picture],
        timeout=SECONDS,
        polling=50,
    )


def _whole(reader: Reader, panel: Locator) -> None:
    """Nothing in the picture is cut off."""
    reader.idle()
    assert panel.locator("svg").first.evaluate(CUT) == []


def _positions(knob: Locator) -> Iterator[None]:
    """Turn a knob to its positions, one after another, the one where it is left out."""
    if (slider := knob.get_by_role("slider")).count():
        low = slider.get_attribute("aria-valuenow") == slider.get_attribute("aria-valuemin")
        for key in ("End", "ArrowLeft") if low else ("Home", "ArrowRight", "End"):
            yield slider.press(key)
    elif (box := knob.locator("select")).count():
        chosen = box.evaluate("box => box.selectedIndex")
        for index in range(box.locator("option").count()):
            if index != chosen:
                box.select_option(index=index)
                yield
    else:
        yield knob.get_by_role("checkbox").click()


def _turn(reader: Reader, panel: Locator, knob: Locator) -> None:
    """Turn a knob through its positions: one of them gives another picture."""
    before, changed = _still(reader, panel), False
    for _ in _positions(knob):
        _whole(reader, panel)
        changed = changed or _still(reader, panel) != before
    if not changed:  # on a busy machine it may be on its way
        _becomes(reader, panel, "!==", before)


class Lab:
    """What a student does in a lab, one after another; each lab is a class, so that they can run side by side."""

    lab: str

    def test_cell_by_cell_with_predictions_right_and_wrong(self, reader: Reader) -> None:
        """Every option can be chosen; what is compared is what was chosen last; the right answers are found right."""
        forms: dict[str, Locator] = {}
        said: dict[str, list[str]] = {}
        compared = set()
        for cell_id, source in reader.sources.items():
            output = reader.run(cell_id)
            if asked := re.search(r"^(\w+) = predict\(", source, re.M):
                form = forms[asked[1]] = output.locator(".kd-question")
                expect(form.locator(".kd-lock")).to_be_visible(timeout=SECONDS)
                assert form.evaluate("(form) => form.offsetHeight") <= STAGE
                assert form.evaluate(_CHOOSE_ALL) == []
                reader.idle()
                said[asked[1]] = [row["all"][0] for row in form.evaluate(_ROWS)]
                _answer(reader, form, said[asked[1]], mouse=len(forms) == 1)
                expect(form).to_have_attribute("data-state", "locked", timeout=SECONDS)
            if (gap := re.search(r"^(\w+)\.compare\(", source, re.M)) is not None:
                form = forms[gap[1]]
                card = output.locator(".kd-question")
                right = _compared(card, said[gap[1]])
                expect(card.get_by_role("button", name="Why?")).to_be_visible()
                _press(form.get_by_role("button", name="answer again"))
                expect(form).to_have_attribute("data-state", "choose", timeout=SECONDS)
                _answer(reader, form, right)
                _compared(form, right)
                expect(form.locator(".kd-gap")).to_have_text("It is as you said.")
                compared.add(gap[1])
            assert (cell_id, reader.pale(cell_id)) == (cell_id, [])
            for stage in output.locator(".kd-theatre").all():
                assert stage.evaluate(_HEIGHT) <= STAGE, cell_id
        assert compared == said.keys()
        assert len(compared) >= 3
        assert reader.page.locator(".jp-OutputArea-output[data-mime-type*=stderr]").all_inner_texts() == []
        assert reader.page.get_by_text("Traceback").count() == 0

    def test_every_knob_changes_its_picture_and_is_taken_back(self, reader: Reader) -> None:
        panels = reader.panels(live=False)
        assert panels, "no cell has shown a picture with knobs"
        for panel in panels:
            start = panel.get_by_role("button", name="To the start", include_hidden=True)
            _press(start)  # later cells may have turned it; otherwise it is not shown yet
            reader.idle()
            first = _still(reader, panel)
            for knob in panel.locator("> .widget-hbox").first.locator("> .jupyter-widgets").all():
                _turn(reader, panel, knob)
                for name in ("Step back", "Step forward", "To the start"):
                    _press(panel.get_by_role("button", name=name, disabled=False))
                _becomes(reader, panel, "===", first)
            assert panel.locator(NAMELESS).count() == 0

    def test_every_button_of_a_live_picture_can_be_pressed(self, reader: Reader) -> None:
        panels = reader.panels(live=True)
        stages = re.compile(r"\b(show|turns|play|queueing\.watch)\(")
        assert bool(panels) == any(stages.search(source) for source in reader.sources.values())
        pressed = set()
        for panel in panels:
            stage = panel.element_handle()
            for name in stage.evaluate(f"(stage) => ({_BUTTONS})(stage).map(([name]) => name)"):
                if stage.evaluate(_PRESS_NAMED, name):
                    pressed.add(name)
                    _whole(reader, panel)
            expect(panel.locator(".kd-sentence").first).not_to_be_empty()
            assert panel.locator(NAMELESS).count() == 0
        for name in ("To the start", "To the end") if panels else ():
            assert name in pressed
            assert any(panel.get_by_role("button", name=name, exact=True).count() for panel in panels)

    def test_exercises_right_and_wrong(self, reader: Reader) -> None:
        checks = [cell_id for cell_id in reader.sources if cell_id.endswith("-check")]
        solved = answers(reader.name)
        assert len(checks) == len(solved) >= 3
        for cell_id in reader.sources:
            if cell_id.startswith("imports"):
                reader.run(cell_id)
        for check, answer in zip(checks, solved, strict=True):
            exercise = check.removesuffix("-check")
            before = [i for i in reader.sources if i.startswith(f"{exercise}-") and i != check]
            for cell_id in before:
                reader.run(cell_id)
            expect(reader.run(check).locator(".kubedev-check:not(.kubedev-good) li").first).to_be_visible()
            for fold in ("Help 1", "Help 2", "Help 3", "The answer"):
                summary = reader.output(check).locator("summary", has_text=fold)
                summary.press("Enter") if check == checks[0] else _press(summary)
            expect(reader.output(check).locator("details[open] pre").first).to_be_visible()
            for cell_id in before:
                if cell_id.endswith("-yours"):
                    reader.write(cell_id, answer)
                reader.run(cell_id)
            expect(reader.run(check).locator(".kubedev-good")).to_be_visible()

    def test_text_stands_out_in_the_other_theme_too(self, reader: Reader) -> None:
        other: Theme = "dark" if reader.theme == "light" else "light"
        reader.lab.turn(other)
        looked = [cell_id for cell_id in reader.sources if reader.output(cell_id).locator(OURS).count()]
        assert len(looked) > 5
        assert {cell_id: pale for cell_id in looked if (pale := reader.pale(cell_id))} == {}
        sentence = reader.output(looked[0]).locator(".kd-sentence").first
        sentence.evaluate("(sentence) => { sentence.style.color = 'var(--kd-line)' }")
        assert reader.pale(looked[0]), "a pale text is found, also far from where the page was"


class Test01(Lab):
    lab = "01-what-a-pod-asks-for"


class Test02(Lab):
    lab = "02-registration"

    def test_the_transport_stays_where_it_is_while_the_picture_grows(self, reader: Reader) -> None:
        stage = reader.run("imports-see").locator(".kd-theatre")
        expect(stage.locator(".kd-sentence").first).to_contain_text("Allocatable: 2")
        full = stage.evaluate(_HEIGHT)
        _press(stage.get_by_role("button", name="To the start"))
        expect(stage).to_contain_text("No call yet")
        assert stage.evaluate(_HEIGHT) == full


class Test03(Lab):
    lab = "03-list-and-watch"


class Test04(Lab):
    lab = "04-allocate"


class Test05(Lab):
    lab = "05-numa-hints"


class Test06(Lab):
    lab = "06-numa-merge"


class Test07(Lab):
    lab = "07-init-and-sidecars"


class Test08(Lab):
    lab = "08-restart"


class Test09(Lab):
    lab = "09-fits"


class Test10(Lab):
    lab = "10-cycle"

    def test_a_point_that_is_dragged_moves_the_curve_and_the_figure(self, reader: Reader) -> None:
        for cell_id in ("imports", "curve-scene", "curve-drag", "curve-figure"):
            reader.run(cell_id)
        stage, figure = (reader.output(cell_id) for cell_id in ("curve-drag", "curve-figure"))
        handle = stage.locator("[data-handle]").nth(1)
        handle.scroll_into_view_if_needed()
        box = handle.bounding_box()
        assert box is not None
        x, y = box["x"] + box["width"] / 2, box["y"] + box["height"] / 2
        reader.page.mouse.move(x, y)
        reader.page.mouse.down()
        reader.page.mouse.move(x + 60, y - 40, steps=4)
        reader.page.mouse.up()
        expect(stage.locator(".kd-where")).to_have_text("1 of 1", timeout=SECONDS)
        across, up = json.loads(str(handle.get_attribute("data-handle")))["at"]
        assert (across > 50, up > 5) == (True, True)
        reader.page.wait_for_function(
            "(output) => output.querySelector('.js-plotly-plot')?.data?.[2].y[50] > 50",
            arg=figure.element_handle(),
            timeout=SECONDS,
        )
        handle.focus()
        reader.page.keyboard.press("ArrowDown")
        expect(stage.locator(".kd-where")).to_have_text("2 of 2", timeout=SECONDS)

    def test_a_node_is_pressed_wherever_its_card_is_and_says_why_it_refuses(self, reader: Reader) -> None:
        for cell_id in ("imports", "play-scene", "play-game"):
            reader.run(cell_id)
        stage = reader.output("play-game")
        for node, where in (("n6", "1 of 1"), ("n1", "2 of 2")):
            stage.locator(f"[data-k='{node}']").click(force=True)  # in its middle, where a bar is
            expect(stage.locator(".kd-where")).to_have_text(where, timeout=SECONDS)
        stage.locator("[data-k='n6']").click(force=True)
        expect(stage.locator(".kd-callout.error")).to_contain_text("n6 refuses p3-4", timeout=SECONDS)


class Test11(Lab):
    lab = "11-queue-and-preemption"


class Test12(Lab):
    lab = "12-pressure"


class Test13(Lab):
    lab = "13-cpus-are-not-devices"


class Test14(Lab):
    lab = "14-write-your-own-plugin"


def test_every_lab_is_here() -> None:
    labs = {path.stem for path in (ROOT / "labs").glob("*.ipynb")}
    assert {one.lab for one in Lab.__subclasses__()} == labs - {"00-one-pod-one-gpu"}
