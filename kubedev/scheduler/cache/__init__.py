"""The scheduler's view of the cluster: its nodes, the pods on them, and its storage objects."""
