"""The kinds of objects that `kubedev why` and `kubedev place` read, and the result of asking kubectl for one kind."""

from typing import NamedTuple

from kubedev.api.parsing.dump_kinds import DRA_GROUP, DRA_RESOURCES, DUMP_COMMAND, KINDS, Kind

__all__ = ["DRA_GROUP", "DRA_RESOURCES", "DUMP_COMMAND", "KINDS", "Kind", "KubectlResult"]


class KubectlResult(NamedTuple):
    """The result of running `kubectl get` for one kind.

    Attributes:
        data: The JSON that kubectl printed.
        problem: Why the list is incomplete, such as "forbidden". It is empty if the list is complete.
        namespace: If there was a problem, the one namespace that could still be listed, if any.
        served: False if the cluster doesn't have this kind at all. That can only happen for the kinds of Dynamic
            Resource Allocation (DRA), which is optional.
    """

    data: bytes = b""
    problem: str = ""
    namespace: str = ""
    served: bool = True
