"""Lab 03's scenario `two-outages`."""

from kubedev.course.lab03 import FIRST_NODE, SECOND_NODE, _capacity_and_allocatable
from kubedev.course.pod_manifest import GPU, pod_manifest
from kubedev.lab import Cluster, Goal, Scenario
from kubedev.lab.teaching.scenario import hints_while


def _start_broken_cluster() -> Cluster:
    cluster = Cluster(nodes=2, name="broken", transport="memory")
    for node in (FIRST_NODE, SECOND_NODE):
        cluster.start_plugin(GPU, devices=2, node=node)
    cluster.advance(60)
    cluster.set_health("d0", healthy=False, node=FIRST_NODE)
    cluster.advance(40)
    cluster.set_health("d1", healthy=False, node=FIRST_NODE)
    cluster.kill_plugin(GPU, node=SECOND_NODE)
    cluster.advance(80)
    cluster.apply(pod_manifest("inference", {GPU: 2}))
    return cluster


def two_outages() -> Scenario:
    """Have the student distinguish a crashed plugin from failed hardware, although both give the same node status."""

    def solution(broken: Cluster) -> None:
        # On gpu-node-1, the plugin is connected and reports failed GPUs. On gpu-node-2, the stream has ended.
        broken.start_plugin("nvidia.com/gpu", devices=2, node="gpu-node-2")

    def restart_both(broken: Cluster) -> None:
        solution(broken)
        broken.start_plugin(GPU, devices=2, node=FIRST_NODE)

    return Scenario(
        start=_start_broken_cluster,
        goals=[
            Goal(
                "No failed GPU is allocatable, and no node reports more than its two GPUs.",
                lambda cluster: (
                    _capacity_and_allocatable(cluster, FIRST_NODE)[1] == 0
                    and _capacity_and_allocatable(cluster, SECOND_NODE)[0] <= 2
                ),
                "A node now offers GPUs that can't work.",
                final=True,
            ),
            Goal(
                "`inference` is running on two working GPUs.",
                lambda cluster: (
                    cluster.pod("inference").phase == "Running"
                    and cluster.pod("inference").node_name == SECOND_NODE
                    and len(cluster.devices_of("inference")) == 2
                ),
                "Look at both timelines. On which node did allocatable drop without a message from the plugin?",
            ),
        ],
        needs=["Pod inference", f"Node {FIRST_NODE}", f"Node {SECOND_NODE}"],
        hints=hints_while(
            lambda cluster: not _capacity_and_allocatable(cluster, SECOND_NODE)[1],
            "Restarting a plugin only helps on a node whose stream has ended.",
        ),
        after_pass=lambda _: (
            "On gpu-node-2, the plugin had crashed, so a new one brought its GPUs back. On gpu-node-1, the plugin was "
            "fine, and it had reported that both GPUs failed."
        ),
        solution=solution,
        mistakes=[
            restart_both,
            lambda broken: broken.start_plugin(GPU, devices=2, node=FIRST_NODE),
            lambda broken: broken.restart_kubelet(SECOND_NODE),
        ],
    )
