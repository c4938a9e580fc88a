"""Kubernetes types other than Pod and Node: workloads, storage, and Dynamic Resource Allocation (DRA) objects."""
