"""The released device reuse diagram at any size and step, and each container's role in the graph."""

import re
from pathlib import Path

import pytest

from kubedev.api.objects import Container, Pod
from kubedev.lab import KubeletConfig, Lab, Machine, on, pods, tray
from kubedev.views.picture import Picture, Text
from tests.support.picture_checks import problems

GPU = "example.com/gpu"


def web(count: int) -> tuple[Machine, Pod]:
    def gpu_container(name: str, number: int, sidecar: bool = False) -> Container:
        return pods.container(name, {GPU: number}, {GPU: number}, sidecar)

    inits = [
        gpu_container("load", count // 2),
        gpu_container("proxy", count // 4, True),
        gpu_container("check", count // 2),
    ]
    return Machine.of(1, gpu=count), pods.pod(gpu_container("app", count // 4), init=inits, name="web")


def texts(picture: Picture) -> list[str]:
    return [mark.text for mark in picture.marks if isinstance(mark, Text)]


@pytest.mark.parametrize("count", [4, 8, 64])
@pytest.mark.parametrize("step", range(5))
def test_nothing_overlaps_or_is_truncated(count: int, step: int) -> None:
    picture = tray.draw(*web(count), step)
    assert problems(picture) == []
    assert not any("…" in text for text in texts(picture))
    assert picture.height <= 450 or count == 64


@pytest.mark.parametrize("count", [8, 64])
def test_side_by_side_comparison_has_a_clean_layout(count: int) -> None:
    case = web(count)
    picture = tray.side_by_side({"one": case, "two": case, "three": case}).picture
    assert problems(picture) == []
    assert len(picture.tables[0].rows) == 12


def test_rejected_container_shows_the_reason_and_nothing_runs() -> None:
    machine, pod = web(8)
    picture = tray.draw(machine.taken("d0 d1 d2"), pod)
    said = " ".join(texts(picture))
    assert "requested number of devices unavailable" in said
    assert "never runs; its record is left" in said
    assert "goes on running" not in said
    assert "The records hold" not in said


def test_reusable_devices_can_be_hidden() -> None:
    picture = tray.draw(*web(8), 2, tray=False)
    assert "tray" not in " ".join([picture.sentence, *texts(picture)])
    assert [row[1:5] for row in picture.tables[0].rows] == [
        ("load", "4", "d0, d1, d2, d3", "d4, d5, d6, d7"),
        ("proxy", "2", "d0, d1", "d4, d5, d6, d7"),
    ]
    assert not {"reused", "the tray, after it"} & set(picture.tables[0].columns)


def test_table_titles_and_column_names_use_different_text_keys() -> None:
    """Titles and column names share one catalog, so a shared key would put a title on a column."""
    code = "\n".join(path.read_text("utf-8") for path in Path("kubedev").rglob("*.py"))
    tables = re.findall(r'\bmake_table\(\s*"([\w.-]+)",\s*"([\w .-]+)"', code)
    assert len(tables) > 25
    assert {name for name, _ in tables} & {word for _, columns in tables for word in columns.split()} == set()


def test_log_shows_the_request_that_the_scheduler_counts() -> None:
    with Lab("asks", nodes=1, transport="memory") as lab:
        lab.plugin(GPU, devices=2, numa=1)
        one = pods.container("app", {}, {GPU: 2})
        lab.apply(pods.manifest(one, init=[pods.container("load", {}, {GPU: 1})], name="web"))
        assert "pod web example.com/gpu: 2" in repr(lab.log())


def test_graph_records_each_containers_role() -> None:
    with Lab("roles", nodes=1, transport="memory") as lab:
        lab.plugin(GPU, devices=8, numa=1)
        _, pod = web(8)
        lab.apply(pods.manifest(*pod.containers, init=pod.init_containers, name="web"))
        roles = {
            name: lab.graph().nodes[f"container web {name}"]["role"]
            for name in ("load", "proxy", "check", "app")
        }
        assert roles == {"load": "init", "proxy": "sidecar", "check": "init", "app": "app"}


def test_pod_is_defaulted_and_validated_before_it_is_drawn() -> None:
    machine = Machine.of(1, gpu=4)
    assert "counts 2" in tray.told(machine, pods.pod(pods.container("app", limits={GPU: 2})))[1][0]
    with pytest.raises(ValueError, match="Limit must be set"):
        tray.draw(machine, pods.pod(pods.container("app", {GPU: 2})))


@pytest.mark.parametrize(("scope", "names"), [("container", ["load", "app"]), ("pod", ["load"])])
def test_topology_manager_rejection_ends_the_steps(scope: str, names: list[str]) -> None:
    config = KubeletConfig(topology_manager_policy="single-numa-node", topology_manager_scope=scope)
    machine = Machine.set_up(config).listed("gpu", on(0, "a") + on(1, "b"))
    pod = pods.pod(pods.container("app", limits={GPU: 2}), init=[pods.container("load", limits={GPU: 1})])
    assert [turn.name for turn in tray.told(machine, pod)[0]] == names
    assert "Topology locality" in tray.draw(machine, pod).sentence
