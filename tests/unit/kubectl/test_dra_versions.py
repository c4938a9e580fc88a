"""A cluster accepts the versions of resource.k8s.io that it serves, with firstAvailable and adminAccess on 1.34."""

import json

import pytest

from kubedev import Cluster
from kubedev.api.manifests import ManifestError, load
from kubedev.api.switches import CLAIMS_GATE
from kubedev.api.versions import find_version
from kubedev.kubectl.errors import KubectlError
from tests.support.dra_objects import (
    ADMIN_NAMESPACE,
    claim,
    device_class,
    first_available,
    gpu,
    memory_at_least,
    pod_with_claim,
    request,
    resource_slice,
    subrequest,
    template,
)

V1BETA1 = {"apiVersion": "resource.k8s.io/v1beta1"}


def text(*objects):
    return json.dumps({"apiVersion": "v1", "kind": "List", "items": objects})


def get(cluster, what):
    return json.loads(str(cluster.kubectl(f"get {what} -o json")))


def results(cluster, what):
    return get(cluster, what)["status"]["allocation"]["devices"]["results"]


def rejection(manifest, version="1.34"):
    with pytest.raises(ManifestError) as caught:
        load(text(manifest), gates=find_version(version).gates | {CLAIMS_GATE})
    return str(caught.value)


@pytest.fixture
def cluster():
    cluster = Cluster(version="1.34", transport="memory")
    cluster.start_plugin("example.com/gpu", devices=2)
    cluster.start_driver(capacity={"memory": ["16Gi", "80Gi"]})
    cluster.apply(text(device_class(), ADMIN_NAMESPACE))
    yield cluster
    cluster.close()


def test_the_driver_publishes_v1_slices(cluster):
    (published,) = get(cluster, "resourceslices.v1.resource.k8s.io")["items"]
    assert published["apiVersion"] == "resource.k8s.io/v1"
    assert published["spec"]["devices"][1]["capacity"] == {"memory": {"value": "80Gi"}}


@pytest.mark.parametrize(
    "manifest",
    [
        claim("big", request("gpu", memory_at_least(40))),
        claim("big", request("gpu", memory_at_least(40))) | {"apiVersion": "resource.k8s.io/v1beta2"},
        claim("big", subrequest("gpu", memory_at_least(40))) | V1BETA1,
    ],
)
def test_every_api_version_is_allocated_alike_and_shown_as_v1(cluster, manifest):
    cluster.apply(text(manifest, pod_with_claim("trainer", "big")))
    (shown,) = get(cluster, "resourceclaim big")["spec"]["devices"]["requests"]
    assert shown == request("gpu", memory_at_least(40), allocationMode="ExactCount", count=1)
    assert [one["device"] for one in results(cluster, "resourceclaim big")] == ["d1"]


def test_pods_from_one_template_fall_back_to_the_next_subrequest(cluster):
    cluster.apply(
        text(
            template(
                "best", first_available("gpu", subrequest("large", memory_at_least(40)), subrequest("any"))
            )
        )
    )
    for name in ("first", "second", "third"):
        cluster.apply(text(pod_with_claim(name, "best", field="resourceClaimTemplateName")))
    chosen = [results(cluster, f"resourceclaim {name}-gpu-1")[0] for name in ("first", "second")]
    assert [(one["request"], one["device"]) for one in chosen] == [("gpu/large", "d1"), ("gpu/any", "d0")]
    assert [get(cluster, f"pod {name}")["status"]["phase"] for name in ("second", "third")] == [
        "Running",
        "Pending",
    ]


def test_admin_access_shares_devices_with_ordinary_claims(cluster):
    cluster.apply(text(claim("one", request("gpu")), pod_with_claim("before", "one")))
    everything = claim("all", request("gpu", allocationMode="All", adminAccess=True), namespace="admin")
    cluster.apply(text(everything, pod_with_claim("monitor", "all", "admin")))
    cluster.apply(text(claim("two", request("gpu")), pod_with_claim("after", "two")))
    shared = results(cluster, "resourceclaim all -n admin")
    assert [(one["device"], one["adminAccess"]) for one in shared] == [("d0", True), ("d1", True)]
    assert results(cluster, "resourceclaim two")[0]["device"] == "d1"


@pytest.mark.parametrize("make", [claim, template])
def test_admin_access_needs_the_namespace_label(cluster, make, tmp_path):
    path = tmp_path / "claim.json"
    path.write_text(text(make("spy", request("gpu", adminAccess=True))), "utf-8")
    message = "Forbidden: admin access to devices requires the `resource.kubernetes.io/admin-access: true`"
    with pytest.raises(ManifestError, match=message):
        cluster.apply(path)
    with pytest.raises(KubectlError, match=message):
        cluster.kubectl(f"apply -f {path}")
    assert get(cluster, "resourceclaims,resourceclaimtemplates")["items"] == []


def test_apply_names_unmodeled_fields_and_keeps_them(cluster):
    tolerations = [{"operator": "Exists"}]
    (note,) = cluster.apply(text(claim("tough", request("gpu", tolerations=tolerations)))).notes
    assert "tolerations" in note
    (shown,) = get(cluster, "resourceclaim tough")["spec"]["devices"]["requests"]
    assert shown["exactly"]["tolerations"] == tolerations


SMALL, PATH = subrequest("small"), "spec.devices.requests[0]"


@pytest.mark.parametrize(
    ("manifest", "message"),
    [
        (
            claim("c", {"name": "gpu"}),
            f"{PATH}: Required value: exactly one of `exactly` or `firstAvailable` is required",
        ),
        (
            claim("c", request("gpu") | {"firstAvailable": [SMALL]}),
            "is required, but multiple fields are set",
        ),
        (
            claim("c", request("gpu", count=-1)),
            f"{PATH}.exactly.count: Invalid value: -1: must be greater than zero",
        ),
        (
            claim("c", first_available("gpu", SMALL, SMALL)),
            f'{PATH}.firstAvailable[1].name: Duplicate value: "small"',
        ),
        (
            claim("c", first_available("gpu", *(subrequest(f"s{i}") for i in range(9)))),
            f"{PATH}.firstAvailable: Too many: 9: must have at most 8 items",
        ),
        (
            claim(
                "c",
                first_available("gpu", SMALL),
                constraints=[{"requests": ["gpu/big"], "matchAttribute": "a.io/b"}],
            ),
            'Invalid value: "gpu/big": must be the name of a request in the claim or the name of a request and a sub',
        ),
        (claim("c", subrequest("gpu")), f"{PATH}.deviceClassName: unknown field"),
        (claim("c", request("gpu")) | V1BETA1, f"{PATH}.exactly: unknown field"),
        (resource_slice("worker", {"basic": gpu()}), "spec.devices[0].basic: unknown field"),
        (
            resource_slice("worker", {"attributes": {"x": {}}}),
            "spec.devices[0].attributes[x]: Required value: exactly one value must be specified",
        ),
    ],
)
def test_invalid_objects_get_the_api_servers_message(manifest, message):
    assert message in rejection(manifest)


@pytest.mark.parametrize("version", ["1.32", "1.33"])
def test_older_versions_reject_v1_and_first_available_and_point_to_1_34(version):
    for manifest in (claim("c", request("gpu")), claim("c", first_available("gpu", SMALL)) | V1BETA1):
        assert "1.34" in rejection(manifest, version)
