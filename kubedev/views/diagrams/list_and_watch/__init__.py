"""ListAndWatch messages, device health and node status on one time axis."""

from kubedev.views.diagrams.list_and_watch.timeline import Timeline, read_timeline

__all__ = ["Timeline", "read_timeline"]
