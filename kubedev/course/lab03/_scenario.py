"""Lab 03's cluster to repair: a crashing plugin and failed GPUs give two nodes the same status."""

import json

from kubedev.cluster._nvidia.config import LIST_STRATEGIES
from kubedev.course._gpu_apps import PLUGIN
from kubedev.course._gpu_exercises import deploy, hardware_is_unchanged, runs_on_working_gpus
from kubedev.course._repairs import (
    MANUAL_PLUGIN_HINTS,
    PLUGIN_DAEMON_SET,
    plugin_pod_works,
    pod_template,
    warn_if_no_gpus,
)
from kubedev.course._rollouts import DeploymentScenario
from kubedev.lab import Cluster, Scenario
from kubedev.lab.teaching.scenario import hints_until, hints_while

FAILED_GPUS = (("gpu-node-2", 0), ("gpu-node-2", 1))


def _start() -> Cluster:
    cluster = Cluster(nodes=2, gpus=2, controllers=True, name="broken", transport="memory")
    cluster.apply("nvidia-device-plugin")
    for node, index in FAILED_GPUS:
        cluster.advance(300)
        cluster.set_gpu_health(index, healthy=False, node=node)
    # The rollout stalls on gpu-node-1, so gpu-node-2 keeps its working plugin.
    container = {"name": "plugin", "env": [{"name": "DEVICE_LIST_STRATEGY", "value": "env"}]}
    patch = json.dumps({"spec": {"template": {"spec": {"containers": [container]}}}})
    cluster.kubectl(f"-n kube-system patch daemonset nvidia-device-plugin -p '{patch}'")
    cluster.advance(40)
    deploy(cluster, "inference", gpus=2)
    cluster.advance(60)
    return cluster


def _has_invalid_setting(cluster: Cluster) -> bool:
    value = dict(pod_template(cluster, PLUGIN).containers[0].envs).get("DEVICE_LIST_STRATEGY")
    return value is not None and any(each.strip() not in LIST_STRATEGIES for each in value.split(","))


def same_symptom() -> Scenario:
    """Have the student tell a failed plugin from failed hardware, and repair the one that can be repaired."""

    def solution(broken: Cluster) -> None:
        # The GPUs of gpu-node-2 have failed. On gpu-node-1, a bad update makes the plugin crash.
        broken.kubectl("-n kube-system rollout undo daemonset nvidia-device-plugin")

    def pretend_the_gpus_work(broken: Cluster) -> None:
        for node, index in FAILED_GPUS:
            broken.set_gpu_health(index, healthy=True, node=node)
        solution(broken)

    return DeploymentScenario(
        start=_start,
        goals=[runs_on_working_gpus("inference", 2), hardware_is_unchanged(FAILED_GPUS)],
        needs=["Deployment inference", PLUGIN_DAEMON_SET, "Node gpu-node-1"],
        hints=[
            *MANUAL_PLUGIN_HINTS,
            *hints_until(
                plugin_pod_works,
                "Allocatable drops when a plugin reports unhealthy devices, and also when its stream ends. "
                "Where could you see which of these happened on each node?",
                "Find each node's plugin, and read the end of both logs. An Xid is an error code from NVIDIA's driver."
                "\n\n```\n%kubectl -n kube-system get pods -o wide\n%kubectl -n kube-system logs NAME --tail 4\n```",
                *hints_while(
                    _has_invalid_setting,
                    "The GPUs of `gpu-node-2` have really failed. On `gpu-node-1`, the plugin exits because of a "
                    "setting. Where does `%kubectl -n kube-system describe ds nvidia-device-plugin` show that setting?",
                    "An update to the DaemonSet added an invalid `DEVICE_LIST_STRATEGY`. Remove it with `edit`. If "
                    "that update is still the latest, you can also run "
                    "`%kubectl -n kube-system rollout undo ds nvidia-device-plugin`.",
                ),
            ),
        ],
        solution=solution,
        mistakes=[
            pretend_the_gpus_work,
            lambda broken: broken.kubectl("-n kube-system delete pods --all"),
            lambda broken: broken.restart_kubelet("gpu-node-1"),
        ],
        after_pass=lambda cluster: (
            "On `gpu-node-1`, an update with an invalid setting made the plugin crash, so its stream ended. Its GPUs "
            "were fine. On `gpu-node-2`, the plugin was fine, and its log showed an Xid error from the driver for each "
            "GPU. That node needs someone to look at its hardware.\n\nWaiting would also have told the two apart, "
            "because only `gpu-node-1` would have lost its capacity after five minutes."
            + warn_if_no_gpus(cluster, "gpu-node-1")
        ),
    )
