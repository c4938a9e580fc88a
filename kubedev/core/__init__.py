"""The core of kubedev: a device plugin, the kubelet's device manager and the scheduler's Fits check.

Start reading here. The package does no I/O and imports only `kubedev.api`. The modules follow a device from
the plugin to a container:

1. `plugin`: a device plugin, which lists its devices and answers `Allocate`.
2. `registration`: the kubelet checks a plugin's `Register` call and connects to it.
3. `endpoint`: the state machine of one connection to a plugin.
4. `device_state`: everything the device manager remembers.
5. `list_and_watch`: the kubelet receives the plugin's list of devices.
6. `capacity`: the kubelet computes the node's capacity and allocatable.
7. `allocation`: the kubelet chooses which devices a container gets.
8. `device_manager`: the kubelet allocates devices for each container of a pod.
9. `node_info`: the scheduler's running totals for one node.
10. `fits`: the scheduler compares a pod's requests with those totals.

`checkpoint`, `run_options`, `holdings`, `preferred_allocation` and `custom_plugin` can be read in any order.

Three conventions apply throughout:

- State is immutable. A function takes the current state and returns a new one.
- A function that calls a plugin is a generator, typed as `Conversation`. It yields the state and the call to
  make, and its caller sends back the latest state and the plugin's response. That keeps I/O out of this package.
- `state.switches` holds optional behaviors that differ from Kubernetes v1.32. A number such as "121994" turns on
  the fix for that Kubernetes issue, and a name turns on that feature gate. `kubedev.api.switches` lists them.
"""
