"""Controls inside a diagram: their data attributes, their sizes, and their actions."""

import json
from html import unescape
from xml.etree import ElementTree

import pytest

from kubedev.views.controls import Button, Choice, Control, Entry, Slider, control_size, make_action
from kubedev.views.patches import make_patch, render_document
from kubedev.views.picture import Cell, Picture
from kubedev.views.style import DeviceState, text_width
from kubedev.views.svg import fragment, inline_svg, standalone_svg

KILL = make_action("kill", plugin="example.com/gpu")
CONTROLS = {
    "button": Button("kill", KILL),
    "choice": Choice("which pod", ("one-gpu", "two-gpus"), "one-gpu", make_action("choose")),
    "slider": Slider("devices", 0, 8, 1, 4, make_action("devices")),
    "entry": Entry("a name", "", make_action("name")),
}


def picture(button: Button) -> Picture:
    return Picture("t", "s", 40, (Control("kill", 4, 4, *control_size(button), button),), (), "alt")


@pytest.mark.parametrize("kind", CONTROLS)
def test_control_mark_has_everything_that_the_browser_needs(kind: str) -> None:
    control = CONTROLS[kind]
    mark = Control("c", 10, 20, *control_size(control), control)
    data = json.loads(ElementTree.fromstring(fragment(mark)).attrib["data-control"])
    assert data["kind"] == mark.kind == kind
    assert data["label"] == control.label
    assert data["action"] == dict(control.action)
    assert (data["width"], data["height"]) == (mark.width, mark.height)
    assert mark.height >= 24


def test_control_is_wide_enough_for_its_text() -> None:
    assert control_size(Button("delete everything", KILL))[0] > text_width("delete everything")
    assert control_size(CONTROLS["choice"])[0] > text_width("two-gpus")
    assert control_size(Slider("devices", 0, 1000, 1, 4, KILL))[0] > text_width("devices 1000") + 100


def test_action_is_stored_as_json_in_the_mark() -> None:
    action = make_action("set_health", node="gpu-node-1", resource="example.com/gpu", device='d"0')
    drawn = fragment(Cell("d0", 0, 0, 20, "0", DeviceState.FREE, action=action))
    assert json.loads(ElementTree.fromstring(drawn).attrib["data-action"]) == dict(action)
    assert hash(action)


def test_action_can_be_a_plain_string() -> None:
    drawn = fragment(Cell("d0", 0, 0, 20, "0", DeviceState.FREE, action="device:gpu:d0"))
    assert ElementTree.fromstring(drawn).attrib["data-action"] == "device:gpu:d0"


def test_changing_a_control_patches_only_its_mark() -> None:
    old, new = (render_document(picture(Button("kill", KILL, disabled=off))) for off in (False, True))
    change = make_patch(old, new)
    assert [entry[0] for entry in change["set"]] == ["kill"]
    assert '"disabled": true' in unescape(change["set"][0][2])


def test_standalone_svg_has_no_controls_by_default() -> None:
    shown = picture(Button("kill", KILL, primary=True))
    assert "data-control" not in standalone_svg(shown, "light")
    assert "data-control" in standalone_svg(shown, "light", show_controls=True)
    assert "data-control" in inline_svg(shown)
    assert "data-control" not in inline_svg(shown, show_controls=False)
