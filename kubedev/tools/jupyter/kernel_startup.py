# What a kernel begins with, while its page loads: it runs among the reader's names, and leaves none.
import kubedev.lab.panel

del kubedev
