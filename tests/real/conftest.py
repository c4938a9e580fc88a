"""Starts a real API server for the tests that compare kubedev with it."""

import pytest

from tests.support.control_plane import running_control_plane


@pytest.fixture(scope="module")
def real(tmp_path_factory):
    """A real Kubernetes 1.32 API server, shared by the tests of one module."""
    with running_control_plane("1.32", tmp_path_factory.mktemp("control-plane")) as control_plane:
        yield control_plane
