"""The repository's address, which stands in pyproject.toml alone, and what leads there."""

import tomllib
from pathlib import Path

from kubedev import __version__

__all__ = ["NOBODY", "ROOT", "badge", "binder_url", "page", "repository"]

ROOT = Path(__file__).resolve().parents[2]
NOBODY = "OWNER"
"""The owner in the address that stands for none."""


def repository() -> str:
    """Return the repository's address; empty while it has none."""
    project = tomllib.loads((ROOT / "pyproject.toml").read_text("utf-8"))["project"]
    address: str = project["urls"]["Repository"]
    return "" if address.split("/")[3] == NOBODY else address


def binder_url(address: str, lab: str) -> str:
    """Return the URL that opens a lab on Binder."""
    where = address.removeprefix("https://github.com/")
    return f"https://mybinder.org/v2/gh/{where}/v{__version__}?urlpath=lab%2Ftree%2Flabs%2F{lab}.ipynb"


def badge(address: str, lab: str = "00-one-pod-one-gpu") -> str:
    """Return the badge that opens a lab on Binder, of the repository at `https://github.com/OWNER/NAME`."""
    opens = binder_url(address, lab)
    return f"[![Open lab {lab[:2]} on Binder](https://mybinder.org/badge_logo.svg)]({opens})"


def page(address: str) -> str:
    """Return the link to the labs in a browser alone: where GitHub Pages has a repository's site."""
    owner, _, name = address.removeprefix("https://github.com/").partition("/")
    return f"[Run the labs in your browser](https://{owner.lower()}.github.io/{name}/)"
