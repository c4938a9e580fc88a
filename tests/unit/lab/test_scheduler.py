"""Configuring a cluster's scheduler from a file, from pasted text, and with a custom plugin."""

from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest

from kubedev.api.manifests import ManifestError
from kubedev.cluster.history import History, HistoryError
from kubedev.lab.session import Lab
from kubedev.scheduler.configuration.errors import ConfigurationError
from tests.support.builders import pod_yaml

HEADER = "apiVersion: kubescheduler.config.k8s.io/v1\nkind: KubeSchedulerConfiguration\n"
PACKING = (
    HEADER
    + "profiles:\n- schedulerName: default-scheduler\n- schedulerName: packing\n  plugins:\n    score:\n"
    '      disabled: [{name: "*"}]\n      enabled: [{name: NodeResourcesFit}]\n  pluginConfig:\n'
    "  - name: NodeResourcesFit\n    args: {scoringStrategy: {type: MostAllocated}}\n"
)


def small_pod(name: str, scheduler: str = "default-scheduler") -> str:
    return pod_yaml(name, requests={"cpu": "1", "memory": "1Gi"}, schedulerName=scheduler)


def new_lab(**more: Any) -> Lab:
    return Lab("scheduler", transport="memory", plugins="thread", **more)


@pytest.fixture
def lab() -> Iterator[Lab]:
    with new_lab() as made:
        yield made


def node_of(lab: Lab, name: str) -> str:
    return lab.pod(name).node_name


def test_scheduler_configuration_is_read_from_a_file(tmp_path: Path) -> None:
    (tmp_path / "scheduler.yaml").write_text(PACKING, "utf-8")
    with new_lab(scheduler=tmp_path / "scheduler.yaml") as lab:
        for i in range(2):
            lab.apply(small_pod(f"p{i}", "packing"))
            lab.apply(small_pod(f"s{i}"))
        assert node_of(lab, "p0") == node_of(lab, "p1")
        assert lab.state.scheduler.queue.handles("packing")
        assert History.from_json(lab.history.to_json()).state == lab.state


def test_applying_a_configuration_restarts_the_scheduler(lab: Lab) -> None:
    loaded = lab.apply(small_pod("p", "packing"))
    assert node_of(lab, "p") == ""
    (note,) = (note for note in loaded.notes if "packing" in note)
    assert "default-scheduler" in note
    lab.apply(small_pod("other"))
    loaded = lab.apply(f"{PACKING}{small_pod('q', 'packing')}")
    assert loaded.notes == ()
    assert node_of(lab, "p") == node_of(lab, "q") != ""
    assert node_of(lab, "other") != ""


def test_invalid_configuration_changes_nothing(lab: Lab) -> None:
    before = lab.state
    with pytest.raises(ManifestError) as caught:
        lab.apply(f"{small_pod('p')}---\n{HEADER}parallelism: 0\n")
    assert "parallelism: Invalid value: 0: should be an integer value greater than zero" in str(caught.value)
    assert lab.state is before
    with pytest.raises(ConfigurationError, match="should be an integer value greater than zero"):
        Lab("scheduler", transport="memory", scheduler=f"{HEADER}parallelism: 0\n")
    assert lab.apply(small_pod("p")).pods  # The existing lab with that name is still open.


def test_custom_plugin_places_pods_and_its_exception_affects_only_one_pod() -> None:
    class LastNode:
        def score(self, state: None, pod: Any, node_info: Any) -> int:
            if pod.name == "bad":
                raise LookupError("no score")
            return 100 * (node_info.name == "gpu-node-2")

    text = f"{HEADER}profiles:\n- plugins: {{score: {{enabled: [{{name: LastNode, weight: 50}}]}}}}\n"
    for given in ({"scheduler": text}, {}):
        with new_lab(scheduler_plugins=[LastNode], **given) as lab:
            lab.apply(small_pod("p"))
            if given:
                assert node_of(lab, "p") == "gpu-node-2"
            lab.apply(small_pod("bad"))
            assert lab.pod("bad").conditions[0].reason == "SchedulerError"
            assert "LookupError: no score" in lab.pod("bad").conditions[0].message
            lab.apply(small_pod("next"))
            assert node_of(lab, "next") != ""
            with pytest.raises(HistoryError, match="cannot write a LastNode to JSON"):
                lab.history.to_json()
