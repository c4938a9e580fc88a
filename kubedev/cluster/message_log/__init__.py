"""Turn events into the messages that `Cluster.messages` lists and the cluster diagram shows.

A message's text is a key into the message catalog in `kubedev/texts`, plus the values to fill in.
`kubedev.cluster.state.Message` describes the fields. Start with `event_messages.py`.
"""

from kubedev.cluster.message_log.event_messages import describe
from kubedev.cluster.message_log.kubelet_messages import API_SERVER_EFFECTS
from kubedev.cluster.message_log.parties import plugin_party

__all__ = ["API_SERVER_EFFECTS", "describe", "plugin_party"]
