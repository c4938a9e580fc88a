"""Pods with init containers and sidecars, and what the kubelet's device manager does with them."""

from collections.abc import Sequence
from dataclasses import dataclass
from functools import partial
from typing import NamedTuple

from kubedev.api.defaults import default_pod
from kubedev.api.manifests import load
from kubedev.api.messages import Answer, Call, run_to_completion
from kubedev.api.objects import Pod
from kubedev.core import device_manager
from kubedev.core.device_state import DeviceManagerState
from kubedev.core.list_and_watch import with_plugin
from kubedev.core.plugin import Plugin, answer, make_devices
from kubedev.course.pod_manifest import GPU
from kubedev.views.diagrams.device_reuse import Turn, draw_device_reuse, read_turns
from kubedev.views.drawing import Diagram

__all__ = ["Allocation", "ContainerSpec", "allocate_pod", "spec_yaml", "trainer_manifest"]


class ContainerSpec(NamedTuple):
    """A container and the number of GPUs that it requests. `kind` is "init", "sidecar" or "app"."""

    name: str
    kind: str
    gpus: int


def spec_yaml(containers: Sequence[ContainerSpec], *, images: bool = False) -> str:
    """Return a pod spec's `initContainers` and `containers` as YAML. `images` adds each container's image field."""
    lines = []
    for key, kinds in (("initContainers", ("init", "sidecar")), ("containers", ("app",))):
        listed = [container for container in containers if container.kind in kinds]
        if listed:
            lines.append(f"{key}:")
        for name, kind, gpus in listed:
            lines.append(f"  - name: {name}")
            if images:
                lines.append(f"    image: example.com/{'trainer' if name == 'main' else name}:1")
            if kind == "sidecar":
                lines.append("    restartPolicy: Always")
            if gpus:
                lines += ["    resources:", "      limits:", f"        {GPU}: {gpus}"]
    return "\n".join(lines)


def trainer_manifest(containers: Sequence[ContainerSpec]) -> str:
    """Return the manifest of a pod called `trainer`."""
    spec = "".join(f"  {line}\n" for line in spec_yaml(containers, images=True).splitlines())
    return f"apiVersion: v1\nkind: Pod\nmetadata:\n  name: trainer\nspec:\n{spec}"


@dataclass(frozen=True)
class Allocation:
    """The result of allocating GPUs to a pod.

    `states` has the device manager's initial state, followed by its state after each container. `error` is the
    kubelet's message if an allocation failed, and None otherwise.
    """

    pod: Pod
    states: Sequence[DeviceManagerState]
    error: str | None

    @property
    def per_container(self) -> list[Turn]:
        """The devices that each container got, in order."""
        return read_turns(self.pod, GPU, self.states)

    def draw(self, columns: int | None = None) -> Diagram:
        """Draw the GPUs passing from container to container, from left to right.

        If `columns` is given, only that many columns are drawn, so that a lab can reveal them one at a time.
        """
        return draw_device_reuse(self.pod, GPU, self.states, self.error, columns=columns)


def _answer(plugin: Plugin, call: Call) -> Answer:
    return answer(plugin, call.request)


def allocate_pod(containers: Sequence[ContainerSpec], gpus: int) -> Allocation:
    """Allocate GPUs to each of a pod's containers in turn. `gpus` is the number of free GPUs on the node."""
    pod = default_pod(load(trainer_manifest(containers)).pods[0])
    plugin = Plugin(GPU, make_devices(gpus))
    states = [with_plugin(DeviceManagerState(), GPU, plugin.devices)]
    for container in (*pod.init_containers, *pod.containers):
        conversation = device_manager.allocate(states[-1], pod, container, [pod])
        state, decision = run_to_completion(conversation, partial(_answer, plugin))
        states.append(state)
        if decision.error is not None:
            return Allocation(pod, states, decision.error)
    return Allocation(pod, states, None)
