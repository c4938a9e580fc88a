"""The fake container runtime of a node in a whole cluster, where pods have addresses and containers exit."""

import threading
import time

from tests.conformance.kubelet.fake_runtime import EXITED, NOT_READY, READY, RUNNING, FakeRuntime, as_dict


class NodeRuntime(FakeRuntime):
    """A container whose command is `sleep N` exits after N seconds. Others run until SIGTERM interrupts them."""

    def devices_of(self, pod):
        """Return the device IDs that the pod's latest container was given."""
        configs = [each for each in self.created if as_dict(each.labels)["io.kubernetes.pod.name"] == pod]
        return as_dict(configs[-1].envs)["NVIDIA_VISIBLE_DEVICES"].split(",")

    def kill_containers(self, pod):
        with self._lock:
            for container in self._containers.values():
                if as_dict(container["labels"])["io.kubernetes.pod.name"] == pod:
                    _exit(container, 137, "Error")

    def reboot(self):
        """Report what containerd reports after a boot."""
        with self._lock:
            for container in self._containers.values():
                _exit(container, 255, "Unknown")
            for sandbox in self._sandboxes.values():
                sandbox["state"] = NOT_READY

    def _method_table(self):
        return super()._method_table() | {
            "StartContainer": ("Id", "Empty", lambda r: self._start_container(self._containers[r.id])),
            "StopContainer": ("Id", "Empty", lambda r: _exit(self._containers[r.id], 143, "Error")),
        }

    def _run_sandbox(self, request):
        # Nothing uses this address, but the kubelet keeps recreating a sandbox that has none.
        network = {"ip": f"10.244.0.{len(self._sandboxes) % 250 + 2}"}
        linux = {"namespaces": {"modes": {}}}
        return self._add(self._sandboxes, request.config, state=READY, linux=linux, network=network)

    def _create_container(self, request):
        response = super()._create_container(request)
        self._containers[response["id"]]["command"] = list(request.config.command)
        return response

    def _start_container(self, container):
        container.update(state=RUNNING, started_at=time.time_ns())
        match container["command"]:
            case ["sleep", seconds]:
                threading.Timer(float(seconds), self._finish, [container]).start()

    def _finish(self, container):
        with self._lock:
            _exit(container, 0, "Completed")


def _exit(container, code, reason):
    if container["state"] != EXITED:
        container.update(state=EXITED, finished_at=time.time_ns(), exit_code=code, reason=reason)
