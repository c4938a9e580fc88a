"""The error that a failed kubectl command raises."""

from collections.abc import Sequence

from kubedev._errors import KubedevError
from kubedev.console import escape_control_chars

__all__ = ["KubectlError", "invalid_object"]


class KubectlError(KubedevError, ValueError):
    """A kubectl command failed.

    `message` is the text that real kubectl prints on standard error, and `hints` holds kubedev's own advice.
    `str(error)` includes both. `output` is the text that the command printed before it failed.
    """

    def __init__(self, message: str, *hints: str, output: str = "") -> None:
        self.message, self.hints, self.output = (
            message,
            tuple(filter(None, hints)),
            escape_control_chars(output),
        )
        super().__init__(
            escape_control_chars("\n".join((message, *(f"Hint: {hint}" for hint in self.hints))))
        )


def invalid_object(kind: str, name: str, problems: Sequence[str], *hints: str) -> KubectlError:
    """Return the error for an object that fails the API server's validation."""
    details = problems[0] if len(problems) == 1 else "".join(f"\n* {problem}" for problem in problems)
    return KubectlError(f'The {kind} "{name}" is invalid: {details}', *hints)
