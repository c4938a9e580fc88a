"""How a notebook's cells become slides, and how `kubedev slides` reports bad input."""

import re
import subprocess
from pathlib import Path
from typing import Any

import nbformat
import pytest

from kubedev.tools import notebooks
from kubedev.tools.slides.command import main
from kubedev.tools.slides.deck import CodeMode, deck_html
from tests.support.system import needs_git

HERE = Path(__file__).parent
PIXEL = "iVBORw0KGgoAAAANSUhEUgAAAAEAAAABCAQAAAC1HAwCAAAAC0lEQVR42mNk+A8AAQUBAScY42YAAAAASUVORK5CYII="


def cell(kind: str, source: str, slide: str = "-", outputs: tuple[dict[str, Any], ...] = ()) -> Any:
    metadata = {"slideshow": {"slide_type": slide}}
    if kind == "markdown":
        return nbformat.v4.new_markdown_cell(source, metadata=metadata)
    made = [nbformat.v4.new_output("display_data", data) for data in outputs]
    return nbformat.v4.new_code_cell(source, metadata=metadata, outputs=made)


def slides_of(*cells: Any, folder: Path = HERE) -> str:
    """Return the HTML of a deck's sections."""
    html = deck_html(nbformat.v4.new_notebook(cells=list(cells)), {}, folder)
    return html.partition('<div class="slides">')[2].partition("</div></div>\n<nav>")[0]


def test_slide_types_map_to_sections_and_fragments() -> None:
    html = slides_of(
        cell("code", "secret = 1", "skip"),
        cell("markdown", "# A", "slide"),
        cell("markdown", "goes on"),
        cell("markdown", "below", "subslide"),
        cell("code", "x = 1", "fragment"),
        cell("markdown", "## B", "slide"),
    )
    assert len(re.findall("<section[^>]*><section>", html)) == 2
    assert html.count("<section") == 2 + 3
    assert html.count("data-fragment") == 1
    assert "secret" not in html
    assert html.index("goes on") < html.index("below") < html.index("data-fragment") < html.index("B</h2>")


def test_speaker_notes_lose_their_details_wrapper() -> None:
    notes = "<details><summary>For the speaker</summary>\n\nSay **this**.\n\n</details>"
    html = slides_of(cell("markdown", "# A", "slide"), cell("markdown", notes, "notes"))
    assert '<aside class="notes"><p>Say <strong>this</strong>.</p>' in html
    assert "For the speaker" not in html
    assert "details" not in html


def test_collapsed_answer_is_expanded_on_its_slide() -> None:
    answer = "<details><summary>Why? (Open it when you have seen the gap)</summary>\n\nBecause.\n\n</details>"
    html = slides_of(cell("markdown", answer, "subslide"))
    assert "<p>Because.</p>" in html
    assert "summary" not in html


def test_images_are_embedded_and_lab_links_point_to_slides(tmp_path: Path) -> None:
    import base64

    (tmp_path / "dot.png").write_bytes(base64.b64decode(PIXEL))
    text = "![dot](dot.png) [next](01-next.ipynb) [far](https://example.com/a.ipynb)"
    html = slides_of(cell("markdown", text, "slide"), folder=tmp_path)
    assert f'src="data:image/png;base64,{PIXEL}"' in html
    assert 'href="01-next.html"' in html
    assert 'href="https://example.com/a.ipynb"' in html


@pytest.mark.parametrize(
    ("data", "shown"),
    [
        ({"text/html": "<b>rich</b>", "text/plain": "poor"}, "<b>rich</b>"),
        ({"text/plain": "a < b"}, "<pre>a &lt; b</pre>"),
        ({"image/png": PIXEL, "text/plain": "poor"}, f"data:image/png;base64,{PIXEL}"),
        ({"application/vnd.plotly.v1+json": {"data": ["</script>"]}}, '["<\\/script>"]'),
    ],
)
def test_output_uses_the_richest_format_that_works_without_a_kernel(data: dict[str, Any], shown: str) -> None:
    html = slides_of(cell("code", "x", "slide", (data,)))
    assert shown in html
    assert "poor" not in html


def test_widget_without_a_static_image_is_left_out() -> None:
    data = {"application/vnd.jupyter.widget-view+json": {"model_id": "1"}, "text/plain": "Button()"}
    assert "Button" not in slides_of(cell("code", "x", "slide", (data,)))


def test_consecutive_stream_outputs_are_merged() -> None:
    made = cell("code", "print(1)", "slide")
    made.outputs = [nbformat.v4.new_output("stream", name="stdout", text=f"{n}\n") for n in range(3)]
    html = slides_of(made)
    assert html.count('class="block output"') == 1
    assert "<pre>0\n1\n2</pre>" in html


def test_presenter_text_replaces_the_cell_and_go_sources_are_left_out() -> None:
    seen = cell("markdown", "Click a device.", "slide")
    seen.metadata["kubedev"] = {"room": "Watch *d0*."}
    html = slides_of(seen, cell("markdown", "## Where it bites\n\nHere.\n\n## Go sources\n\n`manager.go`"))
    assert "Click" not in html
    assert "Watch <em>d0</em>." in html
    assert "Here." in html
    assert "manager.go" not in html


@pytest.mark.parametrize(("code", "texts"), [("read", ["print"]), ("all", ["print", "draw"]), ("none", [])])
def test_code_option_selects_which_source_is_shown(code: CodeMode, texts: list[str]) -> None:
    shown = [
        cell("code", "draw(1)", "slide", ({"image/png": PIXEL},)),
        cell("code", "print(1)", "slide", ({"text/plain": "1"},)),
    ]
    html = deck_html(nbformat.v4.new_notebook(cells=shown), {}, HERE, code)
    assert [
        text for text in ("print", "draw") if f'<span class="nb">{text}' in html or f'"n">{text}' in html
    ] == texts


@needs_git
def test_original_lab_comes_from_git_or_the_installed_package(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    labs = tmp_path / "labs"
    labs.mkdir()
    (labs / "00-a.ipynb").write_text("as it came", "utf-8")
    git = ["git", "-c", "user.name=a", "-c", "user.email=a@example.com", "-C", str(tmp_path)]
    for command in (["init", "-q"], ["add", "."], ["commit", "-qm", "labs"]):
        subprocess.run([*git, *command], check=True)
    (labs / "00-a.ipynb").write_text("with answers", "utf-8")
    monkeypatch.setattr(notebooks, "packaged_labs_dir", lambda: labs)
    monkeypatch.setattr(notebooks, "is_installed", lambda: False)
    assert notebooks.original(labs / "00-a.ipynb") == "as it came"
    assert notebooks.original(tmp_path / "mine.ipynb") is None
    monkeypatch.setattr(
        notebooks, "is_installed", lambda: True
    )  # Now the packaged file counts as the original.
    assert notebooks.original(tmp_path / "kubedev-labs" / "00-a.ipynb") == "with answers"


def test_deck_loads_nothing_from_the_network() -> None:
    html = deck_html(nbformat.v4.new_notebook(cells=[cell("markdown", "# A", "slide")]), {}, HERE)
    assert 'src="http' not in html
    assert [link for link in re.findall(r"<link[^>]*>", html) if 'href="data:' not in link] == []
    assert "@import" not in html
    assert len(html) < 400_000  # plotly is large, so only decks with a chart embed it.


def test_unknown_and_failing_labs_are_reported(tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    with pytest.raises(SystemExit) as stopped:
        main(["99", "--out", str(tmp_path)])
    assert stopped.value.code == 2
    assert "no lab '99'" in capsys.readouterr().err
    broken = tmp_path / "broken.ipynb"
    kernel = {"name": "python3", "display_name": "Python 3 (ipykernel)", "language": "python"}
    notebook = nbformat.v4.new_notebook(metadata={"kernelspec": kernel})
    notebook.cells = [nbformat.v4.new_code_cell("1 / 0", id="divide")]
    nbformat.write(notebook, broken)
    assert main([str(broken), "--out", str(tmp_path / "slides")]) == 1
    (line,) = capsys.readouterr().out.splitlines()
    assert all(fact in line for fact in ("broken", "failed", "divide", "ZeroDivisionError")), line
    assert list((tmp_path / "slides").iterdir()) == []


@pytest.mark.slow
@pytest.mark.parametrize("code", ["1 + 1", "import kubedev"])
def test_following_the_hint_about_the_layout_makes_a_talk(
    tmp_path: Path, capsys: pytest.CaptureFixture[str], monkeypatch: pytest.MonkeyPatch, code: str
) -> None:
    monkeypatch.chdir(tmp_path)
    notebook = nbformat.v4.new_notebook(cells=[cell("markdown", "# Mine"), cell("code", code)])
    nbformat.write(notebook, "mine.ipynb")
    assert main(["mine.ipynb"]) == 0
    _, hint = capsys.readouterr().out.splitlines()
    assert "--full" in hint
    notebook.cells += [cell("code", source) for source in re.findall("`(.+?)`", hint)]
    nbformat.write(notebook, "mine.ipynb")
    assert main(["mine.ipynb", "--out", "talk", *re.findall(r"add (--\w+)", hint)]) == 0
    assert "--full" not in capsys.readouterr().out
    assert "talk title-slide" in next(Path("talk").glob("*.html")).read_text("utf-8")


@pytest.mark.parametrize("layout", [[], ["--full"]])
@pytest.mark.parametrize(
    ("arguments", "minutes"),
    [(["mine.ipynb"], 30), (["mine.ipynb:1"], 0), (["mine.ipynb", "--sections=2"], 0)],
)
def test_only_a_whole_lab_has_a_planned_time(tmp_path, monkeypatch, layout, arguments, minutes):
    monkeypatch.chdir(tmp_path)
    monkeypatch.setattr("kubedev.tools.slides.command.record", lambda path, document: (document, {}))
    monkeypatch.setattr("kubedev.tools.slides.command._misfits", lambda slides, args: [])
    cells = [cell("markdown", "# Mine"), cell("code", "%load_ext kubedev")]
    cells += [cell("markdown", f"## {name}\n\n- A point") for name in ("First", "Second")]
    nbformat.write(nbformat.v4.new_notebook(cells=cells, metadata={"kubedev": {"minutes": 30}}), "mine.ipynb")
    assert main([*arguments, *layout]) == 0
    assert f'data-minutes="{minutes}"' in Path("slides/mine.html").read_text("utf-8")
