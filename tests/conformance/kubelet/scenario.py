"""Run the same plugins and pods on both kubelets, and print what each one did as JSON. Runs in the sandbox."""

import io
import json
import sys
from contextlib import redirect_stdout
from dataclasses import asdict
from pathlib import Path

from kubedev.api.messages import RpcError
from kubedev.api.podresources import (
    AllocatableResourcesRequest,
    GetPodResourcesRequest,
    ListPodResourcesRequest,
)
from kubedev.tools import devices
from kubedev.wire.rpc.pod_resources import ask_pod_resources
from tests.conformance.kubelet.kubelets import RealKubelet, SimulatedKubelet
from tests.conformance.kubelet.processes import KUBEDEV, Process, wait_for

GPU, NPU, NIC = "example.com/gpu", "acme.example/npu", "example.com/nic"
STAGES = ("registered", "allocated", "rejected", "restarted", "reallocated", "plugin stopped")


class Scenario:
    """The steps for one kubelet.

    Go picks free devices at random. So each pod asks for all that are left, or the plugin states a preference.
    """

    def __init__(self, kubelet, lab_plugin):
        self.kubelet, self.lab_plugin = kubelet, lab_plugin
        self.plugins, self.healthy, self.pods, self.stages = {}, {}, [], {}

    def run(self):
        self.kubelet.start()
        self.start_kubedev_plugin("gpu", "--devices=4", "--numa=2")
        self.expect_devices({GPU: 4})
        self.start_plugin("npu", sys.executable, self.lab_plugin, self.kubelet.directory)
        self.expect_devices({NPU: 3})  # the fourth card is unhealthy
        self.start_kubedev_plugin("nic", Path(__file__).with_name("nic_plugin.py"))
        self.expect_devices({NIC: 1})
        invalid = self.start_kubedev_plugin("invalid", "--resource=kubernetes.io/gpu")
        wait_for(lambda: invalid.popen.poll() is not None, "the invalid plugin to exit", invalid)
        self.record("registered")

        self.add_pod("too-large-node", {GPU: 5})
        self.delete_pod("too-large-node")  # leaves the kubelet without pods

        self.add_pod("web-node", {GPU: 0})  # shows what a container gets without any devices
        self.add_pod("inference-node", {GPU: 1, NIC: 1})
        self.add_pod("trainer-node", {GPU: 2, NPU: 3})
        self.record("allocated")

        self.plugins["gpu"].send("unhealthy d0")  # in use
        self.plugins["gpu"].send("unhealthy d1")  # the only free one
        self.expect_devices({GPU: 2})
        self.add_pod("batch-job-node", {GPU: 1})
        self.record("rejected")
        self.delete_pod("batch-job-node")

        self.kubelet.restart()
        self.wait(lambda: self.allocatable() == self.healthy, "the plugins to register again")
        self.wait_for_pods()
        self.record("restarted")

        self.delete_pod("trainer-node")
        self.add_pod("fine-tuning-node", {GPU: 2, NPU: 3})
        self.record("reallocated")

        self.plugins["npu"].kill()
        del self.healthy[NPU]
        self.wait(lambda: self.allocatable() == self.healthy, "the kubelet to miss the plugin")
        self.add_pod("notebook-node", {NPU: 1})
        self.record("plugin stopped")

        for plugin in self.plugins.values():
            plugin.kill()
        self.kubelet.stop()
        return {
            "stages": self.stages,
            "containers": self.kubelet.containers(),
            "invalid_plugin": {
                "errors": [event["error"] for event in invalid.events("refused")],
                "exit_code": invalid.popen.returncode,
            },
        }

    def wait(self, condition, what):
        return wait_for(condition, what, self.kubelet.process)

    def start_plugin(self, name, *command):
        self.plugins[name] = Process(command, f"/var/log/{self.kubelet.name}-{name}-plugin")
        return self.plugins[name]

    def start_kubedev_plugin(self, name, *arguments):
        socket = f"--kubelet-socket={self.kubelet.directory}/kubelet.sock"
        return self.start_plugin(name, *KUBEDEV, "plugin", socket, *arguments)

    def expect_devices(self, counts):
        """Wait until the kubelet reports these numbers of healthy devices and has saved them."""

        def saved():
            registered = (
                json.loads(self.checkpoint())["Data"]["RegisteredDevices"] if self.checkpoint() else {}
            )
            return {resource: len(ids) for resource, ids in registered.items()}

        self.healthy |= counts
        self.wait(lambda: self.allocatable() == saved() == self.healthy, f"the devices {self.healthy}")

    def add_pod(self, name, limits):
        self.kubelet.add_pod(name, limits)
        self.pods.append(name)
        self.wait_for_pods()

    def delete_pod(self, name):
        self.kubelet.delete_pod(name)
        self.pods.remove(name)

    def wait_for_pods(self):
        def settled():
            return all(self.kubelet.status(name)["phase"] in ("Running", "Failed") for name in self.pods)

        self.wait(settled, f"{', '.join(self.pods)} to run or fail")

    def checkpoint(self):
        file = self.kubelet.directory / "kubelet_internal_checkpoint"
        return file.read_text("utf-8") if file.exists() else None

    def allocatable(self):
        resources = [device["resource_name"] for device in self.ask(AllocatableResourcesRequest())["devices"]]
        return {resource: resources.count(resource) for resource in resources}

    def ask(self, request):
        """Call the PodResources API. Try again while the kubelet is starting or is limiting the rate of calls."""

        def attempt():
            (response,) = ask_pod_resources(self.kubelet.pod_resources, request)
            retry = ("Unavailable", "ResourceExhausted", "DeadlineExceeded")
            return None if isinstance(response, RpcError) and response.code in retry else asdict(response)

        return self.wait(attempt, f"a response to {request}")

    def run_devices_command(self, *flags):
        def attempt():
            with redirect_stdout(io.StringIO()) as output:
                exit_code = devices.main([f"--socket={self.kubelet.pod_resources}", *flags])
            return exit_code == 0 and output.getvalue()

        return self.wait(attempt, "`kubedev devices` to succeed")

    def record(self, stage):
        self.stages[stage] = {
            "checkpoint": self.checkpoint(),
            "sockets": sorted(path.name for path in self.kubelet.directory.iterdir() if path.is_socket()),
            "pods": {name: self.kubelet.status(name) for name in self.pods},
            "List": self.ask(ListPodResourcesRequest()),
            "GetAllocatableResources": self.ask(AllocatableResourcesRequest()),
            "Get": {
                name: self.ask(GetPodResourcesRequest(name, "default")) for name in (*self.pods, "missing")
            },
            "devices": self.run_devices_command(),
            "devices --json": json.loads(self.run_devices_command("--json")),
        }


def main(host, binary, version, lab_plugin):
    try:
        kubelets = RealKubelet(binary, host), SimulatedKubelet(version)
        print(json.dumps({kubelet.name: Scenario(kubelet, lab_plugin).run() for kubelet in kubelets}))
    except Exception:
        # The logs disappear with the sandbox.
        for log in sorted([*Path("/var/log").glob("*-kubelet.*"), *Path("/var/log").glob("*-plugin.*")]):
            print(
                f"--- {log.name}\n{log.read_text(errors='replace', encoding='utf-8')[-4000:]}",
                file=sys.stderr,
            )
        raise


if __name__ == "__main__":
    main(**json.loads(sys.argv[1]))
