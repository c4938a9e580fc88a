"""Dumps, `-f`, `Cluster.apply`, and kubectl all admit a pod in the same way."""

import json

import pytest

from kubedev.lab import Cluster
from kubedev.tools.dump.dump import read_dump
from kubedev.tools.dump.select_pods import pods_in_manifests
from tests.support.builders import container_document, pod_document
from tests.support.why_world import dump, node

TOLERATION = {"key": "sandbox", "operator": "Exists"}
POLICIES = [
    {
        "apiVersion": "scheduling.k8s.io/v1",
        "kind": "PriorityClass",
        "metadata": {"name": "high"},
        "value": 900,
    },
    {
        "apiVersion": "node.k8s.io/v1",
        "kind": "RuntimeClass",
        "metadata": {"name": "kata"},
        "handler": "kata",
        "overhead": {"podFixed": {"cpu": "250m"}},
        "scheduling": {"nodeSelector": {"runtime": "kata"}, "tolerations": [TOLERATION]},
    },
    {
        "apiVersion": "v1",
        "kind": "LimitRange",
        "metadata": {"name": "bounds"},
        "spec": {
            "limits": [
                {
                    "type": "Container",
                    "max": {"cpu": "4"},
                    "min": {"cpu": "100m"},
                    "default": {"memory": "2Gi"},
                    "defaultRequest": {"memory": "1Gi"},
                    "maxLimitRequestRatio": {"cpu": "4"},
                },
                {"type": "Pod", "max": {"cpu": "6"}},
            ]
        },
    },
]


def pod(resources, containers=1, **fields):
    listed = [container_document(f"c{n}", **resources) for n in range(containers)]
    return pod_document("web", containers=listed, **fields)


@pytest.fixture(params=["dump", "-f", "apply"])
def admit(request, tmp_path):
    """Return a function that admits a pod to a cluster that already has the policies."""

    def admit(values):
        if request.param == "dump":
            return next(iter(read_dump([dump(tmp_path, values, *POLICIES)]).pods.values()))
        if request.param == "-f":
            cluster = read_dump([dump(tmp_path, *POLICIES)])
            return pods_in_manifests(cluster, [dump(tmp_path, values, name="pod.json")])[0]
        with Cluster() as cluster:
            cluster.apply("\n".join(map(json.dumps, POLICIES)))
            return cluster.apply(json.dumps(values)).pods[0]

    return admit


def amounts(quantities):
    return {name: str(quantity) for name, quantity in quantities.items()}


def test_a_new_pod_gets_defaults_and_all_three_policies(admit):
    found = admit(pod({"limits": {"cpu": "2"}}, priorityClassName="high", runtimeClassName="kata"))
    assert amounts(found.containers[0].requests) == {"cpu": "2", "memory": "1Gi"}
    assert amounts(found.containers[0].limits) == {"cpu": "2", "memory": "2Gi"}
    assert (found.priority, amounts(found.overhead), found.node_selector) == (
        900,
        {"cpu": "250m"},
        {"runtime": "kata"},
    )
    assert {"sandbox", "node.kubernetes.io/not-ready"} <= {one.key for one in found.tolerations}


def test_a_limit_ranges_maximum_is_also_the_default(admit):
    assert amounts(admit(pod({})).containers[0].requests)["cpu"] == "4"


def test_a_limit_range_applies_only_to_its_namespace(admit):
    assert admit(pod({}, metadata={"namespace": "kube-public"})).containers[0].requests == {}


def test_a_stored_pod_is_not_admitted_again(admit):
    found = admit(
        pod(
            {},
            metadata={"resourceVersion": "12"},
            priority=7,
            priorityClassName="gone",
            runtimeClassName="kata",
        )
    )
    assert (found.priority, found.overhead, found.containers[0].requests) == (7, {}, {})


@pytest.mark.parametrize(
    ("values", "message"),
    [
        (pod({"limits": {"cpu": "5"}}), "maximum cpu usage per Container is 4, but limit is 5"),
        (pod({"limits": {"cpu": "50m"}}), "minimum cpu usage per Container is 100m, but request is 50m"),
        (pod({"limits": {"cpu": "4"}}, containers=2), "maximum cpu usage per Pod is 6, but limit is 8"),
        (pod({"requests": {"cpu": "500m"}}), "ratio per Container is 4, but provided ratio is 8.000000"),
        (pod({"requests": {"memory": "3Gi"}}), "must be less than or equal to memory limit"),
        (
            pod({}, runtimeClassName="kata", nodeSelector={"runtime": "runc"}),
            "conflict: runtimeClass.scheduling",
        ),
        (
            pod({}, runtimeClassName="kata", overhead={"cpu": "1"}),
            "doesn't match RuntimeClass's defined Overhead",
        ),
    ],
)
def test_a_pod_that_violates_a_policy_is_rejected(admit, values, message):
    with pytest.raises(ValueError, match=message):
        admit(values)


@pytest.mark.parametrize("field", ["priorityClassName", "runtimeClassName"])
def test_a_class_that_is_not_in_the_dump_makes_the_answer_uncertain(field, tmp_path):
    cluster = read_dump([dump(tmp_path, node("n1"))])
    pods_in_manifests(cluster, [dump(tmp_path, pod({}, **{field: "special"}), name="pod.json")])
    (doubt,) = cluster.uncertain
    assert "special" in doubt


def test_a_hand_written_node_in_a_dump_can_allocate_its_capacity(tmp_path):
    written = {
        "apiVersion": "v1",
        "kind": "Node",
        "metadata": {"name": "n1"},
        "status": {"capacity": {"cpu": "8"}},
    }
    assert amounts(read_dump([dump(tmp_path, written)]).nodes[0].allocatable) == {"cpu": "8"}


def test_kubectl_can_apply_list_and_delete_the_policies():
    with Cluster() as cluster:
        cluster.kubectl("apply -f -", "\n".join(map(json.dumps, POLICIES)))
        listing = str(cluster.kubectl("get limitranges,runtimeclasses"))
        assert "bounds" in listing
        assert "kata" in listing
        cluster.kubectl("delete limitrange bounds")
        assert cluster.apply(json.dumps(pod({}))).pods[0].containers[0].requests == {}
