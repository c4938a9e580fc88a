"""Build clusters and pods for the tests of `Cluster.alignment` and `Cluster.allocation`."""

import json

from kubedev import Cluster, Server

GPU, NIC = "nvidia.com/gpu", "example.com/nic"
DGX_SLOTS = [3, 3, 1, 1, 7, 7, 5, 5]
DGX = Server(cpus=256, sockets=2, numa=8, memory="1Ti", devices={NIC: DGX_SLOTS, GPU: DGX_SLOTS})
TWO_SOCKETS = Server(cpus=64, sockets=2, memory="512Gi", devices={GPU: 8, NIC: [1]})
DAEMON_SET = {"apiVersion": "apps/v1", "kind": "DaemonSet", "name": "agent", "uid": "1", "controller": True}
STATIC_MEMORY = {
    "memoryManagerPolicy": "Static",
    "reservedMemory": [{"numaNode": 0, "limits": {"memory": "100Mi"}}],
}


def start(server, policy, scope="container", *, cluster=None, **settings):
    """Return a cluster with the static CPU policy and a plugin for each of the server's resources."""
    config = {
        "apiVersion": "kubelet.config.k8s.io/v1beta1",
        "kind": "KubeletConfiguration",
        "cpuManagerPolicy": "static",
        "topologyManagerPolicy": policy,
        "topologyManagerScope": scope,
        **({} if "kubeReserved" in settings else {"reservedSystemCPUs": "0"}),
        **settings,
    }
    text = json.dumps(config, indent=1)
    started = Cluster(server=server, config=text, transport="memory", **(cluster or {}))
    for node in started.state.kubelets if not started.state.gpu_nodes else ():
        for resource in server.devices:
            started.start_plugin(resource, node=node)
    return started


def container(name="main", cpu=1, gpu=None, nic=None, memory="1Gi", *, limits=None, **fields):
    amounts = {"cpu": cpu, "memory": memory, GPU: gpu, NIC: nic, **(limits or {})}
    amounts = {resource: str(amount) for resource, amount in amounts.items() if amount is not None}
    return {"name": name, "image": "example.com/app:1", "resources": {"limits": amounts}, **fields}


def pod(name, *containers, init=(), namespace="default", **spec):
    spec = {"containers": list(containers), "initContainers": list(init), **spec}
    return {
        "apiVersion": "v1",
        "kind": "Pod",
        "metadata": {"name": name, "namespace": namespace},
        "spec": spec,
    }


def apply(cluster, *objects):
    cluster.apply("\n---\n".join(json.dumps(obj, indent=1) for obj in objects))
    return cluster


def run(cluster, name="trainer", *, init=(), node=None, **amounts):
    """Apply a pod with one app container. Naming a `node` skips the scheduler."""
    spec = {"nodeName": node} if node else {}
    return apply(cluster, pod(name, container(**amounts), init=init, **spec))


def texts(diagram):
    return [text for text, _ in diagram.canvas.texts]
