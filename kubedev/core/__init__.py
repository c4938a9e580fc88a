"""The core of kubedev: a device plugin, the kubelet's device manager, and the scheduler's Fits check.

Start reading here. To tour the package, follow one GPU from a plugin to a container. The module for each step is in
parentheses, and labs/docs/core.md has the same tour as a program that you can run.

1. A device plugin finds eight GPUs on its node, and offers them as `example.com/gpu` (`plugin`).
2. The plugin registers with the kubelet (`registration`), and the kubelet connects to the plugin's socket (`endpoint`).
3. The plugin sends its list of devices (`list_and_watch`), and the kubelet's device manager stores it (`device_state`).
4. The kubelet counts the devices, and reports 8 as the node's capacity and allocatable (`capacity`).
5. A pod requests one GPU. The scheduler adds up the requests of the pods already on the node (`node_info`), and
   checks that one more GPU fits (`fits`). The scheduler sees only counts, never device IDs.
6. The kubelet admits the pod. It asks for the plugin's preference (`preferred_allocation`), and chooses a device
   (`allocation`). It then calls the plugin's Allocate method and records the response (`device_manager`).
7. The kubelet saves that record to a file, so that the allocation survives a kubelet restart (`checkpoint`).
8. The container starts with the environment variables, mounts, and device nodes from the response (`run_options`).

Two modules aren't part of this tour. `custom_plugin` turns your own Python class into a plugin, and `holdings` lists
which container holds which device.

Four conventions apply throughout:

- State is immutable. A function takes the current state and returns a new one.
- The package does no I/O, and imports only `kubedev.api`. So a function that needs a plugin's response is a generator,
  typed as `Conversation`. The generator yields `(state, call)`, where `call` describes the request. The code that runs
  the generator contacts the plugin, and then resumes the generator with the latest state and the plugin's response.
- `state.switches` holds the feature gates and bug fixes that are turned on. If it is empty, the code behaves like
  Kubernetes v1.32, bugs included. `kubedev.api.switches` defines each fix, such as `FIX_LEAKED_ALLOCATION`, and
  links to its bug report.
- "Go:" in a docstring names the function's counterpart in Kubernetes. The module's docstring gives the Go file's path.
"""

from importlib import import_module
from typing import TYPE_CHECKING, Any

# The module of each name that labs/docs/core.md uses. Importing them all at once would slow down every plugin's start.
_EXPORTS = {
    "DeviceManagerState": "core.device_state",
    "Plugin": "core.plugin",
    "RegisterRequest": "api.messages",
    "allocate": "core.device_manager",
    "answer": "core.plugin",
    "get_capacity": "core.capacity",
    "register": "core.registration",
}

if TYPE_CHECKING:
    from kubedev.api.messages import RegisterRequest as RegisterRequest
    from kubedev.core.capacity import get_capacity as get_capacity
    from kubedev.core.device_manager import allocate as allocate
    from kubedev.core.device_state import DeviceManagerState as DeviceManagerState
    from kubedev.core.plugin import Plugin as Plugin
    from kubedev.core.plugin import answer as answer
    from kubedev.core.registration import register as register
else:
    __all__ = [*_EXPORTS]

    def __getattr__(name: str) -> Any:
        if name not in _EXPORTS:
            raise AttributeError(f"module 'kubedev.core' has no attribute {name!r}")
        return getattr(import_module(f"kubedev.{_EXPORTS[name]}"), name)
