"""The alignment caption names the limits that a container lacks for its pod to be Guaranteed."""

import json
import re

import pytest

from kubedev import Cluster
from kubedev.course.lab05.machines import kubelet_yaml


@pytest.mark.parametrize(
    ("limits", "missing"),
    [
        ({}, {"cpu", "memory"}),
        ({"cpu": 0}, {"cpu", "memory"}),
        ({"cpu": 2}, {"memory"}),
        ({"memory": "1Gi"}, {"cpu"}),
    ],
)
def test_the_caption_names_each_missing_limit(limits, missing):
    container = {"name": "main", "image": "app", "resources": {"limits": {"nvidia.com/gpu": 1, **limits}}}
    pod = {
        "apiVersion": "v1",
        "kind": "Pod",
        "metadata": {"name": "web"},
        "spec": {"containers": [container]},
    }
    with Cluster(nodes=1, config=kubelet_yaml("restricted"), transport="memory") as cluster:
        cluster.start_plugin("nvidia.com/gpu")
        cluster.apply(json.dumps(pod))
        assert set(re.findall(r"limits\.(\w+)", str(cluster.alignment("web")))) == missing
