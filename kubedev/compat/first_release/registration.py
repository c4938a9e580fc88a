"""Stand in for `kubedev.lab.hand_made`, which lab 02 imported."""

from collections.abc import Callable

from kubedev.compat.old_lab.devices import manual_plugin


class RegistrationLab(manual_plugin.RegistrationLab):
    """A cluster with one node, whose plugins the reader starts step by step."""

    def after(self, step: Callable[[], object], resource: str) -> str:
        """Call `step`, and then describe the resource's capacity and allocatable."""
        step()
        return self.numbers(resource)
