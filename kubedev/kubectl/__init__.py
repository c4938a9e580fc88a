"""kubectl for a simulated cluster. It is pure Python and never contacts a real cluster.

    >>> print(run(cluster, "get pods -o wide"))  # doctest: +SKIP

There are three subpackages. `objects` turns the cluster state into the JSON that an API server would return,
`printers` formats that JSON the way kubectl does, and `verbs` implements commands such as `get` and `apply`.
"""

from kubedev.kubectl.commands import Output, run
from kubedev.kubectl.errors import KubectlError

__all__ = ["KubectlError", "Output", "run"]
