"""Whatever marks the nodes have, `why` undoes nobody's decision and withholds no remedy because of a guess."""

import json
import re

from hypothesis import example, given, settings
from hypothesis import strategies as st

from kubedev import cluster_from
from tests.support.why_world import GPU, dump, node, pod

HARMLESS_COMMANDS = {"describe", "get", "logs", "label"}
KEYS = st.sampled_from(
    [
        GPU,
        "team",
        "nvidia.com/gpu.present",
        "nvidia.com/gpu-driver-upgrade-state",
        "karpenter.sh/registered",
        "karpenter.sh/disrupted",
        "DeletionCandidateOfClusterAutoscaler",
        "node.kubernetes.io/not-ready",
        "node.kubernetes.io/instance-type",
        "topology.kubernetes.io/zone",
    ]
) | st.from_regex(r"vendor\.io/(gpu|drain|health|reboot|cache)(-state|-required)?", fullmatch=True)
VALUES = st.sampled_from(["", "true", "present", "draining", "Unschedulable", "upgrade-required", "done"])
CONDITIONS = st.fixed_dictionaries(
    {
        "type": st.sampled_from(["Ready", "DiskPressure", "GpuXidError", "FabricHealthy"]),
        "status": st.sampled_from(["True", "False", "Unknown"]),
    }
)
EFFECTS = st.sampled_from(["NoSchedule", "NoExecute", "PreferNoSchedule"])
PLUGIN = {"volumes": [{"name": "sockets", "hostPath": {"path": "/var/lib/kubelet/device-plugins"}}]}
CRASHING = {"containerStatuses": [{"name": "c", "state": {"waiting": {"reason": "CrashLoopBackOff"}}}]}


@st.composite
def clusters(draw):
    """Return up to three nodes, and pods that include the pending pod `trainer`."""
    nodes, pods = [], []
    for name in "abc"[: draw(st.integers(1, 3))]:
        taints = draw(st.dictionaries(KEYS, st.tuples(VALUES, EFFECTS), max_size=2))
        spec = {
            "unschedulable": draw(st.booleans()),
            "taints": [
                {"key": key, "value": value, "effect": effect} for key, (value, effect) in taints.items()
            ],
        }
        devices = draw(st.sampled_from([{}, {"gpu": "1"}, {"gpu": "2"}]))
        worker = node(name, spec, draw(st.sampled_from([{}, {GPU: "2"}])), **devices)
        worker["metadata"]["labels"] |= draw(st.dictionaries(KEYS | st.just("pool"), VALUES, max_size=2))
        worker["status"]["conditions"] = draw(st.lists(CONDITIONS, max_size=2))
        nodes.append(worker)
        if not devices:
            pods.append(pod(f"nvidia-device-plugin-{name}", name, PLUGIN, CRASHING))
        elif draw(st.booleans()):
            pods.append(pod(f"holder-{name}", name, status=draw(st.sampled_from([{}, CRASHING])), gpu="1"))
    selector = draw(st.sampled_from([{}, {"pool": "true"}]))
    return nodes, [*pods, pod("trainer", spec={"nodeSelector": selector}, gpu=draw(st.sampled_from("12")))]


def remedies_in(folder, nodes, pods):
    """Return each remedy's changes, after checking the report's commands.

    A new node is named after an existing one, which only serves as an example, so that name is left out.
    """
    report = cluster_from(dump(folder, *nodes, *pods)).why("trainer")
    assert (
        set(re.findall(r"kubectl (\w+)", repr(report) + json.dumps(report))) - {"command"}
        <= HARMLESS_COMMANDS
    )
    return {
        frozenset(
            (move["kind"], "" if move["kind"] == "node more" else move["what"]) for move in remedy["moves"]
        )
        for remedy in report["pods"][0].get("remedies", ())
    }


def one_faulty_device_and_a_crashing_plugin_elsewhere():
    nodes = [node("a", capacity={GPU: "2"}, gpu="1"), node("b", {"taints": []})]
    return nodes, [pod("nvidia-device-plugin-b", "b", PLUGIN, CRASHING), pod("trainer", gpu="2")]


@example(one_faulty_device_and_a_crashing_plugin_elsewhere(), "nvidia.com/gpu.present", "true", 1)
@settings(max_examples=100, deadline=None)
@given(clusters(), KEYS, VALUES, st.integers(0, 2))
def test_an_unselected_label_or_a_soft_taint_removes_no_remedy(tmp_path_factory, cluster, key, value, index):
    folder, (nodes, pods) = tmp_path_factory.getbasetemp(), cluster
    before, marked = remedies_in(folder, nodes, pods), nodes[index % len(nodes)]
    marked["metadata"]["labels"].setdefault(key, value)
    assert remedies_in(folder, nodes, pods) >= before
    marked["spec"]["taints"].append({"key": key, "value": value, "effect": "PreferNoSchedule"})
    assert remedies_in(folder, nodes, pods) >= before
