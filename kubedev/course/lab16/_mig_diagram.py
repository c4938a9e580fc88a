"""The diagram of MIG: one GPU's slices, the instances on them, and the positions where another instance could go."""

from collections.abc import Mapping

import networkx as nx

from kubedev.api._words import join_words
from kubedev.cluster._nvidia.config import PluginConfig
from kubedev.cluster._nvidia.flags import StartupError
from kubedev.cluster._nvidia.hardware import GPU, Instance
from kubedev.cluster._nvidia.mig import place_instances, profiles_of
from kubedev.cluster._nvidia.plugin import RESOURCE, list_devices
from kubedev.views.diagrams.device_flow import count_of
from kubedev.views.drawing import Canvas, Diagram, Table

Layout = Mapping[int, str]
"""The profile of each instance, by its first memory slice."""

PROFILES = profiles_of()
_LEFT, _STEP, _SIDE = 108, 83, 812


def _slices(start: int, profile: str) -> range:
    return range(start, start + PROFILES[profile].memory_slices)


def _used(layout: Layout) -> set[int]:
    return {each for start, profile in layout.items() for each in _slices(start, profile)}


def _center(position: int) -> float:
    return _LEFT + _STEP * (position + 0.5)


def first_position(layout: Layout, profile: str) -> int | None:
    """Return where another instance would start, or None if it doesn't fit."""
    starts = place_instances([profile], _used(layout)).starts
    return starts[0] if starts else None


def draw_gpu(layout: Layout, title: str) -> Diagram:
    """Draw just the GPU and its instances."""
    canvas = Canvas(790)
    _draw_card(canvas, layout, None)
    return Diagram(canvas, title)


def draw_mig(layout: Layout, profile: str, strategy: str) -> Diagram:
    """Draw an attempt to add an instance. Next to it, show the resources that the node then offers."""
    canvas, start, wanted = Canvas(), first_position(layout, profile), PROFILES[profile]
    after = layout if start is None else {**layout, start: profile}
    compute = 7 - sum(PROFILES[name].compute_slices for name in layout.values())
    memory = 8 - len(_used(layout))
    _draw_card(canvas, after, start)
    _draw_positions(canvas, _used(layout), profile, start)
    position = "all are blocked" if start is None else f"slice {start} is open"
    needs = (
        (
            compute >= wanted.compute_slices,
            count_of(wanted.compute_slices, "compute slice"),
            f"{compute} free",
        ),
        (memory >= wanted.memory_slices, count_of(wanted.memory_slices, "memory slice"), f"{memory} free"),
        (start is not None, "a legal position", position),
    )
    with canvas.aside():
        _draw_offers(canvas, after, strategy)
        top = 208
        canvas.panel(_SIDE, top, 240, 188)
        canvas.text(_SIDE + 16, top + 22, f"A {profile} needs", size=15, bold=True)
        for n, (met, need, found) in enumerate(needs):
            y = top + 60 + 48 * n
            canvas.verdict(_SIDE + 27, y, met)
            canvas.text(_SIDE + 48, y - 9, need, size=15, color="ink" if met else "unhealthy", bold=True)
            canvas.text(_SIDE + 48, y + 11, found, color="muted")

    starts = join_words([str(start) for start in wanted.starts], "or")
    caption = f"A {profile} can only start at memory slice {starts}"
    if start is not None:
        title = f"A {profile} instance fits at memory slice {start}"
        caption += ". The diagram uses the first position that is open."
    elif needs[0][0] and needs[1][0]:
        title = f"Enough slices are free, but a {profile} instance doesn't fit"
        caption += ", and existing instances are in the way."
    else:
        kind = "compute" if needs[1][0] else "memory"
        title = f"A {profile} instance doesn't fit, because too few {kind} slices are free"
        caption = (
            f"The GPU has {count_of(compute, 'compute slice')} and {count_of(memory, 'memory slice')} left."
        )
    graph: nx.DiGraph[str] = nx.DiGraph()
    rows = []
    for first, name in sorted(after.items()):
        graph.add_edges_from([("GPU", f"{name} at {first}")])
        graph.add_edges_from((f"{name} at {first}", f"Memory slice {each}") for each in _slices(first, name))
        rows.append((name, str(PROFILES[name].compute_slices), ", ".join(map(str, _slices(first, name)))))
    table = Table("Instances", ("Profile", "Compute slices", "Memory slices"), tuple(rows))
    return Diagram(canvas, title, caption, tables=[table], graph=graph)


def _draw_card(canvas: Canvas, layout: Layout, added: int | None) -> None:
    canvas.rect(24, 204, 68, 14, fill="line", radius=2)
    canvas.rect(8, 8, 776, 200, stroke="edge", radius=12)
    canvas.line((0, 2), (8, 2), (8, 222), width=2.6, radius=0)
    canvas.text(20, 40, "GPU", size=15, bold=True)
    for y, name, count in ((84, "Compute", 7), (152, "Memory", 8)):
        canvas.text(20, y, name, bold=True)
        canvas.text(20, y + 19, f"{count} slices", color="muted")
    colors, computing = dict[int, str](), set[int]()
    x: float
    for start, profile in layout.items():
        color, slices = "accent" if start == added else "muted", _slices(start, profile)
        x, width = _LEFT + _STEP * start + 2, _STEP * len(slices) - 4
        box = canvas.rect(x, 21, width, 175, fill=f"{color}-soft", stroke=color, stroke_width=1.8, radius=10)
        canvas.text(box.cx, 41, profile, bold=start == added, anchor="middle")
        colors |= dict.fromkeys(slices, color)
        computing.update(slices[: PROFILES[profile].compute_slices])
    pins = "".join(f"M{at} -28v5m0 46v5M-28 {at}h5m46 0h5" for at in (-11, 0, 11))
    for position in range(8):
        x, color, taken = _center(position), colors.get(position, "free"), position in colors
        fill, ink = (color, "on-accent") if taken else ("card", color)
        canvas.rect(x - 30, 138, 60, 46, fill=fill, stroke=color, stroke_width=2, radius=8)
        canvas.text(x, 161, str(position), size=17, color=ink, bold=True, anchor="middle")
        if position < 7:
            spare = taken and position not in computing
            fill, ink, word = (
                ("card", "muted", "spare") if spare else (fill, ink, "used" if taken else "free")
            )
            with canvas.unit():
                canvas.path(pins, stroke=color, at=(x, 93))
                canvas.rect(
                    x - 23, 70, 46, 46, fill=fill, stroke=color, stroke_width=2, radius=8, dashed=spare
                )
                canvas.text(x, 93, word, size=13, color=ink, anchor="middle")


def _draw_positions(canvas: Canvas, used: set[int], profile: str, added: int | None) -> None:
    canvas.paragraph(20, 286, 84, "Slices it would need", bold=True)
    x: float
    for start in PROFILES[profile].starts:
        slices, chosen = _slices(start, profile), start == added
        blocked = used.intersection(slices)
        color, word = (
            ("accent", "added") if chosen else ("unhealthy", "blocked") if blocked else ("free", "open")
        )
        x, width = _LEFT + _STEP * start + 3, _STEP * len(slices) - 6
        fill, ink = (color, "on-accent") if chosen else (f"{color}-soft", color)
        box = canvas.rect(
            x, 266, width, 112, fill=fill, stroke=color, stroke_width=2, radius=12, dashed=not chosen
        )
        label = f"{profile} at {start} is {word}" if len(slices) > 2 else word
        canvas.text(box.cx, 354, label, color=ink, bold=True, anchor="middle")
        for position in slices:
            x, hit = _center(position), position in blocked
            if hit or chosen:
                canvas.rect(x - 22, 197, 44, 85 if hit else 69, fill=f"{color}-flow")
                canvas.line((x, 260), (x, 214), color=color, width=2, arrow=True)
            stroke = color if hit or chosen else "edge"
            canvas.rect(x - 25, 282, 50, 46, stroke=stroke, radius=8, dashed=stroke == "edge")
            if hit:
                canvas.verdict(x, 305, False)
            else:
                canvas.text(x, 305, str(position), size=17, color="muted", anchor="middle")


def _draw_offers(canvas: Canvas, layout: Layout, strategy: str) -> None:
    canvas.panel(_SIDE, 0, 240, 198, "The node offers", icon="node")
    canvas.arrow((784, 58), (_SIDE + 8, 58))
    instances = tuple(Instance(f"MIG-{start}", name, start, 0) for start, name in layout.items())
    try:
        offers = list_devices([GPU("d0", 0, 0, instances=instances)], PluginConfig(mig_strategy=strategy))
    except StartupError:
        canvas.text(_SIDE + 16, 58, "Nothing", size=15, color="unhealthy", bold=True)
        reason = "The plugin exits with an error, because `single` needs all instances to be alike."
        canvas.paragraph(_SIDE + 16, 74, 210, reason, color="muted")
        return
    for n, resource in enumerate(dict.fromkeys([*offers, RESOURCE])):
        y, count = 58 + 48 * n, len(offers.get(resource, ()))
        ink = "ink" if count else "muted"
        canvas.text(_SIDE + 16, y, resource, size=13, color=ink, bold=bool(count), mono=True)
        for each in range(count):
            canvas.device(_SIDE + 24 + 21 * each, y + 21, size=16)
        note = count_of(count, "instance") if count else "not offered in MIG mode"
        canvas.text(_SIDE + 16 + 22 * count, y + 21, note, color=ink)
