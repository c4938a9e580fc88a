"""kubectl for a simulated cluster. It is pure Python and never contacts a real cluster.

    >>> print(run(cluster, "get pods -o wide"))  # doctest: +SKIP

`objects` turns the cluster state into the JSON that an API server would return, `printers` formats that JSON the way
kubectl does, and `verbs` holds the commands.
"""

from kubedev.kubectl.commands import Output, run
from kubedev.kubectl.errors import KubectlError

__all__ = ["KubectlError", "Output", "run"]
