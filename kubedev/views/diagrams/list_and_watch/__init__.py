"""A timeline that shows a plugin's ListAndWatch messages, its devices' health and the node's status."""

from kubedev.views.diagrams.list_and_watch.timeline import Timeline, read_timeline

__all__ = ["Timeline", "read_timeline"]
