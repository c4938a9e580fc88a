# What a page's kernel begins with, while its reader reads: it runs among the reader's names, and leaves none.
import kubedev.tools.site.lazy_imports

# isort: split
import kubedev.lab.panel

del kubedev
