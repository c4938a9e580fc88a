"""`why` doesn't undo what was done on purpose, and looks at a node's neighbors before it blames anything."""

import json

import pytest

from tests.support import why_world as world
from tests.unit.tools.why import test_device_plugins
from tests.unit.tools.why.reports import fix, kinds, mentions
from tests.unit.tools.why.test_device_plugins import RUNNING, asker, daemon_set, finding, node
from tests.unit.tools.why.test_mixed_clusters import GPU, PRESENT, crashing, other_pod, plugin, verdicts

why = test_device_plugins.why
UPGRADE = "nvidia.com/gpu-driver-upgrade-state"


def taint(key, value=""):
    return {"key": key, "value": value, "effect": "NoSchedule"}


def cordoned(name, labels=None, taints=()):
    manifest = node(
        name, {GPU: 1}, labels=labels, taints=[taint("node.kubernetes.io/unschedulable"), *taints]
    )
    manifest["spec"]["unschedulable"] = True
    return manifest


def running_on(system, manifest):
    manifest["status"]["nodeInfo"] = {"osImage": system}
    return manifest


def suggested(report):
    return {kind for moves in kinds(report["pods"][0]) for kind in moves}


@pytest.mark.parametrize(
    ("label", "is_busy"),
    [
        (f"{UPGRADE}=wait-for-jobs-required", True),
        (f"{UPGRADE}=upgrade-failed", True),
        ("operator.amd.com/gpu-driver-upgrade-state=Upgrade-Started", True),
        ("cloud.google.com/active-node-maintenance=ONGOING", True),
        ("nvidia.com/gpu.deploy.device-plugin=paused-for-mig-change", True),
        ("example.com/lifecycle=draining", True),
        (f"{UPGRADE}=upgrade-done", False),
        ("example.com/reboot-needed=false", False),
        ("example.com/auto-upgrade=true", False),
        ("bottlerocket.aws/updater-interface-version=2.0.0", False),
        ("upgrade.example.com/state=california", False),
    ],
)
def test_a_node_in_maintenance_has_its_label_quoted(why, label, is_busy):
    report = why(cordoned("n1", dict([label.split("=")])), asker(GPU))
    assert mentions(report["pods"][0]["groups"][0]["details"], label) == is_busy
    assert mentions(fix(report["pods"][0], "uncordon")["moves"][0]["how"], label) == is_busy


def test_each_cordoned_node_is_judged_by_itself(why):
    upgrading = [cordoned(f"n{number}", taints=[taint("gpu-driver-upgrade")]) for number in range(6)]
    (report,) = why(cordoned("spare"), *upgrading, asker(GPU))["pods"]
    assert [one["node"] for one in report["remedies"] if one["moves"][0]["kind"] == "uncordon"] == ["spare"]
    assert mentions(report["groups"][0]["details"], "n0", "gpu-driver-upgrade:NoSchedule")


@pytest.mark.parametrize(
    "blocking",
    [
        taint("example.com/state", "draining"),
        taint("maintenance", "true"),
        taint("autoscaling.cast.ai/draining"),
        taint("cni.istio.io/not-ready"),
        taint("weave.works/kured-node-reboot"),
        taint("example.com/health-status", "UnschedulablePendingReboot"),
        taint("example.com/GPUNotReady"),
        taint("example.com/healthy", "false"),
        taint("AggregatedNodeHealth", "False"),
        taint(GPU, "faulty"),
        taint("pool", "quarantine"),
        taint("node-role.kubernetes.io/control-plane"),
        taint("CriticalAddonsOnly", "true"),
    ],
)
def test_a_taint_that_protects_a_node_is_neither_tolerated_nor_removed(why, blocking):
    report = why(node("n1", {GPU: 1}, taints=[blocking]), node("cpu"), asker(GPU))
    assert not suggested(report) & {"toleration", "taint gone"}


def test_the_only_node_may_run_workloads_next_to_the_control_plane(why):
    only = node("n1", {GPU: 1}, taints=[taint("node-role.kubernetes.io/control-plane")])
    assert "taint gone" in suggested(why(only, asker(GPU)))


@pytest.mark.parametrize(
    ("blocking", "is_known"),
    [
        (taint(GPU, "present"), True),
        (taint("pool", "default"), True),
        (taint("dedicated", "failover"), True),
        (taint("kubernetes.azure.com/scalesetpriority", "spot"), True),
        (taint(GPU, "ecc"), False),
        (taint("tenant", "startup"), True),
        (taint("team", "error-analysis"), False),
        (taint("team", "repair"), False),
        (taint("example.com/project", "reboot"), False),
        (taint("example.com/customer", "startup"), False),
        (taint("example.com/fault-tolerant", "true"), False),
        (taint("example.com/replaceable", "true"), False),
        (taint("startup.example.com/dedicated"), False),
        (taint("example.com/interruptible", "true"), False),
    ],
)
def test_the_reader_is_asked_to_find_out_what_an_unknown_taint_is_for(why, blocking, is_known):
    (report,) = why(node("n1", {GPU: 1}, taints=[blocking]), asker(GPU))["pods"]
    assert ("find out" in fix(report, "toleration")["moves"][0]["what"].lower()) != is_known


@pytest.mark.parametrize(
    ("key", "is_guess"),
    [
        ("example.com/draining", True),
        ("karpenter.sh/disrupted", False),
        ("node.kubernetes.io/unschedulable", False),
    ],
)
def test_a_guess_about_a_taint_is_worded_as_one(why, key, is_guess):
    details = why(node("n1", {GPU: 1}, taints=[taint(key)]), asker(GPU))["pods"][0]["groups"][0]["details"]
    assert (mentions(details, key, "suggest"), mentions(details, key, "means")) == (is_guess, not is_guess)


def test_a_toleration_does_not_cover_a_fault_with_the_same_key(why):
    nodes = node("good", {GPU: 1}, taints=[taint(GPU)]), node("bad", {GPU: 1}, taints=[taint(GPU, "faulty")])
    how = fix(why(*nodes, asker(GPU))["pods"][0], "toleration")["moves"][0]["how"]
    trainer = asker(GPU)
    trainer["spec"]["tolerations"] = [json.loads(how[how.index("{") :])]
    assert [why(one, trainer)["pods"][0]["scheduled"] for one in nodes] == [True, False]


@pytest.mark.parametrize(
    ("name", "status", "is_quoted"),
    [
        ("Ready", "Unknown", True),
        ("GpuXidError", "True", True),
        ("AcceleratedHardwareReady", "False", True),
        ("GPUNotHealthy", "True", True),
        ("DriverRunning", "False", True),
        ("ReadyForWorkloads", "False", True),
        ("ReadyForWorkloads", "True", False),
        ("NotReadyForWorkloads", "True", True),
        ("NetworkUnavailable", "False", False),
        ("KernelReady", "True", False),
    ],
)
@pytest.mark.parametrize("reason", ["Seen", None])
def test_only_abnormal_conditions_are_quoted(why, name, status, is_quoted, reason):
    worker = cordoned("n1")
    worker["status"]["conditions"] = [
        {"type": name, "status": status, "reason": reason, "message": "a\nforged"}
    ]
    report = why(worker, asker(GPU))
    assert mentions(fix(report["pods"][0], "uncordon")["moves"][0]["how"], name, status) == is_quoted
    assert mentions(repr(report), "n1", name, status) == is_quoted
    assert "\nforged" not in repr(report)


@pytest.mark.parametrize(
    ("namespace", "selector", "allowed", "is_quoted"),
    [
        ("default", {"matchLabels": {"app": "api"}}, 0, True),
        ("default", {}, 0, True),
        ("default", {"matchLabels": {"app": "api"}}, 1, False),
        ("default", {"matchLabels": {"app": "db"}}, 0, False),
        ("other", {}, 0, False),
    ],
)
def test_a_budget_that_protects_the_pod_in_the_way_is_named(
    tmp_path, namespace, selector, allowed, is_quoted
):
    fields = {
        "spec": {"selector": selector},
        "status": {"disruptionsAllowed": allowed},
        "apiVersion": "policy/v1",
    }
    budget = test_device_plugins.stored("PodDisruptionBudget", "keep", namespace, **fields)
    objects = world.node("n1"), world.pod("api", "n1", cpu="4"), world.pod("web"), budget
    how = fix(world.explain(world.dump(tmp_path, *objects)), "pods gone")["moves"][0]["how"]
    assert mentions(how, f"{namespace}/keep") == is_quoted


def test_a_fault_is_quoted_before_anyone_makes_room_on_that_node(why):
    worker = node("n1", {GPU: 1})
    worker["status"]["conditions"] = [{"type": "GpuXidError", "status": "True"}]
    report = why(worker, other_pod("web", RUNNING, gpus=1), asker(GPU))
    assert mentions(fix(report["pods"][0], "pods gone")["moves"][0]["how"], "GpuXidError")


def test_only_the_text_puts_the_readers_own_changes_first(why):
    trainer = asker(GPU)
    trainer["spec"]["nodeSelector"] = {"disk": "ssd"}
    report = why(cordoned("n1", {"disk": "ssd"}), node("n2", {GPU: 1}), trainer)
    assert kinds(report["pods"][0])[:2] == [["uncordon"], ["selector"]]
    assert repr(report).index("-> n2") < repr(report).index("-> n1")


def test_a_cordoned_node_that_is_full_is_not_said_to_have_room(why):
    report = why(cordoned("n1"), other_pod("web", RUNNING, gpus=1), asker(GPU))
    assert ["uncordon", "pods gone"] in kinds(report["pods"][0])
    assert "has room" not in repr(report)


@pytest.mark.parametrize(("namespace", "priority"), [("kube-system", 0), ("network", 2_000_000_000)])
def test_a_system_pod_is_not_removed_to_make_room(why, namespace, priority):
    holder = other_pod("dns", RUNNING, namespace, gpus=1)
    holder["spec"]["priority"] = priority
    assert suggested(why(node("n1", {GPU: 1}), holder, asker(GPU))) == {"node more"}


@pytest.mark.parametrize(
    ("wanted", "is_mounted", "is_suggested"),
    [("dta-db-0", False, True), ("dta-db-0", True, False), ("data-db-1", False, False)],
)
def test_another_pods_volume_is_not_offered_for_a_missing_one(tmp_path, wanted, is_mounted, is_suggested):
    def mounting(name):
        return {"volumes": [{"name": "data", "persistentVolumeClaim": {"claimName": name}}]}

    bound = {"annotations": {"pv.kubernetes.io/bind-completed": "yes"}}
    stored = test_device_plugins.stored
    objects = [
        stored("PersistentVolumeClaim", "data-db-0", "default", metadata=bound, spec={"volumeName": "disk"}),
        stored("PersistentVolume", "disk", spec={}),
        world.pod("db-0", "n1", mounting("data-db-0") if is_mounted else {}),
        world.pod("db-1", spec=mounting(wanted)),
    ]
    report = world.explain(world.dump(tmp_path, world.node("n1"), *objects))
    assert (["claim name"] in kinds(report)) == is_suggested


@pytest.mark.parametrize(("system", "is_blamed"), [("Bottlerocket OS 1.49.0", False), ("Ubuntu 24.04", True)])
def test_a_missing_pod_is_not_blamed_if_a_similar_node_works_without_one(why, system, is_blamed):
    working = running_on("Bottlerocket OS 1.50.0", node("n2", {GPU: 1}))
    elsewhere = daemon_set("nvidia-device-plugin", "plugin", 0, nodeSelector=PRESENT)
    holder = other_pod("web", RUNNING, on="n2", gpus=1)
    report = why(running_on(system, node("n1", {GPU: 0})), working, elsewhere, holder, asker(GPU))
    assert verdicts(report) == ({"device plugin down": False} if is_blamed else {"device plugin": True})
    assert mentions(finding(report, "device plugin"), "n1", "n2") != is_blamed


def test_the_plugin_that_only_a_taint_keeps_away_comes_before_one_that_is_switched_off(why):
    off = daemon_set("nvidia-a", "plugin", 0, nodeSelector={"a": "on"}, tolerations=[{"operator": "Exists"}])
    worker = node("n1", labels=PRESENT | {"a": "off"}, taints=[taint("team", "ml")])
    lines = finding(why(worker, off, daemon_set("nvidia-b", "plugin", 0), asker(GPU)))
    assert mentions(lines[:2], "ops/nvidia-b", "team=ml:NoSchedule")
    assert mentions(lines[2:], "ops/nvidia-a", "a=off")


def test_a_resource_that_only_another_scheduler_counts_is_not_missing(why):
    memory = "example.com/gpu-memory"
    user = other_pod("web", RUNNING)
    user["spec"] |= {"schedulerName": "slicer", "containers": asker(memory)["spec"]["containers"]}
    report = why(node("n1"), user, asker(memory))
    assert verdicts(report) == {"other scheduler": True}
    assert mentions(finding(report, "other scheduler"), "ops/web", "slicer")
    assert "request removed" not in suggested(report)
    (shortage,) = report["pods"][0]["groups"][0]["sums"]
    assert shortage["free"] == -1
    assert "-1" not in shortage["text"]


def test_the_scheduler_of_the_pods_that_hold_the_devices_is_named(why):
    holder = other_pod("web", RUNNING, gpus=1)
    holder["spec"]["schedulerName"] = "volcano"
    assert mentions(repr(why(node("n1", {GPU: 1}), holder, asker(GPU))), "n1", "volcano")


@pytest.mark.parametrize(
    ("labels", "is_guess"),
    [({"karpenter.sh/registered": "true"}, False), ({UPGRADE: "drain-required"}, True)],
)
def test_a_nodes_label_excuses_its_plugin_only_during_maintenance(why, labels, is_guess):
    report = why(node("n1", labels=PRESENT | labels), asker(GPU), plugin("nvidia-device-plugin", crashing()))
    assert verdicts(report) == {"device plugin down": is_guess}


def test_devices_that_have_moved_to_another_name_need_no_repair(why):
    moved = node("n1", {GPU: 2, f"{GPU}.shared": 8}, {GPU: 0, f"{GPU}.shared": 8})
    report = why(moved, asker(GPU), plugin("nvidia-device-plugin"))
    assert mentions(finding(report, "device plugin"), "n1", f"{GPU}.shared")
    assert suggested(report) == {"sibling resource"}


def test_a_plugin_that_another_one_may_have_replaced_is_a_guess(why):
    moved = node("n1", {GPU: 2, "example.com/vgpu": 8}, {GPU: 0, "example.com/vgpu": 8})
    report = why(moved, asker(GPU), daemon_set("nvidia", "plugin", 0, nodeSelector=PRESENT))
    assert verdicts(report)["device plugin down"]


def test_a_rare_instance_type_is_listed_for_the_reader_to_judge(why):
    types = [*(f"m{number // 2}.large" for number in range(40)), "g5.2xlarge"]
    nodes = [node(f"n{n}", labels={"node.kubernetes.io/instance-type": name}) for n, name in enumerate(types)]
    assert mentions(finding(why(*nodes, asker(GPU)), "no device node"), "g5.2xlarge", "n40")


@pytest.mark.parametrize("lacks", ["memory", GPU])
def test_the_gpu_node_comes_before_a_plugin_that_crashes_on_cpu_nodes(why, lacks):
    trainer, gpus = asker(GPU), node("worker", {GPU: 1})
    trainer["spec"]["containers"][0]["resources"]["requests"]["memory"] = (
        "64Gi" if lacks == "memory" else "1Gi"
    )
    holder = other_pod("web", RUNNING, on="worker", gpus=int(lacks == GPU))
    crash = plugin("nvidia-device-plugin", crashing(), "cpu-1")
    report = why(node("cpu-1"), node("cpu-2"), gpus, holder, crash, trainer)
    assert repr(report).index("worker") < repr(report).index("cpu-1")
    assert ("CrashLoopBackOff" in json.dumps(report)) == (lacks == GPU)
