"""The released lab 13: its predictions' answers, its statements, and its exercise checks."""

from typing import Any

import pytest

from kubedev.api.podresources import ListPodResourcesRequest, ListPodResourcesResponse
from kubedev.compat.old_views.node.cpus import came
from kubedev.core import device_manager
from kubedev.kubelet.pod_resources import handle_request
from kubedev.lab import Machine, cpus, numa
from tests.compatibility.old_labs.exercises import Notebook, answers, facts
from tests.support.picture_checks import problems

NAME = "13-cpus-are-not-devices"
RIGHT = answers(NAME)


def exclusive_cpus(lab: Notebook, count: int, **settings: Any) -> str:
    machine = Machine.set_up(cpus.settings(**settings))
    return cpus.of(machine.after(lab.names["asks"]("p", count)), "p")


def test_three_cpus_are_a_whole_core_plus_one_from_a_partly_used_core(lab: Notebook) -> None:
    lab.run("which-predict", "which-run")
    assert facts(lab.run("which-gap")) == {"it_gets": "2,6,8"}


@pytest.mark.parametrize(("count", "own"), [(6, "1,3,5,7,9,11"), (5, "2,4,6,8,10"), (2, "2,8")])
def test_largest_units_are_taken_first_from_the_fullest_socket(lab: Notebook, count: int, own: str) -> None:
    assert exclusive_cpus(lab, count) == own


def test_exclusive_cpu_can_share_its_core(lab: Notebook, capsys: pytest.CaptureFixture[str]) -> None:
    lab.run("which-predict", "which-run", "which-gap", "which-graph")
    assert "core 0 {'CPU 0': 'shared', 'CPU 6': 'trainer'}" in capsys.readouterr().out


def test_only_the_topology_manager_keeps_cpus_on_one_numa_node(lab: Notebook) -> None:
    lab.run("which-predict", "which-run", "which-large")
    details = lab.names["large"].kubelet.config.cpus_of_machine.details

    def nodes(policy: str) -> set[int]:
        config = cpus.settings(
            cores=32, dealt=False, reserved="0,64", topology_manager_policy=policy, options=""
        )
        after = Machine.set_up(config).after(lab.names["asks"]("first", 6), lab.names["asks"]("t", 57))
        return set(details.keep_only(cpus.parse_cpus(cpus.of(after, "t"))).ids("numa_node"))

    assert (nodes("none"), nodes("best-effort")) == ({0, 1}, {1})


def test_shared_pool_loses_exclusive_cpus_and_includes_reserved_ones(lab: Notebook) -> None:
    lab.run("see-show")
    web, trainer = lab.names["web"], lab.names["trainer"]
    after = Machine.set_up(cpus.settings()).after(web, trainer)
    assert cpus.cgroup(after, "web")["main"]["cpuset.cpus"] == "0,2,4,6,8,10"
    shared = Machine.set_up(cpus.settings(cpu_manager_policy="none", reserved="")).after(web, trainer)
    assert cpus.of(shared, "trainer") == "shared"


def test_only_guaranteed_whole_cpu_containers_get_exclusive_cpus(lab: Notebook) -> None:
    lab.run("which-predict", "which-run", "own-predict", "own-scene", "own-run")
    assert facts(lab.run("own-gap")) == {
        "2, no memory limit": "shared",
        "1500m": "shared",
        "2000m": "its own",
        "limits only": "its own",
        "a proxy without limits": "shared",
        "a proxy with limits": "its own",
        "a GPU and nothing else": "shared",
    }
    qos = {
        name: came(lab.names["empty"], pod)[1][0].qos.qos_class for name, pod in lab.names["comers"].items()
    }
    assert qos["2, no memory limit"] == qos["a proxy without limits"] == "Burstable"
    assert (qos["1500m"], qos["a GPU and nothing else"]) == ("Guaranteed", "BestEffort")


def test_distribute_across_numa_uses_the_fewest_nodes(lab: Notebook) -> None:
    lab.run("knob-predict", "knob-turn")
    assert facts(lab.run("knob-gap")) == {"three": 1, "five": 1, "eight": 2}


@pytest.mark.parametrize(
    ("option", "reserved", "own"),
    [
        ("", "0", "2,6,8"),
        ("", "0,6", "2,4,8"),
        ("distribute-cpus-across-cores", "0", "2,4,6"),
        ("distribute-cpus-across-cores", "0,6", "2,4,8"),
        ("distribute-cpus-across-numa", "0", "1,3,7"),
        ("distribute-cpus-across-numa", "0,6", "1,3,7"),
        ("distribute-cpus-across-numa", "0,1", "2,6,8"),
    ],
)
def test_allocated_cpus_depend_on_options_and_reservation(
    lab: Notebook, option: str, reserved: str, own: str
) -> None:
    assert exclusive_cpus(lab, 3, options=option, reserved=reserved) == own


def test_full_pcpus_only_rejects_three_cpus(lab: Notebook) -> None:
    machine = Machine.set_up(cpus.settings(options="full-pcpus-only"))
    (decision,) = came(machine, lab.names["asks"]("p", 3))[1]
    assert decision.refusal is not None
    assert decision.refusal.reason == "SMTAlignmentError"
    assert decision.error == "SMT Alignment Error: requested 3 cpus not multiple cpus per core = 2"


def test_cache_socket_and_strict_reservation_options_take_effect(lab: Notebook) -> None:
    lab.run("multiples-more-scene", "multiples-more")
    got = {name: machine.after(pod) for name, (machine, pod) in lab.names["more"].items()}
    own = {name: cpus.of(after, lab.names["more"][name][1].name) for name, after in got.items()}
    assert own["8 CPUs, two caches"] == "1-4,9-12"
    assert own["prefer-align-cpus-by-uncorecache"] == "4-7,12-15"
    assert own["align-by-socket"] == "4-5,12-13"
    assert not got["4 CPUs, restricted"].kubelet.pods["trainer"].active
    assert got["align-by-socket"].kubelet.pods["trainer"].active
    shared = [
        cpus.cgroup(got[name], "web")["main"]["cpuset.cpus"]
        for name in ("a pod that shares", "strict-cpu-reservation")
    ]
    assert shared == ["0-11", "1-11"]


def test_alpha_options_need_a_gate_and_static_policy_needs_a_reservation(
    lab: Notebook, capsys: pytest.CaptureFixture[str]
) -> None:
    lab.run("multiples-gate")
    first, *others, last = capsys.readouterr().out.splitlines()
    assert first == "full-pcpus-only: starts"
    assert all("Alpha-level Options not enabled" in line for line in others)
    assert len(others) == 5
    assert "unable to determine reserved CPU resources" in last


def test_cpus_are_enforced_by_cgroups_and_not_by_a_plugin(lab: Notebook) -> None:
    lab.run("mount-predict", "mount-scene", "mount-calls", "mount-files")
    assert facts(lab.run("mount-gap")) == {
        "calls_to_a_plugin_for_CPUs": 0,
        "device_nodes_for_CPUs": 0,
        "quota_of_CPU_time": "two CPUs' worth",
        "what_keeps_it_on_them": "a file of its cgroup",
    }
    files = lab.names["files"]
    assert (files["trainer"]["cpu.weight"], files["web"]["cpu.weight"]) == ("79", "20")
    assert files["web"]["cpu.max"] == "max 100000"
    assert lab.names["called"] == ["gpu"]


def test_pod_resources_reports_exclusive_cpus(lab: Notebook) -> None:
    lab.run("mount-scene")
    (kubelet,) = lab.run_code("lab.state.kubelets.values()")
    said = handle_request(kubelet, ListPodResourcesRequest())[1]
    assert isinstance(said, ListPodResourcesResponse)
    assert {pod.name: pod.containers[0].cpu_ids for pod in said.pod_resources} == {
        "trainer": (1, 5),
        "web": (),
    }


def test_cpus_memory_and_devices_share_one_topology_hint(
    lab: Notebook, capsys: pytest.CaptureFixture[str]
) -> None:
    lab.run("hint-scene", "hint-predict", "hint-run")
    assert facts(lab.run("hint-gap")) == {
        "none": "admitted", "best-effort": "admitted", "restricted": "refused", "single-numa-node": "refused",
    }  # fmt: skip
    machine = lab.names["machine"]
    assert set(numa.admitted(machine, cpu=3, memory=8, gpu=1).values()) == {"admitted"}
    assert numa.admitted(machine, cpu=3, memory=16, gpu=1)["restricted"] == "refused"
    assert numa.admitted(machine, cpu=3, memory=15, gpu=1)["restricted"] == "admitted"
    hints = {each.resource: each for each in machine.hints(cpu=4, memory=8, gpu=1)}
    assert set(hints) == {"cpu", "memory", "example.com/gpu"}
    after = {
        policy: machine.admit(numa.pod_asking("t", {"cpu": 4, "memory": 8, "gpu": 1}), policy)[0]
        for policy in ("none", "best-effort")
    }
    assert (after["none"].held_by("t"), cpus.of(after["none"], "t", "c1")) == (("a0",), "1,3,5,7")
    assert set("246") < set(cpus.of(after["best-effort"], "t", "c1"))
    lab.run("hint-reserved")
    starts, error = capsys.readouterr().out.splitlines()[-2:]
    assert starts == "kubeReserved 0 + systemReserved 924Mi + evictionHard 100Mi: starts"
    assert error.startswith("kubeReserved 1Gi + systemReserved 924Mi + evictionHard 100Mi: ")
    assert 'the total amount "1Gi" of type "memory" is not equal to the value "2Gi"' in error


def test_cpu_and_memory_policy_names_are_capitalized_differently() -> None:
    assert "unknown policy" in cpus.start_error(cpus.settings(cpu_manager_policy="Static"))
    assert "unknown policy" in cpus.start_error(cpus.settings(memory=16, memory_manager_policy="static"))


def test_incompatible_changes_stop_the_kubelet_from_starting(
    lab: Notebook, capsys: pytest.CaptureFixture[str]
) -> None:
    picture = lab.run("files-scene", "files-predict", "files-cases", "files-run").picture
    assert (problems(picture), picture.sentence) == ([], "3 of 6 kubelets start.")
    assert 'configured policy "none" differs' in repr(picture.tables)
    assert facts(lab.run("files-gap")) == {
        "nothing has changed": "starts",
        "policy is none now": "does not",
        "0 and 4 are reserved now": "starts",
        "0 and 6 are reserved now": "does not",
        "a socket is gone": "does not",
        "a new option spreads CPUs": "starts",
    }
    lab.run("files-more")
    none, cut_off, strict, memory, deleted = capsys.readouterr().out.splitlines()[-5:]
    assert 'configured policy "static" differs from state checkpoint policy "none"' in none
    assert "cut off: could not restore state from checkpoint: unexpected end of JSON input" in cut_off
    assert 'some of strictly reserved cpus: "0" are present in defaultCpuSet' in strict
    assert "delete the memory manager checkpoint file" in memory
    assert deleted == "the file deleted: starts"


def test_restart_keeps_assignments_and_applies_a_new_reservation(lab: Notebook) -> None:
    lab.run("files-scene")
    after = lab.run_code("was.restarted(cpus.settings(reserved='0,4')).after(*was.pods)")
    assert cpus.of(after, "trainer") == "2,6,8"
    assert 4 not in after.kubelet.cpus.available


def test_corrupt_device_checkpoint_starts_empty() -> None:
    assert device_manager.restart("{", 0.0).pod_devices == {}


# Exercises


@pytest.mark.parametrize(
    ("change", "sentence"),
    [
        ('mended["a"] = [container("main", {"cpu": 2}, {"cpu": 2})]', "pod a: your answer gives {'main': 0}"),
        (
            'mended["b"] = [container("main", limits={"cpu": 3, "memory": "1Gi"})]',
            "pod b: your answer gives {'main': 3}",
        ),
        ('mended["c"].pop()', "pod c: your answer gives {'main': 2}"),
        (
            'mended["c"][1] = container("proxy", limits={"cpu": 1, "memory": "64Mi"})',
            "pod c: your answer gives {'main': 2, 'proxy': 1}",
        ),
        (
            'mended["d"] = [container("main", limits={"cpu": 2, "memory": "1Gi"})]',
            "pod d: your answer gives {'main': 2}",
        ),
        ("mended = {}", "pod a: your answer raised KeyError"),
    ],
)
def test_exercise_one_rejects_wrong_answers(lab: Notebook, change: str, sentence: str) -> None:
    assert sentence in "\n".join(lab.exercise("one", f"{RIGHT[0]}\n{change}").broken)


@pytest.mark.parametrize(
    ("sizes", "after"),
    [
        ([12], [12, 0]),
        ([6, 6], [12, 0]),
        ([4, 4, 4], [12, 0]),
        ([4, 2, 2, 2, 2], [12, 8]),
        ([6], [6, 6]),
        ([3, 3, 3, 3], ["a pod is refused at once"]),
        ([2] * 7, [14, 0]),
        ([1.5] * 8, [0, 0]),
    ],
)
def test_exercise_two_rejects_wrong_answers(lab: Notebook, sizes: list[int], after: list[object]) -> None:
    assert f"your answer gives {after}" in "\n".join(lab.exercise("two", f"sizes = {sizes}").broken)


@pytest.mark.parametrize(("size", "left"), [(6, 6), (8, 0)])
def test_six_cpu_pod_survives_a_restart_and_eight_does_not(lab: Notebook, size: int, left: int) -> None:
    lab.run("two-scene")
    assert lab.run_code(f"held([{size}])") == [size, left]


@pytest.mark.parametrize(
    ("body", "wrong"),
    [
        (
            "''",
            [
                "none to static",
                "static to none",
                "0,8 reserved",
                "6 CPUs less",
                "a CPU more",
                "6 less, 0,2 reserved",
            ],
        ),
        (
            "'' if file['policyName'] == now['policy'] else 'policy'",
            ["0,8 reserved", "6 CPUs less", "a CPU more", "6 less, 0,2 reserved"],
        ),
        (
            "'policy' if file['policyName'] != now['policy'] else "
            "'' if now['reserved'] <= cpus.parse_cpus(file['defaultCpuSet']) else 'reserved'",
            ["none, as it was", "6 CPUs less", "a CPU more"],
        ),
    ],
)
def test_exercise_three_rejects_wrong_answers(lab: Notebook, body: str, wrong: list[str]) -> None:
    said = lab.exercise("three", f"def blocker(file, now):\n    return {body}").broken
    assert [sentence.partition(":")[0] for sentence in said] == wrong


def test_exercise_three_expectations_match_the_kubelet(lab: Notebook) -> None:
    lab.exercise("three")
    kinds = {"differs": "policy", "not all reserved": "reserved", "doesn't match": "cpus"}
    machines = {"static": lab.names["kept"], "none": Machine.set_up(cpus.settings(cpu_manager_policy="none"))}
    for name, ((file, now), right) in lab.names["cases"].items():
        threads = {12: (2, 3, 2), 6: (1, 3, 2), 13: (1, 13, 1)}[len(now["cpus"])]
        config = cpus.settings(
            *threads, reserved=cpus.format_cpus(now["reserved"]), cpu_manager_policy=now["policy"]
        )
        error = cpus.start_error(config, machines[file["policyName"]])
        said = next((kind for words, kind in kinds.items() if words in error), error)
        assert (name, said) == (name, right)


def test_exercise_two_requires_every_pod_to_run(lab: Notebook) -> None:
    assert "a pod is refused at once" in repr(lab.exercise("two", "sizes = [2] * 6 + [12]"))


@pytest.mark.parametrize(
    ("option", "reserved", "own"),
    [
        ("packed, the default", "0", "2,6,8"),
        ("packed, the default", "0,6", "2,4,8"),
        ("distribute-cpus-across-numa", "0,1", "2,6,8"),
        ("distribute-cpus-across-numa", "0", "1,3,7"),
    ],
)
def test_the_controls_choose_the_cpus(lab: Notebook, option: str, reserved: str, own: str) -> None:
    lab.run("knob-turn")
    drawn = lab.names["turned"](lab.names["choices"][option], reserved, 3)
    assert drawn.tables[0].rows[-1][-1] == f"{own} its own"
