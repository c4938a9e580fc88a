"""The steps between choosing a node and binding the pod: binding its volumes and reserving its ResourceClaims."""
