"""The picture of the whole way from a pod to its device, and runs side by side; `scene` reads it off a cluster."""
