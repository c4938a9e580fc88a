"""A cluster's diagrams and tables show the user's text as it was typed."""

import pytest
from bs4 import BeautifulSoup

from kubedev import Cluster
from kubedev.api.messages import Device
from kubedev.course.pod_manifest import pod_manifest
from kubedev.lab.tables import Rows


@pytest.fixture
def cluster():
    with Cluster(transport="memory") as cluster:
        yield cluster


def saved_html(widget):
    return widget.still()["text/html"]


def test_mathjax_is_told_to_skip_tables_and_saved_live_diagrams(cluster):
    typed = "From $5 to $6"
    for html in (Rows(("Price",), ((typed,),))._repr_html_(), saved_html(cluster.show(title=typed))):
        strings = BeautifulSoup(html, "html.parser").find_all(string=typed)
        assert strings
        assert all(string.find_parent(class_="mathjax_ignore") for string in strings)


def test_the_live_diagram_only_changes_its_font_for_an_id_that_looks_like_markup(cluster):
    def note(device, resource):
        cluster.start_plugin(resource, devices=[Device(device, "Healthy")])
        cluster.apply(pod_manifest(resource.partition("/")[2], {resource: 1}))
        page = BeautifulSoup(saved_html(cluster.show()), "html.parser")
        (found,) = [each for each in page.select("svg text") if f"holds {device}" in each.get_text()]
        return str(found)

    cluster.start_plugin("example.com/spare", devices=1)
    assert "mono" in note("**a**`b`", "example.com/odd")
    assert "mono" not in note("a_1", "example.com/plain")


def test_a_charts_hover_text_has_no_entity_that_plotly_cant_decode(cluster):
    cluster.start_plugin("example.com/gpu", devices=[Device('"<A>"', "Healthy")])
    cluster.advance(60)
    cluster.set_health('"<A>"', healthy=False)
    assert '"&lt;A&gt;"' in str(cluster.timeline().chart().to_dict()["data"])
