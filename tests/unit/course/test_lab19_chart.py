"""Lab 19's troubleshooting chart."""

import pytest
from bs4 import BeautifulSoup

from kubedev.course.lab19._chart import CAUSES, draw_chart
from kubedev.views.drawing import draw_graph
from tests.conftest import ROOT


def test_the_graph_view_has_every_cause():
    shown = BeautifulSoup(draw_graph(draw_chart().graph).content(), "html.parser").get_text(" ")
    assert [cause.title for cause in CAUSES.values() if cause.title not in shown] == []


@pytest.mark.parametrize(
    ("cause", "topic"),
    [
        ("gated", "schedulingGates"),
        ("rollout", "maxSurge"),
        ("plugin-missing", "toleration"),
        ("failed-gpu", "same GPU"),
    ],
)
def test_a_row_names_a_lab_that_covers_its_topic_or_none(cause, topic):
    labs = [path.name[:2] for path in ROOT.glob("labs/[0-9]*.ipynb") if topic in path.read_text("utf-8")]
    assert CAUSES[cause].lab in (labs or [""])
