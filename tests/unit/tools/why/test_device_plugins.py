"""`why` looks at the device plugin of a node that lacks a resource, and explains a DaemonSet without nodes."""

import json
import shlex

import pytest

from kubedev import cluster_from
from kubedev.course.lab19._incident import Incident
from tests.unit.tools.why.reports import kinds, mentions

SOCKETS = {"name": "sockets", "hostPath": {"path": "/var/lib/kubelet/device-plugins"}}
RUNNING = {
    "phase": "Running",
    "containerStatuses": [{"name": "main", "ready": True, "state": {"running": {}}}],
}


def stored(kind, name, namespace=None, **fields):
    metadata = {"name": name, "uid": name, "resourceVersion": "1", **fields.pop("metadata", {})}
    metadata |= {"namespace": namespace} if namespace else {}
    return {
        "apiVersion": "apps/v1" if kind == "DaemonSet" else "v1",
        "kind": kind,
        "metadata": metadata,
        **fields,
    }


def node(name, capacity=None, allocatable=None, labels=None, taints=()):
    base = {"cpu": "8", "memory": "32Gi", "pods": "110"}
    status = {"capacity": base | (capacity or {}), "allocatable": base | (allocatable or capacity or {})}
    return stored(
        "Node", name, metadata={"labels": labels or {}}, spec={"taints": list(taints)}, status=status
    )


def asker(resource, node_name="", **status):
    container = {
        "name": "main",
        "image": "app",
        "resources": {"requests": {resource: 1}, "limits": {resource: 1}},
    }
    spec = {"containers": [container], "nodeName": node_name}
    return stored("Pod", "trainer", "default", spec=spec, status={"phase": "Pending", **status})


def plugin_spec(image, **spec):
    return {"containers": [{"name": "main", "image": image}], "volumes": [SOCKETS], **spec}


def daemon_set(name, image, desired=1, **spec):
    template = {"spec": plugin_spec(image, **spec)}
    return stored(
        "DaemonSet", name, "ops", spec={"template": template}, status={"desiredNumberScheduled": desired}
    )


def plugin_pod(owner, image, node_name, status, name="", **spec):
    owners = [{"apiVersion": "apps/v1", "kind": "DaemonSet", "name": owner, "uid": owner, "controller": True}]
    spec = plugin_spec(image, nodeName=node_name, **spec)
    name = name or f"{owner}-{node_name}"
    return stored("Pod", name, "ops", metadata={"ownerReferences": owners}, spec=spec, status=status)


def waiting(reason, restarts=0, field="containerStatuses", name="main"):
    return {
        "phase": "Running",
        field: [{"name": name, "restartCount": restarts, "state": {"waiting": {"reason": reason}}}],
    }


@pytest.fixture
def why(tmp_path):
    def run(*objects, name="trainer"):
        (tmp_path / "dump.json").write_text(
            json.dumps({"apiVersion": "v1", "kind": "List", "items": objects}), "utf-8"
        )
        return cluster_from(tmp_path / "dump.json").why(name)

    return run


def finding(report, kind="device plugin down"):
    return [line for one in report["pods"][0]["findings"] if one["kind"] == kind for line in one["lines"]]


def log_command(lines):
    return next(shlex.split(line[line.index("kubectl logs") :]) for line in lines if "kubectl logs" in line)


@pytest.mark.parametrize(
    ("resource", "name", "image"),
    [
        ("nvidia.com/gpu", "agent", "nvidia/k8s-device-plugin:v0.17.0"),
        ("amd.com/gpu", "amdgpu-device-plugin-daemonset", "rocm/k8s-device-plugin"),
        ("gpu.intel.com/i915", "intel-gpu-plugin", "intel/intel-gpu-plugin:0.32.0"),
        ("aws.amazon.com/neuron", "neuron-device-plugin", "neuron/neuron-device-plugin"),
        ("example.com/widget", "gizmos", "gizmos:1"),
    ],
)
def test_a_crashing_plugin_of_any_vendor_is_named_with_its_log(why, resource, name, image):
    crashing = plugin_pod(name, image, "n1", waiting("CrashLoopBackOff", 9))
    others = [
        plugin_pod("intel-qat-plugin", "intel/intel-qat-plugin", "n1", RUNNING),
        plugin_pod("rdma-shared-dp", "mellanox/k8s-rdma-shared-dev-plugin", "n1", RUNNING),
    ]
    report = why(node("n1", {resource: 0}), asker(resource), *others, crashing)
    assert mentions(finding(report), "n1", "CrashLoopBackOff")
    assert log_command(finding(report))[2:] == [
        f"{name}-n1",
        "--namespace=ops",
        "--container=main",
        "--previous",
    ]
    assert ["request removed"] not in kinds(report["pods"][0])


def test_a_dead_plugin_is_not_blamed_on_the_hardware(why):
    gpus = node("n1", {"nvidia.com/gpu": 4}, {"nvidia.com/gpu": 0})
    evicted = {"phase": "Failed", "reason": "Evicted", "message": "The node had condition: [DiskPressure]."}
    report = why(gpus, asker("nvidia.com/gpu"), plugin_pod("nvidia", "plugin", "n1", evicted))
    assert mentions(finding(report), "ops/nvidia-n1", "DiskPressure")
    assert ["devices healthy again"] not in kinds(report["pods"][0])
    report = why(gpus, asker("nvidia.com/gpu"), plugin_pod("nvidia", "plugin", "n1", RUNNING))
    assert not finding(report)
    assert ["devices healthy again"] in kinds(report["pods"][0])


def test_a_stuck_init_container_gets_its_own_log(why):
    status = waiting("PodInitializing") | {"phase": "Pending"}
    status["initContainerStatuses"] = [{"name": "toolkit-validation", "state": {"running": {}}}]
    report = why(node("n1"), asker("nvidia.com/gpu"), plugin_pod("nvidia", "plugin", "n1", status))
    assert log_command(finding(report, "device plugin"))[-1] == "--container=toolkit-validation"


def test_a_displaced_plugin_pod_shows_the_schedulers_message(why):
    term = {"matchFields": [{"key": "metadata.name", "operator": "In", "values": ["n1"]}]}
    affinity = {
        "nodeAffinity": {"requiredDuringSchedulingIgnoredDuringExecution": {"nodeSelectorTerms": [term]}}
    }
    condition = {
        "type": "PodScheduled",
        "status": "False",
        "message": "0/1 nodes are available: 1 Too many pods.",
    }
    pending = plugin_pod(
        "nvidia", "plugin", "", {"phase": "Pending", "conditions": [condition]}, "p", affinity=affinity
    )
    report = why(node("n1", {"nvidia.com/gpu": 0}), asker("nvidia.com/gpu"), pending)
    assert mentions(finding(report), "Too many pods")


@pytest.mark.parametrize(
    ("spec", "fact"), [({}, "team=ml:NoSchedule"), ({"nodeSelector": {"gpu": "on"}}, "gpu=on")]
)
def test_a_daemon_set_without_nodes_is_explained_for_the_pod_and_for_itself(why, spec, fact):
    tainted = node("n1", taints=[{"key": "team", "value": "ml", "effect": "NoSchedule"}])
    objects = tainted, asker("nvidia.com/gpu"), daemon_set("nvidia", "plugin", 0, **spec)
    assert mentions(finding(why(*objects), "device plugin"), "n1", fact)
    workload = why(*objects, name="ds/nvidia")["workload"]
    assert workload["blocked_by"] == "nodes"
    assert mentions(workload["lines"], "n1", fact)


def test_nodes_without_devices_are_not_expected_to_have_a_plugin(why):
    holder = asker("nvidia.com/gpu", "n1", phase="Running") | {
        "metadata": {"name": "holder", "uid": "holder"}
    }
    objects = [
        node("n1", {"nvidia.com/gpu": 1}),
        node("cpu-1"),
        node("cpu-2"),
        holder,
        asker("nvidia.com/gpu"),
    ]
    objects += [plugin_pod("nvidia", "plugin", "cpu-1", waiting("CrashLoopBackOff", 3))]
    assert not finding(why(*objects))


@pytest.mark.parametrize("other", ["nvidia", "generic-device-plugin"])
def test_another_vendors_plugin_is_not_taken_for_the_missing_one(why, other):
    report = why(node("n1"), asker("amd.com/gpu"), plugin_pod(other, "plugin", "n1", waiting("Error")))
    lines = finding(report, "device plugin")
    assert mentions(lines, "DaemonSets")
    assert not mentions(lines + finding(report), f"ops/{other}")


def test_a_rejected_pod_gets_the_state_of_its_nodes_plugin(why):
    rejected = asker("nvidia.com/gpu", "n1", phase="Failed", reason="UnexpectedAdmissionError")
    crashing = plugin_pod("nvidia", "plugin", "n1", waiting("CrashLoopBackOff", 2), name="$(id); x")
    report = why(node("n1"), rejected, crashing)
    assert log_command(repr(report).splitlines())[2] == "$(id); x"


@pytest.mark.parametrize(
    ("labels", "is_whole"),
    [
        ({"nvidia.com/gpu.sharing-strategy": "none", "nvidia.com/gpu.replicas": "1"}, True),
        ({"nvidia.com/gpu.sharing-strategy": "time-slicing"}, False),
        ({"nvidia.com/gpu.sharing-strategy": "mps"}, False),
        ({"nvidia.com/gpu.product": "Tesla-T4-SHARED"}, False),
        ({"nvidia.com/gpu.product": "A100-SXM4-40GB-MIG-1g.5gb"}, False),
        ({"cloud.google.com/gke-gpu-sharing-strategy": "time-sharing"}, False),
    ],
)
def test_shares_of_a_gpu_are_not_called_whole_devices(why, labels, is_whole):
    report = why(node("n1", {"nvidia.com/gpu": 8}, labels=labels), asker("nvidia.com/gpu.shared"))
    assert ("whole" in repr(report)) == is_whole


FINDINGS = {
    "plugin-missing": "device plugin down",
    "plugin-crashing": "device plugin down",
    "rollout": "rolling update",
    "renamed": "sibling resource",
    "scattered": "scattered devices",
    "deadlock": "partly started job",
}


@pytest.mark.slow
@pytest.mark.parametrize("number", [1, 3, 6, 7, 10, 12, 13, 15])
def test_why_agrees_with_the_debrief_of_each_incident_whose_pod_is_pending(why, number):
    incident = Incident(number, 3)
    with incident.start() as cluster:
        objects = json.loads(cluster.kubectl("get nodes,pods,namespaces,rs,ds,quota -A -o json"))["items"]
        pods = cluster.state.store.pods.values()
        app = incident.site.targets[0].name
        pending = next(pod for pod in pods if not pod.node_name and pod.labels.get("app") == app)
    report, cause = why(*objects, name=pending.name), incident.faults[0].cause
    found = {one["kind"] for one in report["pods"][0]["findings"]}
    assert found & set(FINDINGS.values()) == ({FINDINGS[cause]} if cause in FINDINGS else set())
    if cause.startswith("plugin-"):
        assert mentions(finding(report), incident.site.node)
    if cause == "selector":
        assert mentions(repr(report), "nvidia.com/gpu.product=NVIDIA-A100-SXM4-80GB")
