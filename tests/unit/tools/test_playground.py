"""The playground has no number, but the commands treat it like a lab."""

import shutil
from dataclasses import replace

import nbformat
import pytest

from kubedev.tools import notebooks
from kubedev.tools.lab_copies import prepare_student_copy
from kubedev.tools.originals import keep_originals
from kubedev.tools.run import new_kernel
from tests.conftest import ROOT

PLAYGROUND = ROOT / "labs/playground.ipynb"
NIC = "example.com/nic"


def test_it_is_found_by_name_and_comes_after_the_labs():
    assert (
        notebooks.find("playground", ROOT / "labs")
        == notebooks.all_notebooks(ROOT / "labs")[-1]
        == PLAYGROUND
    )


def test_a_student_copy_has_it_without_outputs(tmp_path, monkeypatch):
    (source := tmp_path / "labs").mkdir()
    document = nbformat.read(PLAYGROUND, 4)
    document.cells[1].outputs = [nbformat.v4.new_output("stream", text="the instructor's run")]
    nbformat.write(document, source / PLAYGROUND.name)
    monkeypatch.setattr("kubedev.tools.lab_copies.packaged_labs_dir", lambda: source)
    copy = prepare_student_copy(tmp_path / "student") / PLAYGROUND.name
    assert nbformat.read(copy, 4).cells == nbformat.read(PLAYGROUND, 4).cells


def test_a_download_without_git_keeps_its_original(tmp_path):
    (tmp_path / "labs").mkdir()
    shutil.copy(PLAYGROUND, tmp_path / "labs")
    (tmp_path / "pyproject.toml").touch()
    assert (keep_originals(tmp_path) / PLAYGROUND.name).read_bytes() == PLAYGROUND.read_bytes()


@pytest.mark.slow
def test_what_interact_shows_becomes_the_cells_output(tmp_path):
    cell = nbformat.v4.new_code_cell("from ipywidgets import interact\n_ = interact(lambda x: x * 7, x=6)")
    with new_kernel(nbformat.v4.new_notebook(cells=[cell]), tmp_path, 120) as client:
        client.execute_cell(cell, 0)
    assert "42" in [output.data["text/plain"] for output in cell.outputs]


@pytest.mark.parametrize(
    ("hardware", "slots", "most_cpus", "most_gpus"),
    [
        ("cpus=48, numa=2", [0, 0, 1, 1], 47, 4),
        ("cpus=48, numa=2", 4, 47, 4),
        ("cpus=64, numa=4", [1, 3], 32, 2),
        ("cpus=64, numa=4", 2, 31, 2),
        ("cpus=96, numa=4", [None, None], 95, 2),
        ("cpus=32, numa=2", [1], 31, 1),
    ],
)
def test_the_sliders_end_at_a_pod_that_fits_the_students_server(hardware, slots, most_cpus, most_gpus):
    cells = {cell.id: cell.source for cell in nbformat.read(PLAYGROUND, 4).cells}
    server = cells["server"].replace("nvidia.com", "amd.com").replace("cpus=256, sockets=2, numa=8", hardware)
    server = server.replace("[3, 3, 1, 1, 7, 7, 5, 5]", str(slots))
    lines = "\n".join([server, cells["run"], cells["explore"]]).splitlines()
    names = {}
    exec("\n".join(line for line in lines if not line.startswith(("%", "interact_in_a_row("))), names)
    assert names["ranges"]() == {"cpus": (1, most_cpus, 1), "gpus": (1, most_gpus, 1)}
    with names["run"]("none", most_cpus, most_gpus) as cluster:
        assert cluster.pod("trainer").phase == "Running"


def playground_with(nics):
    """Return the playground's `run` function for its DGX A100, with other NICs or with no such resource."""
    cells = {cell.id: cell.source for cell in nbformat.read(PLAYGROUND, 4).cells}
    names = {}
    exec("\n".join(line for line in cells["server"].splitlines() if not line.startswith("%")), names)
    devices = {"nvidia.com/gpu": names["slots"]}
    if nics is not None:
        devices[NIC] = nics
    names["server"] = replace(names["server"], devices=devices)
    exec(cells["run"], names)
    return names["run"]


@pytest.mark.parametrize(
    ("nics", "gpus", "requested"),
    [
        (None, 8, None),
        (0, 1, None),
        ([], 1, None),
        ([None], 8, 1),
        (2, 4, 1),
        (2, 5, 2),
        (8, 3, 3),
        (16, 3, 3),
    ],
)
def test_the_pod_asks_for_its_share_of_the_nics(nics, gpus, requested):
    with playground_with(nics)("none", 8, gpus) as cluster:
        pod = cluster.pod("trainer")
    limits = {name: amount.value() for name, amount in pod.containers[0].limits.items()}
    assert (pod.phase, limits.get(NIC)) == ("Running", requested)


@pytest.mark.parametrize(
    ("cpus", "gpus", "phase"),
    [(24, 2, "Running"), (24, 4, "Failed"), (48, 4, "Running"), (96, 8, "Failed"), (97, 8, "Running")],
)
def test_the_text_also_holds_for_the_manuals_dgx_with_four_nics(cpus, gpus, phase):
    with playground_with([3, 1, 7, 5])("restricted", cpus, gpus) as cluster:
        assert cluster.pod("trainer").phase == phase


def test_the_first_diagram_shows_the_gpu_plugin_if_the_nics_are_listed_last():
    with playground_with([3, 1, 7, 5])("restricted", 24, 2) as cluster:
        drawing = cluster.handshake().svg()
    assert "nvidia.com/gpu" in drawing
    assert NIC not in drawing
