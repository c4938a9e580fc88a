"""Register your own Python class as a scheduler plugin, and configure it like a built-in one.

    class QuietNodes:
        def filter(self, state, pod, node_info):
            if len(node_info.pods) >= 3:
                return "node(s) were not quiet"

        def score(self, state, pod, node_info):
            return 100 - len(node_info.pods)

    configuration = load_configuration(text, custom_plugin_registry(QuietNodes))

Here, `text` is the YAML of a KubeSchedulerConfiguration that enables the plugin.

The class can implement any of the methods that `kubedev.scheduler.extension_points` lists, with a few shortcuts.
Instead of a Status, a method can return None for success, or a string that gives the reason for a rejection. A score
can be a plain integer. `state` is the value from the class's own `pre_filter` or `pre_score`, or None if it has no
such method.

The `args` in the profile's `pluginConfig` are passed to the class as keyword arguments. The class shouldn't keep
any state between calls. If you copy the simulated cluster or rewind it to an earlier point, the scheduler keeps using
the same instance, so anything stored on it would be out of date.

If a method raises an exception or returns the wrong type, the scheduler treats that as a plugin error and retries
the pod later.

Go source: `pkg/scheduler/framework/runtime/registry.go: Registry` and `cmd/kube-scheduler/app/server.go:
WithPlugin`.
"""

from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass
from typing import Any

from kubedev.api.field_errors import describe_exception
from kubedev.scheduler.configuration.profiles import METHOD_BY_POINT
from kubedev.scheduler.configuration.registry import IN_TREE, Entry, Registry
from kubedev.scheduler.extension_points import PARENT_METHODS
from kubedev.scheduler.framework import Plugin
from kubedev.scheduler.preemption.post_filter import PostFilterResult
from kubedev.scheduler.score_helpers import Score
from kubedev.scheduler.scoring import ScoreError
from kubedev.scheduler.status import SUCCESS, Code, Status

__all__ = ["GuardedPlugin", "custom_plugin_registry"]


CUSTOM_PLUGIN_POINTS = {point: method for point, method in METHOD_BY_POINT.items() if point != "queueSort"}
"""The extension points that a custom plugin can use. The queue's sort order can't be customized."""


def custom_plugin_registry(*classes: type) -> Registry:
    """Build a registry of custom plugin classes. Each is registered under its `name` attribute or its class name.

    Raises ValueError if a class implements no extension point, or if its name is already taken by a built-in plugin
    or another class.
    """
    registry: dict[str, Entry] = {}
    for cls in classes:
        name = name_of(cls)
        points = frozenset(point for point, method in CUSTOM_PLUGIN_POINTS.items() if hasattr(cls, method))
        if not points:
            methods = ", ".join(CUSTOM_PLUGIN_POINTS.values())
            raise ValueError(
                f"{name} doesn't implement any extension point. Add one of these methods: {methods}"
            )
        if name in IN_TREE or name in registry:
            raise ValueError(
                f"a plugin named {name} is already registered. Give your class a different name."
            )
        registry[name] = Entry(points, plugin_factory(name, cls))
    return registry


def name_of(cls: type) -> str:
    """Return the name under which a class is registered."""
    name = getattr(cls, "name", None)
    return name if isinstance(name, str) else cls.__name__


def plugin_factory(name: str, cls: type) -> Callable[[Any], Plugin]:
    """Return a factory for the plugin. If the factory fails, its ValueError becomes a configuration error."""

    def make(args: Any) -> Plugin:
        if args is not None and not isinstance(args, Mapping):
            raise ValueError(f"the args of {name} must be a mapping of names to values, got {args!r}")
        try:
            return GuardedPlugin(name, cls(**(args or {})))
        except Exception as error:
            raise ValueError(describe_exception(error)) from None

    return make


@dataclass(frozen=True, slots=True)
class FailedState:
    """A plugin's state after its `add_pod` or `remove_pod` raised an exception. `text` describes that exception.

    When the plugin's filter is called with this state, it reports the error.
    """

    text: str


@dataclass(frozen=True, slots=True)
class GuardedPlugin:
    """A wrapper for a user's plugin object, with the same plugin methods as that object.

    Each call goes through a *guard*, which is a function that checks the return value and handles exceptions.
    `GUARDS` has the guard for each method.
    """

    name: str
    plugin: Any

    def __getattr__(self, method: str) -> Callable[..., Any]:
        guard = GUARDS.get(method)
        if guard is None:
            raise AttributeError(method)
        call = getattr(self.plugin, method)
        return lambda *args: guard(self.name, call, args)


Guard = Callable[[str, Callable[..., Any], Sequence[Any]], Any]


def error_status(error: Exception, name: str) -> Status:
    """Convert an exception into an Error status."""
    return Status(Code.ERROR, (describe_exception(error),), name)


def status_of(name: str, result: Any) -> Status:
    """Convert a plugin's return value into a Status."""
    if result is None:
        return SUCCESS
    if isinstance(result, str):
        return Status(Code.UNSCHEDULABLE, (result,), name)
    if not isinstance(result, Status):
        raise TypeError(f"expected a Status, a string (the reason for a rejection) or None, got {result!r}")
    return result


def guard_status(name: str, call: Callable[..., Any], args: Sequence[Any]) -> Status:
    """Call a method that returns a status: PreEnqueue, Reserve, Permit, PreBind or Bind."""
    try:
        return status_of(name, call(*args))
    except Exception as error:
        return error_status(error, name)


def guard_filter(name: str, call: Callable[..., Any], args: Sequence[Any]) -> Status:
    """Call Filter. If the plugin's `add_pod` or `remove_pod` failed earlier, return that error instead."""
    if isinstance(args[0], FailedState):
        return Status(Code.ERROR, (args[0].text,), name)
    return guard_status(name, call, args)


def guard_pre_filter(name: str, call: Callable[..., Any], args: Sequence[Any]) -> tuple[Any, Status, Any]:
    """Call PreFilter, which returns the state, a status and the names of the allowed nodes."""
    try:
        state, status, names = call(*args)
        return state, status_of(name, status), None if names is None else frozenset(names)
    except Exception as error:
        return None, error_status(error, name), None


def guard_pre_score(name: str, call: Callable[..., Any], args: Sequence[Any]) -> tuple[Any, Status]:
    """Call PreScore, which returns the state and a status."""
    try:
        state, status = call(*args)
        return state, status_of(name, status)
    except Exception as error:
        return None, error_status(error, name)


def guard_score(name: str, call: Callable[..., Any], args: Sequence[Any]) -> Score:
    """Call Score, which returns an integer or a Score. Failures raise ScoreError. Go: `RunScorePlugins`."""
    try:
        result = call(*args)
        if isinstance(result, Score):
            return result
        if isinstance(result, bool) or not isinstance(result, int):
            raise TypeError(f"expected an integer score, got {result!r}. Convert it with int(...).")
        return Score(result)
    except Exception as error:
        text = f'running Score plugins: plugin "{name}" failed with: {describe_exception(error)}'
        raise ScoreError(text) from None


def guard_normalize(name: str, call: Callable[..., Any], args: Sequence[Any]) -> dict[str, int]:
    """Call NormalizeScore, which must return an integer for every scored node. Go: `RunScorePlugins`."""
    try:
        result = dict(call(*args))
        if result.keys() != args[1].keys() or not all(type(value) is int for value in result.values()):
            raise TypeError(f"expected an integer score for each of {', '.join(args[1])}, got {result!r}")
        return result
    except Exception as error:
        text = f'running Normalize on Score plugins: plugin "{name}" failed with: {describe_exception(error)}'
        raise ScoreError(text) from None


def guard_post_filter(name: str, call: Callable[..., Any], args: Sequence[Any]) -> PostFilterResult:
    """Call PostFilter, which must return a PostFilterResult."""
    try:
        result = call(*args)
        if not isinstance(result, PostFilterResult):
            raise TypeError(f"expected a PostFilterResult, got {result!r}")
        return result
    except Exception as error:
        return PostFilterResult(error_status(error, name))


def guard_state(name: str, call: Callable[..., Any], args: Sequence[Any]) -> Any:
    """Call AddPod or RemovePod. If it raises an exception, the new state is `FailedState`."""
    try:
        return args[0] if isinstance(args[0], FailedState) else call(*args)
    except Exception as error:
        return FailedState(describe_exception(error))


def guard_without_result(name: str, call: Callable[..., Any], args: Sequence[Any]) -> None:
    """Call Unreserve or PostBind. They have no way to report a failure, so exceptions are ignored."""
    try:
        call(*args)
    except Exception:
        return


def unguarded(name: str, call: Callable[..., Any], args: Sequence[Any]) -> Any:
    """Call `events_to_register`. Its exceptions propagate, because there is no pod to report them for."""
    return call(*args)


GUARDS: Mapping[str, Guard] = {
    **dict.fromkeys(CUSTOM_PLUGIN_POINTS.values(), guard_status),
    "filter": guard_filter,
    "pre_filter": guard_pre_filter,
    "pre_score": guard_pre_score,
    "score": guard_score,
    "post_filter": guard_post_filter,
    **dict.fromkeys(PARENT_METHODS, guard_state),
    "normalize": guard_normalize,
    "unreserve": guard_without_result,
    "post_bind": guard_without_result,
    "events_to_register": unguarded,
}
