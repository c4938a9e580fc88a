"""A slide deck in a browser window without a network."""

import fcntl
import hashlib
import json
import os
from collections.abc import Iterator
from pathlib import Path
from typing import Any, Literal

import nbformat
from playwright.sync_api import Browser, BrowserContext, Page

from kubedev.tools.notebooks import read_notebook
from kubedev.tools.slides.command import build_deck, record

SIZES = [(1280, 720), (1920, 1080)]


class Slides:
    """A deck in an offline window. `requests` has the URLs that it requested, and `errors` its errors."""

    def __init__(self, context: BrowserContext, file: Path, query: str = "") -> None:
        self.requests: list[str] = []
        self.errors: list[str] = []
        self.page: Page = context.new_page()
        context.on("request", lambda request: self.requests.append(request.url))
        self.page.on("pageerror", lambda error: self.errors.append(str(error)))
        self.page.on("console", lambda m: self.errors.append(m.text) if m.type == "error" else None)
        self.page.set_default_timeout(120_000)
        self.page.goto(file.as_uri() + query)
        self.page.locator("nav output:not(:empty)").wait_for()
        self.count = int(self.page.locator("nav output").inner_text().split("/")[1])

    def numbers(self) -> Iterator[int]:
        """Step through the slides with the keyboard, and yield each number once its fragments are visible."""
        for number in range(1, self.count + 1):
            assert self.page.locator("nav output").inner_text() == f"{number} / {self.count}"
            while self.page.evaluate(
                "document.querySelector('section.present.page .fragment:not(.visible)') !== null"
            ):
                self.page.keyboard.press("ArrowRight")
            yield number
            self.page.keyboard.press("n")  # Skips a diagram's remaining steps.

    def press(self, *keys: str) -> list[int]:
        """Press each key, and return the slide's number after each one."""
        numbers = []
        for key in keys:
            self.page.keyboard.press(key)
            numbers.append(self.number)
        return numbers

    def to_picture(self) -> None:
        """Advance to the first diagram."""
        while not self.page.locator("section.present.page .kd-steps").is_visible():
            self.page.keyboard.press("ArrowRight")

    @property
    def number(self) -> int:
        return int(self.page.locator("nav output").inner_text().split("/")[0])

    @property
    def at(self) -> int:
        """The current diagram's frame, counting from 0."""
        return int(self.page.locator("section.present.page .kd-steps input").input_value())

    @property
    def sentence(self) -> str:
        return self.page.locator("section.present.page .kd-sentence").inner_text()


def window(
    chromium: Browser, size: tuple[int, int] = SIZES[0], theme: Literal["light", "dark"] = "light"
) -> BrowserContext:
    width, height = size
    return chromium.new_context(
        viewport={"width": width, "height": height},
        color_scheme=theme,
        offline=True,
        reduced_motion="reduce",
    )


def notebook(*cells: str) -> Any:
    """Return a notebook with one code cell per slide."""
    kernel = {"name": "python3", "display_name": "Python 3 (ipykernel)", "language": "python"}
    slide = {"slideshow": {"slide_type": "slide"}}
    made = [nbformat.v4.new_code_cell(cell, metadata=slide) for cell in cells]
    return nbformat.v4.new_notebook(cells=made, metadata={"kernelspec": kernel})


def record_once(tmp_path_factory: Any, lab: Path) -> tuple[Any, dict[str, str]]:
    """Run a lab as `record` does, unless the tests of the site or the slides have already run it in this session."""
    folder = tmp_path_factory.getbasetemp()
    folder = folder.parent if "PYTEST_XDIST_WORKER" in os.environ else folder  # All workers share the parent.
    cells = json.dumps([(cell.source, cell.metadata) for cell in read_notebook(lab).cells], sort_keys=True)
    file = folder / f"{lab.stem}-{hashlib.sha256(cells.encode()).hexdigest()[:12]}.json"
    with file.open("a+", encoding="utf-8") as recording:
        fcntl.flock(recording, fcntl.LOCK_EX)  # Wait for another worker that is running the same lab.
        if not file.stat().st_size:
            recording.write(json.dumps(record(lab)))
        recording.seek(0)
        document, pictures = json.load(recording)
    return nbformat.from_dict(document), pictures


def small_deck(folder: Path, *cells: str, full: bool = False) -> Path:
    path = folder / "small.ipynb"
    nbformat.write(notebook(*cells), path)
    return build_deck(path, folder, full=full)


# Finds print problems: misplaced pages, overflowing content, and diagrams that aren't at their last step.
ON_PAPER = """() => [...document.querySelectorAll('section.page')].flatMap((page, number) => {
  const [box, at] = [page.getBoundingClientRect(), number + 1];
  const slider = page.querySelector('.kd-steps input');
  const over = [...page.querySelectorAll('*')].filter((node) => {
    const own = node.getBoundingClientRect();
    // The rest of a clipped diagram is on the next page.
    const cut = node.closest(".notes, .kd-scroll[style*='clip']:not([data-viewport-height])");
    return own.height && !cut && (own.bottom > box.bottom + 1 || own.right > box.right + 1);
  });
  return [
    ...(Math.abs(box.top + scrollY - 720 * number) > 1 ? [`${at} at ${box.top}`] : []),
    ...(Math.abs(box.height - 720) > 1 ? [`${at} high ${box.height}`] : []),
    ...(slider && slider.value !== slider.max ? [`${at} at step ${slider.value}`] : []),
    ...over.map((node) => `${at} ${node.tagName} ${node.textContent.slice(0, 30)}`),
  ];
})"""
