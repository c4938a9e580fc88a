"""The broken cluster of lab 17: a new node that has a taint of its own, and runc as its default runtime."""

from typing import Any

from kubedev.api.selectors import Taint
from kubedev.course._gpu_apps import (
    PLUGIN,
    count_working,
    deployment,
    gpu_cluster,
    pods_of,
)
from kubedev.course._repairs import (
    MANUAL_PLUGIN_HINTS,
    PLUGIN_DAEMON_SET,
    has_nvidia_runtime,
    is_on,
    plugin_pod_works,
    pod_template,
    tolerates_taint,
    warn_if_no_gpus,
)
from kubedev.course._rollouts import DeploymentScenario
from kubedev.course.pod_manifest import GPU
from kubedev.lab import Cluster, Goal, Scenario
from kubedev.lab.teaching.scenario import hints_until, hints_while

_NEW_NODE = "gpu-node-2"
_TAINT = Taint(key="team", value="research", effect="NoSchedule")


def _trainer(gpus: int, **spec: Any) -> str:
    tolerations = [{"key": "team", "value": "research", "effect": "NoSchedule"}]
    limits = {GPU: gpus} if gpus else {}
    image = "pytorch/pytorch:2.8.0-cuda12.8-cudnn9-runtime"
    return deployment("trainer", limits, "40Gi", image=image, tolerations=tolerations, **spec)


def _start() -> Cluster:
    cluster = gpu_cluster(2, {"count": 4, "model": "H100-80GB", "runtime": "runc"}, name="broken")
    cluster.kubectl(f"taint node {_NEW_NODE} team=research:NoSchedule")
    cluster.apply(PLUGIN)
    cluster.apply(deployment("inference", {GPU: 1}, "20Gi"))
    cluster.apply(_trainer(4))
    return cluster


def _trainer_works(cluster: Cluster) -> bool:
    allocated = [gpu.allocated for pod in pods_of(cluster, "trainer") for gpu in cluster.gpus_of(pod.name)]
    return count_working(cluster, "trainer", 40) == 1 and allocated == [True] * 4


def _has_plugin_pod(cluster: Cluster) -> bool:
    pods = cluster.state.store.pods.values()
    return any(is_on(pod, _NEW_NODE) and pod.labels.get("app") == PLUGIN for pod in pods)


def _is_reserved(cluster: Cluster) -> bool:
    taints = cluster.node(_NEW_NODE).taints
    return any(
        (taint.key, taint.value, taint.effect) == ("team", "research", "NoSchedule") for taint in taints
    )


def _has_intruder(cluster: Cluster) -> bool:
    pods = cluster.state.store.pods.values()
    return any(is_on(pod, _NEW_NODE) and not tolerates_taint(pod, _TAINT) for pod in pods)


def new_node() -> Scenario:
    """Have the student get the plugin, and then a workload, to reach the GPUs of a new node."""

    def solution(broken: Cluster) -> None:
        # The plugin has to tolerate the node's taint, and it needs NVIDIA's runtime to find the GPUs.
        broken.kubectl(
            "-n kube-system patch daemonset nvidia-device-plugin -p "
            """'{"spec": {"template": {"spec": """
            """{"runtimeClassName": "nvidia", "tolerations": [{"operator": "Exists"}]}}}}'"""
        )
        # The plugin only sets a variable, so trainer needs NVIDIA's runtime too.
        broken.kubectl(
            """patch deployment trainer -p '{"spec": {"template": {"spec": {"runtimeClassName": "nvidia"}}}}'"""
        )
        broken.kubectl("rollout status deployment trainer")

    def only_fix_the_plugin(broken: Cluster) -> None:
        solution(broken)
        broken.kubectl("rollout undo deployment trainer")

    def remove_the_taint(broken: Cluster) -> None:
        broken.kubectl(f"taint node {_NEW_NODE} team-")
        solution(broken)

    def bypass_the_plugin(broken: Cluster) -> None:
        broken.apply(_trainer(0, runtimeClassName="nvidia", nodeName=_NEW_NODE))

    return DeploymentScenario(
        start=_start,
        goals=[
            Goal("`trainer` is working on four GPUs that are allocated to it.", _trainer_works),
            Goal(
                "`inference` is still working.",
                lambda cluster: count_working(cluster, "inference", 20) >= 1,
            ),
            Goal(
                f"`{_NEW_NODE}` is still reserved for the research team, and every pod on it tolerates that.",
                lambda cluster: _is_reserved(cluster) and not _has_intruder(cluster),
            ),
        ],
        needs=[
            "Deployment trainer",
            "Deployment inference",
            PLUGIN_DAEMON_SET,
            "RuntimeClass nvidia",
            "Node gpu-node-1",
            f"Node {_NEW_NODE}",
        ],
        hints=[
            *MANUAL_PLUGIN_HINTS,
            *hints_until(
                _is_reserved,
                "Without its taint, any pod can land on the new node. Put the taint `team=research:NoSchedule` back.",
            ),
            *hints_while(
                _has_intruder,
                f"A pod on `{_NEW_NODE}` doesn't tolerate the taint, so it couldn't come back if it were deleted. If "
                "it belongs there, give its workload a toleration. Otherwise, delete it once the taint is back.",
            ),
            *hints_until(
                lambda cluster: plugin_pod_works(cluster, _NEW_NODE),
                "Follow the chain, and find the first link that is broken. Does the new node offer any GPUs? Try "
                f"`%kubectl describe node {_NEW_NODE}`.",
            ),
            *hints_until(
                lambda cluster: tolerates_taint(pod_template(cluster, PLUGIN), _TAINT),
                *hints_until(
                    _has_plugin_pod,
                    "Is the plugin running on the new node? Try `%kubectl -n kube-system get pods -o wide`, and "
                    "compare the node's taints with the DaemonSet's tolerations.",
                ),
                "Run `%kubectl -n kube-system edit daemonset nvidia-device-plugin`, and add a toleration for `team`.",
            ),
            *hints_until(
                lambda cluster: has_nvidia_runtime(cluster, PLUGIN) or plugin_pod_works(cluster, _NEW_NODE),
                "If the plugin's pod on the new node crashes, read its log with `%kubectl -n kube-system logs POD`.",
                "The plugin can't find the driver on the new node, because the default runtime there is runc. Add "
                "`runtimeClassName: nvidia` to the DaemonSet's pod template, next to `containers`.",
            ),
            *hints_until(
                lambda cluster: has_nvidia_runtime(cluster, "trainer") or _trainer_works(cluster),
                "If `trainer` crashes, read `%kubectl logs deployment/trainer`. Which runtime does its pod get?",
                "`trainer` needs `runtimeClassName: nvidia` too, unless you switch the plugin to CDI and then replace "
                "`trainer`'s pod.",
            ),
        ],
        solution=solution,
        mistakes=[only_fix_the_plugin, remove_the_taint, bypass_the_plugin],
        after_pass=lambda cluster: (
            "Three links were broken, and each one hid the next. The taint kept the plugin off the node. Under runc, "
            "the plugin couldn't find the GPUs. And runc ignored the variable that the plugin set for `trainer`. "
            "The same three questions work on any GPU node: is the plugin there, does the node offer GPUs, and can "
            "the container see them?" + warn_if_no_gpus(cluster, "gpu-node-1", _NEW_NODE)
        ),
    )
