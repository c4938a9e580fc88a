"""Load a simulated cluster's objects into a real API server, and compare what the two kubectls print."""

import json
import re
import time
from datetime import UTC, datetime

import pytest

from kubedev.kubectl.objects.values import parse_timestamp
from kubedev.kubectl.printers.text import format_duration
from tests.real.comparing import assert_same, masked, without_server_fields
from tests.support.kubectl_scenario import busy_cluster

TYPES = "ns,pc,sc,pv,pvc,pdb,no,deviceclasses,resourceslices,resourceclaimtemplates,deploy,sts,rs,ds,po,resourceclaims"
BUILT_IN = re.compile("default|kube-.*|system-.*-critical")


def timestamp(seconds):
    return datetime.fromtimestamp(seconds, UTC).strftime("%Y-%m-%dT%H:%M:%SZ")


def dump(cluster, types):
    """Return objects with their timestamps moved from the simulated clock to the real one."""
    offset = time.time() - cluster.state.now
    text = cluster.kubectl(f"get {types} -A -o json")
    text = re.sub(
        r'"(2\d{3}-[\d-]+T[\d:]+Z)"', lambda found: f'"{timestamp(parse_timestamp(found[1]) + offset)}"', text
    )
    return json.loads(text)["items"]


@pytest.fixture(scope="module")
def cluster(real):
    with busy_cluster() as cluster:
        uids = {}
        real.add_service_account("default")
        for obj in dump(cluster, TYPES):
            metadata = obj["metadata"]
            if BUILT_IN.fullmatch(metadata["name"]):
                continue
            for owner in metadata.get("ownerReferences", ()):
                owner.setdefault("uid", "unknown")
            path, stored = real.create(obj)
            uids[metadata.get("uid")] = stored["metadata"]["uid"]
            if "deletionTimestamp" in metadata:
                real.request("DELETE", path)
            if obj["kind"] == "Namespace":
                real.add_service_account(metadata["name"])
            if obj["kind"] == "Node":
                spec = {
                    "holderIdentity": metadata["name"],
                    "renewTime": timestamp(time.time())[:-1] + ".000000Z",
                }
                lease = {"name": metadata["name"], "namespace": "kube-node-lease"}
                real.create(
                    {"apiVersion": "coordination.k8s.io/v1", "kind": "Lease", "metadata": lease, "spec": spec}
                )
        for event in dump(cluster, "events"):
            about = event["involvedObject"]
            about["uid"] = about["name"] if about["kind"] == "Node" else uids.get(about.get("uid"), "gone")
            real.create(event)
        yield cluster


@pytest.mark.parametrize(
    "command",
    [
        "get pods",
        "get po -A -o wide --show-labels",
        "get pods -n research --no-headers",
        "get pod trainer gated -o name",
        "get pod/trainer node/gpu-node-1",
        "get nodes -o wide -L zone,kubernetes.io/os",
        "get deploy,sts,rs,ds -o wide",
        "get ns,pc,sc,pv,pvc,pdb",
        "get deviceclasses,resourceslices,resourceclaims,resourceclaimtemplates",
        "get pods -l 'app in (web,trainer),!tier' -o name",
        "get pods -l app!=web,app --field-selector status.phase!=Running",
        "get pods --field-selector spec.nodeName=gpu-node-1 --sort-by .metadata.name",
        "get pods -l app=trainer --sort-by '{.spec.containers[0].resources.limits.nvidia\\.com/gpu}'",
        "get pods -n kube-system",
        "get pods -l app=none -A",
        "get pods -l app=none -o yaml",
        "get nodes -l zone=none",
        "get events --field-selector type=Warning",
        "get events -o wide --field-selector involvedObject.name=trainer",
        "events --for pod/too-big",
        "events --for pod/nobody",
        "events -A --types=Warning --for pod/rejected",
        "get node gpu-node-1 -o jsonpath='{.status.allocatable}'",
        "get node gpu-node-1 -o jsonpath='{.status.capacity.nvidia\\.com/gpu} {.status.missing}|{..zone}'",
        'get nodes -o jsonpath=\'{range .items[*]}{.metadata.name}{"\\t"}{.spec.unschedulable}{"\\n"}{end}\'',
        "get nodes -o jsonpath='{.items[1:].status.conditions[?(@.type==\"Ready\")].status} {.items[-1].kind}'",
        "get pod detailed -o jsonpath='{.spec.containers[0].ports[?(@.containerPort>60)]} {.spec.tolerations[*].key}'",
        "get nodes -o jsonpath=\"{.items[0].metadata.labels['kubernetes\\.io/os']}\"",
        "get pods -o custom-columns='NAME:.metadata.name,NODE:spec.nodeName,INIT:.spec.initContainers[*].name'",
        "get pods -o custom-columns=NAME:.metadata.name,LIMITS:.spec.containers[0].resources.limits",
        "logs too-big",
    ],
)
def test_output_matches_the_real_kubectl(cluster, real, command):
    assert assert_same(cluster, real, command)


@pytest.mark.parametrize(
    "command",
    [
        "get pod nobody",
        "get pod trainer nobody",
        "get deploy nobody",
        "get pod trainer -n nowhere",
        "get pod trainer -A",
        "get pod trainer -l app=web",
        "get pods pod/trainer",
        "get widgets",
        "get pods -o custom-columns=NAME",
        "describe pod nobody",
        "logs nobody",
        "logs trainer -c other",
        "exec nobody -- env",
        "exec too-big -- env",
        "exec failed -- env",
        "exec trainer -c other -- env",
        "exec trainer",
        "events --for trainer",
        "events --types=Bad",
    ],
)
def test_error_matches_the_real_kubectl(cluster, real, command):
    assert not assert_same(cluster, real, command)


def descriptions(text):
    """Split the output of `describe` by object. kubectl prints Events of the same second in no particular order."""
    text = re.sub(r"(?m)^ +(UID|Resource Version|Generation): .*\n", "", masked(text))
    text = re.sub(r"(?s)Owner References:.*?Spec:", lambda owners: " ".join(owners[0].split()), text)
    parts = (one.rstrip("\n").partition("\nEvents:") for one in re.split(r"\n\n\n(?=Name:)", text))
    return [(body.split("\n"), sorted(events.split("\n"))) for body, _, events in parts]


@pytest.mark.parametrize(
    "what", ["pods", "pod notebook -n research", "pod deta", "nodes", "resourceclaims", "resourceslices"]
)
def test_describe_matches_the_real_kubectl(cluster, real, what):
    _, expected = real.kubectl(["describe", *what.split()])
    for ours, theirs in zip(
        descriptions(cluster.kubectl(f"describe {what}")), descriptions(expected), strict=True
    ):
        assert ours == theirs


@pytest.mark.parametrize(
    "types", ["pods", "nodes", "deploy,ds,rs", "resourceclaims,resourceslices,deviceclasses", "pvc,sc"]
)
def test_the_api_server_stores_our_objects_unchanged(cluster, real, types):
    _, expected = real.kubectl(["get", types, "-o", "json"])
    ours = json.loads(cluster.kubectl(f"get {types} -o json"))
    assert without_server_fields(ours) == without_server_fields(json.loads(expected))


@pytest.mark.parametrize("output", ["yaml", "json"])
def test_yaml_and_json_are_laid_out_the_same(cluster, real, output):
    def lines(text):
        return [
            line for line in masked(text).split("\n") if not re.match(r' *"?(uid|resourceVersion)"?:', line)
        ]

    _, expected = real.kubectl(["get", "pod", "detailed", "-o", output])
    assert lines(cluster.kubectl(f"get pod detailed -o {output}")) == lines(expected)


def test_long_ages_match(real):
    hour, day = 3600, 86400
    ages = [8 * hour, 47 * hour, 2 * day, 5 * day + 3 * hour, 8 * day, 729 * day, 800 * day, 3000 * day]
    for index, seconds in enumerate(ages):
        real.create(
            {
                "apiVersion": "v1",
                "kind": "Event",
                "metadata": {"name": f"event-{index}", "namespace": "kube-public"},
                "involvedObject": {"kind": "Pod", "namespace": "kube-public", "name": "old"},
                "firstTimestamp": timestamp(time.time() - seconds),
            }
        )
    _, table = real.kubectl(["get", "events", "-n", "kube-public", "--no-headers"])
    assert [line.split()[0] for line in table.split("\n")] == [format_duration(seconds) for seconds in ages]
