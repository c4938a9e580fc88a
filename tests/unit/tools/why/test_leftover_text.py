"""kubedev reads all of a file, or says where it stopped."""

import json
import textwrap
from itertools import product

import pytest
import yaml

from kubedev import Cluster, cluster_from
from kubedev.__main__ import main
from kubedev.api.manifests import ManifestError, load
from tests.support.why_world import dump, node, pod
from tests.unit.tools.why.reports import mentions
from tests.unit.tools.why.test_shared_uids import changed


def as_list(*items):
    return {"apiVersion": "v1", "kind": "List", "items": list(items)}


JSON_FORMS = [
    lambda one: json.dumps([one], indent=2) + "\n",
    lambda one: json.dumps([one], indent=0) + "\n",
    lambda one: json.dumps([one]),
    lambda one: json.dumps(as_list(one), indent=4) + "\n",
    lambda one: json.dumps(one) + "\n",
]
WEB = changed(pod("web"), annotations={"note": "café ☕"})
ARRAY = json.dumps([WEB], indent=2, ensure_ascii=False) + "\n"
YAML = yaml.safe_dump(WEB, allow_unicode=True)
STARTS = [
    ARRAY,
    f"{ARRAY}[]\n",
    f"{YAML}...\n",
    f"# indented\n{textwrap.indent(YAML, '  ')}",
    f"---\n{ARRAY}",
]


def read(tmp_path, text):
    (tmp_path / "saved").write_text(text, "utf-8")
    return cluster_from(tmp_path / "saved", dump(tmp_path, node("n1")))


def test_json_arrays_and_objects_are_read_in_any_order(tmp_path):
    for forms in product(JSON_FORMS, repeat=3):
        text = "".join(form(pod(name)) for form, name in zip(forms, "abc", strict=True))
        cluster, manifests = read(tmp_path, text), load(text)
        assert cluster.pods == ("default/a", "default/b", "default/c"), text
        assert cluster.why()["certain"]
        assert [one.name for one in manifests.pods] == ["a", "b", "c"]


@pytest.mark.parametrize(("start", "between"), [("", ""), ("", "\n# the other pods\n"), ("[]\n", "\n")])
def test_large_arrays_are_read_too(tmp_path, start, between):
    large = changed(pod("a"), annotations={"note": "😀" * 200_000})
    cluster = read(tmp_path, start + json.dumps([large]) + between + json.dumps([pod("b")]))
    assert len(cluster.pods) == 2
    assert not mentions(cluster.why()["notes"], "YAML")


@pytest.mark.parametrize("start", STARTS)
@pytest.mark.parametrize("rest", [yaml.safe_dump([pod("other")]), "null\n", "[1] 4711\n"])
def test_other_text_is_named_with_its_line(tmp_path, capsys, start, rest):
    text = f"{start}\n# a comment\n{rest}"
    line = str(start.count("\n") + 3)
    cluster = read(tmp_path, text)
    assert cluster.pods == ("default/web",)
    assert mentions(cluster.why()["uncertain"], line, str(tmp_path / "saved"))
    assert main(["place", str(tmp_path / "dump.json"), "-f", str(tmp_path / "saved"), "--strict"]) == 2
    assert mentions(capsys.readouterr().out, line, str(tmp_path / "saved"))
    with Cluster(transport="memory") as simulated:
        assert mentions(simulated.apply(text).notes, line)


@pytest.mark.parametrize("start", STARTS)
@pytest.mark.parametrize("rest", ["", "\n\n  # a comment", "...", "... # the end\n\n", "---\n"])
def test_comments_and_closing_marks_are_not_left_over(tmp_path, start, rest):
    assert read(tmp_path, start + rest).why()["certain"]


@pytest.mark.parametrize("rest", ["@echo off", '[{"kind": "Po', '[{"kind": NaN}]'])
def test_text_that_was_never_read_cannot_get_a_file_rejected(tmp_path, rest):
    cluster = read(tmp_path, f"{ARRAY}[]\n{rest}")
    assert cluster.pods == ("default/web",)
    assert not cluster.why()["certain"]


def test_a_mistake_in_a_later_array_is_reported_with_its_line():
    wrong = json.dumps([pod("other", spec={"nodeSelecter": {}})])
    with pytest.raises(ManifestError, match=f"line {ARRAY.count(chr(10)) + 1}"):
        load(ARRAY + wrong)


def test_kubectl_still_applies_only_the_first_document():
    text = "# two pods\n" + "".join(f"  {json.dumps(pod(name))}\n" for name in "ab")
    with Cluster(transport="memory") as cluster:
        cluster.kubectl("apply -f -", stdin=text)
        assert [one.name for one in cluster.state.store.pods.values()] == ["a"]


def test_an_unindented_object_is_still_read_after_left_over_text(tmp_path):
    cluster = read(tmp_path, f"# two pods\n  {json.dumps(pod('a'))}\n[\n{json.dumps(pod('b'))}\n]\n")
    assert cluster.pods == ("default/a", "default/b")
    assert not cluster.why()["certain"]
