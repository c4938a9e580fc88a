"""Simplified versions of the controllers in kube-controller-manager.

`tainteviction`, `nodelifecycle`, `podgc` and `daemon` are pure functions that return API requests. `manager` calls
these functions on watch events and timers, and applies the requests. `persistent_volumes` and `resource_claims`
update the cluster state directly.
"""
