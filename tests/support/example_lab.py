"""The example lab from the manual, so that tests run exactly what an instructor would copy."""

import re
from pathlib import Path
from runpy import run_path

from tests.conftest import ROOT


def write_example_lab(folder: Path) -> Path:
    """Save the example as my_lab.py in a folder."""
    page = (ROOT / "labs/docs/writing-a-lab.md").read_text("utf-8")
    path = folder / "my_lab.py"
    path.write_text(re.findall(r"```python\n(.*?)```", page, re.DOTALL)[0], "utf-8")
    return path


def load_example_lesson(folder: Path):
    """Return a fresh copy of the example's lesson."""
    return run_path(str(write_example_lab(folder)))["lesson"]
