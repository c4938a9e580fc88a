"""Lab 08's closing exercise, in which a node has rebooted and its device plugin hasn't come back."""

from kubedev.api.objects import Container, Pod
from kubedev.cluster.events import KubeletStopped
from kubedev.cluster.step import step
from kubedev.course._gpu_apps import offers_gpus, pods_of
from kubedev.course._repairs import (
    MANUAL_PLUGIN_HINTS,
    PLUGIN_DAEMON_SET,
    latest_pod,
    relies_on_a_manual_plugin,
)
from kubedev.course._rollouts import DeploymentScenario
from kubedev.course.lab08.clusters import NODE, inference_manifest
from kubedev.course.pod_manifest import GPU, pod_manifest
from kubedev.lab import Cluster, Goal, Scenario
from kubedev.lab.teaching.scenario import hints_until, hints_while

_LABEL = "nvidia.com/gpu.present"


def _start() -> Cluster:
    cluster = Cluster(nodes=1, gpus=4, controllers=True, name="broken", transport="memory")
    cluster.apply("nvidia-device-plugin")
    cluster.apply(pod_manifest("trainer", {GPU: 2}))
    cluster.apply(inference_manifest())
    cluster.advance(1800)
    cluster.kubectl(f"label node {NODE} {_LABEL}-")
    cluster.restart_kubelet(reboot=True)
    cluster.advance(1800)
    return cluster


def _running(cluster: Cluster, name: str) -> Pod:
    """Return the running pod that has this name, or that a controller with this name has created."""
    for pod in cluster.state.store.pods.values():
        if pod.phase == "Running" and f"{pod.name}-".startswith(f"{name}-"):
            return pod
    raise LookupError(f"{name} isn't running")


def _gpus(cluster: Cluster, name: str, container: str) -> int:
    allocations = cluster.state.kubelets[NODE].devices.pod_devices[_running(cluster, name).uid]
    return len(allocations[container][GPU].devices)


def _inference_runs(cluster: Cluster) -> bool:
    init = [one.name for one in _running(cluster, "inference").init_containers if not one.restartable]
    return "download" in init and _gpus(cluster, "inference", "server") == 1


def _plugin_is_a_pod(cluster: Cluster) -> bool:
    pods = [pod for pod in cluster.state.store.pods.values() if pod.phase == "Running"]
    return any("k8s-device-plugin" in container.image for pod in pods for container in pod.containers)


def _downloads(cluster: Cluster) -> list[Container]:
    pods = pods_of(cluster)
    if not any(pod.name.startswith("inference") for pod in pods):
        pods.append(latest_pod(cluster, "inference"))
    return [each for pod in pods for each in pod.init_containers if each.name == "download"]


def _pods_survive_a_restart(cluster: Cluster) -> bool:
    """Restart the kubelet on a copy of the state, so that the student's cluster doesn't change."""
    records = step(cluster.state, KubeletStopped(NODE, False)).kubelets[NODE].pods
    return all(records[_running(cluster, name).uid].phase == "Running" for name in ("trainer", "inference"))


def morning_after() -> Scenario:
    """Have the student bring the plugin back, replace the failed pods, and make them survive a kubelet restart."""

    def solution(broken: Cluster) -> None:
        # The node lost the label that the plugin's DaemonSet selects.
        broken.kubectl("label node gpu-node-1 nvidia.com/gpu.present=true")
        # A Failed pod never runs again, and applying the same manifest doesn't replace it.
        broken.kubectl("delete pod trainer inference --ignore-not-found")
        # download doesn't need a GPU. Without one, it can't fail admission after it has exited.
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
          nvidia.com/gpu: 2
---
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
        broken.kubectl("apply --force -f -", stdin=manifest)

    def restore_label(broken: Cluster) -> None:
        broken.kubectl(f"label node {NODE} {_LABEL}=true")

    def recreate(broken: Cluster, *, label: bool = True, init_gpus: int = 0, server_gpus: int = 1) -> None:
        if label:
            restore_label(broken)
        broken.kubectl("delete pod trainer inference")
        broken.apply(pod_manifest("trainer", {GPU: 2}))
        broken.apply(inference_manifest(init_gpus=init_gpus, server_gpus=server_gpus))

    def start_plugin_by_hand(broken: Cluster) -> None:
        broken.start_plugin(GPU, devices=4)
        recreate(broken, label=False)

    return DeploymentScenario(
        start=_start,
        goals=[
            Goal(
                "`trainer` is running with two GPUs.", lambda cluster: _gpus(cluster, "trainer", "main") == 2
            ),
            Goal(
                "`inference` is running, `server` has one GPU, and `download` is still an init container.",
                _inference_runs,
            ),
            Goal("Both pods would survive a kubelet restart.", _pods_survive_a_restart),
            Goal(
                "Everything that they depend on is running, and is managed by the cluster.",
                lambda cluster: _plugin_is_a_pod(cluster) and not relies_on_a_manual_plugin(cluster),
            ),
        ],
        needs=[PLUGIN_DAEMON_SET, f"Node {NODE}"],
        replaceable=["Pod trainer", "Pod inference"],
        hints=[
            *MANUAL_PLUGIN_HINTS,
            *hints_until(
                offers_gpus,
                "Would a new pod get a GPU on this node? Look at `%kubectl describe node gpu-node-1`.",
            ),
            *hints_until(
                _plugin_is_a_pod,
                "Which pod should report the GPUs, and is it running? Try "
                "`%kubectl get pods,daemonsets -n kube-system`.",
                *hints_until(
                    lambda cluster: cluster.node(NODE).labels.get(_LABEL) == "true",
                    "The DaemonSet only runs on nodes that match its node selector, and this node has lost that label."
                    f"\n\n```\n%kubectl label node {NODE} {_LABEL}=true\n```",
                ),
            ),
            *hints_while(
                lambda cluster: any(
                    pod.phase == "Failed" and not pod.owner_references for pod in pods_of(cluster)
                ),
                "A `Failed` pod never runs again, and `kubectl apply` leaves it alone. Delete it, and then apply its "
                "manifest.",
            ),
            *hints_while(
                lambda cluster: any(each.restartable for each in _downloads(cluster)),
                "`download` has to finish before the server starts, so it can't be a sidecar.",
            ),
            *hints_while(
                lambda cluster: any(
                    GPU in each.limits and not each.restartable for each in _downloads(cluster)
                ),
                "Which container has a GPU limit but won't be running when the kubelet restarts? `download` only "
                "copies files, so you can remove `nvidia.com/gpu` from its `resources`.",
            ),
        ],
        solution=solution,
        mistakes=[
            restore_label,
            start_plugin_by_hand,
            lambda broken: recreate(broken, label=False),
            lambda broken: recreate(broken, init_gpus=1),
            lambda broken: recreate(broken, server_gpus=0),
        ],
        after_pass=lambda _cluster: (
            "The reboot failed both pods, and the missing label kept the plugin from coming back, so new pods would "
            "have stayed `Pending`. A GPU for `download` would have failed `inference` again tonight. The next "
            "reboot can still fail both pods, and only a controller, such as a Deployment or a Job, replaces them."
        ),
    )
