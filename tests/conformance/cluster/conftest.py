"""One real cluster for each version, which the stories use in turn."""

import json
import os
import shutil
from contextlib import ExitStack
from pathlib import Path

import pytest

from kubedev import Cluster
from kubedev.api.versions import DEFAULT_VERSION
from tests.conformance.cluster import real_cluster
from tests.conformance.cluster.twins import Twins
from tests.conformance.kubelet.sandbox import PATH, open_sandbox
from tests.support import control_plane
from tests.support.control_plane import SERVER_PROGRAMS, VERSIONS, find_binaries

PROGRAMS = (*SERVER_PROGRAMS, "kubelet")


def selected_versions():
    """Read KUBEDEV_CONFORMANCE_VERSIONS, which is `all` or a list such as `1.33,1.34`."""
    value = os.environ.get("KUBEDEV_CONFORMANCE_VERSIONS") or DEFAULT_VERSION.name
    versions = VERSIONS if value == "all" else value.split(",")
    if not set(versions) <= set(VERSIONS):
        choices = ", ".join(VERSIONS)
        raise pytest.UsageError(f"KUBEDEV_CONFORMANCE_VERSIONS is {value!r} (use all, or some of {choices})")
    return versions


@pytest.fixture(scope="module", params=selected_versions())
def version(request):
    return request.param


@pytest.fixture(scope="module")
def call_real(version):
    """A function that calls a method of the `RealCluster` in the sandbox."""
    binaries = find_binaries(version, PROGRAMS)
    if not shutil.which("openssl", path=PATH):
        pytest.skip("openssl, which creates the API server's certificate, is not installed")
    with open_sandbox() as sandbox:
        sandbox.add(Path(__file__).parent, "tests/conformance/cluster")
        sandbox.add(Path(control_plane.__file__), "tests/support/control_plane.py")
        for name in PROGRAMS:
            sandbox.add(binaries / name, f"bin/{name}")
        with sandbox.start_module(real_cluster.__name__, binaries=str(sandbox.folder / "bin")) as process:

            def call(method, *arguments):
                print(json.dumps([method, *arguments]), file=process.stdin, flush=True)
                reply = json.loads(process.stdout.readline() or '{"error": "the sandbox has exited"}')
                if "error" in reply:
                    pytest.fail(f"{method} failed in the sandbox:\n{reply['error']}", pytrace=False)
                return reply["result"]

            call("start")
            yield call


@pytest.fixture
def start(version, call_real):
    """A function that starts both clusters with empty nodes, and returns them as `Twins`."""
    with ExitStack() as stack:

        def start_clusters(nodes=1, **options):
            call_real("reset", nodes)
            cluster = Cluster(nodes=nodes, version=version, transport="memory", **options)
            return Twins(stack.enter_context(cluster), call_real)

        yield start_clusters
