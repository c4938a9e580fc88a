# When a lab runs in the browser, the kernel runs this file to preload kubedev before the first cell.
# The file shares its global variables with the notebook, so it must not leave any behind.
import kubedev.tools.site.lazy_imports

# isort: split
import kubedev.lab.panel

del kubedev
