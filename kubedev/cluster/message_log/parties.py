"""The names of the *parties*, which are the senders and receivers of messages."""

from typing import Any

__all__ = ["API_SERVER", "SCHEDULER", "YOU", "Line", "plugin_party"]

YOU, API_SERVER, SCHEDULER = "you", "store", "scheduler"

Line = tuple[str, str, str, str, dict[str, Any]]
"""A message before it gets its number and time: (kind, sender, receiver, catalog key, values to fill in).

`kubedev.cluster.state.Message` describes these fields.
"""


def plugin_party(node: str, resource: str) -> str:
    """Return the name under which a plugin sends and receives messages."""
    return f"plugin/{node}/{resource}"
