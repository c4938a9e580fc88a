"""Lab 12: a node's memory with what is kept from pods cut off, what is used of it over time, and who would go first.

Gauge and course have one scale, so reserved parts and thresholds are seen at one height.
"""

from collections.abc import Callable, Iterator, Sequence
from dataclasses import dataclass
from itertools import accumulate, pairwise
from typing import Self

from kubedev.api.names import MEMORY
from kubedev.api.quantity import Quantity
from kubedev.kubelet.config import KubeletConfig
from kubedev.kubelet.pressure.eviction import EvictionRound
from kubedev.kubelet.pressure.node_allocatable import Reservation, node_allocatable_reservation
from kubedev.kubelet.pressure.ranking import Ranked, Ranking
from kubedev.views.catalogue import say
from kubedev.views.grammar import Block, Card, Facts, Part, Row, picture
from kubedev.views.part import line_height, word
from kubedev.views.parts.course import ticks
from kubedev.views.picture import Band, Dot, Line, Mark, Picture, Table, table
from kubedev.views.style import WIDTH, flow, text_width

__all__ = ["Gauge", "Look", "Memory", "Order", "gi", "pressure_picture"]

_ROW, _BAR, _TOP = 26.0, 62.0, 4.0
_KEY = 66.0  # the room of a key
Scale = Callable[[float], float]


def gi(amount: float) -> str:
    """Bytes as `1.25 Gi`, or `50 Mi` where they are few."""
    many = abs(amount) >= 2**30
    return f"{amount / 2**30:.3g} Gi" if many else f"{amount / 2**20:.0f} Mi" if amount else "0"


def _apart(wanted: Sequence[float]) -> list[float]:
    """Places of words from above, none over another."""
    return [*accumulate(wanted, lambda above, place: max(place, above + line_height()))]


@dataclass(frozen=True, slots=True)
class Gauge:
    """A node's memory in bytes: what is kept from pods, from above, and below how much available one acts."""

    capacity: int
    kept: tuple[tuple[str, int], ...]
    hard: int = 0
    soft: int = 0

    @classmethod
    def of(cls, config: KubeletConfig, capacity: Quantity) -> Self:
        """As a kubelet with these settings cuts a machine's memory."""
        amounts = node_allocatable_reservation({MEMORY: capacity}, config.node_allocatable())
        reserved = amounts.get(MEMORY, Reservation(MEMORY))
        kept = {"eviction": reserved.eviction, "kube": reserved.kube, "system": reserved.system}
        acts = {
            t.hard: t.value.of(capacity).value()
            for t in config.eviction().thresholds
            if t.signal == "memory.available"
        }
        named = tuple((say(f"pressure.kept.{name}"), each.value()) for name, each in kept.items())
        return cls(capacity.value(), named, acts.get(True, 0), acts.get(False, 0))

    @property
    def allocatable(self) -> int:
        """What is left for pods."""
        return self.capacity - sum(amount for _, amount in self.kept)


@dataclass(frozen=True, slots=True)
class Look:
    """What a kubelet sees when it looks, and what is so then: seconds, bytes, who has to go."""

    at: float
    used: int
    waits: bool = False
    conditions: tuple[str, ...] = ()
    taints: tuple[str, ...] = ()
    evicted: tuple[str, ...] = ()

    @classmethod
    def of(cls, found: EvictionRound, *so: tuple[str, ...]) -> Self:
        """What an eviction manager found, with the node's conditions and taints, and the names of those it evicts."""
        seen = found.observations["memory.available"]
        used, waits = seen.capacity - seen.available, set(found.crossed) - set(found.state.met)
        return cls(found.at, used.value(), bool(waits) and not found.kills, *so)


class Memory(Part):
    """The gauge, the course of what is used up to the latest look, and below it condition and taint."""

    def __init__(self, gauge: Gauge, looks: Sequence[Look], until: float, high: float = 270.0) -> None:
        self.gauge, self.looks, self.until, self.high = gauge, tuple(looks), until, high
        self.names = [*(name for name, _ in gauge.kept), say("pressure.allocatable"), gi(gauge.allocatable)]

    def least(self) -> float:
        return max(map(text_width, self.names)) + _BAR + 360

    def about(self) -> str:
        return say("pressure.about", until=f"{self.until:g}")

    def lay(self, width: float, key: str) -> Block:
        bar = max(text_width(name, bold=True) for name in self.names) + 12
        left = bar + _BAR + 18
        room = width - left - text_width(say("pressure.line.hard", amount=gi(999 << 20))) - 8

        def draw(x: float, y: float, _height: float) -> Iterator[Mark]:
            base = y + _TOP + self.high

            def at(time: float) -> float:
                return x + left + room * min(time / self.until, 1.0)

            def up(amount: float) -> float:
                return base - self.high * min(amount / self.gauge.capacity, 1.0)

            yield from self._gauge(f"{key}/gauge", x + bar, up)
            yield Line(f"{key}/axis", ((at(0), base), (at(self.until), base)), "quiet")
            yield from self._lines(key, at, up)
            if self.looks:
                yield from self._course(key, at, up, room)
                for n, kind in enumerate(("conditions", "taints")):
                    yield from self._strip(f"{key}/{kind}", kind, x, base + 30 + _ROW * n, at)

        return Block(_TOP + self.high + (30 + 2 * _ROW if self.looks else 8), draw)

    def _gauge(self, key: str, x: float, up: Scale) -> Iterator[Mark]:
        tops = [
            *accumulate((amount for _, amount in self.gauge.kept), int.__sub__, initial=self.gauge.capacity)
        ]
        ends = [up(top) for top in tops]
        told = _apart([(high + low) / 2 + 5 for high, low in pairwise(ends)])
        for n, ((name, amount), place) in enumerate(zip(self.gauge.kept, told, strict=True)):
            if amount:
                high = max(ends[n + 1] - ends[n] - 1, 2)
                yield Band(f"{key}/{n}", x, ends[n], _BAR, high, "line" if n else "unhealthy", 2, not n)
                yield word(f"{key}/{n}/name", x - 10, place, name, anchor="end")
        yield Band(f"{key}/pods", x, ends[-1], _BAR, up(0) - ends[-1], "edge", 2, outlined=True)
        for n, words in enumerate(self.names[-2:]):
            place = (ends[-1] + up(0)) / 2 + line_height() * n
            yield word(f"{key}/pods/{n}", x - 10, place, words, "ink", "end", bold=not n)
        for look in self.looks[-1:]:
            yield Band(f"{key}/used", x + 8, up(look.used), _BAR - 16, up(0) - up(look.used), "accent", 3)
            for n, words in enumerate((say("pressure.used"), f"{look.used / 2**30:.3g}")):
                place = up(0) - 44 + 18 * n
                yield word(f"{key}/used/{n}", x + _BAR / 2, place, words, "on-accent", bold=True)

    def _lines(self, key: str, at: Scale, up: Scale) -> Iterator[Mark]:
        """What is available when the kubelet acts, from above."""
        lines = sorted((amount, name) for name in ("hard", "soft") if (amount := getattr(self.gauge, name)))
        levels = [up(self.gauge.capacity - amount) for amount, _ in lines]
        for (amount, name), level, told in zip(lines, levels, _apart([y + 5 for y in levels]), strict=True):
            yield Line(f"{key}/{name}", ((at(0), level), (at(self.until), level)), dashed=name == "soft")
            words, tone = (
                say(f"pressure.line.{name}", amount=gi(amount)),
                "muted" if name == "soft" else "unhealthy",
            )
            yield word(f"{key}/{name}/words", at(self.until) + 8, told, words, tone, "start")

    def _course(self, key: str, at: Scale, up: Scale, room: float) -> Iterator[Mark]:
        waits = [n for n, look in enumerate(self.looks) if look.waits]
        if waits:
            start, end = (at(self.looks[n].at) for n in (waits[0], min(waits[-1] + 1, len(self.looks) - 1)))
            yield Band(
                f"{key}/grace", start, up(self.gauge.capacity), max(end - start, 3.0), self.high, radius=3
            )
            yield word(f"{key}/grace/words", start + 5, up(0) - 12, say("pressure.grace"), "ink", "start")
        for time, words in ticks(self.until, room):
            yield word(f"{key}/time/{time:g}", at(time), up(0) + 20, words)
        points = tuple((at(look.at), up(look.used)) for look in self.looks)
        yield Line(f"{key}/used", (points[0], *points), "strong")
        yield Dot(f"{key}/now", *points[-1], 5)
        free = line = 0.0
        for look, (across, level) in zip(self.looks, points, strict=True):
            if look.evicted:  # words that would run into those before them stand one line higher
                half = (
                    text_width(words := say("pressure.evicted", pods=", ".join(look.evicted)), bold=True) / 2
                )
                middle = min(max(across, at(0) + half), at(self.until) - half)
                line = line + line_height() if middle - half < free else 0.0
                free, foot, name = (
                    max(free, middle + half + 8),
                    up(0) - 36 - line,
                    f"{key}/evicted/{look.at:g}",
                )
                yield Dot(name, across, level, 6, "unhealthy")
                yield Line(f"{name}/to", ((across, level), (across, foot - 14)), "faint", dashed=True)
                yield word(f"{name}/words", middle, foot, words, "unhealthy", bold=True)

    def _strip(self, key: str, kind: str, x: float, top: float, at: Scale) -> Iterator[Mark]:
        held = [look for look in self.looks if getattr(look, kind)]
        words = say(f"pressure.{kind}", names=", ".join(getattr(held[-1], kind)) if held else "").strip()
        yield word(key, x, top + 15, words, "unhealthy" if held else "muted", "start", bold=bool(held))
        yield Line(f"{key}/rule", ((at(0), top + 10), (at(self.until), top + 10)), "rule")
        if held:
            start, end = at(held[0].at), at(held[-1].at)
            yield Band(f"{key}/band", start, top, max(end - start, 4.0), 20, "unhealthy", 4, outlined=True)


class Order(Part):
    """Pods as they would be evicted, a key a column; an arrow stands in the column of the key that decides.

    A pod keeps its row's identity, so it is seen moving when the order changes.
    """

    def __init__(self, ranking: Ranking) -> None:
        self.ranking, self.counted = ranking, ranking.by.resource == "pids"
        groups = enumerate(ranking.groups(), 1)
        self.rows = [self._row(str(place), each) for place, group in groups for each in group]
        self.last = max(88.0, *(text_width(row[-1]) + 14 for row in self.rows))  # the room of the last key

    def _row(self, place: str, each: Ranked) -> tuple[str, ...]:
        """Place, name, use and request, then the value of each key."""
        if self.counted:
            about = say("pressure.processes", count=each.usage)
            return place, each.pod.name, about, str(each.priority), str(each.usage)
        about = say("pressure.of", used=gi(each.usage or 0), request=gi(each.request.value()))
        over = say("pressure.yes" if each.over_request else "pressure.no")
        amount = f"{'+' * (each.over > 0)}{gi(each.over // 10**9)}"
        return place, each.pod.name, about, over, str(each.priority), amount

    def least(self) -> float:
        words = [max(text_width(name, bold=True), text_width(about)) for _, name, about, *_ in self.rows]
        return max(words) + 62 + _KEY + self.last

    def about(self) -> str:
        return say("pressure.order.about", pods=", ".join(name for _, name, *_ in self.rows))

    def tables(self) -> tuple[Table, ...]:
        return (table("order", f"place pod asks {'over ' * (not self.counted)}priority amount", self.rows),)

    def lay(self, width: float, key: str) -> Block:
        width = min(width, max(480.0, self.least()))  # what is compared stands near to whom it is of
        keys = [
            name for name, _ in self.ranking.ranked[0].keys(self.ranking.by.resource) if name != "no stats"
        ]
        ends = [width - 12 - self.last * (n > 0) - _KEY * (n > 1) for n in reversed(range(len(keys)))]
        names = [*keys[:-1], "processes" if self.counted else keys[-1]]
        room = [*(_KEY for _ in keys[1:]), self.last - 8]
        heads = [flow(say(f"pressure.key.{name}"), wide) for name, wide in zip(names, room, strict=True)]
        top = line_height() * max(map(len, heads)) + 6

        def draw(x: float, y: float, _height: float) -> Iterator[Mark]:
            for head, end in zip(heads, ends, strict=True):
                for n, line in enumerate(head):
                    yield word(f"{key}/{end}/{n}", x + end, y + 13 + line_height() * n, line, anchor="end")
            for n, (place, name, about, *values) in enumerate(self.rows):
                row, at = f"{key}/{name}", y + top + 42 * n
                yield Band(row, x - 6, at, width + 12, 38, "card" if n else "wash", 6)
                yield word(f"{row}/n", x, at + 24, place, anchor="start")
                yield word(f"{row}/name", x + 18, at + 16, name, "ink", "start", bold=True)
                yield word(f"{row}/about", x + 18, at + 33, about, anchor="start")
                for value, end in zip(values, ends, strict=True):
                    yield word(f"{row}/{end}", x + end, at + 24, value, "ink", "end")
            for n, each in enumerate(self.ranking.comparisons()):
                if each.key:
                    end, at = x + ends[keys.index(each.key)] + 9, y + top + 42 * n
                    yield Line(f"{key}/why/{n}", ((end, at + 28), (end, at + 56)), "lit", arrow=True)

        return Block(top + 42 * len(self.rows), draw)


def pressure_picture(
    title: str, sentence: str, memory: Memory, ranking: Ranking | None = None, width: float = WIDTH
) -> Picture:
    """Draw a node's memory and, if it is asked for, who would go first, or the order of the last eviction."""
    when = [look.at for look in memory.looks if look.evicted]
    head = say("pressure.order.then", at=f"{when[-1]:g}") if when else say("pressure.order")
    who = [Card(head, Order(ranking))] if ranking and ranking.ranked else []
    rows = [
        (f"{e.at:g}", gi(e.used), *map(", ".join, (e.conditions, e.taints, e.evicted))) for e in memory.looks
    ]
    facts = Facts(table("looks", "time used conditions taints evicted", rows))
    shown = Row(Card("", memory), *who, shares=(1.45, 1.0)[: 1 + len(who)])
    return picture(title, sentence, Row(shown, facts, shares=(1, 0), gap=0), width)
