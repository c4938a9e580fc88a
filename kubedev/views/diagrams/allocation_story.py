"""Describe how the kubelet picked a container's devices, as a graph and in words.

The input is the *decision*, which is the object that `devices_to_allocate` returns. It records the steps that the
kubelet took, such as reusing an init container's devices. It also records the device sets, such as "Healthy" and
"Available", that the kubelet built as it narrowed down the candidates. `allocation.py` draws the diagram.
"""

from collections.abc import Iterable, Mapping
from dataclasses import dataclass
from functools import cached_property
from typing import TYPE_CHECKING

from kubedev.api._words import join_words
from kubedev.api.messages import Device
from kubedev.cluster._nvidia.hardware import without_replica
from kubedev.core.allocation import DevicesToAllocate, Step
from kubedev.core.device_state import NODE_WITHOUT_TOPOLOGY, DeviceManagerState
from kubedev.kubelet.topology.bitmask import nodes_of
from kubedev.views.diagrams.device_flow import are_replicas, count_of, list_devices, number_devices
from kubedev.views.drawing import DeviceMark
from kubedev.views.formatting import natural_sort_key

if TYPE_CHECKING:
    import networkx as nx

__all__ = ["AllocationStory", "device_noun"]

_SETS = {
    "Reusable": ("All", "reusable"),
    "Healthy": ("All", None),
    "Not considered": ("All", None),
    "Unhealthy": ("All", "unhealthy"),
    "In use": ("Healthy", None),
    "Available": ("Healthy", None),
    "Aligned": ("Available", "mask"),
    "Unaligned": ("Available", None),
    "No topology": ("Available", None),
}
"""Maps each set to its parent set and its color, in drawing order."""

_NUMBER_WORDS = {
    1: "one",
    2: "two",
    3: "three",
    4: "four",
    5: "five",
    6: "six",
    7: "seven",
    8: "eight",
    9: "nine",
}


def device_noun(resource: str) -> str:
    """Return "GPU" or "device", depending on the resource."""
    return "GPU" if resource.endswith("/gpu") else "device"


def _number_word(count: int) -> str:
    return _NUMBER_WORDS.get(count, str(count))


def _numa_nodes_text(nodes: Iterable[int]) -> str:
    names = [str(node) for node in sorted(set(nodes))]
    if not names:
        return "the NUMA nodes chosen for the container"
    return f"NUMA nodes {join_words(names)}" if len(names) > 1 else f"NUMA node {names[0]}"


@dataclass(frozen=True)
class AllocationStory:
    """The explanation of one allocation.

    `state` is the state of the kubelet's device manager just before the decision. `affinity` is a bitmask of the NUMA
    nodes that the container's devices should come from, or None if there is no preference.
    """

    decision: DevicesToAllocate
    state: DeviceManagerState
    affinity: int | None = None

    @property
    def noun(self) -> str:
        """The word for one device, which is "GPU", "replica" or "device"."""
        return (
            "replica" if are_replicas(self.decision.sets.all) else device_noun(self.decision.request.resource)
        )

    @property
    def listed(self) -> Mapping[str, Device]:
        """The devices by ID, in the plugin's order."""
        return self.state.all_devices.get(self.decision.request.resource, {})

    @property
    def allocated(self) -> frozenset[str]:
        """The devices that the container gets. The set is empty after an error."""
        return frozenset() if self.decision.error else self.decision.devices or frozenset()

    @property
    def steps(self) -> list[Step]:
        """The steps that contributed to the allocation."""
        return [step for step in self.decision.steps if step.taken & self.allocated]

    @cached_property
    def sets(self) -> dict[str, frozenset[str]]:
        """The sets that the kubelet built, by name. Empty ones are left out, except for "All"."""
        sets = self.decision.sets
        others = sets.all - sets.reusable
        named_sets = {"Reusable": sets.reusable}
        if sets.in_use or sets.available or not sets.healthy:
            healthy = others & sets.healthy
            named_sets |= {
                "Healthy": healthy,
                "Unhealthy": others - healthy,
                "In use": healthy & sets.in_use,
                "Available": sets.available - sets.reusable,
            }
        else:
            named_sets["Not considered"] = others
        if self.affinity is not None and self._last_rule != "available":
            split = {"Aligned": sets.aligned, "Unaligned": sets.unaligned, "No topology": sets.no_affinity}
            named_sets |= {name: devices - sets.reusable for name, devices in split.items()}
        if self.allocated:
            named_sets |= {"Allocated": self.allocated, "Not needed": sets.available - self.allocated}
        return {"All": sets.all | sets.reusable} | {name: ids for name, ids in named_sets.items() if ids}

    @cached_property
    def graph(self) -> "nx.DiGraph[str]":
        """A graph that links each set to its subsets. Each device is a child of the smallest set that contains it.

        There is only one path from "All" to a device, and it lists the sets that the device passed through. A device
        that was a candidate also has an edge to its outcome, which is "Allocated" or "Not needed".
        """
        import networkx as nx

        graph: nx.DiGraph[str] = nx.DiGraph()
        numbers, sets = number_devices(self.listed), self.decision.sets
        left_out = {"Healthy": sets.reusable & sets.healthy, "Unhealthy": sets.reusable - sets.healthy}

        def add_set(name: str, layer: int, color: str | None) -> None:
            devices = self.sets[name]
            label = f"Other {name.lower()}" if left_out.get(name) else name
            graph.add_node(name, layer=layer, label=f"{label} ({len(devices)})", devices=devices, color=color)
            parts = [part for part, (parent, _) in _SETS.items() if parent == name and part in self.sets]
            for part in parts:
                add_set(part, layer + 1, _SETS[part][1])
                graph.add_edge(name, part)
            for device in sorted(
                devices.difference(*(self.sets[part] for part in parts)), key=natural_sort_key
            ):
                node, mark = (
                    self._graph_node(device),
                    "taken" if device in self.allocated else self.mark(device),
                )
                graph.add_node(
                    node,
                    layer=layer + 1,
                    label=numbers.get(device, device),
                    mark=mark,
                    numa_nodes=self.numa_nodes(device),
                )
                graph.add_edge(name, node)

        add_set("All", 0, None)
        last = max(layer for _, layer in graph.nodes(data="layer")) + 1
        for name, color in (("Allocated", "accent"), ("Not needed", None)):
            if devices := self.sets.get(name):
                graph.add_node(
                    name, layer=last, label=f"{name} ({len(devices)})", devices=devices, color=color
                )
                nodes = map(self._graph_node, sorted(devices, key=natural_sort_key))
                graph.add_edges_from(((node, name) for node in nodes), color=color)
        return graph

    @cached_property
    def routes(self) -> dict[str, list[str]]:
        """The sets that each device passes through, from "All" to where it ends up."""
        import networkx as nx

        paths = nx.single_source_shortest_path(self.graph, "All")
        devices = sorted(self.sets["All"], key=natural_sort_key)
        return {
            d: [*paths[self._graph_node(d)][:-1], *self.graph.successors(self._graph_node(d))]
            for d in devices
        }

    def numa_nodes(self, device: str) -> tuple[int, ...]:
        """Return the NUMA nodes that the plugin reported for a device."""
        listed = self.listed.get(device)
        nodes = listed.numa_nodes if listed else None
        return tuple(sorted(set(nodes or ()) - {NODE_WITHOUT_TOPOLOGY}))

    def mark(self, device: str) -> DeviceMark:
        """Return the drawing style that shows what state a device was in before this allocation."""
        sets = self.decision.sets
        if device in sets.reusable:
            return "reusable"
        if device not in sets.healthy:
            return "unhealthy"
        return (
            "other"
            if device in self.state.allocated_devices.get(self.decision.request.resource, ())
            else "free"
        )

    def title(self) -> str:
        """Return the diagram's title."""
        if self.decision.error:
            return f"The kubelet can't allocate {count_of(self.decision.request.required, self.noun)}"
        if not self.allocated:
            return "The kubelet has nothing to allocate"
        everything = count_of(len(self.sets["All"]), self.noun)
        if self.noun == "replica":
            everything += f" of {count_of(len(set(map(without_replica, self.sets['All']))), 'GPU')}"
        if self.allocated == self.sets["All"]:
            phrases = {1: f"the only {self.noun}", 2: f"both {self.noun}s"}
            return f"The kubelet takes {phrases.get(len(self.allocated), f'all {everything}')}"
        return f"The kubelet narrows {everything} down to {len(self.allocated)}"

    def caption(self) -> str:
        """Explain the outcome in a few sentences."""
        if self.decision.error:
            return f"{self.why_rejected()} The kubelet rejects the pod."
        if not self.allocated:
            if self._last_rule == "running":
                return "The container is already running, so it keeps what it has."
            return f"The container already has all the {self.noun}s that it asks for."
        sentences = [self._explain(step) for step in self.steps]
        if self.affinity is not None and "Aligned" not in self.sets and "Available" in self.sets:
            sentences.insert(
                self.steps[0].rule == "reusable", f"No available {self.noun} is on {self._affinity_text}."
            )
        preference_request = self.decision.asked
        if preference_request and (
            ignored := self.decision.sets.preferred - set(preference_request.available_device_ids)
        ):
            listed = list_devices(ignored, self.noun)
            sentences.append(f"It ignores the plugin's preference for {listed}.")
        endpoint = self.state.endpoint(self.decision.request.resource)
        if (
            not preference_request
            and endpoint
            and endpoint.options
            and endpoint.options.get_preferred_allocation_available
        ):
            sentences.append("It doesn't ask the plugin for a preference.")
        return " ".join(sentences)

    def step_label(self, step: Step) -> str:
        """Return a short label for a step, such as "Take both"."""
        count, first = _number_word(len(step.taken)), step is self.steps[0]
        if step.rule == "reusable":
            return f"Reuse {count}"
        if step.rule == "preferred":
            return f"Take {count} preferred" if self._passed_over(step) else f"Plugin picks {count}"
        if step.taken == step.offered and len(step.taken) > 1:
            return "Take both" if len(step.taken) == 2 else f"Take all {count}"
        return f"Take {count}" if first else f"Take {count} more"

    def _passed_over(self, step: Step) -> frozenset[str]:
        """Return the preferred devices that a step could just as well have taken."""
        return (self.decision.sets.preferred & step.offered) - self.allocated

    def _graph_node(self, device: str) -> str:
        """Return a device's name in the graph. It gets a prefix if a set has the same name."""
        return f"device {device}" if device in self.sets else device

    @property
    def _last_rule(self) -> str:
        return self.decision.steps[-1].rule if self.decision.steps else ""

    @property
    def _affinity_text(self) -> str:
        return _numa_nodes_text(nodes_of(self.affinity or 0))

    def _explain(self, step: Step) -> str:
        taken, noun = list_devices(step.taken, self.noun), self.noun
        subject = "The kubelet" if step is self.steps[0] else "Then it"
        count, offered = _number_word(len(step.taken)), len(step.offered)
        if step.rule == "reusable":
            return f"The kubelet reuses {taken} from the pod's init containers."
        if step.rule == "preferred" and (others := self._passed_over(step)):
            tied = _number_word(len(step.taken | others))
            return f"{subject} takes {count} of the {tied} remaining preferred {noun}s, chosen arbitrarily."
        if step.rule == "preferred":
            return f"{subject} takes {taken}, which the plugin prefers."
        if step.rule == "aligned" and step.taken == step.offered:
            phrases = {1: f"the only available {noun}", 2: f"both available {noun}s"}
            return f"{subject} takes {phrases.get(offered, f'all {count} available {noun}s')} on {self._affinity_text}."
        if step.rule == "no affinity" and self.affinity is None:
            if step.taken == step.offered:
                return f"{subject} takes {taken}, because nothing else is available."
            source = f"from the available {noun}s, without regard to NUMA nodes"
        else:
            nodes = {node for device in step.taken for node in self.numa_nodes(device)}
            source = {
                "aligned": f"from {_numa_nodes_text(nodes.intersection(nodes_of(self.affinity or 0)))}",
                "unaligned": f"from {_numa_nodes_text(nodes)}",
                "no affinity": f"from the {noun}s whose NUMA node is unknown",
            }[step.rule]
        more = "" if step is self.steps[0] else " more"
        return f"{subject} takes {count}{more} {source}."

    def why_rejected(self) -> str:
        """Explain the decision's error in one sentence."""
        sets, noun = self.decision.sets, self.noun
        if self.decision.devices:
            return f"The kubelet picked {list_devices(sets.taken, noun)}, but the `Allocate` call failed."
        if self._last_rule == "available":
            missing = count_of(
                self.decision.request.required - len(sets.taken), f"more {noun}" if sets.taken else noun
            )
            count = len(sets.available)
            how_many = {0: "none are", 1: "only 1 is"}.get(count, f"only {count} are")
            return f"The container needs {missing}, but {how_many} available."
        return {
            "same request": f"The container already holds a different number of {noun}s.",
            "registered": "No device plugin has registered this resource.",
            "healthy": f"The node has no healthy {noun}s.",
            "held healthy": f"A {noun} that the container already holds is no longer healthy.",
            "preferred": "The `GetPreferredAllocation` call to the plugin failed.",
        }.get(self._last_rule, f"The container didn't get enough {noun}s.")
