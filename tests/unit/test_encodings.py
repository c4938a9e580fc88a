"""Every text file is opened with an encoding, because the default on Windows isn't UTF-8.

ruff's rule for this misses most calls, since it can't tell that `folder / name` is a path.
"""

import ast

import nbformat
import pytest
from IPython.core.inputtransformer2 import TransformerManager

from tests.compatibility.releases import RELEASED
from tests.conftest import ROOT

MODES = {letter + suffix for letter in "rwax" for suffix in ("", "t", "+")}


def lacks_encoding(call):
    keywords = {keyword.arg: keyword.value for keyword in call.keywords}
    if "encoding" in keywords:
        return False
    given = [*call.args[:2], keywords.get("mode")]
    has_text_mode = any(isinstance(each, ast.Constant) and each.value in MODES for each in given)
    name = getattr(call.func, "attr", None) or getattr(call.func, "id", None)
    if name in ("read_text", "write_text"):
        return len(call.args) == (name == "write_text")
    if name == "open":
        has_mode = "mode" in keywords or len(call.args) > isinstance(call.func, ast.Name)
        return has_text_mode or not has_mode
    return name in ("fdopen", "NamedTemporaryFile", "TemporaryFile") and has_text_mode


def calls_without_encoding(source):
    return [
        node for node in ast.walk(ast.parse(source)) if isinstance(node, ast.Call) and lacks_encoding(node)
    ]


@pytest.mark.parametrize(
    ("wrong", "right"),
    [
        ("open(name)", "open(name, 'rb')"),
        ("open(name, mode='w')", "open(name, 'w', encoding='utf-8')"),
        ("path.open()", "path.open(mode='rb')"),
        ("(folder / name).read_text()", "path.read_text('utf-8')"),
        ("path.write_text(text, newline='')", "path.write_text(text, 'utf-8')"),
        ("tempfile.NamedTemporaryFile('w')", "tempfile.NamedTemporaryFile()"),
    ],
)
def test_a_missing_encoding_is_noticed(wrong, right):
    assert calls_without_encoding(wrong)
    assert not calls_without_encoding(right)


def test_the_package_the_labs_and_the_tests_name_their_encodings():
    files = [
        file for folder in ("kubedev", "labs/answers", "tests") for file in (ROOT / folder).rglob("*.py")
    ]
    sources = {str(file): file.read_text("utf-8") for file in files if not file.is_relative_to(RELEASED)}
    for lab in ROOT.glob("labs/*.ipynb"):
        for cell in nbformat.read(lab, 4).cells:
            if cell.cell_type == "code":
                sources[f"{lab}#{cell.id}"] = TransformerManager().transform_cell(cell.source)
    assert [
        f"{name}:{call.lineno}" for name in sources for call in calls_without_encoding(sources[name])
    ] == []
