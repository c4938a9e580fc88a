"""An immutable, append-only sequence that shares its storage with its earlier versions.

A cluster keeps one state per step, and each state holds all log messages so far. If each state had its own tuple of
messages, memory use would grow quadratically.
"""

import threading
from collections.abc import Iterable, Iterator, Sequence
from typing import Any, Generic, TypeVar, overload

__all__ = ["MIN_ITEMS", "Journal"]

T = TypeVar("T")
_lock = threading.Lock()

MIN_ITEMS = 20_000
"""The minimum number of items to keep. A journal drops older items once it holds twice this many."""


class Journal(Sequence[T], Generic[T]):
    """An immutable sequence that `with_more` extends in time proportional to the number of new items.

    A very long journal drops its oldest items, and `dropped` counts them. They still count toward the length, so
    indexes never change, but iteration skips them.
    """

    __slots__ = ("_items", "_length", "dropped")

    def __init__(self, items: Iterable[T] = (), dropped: int = 0) -> None:
        self.dropped = dropped
        self._items = list(items)
        self._length = dropped + len(self._items)

    def with_more(self, items: Iterable[T]) -> "Journal[T]":
        """Return a journal with `items` appended.

        The result normally shares its underlying list with this journal. If this journal has already been extended,
        that list ends with other items, so the result gets a copy instead.
        """
        added = list(items)
        if not added:
            return self
        longer: Journal[T] = Journal()
        longer.dropped = self.dropped
        with _lock:
            stored = self._length - self.dropped
            is_newest = len(self._items) == stored
            longer._items = (
                self._items
                if is_newest and stored < 2 * MIN_ITEMS
                else self._items[max(stored - MIN_ITEMS, 0) : stored]
            )
            if longer._items is not self._items:
                longer.dropped = self._length - len(longer._items)
            longer._items.extend(added)
        longer._length = self._length + len(added)
        return longer

    def __len__(self) -> int:
        return self._length

    @overload
    def __getitem__(self, index: int) -> T: ...
    @overload
    def __getitem__(self, index: slice) -> tuple[T, ...]: ...
    def __getitem__(self, index: int | slice) -> T | tuple[T, ...]:
        if isinstance(index, slice):
            indexes = range(*index.indices(self._length))
            return tuple(self._items[i - self.dropped] for i in indexes if i >= self.dropped)
        position = index + self._length if index < 0 else index
        if not self.dropped <= position < self._length:
            raise IndexError(f"expected an index from {self.dropped} to {self._length - 1}, got {index}")
        return self._items[position - self.dropped]

    def __iter__(self) -> Iterator[T]:
        return (self._items[i] for i in range(self._length - self.dropped))

    def __reversed__(self) -> Iterator[T]:
        return (self._items[i] for i in range(self._length - self.dropped - 1, -1, -1))

    def __eq__(self, other: Any) -> bool:
        if not isinstance(other, Journal | tuple):
            return NotImplemented
        return len(self) == len(other) and tuple(self) == tuple(other)

    def __hash__(self) -> int:
        return hash(tuple(self))

    def __repr__(self) -> str:
        return f"Journal({list(self)!r})"
