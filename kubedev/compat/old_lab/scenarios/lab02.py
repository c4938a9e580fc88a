"""Lab 02's scenario `missing-gpus`."""

from kubedev.api.messages import (
    VERSION,
)
from kubedev.course.lab02 import NODE
from kubedev.course.pod_manifest import GPU, pod_manifest
from kubedev.lab import Cluster, Goal, Scenario
from kubedev.lab.teaching.scenario import hints_while


def _start_broken_cluster() -> Cluster:
    cluster = Cluster(name="broken", transport="memory")
    cluster.manual_plugin("nvidia.com/GPU", devices=2, version="v1alpha").serve()
    cluster.restart_kubelet()
    cluster.apply(pod_manifest("trainer", {GPU: 2}))
    return cluster


def _uses_the_original_plugin(cluster: Cluster) -> bool:
    socket = cluster.manual_plugins()[0].socket
    endpoints = cluster.state.kubelets[NODE].devices.connections.values()
    return any(
        e.resource == GPU and e.phase == "connected" and e.socket.endswith(f"/{socket}") for e in endpoints
    )


def missing_gpus() -> Scenario:
    """Have the student debug a plugin that has three faults, one of which produces no error message."""

    def solution(broken: Cluster) -> None:
        gpu_plugin = broken.manual_plugins()[0]
        gpu_plugin.version = "v1beta1"  # The only version that the kubelet supports
        gpu_plugin.resource = "nvidia.com/gpu"  # nvidia.com/GPU is valid, but the pod doesn't ask for it.
        gpu_plugin.serve()  # The kubelet deleted the socket when it restarted.
        gpu_plugin.register()

    def keep_the_name(broken: Cluster) -> None:
        plugin = broken.manual_plugins()[0]
        plugin.version = VERSION
        plugin.serve()
        plugin.register()

    return Scenario(
        start=_start_broken_cluster,
        goals=[
            Goal(
                "The node's original plugin is connected and provides the resource that `trainer` requests.",
                _uses_the_original_plugin,
                "What does `print(gpu_plugin.register())` say? Fix that problem, and then try again.",
            ),
            Goal(
                "`trainer` is running with two GPUs.",
                lambda cluster: (
                    cluster.pod("trainer").phase == "Running" and len(cluster.devices_of("trainer")) == 2
                ),
            ),
        ],
        needs=["Pod trainer", f"Node {NODE}"],
        hints=[
            *hints_while(
                lambda cluster: cluster.manual_plugins()[0].version != VERSION,
                'Which API version does the kubelet support? You can set `gpu_plugin.version = "..."`.',
            ),
            *hints_while(
                lambda cluster: cluster.manual_plugins()[0].socket not in cluster.sockets(),
                "Is the plugin's socket in `broken.sockets()`? What does a kubelet do to existing sockets when it "
                "starts?",
            ),
            *hints_while(
                lambda cluster: cluster.manual_plugins()[0].resource != GPU,
                "If `Register` succeeds and the pod still waits, compare the resource names letter by letter.",
            ),
        ],
        after_pass=lambda _: (
            "The plugin named an API version that the kubelet doesn't support, and it had lost its socket when the "
            "kubelet restarted. It also offered `nvidia.com/GPU`, which isn't the name that `trainer` requests."
        ),
        solution=solution,
        mistakes=[
            keep_the_name,
            lambda broken: broken.manual_plugins()[0].register(),
            lambda broken: broken.start_plugin(GPU, devices=2),
        ],
    )
