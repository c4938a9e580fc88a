"""What `why` says about a node that has failed devices and is in use at the same time."""

from itertools import product

import pytest

from tests.unit.tools.why import test_device_plugins
from tests.unit.tools.why.reports import fix, mentions
from tests.unit.tools.why.test_device_plugins import RUNNING, asker, finding, node
from tests.unit.tools.why.test_mixed_clusters import GPU, crashing, other_pod, plugin

why = test_device_plugins.why
CAPACITY = 4
each_allocatable = pytest.mark.parametrize("allocatable", range(CAPACITY + 1))


def trainer(requests):
    manifest = asker(GPU)
    manifest["spec"]["containers"][0]["resources"] = {"requests": requests, "limits": requests}
    return manifest


def shortages(allocatable):
    """Yield each case in which the pod doesn't fit, as the three pods' GPU counts and the cluster's objects."""
    for broken, healthy, wanted in product(range(3), range(3), range(1, CAPACITY + 2)):
        if broken + healthy + wanted > allocatable:
            holders = other_pod("broken", crashing(), gpus=broken), other_pod("web", RUNNING, gpus=healthy)
            busy = node("n1", {GPU: CAPACITY}, {GPU: allocatable})
            yield broken, healthy, wanted, (busy, *holders, trainer({GPU: wanted}))


@each_allocatable
def test_failed_devices_are_mentioned_once(why, allocatable):
    for broken, healthy, wanted, objects in shortages(allocatable):
        (group,) = why(*objects)["pods"][0]["groups"]
        repair_is_enough = broken + healthy + wanted <= CAPACITY
        assert (group["causes"][0]["kind"] == "unhealthy") == repair_is_enough
        if repair_is_enough or allocatable == CAPACITY:
            assert group["details"] == []
        else:
            (detail,) = group["details"]
            assert mentions(detail, "n1", GPU, str(CAPACITY), str(allocatable))


@each_allocatable
def test_a_crashing_holder_counts_if_the_request_is_within_allocatable(why, allocatable):
    full = node("n2", {GPU: CAPACITY}), other_pod("batch", RUNNING, on="n2", gpus=CAPACITY)
    for broken, healthy, wanted, objects in shortages(allocatable):
        report = why(*objects, *full)
        is_named = mentions(finding(report, "failing holder"), "ops/broken")
        assert is_named == (broken > 0 and wanted <= allocatable), (broken, healthy, wanted)
        if healthy + wanted <= allocatable:
            what = fix(report["pods"][0], "pods gone", "ops/broken")["moves"][0]["what"]
            assert what.count("ops/") == 1


@pytest.mark.parametrize("allocatable", [(0, 1), (1, 0)])
def test_each_node_of_a_group_is_judged_by_its_own_allocatable(why, allocatable):
    nodes = [node(f"n{count}", {GPU: CAPACITY}, {GPU: count}) for count in allocatable]
    pods = [other_pod(f"broken-{count}", crashing(), on=f"n{count}", gpus=1) for count in allocatable]
    report = why(*nodes, *pods, asker(GPU))
    assert len(report["pods"][0]["groups"]) == 1
    lines = finding(report, "failing holder")
    assert (mentions(lines, "ops/broken-0"), mentions(lines, "ops/broken-1")) == (False, True)


def test_reserved_cpus_and_devices_that_are_not_short_are_not_mentioned(why):
    nic = "example.com/nic"
    busy = node("n1", {GPU: 8, nic: 3, "cpu": 8}, {GPU: 7, nic: 2, "cpu": 6})
    (group,) = why(busy, trainer({GPU: 1, nic: 4, "cpu": 9}))["pods"][0]["groups"]
    (detail,) = group["details"]
    assert mentions(detail, nic, "3", "2")


@pytest.mark.parametrize("capacity", [0, CAPACITY])
def test_a_running_plugin_without_devices_may_have_lost_its_connection(why, capacity):
    report = why(node("n1", {GPU: capacity}, {GPU: 0}), plugin("nvidia-device-plugin"), asker(GPU))
    lines = finding(report) + finding(report, "device plugin")
    assert mentions(lines, "n1", "may", "connection", "kubelet")


def full_nodes(*counts):
    """Yield a node and its pod for each (capacity, allocatable, held)."""
    for number, (capacity, allocatable, held) in enumerate(counts):
        yield node(f"n{number}", {GPU: capacity}, {GPU: allocatable})
        yield other_pod(f"job-{number}", RUNNING, on=f"n{number}", gpus=held)


@pytest.mark.parametrize("damaged", [(4, 3, 4), (3, 3, 4)], ids=["failed", "lost"])
@pytest.mark.parametrize("position", range(3))
def test_a_damaged_node_is_named_although_another_is_closer(why, damaged, position):
    counts = [damaged if n == position else (4, 4, 4) for n in range(3)]
    (group,) = why(*full_nodes(*counts), asker(GPU))["pods"][0]["groups"]
    (detail,) = group["details"]
    assert group["closest"] != f"n{position}"
    assert mentions(detail, f"n{position}", GPU, "4", "3")


def test_many_nodes_with_lost_devices_are_summarized(why):
    (group,) = why(*full_nodes(*[(2, 2, 4)] * 9), asker(GPU))["pods"][0]["groups"]
    assert len(group["details"]) < 9
    assert mentions(" ".join(group["details"]), *group["nodes"])


def test_nominated_pods_and_unlisted_resources_are_not_lost_devices(why):
    nominated = other_pod("next", {"phase": "Pending", "nominatedNodeName": "n0"}, on="", gpus=2)
    unlisted = node("plain"), other_pod("virtual", RUNNING, on="plain", gpus=2)
    groups = why(*full_nodes((4, 4, 4)), nominated, *unlisted, asker(GPU))["pods"][0]["groups"]
    assert [group["details"] for group in groups] == [[], []]


@pytest.mark.parametrize(("crashes_on", "leaves_from"), list(product(("n0", "n1"), repeat=2)))
@pytest.mark.parametrize(("wanted", "named"), [(1, "ops/leaving"), (2, "ops/broken")])
def test_a_terminating_pod_is_named_if_it_alone_makes_room(why, crashes_on, leaves_from, wanted, named):
    leaving = other_pod("leaving", RUNNING, on=leaves_from, gpus=1)
    leaving["metadata"]["deletionTimestamp"] = "2026-01-01T01:00:00Z"
    broken = other_pod("broken", crashing(), on=crashes_on, gpus=2)
    counts = [(4, 4, 4 - [crashes_on, crashes_on, leaves_from].count(name)) for name in ("n0", "n1")]
    report = why(*full_nodes(*counts), leaving, broken, trainer({GPU: wanted}))
    assert fix(report["pods"][0], "pods gone", named)["moves"][0]["what"].count("ops/") == 1


@pytest.mark.parametrize("amounts", [(3, 3), (0, 0), (8, 4), (4, 3)])
@pytest.mark.parametrize(
    ("resource", "can_register"),
    [("kubernetes.io/batch-cpu", False), ("spare.kubernetes.io/memory", False), ("example.com/fpga", True)],
)
def test_devices_are_only_suspected_if_a_plugin_could_register_them(why, resource, can_register, amounts):
    holder = other_pod("web", RUNNING)
    holder["spec"]["containers"] = trainer({resource: 4})["spec"]["containers"]
    report = why(node("n1", *({resource: amount} for amount in amounts)), holder, asker(resource))
    (group,) = report["pods"][0]["groups"]
    signs = group["details"], group["causes"][0]["kind"] == "unhealthy", finding(report, "device plugin")
    assert any(signs) == can_register
