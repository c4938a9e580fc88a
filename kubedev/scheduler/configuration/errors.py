"""The exception for an invalid scheduler configuration."""

from collections.abc import Iterable
from typing import Literal

from kubedev._errors import KubedevError

__all__ = ["ConfigurationError"]


class ConfigurationError(KubedevError, ValueError):
    """Raised for a configuration that kube-scheduler would reject at startup. The message is kube-scheduler's.

    `texts` has the individual errors. `stage` is "decode" if the file can't be read, "validate" if a value isn't
    allowed, or "build" if a profile can't be created.
    """

    def __init__(self, stage: Literal["decode", "validate", "build"], texts: Iterable[str]) -> None:
        self.stage = stage
        self.texts = tuple(texts)
        super().__init__(self.texts[0] if len(self.texts) == 1 else f"[{', '.join(self.texts)}]")
