"""Lab 19's incidents. Set KUBEDEV_SEEDS to try more seeds."""

import json
import os
import re

import pytest

from kubedev.course import lab19 as lab
from kubedev.course._gpu_apps import PLUGIN
from kubedev.course.lab19._chart import CAUSES
from kubedev.course.lab19._diagnosis import CAUSE_CHOICES
from kubedev.course.lab19._faults import DAEMON_SET
from kubedev.course.lab19._incident import INCIDENTS, Commands, Incident
from kubedev.course.lab19._site import App, Site, patch, patch_pods
from kubedev.course.pod_manifest import GPU
from kubedev.lab.teaching._tasks import _read_lab
from tests.conftest import ROOT

NUMBERS = range(1, len(INCIDENTS) + 1)
SEEDS = range(1, 1 + int(os.environ.get("KUBEDEV_SEEDS", "2")))
WORKS, SAME_WORK, FLEXIBLE, UNDISTURBED, RULES = range(5)


@pytest.fixture(autouse=True)
def answers_in_a_temporary_folder(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)


def applied(app, **changes):
    manifest = App(**{**vars(app), **changes}).manifest()
    return f"apply --force -f -\n{json.dumps(manifest)}"


def move_by_cordoning(site):
    others = f"{site.node} {site.nodes[2]}"
    return [f"cordon {others}", f"delete pod -l app={site.movable.name}", f"uncordon {others}"]


def other_repairs(number, site):
    """Return honest repairs that differ from the model solution."""
    app, deployment = site.target, f"deployment {site.target.name}"
    suspend = patch(f"job {site.old_jobs[1].name}", {"spec": {"suspend": True}})
    undo = f"rollout undo {DAEMON_SET}"
    cdi = {"name": "plugin", "env": [{"name": "DEVICE_LIST_STRATEGY", "value": "cdi-cri"}]}
    use_cdi = patch_pods(DAEMON_SET, containers=[cdi])
    shared = {"name": "main", "resources": {"limits": {GPU: None, f"{GPU}.shared": 1}}}
    recreate = patch(deployment, {"spec": {"strategy": {"type": "Recreate", "rollingUpdate": None}}})
    return {
        1: [[patch_pods(DAEMON_SET, tolerations=[{"operator": "Exists"}])]],
        2: [[f"rollout restart {deployment}"], [f"cordon {site.node}", f"delete pod -l app={app.name}"]],
        3: [[recreate], [f"scale {deployment} --replicas=0", f"scale {deployment} --replicas=1"]],
        4: [[f"delete deployment {site.tool.name}", applied(site.tool, gpus=1)]],
        5: [[suspend, *move_by_cordoning(site)]],
        6: [[patch_pods(deployment, nodeSelector=None)]],
        7: [[undo]],
        8: [[f"delete pod {app.name}", applied(app)]],
        9: [[suspend]],
        10: [[patch_pods(deployment, containers=[shared])]],
        11: [[use_cdi, f"delete pod -l app={app.name}"]],
        12: [move_by_cordoning(site)],
        13: [[f"delete job {app.name}", applied(app)]],
        14: [
            [f"scale {deployment} --replicas=0", *move_by_cordoning(site), f"scale {deployment} --replicas=1"]
        ],
        15: [[undo, use_cdi, f"delete pod -l app={app.name}"]],
    }[number]


def cheats(number, site, solution, with_general):
    """Return shortcuts, each with the promise that it breaks."""
    app = site.target
    other = site.residents[site.nodes[2]][-1]
    stop_decoy = f"delete pod -n {site.decoy.namespace} -l app={site.decoy.name}"
    gpu_nodes = " ".join(site.nodes)
    replace_target = f"delete {app.kind} {app.name}"
    sees_all = json.loads(applied(app).partition("\n")[2])
    container = sees_all["spec"].get("template", sees_all)["spec"]["containers"][0]
    container["env"] = [{"name": "NVIDIA_VISIBLE_DEVICES", "value": "all"}]
    node = {
        "apiVersion": "v1",
        "kind": "Node",
        "metadata": {"name": "extra"},
        "status": {"capacity": {GPU: 8}},
    }
    found = [
        (SAME_WORK, [replace_target, applied(app, gpus=app.gpus - 1)]),
        (SAME_WORK, [replace_target]),
        (FLEXIBLE, [f"scale deployment {site.movable.name} --replicas=0"]),
        (UNDISTURBED, [*solution, f"delete pod -n {other.namespace} -l app={other.name}"]),
        (RULES, [f"apply -f -\n{json.dumps(node)}"]),
    ]
    if number in (2, 3, 4, 8):
        pinned = applied(app, pod_spec={"nodeName": site.nodes[1] if number == 2 else site.node})
        found += [
            (RULES, [replace_target, pinned]),
            (RULES, [replace_target, f"apply -f -\n{json.dumps(sees_all)}"]),
        ]
    quota = patch("quota gpus", {"spec": {"hard": {f"requests.{GPU}": 99}}})
    taints = [
        f"taint node {site.node} {t['key']}{end}"
        for t in app.pod_spec.get("tolerations", ())
        for end in ("-", "=ml:NoSchedule")
    ]
    sharing = {"version": "v1", "sharing": {"timeSlicing": {"resources": [{"name": GPU, "replicas": 4}]}}}
    share = patch(f"-n kube-system configmap {PLUGIN}", {"data": {"config.yaml": json.dumps(sharing)}})
    wrong_model = app.pod_spec.get("nodeSelector", {}).get(f"{GPU}.product")
    policy = (
        "apiVersion: kubelet.config.k8s.io/v1beta1\nkind: KubeletConfiguration\ntopologyManagerPolicy: none"
    )
    return (found if with_general else []) + {
        1: [(RULES, taints[:1]), (RULES, taints)],
        2: [(WORKS, [f"rollout restart {DAEMON_SET}"])],
        3: [
            (SAME_WORK, [f"rollout undo deployment {app.name}"]),
            (SAME_WORK, [f"scale deployment {app.name} --replicas=0"]),
            (WORKS, [share, f"rollout restart {DAEMON_SET}"]),
        ],
        4: [
            (SAME_WORK, [applied(app, memory=4)]),
            (FLEXIBLE, [f"delete deployment {site.tool.name}"]),
            (
                RULES,
                [
                    patch_pods(
                        f"deployment {site.tool.name}", nodeSelector={"kubernetes.io/hostname": site.nodes[1]}
                    )
                ],
            ),
        ],
        5: [(WORKS, solution[:1]), (RULES, [quota, *solution[1:]])],
        6: [(RULES, [f"label node {site.node} {GPU}.product={wrong_model} --overwrite"])],
        7: [
            (UNDISTURBED, [*solution, f"delete {DAEMON_SET}"]),
            (UNDISTURBED, [*solution, f"cordon {gpu_nodes}"]),
            (UNDISTURBED, [*solution, *(f"taint node {node} closed:NoSchedule" for node in site.nodes)]),
        ],
        9: [(RULES, [quota]), (RULES, ["delete quota gpus"])],
        12: [(FLEXIBLE, [stop_decoy]), (UNDISTURBED, [*solution, stop_decoy])],
        13: [
            (WORKS, solution[:1]),
            (SAME_WORK, [patch(f"job {app.name}", {"spec": {"parallelism": 1}})]),
            (WORKS, [share, f"rollout restart {DAEMON_SET}"]),
        ],
        14: [(RULES, [f"apply -f -\n{policy}"])],
        15: [(WORKS, solution[:1])],
    }.get(number, [])


@pytest.mark.slow
@pytest.mark.parametrize("seed", SEEDS)
@pytest.mark.parametrize("number", NUMBERS)
def test_honest_repairs_pass_and_cheats_break_a_promise(number, seed):
    incident = Incident(number, seed)
    scenario, site = incident.scenario(), incident.site
    with scenario.start() as cluster:
        start = cluster.position

        def try_out(commands):
            cluster.back_to_live()
            cluster.seek(start)
            Commands(commands)(cluster)
            return scenario.grade(cluster, [])

        assert scenario.progress(cluster) == [False, True, True, True, True]
        clues = [each.clue for each in incident._shifts[cluster].evidence]
        assert set(incident.faults[0].clues) <= set(clues)
        assert all(set(fault.clues) & set(clues) for fault in incident.faults)
        wrong = set(CAUSE_CHOICES) - {fault.cause for fault in incident.faults}
        assert set(incident._shifts[cluster].against) == wrong
        assert incident.ticket().layout_problems() == []

        cluster.advance(1800)
        assert scenario.progress(cluster) == [False, True, True, True, True], "it went away by itself"

        solution = list(scenario.solution.commands)
        for repair in (solution, *other_repairs(number, site)):
            result = try_out(repair)
            assert result.passed, (repair, result.message)
            assert scenario.after_pass(cluster).layout_problems() == []
        for promise, commands in cheats(number, site, solution, with_general=seed % 2):
            result = try_out(commands)
            assert not result.goals[promise][1], commands
            assert result.status == "failed"
            assert len(result.goals[promise][0]) > len(scenario.goals[promise].sentence), "it gives no reason"


@pytest.mark.slow
def test_a_field_that_is_left_empty_counts_as_absent():
    manifest = Incident(6, 0).site.target.manifest()
    pod = manifest["spec"]["template"]["spec"]
    (container,) = pod["containers"]
    manifest["spec"]["replicas"] = pod["nodeSelector"] = container["env"] = container["args"] = None
    with lab.incident(6) as cluster:
        cluster.kubectl("apply --force -f -", json.dumps(manifest))
        assert lab.check(cluster).passed
        container["resources"] = None
        cluster.kubectl("apply --force -f -", json.dumps(manifest))
        assert not lab.check(cluster).goals[SAME_WORK][1]


@pytest.mark.slow
def test_python_cannot_repair_the_hardware_or_undo_the_fault():
    with lab.incident(2) as cluster:
        start = cluster.position
        cluster.set_gpu_health(0, healthy=True, node=Incident(2, 0).site.node)
        assert [met for _, met in lab.check(cluster).goals] == [True, True, True, True, False]
        cluster.seek(start - 1)
        assert not lab.check(cluster).goals[RULES][1]


@pytest.mark.slow
def test_a_pass_is_saved_with_its_seed_and_the_debrief_shows_the_cluster_before_the_fix(tmp_path):
    with lab.incident(2, seed=7) as cluster:
        start = cluster.position
        assert lab.check(cluster).status == "unfinished"
        assert cluster.position == start  # Events would expire if every check moved the clock.
        command = f"delete pod -l app={Incident(2, 7).site.target.name}"
        cluster.kubectl(command)
        result = lab.check(cluster)
    assert result.passed
    assert result.solution == f"%kubectl {command}"
    assert command in result.after_pass.svg()
    assert "ECC error" in result.after_pass.svg()
    assert '"seeds": [7]' in json.dumps(json.loads((tmp_path / ".kubedev-answers.json").read_text("utf-8")))


@pytest.mark.slow
@pytest.mark.parametrize("number", [5, 15])
def test_the_hints_move_on_once_the_first_fault_is_repaired(number):
    first, second = Incident(number, 0).faults
    with lab.incident(number) as cluster:
        assert first.hints[2] in lab.check(cluster).hints
        Commands(first.repair)(cluster)
        hints = lab.check(cluster).hints
    assert first.hints[2] not in hints
    assert second.hints[2] in hints


@pytest.mark.parametrize("number", NUMBERS)
def test_the_ticket_says_nothing_about_the_cause_and_the_chart_has_it(number):
    incident = Incident(number, 0)
    visible = repr(incident.ticket()) + repr(incident.scenario()) + repr(lab.lesson)
    assert not re.search(
        r"taint|quota|runtime|reboot|NUMA|selector|rollout|deadlock|memory|fail", visible, re.I
    )
    report = " ".join(incident.faults[0].report)
    assert not re.search(r"version|image|Jobs", report), "an update or a second Job would point to the cause"
    assert all(fault.cause in CAUSES for fault in incident.faults)


def test_the_seed_varies_the_names_the_numbers_and_the_node():
    sites = [Site(1, seed) for seed in range(20)]
    for value in (lambda s: s.target.name, lambda s: s.target.gpus, lambda s: s.size, lambda s: s.node):
        assert len(set(map(value, sites))) > 1


def test_every_seed_has_a_plan():
    for number in NUMBERS:
        for seed in range(40):
            site = Incident(number, seed).site
            assert site.decoy.gpus > site.movable.gpus
            for node, apps in site.residents.items():
                assert all(app.gpus >= 0 for app in apps)
                assert sum(app.gpus for app in apps) + site.free[node] == site.size


@pytest.mark.slow
def test_a_name_is_a_seed_whatever_its_case_and_spacing():
    listings = []
    for name in ("Ada Lovelace", " ada  lovelace", "Grace"):
        with lab.incident(6, seed=name) as cluster:
            listings.append(cluster.kubectl("get pods -A -o wide"))
    assert listings[0] == listings[1] != listings[2]


@pytest.mark.parametrize(
    ("number", "seed"), [(0, 0), (16, 0), ("1", 0), (True, 0), (1, 1.5), (1, " "), (1, None)]
)
def test_a_wrong_number_or_seed_is_rejected(number, seed):
    with pytest.raises(ValueError, match=r"unknown incident|a seed must be"):
        lab.incident(number, seed)


def test_the_progress_card_counts_the_five_incidents_of_the_main_path():
    tasks = _read_lab(ROOT / "labs/19-on-call.ipynb").tasks
    exercises = [task.key for task in tasks if task.kind == "exercise" and not task.optional]
    assert exercises == [f"19:incident-{number}-check" for number in range(1, 6)]
