"""The scheduler configuration that students copy from lab 10, and a cluster of the size on which they use it."""

import nbformat

from tests.conftest import ROOT
from tests.support.builders import node_document
from tests.support.replicas import GPU

MANY_NODES = [node_document(f"gpu-{number}", allocatable={GPU: "8"}) for number in range(300)]
"""Spreading gets stronger with more nodes, and with over 100, the scheduler only scores a sample by default."""


def lab_cells():
    """Return the source of each of lab 10's cells, by ID."""
    return {cell.id: cell.source for cell in nbformat.read(ROOT / "labs/10-cycle.ipynb", 4).cells}


def lab_configuration():
    return lab_cells()["most-allocated"].partition("\n")[2]
