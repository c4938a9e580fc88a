"""Kubernetes types other than Pod and Node: workloads, storage and DRA objects."""
