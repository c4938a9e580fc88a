"""Lab 19's diagnosis card in JupyterLab."""

import json

import nbformat
from playwright.sync_api import expect

from kubedev.lab.progress_file import FILE
from tests.browser.cards import cards, overflowing, press, wait_for_widgets


def test_a_wrong_diagnosis_gets_evidence_and_only_the_first_one_is_saved(open_lab, lab_server):
    sources = [
        "%load_ext kubedev\nfrom kubedev.course import lab19 as lab\ncluster = lab.incident(2)",
        "lab.diagnose(cluster)",
    ]
    kernel = {"name": "python3", "display_name": "Python 3", "language": "python"}
    cells = [nbformat.v4.new_code_cell(source) for source in sources]
    notebook = nbformat.v4.new_notebook(cells=cells, metadata={"kernelspec": kernel})
    nbformat.write(notebook, lab_server.folder / "diagnosis.ipynb")
    lab = open_lab("diagnosis.ipynb", width=1366, height=768)
    lab.run_all()
    wait_for_widgets(lab.page)
    card = cards(lab.page, "diagnosis")

    def diagnose(*choices):
        for choice in choices:
            press(card.locator(f"input[value='{choice}']"))
        press(card.get_by_role("button"))

    diagnose("gpu")
    expect(card.locator(".kdl-verdict")).to_be_visible()
    assert not (lab_server.folder / FILE).exists()
    diagnose("too-big")
    expect(card.locator("pre")).to_contain_text("ECC error")
    assert overflowing(lab.page) == []
    diagnose("failed-gpu")
    expect(card.locator(".kdl-right")).to_be_visible()
    assert json.loads((lab_server.folder / FILE).read_text("utf-8"))["progress"] == {
        "19:diagnose:incident-2": False
    }
