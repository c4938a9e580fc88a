"""The text catalog has every key that the code asks for, and current code doesn't rely on the released text."""

import ast
import re
import string
import tomllib

import pytest

from kubedev.views.texts import COMPAT_FILE, FILE, TEXTS, MissingTextWarning, templates, ui_text
from tests.conftest import ROOT

PACKAGE = ROOT / "kubedev"
CURRENT = tomllib.loads(FILE.read_text("utf-8"))
RELEASED = tomllib.loads(COMPAT_FILE.read_text("utf-8"))
CURRENT_CODE = ("course", "tools", "views/live", "views/diagrams", "lab/run", "lab/teaching")


def missing_keys(paths, catalog):
    """Find the keys passed to ui_text that match nothing in a catalog. The variable part of a key may be anything."""
    missing, seen = [], 0
    for path in paths:
        source = path.read_text("utf-8")
        for node in ast.walk(ast.parse(source)) if "ui_text(" in source else ():
            if isinstance(node, ast.Call) and getattr(node.func, "id", None) == "ui_text":
                parts = node.args[0].values if isinstance(node.args[0], ast.JoinedStr) else node.args[:1]
                key = "".join(re.escape(p.value) if isinstance(p, ast.Constant) else ".+" for p in parts)
                seen += 1
                if not any(map(re.compile(key).fullmatch, catalog)):
                    missing.append(f"{path.relative_to(ROOT)}:{node.lineno}: {key}")
    assert seen
    return missing


def test_every_key_in_the_code_is_in_the_string_catalog():
    assert missing_keys(PACKAGE.rglob("*.py"), TEXTS) == []


def test_current_code_does_not_use_the_text_of_released_notebooks():
    paths = [path for folder in CURRENT_CODE for path in (PACKAGE / folder).rglob("*.py")]
    paths += [PACKAGE / "lab/cluster.py", PACKAGE / "lab/magics.py"]
    assert missing_keys(paths, CURRENT) == []


def test_no_key_is_in_both_catalogs():
    assert CURRENT.keys() & RELEASED.keys() == set()


def test_a_released_key_falls_back_to_the_released_text():
    assert ui_text("path.title") == RELEASED["path.title"]


def test_every_kind_of_message_has_a_caption():
    kinds = {key.removeprefix("log.") for key in RELEASED if key.startswith("log.")}
    assert kinds - templates("caption").keys() == set()


def test_an_unknown_key_warns_and_is_shown_as_plain_words():
    with pytest.warns(MissingTextWarning, match="no text 'hints.too-few'"):
        assert ui_text("hints.too-few", have=1) == "hints too few"


def test_a_template_is_filled_in():
    assert ui_text("frame.step", step=2, total=7) == "Step 2 of 7"


def test_templates_returns_only_the_keys_with_its_prefix():
    assert templates("question")["lock"] == TEXTS["question.lock"]
    assert all(f"question.{name}" in TEXTS for name in templates("question"))


def test_every_placeholder_has_a_name():
    for key, text in TEXTS.items():
        fields = [name for _, name, _, _ in string.Formatter().parse(text) if name is not None]
        assert all(re.fullmatch(r"\w+", name) for name in fields), key
