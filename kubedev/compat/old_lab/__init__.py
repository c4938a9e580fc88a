"""The helpers that released notebooks import from `kubedev.lab`. Today's labs use `kubedev.course`."""
