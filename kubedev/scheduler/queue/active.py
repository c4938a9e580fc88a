"""The active queue, an immutable priority queue of the pods that are ready to be scheduled.

We use a leftist heap, because its old and new versions can share most of their nodes. That keeps updates fast
with thousands of pods. Removal is lazy, so a removed pod stays in the heap and is discarded when it reaches
the top.

Go source: `pkg/scheduler/backend/heap/heap.go`.
"""

from collections.abc import Iterator, Mapping
from typing import NamedTuple, Union

from kubedev.api.immutable import SharedMap
from kubedev.scheduler.queue.queued_pod import QueuedPod, sort_key

__all__ = ["ActiveQueue"]

Order = tuple[tuple[int, float], int]
"""A pod's `sort_key`, followed by a sequence number that breaks ties."""


class Heap(NamedTuple):
    """A heap node, whose pod sorts before all pods below it. `rank` is the length of its rightmost path."""

    rank: int
    order: Order
    queued: QueuedPod
    left: Union["Heap", None]
    right: Union["Heap", None]


class ActiveQueue(Mapping[str, QueuedPod]):
    """The active pods by `namespace/name`, in insertion order. `first` returns the next pod to pop."""

    __slots__ = ("_heap", "_heap_size", "_next_sequence", "_pods")

    def __init__(self) -> None:
        self._pods: SharedMap[str, QueuedPod] = SharedMap()
        self._heap: Heap | None = None
        self._next_sequence = self._heap_size = 0

    def first(self) -> QueuedPod | None:
        """Return the next pod to schedule, or None if the queue is empty. Ties go to the pod that was added first."""
        return self._heap.queued if self._heap else None

    def with_pod(self, queued: QueuedPod) -> "ActiveQueue":
        """Return a copy with the pod added behind any pods that tie with it. An older version of the pod is removed."""
        pods = self._pods.without(queued.key) if queued.key in self._pods else self._pods
        order = sort_key(queued), self._next_sequence
        heap = merge_heaps(self._heap, Heap(1, order, queued, None, None))
        return self._changed(pods.with_item(queued.key, queued), heap, 1)

    def without(self, key: str) -> "ActiveQueue":
        """Return a copy without the pod. Raises KeyError if the pod isn't in the queue."""
        return self._changed(self._pods.without(key), self._heap, 0)

    def _changed(self, pods: SharedMap[str, QueuedPod], heap: Heap | None, added: int) -> "ActiveQueue":
        """Build the new queue. Entries for removed or replaced pods are discarded from the top of the heap."""
        queue = ActiveQueue()
        heap_size = self._heap_size + added
        while heap and pods.get(heap.queued.key) is not heap.queued:
            heap, heap_size = merge_heaps(heap.left, heap.right), heap_size - 1
        if heap_size > 2 * len(pods) + 64:  # Rebuild the heap, because most of its entries are stale.
            for queued in pods.values():
                queue = queue.with_pod(queued)
            return queue
        queue._pods, queue._heap, queue._heap_size = pods, heap, heap_size
        queue._next_sequence = self._next_sequence + added
        return queue

    def __getitem__(self, key: str) -> QueuedPod:
        return self._pods[key]

    def __contains__(self, key: object) -> bool:
        return key in self._pods

    def __iter__(self) -> Iterator[str]:
        return iter(self._pods)

    def __len__(self) -> int:
        return len(self._pods)

    def __repr__(self) -> str:
        return repr(self._pods)


def merge_heaps(one: Heap | None, other: Heap | None) -> Heap | None:
    """Merge two heaps."""
    if one is None or other is None:
        return one or other
    if other.order < one.order:
        one, other = other, one
    left, right = one.left, merge_heaps(one.right, other)
    if rank(left) < rank(right):
        left, right = right, left
    return Heap(rank(right) + 1, one.order, one.queued, left, right)


def rank(heap: Heap | None) -> int:
    """Return the length of the heap's rightmost path."""
    return heap.rank if heap else 0
