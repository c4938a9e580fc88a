"""Fixtures for all contract tests."""

import shutil
from collections.abc import Iterator
from pathlib import Path

import pytest

from kubedev.wire.socket_dir import create_private_directory
from tests.contract.program import STARTED


@pytest.fixture
def directory() -> Iterator[Path]:
    """A private directory whose path is short enough for Unix sockets."""
    path = Path(create_private_directory())
    yield path
    shutil.rmtree(path)


@pytest.fixture(autouse=True)
def _kill_leftover_processes() -> Iterator[None]:
    """Kill the programs that a test started, even if the test failed."""
    yield
    while STARTED:
        STARTED.pop().kill()
