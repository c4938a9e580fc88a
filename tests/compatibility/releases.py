"""The released commits, and where their frozen files are."""

from pathlib import Path

import pytest

RELEASED = Path(__file__).parent / "released"
COMMITS = ("9a68219", "e818866")

each_release = pytest.mark.parametrize("commit", COMMITS)
