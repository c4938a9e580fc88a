"""`python -m kubedev.tools.badge ADDRESS`: set the repository's GitHub URL, and update every link that uses it."""

import re
import sys
from collections.abc import Sequence
from pathlib import Path

from kubedev.console import Parser, describe_error
from kubedev.tools.course_outline import course
from kubedev.tools.course_page import with_lab_tables
from kubedev.tools.notebooks import atomic_write, is_installed
from kubedev.tools.repository import OWNER_PLACEHOLDER, ROOT, badge, github_pages_link

__all__ = ["main", "with_address", "with_install_url"]

_ADDRESS = re.compile(r"(?:https://github\.com/|git@github\.com:)([\w-]+)/([\w.-]+?)(?:\.git)?/*", re.ASCII)


def with_address(readme: str, address: str) -> str:
    """Return the README with two links added below its title: the Binder badge and the website.

    `address` is the repository's GitHub URL.
    """
    title, _, rest = readme.partition("\n\n")
    rest = re.sub(r"^\[!\[Open lab 00 on Binder\].*\n\n", "", rest, flags=re.M)
    return f"{title}\n\n{badge(address)} {github_pages_link(address)}\n\n{rest}"


def with_install_url(text: str, address: str) -> str:
    """Return the text of a page of the manual, with its recipe changed to install kubedev from `address`."""
    text, replacements = re.subn(r'"git\+https://github\.com/[^"\s]+"', f'"git+{address}"', text)
    if not replacements:
        raise ValueError(
            'plugin-authors.md and why.md in labs/docs need a "git+https://github.com/..." URL in their recipes'
        )
    return text


def main(argv: Sequence[str] | None = None) -> int:
    """Set the address. Exit with status 2 if it isn't a GitHub repository URL, or if a file can't be updated."""
    parser = Parser(
        "python -m kubedev.tools.badge",
        description="Set the repository's address, and update the badges, links and commands that use it.",
    )
    parser.add_argument("address", help="https://github.com/OWNER/NAME")
    address = parser.parse_args(argv).address
    match = _ADDRESS.fullmatch(address)
    if not match or match[1] == OWNER_PLACEHOLDER or not match[2].strip("."):
        parser.error(
            f"expected https://github.com/OWNER/NAME with your own owner and name, but got {address!r}"
        )
    if is_installed():
        parser.error(
            "this command edits the repository's files, so run it from a Git checkout, not from an installed package"
        )
    try:
        for file, text in _updated_files(f"https://github.com/{match[1]}/{match[2]}").items():
            with atomic_write(file) as temp_file:
                temp_file.write_text(text, "utf-8", newline="\n")
            print(f"Updated {file.relative_to(ROOT)}")
    except (OSError, ValueError) as error:
        parser.error(describe_error(error))
    return 0


def _updated_files(address: str) -> dict[Path, str]:
    """Return the new text of each file without writing it, so that an error leaves all files unchanged."""
    pyproject, readme, course_page = ROOT / "pyproject.toml", ROOT / "README.md", ROOT / "labs" / "README.md"
    recipes = [ROOT / "labs" / "docs" / name for name in ("plugin-authors.md", "why.md")]
    settings, replacements = re.subn(
        r'(?m)^Repository = ".*"', f'Repository = "{address}"', pyproject.read_text("utf-8")
    )
    if not replacements:
        raise ValueError('pyproject.toml needs the line Repository = "" under [project.urls]')
    return {
        pyproject: settings,
        readme: with_address(readme.read_text("utf-8"), address),
        course_page: with_lab_tables(course_page.read_text("utf-8"), course(course_page.parent), address),
        **{page: with_install_url(page.read_text("utf-8"), address) for page in recipes},
    }


if __name__ == "__main__":
    sys.exit(main())
