"""Experiments with one machine: its NUMA nodes, its CPUs, its memory, and what an administrator does to it."""
