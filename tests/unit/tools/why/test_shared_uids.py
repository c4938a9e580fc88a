"""Pods with different names or namespaces are different pods, whatever their UIDs say."""

import json
import re

import pytest

from kubedev import cluster_from
from kubedev.__main__ import main
from kubedev.api.objects import Pod
from kubedev.scheduler.dra.tracker import is_reserved_for
from kubedev.tools.why._replicas import Ranking
from tests.support import dra_objects as dra
from tests.support.replicas import workload
from tests.support.why_world import GPU, dump, node, pod

NODES = [node(f"gpu-{number}", cpu="128", memory="1Ti", gpu="8") for number in (1, 2)]
DEVICES = [
    dra.device_class(),
    dra.resource_slice("gpu-1", dra.gpu(), dra.gpu()),
    dra.template("gpus", dra.request("gpu")),
]


@pytest.fixture
def run(tmp_path, capsys):
    def run(command, existing, *manifests):
        options = ["-f", dump(tmp_path, *manifests, name="new.json")] if manifests else []
        path = dump(tmp_path, *NODES, *existing)
        main([*command.split(), path, *options, "--json", "--kubernetes-version", "1.34"])
        return json.loads(capsys.readouterr().out)

    return run


def changed(obj, **metadata):
    return obj | {"metadata": obj["metadata"] | metadata}


def stored(obj, **metadata):
    return changed(obj, uid=f"uid-{obj['metadata']['name']}", **metadata)


def redacted(objects):
    return json.loads(re.sub(r'"uid": "[^"]*"', '"uid": "redacted"', json.dumps(objects)))


def gpu_pod(name, on="", gpus="8", **options):
    found = pod(name, on, gpu=gpus, **options)
    found["spec"]["containers"][0]["resources"]["limits"] = {GPU: gpus}
    return stored(found)


def owned(obj, name):
    owner = {"apiVersion": "v1", "kind": "Pod", "name": name, "uid": f"uid-{name}", "controller": True}
    return stored(obj, ownerReferences=[owner])


def with_device(name):
    """Return a waiting pod, followed by the ResourceClaim that reserves a device for it."""
    status = {"phase": "Pending", "resourceClaimStatuses": [{"name": "gpu", "resourceClaimName": "own"}]}
    result = {"request": "gpu", "driver": dra.DRIVER, "pool": "gpu-1", "device": "d0"}
    claim = owned(dra.claim("own", dra.request("gpu")), name)
    claim["status"] = {
        "allocation": {"devices": {"results": [result]}},
        "reservedFor": [{"resource": "pods", "name": name, "uid": f"uid-{name}"}],
    }
    waiting = stored(dra.pod_with_claim(name, "gpus", field="resourceClaimTemplateName"))
    return [waiting | {"status": status}, claim, *DEVICES]


def with_volume(name):
    """Return a waiting pod, followed by the claim and the PersistentVolume of its ephemeral volume."""
    size, modes, claim_name = {"storage": "1Gi"}, {"accessModes": ["ReadWriteOnce"]}, f"{name}-scratch"
    spec = {**modes, "resources": {"requests": size}}
    volumes = [{"name": "scratch", "ephemeral": {"volumeClaimTemplate": {"spec": spec}}}]
    claim = dra.manifest_of("PersistentVolumeClaim", claim_name, spec | {"volumeName": "disk"}, api="v1")
    claim = changed(claim, annotations={"pv.kubernetes.io/bind-completed": "yes"})
    reference = {"name": claim_name, "namespace": "default", "uid": f"uid-{claim_name}"}
    disk = dra.manifest_of("PersistentVolume", "disk", {**modes, "claimRef": reference}, api="v1")
    return [stored(pod(name, spec={"volumes": volumes})), owned(claim, name), stored(disk)]


@pytest.mark.parametrize("difference", [{"name": "other"}, {"namespace": "other"}])
def test_every_running_pod_keeps_its_gpus(run, difference):
    existing = [gpu_pod("busy", "gpu-1"), changed(gpu_pod("busy", "gpu-2"), **difference)]
    assert run("place", existing, workload("Job", 1))["placed"] == {}
    assert not run("why", existing, workload("Job", 1))["pods"][0]["scheduled"]


@pytest.mark.parametrize("command", ["why", "why urgent", "why first"])
def test_redacting_a_dump_doesnt_change_its_report(run, command):
    existing = [
        gpu_pod("first", "gpu-1"),
        gpu_pod("second", "gpu-2"),
        gpu_pod("urgent", spec={"priority": 9}),
    ]
    assert run(command, redacted(existing)) == run(command, existing)


def test_only_shared_uids_change(tmp_path):
    pods = [*redacted([gpu_pod("first", "gpu-1"), gpu_pod("second", "gpu-2")]), gpu_pod("third")]
    cluster = cluster_from(dump(tmp_path, *NODES, *pods))
    assert cluster.pod("first").uid != cluster.pod("second").uid
    assert cluster.pod("third").uid == "uid-third"


@pytest.mark.parametrize("existing", [[], [stored(pod("notebook", "gpu-1"))]])
def test_each_copy_of_an_exported_pod_needs_its_own_gpus(run, existing):
    copies = [changed(gpu_pod("notebook"), name=f"copy-{number}") for number in range(3)]
    assert list(run("place", existing, *copies)["left"]) == ["default/copy-2"]
    assert not run("why", existing, *copies)["certain"]


def test_a_copy_cant_take_the_node_that_is_nominated_for_the_original(run):
    existing = [gpu_pod("busy", "gpu-1"), gpu_pod("next", status={"nominatedNodeName": "gpu-2"})]
    assert run("place", existing, changed(gpu_pod("next"), name="copy"))["placed"] == {}


@pytest.mark.parametrize("objects", [with_device("trainer"), with_volume("trainer")], ids=["DRA", "volume"])
def test_a_redacted_pod_keeps_its_claims(run, tmp_path, objects):
    existing = [*objects, gpu_pod("busy", "gpu-2")]
    hidden = redacted(existing)
    for command in ("place", "why"):
        assert run(command, hidden, hidden[0]) == run(command, existing, existing[0])
    cluster = cluster_from(dump(tmp_path, *NODES, *hidden), kubernetes_version="1.34")
    assert cluster.decide("trainer").node_name
    assert cluster.decide(Pod.parse(hidden[0])).node_name
    assert cluster.place([Pod.parse(hidden[0])]).placed


@pytest.mark.parametrize("prepare", [list, redacted])
def test_a_copy_doesnt_share_the_originals_device(run, prepare):
    """One of the two devices is the original's, so only one copy gets a device."""
    existing = prepare([*with_device("trainer"), gpu_pod("busy", "gpu-2")])
    copies = [changed(existing[0], name=name) for name in ("first", "second", "trainer")]
    assert list(run("place", existing, *copies)["left"]) == ["default/second"]


def test_a_redacted_claim_is_only_reserved_for_its_own_pod(tmp_path):
    cluster = cluster_from(dump(tmp_path, *NODES, *redacted([*with_device("trainer"), gpu_pod("other")])))
    claim = cluster.world().state.listers.claims.claims["default/own"]
    assert [name for name in cluster.pods if is_reserved_for(cluster.pod(name), claim)] == ["default/trainer"]


def test_a_pod_keeps_its_volume_if_only_the_manifests_share_a_uid(run):
    trainer, *storage = with_volume("trainer")
    assert run("place", storage, trainer, changed(pod("web"), uid="uid-trainer"))["left"] == {}


def test_redacting_doesnt_hide_a_missing_claim(run):
    trainer, _, *devices = redacted(with_device("trainer"))
    existing = [trainer, *devices, *redacted([gpu_pod("busy", "gpu-2")])]
    assert list(run("place", existing, trainer)["left"]) == ["default/trainer"]


def test_the_original_keeps_its_nominated_node_next_to_a_copy(run):
    original = gpu_pod("next", status={"nominatedNodeName": "gpu-2"})
    report = run("place", [gpu_pod("busy", "gpu-1"), original], changed(original, name="copy"), original)
    assert report["placed"] == {"default/next": "gpu-2"}


def test_two_redacted_claims_of_one_pod_take_two_devices(run):
    request = dra.request("gpu", allocationMode="ExactCount", count=1)
    claims = [stored(dra.claim(name, request)) for name in ("one", "two", "three")]
    existing = redacted([*DEVICES, *claims, gpu_pod("first", "gpu-1"), gpu_pod("second", "gpu-2")])
    trainer = dra.pod_with_claim("trainer", "one")
    trainer["spec"]["resourceClaims"].append({"name": "more", "resourceClaimName": "two"})
    report = run("place", existing, trainer, dra.pod_with_claim("web", "three"))
    assert list(report["left"]) == ["default/web"]


@pytest.mark.parametrize("source", ["a UID in the template", "a running pod's name", "Pod objects"])
def test_the_fast_path_counts_all_60_pods_of_a_job(tmp_path, monkeypatch, source):
    job, ranked, choose = workload("Job", 60, gpus=0), [], Ranking.choose
    monkeypatch.setattr(Ranking, "choose", lambda *arguments: ranked.append(1) or choose(*arguments))
    template = job["spec"]["template"]
    if source != "a running pod's name":
        template["metadata"]["uid"] = "redacted"
    pods = dump(tmp_path, job, name="new.json")
    if source == "Pod objects":
        pods = [Pod.parse(changed(template, name=f"copy-{number}")) for number in range(60)]
    placement = cluster_from(dump(tmp_path, *NODES, pod("serve-7", "gpu-1"))).place(pods)
    assert (len(ranked), sum(len(info.pods) for info in placement.after.nodes)) == (60, 61)
