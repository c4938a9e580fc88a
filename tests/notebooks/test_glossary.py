"""The glossary has the words that the labs use, each once, and says in which lab it is met."""

import re

import pytest

from kubedev.tools.notebooks import all_labs, read_notebook
from kubedev.views.texts import TEXTS
from tests.conftest import ROOT

LABS = ROOT / "labs"
GLOSSARY = (LABS / "glossary.md").read_text("utf-8")
ROWS = re.findall(r"^\| \*\*(.+?)\*\* \| (.+?) \|(?: (\d\d) \|)?$", GLOSSARY, re.M)


def text(number: str = "") -> str:
    """All that a lab says, in one line and small letters; of no lab: what pictures and checks say, too."""
    paths = [path for path in all_labs(LABS) if path.name.startswith(number)]
    told = [cell.source for path in paths for cell in read_notebook(path).cells]
    return re.sub(r"[\s*`_]+", " ", " ".join(told + ([] if number else list(TEXTS.values())))).lower()


def words(row: str) -> list[str]:
    return [word.replace("_", " ").lower() for word in row.split(", ")]


def test_a_word_is_explained_once() -> None:
    assert len(ROWS) == len(re.findall(r"^\| \*\*", GLOSSARY, re.M)) > 80
    known = [word for row, _, _ in ROWS for word in words(row)]
    assert sorted(known) == sorted(set(known))


@pytest.mark.parametrize("number", sorted({number for _, _, number in ROWS}))
def test_each_word_is_used_where_the_glossary_says(number: str) -> None:
    said = text(number)
    unused = [word for row, _, lab in ROWS if lab == number for word in words(row) if word not in said]
    assert not unused, f"not in lab {number or 'of any number'}: {unused}"


def test_s21_one_word_for_one_thing() -> None:
    others = re.compile(r"(?<![-\w])(sick|turned away|hungriest)\b", re.I)
    assert others.findall(" ".join([text(), *TEXTS.values()])) == []
    assert [
        lab.name for lab in (ROOT / "labs").glob("*.ipynb") if "(glossary.md)" not in lab.read_text("utf-8")
    ] == []
