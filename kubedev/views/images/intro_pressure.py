"""The first screen of lab 12, memory that rises over a soft threshold; and its picture."""

from kubedev.api.names import MEMORY
from kubedev.api.objects import Container, Pod
from kubedev.api.quantity import Format, Quantity
from kubedev.kubelet.config import KubeletConfig
from kubedev.kubelet.pressure.eviction import new_eviction_manager, synchronize
from kubedev.kubelet.pressure.ranking import RankBy, rank
from kubedev.kubelet.pressure.stats import MemoryStats, PodStats, Summary
from kubedev.views.images.intros import IntroAnimation, screen
from kubedev.views.node.memory_gauge import Gauge, Look, Memory
from kubedev.views.node.pressure import pressure_picture
from kubedev.views.picture import Picture
from kubedev.views.style import WIDTH
from kubedev.views.texts import ui_text

__all__ = ["pressure", "rising"]

_MI = 2**20
_USED = (6300, 6420, 6530, 6680, 6800, 6950, 7080, 7190, 7250, 7290, 7310, 7320, *[7330] * 6)
"""What is used of 8 Gi at each look, in MiB; the soft line is at 7168."""


def rising() -> IntroAnimation:
    """Lab 12: a line is crossed and a grace period runs; who goes in the end is not told."""
    # on a smaller machine the same amounts are seen better
    moments = [_memory(4096, count, 180, 164) for count in (3, 8, 12, len(_USED))]
    return screen("12", ui_text("first.12.steps").split("|"), moments, still=3)


def pressure(width: float = WIDTH) -> Picture:
    """Lab 12: the same, and who would go first."""
    asked = {
        "batch": (0, 300, 0),
        "cache": (1024, 1850, 0),
        "web": (1024, 1400, 1000),
        "etl": (2048, 1600, 0),
        "db": (1536, 1400, 1000),
    }
    pods = [
        Pod(
            name, uid=name, priority=priority, containers=(Container("main", requests={MEMORY: _bytes(mib)}),)
        )
        for name, (mib, _, priority) in asked.items()
    ]
    stats = {name: PodStats(name, used * _MI) for name, (_, used, _) in asked.items()}
    memory, ranking = _memory(8192, len(_USED), 240), rank(pods, stats, RankBy(MEMORY))
    return pressure_picture(ui_text("pressure.title"), ui_text("first.12.alt"), memory, ranking, width)


def _config() -> KubeletConfig:
    kept, signal = ((MEMORY, "512Mi"),), "memory.available"
    return KubeletConfig(
        kube_reserved=kept,
        system_reserved=kept,
        eviction_hard=((signal, "512Mi"),),
        eviction_soft=((signal, "1Gi"),),
        eviction_soft_grace_period=((signal, "90s"),),
    )


def _memory(capacity: int, count: int, until: float, high: float = 270.0) -> Memory:
    """What the eviction manager of a machine of so many MiB makes of the first looks, one every ten seconds."""
    config, looks = _config().eviction(), []
    state = new_eviction_manager(config)
    for n, used in enumerate(used - 8192 + capacity for used in _USED[:count]):
        stats = Summary(10.0 * n, MemoryStats((capacity - used) * _MI, used * _MI))
        found = synchronize(config, state, stats, (), 10.0 * n, lambda _: None)
        state = found.state
        looks.append(Look.of(found, state.conditions, tuple("memory-pressure" for _ in state.conditions)))
    return Memory(Gauge.of(_config(), _bytes(capacity)), looks, until, high)


def _bytes(mib: int) -> Quantity:
    return Quantity(mib * _MI, format=Format.BINARY_SI)
