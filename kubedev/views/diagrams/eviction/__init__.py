"""Diagrams of node-pressure eviction: when the kubelet acts, and which pod it picks."""
