"""Turn events into the messages that appear in `Cluster.messages` and in the cluster diagram.

A message doesn't store its text. It stores the key of a text template in `kubedev/texts`, and the values to fill in.
`kubedev.cluster.state.Message` describes the fields. Start with `event_messages.py`.
"""

from kubedev.cluster.message_log.event_messages import describe
from kubedev.cluster.message_log.kubelet_messages import API_SERVER_EFFECTS
from kubedev.cluster.message_log.parties import plugin_party

__all__ = ["API_SERVER_EFFECTS", "describe", "plugin_party"]
