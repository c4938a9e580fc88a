"""Python versions of Go's JSON, protobuf, number and string handling, so that kubedev matches Kubernetes exactly."""
