"""Use a plain Python class as a device plugin. The class has one method for each gRPC call that it supports.

    class MyPlugin:
        resource = "example.com/gpu"

        def get_device_plugin_options(self):
            return {"get_preferred_allocation_available": True}

        def list_and_watch(self):
            return ["g0", "g1", {"id": "g2", "health": "Unhealthy", "numa_nodes": 0}]

        def get_preferred_allocation(self, available, must_include, size):
            others = [id_ for id_ in available if id_ not in must_include]
            return [*must_include, *others][:size]

        def allocate(self, device_ids):
            if not set(device_ids) <= {"g0", "g1", "g2"}:
                raise ValueError(f"unknown device in {device_ids}")
            return {"envs": {"GPUS": ",".join(device_ids)}, "devices": ["/dev/" + id_ for id_ in device_ids]}

        def pre_start_container(self, device_ids):
            ...

The methods can return plain values, as above, or the message classes in `kubedev.api.messages`.

- `list_and_watch` returns the current devices. kubedev calls it repeatedly, and sends the kubelet a new list whenever
  the result changes.
- `allocate` returns the response for one container, or a list with one response per container.

A missing method gives the gRPC error Unimplemented, as in Go. If a method raises an exception or returns something
invalid, the kubelet also gets a gRPC error.
"""

import inspect
from collections.abc import Callable, Iterable, Mapping, Sequence
from dataclasses import fields
from difflib import get_close_matches
from typing import Any, TypeVar

from kubedev._errors import KubedevError
from kubedev.api.field_errors import describe_exception
from kubedev.api.messages import (
    AllocateRequest,
    AllocateResponse,
    Answer,
    ContainerAllocateResponse,
    Device,
    DevicePluginOptions,
    DeviceSpec,
    Empty,
    Mount,
    Pairs,
    PreferredAllocationRequest,
    PreferredAllocationResponse,
    PreStartContainerRequest,
    Request,
    RpcError,
)

__all__ = ["METHODS", "CustomPlugin", "unimplemented"]

METHODS = {
    "GetDevicePluginOptions": "get_device_plugin_options(self)",
    "ListAndWatch": "list_and_watch(self)",
    "GetPreferredAllocation": "get_preferred_allocation(self, available, must_include, size)",
    "Allocate": "allocate(self, device_ids)",
    "PreStartContainer": "pre_start_container(self, device_ids)",
}
"""The signature of the Python method for each gRPC method."""

T = TypeVar("T")
Runner = Callable[[Callable[[], Any]], Any]
"""A function that runs the user's code and returns its result. It may raise TimeoutError if the code takes too long."""


def unimplemented(method: str) -> RpcError:
    """Return the error that a gRPC server gives for a method that it doesn't implement."""
    return RpcError("Unimplemented", f"unknown method {method} for service v1beta1.DevicePlugin")


class CustomPlugin:
    """An adapter that turns device plugin API calls into calls to the methods of a user's class.

    `run` is the function that runs the user's code, for example with a timeout. `list_error` is the error from the
    latest `list_and_watch` call, or None if that call succeeded.

    The constructor raises ValueError if the class can't be instantiated or its `resource` isn't a string.
    """

    def __init__(self, cls: Callable[[], object], run: Runner = lambda call: call()) -> None:
        self._name = getattr(cls, "__name__", repr(cls))
        self._run = run
        self.list_error: RpcError | None = None
        try:
            self._plugin = run(cls) if callable(cls) else cls
        except Exception as error:
            raise ValueError(f"{self._name}() failed: {describe_exception(error)}") from None
        if not isinstance(cls, type):
            self._name = type(self._plugin).__name__
        self.resource = getattr(self._plugin, "resource", "")
        if not isinstance(self.resource, str):
            raise ValueError(
                f"{self._name}.resource: expected a string such as 'example.com/gpu', got {self.resource!r}"
            )

    def has(self, method: str) -> bool:
        """Return whether the class implements a gRPC method."""
        return callable(getattr(self._plugin, _method_name(method), None))

    def options(self) -> DevicePluginOptions | RpcError:
        """Return the plugin's options, which say which optional calls it supports."""
        return self._call_method("GetDevicePluginOptions", (), _options)

    def devices(self) -> tuple[Device, ...]:
        """Return the current devices. If the call fails, return an empty tuple and store the error in `list_error`."""
        result = self._call_method(
            "ListAndWatch", (), lambda value: tuple(map(_device, _list(value, "devices")))
        )
        self.list_error = result if isinstance(result, RpcError) else None
        return () if isinstance(result, RpcError) else result

    def answer(self, request: Request) -> Answer:
        """Return the response to a request from the kubelet."""
        match request:
            case PreferredAllocationRequest(containers):
                preferences = []
                for container in containers:
                    args = (
                        list(container.available_device_ids),
                        list(container.must_include_device_ids),
                        container.allocation_size,
                    )
                    preferred = self._call_method("GetPreferredAllocation", args, _preference)
                    if isinstance(preferred, RpcError):
                        return preferred
                    preferences.append(preferred)
                return PreferredAllocationResponse(tuple(preferences))
            case AllocateRequest(groups):
                answers: list[ContainerAllocateResponse] = []
                for ids in groups:
                    responses = self._call_method("Allocate", (list(ids),), _container_responses)
                    if isinstance(responses, RpcError):
                        return responses
                    answers += responses
                return AllocateResponse(tuple(answers))
            case PreStartContainerRequest(ids):
                return self._call_method("PreStartContainer", (list(ids),), lambda _: Empty())
        return self.options()

    def _call_method(self, method: str, args: Sequence[object], convert: Callable[[Any], T]) -> T | RpcError:
        """Call the user's implementation of a gRPC method, and convert its result. Any failure becomes an RpcError."""
        name = _method_name(method)
        where = f"{self._name}.{name}"
        call = getattr(self._plugin, name, None)
        if not callable(call):
            error = unimplemented(method)
            return RpcError(error.code, f"{error.message}{self._suggest_method(name)}")
        try:
            inspect.signature(call).bind(*args)
        except TypeError as error:
            return RpcError("Unknown", f"{where}: expected {METHODS[method]} ({error})")
        except ValueError:
            if inspect.ismethod(call):  # the method has no parameter for `self`
                return RpcError("Unknown", f"{where}: expected {METHODS[method]} (self is missing)")
        try:
            return self._run(lambda: _convert_result(call(*args), where, convert))  # type: ignore[no-any-return]
        except _InvalidResultError as error:
            return RpcError("Unknown", str(error))
        except TimeoutError as error:
            return RpcError(
                "DeadlineExceeded", f"{where} {error}" if str(error) else describe_exception(error)
            )
        except Exception as error:
            return RpcError("Unknown", f"{where}: {describe_exception(error)}")

    def _suggest_method(self, name: str) -> str:
        """Return a hint that names a similarly spelled method, or an empty string if there is none."""
        others = (
            attribute
            for attribute in dir(self._plugin)
            if attribute != name and not attribute.startswith("__")
        )
        names = {attribute.lower().replace("_", ""): attribute for attribute in others}
        matches = get_close_matches(name.replace("_", ""), names, 1, 0.8)
        return f" ({self._name} has {names[matches[0]]!r}, expected {name!r})" if matches else ""


class _InvalidResultError(KubedevError):
    """The user's method returned an invalid value.

    The converters below raise this exception with a description of what they expected.
    """


def _convert_result(value: Any, where: str, convert: Callable[[Any], T]) -> T:
    """Convert a method's return value.

    If it is invalid, raise an error that names the method and the likely mistake.
    """
    try:
        return convert(value)
    except _InvalidResultError as error:
        if inspect.isgenerator(value):
            raise _InvalidResultError(f"{where} is a generator. Use return, not yield.") from None
        hint = ". Is its return statement missing?" if value is None else ""
        raise _InvalidResultError(f"{where} returned {value!r:.200}: expected {error}{hint}") from None


def _method_name(method: str) -> str:
    return METHODS[method].partition("(")[0]


def _options(value: Any) -> DevicePluginOptions:
    if value is None:
        return DevicePluginOptions()
    return _message(value, DevicePluginOptions, {field.name: _bool for field in fields(DevicePluginOptions)})


def _device(value: Any) -> Device:
    convert = {"id": _text, "health": _text, "numa_nodes": _numa_nodes}
    return Device(value) if isinstance(value, str) else _message(value, Device, convert, "id")


def _preference(value: Any) -> tuple[str, ...]:
    if isinstance(value, PreferredAllocationResponse):
        return value.container_responses[0] if value.container_responses else ()
    return tuple(map(_text, _list(value, "device IDs")))


def _container_responses(value: Any) -> tuple[ContainerAllocateResponse, ...]:
    if isinstance(value, AllocateResponse):
        return value.container_responses
    if isinstance(value, Mapping | ContainerAllocateResponse):
        return (_container_response(value),)
    if isinstance(value, str | bytes) or not isinstance(value, Iterable):
        raise _InvalidResultError("a dict with one container's envs, mounts or devices")
    return tuple(map(_container_response, value))


def _container_response(value: Any) -> ContainerAllocateResponse:
    return _message(value, ContainerAllocateResponse, _CONTAINER_CONVERTERS)


def _message(
    value: Any, message_type: type[T], converters: Mapping[str, Callable[[Any], Any]], required_key: str = ""
) -> T:
    """Convert a dict to a message, using the converter that `converters` has for each key.

    If `value` is already a `message_type`, it is returned unchanged.
    """
    if isinstance(value, message_type):
        return value
    if (
        not isinstance(value, Mapping)
        or not value.keys() <= converters.keys()
        or (required_key and required_key not in value)
    ):
        raise _InvalidResultError(
            f"{message_type.__name__} or a dict with {', '.join(converters)}, got {value!r}"
        )
    try:
        return message_type(**{name: converters[name](field_value) for name, field_value in value.items()})
    except _InvalidResultError as error:
        raise _InvalidResultError(f"{error} in {message_type.__name__}") from None


def _list(value: Any, what: str) -> list[Any]:
    if isinstance(value, str | bytes | Mapping) or not isinstance(value, Iterable):
        raise _InvalidResultError(f"a list of {what}")
    return list(value)


def _bool(value: Any) -> bool:
    if not isinstance(value, bool):
        raise _InvalidResultError(f"True or False, got {value!r}")
    return value


def _text(value: Any) -> str:
    if not isinstance(value, str):
        raise _InvalidResultError(f"a string, got {value!r}")
    return value


def _numa_nodes(value: Any) -> tuple[int, ...] | None:
    nodes = [value] if isinstance(value, int) else value
    if value is None:
        return None
    if not all(isinstance(node, int) and not isinstance(node, bool) for node in _list(nodes, "numbers")):
        raise _InvalidResultError(f"NUMA node numbers, got {value!r}")
    return tuple(nodes)


def _pairs(value: Any) -> Pairs:
    if not isinstance(value, Mapping):
        raise _InvalidResultError(f"a dict of strings, got {value!r}")
    return tuple((_text(name), _text(item)) for name, item in value.items())


def _path_list_converter(
    kind: type[Any], convert: Mapping[str, Callable[[Any], Any]], **defaults: Any
) -> Callable[[Any], Any]:
    """Return a converter for a list of mounts or devices. A string is used as both the host and container path."""

    def convert_path(value: Any) -> Any:
        if isinstance(value, str):
            return kind(container_path=value, host_path=value, **defaults)
        return _message(value, kind, convert, "host_path")

    return lambda value: tuple(map(convert_path, _list(value, f"paths or {kind.__name__} objects")))


_PATH_CONVERTERS = {"container_path": _text, "host_path": _text}
_CONTAINER_CONVERTERS: Mapping[str, Callable[[Any], Any]] = {
    "envs": _pairs,
    "mounts": _path_list_converter(Mount, {**_PATH_CONVERTERS, "read_only": _bool}, read_only=True),
    "devices": _path_list_converter(DeviceSpec, {**_PATH_CONVERTERS, "permissions": _text}, permissions="rw"),
    "annotations": _pairs,
    "cdi_devices": lambda value: tuple(map(_text, _list(value, "names"))),
}
