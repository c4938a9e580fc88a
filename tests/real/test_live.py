"""`--live` and `kubectl why` with a real kubectl and a real API server."""

import json
import os
import socket
import subprocess
import sys

import pytest

from kubedev.tools.dump.kinds import DRA_RESOURCES, DUMP_COMMAND
from tests.conftest import ROOT
from tests.support.builders import pod_document

PLUGIN = f"""#!/bin/sh
exec "{sys.executable}" -c 'from kubedev.tools.why.command import kubectl_plugin as run; raise SystemExit(run())' "$@"
"""


def pod(name, namespace, cpu, **spec):
    return pod_document(name, namespace=namespace, requests={"cpu": cpu}, **spec)


@pytest.fixture(scope="module")
def cluster(real):
    """A node with 4 CPUs, of which another namespace uses 3, and users with less and less access."""
    room = {"cpu": "4", "memory": "8Gi", "pods": "110"}
    status = {"capacity": room, "allocatable": room}
    real.create({"apiVersion": "v1", "kind": "Node", "metadata": {"name": "worker"}, "status": status})
    real.create({"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": "research"}})
    for namespace in ("default", "research"):
        real.add_service_account(namespace)
    real.create(pod("neighbor", "default", "3", nodeName="worker"))
    real.create(pod("trainer", "research", "2"))
    volumes = [{"name": "data", "persistentVolumeClaim": {"claimName": "data"}}]
    real.create(pod("database", "research", "1", volumes=volumes))
    for command in (
        "create clusterrole node-reader --verb=list --resource=nodes",
        "create clusterrole pod-reader --verb=list --resource=pods",
        "create clusterrolebinding nodes --clusterrole=node-reader --user=viewer --user=tenant",
        "create clusterrolebinding pods --clusterrole=pod-reader --user=viewer",
        "create rolebinding pods -n research --clusterrole=pod-reader --user=tenant",
    ):
        succeeded, output = real.kubectl(command.split())
        assert succeeded, output

    config = json.loads((real.directory / "kubeconfig").read_text("utf-8"))
    for user in ("viewer", "tenant", "stranger"):
        config["users"].append({"name": user, "user": {"token": real.token, "as": user}})
        context = {"cluster": "test", "user": user, "namespace": "research"}
        config["contexts"].append({"name": user, "context": context})
    (real.directory / "users").write_text(json.dumps(config), "utf-8")
    can_list = ["auth", "can-i", "list", "pods", "-n", "research", "--as=tenant"]
    real.wait_for(lambda: real.kubectl(can_list)[0], "the role binding")
    real.wait_for(
        lambda: real.kubectl(["get", "nodes,pods", "-A", "--as=viewer"])[0], "the cluster role bindings"
    )
    (real.directory / "kubectl-why").write_text(PLUGIN, "utf-8")
    (real.directory / "kubectl-why").chmod(0o755)
    return real


def run(cluster, *command, kubeconfig="users"):
    """Run a command whose only kubectl and only kubeconfig are the test's own."""
    environment = {
        **cluster.environment,
        "PATH": os.pathsep.join(map(str, (cluster.binaries, cluster.directory))),
        "PYTHONPATH": str(ROOT),
        "KUBECONFIG": str(cluster.directory / kubeconfig),
    }
    return subprocess.run(command, env=environment, capture_output=True, text=True, timeout=600, check=False)


def kubedev(cluster, *arguments, **options):
    return run(cluster, sys.executable, "-m", "kubedev", *arguments, **options)


def test_kubectl_why_explains_a_pod(cluster):
    result = run(cluster, cluster.binaries / "kubectl", "why", "trainer", "-n", "research", "--json")
    report = json.loads(result.stdout)
    assert (result.returncode, report["certain"], report["missing"]) == (1, True, [])
    assert report["rules"]["detected"] == cluster.request("GET", "/version")["gitVersion"]
    holders = report["pods"][0]["groups"][0]["holders"]
    assert holders == [{"pod": "default/neighbor", "resource": "cpu", "amount": 3000}]


def test_the_documented_dump_command_works(cluster):
    _, *words, _, _ = DUMP_COMMAND.split()
    words[1] += f",{DRA_RESOURCES}"
    path = cluster.directory / "dump.json"
    path.write_text(run(cluster, cluster.binaries / "kubectl", *words).stdout, "utf-8")
    result = kubedev(cluster, "why", path, "research/trainer", "--strict")
    assert result.returncode == 1, result.stdout + result.stderr


def test_place_counts_the_pods_of_other_namespaces(cluster):
    manifest = cluster.directory / "pods.json"
    pods = [pod(name, "research", "1") for name in ("first", "second")]
    manifest.write_text(json.dumps({"apiVersion": "v1", "kind": "List", "items": pods}), "utf-8")
    kubeconfig = cluster.directory / "kubeconfig"
    result = kubedev(
        cluster, "place", "--live", "--kubeconfig", kubeconfig, "-f", manifest, "--json", "--strict"
    )
    assert result.returncode == 1, result.stdout + result.stderr
    assert json.loads(result.stdout)["placed"] == {"research/first": "worker"}


@pytest.mark.parametrize(
    ("user", "name", "status", "first_line"),
    [
        ("viewer", "trainer", 1, "research/trainer"),
        ("viewer", "database", 2, "persistentvolumeclaims (forbidden)"),
        ("tenant", "trainer", 2, "pods (forbidden outside namespace research)"),
        ("stranger", "trainer", 2, "can't list nodes"),
        ("misspelled", "trainer", 2, "misspelled"),
    ],
)
def test_limited_access_is_reported_when_it_matters(cluster, user, name, status, first_line):
    result = kubedev(cluster, "why", "--live", name, "--context", user, "--strict")
    assert result.returncode == status, result.stdout + result.stderr
    assert first_line in (result.stdout + result.stderr).splitlines()[0]


def test_an_unreachable_server_gives_a_one_line_error(cluster):
    with socket.socket() as closed:  # bound but not listening, so connections are refused
        closed.bind(("127.0.0.1", 0))
        address = f"127.0.0.1:{closed.getsockname()[1]}"
        config = (
            (cluster.directory / "kubeconfig").read_text("utf-8").replace(cluster.url, f"https://{address}")
        )
        (cluster.directory / "unreachable").write_text(config, "utf-8")
        result = kubedev(cluster, "why", "--live", "trainer", kubeconfig="unreachable")
    (line,) = result.stderr.splitlines()
    assert result.returncode == 2
    assert address in line
