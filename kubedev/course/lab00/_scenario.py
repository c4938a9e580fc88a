"""Lab 00's cluster to repair: one node has no plugin, and a pod holds a failed GPU on the other."""

from kubedev.cluster.controllers._workloads.queries import active_pods
from kubedev.course._gpu_apps import pods_of
from kubedev.course._gpu_exercises import deploy, hardware_is_unchanged, runs_on_working_gpus
from kubedev.course._repairs import (
    MANUAL_PLUGIN_HINTS,
    PLUGIN_DAEMON_SET,
    holds_failed_gpu,
    is_on,
    is_ready,
    plugin_pod_works,
    warn_if_no_gpus,
)
from kubedev.course._rollouts import DeploymentScenario
from kubedev.lab import Cluster, Scenario
from kubedev.lab.teaching.scenario import hints_until, hints_while


def _start() -> Cluster:
    cluster = Cluster(nodes=2, gpus=2, controllers=True, name="broken", transport="memory")
    cluster.kubectl("label node gpu-node-2 nvidia.com/gpu.present-")
    cluster.apply("nvidia-device-plugin")
    deploy(cluster, "trainer", gpus=1)
    deploy(cluster, "inference", gpus=2)
    cluster.advance(600)
    cluster.set_gpu_health(0, healthy=False, node="gpu-node-1")
    cluster.advance(100)
    return cluster


def _cordon_is_in_the_way(cluster: Cluster) -> bool:
    elsewhere = any(pod.node_name != "gpu-node-1" for pod in active_pods(pods_of(cluster, "trainer")))
    return elsewhere and cluster.node("gpu-node-1").unschedulable


def stuck_workloads() -> Scenario:
    """Have the student find a node that the plugin's DaemonSet skips, and move a pod off a failed GPU."""

    def solution(broken: Cluster) -> None:
        # The DaemonSet only runs the plugin on nodes with this label.
        broken.kubectl("label node gpu-node-2 nvidia.com/gpu.present=true")
        # A pod keeps its GPU, so only a new trainer pod gets a healthy one.
        broken.kubectl("delete pod -l app=trainer")

    def label_the_node(broken: Cluster) -> None:
        broken.kubectl("label node gpu-node-2 nvidia.com/gpu.present=true")

    def pretend_the_gpu_works(broken: Cluster) -> None:
        broken.set_gpu_health(0, healthy=True, node="gpu-node-1")
        solution(broken)

    def shrink_inference(broken: Cluster) -> None:
        solution(broken)
        broken.kubectl("delete deployment inference")
        deploy(broken, "inference", gpus=1)

    return DeploymentScenario(
        start=_start,
        goals=[
            runs_on_working_gpus("inference", 2),
            runs_on_working_gpus("trainer", 1),
            hardware_is_unchanged([("gpu-node-1", 0)]),
        ],
        needs=[
            "Deployment inference",
            "Deployment trainer",
            PLUGIN_DAEMON_SET,
            "Node gpu-node-1",
            "Node gpu-node-2",
        ],
        hints=[
            *MANUAL_PLUGIN_HINTS,
            *hints_while(
                lambda cluster: not all(map(is_ready, pods_of(cluster))),
                "Take one pod at a time. A pod that hasn't started explains itself in its events "
                "(`%kubectl describe pod NAME`), and one that crashes does so in its log (`%kubectl logs NAME`).",
            ),
            *hints_until(
                lambda cluster: plugin_pod_works(cluster, "gpu-node-2"),
                "How many GPUs does each node report, and does each node run the plugin?\n\n"
                "```\n%kubectl describe node gpu-node-2\n%kubectl -n kube-system get pods -o wide\n"
                "%kubectl -n kube-system get daemonsets\n```",
                *hints_while(
                    lambda cluster: cluster.node("gpu-node-2").labels.get("nvidia.com/gpu.present") != "true",
                    "The DaemonSet's node selector names a label that `gpu-node-2` doesn't have. Add it with "
                    "`%kubectl label node NAME KEY=VALUE`.",
                ),
            ),
            *hints_while(
                lambda cluster: holds_failed_gpu(cluster, "trainer"),
                "`trainer`'s container restarts on the same failed GPU, because the GPU belongs to the pod. Run "
                "`%kubectl delete pod NAME`, and the Deployment creates a new pod.",
            ),
            *hints_while(
                _cordon_is_in_the_way,
                "`gpu-node-1` is cordoned, so a new pod of `trainer` can't go there. Run "
                "`%kubectl uncordon gpu-node-1`.",
            ),
            *hints_while(
                lambda cluster: any(is_on(pod, "gpu-node-2") for pod in pods_of(cluster, "trainer")),
                "Only `gpu-node-2` has two working GPUs for `inference`, and `trainer` is using one of them. Delete "
                "`trainer`'s pod, so that the scheduler places it again.",
            ),
        ],
        solution=solution,
        mistakes=[
            label_the_node,
            pretend_the_gpu_works,
            shrink_inference,
            lambda broken: broken.kubectl("delete pods --all"),
        ],
        after_pass=lambda cluster: (
            "There were two separate problems. `gpu-node-2` didn't have the label that the plugin's DaemonSet "
            "selects, so nothing reported its GPUs and `inference` fit nowhere. `trainer` held a failed GPU, and "
            "restarting its container couldn't help, because the kubelet only picks a GPU for a new pod."
            + warn_if_no_gpus(cluster, "gpu-node-1", "gpu-node-2")
        ),
    )
