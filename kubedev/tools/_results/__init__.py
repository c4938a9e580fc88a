"""Read the results that students hand in, and turn them into the reports of `kubedev progress`."""
