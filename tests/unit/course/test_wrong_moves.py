"""After a wrong move in a repair exercise, the hints still name the fault, and what they say to do works."""

import json
import re

import pytest

from kubedev.course import load_lesson
from kubedev.course.lab15.clusters import claim_manifest
from kubedev.course.lab18._jobs import Job

GPU = "nvidia.com/gpu"
PLUGIN = "-n kube-system daemonset nvidia-device-plugin"


def start(number, name):
    scenario = load_lesson(number).scenarios[name]()
    return scenario.start(), lambda cluster: scenario.grade(cluster, [])


def patch_pods(what, **spec):
    patch = json.dumps({"spec": {"template": {"spec": spec}}})
    return lambda cluster: cluster.kubectl(f"patch {what} -p '{patch}'")


def replace_pod(name, *containers, **spec):
    spec["containers"] = [{"image": "example.com/app:1", **each} for each in containers]
    manifest = json.dumps({"apiVersion": "v1", "kind": "Pod", "metadata": {"name": name}, "spec": spec})
    return lambda cluster: cluster.kubectl("apply --force -f -", manifest, check=False)


def limits(name, amounts):
    return {"name": name, "resources": {"limits": amounts}}


def set_list_strategy(value):
    env = [{"name": "DEVICE_LIST_STRATEGY", "value": value}]
    return patch_pods(PLUGIN, containers=[{"name": "plugin", "env": env}])


def start_plugin_on(node):
    return lambda cluster: cluster.start_plugin(GPU, devices=2, node=node)


def select_by_a_missing_attribute(cluster):
    manifest = claim_manifest("llm-gpus", count=2, model="H100").replace(".model", ".modell")
    cluster.kubectl("apply --force -f -", manifest)


def commands_in(text):
    return re.findall("`%kubectl (.*?)`", text)


@pytest.mark.parametrize(
    ("number", "name", "move"),
    [
        ("00", "stuck-workloads", start_plugin_on("gpu-node-2")),
        ("02", "copied-manifests", start_plugin_on("gpu-node-1")),
        ("03", "same-symptom", start_plugin_on("gpu-node-1")),
        ("03", "same-symptom", set_list_strategy("ENV")),
        ("03", "same-symptom", set_list_strategy("")),
        ("15", "pending-claim", select_by_a_missing_attribute),
        ("17", "new-node", start_plugin_on("gpu-node-2")),
        (
            "19",
            "incident-4",
            lambda cluster: cluster.kubectl(f"set resources deploy thumbnails --limits={GPU}=0"),
        ),
        ("19", "incident-6", patch_pods("deployment recommender", nodeSelector={f"{GPU}.product": "A100"})),
    ],
)
def test_a_move_that_repairs_nothing_keeps_the_hints(number, name, move):
    cluster, grade = start(number, name)
    with cluster:
        before = set(grade(cluster).hints)
        move(cluster)
        lost = before - set(grade(cluster).hints)
        # These pods do run, on made-up GPUs, and the new claim has no constraint.
        assert [hint for hint in lost if "one pod at a time" not in hint and "constraint" not in hint] == []


@pytest.mark.parametrize("way_out", [0, 1])
@pytest.mark.parametrize("restarts", [1, 2])
def test_a_stuck_rollout_is_named_on_a_failed_check_and_both_ways_out_work(restarts, way_out):
    cluster, grade = start("19", "incident-4")
    with cluster:
        for _ in range(restarts):
            cluster.kubectl("rollout restart deployment tagger")
            cluster.advance(5)
        cluster.kubectl(f"set resources deployment thumbnails --limits={GPU}=1")
        cluster.kubectl(commands_in(grade(cluster).hints[0])[way_out])
        assert grade(cluster).passed


@pytest.mark.parametrize("way_out", [0, 1])
def test_a_stuck_rollout_is_named_on_a_pass(way_out):
    cluster, grade = start("00", "stuck-workloads")
    with cluster:
        cluster.kubectl("label node gpu-node-2 nvidia.com/gpu.present=true")
        cluster.kubectl("delete pod -l app=trainer")
        cluster.kubectl("rollout restart deployment inference")
        result = grade(cluster)
        assert result.passed
        cluster.kubectl(commands_in(result.message)[way_out])
        assert grade(cluster).passed
        assert not grade(cluster).message
        assert "Pending" not in cluster.kubectl("get pods")


def test_the_first_way_out_keeps_a_right_fix_whose_pod_is_pending():
    cluster, grade = start("03", "same-symptom")
    with cluster:
        cluster.kubectl(f"set resources deployment inference --limits={GPU}=1")
        cluster.kubectl(f"rollout undo {PLUGIN}")
        cluster.kubectl(f"set resources deployment inference --limits={GPU}=2")
        cluster.kubectl(commands_in(grade(cluster).hints[0])[0])
        assert grade(cluster).passed


def test_the_first_way_out_keeps_a_right_fix_whose_pod_is_failing():
    cluster, grade = start("19", "incident-4")
    with cluster:
        patch_pods("deployment thumbnails", nodeSelector={"kubernetes.io/hostname": "gpu-node-3"})(cluster)
        cluster.kubectl(f"set resources deployment thumbnails --limits={GPU}=1")
        cluster.kubectl(commands_in(" ".join(grade(cluster).hints))[0])
        assert grade(cluster).passed


@pytest.mark.parametrize("number", [1, 12])
def test_the_advice_about_other_workloads_never_breaks_the_tickets_rules(number):
    scenario = load_lesson("19").scenarios[f"incident-{number}"]()
    site = scenario.incident.site
    residents = (app for apps in site.residents.values() for app in apps)
    bystander = next(app for app in residents if app.kind == "Deployment" and app not in site.flexible)
    with scenario.start() as cluster:
        cluster.kubectl(f"cordon {' '.join(site.nodes)}")
        for app in (bystander, site.decoy, site.movable):
            cluster.kubectl(f"-n {app.namespace} rollout restart deployment {app.name}")
        for hint in scenario.grade(cluster, []).hints[:4]:
            for command in commands_in(hint)[:1]:
                cluster.kubectl(command)
        cluster.kubectl(f"uncordon {' '.join(site.nodes)}")
        scenario.solution(cluster)
        assert scenario.grade(cluster, []).passed


@pytest.mark.parametrize(
    ("number", "name", "spec"),
    [
        ("17", "new-node", {"nodeName": "gpu-node-2", "nodeSelector": {"zone": "none"}}),
        ("19", "incident-6", {"nodeName": "gpu-node-3", "nodeSelector": {f"{GPU}.product": "T4"}}),
    ],
)
def test_a_pod_that_the_kubelet_rejected_changes_nothing_on_the_card(number, name, spec):
    cluster, grade = start(number, name)
    with cluster:
        before = grade(cluster)
        replace_pod("stray", limits("main", {}), **spec)(cluster)
        assert cluster.pod("stray").phase == "Failed"
        assert (grade(cluster).goals, grade(cluster).hints) == (before.goals, before.hints)


def test_the_incident_about_a_stuck_rollout_is_not_given_away():
    cluster, grade = start("19", "incident-3")
    with cluster:
        assert not any("rollout undo" in hint for hint in grade(cluster).hints)


def test_the_first_hint_gets_past_a_terminating_pod():
    cluster, grade = start("04", "rejected-pod")
    fix = replace_pod("trainer", limits("main", {GPU: 2}))
    with cluster:
        replace_pod("trainer", limits("main", {GPU: 2}), nodeName="gpu-node2")(cluster)
        fix(cluster)
        cluster.kubectl(*commands_in(grade(cluster).hints[0]))
        fix(cluster)
        assert grade(cluster).passed


def test_the_first_hint_gets_a_pod_to_use_its_replaced_class():
    cluster, grade = start("11", "priority-without-preemption")
    run_the_cell = replace_pod("hotfix", limits("main", {GPU: 4}), priorityClassName="high-priority")
    with cluster:
        run_the_cell(cluster)
        cluster.kubectl("delete priorityclass high-priority")
        header = "apiVersion: scheduling.k8s.io/v1, kind: PriorityClass"
        cluster.kubectl("apply -f -", f"{{{header}, metadata: {{name: high-priority}}, value: 900}}")
        cluster.kubectl(*commands_in(grade(cluster).hints[0]))
        run_the_cell(cluster)
        assert grade(cluster).passed


def test_a_wrong_job_that_has_completed_has_to_be_deleted_first():
    cluster, grade = start("18", "stalled-jobs")
    with cluster:
        cluster.kubectl("apply --force -f -", Job("translate", 8, 1).manifest())
        cluster.advance(3600)
        assert "Delete the Job" in grade(cluster).hints[0]


@pytest.mark.parametrize(("first", "main", "passes"), [("100Mi", "28Gi", True), ("28Gi", "100Mi", False)])
def test_the_memory_limit_that_counts_is_the_trainers(first, main, passes):
    cluster, grade = start("12", "next-night")
    with cluster:
        containers = limits("logs", {"memory": first}), limits("main", {"memory": main, GPU: 1})
        replace_pod("trainer", *containers)(cluster)
        assert grade(cluster).passed == passes
