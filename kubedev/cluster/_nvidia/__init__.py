"""A small model of NVIDIA's GPUs and software, for `Cluster(gpus=...)`.

It follows the source of k8s-device-plugin v0.20.0 and nvidia-container-toolkit v1.20.0. `handlers` connects the other
modules to the cluster, and `queries` reads the result. The rest are plain functions that know nothing about a cluster.
"""
