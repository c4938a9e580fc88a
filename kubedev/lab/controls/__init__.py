"""Connect ipywidgets to a simulated cluster, so that operating a widget performs an action on the cluster."""
