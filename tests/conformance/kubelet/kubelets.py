"""A real kubelet and `kubedev kubelet`, behind the same interface. Both only run inside the sandbox.

Each pod has one container, named `app`, and the pod's UID is its name. Names end in `-node`, because a real kubelet
appends the node's name to the name of a static pod.
"""

import http.client
import json
import urllib.request
from pathlib import Path

from tests.conformance.kubelet import isolation
from tests.conformance.kubelet.fake_runtime import FakeRuntime, as_dict
from tests.conformance.kubelet.processes import KUBEDEV, Process, wait_for

CONFIGURATION = {
    "apiVersion": "kubelet.config.k8s.io/v1beta1",
    "kind": "KubeletConfiguration",
    "featureGates": {"KubeletInUserNamespace": True},
    "cgroupsPerQOS": False,
    "enforceNodeAllocatable": [],
    "failSwapOn": False,
    "cgroupDriver": "cgroupfs",
    "containerRuntimeEndpoint": "unix:///run/cri.sock",
    "staticPodPath": "/run/pods",
    "fileCheckFrequency": "1s",
    "address": "127.0.0.1",
    "enableServer": False,
    "readOnlyPort": 10255,  # always free, because the network namespace is private
    "healthzPort": 0,
    "authentication": {"webhook": {"enabled": False}, "anonymous": {"enabled": True}},
    "authorization": {"mode": "AlwaysAllow"},
    "makeIPTablesUtilChains": False,
    "localStorageCapacityIsolation": False,
    "evictionHard": {"memory.available": "1Mi"},
    "resolvConf": "",
    "volumePluginDir": "/var/lib/kubelet/volumeplugins",
}
STATUS_FIELDS = ("phase", "reason", "message")


class RealKubelet:
    """A kubelet without an API server. It runs static pods on the fake runtime."""

    name = "real"
    directory = Path("/var/lib/kubelet/device-plugins")
    pod_resources = "/var/lib/kubelet/pod-resources/kubelet.sock"
    manifests = Path(CONFIGURATION["staticPodPath"])

    def __init__(self, binary, host):
        self.binary, self.host = binary, host
        self.runtime = self.process = None

    def start(self):
        """Check the isolation, and only then start the kubelet."""
        isolation.require_isolation(self.host)
        self.runtime = self.runtime or FakeRuntime("/run/cri.sock")
        self.manifests.mkdir(exist_ok=True)
        Path("/run/kubelet.json").write_text(json.dumps(CONFIGURATION), "utf-8")
        command = [self.binary, "--config=/run/kubelet.json", "--hostname-override=node", "-v=2"]
        self.process = Process(command, "/var/log/real-kubelet")

    def restart(self):
        self.process.kill()
        # A plugin that still saw the old socket could register twice, and lose its devices for a moment.
        (self.directory / "kubelet.sock").unlink()
        self.start()

    def stop(self):
        self.process.kill()
        self.runtime.stop()

    def add_pod(self, name, limits):
        container = {"name": "app", "image": "example.com/app:1", "resources": {"limits": limits}}
        pod = {
            "apiVersion": "v1",
            "kind": "Pod",
            "metadata": {"name": name.removesuffix("-node"), "namespace": "default", "uid": name},
            "spec": {"hostNetwork": True, "containers": [container]},
        }
        draft = Path("/run/pod.json")  # the kubelet must never see half of a file
        draft.write_text(json.dumps(pod), "utf-8")
        draft.rename(self.manifests / f"{name}.json")

    def delete_pod(self, name):
        (self.manifests / f"{name}.json").unlink()

        def is_gone():
            pods = self._pods()
            return pods is not None and name not in pods

        wait_for(is_gone, f"{name} to be deleted", self.process)

    def status(self, name):
        status = (self._pods() or {}).get(name, {})
        return {field: status.get(field, "") for field in STATUS_FIELDS}

    def containers(self):
        """Return the pod and the configuration of every container that was created, in order."""
        return [
            {
                "pod": as_dict(config.labels)["io.kubernetes.pod.name"],
                "envs": as_dict(config.envs),
                "mounts": [_all_fields(mount) for mount in config.mounts],
                "device_nodes": [_all_fields(device) for device in config.devices],
                "annotations": as_dict(config.annotations),
                "cdi_devices": [device.id for device in config.cdi_devices],
            }
            for config in self.runtime.created
        ]

    def _pods(self):
        """Return each pod's status by name, or None if the kubelet doesn't answer."""
        try:
            with urllib.request.urlopen(f"http://127.0.0.1:{CONFIGURATION['readOnlyPort']}/pods") as response:
                pods = json.load(response)["items"] or ()
        except (OSError, http.client.HTTPException):
            return None
        return {pod["metadata"]["name"]: pod["status"] for pod in pods}


def _all_fields(message):
    return {field.name: getattr(message, field.name) for field in message.DESCRIPTOR.fields}


class SimulatedKubelet:
    """`kubedev kubelet`, driven through its standard input."""

    name = "simulated"
    directory = Path("/run/simulated")
    pod_resources = "/run/simulated/pod-resources/kubelet.sock"

    def __init__(self, version):
        self.version = version
        self.process = None

    def start(self):
        command = [*KUBEDEV, "kubelet", f"--dir={self.directory}", f"--kubernetes-version={self.version}"]
        self.process = Process(command, "/var/log/simulated-kubelet")

    def restart(self):
        self.process.send("restart")
        self._finish_commands()

    def stop(self):
        self.process.kill()

    def add_pod(self, name, limits):
        self.process.send(f"allocate {name} {','.join(f'{key}={count}' for key, count in limits.items())}")

    def delete_pod(self, name):
        self.process.send(f"release {name}")
        self._finish_commands()

    def status(self, name):
        events = [{}, *(event for event in self.process.events("pod") if event["pod"] == name)]
        return {field: events[-1].get(field, "") for field in STATUS_FIELDS}

    def containers(self):
        """Return the pod and the configuration of every container that was created, in order."""
        fields = ("pod", "envs", "mounts", "device_nodes", "annotations", "cdi_devices")
        return [{field: event[field] for field in fields} for event in self.process.events("container")]

    def _finish_commands(self):
        """Wait for the response to one more command, since commands are handled in order."""
        before = len(self.process.events("capacity"))
        self.process.send("capacity")
        wait_for(lambda: len(self.process.events("capacity")) > before, "a command to finish", self.process)
