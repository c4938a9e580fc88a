"""Choosing a Kubernetes version, and the parts of a pod that only count in newer ones.

The expected defaults, QoS classes and errors for pod-level resources are the answers of a real v1.34.3 API server.
"""

import argparse
import json

import pytest

from kubedev.api import versions
from kubedev.api.defaults import apply_gates, default_pod
from kubedev.api.objects import Pod
from kubedev.api.qos import get_pod_qos
from kubedev.api.requests import calculate_resource, compute_pod_resource_request, pod_requests
from kubedev.api.unmodeled import unmodeled_fields
from kubedev.api.validators.pods_and_nodes import validate_pod
from kubedev.api.versions import closest_version, find_version, is_modeled
from kubedev.kubelet.config_file import KubeletConfigurationError
from kubedev.tools.dump import fast_json
from kubedev.tools.kubelet.flags import add_flags, configuration_from_flags
from tests.support.versions import FUTURE, NEWEST

MIB = 1024 * 1024
HUGE = "hugepages-2Mi"


def requests(**amounts):
    return {"requests": amounts}


def limits(**amounts):
    return {"limits": amounts}


def document(shared=None, containers=({},), status=None, **spec):
    spec["containers"] = [{"name": f"c{i}", "image": "x", "resources": r} for i, r in enumerate(containers)]
    if shared is not None:
        spec["resources"] = shared
    return {
        "kind": "Pod",
        "metadata": {"name": "web", "labels": {"app": "web"}},
        "spec": spec,
        "status": status,
    }


def stored(manifest, version="1.34"):
    return default_pod(Pod.parse(manifest), find_version(version).gates)


def texts(amounts):
    return {name: str(amount) for name, amount in amounts.items()}


@pytest.mark.parametrize(
    ("reported", "rules", "modeled"),
    [
        ("1.33", "1.33", True),
        ("v1.34.3-eks-113cf36", "1.34", True),
        ("v1.33.5-gke.1080000", "1.33", True),
        ("v1.32.4+k3s1", "1.32", True),
        (f"v{FUTURE}.0-alpha.1", NEWEST, False),
        ("v1.100.0", NEWEST, False),
        ("v2.0.0", NEWEST, False),
        ("v1.9.11", "1.32", False),
    ],
)
def test_a_cluster_gets_the_closest_rules(reported, rules, modeled):
    assert (closest_version(reported).name, is_modeled(reported)) == (rules, modeled)


@pytest.mark.parametrize("text", ["", "latest", "1", "1.34.x", "1.34 or so", "v1.\u0663\u0664"])
def test_other_text_is_not_a_version(text):
    assert closest_version(text) is None
    with pytest.raises(ValueError, match=r"1\.32, 1\.33, 1\.34"):
        find_version(text)


def test_a_user_cannot_choose_a_version_that_is_not_modeled():
    with pytest.raises(ValueError, match=FUTURE):
        find_version(f"v{FUTURE}.0")
    with pytest.raises(TypeError, match="string"):
        find_version(1.34)


def test_each_version_serves_its_resource_apis():
    served = [versions.resource_api_versions(one.gates) for one in versions.VERSIONS.values()]
    assert served == [("v1beta1",), ("v1beta2", "v1beta1"), ("v1", "v1beta2", "v1beta1")]


GUARANTEED = limits(cpu="1", memory="1Gi")


@pytest.mark.parametrize(
    ("shared", "container", "expected", "qos"),
    [
        ({}, GUARANTEED, {}, "BestEffort"),
        (requests(cpu="2"), GUARANTEED, {"cpu": "2"}, "Burstable"),
        (limits(cpu="2"), GUARANTEED, {"cpu": "1", "memory": "1Gi"}, "Burstable"),
        (limits(cpu="2", memory="2Gi"), {}, {"cpu": "2", "memory": "2Gi"}, "Guaranteed"),
        (limits(cpu="2", memory="2Gi"), requests(cpu="0"), {"cpu": "0", "memory": "2Gi"}, "Burstable"),
        (
            requests(memory="1Gi"),
            {"limits": {HUGE: "4Mi", "memory": "1Mi"}},
            {"memory": "1Gi", HUGE: "4Mi"},
            "Burstable",
        ),
        (limits(cpu="0.0001"), {}, {"cpu": "1m"}, "Burstable"),
    ],
)
def test_pod_level_requests_get_defaults_and_decide_the_qos_class(shared, container, expected, qos):
    pod = stored(document(shared, [container]))
    assert (texts(pod.resources.requests), get_pod_qos(pod).qos_class) == (expected, qos)
    assert validate_pod(pod) == ()
    assert apply_gates(pod, find_version("1.34").gates) is pod


@pytest.mark.parametrize(
    ("manifest", "error"),
    [
        (
            document(requests(cpu="1"), [requests(cpu="600m")] * 2),
            'spec.resources.requests[cpu]: Invalid value: "1": must be greater than or equal to aggregate container '
            "requests of 1200m",
        ),
        (
            document(limits(cpu="1"), [limits(cpu="2") | requests(cpu="100m")]),
            'spec.resources.containers[0][cpu].limits: Invalid value: "2": must be less than or equal to pod limits '
            "of 1",
        ),
        (
            document({"limits": {"nvidia.com/gpu": "1"}}),
            'spec.resources.limits[nvidia.com/gpu]: Unsupported value: "nvidia.com/gpu": supported values: "cpu", '
            '"hugepages-", "memory"',
        ),
        (
            document(requests(cpu="2") | limits(cpu="1")),
            'spec.resources.requests: Invalid value: "2": must be less than or equal to cpu limit of 1',
        ),
        (
            document(GUARANTEED, os={"name": "windows"}),
            "spec.resources: Forbidden: may not be set for a windows pod",
        ),
    ],
)
def test_invalid_pod_level_resources_are_rejected_only_where_they_count(manifest, error):
    assert [str(problem) for problem in validate_pod(stored(manifest))] == [error]
    assert validate_pod(stored(manifest, "1.33")) == ()


def test_a_pod_level_request_replaces_the_containers_total_and_overhead_is_added():
    manifest = document(requests(cpu="3"), [requests(cpu="1", memory="1Gi")], overhead={"cpu": "250m"})
    assert texts(pod_requests(stored(manifest))) == {"cpu": "3250m", "memory": "1Gi"}
    assert texts(pod_requests(apply_gates(stored(manifest), ()))) == {"cpu": "1250m", "memory": "1Gi"}


def test_scoring_defaults_apply_to_a_pod_level_pod_only_if_nothing_requests_the_resource():
    def scored_memory(containers, version):
        return calculate_resource(stored(document(requests(cpu="1"), containers), version))[1].memory

    assert scored_memory([requests(memory="50Mi"), {}], "1.34") == 50 * MIB
    assert scored_memory([requests(memory="50Mi"), {}], "1.33") == 250 * MIB
    assert scored_memory([{}, {}], "1.34") == 400 * MIB


def resizing(wanted, running, allocated, reason):
    held = {"name": "c0", "resources": requests(cpu=running), "allocatedResources": {"cpu": allocated}}
    conditions = [{"type": "PodResizePending", "status": "True", "reason": reason}]
    return document(None, [requests(cpu=wanted)], {"containerStatuses": [held], "conditions": conditions})


@pytest.mark.parametrize(
    ("wanted", "running", "allocated", "reason", "counted"),
    [
        (1, 3, 1, "Deferred", 3),
        (4, 1, 1, "Deferred", 4),
        (1, 2, 3, "Deferred", 3),
        (9, 1, 2, "Infeasible", 2),
    ],
)
def test_a_pod_that_is_being_resized_counts_with_what_it_holds(wanted, running, allocated, reason, counted):
    manifest = resizing(wanted, running, allocated, reason)
    assert calculate_resource(stored(manifest, "1.33"))[0].milli_cpu == counted * 1000
    assert calculate_resource(stored(manifest, "1.32"))[0].milli_cpu == wanted * 1000
    assert compute_pod_resource_request(stored(manifest, "1.33")).milli_cpu == wanted * 1000


def test_the_fast_json_reader_finds_the_same_resizes_and_pod_level_resources():
    builder = fast_json.ObjectBuilder()
    for manifest in (
        resizing(4, 1, 1, "Deferred"),
        resizing(4, 1, 1, "Infeasible"),
        resizing(4, 4, 4, "Deferred"),
        resizing(4, 5, 6, "Deferred"),
        document(requests(cpu="2"), status={}),
        document(requests(cpu="3"), status={"containerStatuses": [{"name": "c0", "resources": None}]}),
    ):
        fast, plain = (
            builder.build_pod(fast_json.decode_item(json.dumps(manifest).encode())),
            Pod.parse(manifest),
        )
        assert (fast.resize, fast.resources) == (plain.resize, plain.resources)


def test_the_kubelet_command_takes_a_version(tmp_path):
    parser = argparse.ArgumentParser()
    add_flags(parser)
    config = tmp_path / "kubelet.yaml"
    config.write_text("apiVersion: kubelet.config.k8s.io/v1beta1\nkind: KubeletConfiguration\n", "utf-8")
    options = parser.parse_args(["--kubernetes-version", "v1.34.1", "--config", str(config)])
    assert "KubeletPodResourcesGet" in configuration_from_flags(options).config.all_switches
    with pytest.raises(KubeletConfigurationError, match="--kubernetes-version"):
        configuration_from_flags(parser.parse_args(["--kubernetes-version", "1.20"]))


def test_spread_label_keys_are_written_into_the_selector_once():
    constraint = {
        "maxSkew": 1,
        "topologyKey": "zone",
        "labelSelector": {},
        "matchLabelKeys": ["app", "absent"],
    }
    manifest = document(topologySpreadConstraints=[constraint])

    def expressions(pod):
        return [
            (e.key, e.operator, e.values)
            for e in pod.topology_spread_constraints[0].label_selector.match_expressions
        ]

    assert expressions(apply_gates(stored(manifest), find_version("1.34").gates)) == [("app", "In", ("web",))]
    assert expressions(stored(manifest, "1.33")) == []


def unmodeled(manifest, version="1.34"):
    return [field.path for field in unmodeled_fields(manifest, find_version(version).gates)]


def test_newer_fields_and_values_are_reported():
    term = {"matchExpressions": [{"key": "driver", "operator": "SemverGt", "values": ["1.2.3"]}]}
    preferred = "preferredDuringSchedulingIgnoredDuringExecution"
    manifest = document(
        requests(cpu="2"),
        status={"resources": requests(cpu="4")},
        workloadRef={"name": "gang"},
        tolerations=[{"operator": "Exists"}, {"key": "sla", "operator": "Gt", "value": "9"}],
        affinity={"nodeAffinity": {preferred: [{"weight": 1, "preference": term}]}},
    )
    assert unmodeled(manifest) == [
        "spec.workloadRef",
        "spec.tolerations[1].operator",
        f"spec.affinity.nodeAffinity.{preferred}[0].preference.matchExpressions[0].operator",
        "status.resources",
    ]
    node = {"kind": "Node", "spec": {"taints": [{"key": "a", "effect": "NoAdmit"}], "reserved": True}}
    assert unmodeled(node) == ["spec.reserved", "spec.taints[0].effect"]


def test_a_field_is_reported_only_while_its_gate_is_off():
    assert unmodeled(document(requests(cpu="2")), "1.33") == ["spec.resources"]
    assert unmodeled(document(requests(cpu="2")), "1.34") == []
    assert unmodeled(resizing(1, 3, 3, "Deferred"), "1.32") == ["status.containerStatuses[].resources"]
    assert unmodeled(resizing(1, 3, 3, "Deferred"), "1.33") == []


def test_fields_that_cannot_affect_scheduling_are_not_reported():
    term = {"topologyKey": "zone", "labelSelector": {"matchLabels": {"operator": "gpu"}}}
    affinity = {"podAffinity": {"requiredDuringSchedulingIgnoredDuringExecution": [term]}}
    assert unmodeled(document(hostnameOverride="web", affinity=affinity)) == []
    assert unmodeled(resizing(1, 1, 1, "Deferred"), "1.32") == []
    assert unmodeled({"kind": "Node", "status": {"declaredFeatures": ["Example"]}}) == []


def test_an_unreadable_field_is_reported_instead_of_raising():
    assert unmodeled(document(tolerations="all")) == ["spec.tolerations"]
