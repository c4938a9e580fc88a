"""What `why` says about the ResourceClaims of a Pending pod that already has a node."""

import pytest

from tests.unit.tools.why import test_device_plugins
from tests.unit.tools.why.reports import mentions
from tests.unit.tools.why.test_device_plugins import asker, finding, node, stored

why = test_device_plugins.why
DEVICE = {"request": "nic", "driver": "net.example.com", "pool": "n1", "device": "eth1"}
ALLOCATED = {"allocation": {"devices": {"results": [DEVICE]}}}


@pytest.mark.parametrize("version", ["v1.32.3", "v1.34.3"])
@pytest.mark.parametrize("source", [{"resourceClaimName": "uplink"}, {"resourceClaimTemplateName": "nics"}])
@pytest.mark.parametrize(
    ("namespace", "status", "is_named"),
    [("default", {}, True), ("default", ALLOCATED, False), ("ops", {}, False)],
)
def test_only_its_own_unallocated_claim_is_named(why, version, source, namespace, status, is_named):
    pod = asker("cpu", "n1", resourceClaimStatuses=[{"name": "net", "resourceClaimName": "uplink"}])
    pod["spec"]["resourceClaims"] = [{"name": "net", **source}]
    spec = {"devices": {"requests": [{"name": "nic", "deviceClassName": "any"}]}}
    claim = stored(
        "ResourceClaim", "uplink", namespace, apiVersion="resource.k8s.io/v1beta1", spec=spec, status=status
    )
    worker = node("n1")
    worker["status"]["nodeInfo"] = {"kubeletVersion": version}
    lines = " ".join(finding(why(worker, pod, claim), "stuck on node"))
    assert ("uplink" in lines) == mentions(lines, "nodeName") == is_named
