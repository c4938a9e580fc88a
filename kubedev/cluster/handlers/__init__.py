"""Event handlers, one module per component. `kubedev.cluster.step` dispatches events to them."""
