"""The scheduling framework, which runs plugins at each extension point.

A plugin is any object with a `name` and at least one of the methods in `EXTENSION_POINTS`. It doesn't need a
base class. Here is a complete filter plugin:

    @dataclass(frozen=True)
    class OnlyQuietNodes:
        name: str = "OnlyQuietNodes"

        def filter(self, state, pod, node_info):
            if len(node_info.pods) < 3:
                return SUCCESS
            return Status(Code.UNSCHEDULABLE, ("node(s) were not quiet",), self.name)

    framework = default_framework().with_plugin(OnlyQuietNodes())

`configuration.custom_plugins` builds a plugin from an even simpler class, and catches that plugin's exceptions.

A plugin may also have these methods:

- `events_to_register` lists the cluster events that could make a pod schedulable after the plugin rejected it.
  The default is every event.
- `unreserve` undoes `reserve`.
- `add_pod` and `remove_pod` return the filter's state as if a pod were added to or removed from a node.
  Preemption uses them to try out victims.

Go source: `pkg/scheduler/framework/interface.go` and `pkg/scheduler/framework/runtime/framework.go`.
"""

from collections.abc import Callable, Iterable, Mapping
from dataclasses import dataclass, field
from functools import lru_cache
from typing import Any, Protocol

from kubedev.api.immutable import IdentityKey, replace
from kubedev.api.objects import Pod
from kubedev.core.node_info import NodeInfo
from kubedev.scheduler.context import Context
from kubedev.scheduler.extension_points import EXTENSION_POINTS, PARENT_METHODS, POINT_NAME_BY_METHOD
from kubedev.scheduler.queue.default_hints import DEFAULT_EVENTS
from kubedev.scheduler.queue.queueing_hints import EVERY_EVENT, HintMap, RegisteredEvent, hint_map
from kubedev.scheduler.score_helpers import DEFAULT_WEIGHTS
from kubedev.scheduler.status import SUCCESS, Code, Status

__all__ = [
    "CycleState",
    "Framework",
    "Plugin",
    "PreFiltered",
    "num_feasible_nodes_to_find",
    "run_filters",
]

MIN_FEASIBLE_NODES_TO_FIND = 100
MIN_FEASIBLE_NODES_PERCENTAGE_TO_FIND = 5


class Plugin(Protocol):
    """Any object with a name. Its methods determine the extension points at which it runs."""

    @property
    def name(self) -> str:
        """The name that identifies the plugin in decisions, weights and queueing hints."""


FilterCalls = tuple[tuple[str, Callable[[Any, Pod, NodeInfo], Status], Any], ...]
"""The filters to run, as tuples of plugin name, filter method and plugin state."""


@dataclass(frozen=True, slots=True)
class CycleState:
    """The state that each plugin's PreFilter computed for one pod, by plugin name.

    `skip` names the plugins that don't apply to the pod, so their filters don't run.
    """

    states: Mapping[str, Any] = field(default_factory=dict)
    skip: frozenset[str] = frozenset()


@dataclass(frozen=True, slots=True)
class PreFilterNotRun:
    """Stands in for the state of a filter that can't run, because the profile disables the plugin's PreFilter.

    Its `filter` method replaces the plugin's, and returns the failure that is stored in `status`.
    """

    status: Status

    def filter(self, state: object, pod: Pod, node_info: NodeInfo) -> Status:
        """Return the same status for every node."""
        return self.status


PreFilterRunner = Callable[[Any, Pod, Context], tuple[Any, Status, frozenset[str] | None]]


def run_pre_filter(plugin: Any, pod: Pod, context: Context) -> tuple[Any, Status, frozenset[str] | None]:
    """Run one plugin's PreFilter. Return its state, its status and the nodes it allows (None means all nodes)."""
    result: tuple[Any, Status, frozenset[str] | None] = plugin.pre_filter(pod, context.node_infos, context)
    return result


WORKS_WITHOUT_PRE_FILTER = frozenset({"NodeAffinity", "NodeVolumeLimits", "VolumeZone"})
"""Filter plugins that still work if their PreFilter is disabled, because they compute their own state."""


@dataclass(frozen=True, slots=True)
class PreFiltered:
    """The combined result of the PreFilter plugins.

    - `status` is either a success, or a failure that applies to all nodes.
    - `node_names` lists the only nodes that need to be checked. None means all nodes.
    - `narrowed_by` names the plugins that restricted `node_names`.
    - `answers` has the name and status of each plugin that ran.
    """

    state: CycleState
    status: Status = SUCCESS
    node_names: frozenset[str] | None = None
    narrowed_by: tuple[str, ...] = ()
    answers: tuple[tuple[str, Status], ...] = ()


def num_feasible_nodes_to_find(num_all_nodes: int, percentage: int = 0) -> int:
    """Return how many nodes must pass the filters before the scheduler stops looking for more.

    A cluster with fewer than 100 nodes is searched completely. Otherwise, the result is `percentage` percent of the
    nodes, but at least 100. A percentage of 0 selects the adaptive default, which starts at 50% and drops by one point
    for every 125 nodes, down to 5%.

    Go: `pkg/scheduler/schedule_one.go: numFeasibleNodesToFind`.
    """
    if num_all_nodes < MIN_FEASIBLE_NODES_TO_FIND:
        return num_all_nodes
    if percentage == 0:
        percentage = max(50 - num_all_nodes // 125, MIN_FEASIBLE_NODES_PERCENTAGE_TO_FIND)
    return max(num_all_nodes * percentage // 100, MIN_FEASIBLE_NODES_TO_FIND)


@dataclass(frozen=True, slots=True)
class Framework:
    """A scheduler profile, which consists of an ordered list of plugins and their settings.

    - `weights` has the weight of each score plugin. A plugin without an entry has a weight of 1.
    - `percentage_of_nodes_to_score` stops filtering once that share of the nodes has passed. The value 0 picks a
      share that depends on the cluster's size.
    - `order` maps an extension point's method name, such as "filter", to the names of the plugins that run there.
      At an extension point without an entry, every plugin that has the method runs, in the order of `plugins`.
    """

    plugins: tuple[Plugin, ...]
    weights: Mapping[str, int] = field(default_factory=lambda: dict(DEFAULT_WEIGHTS))
    percentage_of_nodes_to_score: int = 0
    scheduler_name: str = "default-scheduler"
    order: Mapping[str, tuple[str, ...]] = field(default_factory=dict)

    def with_plugin(self, plugin: Plugin, weight: int = 1) -> "Framework":
        """Return a copy in which `plugin` replaces the plugin with the same name, or else is added at the end."""
        methods = [point.method for point in EXTENSION_POINTS]
        if not any(hasattr(plugin, method) for method in methods):
            raise ValueError(
                f"{plugin.name} doesn't implement any extension point. "
                f"Add one of these methods: {', '.join(methods)}"
            )
        if plugin.name in {existing.name for existing in self.plugins}:
            plugins = tuple(plugin if existing.name == plugin.name else existing for existing in self.plugins)
        else:
            plugins = (*self.plugins, plugin)
        order = {
            method: names if plugin.name in names or not hasattr(plugin, method) else (*names, plugin.name)
            for method, names in self.order.items()
        }
        weights = {**self.weights, plugin.name: weight}
        return replace(self, plugins=plugins, weights=weights, order=order)

    def without_plugin(self, name: str) -> "Framework":
        """Return a copy without the named plugin."""
        if name not in {plugin.name for plugin in self.plugins}:
            choices = ", ".join(plugin.name for plugin in self.plugins)
            raise ValueError(f"this profile has no plugin named {name!r} (choose from {choices})")
        order = {
            method: tuple(other for other in names if other != name) for method, names in self.order.items()
        }
        return replace(
            self, plugins=tuple(other for other in self.plugins if other.name != name), order=order
        )

    def at(self, method: str) -> tuple[Any, ...]:
        """Return the plugins that run at an extension point. For example, `at("filter")` returns the filters."""
        return plugins_at(IdentityKey(self), method)

    def stands_at(self, name: str, method: str) -> bool:
        """Return whether the named plugin is enabled at an extension point. `method` is a name such as "reserve".

        This doesn't check that the plugin implements the method.
        """
        return name in self.order.get(method, (name,))

    def hints(self) -> HintMap:
        """Return the plugins' queueing hints, which decide whether an event should requeue a rejected pod.

        Go: `fillEnqueueExtensions`.
        """
        return hints_of(IdentityKey(self))

    # The queue

    def pre_enqueue(self, pod: Pod) -> Status:
        """Run the PreEnqueue plugins. Return the first failure, or SUCCESS if all pass. Go: `runPreEnqueuePlugins`."""
        for plugin in self.at("pre_enqueue"):
            status: Status = plugin.pre_enqueue(pod)
            if not status.is_success:
                return replace(status, plugin=plugin.name)
        return SUCCESS

    # Filters

    def pre_filter(self, pod: Pod, context: Context, ask: PreFilterRunner = run_pre_filter) -> PreFiltered:
        """Run the PreFilter plugins. The vectorized evaluator passes `ask` to change how each plugin is called.

        After an Unschedulable status, the remaining plugins still run, because preemption needs their state. Any
        other failure stops the loop.

        Go: `RunPreFilterPlugins`.
        """
        states: dict[str, Any] = {}
        answers: list[tuple[str, Status]] = []
        narrowed_by: list[str] = []
        failure, names = SUCCESS, None
        for plugin in self.at("pre_filter"):
            states[plugin.name], status, allowed = ask(plugin, pod, context)
            answers.append((plugin.name, status))
            if status.is_skip:
                continue
            if not status.is_success:
                failure = label_failure("running PreFilter plugin", plugin.name, status)
                if failure.code is Code.UNSCHEDULABLE:
                    continue
                names, narrowed_by = None, []
                break
            if allowed is not None:
                narrowed_by.append(plugin.name)
                names = frozenset(allowed) if names is None else names & allowed
                if not names:
                    failure = no_common_node_status(narrowed_by)
                    break
        states.update(self._states_without_pre_filter(pod, context) if self.order else {})
        skip = frozenset(name for name, status in answers if status.is_skip)
        return PreFiltered(
            CycleState(states, skip), failure, names, tuple(sorted(narrowed_by)), tuple(answers)
        )

    def _states_without_pre_filter(self, pod: Pod, context: Context) -> dict[str, Any]:
        """Return the states for filter plugins whose PreFilter is disabled in this profile."""
        enabled = {plugin.name for plugin in self.at("pre_filter")}
        states: dict[str, Any] = {}
        for plugin in self.at("filter"):
            if plugin.name in enabled or not hasattr(plugin, "pre_filter"):
                continue
            text = f'error reading "PreFilter{plugin.name}" from cycleState: not found'
            status = Status(Code.ERROR, (text,), plugin.name)
            if plugin.name in WORKS_WITHOUT_PRE_FILTER:
                states[plugin.name], status, _ = plugin.pre_filter(pod, context.node_infos, context)
            if not (status.is_success or status.is_skip):
                states[plugin.name] = PreFilterNotRun(status)
        return states

    def filters(self, state: CycleState) -> FilterCalls:
        """Return the filters to run for a pod, with their states. The result is reused for every node."""
        states = state.states
        return tuple(
            (
                plugin.name,
                plugin_state.filter if isinstance(plugin_state, PreFilterNotRun) else plugin.filter,
                plugin_state,
            )
            for plugin in self.at("filter")
            if plugin.name not in state.skip
            for plugin_state in (states.get(plugin.name),)
        )

    def add_pod(self, state: CycleState, pod_to_add: Pod, node_info: NodeInfo) -> CycleState:
        """Return the cycle state as if a pod were added to the node. Go: `RunPreFilterExtensionAddPod`."""
        return self._with_pod("add_pod", state, pod_to_add, node_info)

    def remove_pod(self, state: CycleState, pod_to_remove: Pod, node_info: NodeInfo) -> CycleState:
        """Return the cycle state as if a pod were removed from the node. Go: `RunPreFilterExtensionRemovePod`."""
        return self._with_pod("remove_pod", state, pod_to_remove, node_info)

    def _with_pod(self, method: str, state: CycleState, pod: Pod, node_info: NodeInfo) -> CycleState:
        changed = {
            plugin.name: getattr(plugin, method)(state.states[plugin.name], pod, node_info)
            for plugin in self.at(method)
            if plugin.name not in state.skip
        }
        return replace(state, states={**state.states, **changed}) if changed else state

    # Binding

    def first_failure(self, method: str, pod: Pod, node_name: str) -> Status:
        """Run the Reserve, Permit, PreBind or Bind plugins, and stop at the first one that fails or returns Wait.

        Return that plugin's status, or SUCCESS if there is no such plugin. A Skip status from a Bind plugin doesn't
        count as a failure.

        Go: `RunReservePluginsReserve` and the corresponding functions for the other extension points.
        """
        for plugin in self.at(method):
            status: Status = getattr(plugin, method)(pod, node_name)
            if status.code is Code.WAIT:
                return replace(status, plugin=plugin.name)
            if not status.is_success and not (method == "bind" and status.is_skip):
                return label_failure(f"running {POINT_NAME_BY_METHOD[method]} plugin", plugin.name, status)
        return SUCCESS


@lru_cache(maxsize=512)
def plugins_at(profile: IdentityKey[Framework], method: str) -> tuple[Any, ...]:
    """Return the plugins that a profile runs at an extension point.

    If the profile has no list for that extension point, these are all of its plugins that have the method.
    """
    framework = profile.value
    plugins: Iterable[Any] = framework.plugins
    if (names := framework.order.get(PARENT_METHODS.get(method, method))) is not None:
        by_name = {plugin.name: plugin for plugin in framework.plugins}
        plugins = [by_name[name] for name in names]
    return tuple(plugin for plugin in plugins if hasattr(plugin, method))


@lru_cache(maxsize=64)
def hints_of(profile: IdentityKey[Framework]) -> HintMap:
    """Collect the queueing hints of a profile's plugins. As in Go, this happens only once per profile."""
    plugins = profile.value.plugins
    return hint_map((plugin.name, events_of(plugin)) for plugin in plugins if can_reject(plugin))


def run_filters(calls: FilterCalls, pod: Pod, node_info: NodeInfo) -> Status:
    """Run the filters on one node. Return the first failure, or SUCCESS if all pass. Go: `RunFilterPlugins`."""
    for name, call, state in calls:
        status = call(state, pod, node_info)
        if status.code is not Code.SUCCESS:
            return label_failure("running", name, status, "filter plugin")
    return SUCCESS


def can_reject(plugin: Plugin) -> bool:
    """Return whether a plugin can make a pod unschedulable. Go: `shouldHaveEnqueueExtensions`."""
    return any(hasattr(plugin, m) for m in ("pre_enqueue", "pre_filter", "filter", "reserve", "permit"))


def events_of(plugin: Plugin) -> tuple[RegisteredEvent, ...]:
    """Return the events that a plugin registers for.

    A plugin without `events_to_register` gets the events of the built-in plugin with the same name. If there is
    no such plugin, it gets every event.
    """
    register = getattr(plugin, "events_to_register", None)
    return tuple(register()) if register else DEFAULT_EVENTS.get(plugin.name, EVERY_EVENT)


def label_failure(prefix: str, name: str, status: Status, suffix: str = "") -> Status:
    """Add the plugin's name to a failed status.

    A rejection keeps its code and reasons. Any other failure becomes an error, whose message puts the name between
    `prefix` and `suffix`. An example is `running "NodePorts" filter plugin: ...`.
    """
    if status.is_rejected:
        return status if status.plugin == name else replace(status, plugin=name)
    where = " ".join(filter(None, (prefix, f'"{name}"', suffix)))
    return Status(Code.ERROR, (f"{where}: {status.message}",), name)


def no_common_node_status(narrowed_by: list[str]) -> Status:
    """Return the status for a pod when no node is allowed by all of the PreFilter plugins in `narrowed_by`."""
    names = sorted(narrowed_by)
    which = f"plugin {names[0]}" if len(names) == 1 else f"plugin(s) [{' '.join(names)}] simultaneously"
    reason = f"node(s) didn't satisfy {which}"
    return Status(Code.UNSCHEDULABLE_AND_UNRESOLVABLE, (reason,))
