"""What a cluster changes in the process that creates it."""

import os
import subprocess
import sys

import pytest

from tests.support.system import needs_grpc, needs_unix_sockets

IN_MEMORY = """
import gc, os, signal, sys, threading

def settings():
    return dict(os.environ), signal.getsignal(signal.SIGINT), gc.isenabled(), threading.active_count()

before = settings()
from kubedev import Cluster

with Cluster(transport="memory") as cluster:
    cluster.start_plugin("example.com/gpu", 2)
    cluster.kubectl("describe nodes")
assert settings() == before
assert not {"grpc", "google.protobuf"} & sys.modules.keys()
"""

WITH_FORK = """
import subprocess
from functools import partialmethod
from kubedev import Cluster

# With a preexec_fn, subprocess uses fork() on Linux too.
subprocess.Popen.__init__ = partialmethod(subprocess.Popen.__init__, preexec_fn=lambda: None)
with Cluster() as cluster:
    cluster.start_plugin("nvidia.com/gpu", devices=1)
    for _ in range(10):
        cluster.apply("one-gpu")
        print(cluster.pod("trainer").phase)
        cluster.delete("trainer")
"""


def run(script, **variables):
    environment = {name: value for name, value in os.environ.items() if not name.startswith("GRPC_")}
    ran = subprocess.run(
        [sys.executable, "-c", script], env=environment | variables, capture_output=True, text=True
    )
    return ran.returncode, ran.stdout.strip(), ran.stderr


def test_a_cluster_in_memory_leaves_the_process_alone_and_loads_no_stubs():
    assert run(IN_MEMORY) == (0, "", "")


@pytest.mark.parametrize(("variables", "expected"), [({}, "NONE"), ({"GRPC_VERBOSITY": "ERROR"}, "ERROR")])
@needs_grpc
def test_using_grpc_silences_its_logs_unless_the_user_asks_for_them(variables, expected):
    script = "import os, kubedev.wire.rpc.server; print(os.environ['GRPC_VERBOSITY'])"
    assert run(script, **variables) == (0, expected, "")


@needs_unix_sockets
@pytest.mark.parametrize("first_line", ["", "import grpc"])
def test_no_pod_crashes_if_processes_start_as_they_do_on_macos(first_line):
    _, phases, errors = run(first_line + WITH_FORK, GRPC_POLL_STRATEGY="poll", GRPC_VERBOSITY="INFO")
    assert phases.split() == ["Running"] * 10, errors
    assert "fork" not in errors  # A crash depends on timing, but the handlers that cause it always log.
