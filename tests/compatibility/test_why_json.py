"""`kubedev why --json` and `kubedev place --json` still have every field that a release printed."""

import json

import pytest

from kubedev.__main__ import main
from tests.compatibility.releases import RELEASED

FOLDER = RELEASED / "e818866" / "why"
CASES = json.loads((FOLDER / "expected.json").read_text("utf-8"))

# kubedev's own explanations and advice may change, so only their types are compared.
WORDING = {"notes", "missing", "details", "text", "means", "detail", "next", "lab", "remedies"}


def differences(then, now, path="", exact=True):
    """Yield what `now` has lost or changed. It may have more fields."""
    if type(now) is not type(then) and (exact or None not in (then, now)):
        yield f"{path}: was {then!r}, is {now!r}"
    elif isinstance(then, dict) and now is not None:
        for key, value in then.items():
            if key in now:
                yield from differences(value, now[key], f"{path}.{key}", exact and key not in WORDING)
            else:
                yield f"{path}.{key} is gone"
    elif isinstance(then, list) and now is not None:
        if len(now) != len(then) if exact else then and not now:
            yield f"{path}: had {len(then)} items, has {len(now)}"
        for index, pair in enumerate(zip(then, now, strict=False)):
            yield from differences(*pair, f"{path}[{index}]", exact)
    elif exact and now != then:
        yield f"{path}: was {then!r}, is {now!r}"


@pytest.mark.parametrize("case", CASES, ids=lambda case: case["command"])
def test_released_fields_keep_their_values(case, capsys, monkeypatch):
    monkeypatch.chdir(FOLDER)
    assert main(case["command"].split()) == case["exit"]
    assert list(differences(case["output"], json.loads(capsys.readouterr().out))) == []


@pytest.mark.parametrize(
    ("now", "compatible"),
    [
        ({"state": "pending", "notes": ["Reworded."], "new": 1}, True),
        ({"state": "Pending", "notes": ["A note."]}, False),
        ({"state": "pending", "notes": "A note."}, False),
        ({"notes": ["A note."]}, False),
    ],
)
def test_only_new_fields_and_new_wording_pass(now, compatible):
    assert (not list(differences({"state": "pending", "notes": ["A note."]}, now))) == compatible
