# Preload kubedev while the page loads. This runs in the notebook's namespace, so it must leave no names behind.
import kubedev.lab.panel
import kubedev.tools.jupyter._first_cell

kubedev.tools.jupyter._first_cell.install()
del kubedev
