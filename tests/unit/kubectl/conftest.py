"""Clusters for the kubectl tests."""

import pytest

from kubedev import Cluster
from tests.support.kubectl_scenario import busy_cluster


@pytest.fixture
def cluster():
    """A new in-memory cluster with no pods."""
    with Cluster(transport="memory") as cluster:
        yield cluster


@pytest.fixture(scope="module")
def busy():
    """A cluster with many objects. Tests share it, so they must not change it."""
    with busy_cluster() as cluster:
        yield cluster
