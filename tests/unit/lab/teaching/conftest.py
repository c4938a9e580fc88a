"""Fixtures for the tests of lessons, questions and exercises."""

import pytest


@pytest.fixture(autouse=True)
def in_empty_folder(tmp_path, monkeypatch):
    """Keep saved answers and the student marker out of the repository."""
    monkeypatch.chdir(tmp_path)
