"""Diagrams of a machine's NUMA nodes, the topology hints for a request, and how the hints merge.

A topology hint is a set of NUMA nodes that could supply a requested resource. The kubelet's Topology Manager merges the
hints for all of a container's resources to choose one set of nodes.
"""
