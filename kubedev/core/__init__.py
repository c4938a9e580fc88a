"""The core of kubedev: a device plugin, the kubelet's device manager and the scheduler's Fits check.

Start reading here. The package does no I/O and imports only `kubedev.api`. The modules follow a device from
the plugin to a container:

1. `plugin`: a device plugin, which lists its devices and answers `Allocate`.
2. `registration`: the kubelet checks a plugin's `Register` call and connects to it.
3. `endpoint`: the state machine of one connection to a plugin.
4. `device_state`: everything the device manager remembers.
5. `capacity`: the kubelet handles ListAndWatch updates and computes capacity and allocatable.
6. `allocation`: the kubelet chooses which devices a container gets.
7. `device_manager`: the kubelet allocates devices for each container of a pod.
8. `node_info`: the scheduler's running totals for one node.
9. `fits`: the scheduler compares a pod's requests with those totals.

`checkpoint`, `run_options`, `holdings`, `preferred_allocation` and `custom_plugin` can be read in any order.
"""
