"""Diagrams of a machine's NUMA nodes, the topology hints for a request, and how the hints merge."""
