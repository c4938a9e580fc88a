"""The first screen of lab 11, pods that wait until something happens; and its pictures."""

from collections.abc import Sequence
from typing import Any

from kubedev.api.objects import Node, Pod
from kubedev.api.types.cluster_objects import PodDisruptionBudget
from kubedev.core.node_info import NodeInfo
from kubedev.scheduler.cache.snapshot import Snapshot
from kubedev.scheduler.context import Context
from kubedev.scheduler.cycle import schedule_one
from kubedev.scheduler.plugins.default_plugins import default_framework
from kubedev.scheduler.queue.cluster_events import NODE_ADD
from kubedev.scheduler.queue.queue import SchedulingQueue
from kubedev.views.grammar import Column
from kubedev.views.images.intros import WIDTH as FIRST_WIDTH
from kubedev.views.images.intros import IntroAnimation, screen
from kubedev.views.picture import Picture
from kubedev.views.scheduling.preemption import victims_pictures
from kubedev.views.scheduling.queue import lanes, queue_picture
from kubedev.views.style import WIDTH
from kubedev.views.texts import ui_text

__all__ = ["queue", "victims", "waking"]

_GPU = "nvidia.com/gpu"
_WAIT = {"cache": "NodeAffinity", "eight": "NodeResourcesFit", "two": "NodeResourcesFit"}
_GPUS = {"eight": 8, "two": 2}
_PRIORITIES = {"cache": 20, "eight": 50, "two": 50}
_PODS = [f"default/{name}" for name in (*_WAIT, "job")]


def waking() -> IntroAnimation:
    """Lab 11: pods wait, a node joins, some are woken: tried at once, or after a pause."""
    asleep = _asleep()
    woken = asleep.move_all(NODE_ADD, None, _node("n9"), 10.5)
    tried = woken.pop()[0]
    moments = ((asleep, 10.5), (woken, 10.5), (tried.without_moves(), 10.5), (_last(tried), 11.0))
    bodies = [Column(*shown, gap=8) for shown in lanes(moments, _PODS, FIRST_WIDTH)]
    return screen("11", ui_text("first.11.steps").split("|"), bodies, still=1)


def queue(width: float = WIDTH) -> Picture:
    """Lab 11: the lanes at the moment at which a node has joined."""
    return queue_picture(_asleep().move_all(NODE_ADD, None, _node("n9"), 10.5), 10.5, _PODS, width)


def _asleep() -> SchedulingQueue:
    """Three pods that were refused, the last one half a second ago, and one with a gate."""
    made = SchedulingQueue(default_framework())
    for name, plugin in _WAIT.items():
        spec = {"nodeSelector": {"zone": "b"}} if name == "cache" else {}
        now = 10.0 if name == "two" else 0.0
        made, popped = made.add(_pod(name, _PRIORITIES[name], _GPUS.get(name, 0), **spec), now).pop()
        if popped is not None:
            made = made.add_unschedulable(popped.pod.uid, [plugin], [], now)
    return made.add(_pod("job", 0, 0, schedulingGates=[{"name": "example.com/quota"}]), 10.0).without_moves()


def _last(queue: SchedulingQueue) -> SchedulingQueue:
    """The pod in flight is bound, and the pause of the other one is over."""
    return queue.done("cache").flush_backoff(11.0).without_moves()


def victims(width: float = WIDTH) -> Picture:
    """Lab 11: four nodes, and the criteria that choose one of them."""
    nodes = [
        _full("n1", ("api", 2000, 2), ("batch", 100, 2)),
        _full("n2", ("web", 300, 2), ("job", 50, 2)),
        _full("n3", ("log", 50, 1), ("sync", 50, 1), ("db", 2000, 2)),
        _full("n4", ("shop", 2000, 2), ("guard", 20, 2)),
    ]
    selector = {"selector": {"matchLabels": {"app": "guard"}}}
    budget = PodDisruptionBudget.parse({"metadata": {"name": "guards"}, "spec": selector})
    snapshot = Snapshot.of(Context(tuple(nodes)), budgets=[budget])
    decision = schedule_one(default_framework(), _pod("trainer", 1000, 2), snapshot)
    return victims_pictures(decision, nodes, width)[-1]


def _full(name: str, *held: tuple[str, int, int]) -> NodeInfo:
    return NodeInfo.of(_node(name), [_pod(*each) for each in held])


def _node(name: str) -> Node:
    amounts = {"cpu": "16", "pods": "110", _GPU: "4"}
    return Node.parse(
        {"metadata": {"name": name, "labels": {"zone": "b"}}, "status": {"allocatable": amounts}}
    )


def _pod(name: str, priority: int, gpus: int, **spec: Any) -> Pod:
    asks: Sequence[Any] = [{"name": "main", "resources": {"requests": {_GPU: str(gpus)} if gpus else {}}}]
    metadata = {"name": name, "uid": name, "labels": {"app": name}}
    return Pod.parse({"metadata": metadata, "spec": {"priority": priority, "containers": asks, **spec}})
