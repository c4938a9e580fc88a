"""The diagram that `Cluster.show` displays. It is called live because it is updated as the cluster changes.

This package also has the captions that describe the messages between a cluster's components.
"""
