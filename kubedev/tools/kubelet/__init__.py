"""`kubedev kubelet`: run a kubelet's device manager on its own, so that real device plugins can register with it."""
