"""`why` notices what it can't see, gives safe advice, and names the real cause. So does an anonymized dump."""

import json

import pytest

from kubedev import cluster_from
from kubedev.__main__ import main
from kubedev.api.versions import VERSIONS, Version
from kubedev.tools.anonymize import anonymized
from kubedev.tools.why._lifecycle_taints import MEANINGS
from tests.support.why_world import GPU, dump, node, pod
from tests.unit.tools.why.reports import fix, kinds, mentions

DRA = "resource.k8s.io/v1"
DRIVER = "gpu.nvidia.com"


def make(kind, name, api="v1", **fields):
    return stored({"apiVersion": api, "kind": kind, "metadata": {"name": name}, **fields})


def stored(obj, **metadata):
    obj["metadata"] |= {"resourceVersion": "1", "uid": f"uid-{obj['metadata']['name']}", **metadata}
    return obj


def versioned(version, found, **info):
    found["status"]["nodeInfo"] = {"kubeletVersion": version, **info}
    return found


def tainted(name, *keys, **allocatable):
    return node(name, {"taints": [{"key": key, "effect": "NoSchedule"} for key in keys]}, **allocatable)


@pytest.fixture
def why(tmp_path):
    """Explain the pod `web`, and check that an anonymized copy gets the same answer and leaks no `zq` name."""

    def explain(*objects):
        report = cluster_from(dump(tmp_path, *objects)).why("web")
        copy, names = anonymized(objects)
        assert "zq" not in json.dumps(copy)
        shared = cluster_from(dump(tmp_path, *copy["items"])).why(names.name("web"))
        assert outline(shared) == outline(report)
        return report

    return explain


def outline(report):
    (found,) = report["pods"]
    findings = [one["kind"] for one in found["findings"]]
    return report["certain"], found["scheduled"], findings, sorted(kinds({"remedies": [], **found}))


@pytest.fixture
def why_new(tmp_path, capsys):
    """Explain a new GPU pod. Return the report, or the error. An anonymized dump must get the same exit status."""

    def explain(*objects, spec=None, container=None, metadata=None):
        main_container = {
            "name": "main",
            "image": "app",
            "resources": {"limits": {GPU: 1}},
            **(container or {}),
        }
        new = {"apiVersion": "v1", "kind": "Pod", "metadata": {"name": "new", **(metadata or {})}}
        manifest = dump(
            tmp_path, new | {"spec": {"containers": [main_container], **(spec or {})}}, name="new.json"
        )
        statuses = []
        for items in (anonymized(objects)[0]["items"], objects):
            statuses.append(main(["why", dump(tmp_path, *items), "-f", manifest, "--json", "--strict"]))
            output = capsys.readouterr()
        assert statuses[0] == statuses[1]
        return json.loads(output.out) if output.out else output.err

    return explain


# Partial dumps


@pytest.mark.parametrize(
    ("namespace", "others", "certain"),
    [
        ("default", [make("Namespace", "zq-other")], False),
        ("zq-team", [], False),
        ("default", [versioned("v1.34.3", node("real"), containerRuntimeVersion="zq://2")], False),
        ("default", [make("Namespace", "kube-system")], True),
        ("default", [versioned("v1.34.3", node("fake"), containerRuntimeVersion="")], True),
        ("zq-team", [make("Service", "kubernetes")], True),
        ("default", [make("Service", "kubernetes"), make("Namespace", "zq-empty")], True),
        (
            "zq-team",
            [make("Namespace", "zq-other"), stored(pod("dns", "worker"), namespace="kube-system")],
            True,
        ),
    ],
)
def test_pods_from_only_one_namespace(why, namespace, others, certain):
    assert why(node("worker"), stored(pod("web"), namespace=namespace), *others)["certain"] == certain


@pytest.mark.parametrize(
    ("cpu", "phase", "certain"), [("9", "Running", False), ("1", "Running", True), ("9", "Succeeded", True)]
)
def test_pods_on_nodes_that_are_not_in_the_dump(why, cpu, phase, certain):
    report = why(node("worker"), pod("web", cpu=cpu), pod("far", "zq-elsewhere", status={"phase": phase}))
    assert report["certain"] == certain
    assert mentions(report["missing"], "zq-elsewhere") == (phase == "Running")


@pytest.mark.parametrize("count", [0, 2])
@pytest.mark.parametrize("kind", ["StatefulSet", "ResourceQuota"])
def test_a_status_that_counts_pods_in_a_namespace_without_any(why, kind, count):
    api, status = (
        ("v1", {"used": {"pods": str(count)}}) if "Quota" in kind else ("apps/v1", {"replicas": count})
    )
    owner = stored(make(kind, "zq-db", api, spec={}, status=status), namespace="zq-team")
    assert why(node("worker"), pod("web"), owner)["certain"] == (count == 0)


@pytest.mark.parametrize("dns_node", ["", "worker"])
def test_a_real_cluster_without_running_pods(why, dns_node):
    worker = versioned("v1.34.3", node("worker"), containerRuntimeVersion="zq://2")
    dns = stored(pod("dns", dns_node), namespace="kube-system")
    assert why(worker, stored(pod("web")), dns)["certain"] == bool(dns_node)


EVERYWHERE = {"tolerations": [{"operator": "Exists"}], "nodeSelector": {"kubernetes.io/os": "linux"}}


@pytest.mark.parametrize(
    ("nodes", "spec", "certain"),
    [
        (["zq-a"], EVERYWHERE, False),
        (["zq-a", "zq-b"], EVERYWHERE, True),
        (["zq-a"], EVERYWHERE | {"nodeSelector": {"zq-pool": "zq-gpu"}}, True),
        (["zq-a"], {}, True),
    ],
)
def test_pods_from_only_one_node(why, nodes, spec, certain):
    workers = [
        versioned("v1.34.3", node(name), containerRuntimeVersion="zq://2") for name in ("zq-a", "zq-b")
    ]
    owner = {"apiVersion": "apps/v1", "kind": "DaemonSet", "name": "zq-agent", "uid": "1", "controller": True}
    agents = [
        stored(pod(f"agent-{name}", name, spec), namespace="kube-system", ownerReferences=[owner])
        for name in nodes
    ]
    assert why(*workers, *agents, stored(pod("web")))["certain"] == certain


def mounting(claim):
    return {"volumes": [{"name": "data", "persistentVolumeClaim": {"claimName": claim}}]}


def volume_for(claim, phase):
    spec = {"claimRef": {"namespace": "default", "name": claim}}
    return make("PersistentVolume", "zq-disk", spec=spec, status={"phase": phase})


@pytest.mark.parametrize(
    ("others", "certain"),
    [
        ([], True),
        ([volume_for("zq-data", "Bound")], False),
        ([volume_for("zq-data", "Released")], True),
        ([pod("db", "worker", mounting("zq-tables"))], False),
        ([pod("db", "worker", mounting("zq-tables")), make("PersistentVolumeClaim", "zq-tables")], True),
    ],
)
def test_volume_claims_from_only_another_namespace(why, others, certain):
    elsewhere = stored(make("PersistentVolumeClaim", "zq-logs"), namespace="zq-team")
    report = why(node("worker"), pod("web", spec=mounting("zq-data")), elsewhere, *others)
    assert (report["pods"][0]["scheduled"], report["certain"]) == (False, certain)


def test_claims_from_only_one_namespace(why):
    stranger = stored(claimant("stranger", "b")[0], namespace="zq-team")
    objects = node("worker"), CLASS, devices("worker", "a", "b"), *claimant("first", "a"), *claimant("web")
    assert why(*objects)["certain"]
    assert not why(*objects, stranger)["certain"]


# Admission


def gpu_user(*tolerations, **spec):
    return stored(pod("user", "worker", {"tolerations": list(tolerations), **spec}, gpu="1"))


@pytest.mark.parametrize(
    ("version", "others", "certain"),
    [
        ("v1.33.5", [gpu_user({"key": GPU, "operator": "Exists", "effect": "NoSchedule"})], False),
        ("v1.33.5-gke.1200", [], False),
        ("v1.33.5-eks-113cf36", [gpu_user({"key": GPU, "operator": "Exists"})], True),
        ("v1.33.5", [], True),
    ],
)
def test_signs_of_extended_resource_toleration(why_new, version, others, certain):
    report = why_new(versioned(version, tainted("worker", GPU, gpu="2")), *others)
    assert (report["pods"][0]["scheduled"], report["certain"]) == (False, certain)


def test_a_pod_with_another_device_reveals_the_plugin(why_new):
    tpu = "google.com/tpu"
    spec = {"tolerations": [{"key": tpu, "operator": "Exists", "effect": "NoSchedule"}]}
    user = stored(pod("user", "worker", spec, **{tpu: "1"}))
    assert not why_new(tainted("worker", GPU, gpu="2", **{tpu: "1"}), user)["certain"]


def test_the_added_toleration_is_no_doubt_if_it_would_not_help(why_new):
    assert why_new(versioned("v1.33.5-gke.1", tainted("worker", GPU, "dedicated", gpu="2")))["certain"]


RESTRICTED = {
    "allowPrivilegeEscalation": False,
    "runAsNonRoot": True,
    "seccompProfile": {"type": "RuntimeDefault"},
    "capabilities": {"drop": ["ALL"]},
}


@pytest.mark.parametrize(
    ("level", "context", "certain"),
    [
        ("baseline", {}, True),
        ("baseline", {"capabilities": {"add": ["IPC_LOCK"]}}, False),
        ("baseline", {"privileged": True}, False),
        ("privileged", {"privileged": True}, True),
        ("restricted", {}, False),
        ("restricted", RESTRICTED, True),
    ],
)
def test_pod_security(why_new, level, context, certain):
    namespace = stored(make("Namespace", "default"), labels={"pod-security.kubernetes.io/enforce": level})
    assert (
        why_new(node("worker", gpu="1"), namespace, container={"securityContext": context})["certain"]
        == certain
    )


def test_a_terminating_namespace_rejects_the_pod(why_new):
    namespace = make("Namespace", "default", status={"phase": "Terminating"})
    assert "because it is being terminated" in why_new(node("worker", gpu="1"), namespace)


ISTIO = stored(make("Namespace", "default"), labels={"istio-injection": "enabled"})


@pytest.mark.parametrize(
    ("others", "new", "certain"),
    [
        ([ISTIO], {}, False),
        ([ISTIO], {"metadata": {"labels": {"sidecar.istio.io/inject": "false"}}}, True),
        ([], {"metadata": {"annotations": {"k8s.v1.cni.cncf.io/networks": "rdma"}}}, False),
        ([], {"container": {"resources": {"limits": {"nvidia.com/gpumem": 3000}}}}, False),
        ([gpu_user(schedulerName="zq-sharing")], {}, False),
        ([stored(gpu_user(), annotations={"autopilot.gke.io/resource-adjustment": "{}"})], {}, False),
        ([stored(gpu_user(), annotations={"vpaUpdates": "another workload"})], {}, True),
        ([gpu_user()], {}, True),
        ([stored(make("Namespace", "default"), labels={"kuma.io/sidecar-injection": "enabled"})], {}, False),
        ([make("ClusterPolicy", "zq-defaults", "kyverno.io/v1")], {}, False),
    ],
)
def test_signs_of_a_webhook(why_new, others, new, certain):
    assert why_new(node("worker", gpu="2"), *others, **new)["certain"] == certain


@pytest.mark.parametrize(
    ("new", "message"),
    [
        (
            {"container": {"volumeMounts": [{"name": "shm", "mountPath": "/s"}]}},
            'volumeMounts[0].name: Not found: "shm"',
        ),
        (
            {"spec": {"serviceAccountName": "My_Account"}},
            'spec.serviceAccountName: Invalid value: "My_Account"',
        ),
        (
            {"container": {"envFrom": [{"secretRef": {"name": "A_B"}}]}},
            'secretRef.name: Invalid value: "A_B"',
        ),
    ],
)
def test_invalid_references_are_rejected(why_new, new, message):
    assert message in why_new(node("worker", gpu="1"), **new)


@pytest.mark.parametrize(("path", "message"), [("/a", "must be unique"), ("", "Required value")])
def test_each_mount_needs_its_own_path(why_new, path, message):
    mounts = [{"name": "data", "mountPath": one} for one in ("/a", path)]
    spec = {"volumes": [{"name": "data", "emptyDir": {}}]}
    error = why_new(node("worker", gpu="1"), spec=spec, container={"volumeMounts": mounts})
    assert mentions(error, "volumeMounts[1].mountPath", message)


def test_a_projected_secret_needs_a_valid_name(why_new):
    volumes = [{"name": "keys", "projected": {"sources": [{"secret": {"name": "My_Keys"}}]}}]
    assert mentions(why_new(node("worker", gpu="1"), spec={"volumes": volumes})["uncertain"], "My_Keys")


def test_a_volume_that_can_never_be_mounted_is_a_doubt(why_new):
    volumes = [{"name": "keys", "secret": {"secretName": "My_Keys"}}]
    assert mentions(why_new(node("worker", gpu="1"), spec={"volumes": volumes})["uncertain"], "My_Keys")


@pytest.mark.parametrize(("other", "certain"), [({"path": "/data"}, False), (None, True)])
def test_a_volume_with_two_sources_is_a_doubt(why_new, other, certain):
    volumes = [{"name": "data", "emptyDir": {}, "hostPath": other}]
    assert why_new(node("worker", gpu="1"), spec={"volumes": volumes})["certain"] == certain


# Safe advice


@pytest.mark.parametrize("key", [pattern.replace("*-", "disk-").replace("*", "zq") for pattern in MEANINGS])
def test_a_lifecycle_taint_is_explained_but_never_tolerated_or_removed(why, key):
    (report,) = why(tainted("worker", "dedicated", key), tainted("other", key), pod("web"))["pods"]
    assert all(mentions(group["details"], f"{key}:NoSchedule") for group in report["groups"])
    moves = [move for remedy in report["remedies"] for move in remedy["moves"]]
    assert "node more" in [move["kind"] for move in moves]
    assert not any(key in move["what"] + move["how"] for move in moves)


def test_a_pod_that_tolerates_a_dying_node_gets_a_note(why):
    web = pod("web", spec={"tolerations": [{"operator": "Exists"}]})
    report = why(tainted("worker", "karpenter.sh/disrupted"), web)
    assert report["certain"]
    assert mentions(report["notes"], "worker", "Karpenter")


def test_only_a_node_that_stays_is_worth_repairing(why):
    dead = "node.kubernetes.io/unreachable"
    (report,) = why(tainted("gone", dead, "karpenter.sh/disrupted"), tainted("sick", dead), pod("web"))[
        "pods"
    ]
    assert [one["node"] for one in report["remedies"] if one["moves"][0]["kind"] == "node ready"] == ["sick"]


# The real cause


def rejected(name, gpus="4"):
    status = {"phase": "Failed", "reason": "TopologyAffinityError", "startTime": "2026-01-01T00:00:00Z"}
    return pod(name, "worker", status=status, gpu=gpus)


@pytest.mark.parametrize(
    ("others", "certain", "is_mentioned"),
    [
        ([rejected("first"), rejected("second")], False, True),
        ([rejected("first")], True, True),
        ([rejected("first", "8"), rejected("second", "8")], True, False),
        (
            [
                rejected("first"),
                rejected("second"),
                pod("later", "worker", status={"startTime": "2026-01-02T00:00:00Z"}, gpu="4"),
            ],
            True,
            True,
        ),
    ],
)
def test_a_node_that_keeps_rejecting_similar_pods(why, others, certain, is_mentioned):
    report = why(node("worker", gpu="8"), pod("web", gpu="4"), *others)
    assert (report["certain"], mentions(report["notes"], "TopologyAffinityError")) == (certain, is_mentioned)


@pytest.mark.parametrize("owner", ["trainer", "other"])
def test_a_rejection_of_a_setting_only_matters_to_the_same_workload(why, owner):
    def member(obj, name):
        return stored(obj, ownerReferences=[{"kind": "Job", "name": name, "controller": True}])

    status = {"phase": "Failed", "reason": "SysctlForbidden"}
    failed = [member(pod(name, "worker", status=status), owner) for name in ("first", "second")]
    assert why(node("worker"), member(pod("web"), "trainer"), *failed)["certain"] == (owner == "other")


CLASS = make(
    "DeviceClass", DRIVER, DRA, spec={"selectors": [{"cel": {"expression": f"device.driver == '{DRIVER}'"}}]}
)


def devices(node_name, *names, pool="pool", slices=1):
    spec = {"driver": DRIVER, "nodeName": node_name, "devices": [{"name": name} for name in names]}
    pool_spec = {"name": pool, "generation": 1, "resourceSliceCount": slices}
    return make("ResourceSlice", f"{node_name}-{pool}", DRA, spec=spec | {"pool": pool_spec})


def claimant(name, holds="", cpu="1", **request):
    """Return a pod and its claim. A pod that holds a device runs on the node `worker`."""
    exactly = {"deviceClassName": DRIVER, **(request or {"allocationMode": "ExactCount", "count": 1})}
    claim = make(
        "ResourceClaim",
        f"{name}-gpu",
        DRA,
        spec={"devices": {"requests": [{"name": "gpu", "exactly": exactly}]}},
    )
    if holds:
        results = [{"request": "gpu", "driver": DRIVER, "pool": "pool", "device": holds}]
        users = [{"resource": "pods", "name": name, "uid": f"uid-{name}"}]
        claim["status"] = {"allocation": {"devices": {"results": results}}, "reservedFor": users}
    spec = {"resourceClaims": [{"name": "gpu", "resourceClaimName": f"{name}-gpu"}]}
    return stored(pod(name, "worker" if holds else "", spec, cpu=cpu)), claim


@pytest.mark.parametrize("cpu", ["1", "3"])
def test_the_holder_of_a_claimed_device_is_named_and_can_be_removed(why, cpu):
    holders = (*claimant("first", "a", cpu="2"), *claimant("second", "b"))
    (report,) = why(node("worker"), CLASS, devices("worker", "a", "b"), *holders, *claimant("web", cpu=cpu))[
        "pods"
    ]
    remedy = fix(report, "pods gone")
    assert (remedy["moves"][0]["what"].count("default/"), remedy["wakes"]) == (1, True)
    assert fix(report, "node more")
    if cpu == "1":
        assert report["groups"][0]["device_requests"][0]["held_by_pods"] == [
            "default/first",
            "default/second",
        ]


def test_a_smaller_claim_is_suggested(why):
    asker = claimant("web", allocationMode="ExactCount", count=3)
    (report,) = why(node("worker"), CLASS, devices("worker", "a", "b"), *asker)["pods"]
    assert fix(report, "smaller request", "default/web-gpu", "2")["node"] == "worker"


@pytest.mark.parametrize(
    ("requested", "others", "kind", "name"),
    [
        ("amd.com/gpu", [node("other", **{"amd.com/cpx_nps4": "8"})], "sibling resource", "amd.com/cpx_nps4"),
        (GPU, [node("other", **{"amd.com/gpu": "8"})], "other gpus", "amd.com/gpu"),
        (GPU, [node("other", **{"google.com/tpu": "4"})], "other gpus", "google.com/tpu"),
        (GPU, [CLASS, devices("worker", "a")], "device class", DRIVER),
        (GPU, [devices("worker", "a")], "device class", DRIVER),
        (GPU, [CLASS, devices("worker", "a"), *claimant("holder", "a")], None, ""),
        (GPU, [node("other", **{"rdma/hca": "8", "nvidia.com/gpumem": "80"})], None, ""),
    ],
)
def test_free_gpus_elsewhere_are_pointed_out(why, requested, others, kind, name):
    findings = why(node("worker"), pod("web", **{requested: "1"}), *others)["pods"][0]["findings"]
    findings = [one for one in findings if not one["guess"]]  # The dump has no plugin to be sure about.
    assert [(one["kind"], mentions(one["lines"], name)) for one in findings] == (
        [(kind, True)] if kind else []
    )


@pytest.mark.parametrize("has_classes", [False, True])
def test_a_class_is_only_said_not_to_exist_if_classes_are_in_the_dump(why, has_classes):
    classes = [make("DeviceClass", "other", DRA, spec={})] * has_classes
    report = why(node("worker"), devices("worker", "a"), *claimant("web"), *classes)
    assert report["certain"] == ("There is no DeviceClass" in repr(report)) == has_classes


# Newer clusters


@pytest.mark.parametrize(
    ("version", "gpus", "others", "certain"),
    [
        ("v1.36.1-gke.1", "0", [], False),
        ("v1.35.1-gke.1", "0", [], True),
        ("v1.36.1-gke.1", "1", [], True),
        ("v1.36.1-gke.1", "0", [CLASS], True),
    ],
)
def test_a_device_class_may_provide_a_resource_from_1_36(why, version, gpus, others, certain):
    report = why(versioned(version, node("worker", gpu=gpus)), pod("web", gpu="2"), *others)
    assert report["certain"] == certain
    assert certain or version in repr(report).splitlines()[0]


@pytest.mark.parametrize("version", ["v1.34.3", "v1.35.0", "v1.36.1"])
@pytest.mark.parametrize(
    ("slices", "request_fields", "has_changed"),
    [
        ([devices("worker", "a", slices=2)], {}, True),
        (
            [devices("worker", "a", slices=2), devices("other", "b", slices=2)],
            {"allocationMode": "All"},
            True,
        ),
        ([devices("worker", "a", slices=2), devices("other", "b", slices=2)], {}, False),
        ([devices("worker", "a", slices=2), devices("worker", "b", pool="whole")], {}, False),
    ],
)
def test_pool_rules_that_changed_after_1_34(why, version, slices, request_fields, has_changed):
    nodes = [versioned(version, node(name)) for name in ("worker", "other")]
    report = why(*nodes, CLASS, *slices, *claimant("web", **request_fields))
    assert report["certain"] == (version == "v1.34.3" or not has_changed)
    assert report["certain"] or version in repr(report).splitlines()[0]


@pytest.fixture
def newer_rows(monkeypatch):
    """Add 1.35 and 1.36 to the table of versions, without modeling any of their changes."""
    for name in ("1.35", "1.36"):
        monkeypatch.setitem(VERSIONS, name, Version(name, f"v{name}.0", VERSIONS["1.34"].gates))


@pytest.mark.usefixtures("newer_rows")
@pytest.mark.parametrize("is_chosen", [False, True])
@pytest.mark.parametrize(
    ("version", "objects"),
    [
        ("1.35", [CLASS, devices("worker", "a", slices=2), *claimant("web")]),
        ("1.35", [pod("web"), pod("db", on="worker", spec={"newResources": {"cpu": "4"}})]),
        ("1.36", [pod("web", gpu="2")]),
    ],
)
def test_a_row_for_a_version_does_not_remove_the_doubt_about_its_rules(tmp_path, version, objects, is_chosen):
    worker = versioned("v1.34.3" if is_chosen else f"v{version}.0", node("worker", gpu="0"))
    path = dump(tmp_path, worker, *objects)
    report = cluster_from(path, kubernetes_version=version if is_chosen else None).why("web")
    assert (report["kubernetes"], report["certain"]) == (f"v{version}.0", False)
    assert cluster_from(path, kubernetes_version="1.34").why("web")["certain"]
