"""`kubedev why`: explain why a pod is Pending or was rejected, using a dump of the cluster.

A dump is a saved copy of a cluster's objects, and `kubedev.tools.dump` reads it. This package runs kubedev's
scheduler on the dump and explains the result:

- `rejection_groups` groups the nodes by why they were filtered out.
- `remedies` searches for changes that would make the pod fit.
- `requeue_events` finds the events that would make the scheduler try again.
- `kubelet_rejections` explains pods that got a node but failed there.
- `certainty` lists the reasons why the result might be wrong.
- `report` collects all of this as JSON values, and `text_report` formats those values for people.
"""
