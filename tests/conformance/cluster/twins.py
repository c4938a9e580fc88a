"""Do the same things to a simulated cluster and a real one, and compare what kubectl shows.

The simulator reacts at once, but a real cluster takes its time. So a comparison waits until the real cluster shows
what the simulator shows, and keeps showing it. Stories therefore only compare states that last.
"""

import json
import re
import shlex
import time
from contextlib import contextmanager

import pytest
import yaml

from tests.conformance.cluster.real_cluster import GPU
from tests.real.comparing import simulated

TIMEOUT = 120
GPU_COLUMNS = r"CAPACITY:.status.capacity.nvidia\.com/gpu,ALLOCATABLE:.status.allocatable.nvidia\.com/gpu"
MASKS = (
    (r"-[bcdfghjklmnpqrstvwxz2456789]{5,10}\b", "-*"),  # a template's hash, or a pod's random suffix
    (r"\b(\d+[hms])+\b", "AGE"),
    (r"\b[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}\b", "UUID"),
    (r"(Threshold quantity|available): \d+\w*", r"\1: BYTES"),  # the real node has this machine's memory
    (r"[ \t]+", " "),
)


def comparable_lines(text):
    """Return the sorted lines of some output, without the parts that differ between two real runs."""
    for pattern, replacement in MASKS:
        text = re.sub(pattern, replacement, text)
    return sorted(line.strip() for line in text.splitlines() if line.strip())


def _pick_status(table):
    return [row.split()[2] for row in table.splitlines()[1:]]


def _fail(command, simulated_lines, real_lines):
    sides = ["The simulator shows:", *simulated_lines, "", "Kubernetes shows:", *real_lines]
    pytest.fail("\n".join([f"kubectl {command}", "", *sides]))


class Twins:
    """A simulated `Cluster`, and `call_real`, a function that calls a method of the sandbox's `RealCluster`."""

    def __init__(self, cluster, call_real):
        self.cluster, self.call_real = cluster, call_real

    # Comparisons. Each returns the lines that both clusters showed.

    def run(self, command, stdin="", *, fails=False, pick=comparable_lines):
        """Run a kubectl command once on each cluster. `pick` selects the part of the output to compare."""
        ok, output = simulated(self.cluster, command, stdin)
        real_ok, real_output = self.call_real("kubectl", shlex.split(command), stdin)
        if pick(output) != pick(real_output):
            _fail(command, pick(output), pick(real_output))
        assert ok == real_ok == (not fails), f"kubectl {command}: {real_output}"
        return pick(output)

    def compare(self, command, *, pick=comparable_lines):
        """Wait until a command that only reads has the same output on both clusters, twice in a row."""
        expected = pick(str(self.cluster.kubectl(command)))
        assert expected, f"kubectl {command} shows nothing to compare"
        deadline, matches = time.monotonic() + TIMEOUT, 0
        while True:
            _, output = self.call_real("kubectl", shlex.split(command), "")
            actual = pick(output)
            matches = matches + 1 if actual == expected else 0
            if matches == 2:
                return expected
            if not matches and time.monotonic() > deadline:
                print(self.call_real("logs"))
                _fail(command, expected, actual)
            time.sleep(0.1 if matches else 0.5)

    def compare_status(self, pod, *, or_else):
        """Compare a pod's STATUS column where Kubernetes has a race. `or_else` lists the race's other outcomes."""
        (expected,) = _pick_status(str(self.cluster.kubectl(f"get pod {pod}")))

        def pick(text):
            return [expected if status in or_else else status for status in _pick_status(text)]

        self.compare(f"get pod {pod}", pick=pick)
        return expected

    def compare_events(self, name, *reasons, count_rows=True):
        """Compare an object's Events that have these reasons. Each reason must occur.

        Turn off `count_rows` where a controller's timing decides how often it reports something.
        """

        def pick(text):
            lines = [line for line in comparable_lines(text) if line.split()[0] in reasons]
            return lines if count_rows else sorted(set(lines))

        columns = "REASON:.reason,TYPE:.type,FROM:.source.component,MESSAGE:.message"
        command = f"get events --field-selector involvedObject.name={name} -o custom-columns={columns}"
        lines = self.compare(command, pick=pick)
        assert {line.split()[0] for line in lines} == set(reasons), lines
        return lines

    def compare_description(self, name, *titles):
        """Compare the lines of `kubectl describe` that start with these titles."""

        def pick(text):
            return [line for line in comparable_lines(text) if line.startswith(titles)]

        return self.compare(f"describe {name}", pick=pick)

    def compare_scheduling_message(self, app):
        """Compare why the pods with this `app` label are pending. Unlike the Events, this leaves out old messages."""
        path = '{.items[*].status.conditions[?(@.reason=="Unschedulable")].message}'
        return self.compare(f"get pods -l app={app} -o jsonpath='{path}'")

    def compare_gpu_counts(self, capacity, allocatable):
        lines = self.compare(f"get nodes --no-headers -o 'custom-columns={GPU_COLUMNS}'")
        assert set(lines) == {f"{capacity} {allocatable}"}, lines

    # Actions

    def apply(self, *objects):
        self.run("apply -f -", yaml.safe_dump_all(objects))

    def let_time_pass(self, seconds):
        """Advance the simulated clock. The real cluster catches up during the next comparison."""
        self.cluster.advance(seconds)

    def start_plugins(self, devices):
        """Start a plugin on each node, and wait until the nodes advertise its devices."""
        for node in self.cluster.state.kubelets:
            self.cluster.start_plugin(GPU, devices=devices, node=node)
        self.call_real("start_plugins", devices)
        self.compare_gpu_counts(devices, devices)

    def kill_plugin(self):
        self.cluster.kill_plugin(GPU)
        self.call_real("kill_plugin")

    @contextmanager
    def slow_plugin(self):
        """Keep the real plugin from registering again before admission. The simulated one always loses that race."""
        self.call_real("pause_plugin", True)
        yield
        self.call_real("pause_plugin", False)

    def set_health_of_gpu_in(self, pod, healthy):
        """Change the health of a pod's only GPU, which a real kubelet has picked at random."""
        self.cluster.set_health(*self.cluster.devices_of(pod), healthy)
        self.call_real("set_health", *self.call_real("devices_of", pod), healthy)

    def kill_container(self, pod):
        self.cluster.kill_container(pod)
        self.call_real("kill_container", pod)

    def restart_kubelet(self, reboot=False):
        self.cluster.restart_kubelet(reboot=reboot)
        self.call_real("restart_kubelet", reboot, {})

    def run_low_on_memory(self):
        """Restart the kubelet with a soft eviction threshold that any use of memory crosses."""
        settings = {
            "evictionSoft": {"memory.available": "99.99%"},
            "evictionSoftGracePeriod": {"memory.available": "0s"},
            "evictionMaxPodGracePeriod": 30,
        }
        header = {"apiVersion": "kubelet.config.k8s.io/v1beta1", "kind": "KubeletConfiguration"}
        self.cluster.kubectl("apply -f -", json.dumps(header | settings))
        self.cluster.set_machine_usage(memory="1Gi")
        self.call_real("restart_kubelet", False, settings)
