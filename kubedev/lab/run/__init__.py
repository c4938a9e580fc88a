"""The classes that `kubedev.lab.Cluster` is built from, and their helpers.

`Branches` is the base class, which lets you rewind the cluster's history. Each mixin adds the methods for one topic,
such as pods, nodes or plugins.
"""
