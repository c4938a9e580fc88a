"""Go's JSON, protobuf, number and text formatting, reproduced so that our messages match Kubernetes'."""
