"""Read a cluster dump for `kubedev why`, `place` and `anonymize`."""
