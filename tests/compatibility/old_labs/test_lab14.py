"""The released lab 14: its predictions' answers, its statements, and its exercise checks."""

from typing import Any

import pytest
import yaml

from kubedev.api.switches import CLAIMS_GATE
from kubedev.cluster.events import FromKubelet
from kubedev.kubelet.events import Ask
from kubedev.lab import KubeletConfig, Lab, own
from tests.compatibility.old_labs.exercises import FROZEN, Notebook, facts

NAME = "14-write-your-own-plugin"
GPU = "example.com/gpu"


def section(lab: Notebook, name: str) -> Any:
    """Run a section's cells up to its comparison, and return that cell's value."""
    cells = [id_ for id_ in lab.cells if id_.startswith(f"{name}-")]
    return lab.run(*cells[: cells.index(f"{name}-gap") + 1])


def test_empty_starter_class_fails_most_checks(lab: Notebook, capsys: pytest.CaptureFixture[str]) -> None:
    lab.run("see-yours", "see-run")
    # The release had 25 checks, of which the starter missed 19. The lab now also runs the utf-8 check.
    checks = [result.key for result in own.judge(lab.names["Mine"])]
    assert "utf-8" in checks
    assert len(checks) == 25 + 1
    assert f"not kept: {19 + 1}" in capsys.readouterr().out.replace("\n", " ")
    assert not lab.names["lab"].state.plugins


def test_published_answer_passes_all_checks_and_runs_a_pod(lab: Notebook) -> None:
    text = (FROZEN / "answers/14.md").read_text("utf-8")
    code = text.partition("    class Mine")[2].partition("Without the")[0]
    lab.run_code("class Mine" + code.replace("\n    ", "\n"))
    assert own.broken(lab.names["Mine"]) == []
    assert {one.outcome for one in own.judge(lab.names["Mine"])} == {"ok", "not asked"}
    lab.run("see-run")
    assert lab.names["lab"].pod("trainer").phase == "Running"


def test_each_missing_method_has_its_own_effect(lab: Notebook) -> None:
    assert facts(section(lab, "less")) == {
        "get_device_plugin_options": "waits",
        "list_and_watch": "waits",
        "get_preferred_allocation": "runs",
        "allocate": "is refused",
        "pre_start_container": "runs",
    }
    assert lab.names["ended"]["allocate"].reason == "UnexpectedAdmissionError"


def test_the_same_class_is_served_over_grpc_and_in_memory(
    lab: Notebook, capsys: pytest.CaptureFixture[str]
) -> None:
    lab.run("less-scene", "less-wires")
    assert capsys.readouterr().out.split("\n")[:2] == [
        "memory  g0,g1   in memory",
        "grpc    g0,g1   on a real socket",
    ]


def test_preference_never_overrides_topology(lab: Notebook) -> None:
    assert facts(section(lab, "where")) == {"none": "g2,g3", "single_numa_node": "g0,g2"}

    def asked(policy: str) -> set[str]:
        history = lab.names[policy].history
        events = (history[index].event for index in range(history.first, len(history)))
        asks = (event.effect for event in events if isinstance(event, FromKubelet))
        return {effect.call.method for effect in asks if isinstance(effect, Ask)}

    assert asked("none") - asked("single") == {"GetPreferredAllocation"}


def test_unhealthy_device_lowers_allocatable_and_its_pod_keeps_running(
    lab: Notebook, capsys: pytest.CaptureFixture[str]
) -> None:
    lab.run("health-scene", "health-run", "health-wrong")
    node = lab.names["lab"].node()
    assert (node.capacity[GPU].value(), node.allocatable[GPU].value()) == (2, 1)
    assert lab.names["lab"].pod("trainer").phase == "Running"
    assert "health 'healthy' counts as unhealthy" in capsys.readouterr().out


def test_two_shares_can_come_from_one_card(lab: Notebook, capsys: pytest.CaptureFixture[str]) -> None:
    assert facts(section(lab, "slices")) == {"the_node_says": "8", "cards_that_it_gets": "one or two"}
    lab.run("slices-strict", "slices-refused")
    said = capsys.readouterr().out
    assert "UnexpectedAdmissionError" in said
    assert "maximum request size for shared resources is 1; found 2" in said
    assert any(line.startswith("allocate-all: ") for line in own.broken(lab.names["Strict"]))


def test_card_in_two_pools_is_allocated_twice(lab: Notebook) -> None:
    assert facts(section(lab, "pools")) == {"b": "runs, with a card of a's"}
    assert own.broken(lab.names["dpdk"]) == own.broken(lab.names["kernel"]) == []


def test_allocatable_after_kills_duplicates_and_restarts(lab: Notebook) -> None:
    gap = lab.run("again-predict", "again-scene", "again-cases", "again-run")
    assert facts(gap) == {
        "it is killed": "0",
        "it is started twice": "2",
        "of the two the first one is killed": "0",
        "the kubelet restarts": "2",
        "the kubelet restarts, and it does not notice": "0",
    }


def test_killed_plugin_keeps_its_capacity_for_five_minutes(lab: Notebook) -> None:
    lab.run("again-predict", "again-scene", "again-cases")
    with Lab("killed", nodes=1, transport="memory") as there:
        lab.names["killed"](there)
        for seconds, capacity in ((0, 2), (299, 2), (20, 0)):
            there.advance(seconds)
            assert there.node().capacity[GPU].value() == capacity


def test_generated_daemon_set_is_accepted_by_the_api_server(tmp_path: Any) -> None:
    text = own.daemon_set(_Shipped)
    config_map, daemon_set = yaml.safe_load_all(text)
    file = tmp_path / "plugin.py"
    file.write_text(config_map["data"]["plugin.py"], "utf-8")
    names: dict[str, Any] = {}
    exec(file.read_text("utf-8"), names)
    assert file.read_text("utf-8").startswith(f"from typing import Any\nGPU = {GPU!r}\n\n")
    assert own.broken(names["_Shipped"]) == []
    mounts = daemon_set["spec"]["template"]["spec"]["containers"][0]["volumeMounts"]
    assert {"name": "sockets", "mountPath": "/var/lib/kubelet/device-plugins"} in mounts
    with Lab("daemon", nodes=2, transport="memory") as lab:
        lab.apply(yaml.safe_dump(daemon_set))
        assert len(lab.state.store.workloads) == 1


class _Shipped:
    resource = GPU

    def get_device_plugin_options(self) -> Any:
        return {}

    def list_and_watch(self) -> Any:
        return ["g0"]

    def allocate(self, device_ids: Any) -> Any:
        return {"envs": {"CARDS": ",".join(device_ids)}}


def test_counts_labels_and_names_each_meet_different_requirements(lab: Notebook) -> None:
    lab.run(*(id_ for id_ in lab.cells if id_.startswith("wish-")))
    came = {
        way: [good for good, *_ in lab.names[way].values()] for way in ("by_count", "by_label", "by_name")
    }
    assert came == {
        "by_count": [False, False, False, False],
        "by_label": [True, True, False, True],
        "by_name": [True, True, False, False],
    }


def test_claim_meets_every_requirement_except_the_strongest(lab: Notebook) -> None:
    lab.run(*(id_ for id_ in lab.cells if id_.startswith("wish-")))
    assert facts(section(lab, "claim")) == {
        "an A100": "yes",
        "at least 40Gi": "yes",
        "two on one switch": "yes",
        "the strongest": "no",
    }


def test_unallocatable_claim_is_unresolvable_and_a_missing_attribute_is_an_error(
    lab: Notebook, capsys: pytest.CaptureFixture[str]
) -> None:
    lab.run(*(id_ for id_ in lab.cells if id_.startswith("wish-")))
    section(lab, "claim")
    capsys.readouterr()
    table = lab.run("claim-misfit")
    said = capsys.readouterr().out
    assert "3 cannot allocate all claims" in said
    assert "3 Preemption is not helpful for scheduling" in said
    assert len(table.rows) == 12
    lab.run("claim-errors")
    assert [line.rpartition(": ")[2] for line in capsys.readouterr().out.splitlines()] == ["colour", "model"]


def test_claims_are_off_without_their_feature_gate() -> None:
    assert CLAIMS_GATE == "DynamicResourceAllocation"
    assert CLAIMS_GATE not in KubeletConfig().all_switches
    with Lab("off", nodes=1, transport="memory", config=KubeletConfig()) as lab:
        lab.plugin(GPU, 1)
        with pytest.raises(ValueError, match="DynamicResourceAllocation"):
            lab.driver(GPU)


TAKING_TURNS = """
class Fair(Fair):
    def get_preferred_allocation(self, available, must_include, size):
        turns = sorted(available, key=lambda one: one.partition("::")[2])
        return [*must_include, *(one for one in turns if one not in must_include)][:size]
"""


@pytest.mark.parametrize(
    ("name", "answer", "said"),
    [
        ("one", "Hiding.list_and_watch = lambda self: ['g0']", "a pod that asks for 2"),
        (
            "one",
            "Hiding.list_and_watch = lambda self: [{'id': 'g0'}, {'id': 'g1', 'health': 'healthy'}]",
            "red",
        ),
        ("one", "Hiding.list_and_watch = lambda self: ['g0', 'g2']", "without g1"),
        ("two", TAKING_TURNS, "six, three end, one comes"),
        (
            "two",
            "Fair.get_preferred_allocation = lambda self, a, must, size: sorted(a)[::-1][:size]",
            "one pod of 2",
        ),
        ("three", "split = lambda cards, pools: {name: [] for name in pools}", "dpdk, kernel"),
    ],
)
def test_wrong_answer_is_rejected_with_the_failing_case(
    lab: Notebook, name: str, answer: str, said: str
) -> None:
    checked = lab.exercise(name, answer)
    assert not checked
    assert any(said in sentence for sentence in checked.broken)
