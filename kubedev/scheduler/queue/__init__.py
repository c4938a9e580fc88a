"""The scheduling queue, where pending pods wait to be scheduled.

This package also decides when to retry an unschedulable pod. After a cluster event, such as a new node, the plugins'
*queueing hints* say whether that event could make the pod schedulable.
"""
