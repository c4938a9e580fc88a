"""Turn links between the repository's files into links between the site's pages.

The site mirrors the repository: `labs/02-registration.ipynb` becomes `labs/02-registration.html`, and
`labs/docs/kubectl.md` becomes `labs/docs/kubectl.html`. A linked source file gets a page under `source/`.
"""

import posixpath
import re
from collections.abc import Collection
from dataclasses import dataclass, field
from pathlib import Path
from urllib.parse import quote, unquote

__all__ = ["CODE_PATTERN", "Links", "browser_url", "page_name"]

CODE_PATTERN = r"(?P<code>^[ \t]*(?P<fence>```+|~~~+)(?s:.*?)^[ \t]*(?P=fence)|`[^`\n]+`)"
"""Matches fenced and inline code. To skip matches inside code, make this the first alternative in a pattern."""

_ROOT = Path(__file__).parents[4]
_LINK = re.compile(
    CODE_PATTERN
    + r"|(?P<bang>!?)\[(?P<text>(?:[^\[\]]|\[[^\[\]]*\])*)\]\((?P<target>[^()\s]+)\)"
    + r'|\b(?P<attribute>href|src|srcset)="(?P<value>[^"]+)"',
    re.M,
)
_EXTERNAL = re.compile(r"[a-zA-Z][\w+.-]*:|//")
_IMAGE_SUFFIXES = (".svg", ".png", ".jpg", ".jpeg", ".gif")
_SOURCE_SUFFIXES = (".py", ".proto", ".yaml", ".yml", ".toml", ".js", ".css", ".md")


def page_name(path: str) -> str:
    """Return the name of the site's Markdown page for one of the repository's notebooks or Markdown files."""
    return re.sub(r"(^|/)README\.md$", r"\1index.md", re.sub(r"\.ipynb$", ".md", path))


def browser_url(notebook: str) -> str:
    """Return the URL that opens a notebook in JupyterLite, relative to the site's root."""
    return f"lab/index.html?path={quote(notebook)}"


@dataclass
class Links:
    """A link rewriter that also collects the linked files that the site must include.

    Attributes:
        labs: The folder of labs that is being published.
        articles: The names of the labs that get a web page.
        address: The repository's URL, or "" if it has none.
        student: Whether the site is for students, in which case links to solutions and instructor notes are dropped.
        images: The linked images, by their paths in the site.
        sources: The linked source files, by their paths in the site.
    """

    labs: Path
    articles: Collection[str]
    address: str = ""
    student: bool = False
    images: dict[str, Path] = field(default_factory=dict)
    sources: dict[str, Path] = field(default_factory=dict)

    def rewrite(self, markdown: str, path: str) -> str:
        """Rewrite the links in the file at `path`. A link to something that isn't published becomes plain text."""

        def replace(match: re.Match[str]) -> str:
            if match["code"]:
                return match[0]
            if match["attribute"]:
                url = self._resolve(match["value"], path, embedded=match["attribute"] != "href")
                return f'{match["attribute"]}="{_html_url(url)}"' if url else ""
            text = self.rewrite(match["text"], path)
            url = self._resolve(match["target"], path, embedded=bool(match["bang"]))
            return f"{match['bang']}[{text}]({url})" if url else text

        return _LINK.sub(replace, markdown)

    def rewrite_deck(self, html: str) -> str:
        """Rewrite the links in a slide deck, which are relative to `labs/`, so that they work from `slides/`."""

        def replace(match: re.Match[str]) -> str:
            target = re.sub(r"^(\d\d-[^/#]+)\.html", r"\1.ipynb", match[1])
            url = self._resolve(target, "labs/", embedded=False)
            if url and not _EXTERNAL.match(url):
                url = posixpath.normpath(f"../labs/{_html_url(url)}")
            return f'<a href="{url}"' if url else "<a"

        return re.sub(r'<a href="([\w.][\w./#%-]*)"', replace, html)

    def _resolve(self, target: str, path: str, *, embedded: bool) -> str:
        """Return the site's URL for a link in the file at `path`, or "" if the link should be dropped.

        `embedded` is true for content that loads with the page, such as an image.
        """
        if _EXTERNAL.match(target):
            return "" if embedded and not target.startswith("data:") else target  # pages must work offline
        name, _, fragment = target.partition("#")
        anchor = f"#{unquote(fragment).lower()}" if fragment else ""
        if not name:
            return anchor
        folder = posixpath.dirname(path) or "."
        published = self._publish(posixpath.normpath(posixpath.join(folder, unquote(name))))
        if not published or _EXTERNAL.match(published):
            return published
        has_headings = published.startswith("labs/")
        relative = posixpath.relpath(published, folder)
        return relative + anchor if has_headings else relative

    def _publish(self, path: str) -> str:
        """Add a repository file to the site if needed, and return its path or URL. Return "" if it isn't published."""
        if path.startswith(("..", "/")):
            return ""
        in_labs = path.startswith("labs/")
        file = self.labs / path.removeprefix("labs/") if in_labs else _ROOT / path
        if self.student and (path.startswith("kubedev/course/") or (in_labs and not file.exists())):
            return ""
        if file.is_file():
            if in_labs and file.suffix == ".ipynb":
                name = path.removeprefix("labs/")
                return page_name(path) if file.stem in self.articles else browser_url(name)
            if in_labs and file.suffix == ".md":
                return page_name(path)
            if file.suffix in _IMAGE_SUFFIXES:
                self.images[path] = file
                return path
            if file.suffix in _SOURCE_SUFFIXES and (in_labs or path.startswith("kubedev/")):
                self.sources[f"source/{path}.md"] = file
                return f"source/{path}.md"
        if path == "README.md" and not self.address:
            return "index.md"
        return f"{self.address}/blob/HEAD/{quote(path)}" if self.address else ""


def _html_url(url: str) -> str:
    """Change `.md` to `.html` in a local URL. MkDocs does that in Markdown links, but not in raw HTML."""
    return url if _EXTERNAL.match(url) else re.sub(r"\.md(?=#|$)", ".html", url)
