"""The names of the *parties*, which are the senders and receivers in the cluster's message log.

The log records what the components of a simulated cluster say to each other. `YOU` is the user. The API server's name
in the log is "store".
"""

from typing import Any

__all__ = ["API_SERVER", "SCHEDULER", "YOU", "Line", "plugin_party"]

YOU, API_SERVER, SCHEDULER = "you", "store", "scheduler"

Line = tuple[str, str, str, str, dict[str, Any]]
"""A message that hasn't been given its number and time yet, as (kind, sender, receiver, template key, values).

The key names a text template, such as `pod-created`, and the values fill in its placeholders.
`kubedev.cluster.state.Message` describes these fields.
"""


def plugin_party(node: str, resource: str) -> str:
    """Return the name under which a plugin sends and receives messages."""
    return f"plugin/{node}/{resource}"
