"""The workload controllers, which run in a `Cluster(controllers=True)`. Start with `turn.py`."""
