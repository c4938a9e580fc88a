"""What a cluster changes in the process that creates it."""

import os
import subprocess
import sys

import pytest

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


def run(script, **variables):
    environment = {name: value for name, value in os.environ.items() if name != "GRPC_VERBOSITY"}
    ran = subprocess.run(
        [sys.executable, "-c", script], env=environment | variables, capture_output=True, text=True
    )
    return ran.returncode, ran.stdout.strip(), ran.stderr


def test_a_cluster_in_memory_leaves_the_process_alone_and_loads_no_stubs():
    assert run(IN_MEMORY) == (0, "", "")


@pytest.mark.parametrize(("variables", "expected"), [({}, "NONE"), ({"GRPC_VERBOSITY": "ERROR"}, "ERROR")])
def test_using_grpc_silences_its_logs_unless_the_user_asks_for_them(variables, expected):
    script = "import os, kubedev.wire.rpc.server; print(os.environ['GRPC_VERBOSITY'])"
    assert run(script, **variables) == (0, expected, "")
