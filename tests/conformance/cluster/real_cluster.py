"""A whole real cluster: a control plane, and nodes with a kubelet, a fake runtime and `kubedev plugin`.

This module runs in the sandbox. Each line of its input is a call to `RealCluster`, and it prints each result as a line.
"""

import json
import os
import re
import shutil
import signal
import sys
import traceback
import uuid
from pathlib import Path

from tests.conformance.cluster.node_runtime import NodeRuntime
from tests.conformance.kubelet import isolation
from tests.conformance.kubelet.kubelets import CONFIGURATION
from tests.conformance.kubelet.processes import KUBEDEV, Process
from tests.support.control_plane import ControlPlane

GPU = "nvidia.com/gpu"
CONTROLLERS = (
    "daemonset",
    "deployment",
    "garbagecollector",
    "job",
    "nodelifecycle",
    "replicaset",
    "resourcequota",
    "statefulset",
)
PODS, NODES = "/api/v1/namespaces/default/pods", "/api/v1/nodes"
WORKLOADS = (
    "/apis/apps/v1/namespaces/default/deployments",
    "/apis/apps/v1/namespaces/default/replicasets",
    "/apis/apps/v1/namespaces/default/statefulsets",
    "/apis/apps/v1/namespaces/default/daemonsets",
    "/apis/batch/v1/namespaces/default/jobs",
)


class RealNode:
    """One kubelet with its runtime and plugin. All of its files are in a folder of its own."""

    def __init__(self, name, binary, kubeconfig, host):
        self.name, self.binary, self.kubeconfig, self.host = name, binary, kubeconfig, host
        self.folder = Path("/run", name)
        self.sockets = self.folder / "kubelet/device-plugins"
        self.runtime = self.kubelet = self.plugin = None
        self.boot_id = uuid.uuid4()
        self.configuration = CONFIGURATION | {
            "containerRuntimeEndpoint": f"unix://{self.folder}/cri.sock",
            "staticPodPath": "",
            "readOnlyPort": 0,
            "podLogsDir": f"{self.folder}/logs",  # in a shared folder, kubelets delete each other's logs
            "localStorageCapacityIsolation": True,  # the eviction manager doesn't run without disk statistics
            "clusterDNS": ["127.0.0.1"],  # without a DNS server, every pod gets a warning
            "nodeStatusUpdateFrequency": "1s",
        }

    def start_kubelet(self):
        """Check the isolation, and only then start the kubelet."""
        isolation.require_isolation(self.host)
        self.sockets.mkdir(parents=True, exist_ok=True)
        Path("/var/lib/kubelet").mkdir(exist_ok=True)
        self.runtime = self.runtime or NodeRuntime(self.folder / "cri.sock")
        (self.folder / "config.json").write_text(json.dumps(self.configuration), "utf-8")
        (self.folder / "boot_id").write_text(f"{self.boot_id}\n", "utf-8")
        # The device plugin folder ignores --root-dir, so each kubelet gets its own mount namespace.
        script = (
            f"mount --bind {self.folder}/kubelet /var/lib/kubelet; "
            f'mount --bind {self.folder}/boot_id /proc/sys/kernel/random/boot_id; exec "$@"'
        )
        flags = [
            f"--config={self.folder}/config.json",
            f"--kubeconfig={self.kubeconfig}",
            f"--hostname-override={self.name}",
            "-v=2",
        ]
        command = ["unshare", "-m", "sh", "-ec", script, "sh", self.binary, *flags]
        self.kubelet = Process(command, f"/var/log/{self.name}-kubelet")

    def restart_kubelet(self, reboot, settings):
        self.kubelet.kill()
        # A plugin that still saw the old socket could register twice, and lose its devices for a moment.
        (self.sockets / "kubelet.sock").unlink(missing_ok=True)
        if reboot:
            self.kill_plugin()
            self.runtime.reboot()
            self.boot_id = uuid.uuid4()
        self.configuration |= settings
        self.start_kubelet()

    def start_plugin(self, devices):
        flags = [f"--resource={GPU}", f"--devices={devices}", f"--kubelet-socket={self.sockets}/kubelet.sock"]
        self.plugin = Process([*KUBEDEV, "plugin", *flags], f"/var/log/{self.name}-plugin")

    def kill_plugin(self):
        if self.plugin:
            self.plugin.kill()
        self.plugin = None

    def remove(self):
        self.kubelet.kill()
        self.kill_plugin()
        self.runtime.stop()
        shutil.rmtree(self.folder)


class RealCluster:
    """The actions that a story can take. Those that concern a single node use the first one."""

    def __init__(self, binaries, host):
        isolation.require_isolation(host)
        self.binaries, self.host, self.nodes = Path(binaries), host, []
        folder = Path("/run/control-plane")
        folder.mkdir()
        self.control_plane = ControlPlane(self.binaries, folder)

    def start(self):
        self.control_plane.start()
        self.control_plane.add_service_account("default")
        self.control_plane.start_scheduler()
        # On a busy machine, a slow kubelet must not count as a lost node.
        self.control_plane.start_controller_manager(*CONTROLLERS, flags=["--node-monitor-grace-period=1h"])

    def reset(self, node_count):
        """Remove what the last story left behind, and start fresh nodes. A control plane is too costly to replace."""
        while self.nodes:
            self.nodes.pop().remove()
        self.control_plane.wait_for(self._delete_everything, "the last story's objects to be deleted")
        kubeconfig = self.control_plane.directory / "kubeconfig"
        for number in range(1, node_count + 1):
            self.nodes.append(
                RealNode(f"gpu-node-{number}", self.binaries / "kubelet", kubeconfig, self.host)
            )
            self.nodes[-1].start_kubelet()
        self.control_plane.wait_for(lambda: self._count_ready_nodes() == node_count, "the nodes to be ready")

    def kubectl(self, words, stdin):
        """Run kubectl. Leave out its log lines, which it sometimes prints about a slow request or a canceled watch."""
        ok, output = self.control_plane.kubectl(words, stdin)
        return ok, re.sub(r"(?m)^[IWE]\d{4} \d\d:.*\n?", "", output)

    def start_plugins(self, devices):
        for node in self.nodes:
            node.start_plugin(devices)

    def kill_plugin(self):
        self.nodes[0].kill_plugin()

    def pause_plugin(self, paused):
        self.nodes[0].plugin.popen.send_signal(signal.SIGSTOP if paused else signal.SIGCONT)

    def set_health(self, device, healthy):
        self.nodes[0].plugin.send(f"{'healthy' if healthy else 'unhealthy'} {device}")

    def devices_of(self, pod):
        return self.nodes[0].runtime.devices_of(pod)

    def kill_container(self, pod):
        self.nodes[0].runtime.kill_containers(pod)

    def restart_kubelet(self, reboot, settings):
        self.nodes[0].restart_kubelet(reboot, settings)

    def logs(self):
        """Return the end of each log, because the files disappear with the sandbox."""
        files = [*self.control_plane.directory.glob("kube-*.log"), *Path("/var/log").glob("gpu-node-*")]
        return "\n".join(
            f"--- {file.name}\n{file.read_text(errors='replace', encoding='utf-8')[-2500:]}"
            for file in sorted(files)
        )

    def _delete_everything(self):
        """Delete all objects, and return whether there were none. A controller may still be creating some."""
        others = ("/api/v1/namespaces/default/resourcequotas", "/api/v1/namespaces/default/events")
        options = {"gracePeriodSeconds": 0, "propagationPolicy": "Background"}
        paths = [*WORKLOADS, PODS, NODES, *others]
        remaining = [path for path in paths if self.control_plane.request("GET", path)["items"]]
        for path in remaining:
            self.control_plane.request("DELETE", path, options)
        return not remaining

    def _count_ready_nodes(self):
        return sum(
            not node["spec"].get("taints")
            and any(each["reason"] == "KubeletReady" for each in node["status"].get("conditions", ()))
            for node in self.control_plane.request("GET", NODES)["items"]
        )


def main(host, binaries):
    cluster = RealCluster(binaries, host)
    for line in sys.stdin:
        method, *arguments = json.loads(line)
        try:
            reply = {"result": getattr(cluster, method)(*arguments)}
        except Exception:
            reply = {"error": f"{traceback.format_exc()}\n{cluster.logs()}"}
        print(json.dumps(reply), flush=True)
    os._exit(0)  # don't wait for gRPC's threads. Every process in the sandbox exits with this one.


if __name__ == "__main__":
    main(**json.loads(sys.argv[1]))
