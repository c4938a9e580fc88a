"""`kubedev check-plugin`: run a device plugin against a fake kubelet and report on its conformance."""
