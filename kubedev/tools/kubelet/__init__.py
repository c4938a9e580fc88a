"""`kubedev kubelet`: run a kubelet's device manager on a socket directory."""
