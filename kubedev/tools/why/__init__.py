"""`kubedev why`: explain why a pod is Pending or was rejected, using a dump of the cluster.

`kubedev.tools.dump` reads the dump. `rejection_groups`, `remedies`, `requeue_events` and `kubelet_rejections` analyze
the scheduler's decision. `report` collects the results as JSON values, and `text_report` formats them for people.
"""
