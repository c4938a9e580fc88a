"""Parse YAML and decode it into Kubernetes objects, as kubectl and the API server do."""
