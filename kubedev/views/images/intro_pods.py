"""The first screens of lab 07, where an init container gets its devices and the next container of its pod asks, and of
lab 08, where a kubelet ends and another one begins with its file.
"""

from kubedev.api.objects import Container, Pod
from kubedev.api.quantity import Quantity
from kubedev.cluster.machine import GPU, Machine, on
from kubedev.core.checkpoint import checkpoint_text
from kubedev.views.devices.checkpoint import file_leaves
from kubedev.views.grammar import Card, Part, Row, Space, Words
from kubedev.views.images.intros import IntroAnimation, screen
from kubedev.views.parts.arrows import Arrow, Wired
from kubedev.views.parts.cells import Cells
from kubedev.views.parts.cells import Device as Shown
from kubedev.views.parts.tree import Leaf, Tree
from kubedev.views.picture import Look
from kubedev.views.style import DeviceState
from kubedev.views.texts import ui_text

__all__ = ["forgotten", "reused"]

_FOUR = Machine.of(1, gpu=on(None, "d0 d1 d2 d3"))


def reused() -> IntroAnimation:
    """Lab 07: what the init container gets is told; where the next one's devices come from is not."""
    ids, count = _FOUR.devices, 2
    load, app = (Container(name, limits={GPU: Quantity.of(count)}) for name in ("load", "app"))
    pod = Pod("web", uid="web", containers=(app,), init_containers=(load,))
    taken, bodies = _FOUR.device_decisions(pod)["load"].devices or frozenset(), []
    for now in range(4):
        held = taken if now >= 2 else frozenset()
        free = [Shown(i, DeviceState.FREE, f"cell/{i}") for i in ids if i not in held]
        got = [Shown(i, DeviceState.ALLOCATED, f"cell/{i}") for i in ids if i in held]
        asks = ui_text("first.07.asks", count=count)
        first = Card(ui_text("first.07.init"), Words(asks if now else "", "muted"), Space(6), Cells(*got, high=44),
                     key="load", look="lit" if now in (1, 2) else "plain", high=150)  # fmt: skip
        where = ui_text("first.07.where", count=count)
        second = Card(ui_text("first.07.app"), Words(where if now == 3 else asks if now else "", "muted"),
                      key="app", look="lit" if now == 3 else "plain", high=150)  # fmt: skip
        node = Card(ui_text("first.07.devices"), Space(26), Cells(*free, high=44), key="node", high=150)
        ways = [Arrow("node", "load", pill="Allocate" if now == 2 else "", number=now)] if now < 3 else []
        bodies.append(Wired(Row(node, Space(wide=110), first, second, shares=(1, 0, 1, 1), gap=12), *ways))
    return screen("07", ui_text("first.07.steps").split("|"), bodies, still=2)


def forgotten() -> IntroAnimation:
    """Lab 08: what a kubelet has in its memory and what it writes; not what the next one knows."""
    app = Container("app", limits={GPU: Quantity.of(2)})
    pod = Pod("trainer", uid="trainer", containers=(app,))
    state = _FOUR.after(pod).kubelet.devices
    held, bodies = sorted(state.allocated_devices[GPU]), []
    for now in range(5):
        cells = [Shown(i, DeviceState.ALLOCATED, f"cell/{i}") for i in held]
        known: list[Part] = [Words(ui_text("restart.held", name="trainer"), "muted"), Cells(*cells, high=40)]
        if now >= 2:
            known = [Words(ui_text("first.08.gone" if now == 2 else "first.08.empty"), "muted")]
        asks = [Words(ui_text("first.08.asks"), bold=True)] if now == 4 else []
        number = ui_text("first.08.kubelet", number=1 if now < 3 else 2)
        looks: list[Look] = ["plain", "lit", "dead", "plain", "lit"]
        kubelet = Card(number, *known, *asks, key="kubelet", look=looks[now], high=190)
        leaves = [Leaf(leaf.depth, leaf.text) for leaf in file_leaves(checkpoint_text(state))] if now else []
        file = Card(
            "kubelet_internal_checkpoint",
            Tree(*leaves),
            key="file",
            look="lit" if now == 3 else "plain",
            high=190,
        )
        way = Arrow("kubelet", "file", pill=ui_text("first.08.writes"), number=now)
        ways = {1: [way], 3: [Arrow("file", "kubelet", pill=ui_text("first.08.reads"), number=now)]}.get(
            now, []
        )
        bodies.append(Wired(Row(kubelet, Space(wide=100), file, shares=(1, 0, 1.5), gap=0), *ways))
    return screen("08", ui_text("first.08.steps").split("|"), bodies, still=4)
