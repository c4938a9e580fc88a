"""Real controllers create a workload's pods and a real scheduler places them, while `place` only gets the manifest.

No two nodes tie in these cases, because a real scheduler would pick one at random.
"""

from collections import Counter
from copy import deepcopy

from kubedev import cluster_from
from tests.support.control_plane import running_control_plane
from tests.support.replicas import NODES, OWN_CONSTRAINT, SERVICE, SPREAD_KINDS, neighbors, workload
from tests.support.why_world import dump

REPLICAS = 6
CASES = {
    **{kind.lower(): ([], workload(kind, REPLICAS)) for kind in (*SPREAD_KINDS, "Job")},
    "job-with-service": ([SERVICE], workload("Job", REPLICAS)),
    "own-constraint": ([], workload("Deployment", REPLICAS, topologySpreadConstraints=[OWN_CONSTRAINT])),
    "deployment-with-neighbors": (neighbors("medium"), workload("Deployment", REPLICAS)),
    "statefulset-with-neighbors": (neighbors("medium"), workload("StatefulSet", REPLICAS)),
}


def in_own_pool(obj, name):
    """Move an object to its case's namespace and nodes, so that one control plane can run all cases at once."""
    obj = deepcopy(obj)
    metadata, spec = obj["metadata"], obj["spec"]
    if obj["kind"] == "Node":
        metadata["name"] = f"{name}-{metadata['name']}"
        metadata["labels"] = {"kubernetes.io/hostname": metadata["name"], "pool": name}
        return obj
    metadata["namespace"] = name
    if "template" in spec:
        spec["template"]["spec"]["nodeSelector"] = {"pool": name}
    elif "nodeName" in spec:
        spec["nodeName"] = f"{name}-{spec['nodeName']}"
    return obj


def test_place_puts_replicas_where_a_real_scheduler_does(tmp_path):
    manifests = [in_own_pool(manifest, name) for name, (_, manifest) in CASES.items()]
    with running_control_plane("1.34", tmp_path) as real:

        def nodes_of_replicas():
            pods = real.list("v1", "Pod")
            return [
                pod["spec"].get("nodeName") for pod in pods if pod["metadata"]["name"].startswith("serve")
            ]

        for name, (existing, _) in CASES.items():
            real.create({"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": name}})
            real.add_service_account(name)
            for obj in (*NODES, *existing):
                real.create(in_own_pool(obj, name))
        before = dump(
            tmp_path, *(obj for kind in ("Node", "Pod", "Service") for obj in real.list("v1", kind))
        )
        for manifest in manifests:
            real.create(manifest)
        real.start_controller_manager(*(kind.lower() for kind in (*SPREAD_KINDS, "Job")))
        real.wait_for(lambda: len(nodes_of_replicas()) == REPLICAS * len(CASES), "the pods to be created")
        real.start_scheduler()  # If it were already running, it could see a pod before that pod's owner.
        real.wait_for(lambda: all(nodes_of_replicas()), "the pods to be bound")
        expected = Counter(nodes_of_replicas())
    placement = cluster_from(before, kubernetes_version="1.34").place(
        dump(tmp_path, *manifests, name="new.json")
    )
    assert Counter(placement.placed.values()) == expected
