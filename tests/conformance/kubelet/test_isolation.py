"""The guard in front of the real kubelet. These tests use made-up surroundings and start no process."""

import pytest

from tests.conformance.cluster import real_cluster
from tests.conformance.kubelet import isolation, kubelets
from tests.conformance.kubelet.sandbox import isolated_command

HOST = {
    "uid_map": "0 0 4294967295\n",
    "gid_map": "0 0 4294967295\n",
    "namespaces": {"user": "user:[1]", "net": "net:[2]", "mnt": "mnt:[3]", "pid": "pid:[4]"},
    "pid_in_proc": "4711",
    "writable_settings": ["kernel/panic"],
    "file_systems": {"/var/lib": None, "/var/log": None, "/run": "tmpfs"},
    "devices": {"/var/lib": 1, "/var/log": 1, "/run": 2},
}
ISOLATED = {
    "uid_map": "         0      65534          1\n",
    "gid_map": "         0      65534          1\n",
    "namespaces": {"user": "user:[5]", "net": "net:[6]", "mnt": "mnt:[7]", "pid": "pid:[8]"},
    "pid_in_proc": "1",
    "writable_settings": [],
    "file_systems": {"/var/lib": "tmpfs", "/var/log": "tmpfs", "/run": "tmpfs"},
    "devices": {"/var/lib": 3, "/var/log": 4, "/run": 5},
}


def shared_with_host(key, name):
    return {key: ISOLATED[key] | {name: HOST[key][name]}}


def test_full_isolation_is_accepted():
    assert isolation.find_problems(ISOLATED, HOST) == []


@pytest.mark.parametrize(
    ("change", "problem"),
    [
        (HOST, "uid_map"),
        ({"uid_map": "0 0 1\n"}, "uid_map"),  # root called `unshare -Ur` without giving up its privileges
        ({"uid_map": "0 1000 1\n1 0 1\n"}, "uid_map"),
        ({"uid_map": ""}, "uid_map"),
        ({"gid_map": "0 0 1\n"}, "gid_map"),
        ({"writable_settings": ["vm/overcommit_memory"]}, "vm/overcommit_memory"),
        ({"pid_in_proc": "4712"}, "/proc"),
        *((shared_with_host("namespaces", name), f"{name} namespace") for name in HOST["namespaces"]),
        (shared_with_host("file_systems", "/var/lib"), "/var/lib"),
        (shared_with_host("devices", "/run"), "/run"),
    ],
)
def test_no_kubelet_starts_if_any_part_of_the_isolation_is_missing(change, problem, monkeypatch):
    monkeypatch.setattr(isolation, "observe", lambda: ISOLATED | change)
    # Even if the guard were broken, nothing would be started or written.
    for name in ("FakeRuntime", "Path", "Process"):
        monkeypatch.setattr(kubelets, name, lambda *_: pytest.fail("the guard let the kubelet start"))
    with pytest.raises(isolation.NotIsolatedError, match=problem):
        kubelets.RealKubelet("no-such-program", HOST).start()


def test_no_node_of_a_whole_cluster_starts_outside_the_sandbox(monkeypatch):
    node = real_cluster.RealNode("node", "no-such-program", "no-such-file", HOST)
    node.folder = node.sockets = None  # even if the guard were broken, nothing would be started or written
    monkeypatch.setattr(isolation, "observe", lambda: HOST)
    with pytest.raises(isolation.NotIsolatedError):
        node.start_kubelet()


def test_root_gives_up_its_privileges_before_it_creates_the_namespaces():
    as_root, as_user = (isolated_command(["true"], "folder", is_root) for is_root in (True, False))
    assert as_root == ["setpriv", "--reuid", "65534", "--regid", "65534", "--clear-groups", *as_user]
    assert "unshare" in as_user
