"""A node that can run short: what is kept from pods, what its kubelet does about it, and whom it would evict."""

from collections.abc import Iterable, Mapping
from dataclasses import replace
from typing import Any

from kubedev.api.defaults import default_pod
from kubedev.api.names import MEMORY
from kubedev.api.objects import Node, Pod
from kubedev.api.quantity import Quantity
from kubedev.cluster import events as e
from kubedev.cluster.state import ClusterState
from kubedev.kubelet.config import KubeletConfig
from kubedev.kubelet.pressure.eviction import EvictionRound
from kubedev.kubelet.pressure.eviction import admit_under_pressure as admit_under_pressure
from kubedev.kubelet.pressure.ranking import RankBy, Ranking, rank, rank_by_signal
from kubedev.kubelet.pressure.settings import DEFAULT_EVICTION_HARD as DEFAULT_EVICTION_HARD
from kubedev.kubelet.pressure.settings import SettingsError
from kubedev.kubelet.pressure.usage import ContainerStats, FsUsage, PodStats
from kubedev.kubelet.registered_node import registered_node
from kubedev.lab.pods import Amounts, from_spec
from kubedev.lab.session import Lab
from kubedev.views.catalogue import say
from kubedev.views.grammar import Card, Grid, picture
from kubedev.views.node.pressure import Gauge, Look, Memory, Order, gi, pressure_picture
from kubedev.views.picture import Picture
from kubedev.views.widgets.live import LivePicture
from kubedev.views.widgets.stage import Frame, Stage

NODE = "node"
_MACHINE = {"cpu": "8", MEMORY: "8Gi", "pods": "110", "ephemeral-storage": "100Gi"}
_FIELDS = {
    "hard": "eviction_hard",
    "soft": "eviction_soft",
    "grace": "eviction_soft_grace_period",
    "kube": "kube_reserved",
    "system": "system_reserved",
}


def settings(**given: Any) -> KubeletConfig:
    """A kubelet's settings: `hard` is evictionHard, `soft` evictionSoft with its `grace` periods, `kube` and `system`
    what is reserved, all of them amounts by name; the others are fields of KubeletConfig.
    """
    fields: dict[str, Any] = {}
    for name, to in given.items():
        fields[_FIELDS.get(name, name)] = tuple(to.items()) if isinstance(to, Mapping) else to
    return KubeletConfig(**fields)


def pod(
    name: str, requests: Amounts | None = None, limits: Amounts | None = None, priority: int = 0, **spec: Any
) -> Pod:
    """A pod with one container `main`, as the API server stores it; `spec` are further fields. It is bound to the node,
    unless another `nodeName` is among them.
    """
    resources = {"requests": dict(requests or {}), "limits": dict(limits or {})}
    container = {"name": "main", "image": "app", "resources": resources}
    fields = {"terminationGracePeriodSeconds": 30, "nodeName": NODE, **spec}
    return default_pod(from_spec(name, containers=[container], priority=priority, **fields))


def begin(
    name: str, config: KubeletConfig, *pods: Pod, uses: Mapping[str, int] | None = None, machine: str = "0"
) -> Lab:
    """A lab in memory with one node, on which these pods run: each `uses` so many MiB, and the `machine` so much.

    SettingsError where its kubelet does not start.
    """
    config.eviction()
    there = {resource: Quantity.parse(text) for resource, text in _MACHINE.items()}
    node = registered_node(Node(NODE, capacity=there, allocatable=there))
    lab = Lab(name, nodes=[node], transport="memory", config=config)
    add(lab, *pods)
    for each, mib in (uses or {}).items():
        if lab.pod(each).phase == "Running":
            lab.use(each, memory=f"{mib}Mi")
    if uses is not None:
        lab.machine_uses(memory=machine)
    return lab


def add(lab: Lab, *pods: Pod) -> None:
    """Create pods."""
    lab.do(*(e.PodCreated(replace(each, creation_timestamp=lab.state.now)) for each in pods))


def start_error(config: KubeletConfig) -> str:
    """Why a kubelet does not start with these settings, empty if it does."""
    try:
        config.eviction()
    except SettingsError as error:
        return str(error)
    return ""


# Who goes first


def order(pods: Iterable[tuple[Pod, Any]], signal: str = "memory.available") -> Ranking:
    """The pods as they would be evicted under a signal, each with what it uses: bytes, or a number of processes."""
    stats, pairs = {}, list(pods)
    for each, used in pairs:
        amount = Quantity.from_json(used).value()
        disk = ContainerStats("main", amount, FsUsage(amount, amount))
        stats[each.uid] = PodStats(each.uid, amount, amount, (disk,))
    by = rank_by_signal(signal, image_fs=False, split_fs=False) or RankBy(MEMORY)
    return rank([each for each, _ in pairs], stats, by)


def draw_order(ranking: Ranking) -> Picture:
    """The pods in their order, and the key that puts each one before the next."""
    groups = " → ".join(" = ".join(each.pod.name for each in group) for group in ranking.groups())
    told = say("pressure.order.told", order=groups)
    return picture(say("pressure.order"), told, Card("", Order(ranking)))


def side_by_side(title: str, rankings: Mapping[str, Ranking]) -> LivePicture:
    """Small multiples: the same pods, ranked in several ways."""
    cards = [Card(name, Order(ranking)) for name, ranking in rankings.items()]
    told = " ".join(f"{name}: {', '.join(e.pod.name for e in r.ranked)}." for name, r in rankings.items())
    return LivePicture(picture(title, told, Grid(*cards, across=3)))


# A node over time


def rounds(lab: Lab) -> list[tuple[EvictionRound, ClusterState]]:
    """What the kubelet found at each of its looks, and the state in which all has come of it."""
    states = (lab.history[n].state for n in range(lab.history.first, len(lab.history)))
    last = {state.now: state for state in states if NODE in state.kubelets and NODE in state.store.nodes}
    found = ((state.kubelets[NODE].look, state) for state in last.values())
    return [(look, state) for look, state in found if look is not None and look.at == state.now]


def looks(lab: Lab) -> list[tuple[Look, ClusterState]]:
    """The same as its picture shows it."""
    return [(_seen(found, state), state) for found, state in rounds(lab)]


def _seen(found: EvictionRound, state: ClusterState) -> Look:
    node, pods = state.store.nodes[NODE], state.store.pods
    conditions = tuple(c.type for c in node.conditions if c.type != "Ready" and c.status == "True")
    taints = tuple(taint.key.removeprefix("node.kubernetes.io/") for taint in node.taints)
    return Look.of(found, conditions, taints, tuple(pods[uid].name for uid in found.evicted if uid in pods))


def evictions(lab: Lab) -> list[tuple[float, str, str, int]]:
    """Who was evicted so far: when, which pod, over a hard or soft threshold, and the seconds it had to end."""
    return [
        (
            found.at,
            lab.state.store.pods[kill.uid].name,
            "hard" if found.threshold and found.threshold.hard else "soft",
            max(kill.grace_seconds or 0, 1),  # 0 counts as 1
        )
        for found, _ in rounds(lab)
        for kill in found.kills
    ]


def draw(lab: Lab, until: float = 300, who: bool = False, upto: int | None = None) -> Picture:
    """A lab's node over time, up to one of its looks; with `who` also who would go first, or who did."""
    seen = looks(lab)[:upto]
    gauge = Gauge.of(lab.state.kubelets[NODE].config, lab.node().capacity[MEMORY])
    memory = Memory(gauge, [look for look, _ in seen], max([until, *(look.at for look, _ in seen)]))
    ranking = None
    if who and seen:
        decided = [found.ranking for found, _ in rounds(lab)[:upto] if found.kills]
        ranking = decided[-1] if decided else _ranking(seen[-1][1])
    return pressure_picture(say("pressure.title"), _told(memory), memory, ranking)


def show(lab: Lab, until: float = 300, who: bool = False) -> Stage:
    """A stage that plays the looks of a lab's kubelet."""
    count = len(looks(lab))
    return Stage([Frame(draw(lab, until, who, n)) for n in range(1, count + 1)], since=1, play=True)


def _ranking(state: ClusterState) -> Ranking:
    pods = [p for p in state.store.pods.values() if p.node_name == NODE and p.phase == "Running"]
    return order(
        [(each, sum(u.memory for (uid, _), u in state.usage.items() if uid == each.uid)) for each in pods]
    )


def _told(memory: Memory) -> str:
    gauge = memory.gauge
    if not memory.looks:
        terms = " - ".join(map(gi, (gauge.capacity, *(amount for _, amount in gauge.kept))))
        return say("pressure.sum", sum=terms, allocatable=gi(gauge.allocatable))
    now = memory.looks[-1]
    said = [
        say("pressure.told", at=f"{now.at:g}", used=gi(now.used), available=gi(gauge.capacity - now.used))
    ]
    said += [say("pressure.told.waits")] * now.waits
    said += [say("pressure.told.is", conditions=", ".join(now.conditions))] * bool(now.conditions)
    gone = [name for look in memory.looks for name in look.evicted]
    said += [say("pressure.told.evicted", pods=", ".join(gone))] * bool(gone)
    return " ".join(said)
