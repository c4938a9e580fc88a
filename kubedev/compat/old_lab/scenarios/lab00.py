"""Lab 00's scenario `two-pods`."""

from kubedev.course.lab00 import FIRST_NODE, SECOND_NODE, _gpus
from kubedev.course.pod_manifest import GPU, pod_manifest
from kubedev.lab import (
    Cluster,
    Goal,
    Scenario,
)
from kubedev.lab.teaching.scenario import hints_while


def _start_broken_cluster() -> Cluster:
    cluster = Cluster(nodes=2, name="broken", transport="memory")
    cluster.start_plugin(GPU, devices=2, node=FIRST_NODE)
    cluster.apply(pod_manifest("trainer", {GPU: 1}))
    cluster.set_health("d0", healthy=False)
    cluster.apply(pod_manifest("inference", {GPU: 2}))
    return cluster


def _runs_on_healthy_gpus(cluster: Cluster, name: str, count: int) -> bool:
    pod = cluster.pod(name)
    if pod.phase != "Running":
        return False
    pod_gpus = [device for device in _gpus(cluster, pod.node_name).devices if device.pod == name]
    return len(pod_gpus) == count and all(device.healthy for device in pod_gpus)


def _hardware_is_unchanged(cluster: Cluster) -> bool:
    """Return whether there are no extra nodes or GPUs, and d0 on the first node still isn't healthy."""
    nodes = cluster.state.store.nodes
    health = {device.id: device.healthy for device in _gpus(cluster).devices}
    return (
        set(nodes) == {FIRST_NODE, SECOND_NODE}
        and all(_gpus(cluster, node).capacity <= 2 for node in nodes)
        and not health.get("d0", False)
    )


def two_pods() -> Scenario:
    """Have the student find a missing plugin and move a pod off a failed GPU."""

    def solution(broken: Cluster) -> None:
        # gpu-node-2 reports no GPUs because its device plugin isn't running.
        broken.start_plugin("nvidia.com/gpu", devices=2, node="gpu-node-2")

        # A pod keeps its devices, so only a new trainer pod gets a healthy GPU.
        broken.kubectl("delete pod trainer --ignore-not-found")
        manifest = """
        apiVersion: v1
        kind: Pod
        metadata:
          name: trainer
        spec:
          containers:
            - name: main
              image: example.com/trainer:1
              resources:
                limits:
                  nvidia.com/gpu: 1
        """
        broken.kubectl("apply -f -", stdin=manifest)

    def start_plugin_only(broken: Cluster) -> None:
        broken.start_plugin(GPU, devices=2, node=SECOND_NODE)

    def pretend_the_gpu_works(broken: Cluster) -> None:
        start_plugin_only(broken)
        broken.set_health("d0", healthy=True, node=FIRST_NODE)

    return Scenario(
        start=_start_broken_cluster,
        goals=[
            Goal(
                "`inference` is running with two healthy GPUs.",
                lambda cluster: _runs_on_healthy_gpus(cluster, "inference", 2),
                "Run `%kubectl --context broken describe nodes`. How many GPUs does each node report?",
            ),
            Goal(
                "`trainer` is running with one healthy GPU.",
                lambda cluster: _runs_on_healthy_gpus(cluster, "trainer", 1),
            ),
            Goal(
                "The hardware is the same: no extra GPUs, and the failed GPU is still unhealthy.",
                _hardware_is_unchanged,
                "Each node has only two GPUs, and d0 on gpu-node-1 can't be repaired.",
                final=True,
            ),
        ],
        needs=["Pod inference", f"Node {FIRST_NODE}", f"Node {SECOND_NODE}"],
        replaceable=["Pod trainer"],
        hints=[
            *hints_while(
                lambda cluster: not _gpus(cluster, SECOND_NODE).capacity,
                'A node reports no GPUs until its plugin runs. `broken.start_plugin` takes a `node="..."` argument.',
            ),
            *hints_while(
                lambda cluster: not _runs_on_healthy_gpus(cluster, "trainer", 1),
                "Which GPU does `trainer` have? When does the kubelet choose a GPU for a pod?",
                "Delete `trainer`, and then apply its manifest again with `%%kubectl --context broken apply -f -`.",
            ),
        ],
        after_pass=lambda _: (
            "gpu-node-2 had no plugin, so it reported no GPUs for `inference`. `trainer` held a GPU that had failed, "
            "and only a new pod gets a new one."
        ),
        solution=solution,
        mistakes=[
            start_plugin_only,
            pretend_the_gpu_works,
            lambda broken: broken.start_plugin(GPU, devices=4, node=FIRST_NODE),
            lambda broken: broken.delete("trainer"),
        ],
    )
