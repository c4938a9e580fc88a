"""The released commits, and where their frozen files are."""

from pathlib import Path

import pytest

RELEASED = Path(__file__).parent / "released"
EARLY_COMMITS = ("9a68219", "e818866")
"""Their labs keep the answers in a folder instead of `kubedev.course`, and their copies have no fingerprints."""
COMMITS = (
    *EARLY_COMMITS,
    "4bed72e7",  # 0.2.0
    "23af7e7c",  # 0.3.0
    "b25fa39c",  # 0.4.0
    "9c41abdf",  # 0.5.0
    "81f26cae",  # 0.5.1
    "a3e425c7",  # 0.5.2
    "15565211",  # 0.5.14
    "88b4ecfa",  # 0.5.15
    "b774c956",  # 0.5.16
    "dbeaa849",  # 0.5.17
    "4a58f164",  # 0.5.18
    "fb3f4783",  # 0.5.19
    "7c866f87",  # 0.5.20
    "96108880",  # 0.5.21
    "cf6f7c86",  # 0.5.22
    "f38d70b9",  # 0.5.23
)
"""The releases that are recorded in full, oldest first. `freeze` prints the line for a new one.

The files of a3e425c7 also cover 8f0620b8, b86ae18e, 39d907ba, bd9c96d7 and the notebooks of c4e3681d.

ae02a97c, 53a4e4a6, fc4729db, 51b8a85a, fe3d4bc7 and a07b7224 have the same names, code cells and revision of runs as
c4e3681d. The run in fc4729db/ has a workload that an API server would reject, and the one in a07b7224/ has a Deployment
that wasn't spread. See labs/docs/compatibility.md.
"""

each_release = pytest.mark.parametrize("commit", COMMITS)
each_early_release = pytest.mark.parametrize("commit", EARLY_COMMITS)
