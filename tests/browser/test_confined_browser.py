"""Exports with a Chromium that has a private temporary folder, as a snap has. A wrapper emulates that."""

import os
import subprocess
import sys

import nbformat
import pytest
from nbformat.v4 import new_code_cell, new_markdown_cell

from kubedev.tools.slides.handout import find_browser
from tests.browser.slide_deck import notebook

WRAPPER = """
import os, sys
os.execv({browser!r}, ["chromium", *(argument.replace({host!r}, {private!r}) for argument in sys.argv[1:])])
"""
CHART = "import plotly.graph_objects as go\ngo.Figure(go.Bar(y=[1, 2]))"


@pytest.fixture
def build(chromium, tmp_path):
    host, programs = tmp_path / "tmp", tmp_path / "bin"
    host.mkdir()
    programs.mkdir()
    wrapper = WRAPPER.format(browser=find_browser(), host=str(host), private=str(tmp_path / "private"))
    (programs / "chromium").write_text(f"#!{sys.executable}{wrapper}", "utf-8")
    (programs / "chromium").chmod(0o755)
    document = notebook()
    document.cells = [new_markdown_cell("# GPUs\n\nA workshop"), new_code_cell(CHART, id="chart")]
    nbformat.write(document, tmp_path / "intro.ipynb")
    variables = os.environ | {"TMPDIR": str(host), "PATH": f"{programs}{os.pathsep}{os.environ['PATH']}"}

    def build(*flags):
        command = [sys.executable, "-m", "kubedev", "slides", "intro.ipynb", *flags]
        return subprocess.run(command, cwd=tmp_path, env=variables, capture_output=True, text=True)

    return build


def test_every_format_is_written_and_nothing_else(build, tmp_path):
    result = build("--pdf", "--pptx", "--check", "--figures", "png")
    assert result.returncode == 0, result.stdout + result.stderr
    written = {path.name for path in (tmp_path / "slides").rglob("*")}
    assert written == {"intro", "chart.png", *(f"intro.{kind}" for kind in ("html", "pdf", "pptx", "png"))}


@pytest.mark.parametrize("flag", ["--pdf", "--pptx", "--check", "--figures=png"])
def test_a_folder_that_the_browser_cannot_use_gets_an_error_with_the_cause(build, tmp_path, flag):
    result = build(flag, "--out", "tmp/slides")
    assert result.returncode == 1
    assert all(words in result.stdout for words in ("snap", "--out"))
    assert [path.name for path in (tmp_path / "tmp" / "slides").iterdir()] == ["intro.html"]
