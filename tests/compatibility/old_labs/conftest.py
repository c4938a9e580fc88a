"""The lab that a module of tests is about, as its `NAME` says."""

from collections.abc import Iterator

import pytest

from tests.compatibility.old_labs.exercises import Notebook


@pytest.fixture
def lab(request: pytest.FixtureRequest) -> Iterator[Notebook]:
    """The lab's cells; what they have opened is closed afterwards."""
    notebook = Notebook(request.module.NAME)
    yield notebook
    notebook.close()
