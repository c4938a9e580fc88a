"""Collect the site's pages, and have MkDocs turn them into HTML with navigation and a search index."""

import posixpath
import re
import shutil
import subprocess
import sys
from collections.abc import Callable, Sequence
from pathlib import Path

import yaml

from kubedev.tools.course_outline import Outline, course, read_outline
from kubedev.tools.notebooks import read_notebook, visible_files
from kubedev.tools.repository import binder_url, repository
from kubedev.tools.site.errors import SiteError
from kubedev.tools.site.pages.article import Article, short_title
from kubedev.tools.site.pages.links import Links, browser_url, page_name
from kubedev.tools.site.pages.overviews import by_part, landing_page, search_page, slides_page, solutions_page
from kubedev.tools.site.pages.page import Page, fenced, from_github_markdown
from kubedev.tools.site.pages.recording import run_labs
from kubedev.views.drawing.card import compact_script
from kubedev.views.drawing.colors import theme_variables
from kubedev.views.style import FONT, MONO

__all__ = ["build_pages"]

_HERE = Path(__file__).parent
_OVERVIEW_PAGE = "labs/index.md"
_UNUSED_FILES = ("sitemap.xml", "sitemap.xml.gz")  # these need the site's final URL
_COMPACT_EXPORTS = "export { LABEL_SIZE, compact, onlyPart, partsOf, takeAsides };\n"
_MANUAL_INDEX = "labs/docs/index.md"
_PLAYGROUND = "playground"


def build_pages(
    folder: Path, names: Sequence[str], scratch: Path, *, student: bool, on_lab: Callable[[str], None]
) -> Path:
    """Build the site's static pages inside the folder `scratch`, and return the folder that holds them.

    `folder` has the labs, which are notebooks, and the Markdown files of the user manual. `names` lists the labs that
    get a web page (an article) and slides. If `student` is true, the site has no solutions, instructor notes or
    speaker notes. `on_lab` is called with each lab's name once that lab is done.
    """
    labs = [lab for lab in course(folder) if lab.name in names]
    links = Links(folder, names, repository(), student)
    manual = _manual_pages(links)
    overviews = [slides_page(labs, student=student), *([] if student else [solutions_page(labs)])]
    pages = [landing_page(labs, student=student), search_page(), *overviews, *manual]
    others, shown = [page.name for page in overviews], list(labs)
    if _PLAYGROUND in names:
        shown.append(read_outline(_PLAYGROUND, read_notebook(folder / f"{_PLAYGROUND}.ipynb")))
        others.insert(0, f"labs/{_PLAYGROUND}.md")
        pages[0].meta["playground"] = f"labs/{_PLAYGROUND}.html"
    files = {"assets/colors.css": _colors_css(), "assets/compact.js": compact_script() + _COMPACT_EXPORTS}
    binder_address = "" if student else links.address  # Binder opens the default branch, with its solutions.
    runs = run_labs([folder / f"{lab.name}.ipynb" for lab in shown], student=student)
    for lab, (notebook, deck) in zip(shown, runs, strict=True):
        article = Article(lab, notebook, links)
        article.page.meta |= _lab_meta(lab, binder_address)
        pages.append(article.page)
        files |= {**article.files, f"slides/{lab.name}.html": links.rewrite_deck(deck)}
        if article.has_charts:
            from plotly.offline import get_plotlyjs

            files["assets/plotly.min.js"] = get_plotlyjs()
        on_lab(lab.name)
    pages += [_source_page(name, file) for name, file in links.sources.items()]

    for name, text in (files | {page.name: page.markdown() for page in pages}).items():
        _make_parent_dirs(scratch / "docs" / name).write_text(text, "utf-8", errors="replace")
    for name, image in links.images.items():
        shutil.copyfile(image, _make_parent_dirs(scratch / "docs" / name))
    extra = {
        "header": _header_links(pages, links.address),
        "binder": _binder_url_or_empty(labs[0], binder_address),
    }
    out = _run_mkdocs(scratch, {"nav": _navigation(labs, manual, others), "extra": extra})
    for page in pages:
        if page.slots:
            file = (out / page.name).with_suffix(".html")
            file.write_text(page.fill(file.read_text("utf-8")), "utf-8", errors="replace")
    return out


def _make_parent_dirs(file: Path) -> Path:
    """Create a file's parent folders, and return the file."""
    file.parent.mkdir(parents=True, exist_ok=True)
    return file


def _colors_css() -> str:
    """Return CSS that gives the whole page the colors and fonts of the diagrams."""
    return f":root{{--kd-font:{FONT};--kd-mono:{MONO}}}{theme_variables().replace('.kdl', ':root')}"


def _manual_pages(links: Links) -> list[Page]:
    """Return a page for each Markdown file in the labs' folder and its subfolders."""
    pages = []
    for file in visible_files(links.labs):
        if file.suffix == ".md":
            path = f"labs/{file.as_posix()}"
            text = links.rewrite((links.labs / file).read_text("utf-8"), path)
            pages.append(Page(page_name(path), blocks=[from_github_markdown(text)]))
    return pages


def _source_page(name: str, file: Path) -> Page:
    title = name.removeprefix("source/").removesuffix(".md")
    listing = fenced(file.read_text("utf-8"), file.suffix[1:])
    return Page(name, {"search": {"exclude": True}}, [f"# `{title}`", listing])


def _binder_url_or_empty(lab: Outline, address: str) -> str:
    return binder_url(address, lab.name) if address else ""


def _lab_meta(lab: Outline, address: str) -> dict[str, object]:
    facts = [lab.part, f"Lab {lab.number}", *([f"{lab.minutes} minutes"] if lab.minutes else [])]
    facts = ["No exercises"] if lab.name == _PLAYGROUND else facts
    return {
        "title": lab.title,
        "description": lab.summary.replace('"', "'"),  # the theme doesn't escape it
        "facts": facts,
        "slides": f"slides/{lab.name}.html",
        "run": browser_url(f"{lab.name}.ipynb"),
        "binder": _binder_url_or_empty(lab, address),
    }


def _header_links(pages: Sequence[Page], address: str) -> list[list[str]]:
    """Return the label and URL of each link at the top of the page."""
    names = [page.name for page in pages]
    teaching = next((name for name in names if name.endswith("/teaching.md")), "")
    links = {"Labs": _OVERVIEW_PAGE, "For instructors": teaching, "Slides": "slides/index.md"}
    entries = [[label, re.sub(r"\.md$", ".html", name)] for label, name in links.items() if name in names]
    if address:
        entries.append(["GitHub", address])
    return entries


def _navigation(labs: Sequence[Outline], manual: Sequence[Page], others: Sequence[str]) -> list[object]:
    """Return the sidebar. `others` names the pages that are about the whole course."""
    parts = [
        {part: [{f"{lab.number}\u2002{short_title(lab)}": f"labs/{lab.name}.md"} for lab in members]}
        for part, members in by_part(labs).items()
    ]
    return [
        {"Home": "index.md"},
        *({"About the course": page.name} for page in manual if page.name == _OVERVIEW_PAGE),
        *parts,
        {"The whole course": list(others)},
        *_manual_groups(
            [p for p in manual if p.name != _OVERVIEW_PAGE and not p.name.startswith("labs/answers/")]
        ),
    ]


def _manual_groups(manual: Sequence[Page]) -> list[dict[str, list[str]]]:
    """Group the manual's pages as its index does. A page that the index doesn't list goes in a last group."""
    index = "".join(block for page in manual if page.name == _MANUAL_INDEX for block in page.blocks)
    unlisted = [page.name for page in manual if page.name != _MANUAL_INDEX]
    groups = {"The manual": [_MANUAL_INDEX] if index else []}
    for title, text in re.findall(r"^## (.+)\n((?:(?!## ).*\n?)*)", index, re.M):
        # An entry is the first link in a table row or list item. Any other link is only a cross-reference.
        for target in re.findall(r"^[|*-].*?\]\(([^)#]+)", text, re.M):
            if (name := posixpath.normpath(f"labs/docs/{target}")) in unlisted:
                unlisted.remove(name)
                groups.setdefault(title, []).append(name)
    groups.setdefault("More pages" if index else "The manual", []).extend(unlisted)
    return [{title: pages} for title, pages in groups.items() if pages]


def _run_mkdocs(scratch: Path, settings: dict[str, object]) -> Path:
    config = {"INHERIT": str(_HERE / "mkdocs.yml"), "theme": {"custom_dir": str(_HERE / "theme")}, **settings}
    (scratch / "mkdocs.yml").write_text(yaml.safe_dump(config), "utf-8")
    result = subprocess.run(
        [sys.executable, "-m", "mkdocs", "build", "--quiet"],
        cwd=scratch,
        capture_output=True,
        text=True,
    )
    if result.returncode:
        raise SiteError(
            f"MkDocs could not build the pages: {(result.stdout + result.stderr).strip()[-2000:]}"
        )
    sys.stderr.write(result.stderr)  # The theme prints a notice about its future here.
    for name in _UNUSED_FILES:
        (scratch / "site" / name).unlink(missing_ok=True)
    return scratch / "site"
