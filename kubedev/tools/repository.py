"""The repository's GitHub URL, and the links derived from it.

The code calls this URL the repository's *address*. It is read from pyproject.toml, so that it is defined in only one
place. Some of the links go to Binder (mybinder.org), a service that runs a repository's notebooks in the cloud.
"""

import tomllib
from importlib.metadata import distributions
from pathlib import Path

__all__ = ["OWNER_PLACEHOLDER", "ROOT", "badge", "binder_url", "github_pages_link", "repository"]

ROOT = Path(__file__).resolve().parents[2]
OWNER_PLACEHOLDER = "OWNER"
"""Appears in the address instead of a GitHub user name until the real address is set."""


def repository() -> str:
    """Return the repository's address, or "" if it hasn't been set."""
    if (ROOT / "kubedev" / "labs").is_dir():  # an installed wheel has metadata instead of pyproject.toml
        wheels = distributions(name="kubedev-lab", path=[str(ROOT)])
        urls = dict(
            url.split(", ", 1) for wheel in wheels for url in wheel.metadata.get_all("Project-URL", [])
        )
    else:
        urls = tomllib.loads((ROOT / "pyproject.toml").read_text("utf-8"))["project"]["urls"]
    address: str = urls.get("Repository", "")
    return "" if f"github.com/{OWNER_PLACEHOLDER}/" in address else address


def binder_url(address: str, lab: str) -> str:
    """Return the URL that opens a lab on Binder. HEAD means the default branch, whatever its name is."""
    owner_and_name = address.removeprefix("https://github.com/")
    return f"https://mybinder.org/v2/gh/{owner_and_name}/HEAD?urlpath=lab%2Ftree%2Flabs%2F{lab}.ipynb"


def badge(address: str, lab: str = "00-one-pod-one-gpu") -> str:
    """Return a Markdown badge that opens a lab on Binder. `address` looks like `https://github.com/OWNER/NAME`."""
    url = binder_url(address, lab)
    return f"[![Open lab {lab[:2]} on Binder](https://mybinder.org/badge_logo.svg)]({url})"


def github_pages_link(address: str) -> str:
    """Return the Markdown link to the repository's site on GitHub Pages."""
    owner, _, name = address.removeprefix("https://github.com/").partition("/")
    host = f"{owner.lower()}.github.io"
    # A repository called OWNER.github.io is served at the root of that host.
    path = "" if name.lower() == host else f"{name}/"
    return f"[Read and run the labs in your browser](https://{host}/{path})"
