"""The path diagram, which follows a pod from the API server to its device.

This diagram is shown by `Lab`, the cluster class used in notebooks from earlier releases of kubedev. `scene.py`
reads a cluster's state and collects the data that the diagram needs.
"""
