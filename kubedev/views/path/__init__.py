"""The path diagram, which follows a pod from the API server to its device.

`Lab` shows this diagram. `Lab` is the cluster class that the notebooks of earlier kubedev releases use. `scene.py`
reads a cluster's state and collects the data that the diagram needs.
"""
