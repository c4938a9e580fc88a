"""The cgroups that the kubelet creates for the node, its QoS classes, pods and containers."""
