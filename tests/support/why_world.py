"""Builders for minimal kubectl dumps, for the tests of `kubedev why`."""

import json
from pathlib import Path
from typing import Any

from kubedev.tools.dump.dump import read_dump
from kubedev.tools.dump.scheduler_view import build_view
from kubedev.tools.dump.select_pods import all_waiting, select_by_name
from kubedev.tools.why.report import build_report
from tests.support.builders import node_document, pod_document

GPU = "nvidia.com/gpu"
Values = dict[str, Any]


def node(name: str, spec: Values | None = None, capacity: Values | None = None, **allocatable: str) -> Values:
    """Return a node manifest with room for 110 pods. Keywords such as `cpu` and `gpu` set allocatable."""
    amounts = {"cpu": "4", "memory": "32Gi", "pods": "110", **expand_gpu_key(allocatable)}
    status = {"capacity": {**amounts, **(capacity or {})}, "nodeInfo": {"kubeletVersion": "v1.32.10"}}
    return node_document(name, allocatable=amounts, status=status, **(spec or {}))


def pod(
    name: str, on: str = "", spec: Values | None = None, status: Values | None = None, **requests: str
) -> Values:
    """Return a pod manifest that runs on node `on` or is pending. Keywords such as `gpu` set requests."""
    return pod_document(
        name,
        {"app": name},
        namespace="default",
        requests={"cpu": "1", **expand_gpu_key(requests)},
        container={"name": "c", "image": "img"},
        status={"phase": "Running" if on else "Pending", **(status or {})},
        **{"priority": 0, **({"nodeName": on} if on else {}), **(spec or {})},
    )


def expand_gpu_key(resources: Values) -> Values:
    """Replace the key `gpu` with the full resource name."""
    return {GPU if name == "gpu" else name: value for name, value in resources.items()}


def dump(folder: Path, *objects: Values, name: str = "dump.json") -> str:
    """Write the objects to a file as a kubectl JSON list, and return its path."""
    path = folder / name
    path.write_text(json.dumps({"apiVersion": "v1", "kind": "List", "items": objects}, indent=4), "utf-8")
    return str(path)


def explain(path: str, name: str = "", every_node: bool = False) -> Values:
    """Return the report for the named pod in a dump, or for its only pending pod."""
    read = read_dump([path])
    asked = [select_by_name(read, name)] if name else all_waiting(read)
    found = build_report(read, build_view(read, [one.pod for one in asked]), asked, every_node, brief=False)
    assert len(found["pods"]) == 1, [one["pod"] for one in found["pods"]]
    pod_report: Values = found["pods"][0]
    return pod_report
