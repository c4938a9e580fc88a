"""The error for features that need gRPC. A notebook prints it as one sentence and keeps running."""

from typing import Any

from IPython.core.getipython import get_ipython

from kubedev._errors import KubedevError
from kubedev.views.texts import ui_text

__all__ = ["NeedsGrpcError"]


class NeedsGrpcError(KubedevError):
    """Raised when a feature needs real sockets or processes, but the cluster only simulates them in memory.

    `what` names the feature. In a notebook, the cell prints the message without a traceback and doesn't count as
    failed.
    """

    def __init__(self, what: str) -> None:
        super().__init__(ui_text("needs-wire", what=what))
        shell = get_ipython()
        if shell is not None:
            shell.set_custom_exc((NeedsGrpcError,), _print_error)  # type: ignore[no-untyped-call]
            if _mark_cell_successful not in shell.events.callbacks["post_run_cell"]:
                shell.events.register("post_run_cell", _mark_cell_successful)


def _print_error(_shell: Any, _kind: Any, error: Exception, _traceback: Any, tb_offset: Any = None) -> None:
    print(error)


def _mark_cell_successful(result: Any) -> None:
    if isinstance(result.error_in_exec, NeedsGrpcError):
        result.error_in_exec = None
