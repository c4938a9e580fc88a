"""`python -m kubedev.tools.badge ADDRESS`: writes the address, README's badge and link, and a badge for each lab."""

import re
import sys
from collections.abc import Sequence

from kubedev.console import Parser
from kubedev.tools.course_outline import course
from kubedev.tools.course_page import written
from kubedev.tools.repository import ROOT, badge, page

__all__ = ["main", "with_address"]


def with_address(readme: str, address: str) -> str:
    """Return the README with the Binder badge and the link to the browser-only version below its title."""
    title, _, rest = readme.partition("\n\n")
    rest = re.sub(r"^\[!\[Open lab 00 on Binder\].*\n\n", "", rest, flags=re.M)
    return f"{title}\n\n{badge(address)} {page(address)}\n\n{rest}"


def main(argv: Sequence[str] | None = None) -> int:
    """Write the address; 2 where it is none."""
    parser = Parser(
        "python -m kubedev.tools.badge", description="Write the repository's address, and its badge."
    )
    parser.add_argument("address", help="https://github.com/OWNER/NAME")
    address = parser.parse_args(argv).address.rstrip("/")
    if not re.fullmatch(r"https://github\.com/[\w-]+/[\w.-]+", address):
        parser.error(f"expected an address like https://github.com/OWNER/NAME; got {address!r}")
    readme, project = ROOT / "README.md", ROOT / "pyproject.toml"
    text = re.sub(r'(?m)^Repository = ".*"', f'Repository = "{address}"', project.read_text("utf-8"))
    project.write_text(text, "utf-8")
    readme.write_text(with_address(readme.read_text("utf-8"), address), "utf-8")
    labs = ROOT / "labs" / "README.md"
    labs.write_text(written(labs.read_text("utf-8"), course(labs.parent), address), "utf-8")
    return 0


if __name__ == "__main__":
    sys.exit(main())
