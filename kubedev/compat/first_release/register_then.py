"""Stand in for `kubedev.lab.register_then`, which lab 02 imported. One of its plugins had another label."""

from kubedev.compat.old_lab.devices import register_steps as current
from kubedev.views.picture import Picture

_OLD_LABEL, _LABEL = "does not serve yet", "never serves"

PLUGINS = {label.replace(_LABEL, _OLD_LABEL): kind for label, kind in current.PLUGINS.items()}
register_now, register_then = current.register_now, current.register_then


def draw_register(plugin: str, kubelet: str, step: int) -> Picture:
    """Draw one step of a registration."""
    return current.draw_register(plugin.replace(_OLD_LABEL, _LABEL), kubelet, step)
