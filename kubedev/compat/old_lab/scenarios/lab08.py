"""Lab 08's scenario `after-the-reboot`."""

from kubedev.cluster.events import KubeletStopped
from kubedev.cluster.step import step
from kubedev.course._repairs import latest_pod
from kubedev.course.lab08.clusters import NODE, inference_manifest, start_cluster
from kubedev.course.pod_manifest import GPU, pod_manifest
from kubedev.lab import Cluster, Goal, Scenario
from kubedev.lab.teaching.scenario import hints_while


def _start_broken_cluster() -> Cluster:
    cluster = start_cluster(inference=True, name="broken")
    cluster.restart_kubelet(reboot=True)
    cluster.advance(3600)
    return cluster


def _runs_with_gpus(cluster: Cluster, name: str, container: str, count: int) -> bool:
    pod = cluster.pod(name)
    allocations = cluster.state.kubelets[NODE].devices.pod_devices.get(pod.uid, {}).get(container, {})
    return pod.phase == "Running" and GPU in allocations and len(allocations[GPU].devices) == count


def _pods_survive_a_restart(cluster: Cluster) -> bool:
    """Return whether both pods would survive a kubelet restart.

    The restart is simulated on a copy of the state, so the student's cluster doesn't change.
    """
    records = step(cluster.state, KubeletStopped(NODE, False)).kubelets[NODE].pods
    uids = [cluster.pod(name).uid for name in ("trainer", "inference")]
    return all(uid in records and records[uid].phase == "Running" for uid in uids)


def after_the_reboot() -> Scenario:
    """Have the student replace the failed pods, and change one of them so that it survives a kubelet restart."""

    def solution(broken: Cluster) -> None:
        # The plugin didn't come back after the reboot, so the node reports no GPUs.
        broken.start_plugin("nvidia.com/gpu", devices=4)

        # A Failed pod never runs again, and applying the same manifest doesn't replace it.
        broken.kubectl("delete pod trainer inference --ignore-not-found")

        trainer = """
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
                  nvidia.com/gpu: 2
        """
        broken.kubectl("apply -f -", stdin=trainer)

        # download doesn't need a GPU. Without one, it can't fail admission after it has exited.
        inference = """
        apiVersion: v1
        kind: Pod
        metadata:
          name: inference
        spec:
          initContainers:
            - name: download
              image: example.com/download:1
          containers:
            - name: server
              image: example.com/inference:1
              resources:
                limits:
                  nvidia.com/gpu: 1
        """
        broken.kubectl("apply -f -", stdin=inference)

    def recreate(broken: Cluster, *, plugin: bool = True, init_gpus: int = 1, server_gpus: int = 1) -> None:
        if plugin:
            broken.start_plugin(GPU, devices=4)
        broken.kubectl("delete pod trainer inference")
        broken.apply(pod_manifest("trainer", {GPU: 2}))
        broken.apply(inference_manifest(init_gpus=init_gpus, server_gpus=server_gpus))

    return Scenario(
        start=_start_broken_cluster,
        goals=[
            Goal(
                "The node reports four allocatable GPUs.",
                lambda cluster: cluster.node(NODE).allocatable[GPU].value() == 4,
                "Run `broken.last_restart()`. Did the plugin ever come back?",
            ),
            Goal(
                "`trainer` is running with two GPUs.",
                lambda cluster: _runs_with_gpus(cluster, "trainer", "main", 2),
                "Does a `Failed` pod ever run again? What does `kubectl apply` do if the pod already exists?",
            ),
            Goal(
                "`inference` is running, `server` has one GPU, and `download` is still an init container.",
                lambda cluster: (
                    _runs_with_gpus(cluster, "inference", "server", 1)
                    and any(
                        init.name == "download" and not init.restartable
                        for init in cluster.pod("inference").init_containers
                    )
                ),
                "Delete the failed pod, and then apply its manifest again.",
            ),
            Goal(
                "Both pods would survive a kubelet restart.",
                _pods_survive_a_restart,
                "Which container requests a GPU but won't be running when the kubelet restarts?",
            ),
        ],
        needs=[f"Node {NODE}"],
        replaceable=["Pod trainer", "Pod inference"],
        hints=hints_while(
            lambda cluster: any(
                GPU in init.limits for init in latest_pod(cluster, "inference").init_containers
            ),
            "`download` only copies files, so you can remove its `resources`.",
        ),
        after_pass=lambda _: (
            "The reboot left the node without a plugin, and both pods Failed. `download` no longer requests a GPU, so "
            "a kubelet restart has no reason to reject `inference`."
        ),
        solution=solution,
        mistakes=[
            lambda broken: broken.start_plugin(GPU, devices=4),
            recreate,
            lambda broken: recreate(broken, plugin=False, init_gpus=0),
            lambda broken: recreate(broken, init_gpus=0, server_gpus=0),
        ],
    )
