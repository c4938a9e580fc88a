"""A talk tells a paragraph that an instructor added from one that was reworded."""

import nbformat
import pytest
from bs4 import BeautifulSoup

from kubedev.tools.notebooks import packaged_labs_dir
from kubedev.tools.slides.talk import plan_talk
from kubedev.tools.slides.talk_html import talk_html


def slides_after(cell_id, edit):
    notebook = nbformat.read(packaged_labs_dir() / "02-registration.ipynb", 4)
    (cell,) = (cell for cell in notebook.cells if cell.id == cell_id)
    assert edit(cell.source) != cell.source
    cell.source = edit(cell.source)
    deck = talk_html(plan_talk(notebook, packaged_labs_dir()).slides, notes=False)
    return " ".join(page.get_text() for page in BeautifulSoup(deck, "html.parser").select("section.page"))


@pytest.mark.parametrize("added", ["The lab is due on Friday.", "The rest of this lab is homework."])
def test_an_added_paragraph_is_shown_even_if_it_resembles_another(added):
    assert added in slides_after("summary", lambda text: f"{text}\n\n{added}")


def test_a_reworded_paragraph_stays_in_the_notes():
    assert "involves" not in slides_after(
        "title", lambda text: text.replace("means introducing", "involves introducing")
    )
