"""Draw how a ResourceClaim's rules narrow the cluster's devices down to the ones that are allocated.

`kubedev.course.lab15.narrowing` computes the data. A rule is a test that a device must pass, such as a selector.
A route records how far one device got through the rules.
"""

from itertools import groupby, pairwise

import networkx as nx

from kubedev.api._words import join_words
from kubedev.course.lab15.clusters import gpu_of
from kubedev.course.lab15.narrowing import SAME_SWITCH, Narrowing, Route
from kubedev.views.drawing import Canvas, Diagram, Table
from kubedev.views.drawing.canvas import DeviceMark

__all__ = ["draw_narrowing"]

_TOP, _ROW_HEIGHT, _GAP = 50, 31, 8
# The x coordinates of the ribbons' start, the last rule and the ribbons' end.
_START_X, _LAST_RULE_X, _END_X = 322, 786, 884


def draw_narrowing(narrowing: Narrowing) -> Diagram:
    """Draw a horizontal band (a ribbon) from each device to the first rule that the device fails, if any."""
    canvas, rules = Canvas(), narrowing.rules
    step = min(190, (_LAST_RULE_X - _START_X - 40) / max(len(rules) - 1, 1))
    rule_x = {rule: _START_X + 40 + step * index for index, rule in enumerate(rules)}
    route_y: dict[Route, float] = {}
    top = float(_TOP)
    for node, group in groupby(narrowing.routes, lambda route: route.node):
        routes = list(group)
        panel = canvas.panel(0, top, canvas.width, _ROW_HEIGHT * len(routes) + 10)
        canvas.text(14, panel.cy, node, color="muted", bold=True)
        route_y |= {route: top + 5 + _ROW_HEIGHT * (row + 0.5) for row, route in enumerate(routes)}
        top = panel.bottom + _GAP

    canvas.text(116, 32, "Devices in the slices", bold=True)
    canvas.text(116, top + 12, f"{len(route_y)} devices", bold=True)
    for rule, x in rule_x.items():
        canvas.text(x, 12, rule.kind, size=13, color="muted", anchor="middle")
        canvas.text(x, 32, rule.text, bold=True, anchor="middle")
        canvas.line((x, _TOP - 4), (x, top - 2), width=2)
        remaining = sum(rule in narrowing.rules_passed(route) for route in route_y)
        canvas.text(x, top + 12, f"{remaining} left", bold=True, anchor="middle")
    taken = sum(route.allocated for route in route_y)
    canvas.text(_END_X, 12, "The claim needs", size=13, color="muted")
    canvas.text(_END_X, 32, f"{narrowing.count} {'GPU' if narrowing.count == 1 else 'GPUs'}", bold=True)
    canvas.text(_END_X, top + 12, f"{taken} allocated", bold=True, color="accent" if taken else "unhealthy")

    for route, y in route_y.items():
        canvas.device(130, y, route.name, "other" if route.in_use else "free", size=27)
        canvas.text(152, y, _describe(route), size=13)
        if route.stopped_by:
            x = rule_x[route.stopped_by]
            canvas.ribbon((_START_X, y), (x, y), 12, "edge", opacity=0.45)
            canvas.verdict(x, y, good=False)
            canvas.text(x + 16, y, route.note, size=13, color="unhealthy", bold=route.given_back)
        else:
            canvas.ribbon((_START_X, y), (_END_X, y), 12, "accent" if route.allocated else "free-flow")
            canvas.device(_END_X + 13, y, route.name, _mark(route), size=27)
            color = "accent" if route.allocated else "muted"
            canvas.text(_END_X + 34, y, route.note, size=13, color=color, bold=route.allocated)

    rows = tuple(
        (
            entry.node,
            entry.name,
            _describe(entry),
            entry.stopped_by.text if entry.stopped_by else "",
            entry.note,
        )
        for entry in narrowing.routes
    )
    table = Table("Devices", ("Node", "Device", "Properties", "Rule that it fails", "Result"), rows)
    return Diagram(canvas, *_title_and_caption(narrowing), tables=[table], graph=_graph(narrowing))


def _describe(route: Route) -> str:
    gpu = gpu_of(route.node, route.name)
    return f"{gpu.model}, {gpu.memory}Gi, switch {gpu.switch}" if gpu else "network card"


def _mark(route: Route) -> DeviceMark:
    return "taken" if route.allocated else "other" if route.in_use else "free"


def _join_names(routes: list[Route]) -> str:
    return join_words([route.name for route in routes])


def _title_and_caption(narrowing: Narrowing) -> tuple[str, str]:
    """Return a title that states the result, and a caption that gives the reason."""
    routes = narrowing.routes
    taken = [route for route in routes if route.allocated]
    passing = [route for route in routes if route.stopped_by is None]
    if not taken:
        if any(route.stopped_by == SAME_SWITCH for route in routes):
            caption = "One node has enough suitable GPUs, but too few of them share a switch."
        elif passing:
            caption = "A single node has to provide all of the GPUs, and no node has enough suitable ones."
        else:
            caption = "A device has to pass every selector, and none does."
        return "No node can satisfy the claim, so the pod stays Pending", caption
    if given_back := [route for route in routes if route.given_back and route.node == taken[0].node]:
        return (
            f"To satisfy the constraint, the scheduler gives {_join_names(given_back)} back "
            f"and takes {_join_names(taken)}",
            "It takes the first GPU that passes, finds too few others on the same switch, and backtracks.",
        )
    verb = "passes" if len(passing) == 1 else "pass"
    title = (
        f"{len(passing)} of {len(routes)} devices {verb} every rule, and the claim gets {_join_names(taken)}"
    )
    caption = "On each node, the scheduler tries the devices in order and stops when the claim is satisfied."
    return f"{title} on {taken[0].node}", caption


def _graph(narrowing: Narrowing) -> "nx.DiGraph[str]":
    """Return a graph in which the rules form a chain that ends at the claim.

    Each device is attached to the rule that it fails. A device that fails none is attached to "claim" if it is
    allocated, and otherwise to "passed".
    """
    graph: nx.DiGraph[str] = nx.DiGraph()
    chain = [f"{rule.kind}: {rule.text}" for rule in narrowing.rules]
    for name, rule in zip(chain, narrowing.rules, strict=True):
        graph.add_node(name, label=rule.text.removeprefix("memory "))
    graph.add_edges_from(pairwise([*chain, "passed", "claim"]))
    for route in narrowing.routes:
        device = f"{route.node}/{route.name}"
        graph.add_node(device, label=route.name, mark=_mark(route), note=route.node)
        end = [*chain, "claim" if route.allocated else "passed"][len(narrowing.rules_passed(route))]
        graph.add_edge(end, device)
        if route.stopped_by:
            graph.nodes[device].update(kind="cross", color="unhealthy")
            graph.edges[end, device]["color"] = "unhealthy"
    return graph
