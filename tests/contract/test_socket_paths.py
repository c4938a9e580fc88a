"""gRPC reads a socket's address as a URL, and uses the first of two equal options."""

import os
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from tempfile import TemporaryDirectory

import grpc
import pytest

from kubedev import Cluster
from kubedev.__main__ import main
from kubedev.wire._tiny_server import Plugin, serve
from kubedev.wire.proto import podresources_v1_pb2 as pb
from kubedev.wire.proto import v1beta1_pb2


@pytest.fixture
def folder():
    with TemporaryDirectory(dir="/tmp") as folder:
        yield folder


@pytest.mark.parametrize(("prefix", "count"), [("/", 1), ("", 80_000)], ids=["two-slashes", "over-4-MiB"])
def test_devices_reads_the_answer(folder, prefix, count, capsys):
    answer = pb.ListPodResourcesResponse()
    container = answer.pod_resources.add(name="trainer", namespace="default").containers.add(name="main")
    container.devices.add(resource_name="example.com/x", device_ids=[f"{n:060}" for n in range(count)])
    methods = {"List": grpc.unary_unary_rpc_method_handler(lambda *_: answer.SerializeToString())}
    service = grpc.method_handlers_generic_handler("v1.PodResourcesLister", methods)
    server = grpc.server(ThreadPoolExecutor(1), handlers=[service])
    server.add_insecure_port(f"unix:{folder}/kubelet.sock")
    server.start()
    try:
        assert main(["devices", "--socket", f"{prefix}{folder}/kubelet.sock"]) == 0
    finally:
        server.stop(None).wait()
    assert "trainer" in capsys.readouterr().out


@pytest.mark.parametrize("pattern", ["{}/a%20b", "{}/a#b?c", "/{}/a"])
def test_lab_20s_server_and_client_use_the_folder_that_they_were_given(folder, pattern):
    class Kubelet:
        def register(self, *_):
            return "the kubelet was reached"

    os.mkdir(directory := pattern.format(folder))
    with serve(Kubelet(), directory), Plugin(Path(directory, "kubelet.sock")).channel as channel:
        assert os.listdir(directory) == ["kubelet.sock"]
        request = v1beta1_pb2.RegisterRequest(endpoint="missing.sock").SerializeToString()
        with pytest.raises(grpc.RpcError, match="the kubelet was reached"):
            channel.unary_unary("/v1beta1.Registration/Register")(request, timeout=60)


@pytest.mark.parametrize("name", ["a%40b", "a#b", "a?b"])
def test_a_clusters_socket_needs_no_quoting_as_labs_02_and_14_assume(folder, name, monkeypatch):
    os.mkdir(tmpdir := f"{folder}/{name}")
    monkeypatch.setattr("tempfile.tempdir", tmpdir)
    with Cluster(nodes=1) as cluster:
        address = f"unix:{cluster.directories['gpu-node-1']}/kubelet.sock"
        with grpc.insecure_channel(address) as channel, pytest.raises(grpc.RpcError, match="not supported"):
            channel.unary_unary("/v1beta1.Registration/Register")(b"", timeout=60)
