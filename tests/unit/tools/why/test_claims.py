"""`why` counts what rules out each device, and doubts only the verdicts that an unmodeled DRA feature can change."""

import json

import pytest

from kubedev import cluster_from
from kubedev.__main__ import main
from tests.support.dra_objects import (
    ADMIN_NAMESPACE,
    DRIVER,
    claim,
    device_class,
    first_available,
    gpu,
    manifest_of,
    memory_at_least,
    pod_with_claim,
    request,
    resource_slice,
    subrequest,
    template,
)
from tests.support.why_world import dump, node, pod

SAME_NUMA = [{"matchAttribute": f"{DRIVER}/numa"}]
TAINTS = [{"key": "broken", "effect": "NoSchedule"}]


@pytest.fixture
def why(tmp_path, capsys):
    def run(*objects, version="1.34", asker=None):
        path = dump(
            tmp_path, node("worker"), device_class(), asker or pod_with_claim("trainer", "gpus"), *objects
        )
        main(["why", "--json", "--kubernetes-version", version, path, "trainer"])
        report = json.loads(capsys.readouterr().out)
        return report | report["pods"][0]

    return run


def holding(name, device):
    result = {"request": "gpu", "driver": DRIVER, "pool": "worker", "device": device}
    return claim(name, request("gpu")) | {"status": {"allocation": {"devices": {"results": [result]}}}}


def failures(report):
    return [
        (one["request"], one["usable"], {each["by"]: each["devices"] for each in one["ruled_out"]})
        for one in report["groups"][0]["device_requests"]
    ]


def test_each_device_is_counted_once_for_its_first_obstacle(why, tmp_path):
    report = why(
        resource_slice("worker", gpu(16), gpu(16), gpu(80), gpu(80, numa=1), gpu(80)),
        resource_slice("worker", {}, driver="nic.example.com"),
        claim("gpus", request("gpu", memory_at_least(40), count=2), constraints=SAME_NUMA),
        holding("other", "d4"),
    )
    counts = {"class_selector": 1, "request_selector": 2, "in_use": 1, "constraint": 1}
    assert failures(report) == [("gpu", 1, counts)]
    text = str(cluster_from(tmp_path / "dump.json").why("trainer"))
    assert all(
        part in text
        for part in ("default/gpus", memory_at_least(40), "default/other", f"{DRIVER}/numa", "1 of 6")
    )


def test_a_constraint_is_counted_for_the_largest_group(why):
    devices = (gpu(numa=numa) for numa in (0, 1, 1, 2))
    report = why(
        resource_slice("worker", *devices), claim("gpus", request("gpu", count=3), constraints=SAME_NUMA)
    )
    assert failures(report) == [("gpu", 2, {"constraint": 2})]


def test_the_request_that_fails_is_named_rather_than_the_first(why):
    wanted = claim("gpus", request("first", memory_at_least(40)), request("second", memory_at_least(40)))
    report = why(resource_slice("worker", gpu(80), gpu(16)), wanted)
    assert failures(report) == [("second", 0, {"request_selector": 1, "taken_by_pod": 1})]


def test_every_alternative_is_explained_on_the_closest_node(why):
    wanted = first_available("gpu", subrequest("large", memory_at_least(80)), subrequest("pair", count=2))
    report = why(node("a-cpu-node"), resource_slice("worker", gpu(16)), claim("gpus", wanted))
    assert report["groups"][0]["closest"] == "worker"
    assert failures(report) == [("gpu/large", 0, {"request_selector": 1}), ("gpu/pair", 1, {})]


def test_the_allocator_backtracks_into_an_earlier_list_of_alternatives(why):
    flexible = first_available("any", subrequest("everything", allocationMode="All"), subrequest("one"))
    report = why(
        resource_slice("worker", gpu(80), gpu(16)),
        claim("gpus", flexible, request("big", memory_at_least(40))),
    )
    assert (report["node"], report["certain"]) == ("worker", True)


@pytest.mark.parametrize(("count", "node"), [(1, "worker"), (2, "")])
def test_all_devices_as_a_fallback_continues_with_the_first_subrequest(why, count, node):
    """The v1.34.3 allocator takes one device for the fallback, and then wants the rest of the first count."""
    large, rest = (
        subrequest("large", memory_at_least(80), count=count),
        subrequest("rest", allocationMode="All"),
    )
    report = why(
        resource_slice("worker", gpu(16), gpu(16)), claim("gpus", first_available("gpu", large, rest))
    )
    assert (report["node"], report["certain"]) == (node, False)


@pytest.mark.parametrize(("version", "fits"), [("1.32", True), ("1.33", False), ("1.34", False)])
def test_all_devices_means_at_least_one_since_1_33(why, version, fits):
    wanted = claim("gpus", request("gpu", memory_at_least(80), allocationMode="All"))
    assert bool(why(resource_slice("worker", gpu(16)), wanted, version=version)["node"]) is fits


@pytest.mark.parametrize(
    ("version", "without_claims", "missing_volume"),
    [
        ("1.32", "cpu. no new claims to deallocate, preemption:", "not found. not found"),
        ("1.33", "cpu. preemption:", "not found. preemption:"),
        ("1.34", "cpu. no new claims to deallocate, preemption:", "not found. not found"),
    ],
)
def test_dra_changes_the_message_of_pods_without_claims(why, version, without_claims, missing_volume):
    assert without_claims in why(version=version, asker=pod("trainer", cpu="99"))["message"]
    volumes = {"volumes": [{"name": "data", "persistentVolumeClaim": {"claimName": "data"}}]}
    assert missing_volume in why(version=version, asker=pod("trainer", spec=volumes))["message"]


def test_a_missing_class_of_any_subrequest_stops_the_pod(why):
    wanted = first_available("gpu", subrequest("ours"), subrequest("theirs", deviceClassName="tpu"))
    report = why(resource_slice("worker", gpu()), claim("gpus", wanted))
    assert (
        "request gpu/theirs: device class tpu does not exist. no new claims to deallocate"
        in report["message"]
    )


@pytest.mark.parametrize(
    ("name", "device", "fields"),
    [
        ("taints", {"taints": TAINTS}, {}),
        ("consumesCounters", {"consumesCounters": [{"counterSet": "memory"}]}, {}),
        ("allowMultipleAllocations", {"allowMultipleAllocations": True}, {}),
        ("requestPolicy", {"capacity": {"memory": {"value": "1Gi", "requestPolicy": {"default": "1"}}}}, {}),
        ("bindingConditions", {"bindingConditions": ["Attached"]}, {}),
        ("futureField", {"futureField": 1}, {}),
        ("tolerations", {}, {"tolerations": [{"operator": "Exists"}]}),
        ("capacity", {}, {"capacity": {"requests": {"memory": "1Gi"}}}),
        ("isURL", {}, {"selectors": [{"cel": {"expression": "isURL(device.driver)"}}]}),
    ],
)
def test_an_unmodeled_feature_of_a_device_or_request_is_named(why, name, device, fields):
    report = why(resource_slice("worker", gpu() | device), claim("gpus", request("gpu", **fields)))
    (reason,) = report["uncertain"]
    assert name in reason
    assert report["node"] == "worker"


@pytest.mark.parametrize(
    ("name", "objects"),
    [
        ("distinctAttribute", [claim("gpus", request("gpu"), constraints=[{"distinctAttribute": "a.io/b"}])]),
        (
            "perDeviceNodeSelection",
            [resource_slice("worker", gpu(), nodeName=None, perDeviceNodeSelection=True)],
        ),
        ("DeviceTaintRule", [manifest_of("DeviceTaintRule", "broken", {}, api="resource.k8s.io/v1alpha3")]),
        (
            "All",
            [claim("gpus", first_available("gpu", subrequest("a"), subrequest("b", allocationMode="All")))],
        ),
    ],
)
def test_other_unmodeled_features_are_named(why, name, objects):
    given = {one["kind"] for one in objects}
    usual = (resource_slice("worker", gpu()), claim("gpus", request("gpu")))
    report = why(*objects, *(one for one in usual if one["kind"] not in given))
    assert any(name in reason for reason in report["uncertain"])


def test_features_that_cannot_affect_the_pod_leave_it_certain(why):
    objects = (
        resource_slice("worker", gpu(16, taints=TAINTS), gpu(80)),
        device_class("legacy", extendedResourceName="example.com/gpu"),
        claim("gpus", request("gpu", memory_at_least(40), deviceClassName="legacy")),
        claim("other", request("gpu", tolerations=[{"operator": "Exists"}])),
    )
    assert why(*objects)["certain"]
    assert why(*objects, asker=pod("trainer"))["certain"]
    (reason,) = why(*objects, asker=pod("trainer", **{"example.com/gpu": "1"}))["uncertain"]
    assert "extendedResourceName" in reason


def test_a_search_that_takes_too_long_is_uncertain(why, monkeypatch):
    monkeypatch.setattr("kubedev.scheduler.dra.allocator.MAX_ATTEMPTS", 1000)
    wanted = claim("gpus", request("first", count=16), request("second", count=16))
    report = why(resource_slice("worker", *[gpu()] * 31), wanted)
    assert any("1,000" in reason for reason in report["uncertain"])


def test_a_claim_in_a_dump_keeps_its_admin_access(why):
    objects = resource_slice("worker", gpu()), holding("other", "d0")
    assert why(*objects, claim("gpus", request("gpu", adminAccess=True)))["node"] == "worker"
    assert not why(*objects, claim("gpus", request("gpu")))["node"]


def test_admin_access_in_a_manifest_depends_on_the_namespace(tmp_path):
    def place(*namespaces):
        objects = node("worker"), device_class(), resource_slice("worker", gpu()), holding("other", "d0")
        return main(["place", "--strict", dump(tmp_path, *objects, *namespaces), "-f", manifest])

    monitor = pod_with_claim("monitor", "spy", "admin", "resourceClaimTemplateName")
    manifest = dump(
        tmp_path, template("spy", request("gpu", adminAccess=True), namespace="admin"), monitor, name="f.json"
    )
    assert place(ADMIN_NAMESPACE) == 0
    assert place(ADMIN_NAMESPACE | {"metadata": {"name": "admin"}}) == 2
    assert place() == 2
