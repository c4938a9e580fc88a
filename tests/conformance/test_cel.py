"""A real API server and scheduler give the results that the unit tests of CEL expect."""

import time

import pytest

from tests.support.cel_cases import DEVICE, FALSE, REJECTED, RUNTIME_ERRORS, TRUE, UNMODELED, expand
from tests.support.control_plane import running_control_plane
from tests.support.dra_objects import (
    ADMIN_NAMESPACE,
    claim,
    device_class,
    pod_with_claim,
    request,
    resource_slice,
)
from tests.support.why_world import node

pytestmark = pytest.mark.slow


def claim_for(name, expression):
    # With admin access, all pods can share the one device.
    return claim(name, request("gpu", expand(expression), adminAccess=True), namespace="admin")


def wait_for_decisions(server):
    deadline = time.monotonic() + 300
    while time.monotonic() < deadline:
        pods = server.request("GET", "/api/v1/namespaces/admin/pods")["items"]
        if all(pod["status"].get("conditions") for pod in pods):
            return {pod["metadata"]["name"]: pod["status"]["conditions"][0] for pod in pods}
        time.sleep(0.5)
    pytest.fail("the scheduler didn't try every pod")


def test_kubernetes_gives_the_recorded_results(tmp_path):
    cases = [*((one, True) for one in TRUE), *((one, False) for one in FALSE), *UNMODELED, *RUNTIME_ERRORS]
    with running_control_plane("1.34", tmp_path) as server:
        for one in (
            ADMIN_NAMESPACE,
            node("worker", pods="500"),
            device_class(),
            resource_slice("worker", DEVICE),
        ):
            server.create(one)
        server.add_service_account("admin")
        for expression, problem in REJECTED:
            with pytest.raises(AssertionError) as caught:
                server.create(claim_for("rejected", expression))
            assert problem in str(caught.value).replace("\\u003e", ">"), expression
        for number, (expression, _) in enumerate(cases):
            server.create(claim_for(f"case-{number}", expression))
            server.create(pod_with_claim(f"case-{number}", f"case-{number}", namespace="admin"))
        server.start_scheduler()
        conditions = wait_for_decisions(server)
    for number, (expression, expected) in enumerate(cases):
        condition = conditions[f"case-{number}"]
        if expected is True:
            assert condition["status"] == "True", expression
        else:
            assert (expected or "cannot allocate all claims") in condition["message"], expression
