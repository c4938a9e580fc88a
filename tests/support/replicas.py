"""Workloads and unequal nodes, for the tests of where replicas are placed."""

from collections import Counter

from tests.support.builders import node_document

GPU = "nvidia.com/gpu"
SPREAD_KINDS = ("Deployment", "ReplicaSet", "StatefulSet", "ReplicationController")
LABELS = {"app": "serve"}
METADATA = {"name": "serve", "namespace": "default"}
SERVICE = {
    "apiVersion": "v1",
    "kind": "Service",
    "metadata": METADATA,
    "spec": {"clusterIP": "None", "selector": LABELS},
}
OWN_CONSTRAINT = {
    "maxSkew": 100,
    "topologyKey": "kubernetes.io/hostname",
    "whenUnsatisfiable": "DoNotSchedule",
    "labelSelector": {"matchLabels": LABELS},
}
"""This constraint never rules out a node, so it only turns off the default ones."""
NODES = [
    node_document(name, allocatable={"cpu": str(cpus), "memory": f"{4 * cpus}Gi", GPU: "8"})
    for name, cpus in (("large", 256), ("medium", 24), ("small", 16))
]
"""By its resources alone, `large` wins each of the first eight pods."""


def template(gpus=1, **spec):
    limits = {"cpu": "2", "memory": "8Gi", **({GPU: str(gpus)} if gpus else {})}
    container = {"name": "main", "image": "example.com/app:1", "resources": {"limits": limits}}
    return {"metadata": {"labels": LABELS}, "spec": {"containers": [container], **spec}}


def workload(kind, replicas=3, **pod):
    """Return a workload named `serve` that creates all of its pods at once. The keywords go to `template`."""
    version = "apps/v1"
    spec = {"replicas": replicas, "selector": {"matchLabels": LABELS}, "template": template(**pod)}
    if kind == "Job":
        version, spec = (
            "batch/v1",
            {"parallelism": replicas, "template": template(restartPolicy="Never", **pod)},
        )
    elif kind == "ReplicationController":
        version, spec["selector"] = "v1", LABELS
    elif kind == "StatefulSet":
        spec |= {"serviceName": "serve", "podManagementPolicy": "Parallel"}
    return {"apiVersion": version, "kind": kind, "metadata": METADATA, "spec": spec}


def neighbors(node, **metadata):
    """Return four pods without requests that run on a node, and have the same labels as a `workload`'s pods."""
    spec = {"nodeName": node, "containers": [{"name": "main", "image": "example.com/app:1"}]}
    metadata = {"namespace": "default", "labels": LABELS, **metadata}
    return [
        {"apiVersion": "v1", "kind": "Pod", "metadata": {"name": f"other-{number}", **metadata}, "spec": spec}
        for number in range(4)
    ]


def replicas_per_node(cluster):
    return Counter(pod.node_name for pod in cluster.state.store.pods.values() if pod.name.startswith("serve"))
