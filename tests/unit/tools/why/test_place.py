"""`kubedev place` and `cluster_from`: many pods on the nodes of a dump."""

import json
import re
from pathlib import Path
from xml.etree import ElementTree

import pytest

from kubedev import cluster_from
from kubedev.__main__ import main
from kubedev.views.picture import Picture
from kubedev.views.scheduling.bulk_placement import placing_picture
from kubedev.views.widgets.live import LivePicture
from tests.support.why_world import GPU, Values, dump, node, pod
from tests.unit.tools.why.reports import mentions

JOB = """
apiVersion: batch/v1
kind: Job
metadata: {name: train}
spec:
  completions: 7
  parallelism: 7
  template:
    spec:
      restartPolicy: Never
      containers: [{name: c, image: i, resources: {requests: {cpu: 100m}, limits: {nvidia.com/gpu: 2}}}]
"""
MOST_ALLOCATED: Values = {
    "apiVersion": "kubescheduler.config.k8s.io/v1",
    "kind": "KubeSchedulerConfiguration",
    "profiles": [
        {
            "pluginConfig": [
                {
                    "name": "NodeResourcesFit",
                    "args": {
                        "scoringStrategy": {
                            "type": "MostAllocated",
                            "resources": [{"name": GPU, "weight": 5}],
                        }
                    },
                }
            ]
        }
    ],
}


@pytest.fixture
def job(tmp_path: Path) -> str:
    (tmp_path / "job.yaml").write_text(JOB, "utf-8")
    return str(tmp_path / "job.yaml")


def test_job_fills_the_free_devices_and_reports_the_remaining_pods(
    job: str, tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    path = dump(tmp_path, node("a", gpu="8"), node("b", gpu="4"), node("c"), pod("q", on="a", gpu="4"))
    assert main(["place", path, "-f", job, "--json"]) == 1
    found = json.loads(capsys.readouterr().out)
    assert found["version"] == "kubedev.place/v1"
    assert sorted(found["placed"].values()) == ["a", "a", "b", "b"]
    assert list(found["left"]) == ["default/train-4", "default/train-5", "default/train-6"]
    message = "0/3 nodes are available: 3 Insufficient nvidia.com/gpu."
    assert all(text.startswith(message) for text in found["left"].values())
    a = next(one for one in found["nodes"] if one["node"] == "a")
    assert a["resources"][GPU] == {"before": 4, "after": 8, "allocatable": 8}
    assert main(["place", path, "-f", job]) == 1
    out = capsys.readouterr().out
    assert mentions(out.splitlines()[0], "4", "7")
    assert "4 -> 8 of 8" in out
    assert mentions(out, "3", *found["left"])
    assert main(["place", dump(tmp_path, node("a", gpu="14")), "-f", job]) == 0


def test_unplaced_pods_show_node_usage_and_preemption_victims(
    job: str, tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    low, twin = pod("low", "b", {"priority": -5}, gpu="2"), pod("train-3", "a", gpu="1")
    path = dump(tmp_path, node("a", gpu="1"), node("b", gpu="2"), low, twin)
    assert main(["place", path, "-f", job]) == 1
    out = capsys.readouterr().out
    assert mentions(out.splitlines()[0], "0", "7")
    rows = {line.split()[0]: line for line in out.splitlines() if " of " in line}
    assert "1 -> 1 of 1" in rows["a"]
    assert "2 -> 2 of 2" in rows["b"]
    assert mentions(out, "default/low", "-5", "b")
    assert mentions(out, "default/train-3", "a")
    main(["place", path, "-f", job, "--json"])
    found = json.loads(capsys.readouterr().out)
    evicts = {"node": "b", "evicts": [{"pod": "default/low", "priority": -5}]}
    assert list(found["preemption"].values()) == [evicts] * 7
    assert found["running"] == {"default/train-3": "a"}


def test_scoring_strategy_decides_whether_all_pods_fit(tmp_path: Path) -> None:
    nodes = [node("a", gpu="4"), node("b", gpu="4"), node("c", gpu="2")]
    (tmp_path / "scheduler.json").write_text(json.dumps(MOST_ALLOCATED), "utf-8")
    sizes = [pod("two", gpu="2"), pod("four", gpu="4"), pod("last", gpu="4")]
    path = dump(tmp_path, *nodes, *sizes)
    plain, packed = cluster_from(path), cluster_from(path, tmp_path / "scheduler.json")
    names = ("two", "four", "last")
    spread = plain.place([plain.pod(name) for name in names])
    assert dict(spread.placed) == {"default/two": "a", "default/four": "b"}
    assert list(spread.left) == ["default/last"]
    most = packed.place([packed.pod(name) for name in names])
    assert most.placed["default/two"] == "c"
    assert not most.left


def test_cluster_from_a_dump_can_be_queried_in_python(tmp_path: Path) -> None:
    cluster = cluster_from(dump(tmp_path, node("a", gpu="1"), pod("q", on="a", gpu="1"), pod("p", gpu="1")))
    assert all(fact in repr(cluster) for fact in ("1 node", "2 pods", "v1.32.10"))
    assert [info.name for info in cluster.nodes] == ["a"]
    assert cluster.nodes[0].requested.get(GPU) == 1
    assert cluster.decide("p").message.startswith("0/1 nodes are available")
    assert cluster.why("p")["pods"][0]["groups"][0]["closest"] == "a"
    assert "default/q (1)" in repr(cluster.why("p"))
    with pytest.raises(ValueError, match="nobody"):
        cluster.why("nobody")


def texts(drawn: Picture) -> list[str]:
    return list(ElementTree.fromstring(f"<g>{drawn.marks[0].svg}</g>").itertext())


def test_placement_diagram_counts_the_nodes_that_it_omits(job: str, tmp_path: Path) -> None:
    cluster = cluster_from(dump(tmp_path, node("a", gpu="8"), node("b", gpu="4")))
    placement = cluster.place(job)
    assert isinstance(placement.picture(), LivePicture)
    drawn = placing_picture(placement.nodes, placement.resources, len(placement.placed), placement.reasons)
    assert re.findall(r"\d+", drawn.sentence) == ["6", "2", "1"]  # pods placed, nodes used, pods not placed
    assert {"a", "b", "+4", "+2"} <= set(texts(drawn))
    many = [(before, after, 1) for before, after, _ in placement.nodes] * 30
    assert any("24 more" in text for text in texts(placing_picture(many, placement.resources, 60, {})))
    assert len(placing_picture(many, placement.resources, 60, {}).tables[0].rows) == 60
