"""Node-pressure eviction, and preemption to make room for critical pods.

Start with `eviction`, the eviction manager. It gets usage from `stats`, compares it with `thresholds`, and uses
`ranking` to choose a pod to evict. `local_storage` enforces per-pod disk limits, `messages` builds the eviction
message, and `settings` parses the configuration. `monitor` connects the eviction manager to the kubelet.

`critical` defines critical pods, and `critical_preemption` chooses the pods to evict to make room for them.
"""
