"""Lab 02's cluster to repair: the plugin can't reach the kubelet, and the pod misspells the resource name."""

import json

from kubedev.cluster.state import SOCKET_DIR
from kubedev.course._gpu_apps import PLUGIN
from kubedev.course._gpu_exercises import deploy, runs_on_working_gpus
from kubedev.course._repairs import MANUAL_PLUGIN_HINTS, PLUGIN_DAEMON_SET, plugin_pod_works, pod_template
from kubedev.course._rollouts import DeploymentScenario
from kubedev.course.pod_manifest import GPU
from kubedev.lab import Cluster, Goal, Scenario
from kubedev.lab.teaching.scenario import hints_until, hints_while


def _mount(cluster: Cluster, directory: str) -> None:
    volumes = [{"name": "device-plugins", "hostPath": {"path": directory}}]
    patch = json.dumps({"spec": {"template": {"spec": {"volumes": volumes}}}})
    cluster.kubectl(f"-n kube-system patch daemonset nvidia-device-plugin -p '{patch}'")


def _start() -> Cluster:
    cluster = Cluster(nodes=1, gpus=2, controllers=True, name="broken", transport="memory")
    # The label is missing while the DaemonSet is still correct, so that its plugin never gets to register.
    cluster.kubectl("label node gpu-node-1 nvidia.com/gpu.present-")
    cluster.apply("nvidia-device-plugin")
    _mount(cluster, "/data/kubelet/device-plugins")
    cluster.kubectl("label node gpu-node-1 nvidia.com/gpu.present=true")
    deploy(cluster, "trainer", gpus=2, resource="nvidia.com/GPU")
    cluster.advance(20)
    return cluster


def _mounts_the_wrong_directory(cluster: Cluster) -> bool:
    volumes = pod_template(cluster, PLUGIN).manifest["spec"].get("volumes") or ()
    return all(each["hostPath"]["path"].rstrip("/") != SOCKET_DIR for each in volumes if each.get("hostPath"))


def _misspells_the_resource(cluster: Cluster) -> bool:
    containers = pod_template(cluster, "trainer").containers
    return any("/" in name and name != GPU for container in containers for name in container.limits)


def copied_manifests() -> Scenario:
    """Have the student find one fault in the plugin's log, and then another that is in no log."""

    def solution(broken: Cluster) -> None:
        # These patches make the same two changes that you would make with `kubectl edit`.
        # The plugin must mount the directory that has kubelet.sock.
        broken.kubectl(
            "-n kube-system patch daemonset nvidia-device-plugin -p "
            "'spec: {template: {spec: {volumes: "
            "[{name: device-plugins, hostPath: {path: /var/lib/kubelet/device-plugins}}]}}}'"
        )
        # nvidia.com/GPU is a valid name, but no plugin has registered it.
        broken.kubectl(
            "patch deployment trainer -p 'spec: {template: {spec: {containers: "
            "[{name: main, resources: {limits: {nvidia.com/GPU: null, nvidia.com/gpu: 2}}}]}}}'"
        )

    def ask_for_one_gpu(broken: Cluster) -> None:
        solution(broken)
        broken.kubectl("delete deployment trainer")
        deploy(broken, "trainer", gpus=1)

    return DeploymentScenario(
        start=_start,
        goals=[
            Goal(
                "The node offers its two GPUs to pods.",
                lambda cluster: cluster.node().allocatable[GPU].value() == 2,
            ),
            runs_on_working_gpus("trainer", 2),
        ],
        needs=["Deployment trainer", PLUGIN_DAEMON_SET, "Node gpu-node-1"],
        hints=[
            *MANUAL_PLUGIN_HINTS,
            *hints_until(
                plugin_pod_works,
                "Follow the GPUs from the plugin to the pod. Did the plugin register? What does the node report? "
                "What do the pod's events say?",
                "Read the plugin's log, and then look at what its pod mounts.\n\n"
                "```\n%kubectl -n kube-system logs ds/nvidia-device-plugin --tail 6\n"
                "%kubectl -n kube-system describe ds nvidia-device-plugin\n```",
                *hints_while(
                    _mounts_the_wrong_directory,
                    "The volume's `hostPath` isn't the kubelet's directory, so the plugin can't find `kubelet.sock`. "
                    "Correct it with `%kubectl -n kube-system edit ds nvidia-device-plugin`.",
                ),
            ),
            *hints_while(
                _misspells_the_resource,
                "If the node offers its GPUs and the pod still waits, what do the pod's events say is missing?",
                "Compare the resource name in the pod's events with the one in the plugin's log, letter by letter. "
                "Then run `%kubectl edit deployment trainer`.",
            ),
        ],
        solution=solution,
        mistakes=[
            ask_for_one_gpu,
            lambda broken: _mount(broken, "/var/lib/kubelet/device-plugins"),
            lambda broken: deploy(broken, "trainer", gpus=2),
            lambda broken: broken.kubectl("-n kube-system rollout restart daemonset nvidia-device-plugin"),
        ],
        after_pass=lambda _: (
            "The kubelet always uses `/var/lib/kubelet/device-plugins`, but the manifest pointed into `/data/kubelet`. "
            "That directory had no `kubelet.sock`, so the `Register` call failed, and only the plugin's log said so. "
            "The second fault was in no log, because `nvidia.com/GPU` is a valid name for a resource that no node has."
        ),
    )
