"""Tests for events that arrive after their plugin, container or pod has been replaced."""

from dataclasses import replace

import pytest

from kubedev.api.manifests import load
from kubedev.cluster import events as e
from kubedev.core.custom_plugin import CustomPlugin
from kubedev.core.plugin import make_devices
from kubedev.kubelet.config import KubeletConfig
from tests.property.cluster_run import Run, run_with_nodes

GPU = "example.com/gpu"
POD = f"""
apiVersion: v1
kind: Pod
metadata: {{name: web}}
spec:
  initContainers: [{{name: side, image: i, restartPolicy: Always}}]
  containers: [{{name: main, image: i, resources: {{limits: {{{GPU}: 1}}}}}}]
"""
WEB = load(POD).pods[0]


def running() -> Run:
    run = run_with_nodes(1, KubeletConfig())
    run.post(e.PluginLaunched("n1", GPU, make_devices(2)))
    run.settle()
    run.post(e.PodCreated(WEB))
    run.settle()
    assert run.state.store.pods[WEB.uid].phase == "Running"
    return run


def test_late_events_from_a_replaced_plugin_are_ignored() -> None:
    run = running()
    run.post(e.PluginLaunched("n1", GPU, make_devices(3)))
    run.settle()
    before = run.state
    run.post(e.PluginExited("n1", GPU, launch=0))
    run.post(e.PluginServing("n1", GPU, "old.sock", launch=0))
    run.settle()
    assert run.state == before
    assert (before.plugins["n1", GPU].phase, before.plugins["n1", GPU].launch) == ("registered", 1)


def test_late_serving_event_keeps_the_plugin_registered() -> None:
    run = running()
    run.post(e.PluginServing("n1", GPU, "gpu.sock", 7))
    run.settle()
    plugin = run.state.plugins["n1", GPU]
    assert (plugin.phase, plugin.pid, run.state.idle) == ("registered", 7, True)


def test_killing_a_plugin_during_registration_settles() -> None:
    run = run_with_nodes(1, KubeletConfig())
    run.post(e.PluginLaunched("n1", GPU, make_devices(2)))
    while "n1" not in run.state.kubelets or not run.state.kubelets["n1"].talks:
        run.step()
    run.post(e.PluginKilled("n1", GPU))
    run.settle()
    assert (run.state.plugins["n1", GPU].phase, run.state.idle) == ("dead", True)


def test_late_events_from_a_container_before_a_reboot_are_ignored() -> None:
    run = running()
    plain = replace(load(POD.replace("web", "plain").replace(f"{GPU}: 1", "cpu: 1")).pods[0])
    run.post(e.PodCreated(plain))
    run.settle()
    run.post(e.KubeletStopped("n1", reboot=True))
    run.settle()
    before = run.state
    assert before.containers[plain.uid, "main"].attempt == 1
    run.post(e.ContainerEnded(plain.uid, "main", 0, attempt=0))
    run.post(e.ContainerPrinted(plain.uid, "main", "a last word", attempt=0))
    run.settle()
    assert run.state == before


def test_reboot_stops_running_containers() -> None:
    run = running()
    assert run.running() == {(WEB.uid, "main"), (WEB.uid, "side")}
    run.post(e.KubeletStopped("n1", reboot=True))
    run.settle()
    assert run.running() == set(), "the pod is rejected because its plugin is gone"


def test_fork_finishes_terminating_a_deleted_pod() -> None:
    run = running()
    run.post(e.PodDeletionRequested(WEB.uid))
    for _ in range(3):  # far enough for the kubelet to start stopping the containers
        run.step()
    index = len(run.history) - 1
    run.settle()
    for step in range(index, len(run.history)):
        branch = run.fork(step)
        branch.settle()
        assert branch.state.idle, step
        assert not branch.state.store.pods
        assert branch.running() == set()


@pytest.mark.parametrize(
    "variable",
    [("", "dropped"), ("A=B", "dropped"), ("A\0B", "dropped"), ("A", "dropped\0"), ("LC_CTYPE", "dropped")],
    ids=["empty name", "equals sign in name", "null in name", "null in value", "set by Python"],
)
def test_invalid_env_vars_do_not_keep_the_cluster_busy(variable: tuple[str, str]) -> None:
    """A container never prints a variable that it can't be given, so the cluster must not wait for that line."""

    class Plugin:
        resource = GPU

        def get_device_plugin_options(self):
            return {}

        def list_and_watch(self):
            return ["d0"]

        def allocate(self, device_ids):
            return {"envs": dict([variable, ("VALID", "kept")])}

    run = run_with_nodes(1, KubeletConfig())
    run.world.set_custom_plugin("n1", GPU, CustomPlugin(Plugin))
    for event in (e.PluginLaunched("n1", GPU, make_devices(1)), e.PodCreated(WEB)):
        run.post(event)
        run.settle()

    container = run.state.containers[WEB.uid, "main"]
    assert variable in container.envs
    assert container.phase == "running"
    assert "VALID=kept" in container.output
    assert not any("dropped" in line for line in container.output)
    assert run.state.idle, run.state.under_way()
