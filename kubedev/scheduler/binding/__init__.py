"""The binding cycle: reserve a node, then bind the pod's volumes and resource claims."""
