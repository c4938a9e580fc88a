"""Clusters for the kubectl tests."""

import pytest
from IPython.core.interactiveshell import InteractiveShell
from traitlets.config import Config

from kubedev import Cluster, load_ipython_extension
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


@pytest.fixture
def shell(cluster, tmp_path):
    """An IPython shell that has the magics, and whose `cluster` is set."""
    shell = InteractiveShell(ipython_dir=str(tmp_path), config=Config({"HistoryManager": {"enabled": False}}))
    load_ipython_extension(shell)
    shell.user_ns.update(cluster=cluster, Cluster=Cluster)
    yield shell
    shell.restore_sys_module_state()


@pytest.fixture
def cell(shell, capsys):
    """Run a cell that must succeed, and return its standard output and standard error."""

    def run(source):
        result = shell.run_cell(source)
        assert result.success
        assert result.result is None
        return tuple(capsys.readouterr())

    return run
