"""Converts the device plugin API's messages (v1beta1) between kubedev's dataclasses and protobuf bytes.

Decoded maps are sorted by key, because protobuf doesn't guarantee an order. Malformed bytes raise DecodeError.
Strings don't have to be valid UTF-8. Invalid bytes are decoded as lone surrogates, which encode back to the same
bytes.
"""

from collections.abc import Callable, Iterable, Mapping
from dataclasses import dataclass
from typing import Any

from google.protobuf.message import DecodeError

from kubedev.api import messages as m
from kubedev.wire.rpc.byte_messages import pb

__all__ = ["METHODS", "REGISTER", "DecodeError", "Method"]


@dataclass(frozen=True, slots=True)
class Method:
    """One RPC, with the functions that encode and decode its request and response."""

    service: str
    name: str
    encode_request: Callable[[Any], bytes]
    decode_request: Callable[[bytes], Any]
    encode_response: Callable[[Any], bytes]
    decode_response: Callable[[bytes], Any]

    @property
    def path(self) -> str:
        """The RPC's HTTP/2 path, such as `/v1beta1.Registration/Register`."""
        return f"/{self.service}/{self.name}"


def _to_bytes(text: str) -> bytes:
    return text.encode(errors="surrogateescape")


def _all_to_bytes(strings: Iterable[str]) -> list[bytes]:
    return [text.encode(errors="surrogateescape") for text in strings]


def _to_str(data: bytes) -> str:
    return data.decode(errors="surrogateescape")


def _all_to_str(values: Iterable[bytes]) -> tuple[str, ...]:
    return tuple([data.decode(errors="surrogateescape") for data in values])


def _serialize(message: Any) -> bytes:
    data: bytes = message.SerializeToString()
    return data


def _encode_empty(_: m.Empty) -> bytes:
    return b""


def _decode_empty(data: bytes) -> m.Empty:
    pb.Empty.FromString(data)
    return m.Empty()


def _options_to_pb(options: m.DevicePluginOptions) -> Any:
    return pb.DevicePluginOptions(
        pre_start_required=options.pre_start_required,
        get_preferred_allocation_available=options.get_preferred_allocation_available,
    )


def _options_from_pb(options: Any) -> m.DevicePluginOptions:
    return m.DevicePluginOptions(options.pre_start_required, options.get_preferred_allocation_available)


def _encode_options(options: m.DevicePluginOptions) -> bytes:
    return _serialize(_options_to_pb(options))


def _decode_options(data: bytes) -> m.DevicePluginOptions:
    return _options_from_pb(pb.DevicePluginOptions.FromString(data))


def _encode_register(request: m.RegisterRequest) -> bytes:
    return _serialize(
        pb.RegisterRequest(
            version=_to_bytes(request.version),
            endpoint=_to_bytes(request.endpoint),
            resource_name=_to_bytes(request.resource_name),
            options=None if request.options is None else _options_to_pb(request.options),
        )
    )


def _decode_register(data: bytes) -> m.RegisterRequest:
    message = pb.RegisterRequest.FromString(data)
    options = _options_from_pb(message.options) if message.HasField("options") else None
    return m.RegisterRequest(
        _to_str(message.version), _to_str(message.endpoint), _to_str(message.resource_name), options
    )


def _device_to_pb(device: m.Device) -> Any:
    topology = None
    if device.numa_nodes is not None:
        topology = pb.TopologyInfo(nodes=[pb.NUMANode(ID=node) for node in device.numa_nodes])
    return pb.Device(ID=_to_bytes(device.id), health=_to_bytes(device.health), topology=topology)


def _device_from_pb(device: Any) -> m.Device:
    nodes = tuple(node.ID for node in device.topology.nodes) if device.HasField("topology") else None
    return m.Device(_to_str(device.ID), _to_str(device.health), nodes)


def _encode_list(response: m.ListAndWatchResponse) -> bytes:
    return _serialize(pb.ListAndWatchResponse(devices=map(_device_to_pb, response.devices)))


def _decode_list(data: bytes) -> m.ListAndWatchResponse:
    message = pb.ListAndWatchResponse.FromString(data)
    return m.ListAndWatchResponse(tuple(map(_device_from_pb, message.devices)))


def _encode_preferred_request(request: m.PreferredAllocationRequest) -> bytes:
    containers = [
        pb.ContainerPreferredAllocationRequest(
            available_deviceIDs=_all_to_bytes(container.available_device_ids),
            must_include_deviceIDs=_all_to_bytes(container.must_include_device_ids),
            allocation_size=container.allocation_size,
        )
        for container in request.container_requests
    ]
    return _serialize(pb.PreferredAllocationRequest(container_requests=containers))


def _decode_preferred_request(data: bytes) -> m.PreferredAllocationRequest:
    message = pb.PreferredAllocationRequest.FromString(data)
    return m.PreferredAllocationRequest(
        tuple(
            m.ContainerPreferredAllocationRequest(
                _all_to_str(container.available_deviceIDs),
                _all_to_str(container.must_include_deviceIDs),
                container.allocation_size,
            )
            for container in message.container_requests
        )
    )


def _encode_preferred_response(response: m.PreferredAllocationResponse) -> bytes:
    containers = [
        pb.ContainerPreferredAllocationResponse(deviceIDs=_all_to_bytes(ids))
        for ids in response.container_responses
    ]
    return _serialize(pb.PreferredAllocationResponse(container_responses=containers))


def _decode_preferred_response(data: bytes) -> m.PreferredAllocationResponse:
    message = pb.PreferredAllocationResponse.FromString(data)
    return m.PreferredAllocationResponse(tuple(_all_to_str(c.deviceIDs) for c in message.container_responses))


def _encode_allocate_request(request: m.AllocateRequest) -> bytes:
    containers = [
        pb.ContainerAllocateRequest(devices_ids=_all_to_bytes(ids)) for ids in request.container_requests
    ]
    return _serialize(pb.AllocateRequest(container_requests=containers))


def _decode_allocate_request(data: bytes) -> m.AllocateRequest:
    message = pb.AllocateRequest.FromString(data)
    return m.AllocateRequest(tuple(_all_to_str(c.devices_ids) for c in message.container_requests))


def _container_to_pb(container: m.ContainerAllocateResponse) -> Any:
    response_class = pb.ContainerAllocateResponse
    mounts = [
        pb.Mount(
            container_path=_to_bytes(x.container_path),
            host_path=_to_bytes(x.host_path),
            read_only=x.read_only,
        )
        for x in container.mounts
    ]
    devices = [
        pb.DeviceSpec(
            container_path=_to_bytes(x.container_path),
            host_path=_to_bytes(x.host_path),
            permissions=_to_bytes(x.permissions),
        )
        for x in container.devices
    ]
    return response_class(
        envs=[response_class.EnvsEntry(key=k, value=v) for k, v in _encode_map(container.envs)],
        mounts=mounts,
        devices=devices,
        annotations=[
            response_class.AnnotationsEntry(key=k, value=v) for k, v in _encode_map(container.annotations)
        ],
        cdi_devices=[pb.CDIDevice(name=_to_bytes(name)) for name in container.cdi_devices],
    )


def _container_from_pb(container: Any) -> m.ContainerAllocateResponse:
    return m.ContainerAllocateResponse(
        envs=_decode_map(container.envs),
        mounts=tuple(
            m.Mount(_to_str(x.container_path), _to_str(x.host_path), x.read_only) for x in container.mounts
        ),
        devices=tuple(
            m.DeviceSpec(_to_str(x.container_path), _to_str(x.host_path), _to_str(x.permissions))
            for x in container.devices
        ),
        annotations=_decode_map(container.annotations),
        cdi_devices=_all_to_str(device.name for device in container.cdi_devices),
    )


def _encode_map(pairs: m.Pairs) -> list[tuple[bytes, bytes]]:
    """Return a map's entries, sorted and without duplicate keys, so that equal messages encode to equal bytes."""
    return sorted({_to_bytes(key): _to_bytes(value) for key, value in pairs}.items())


def _decode_map(entries: Iterable[Any]) -> m.Pairs:
    """Decode a map's entries into sorted pairs. If a key appears twice, the last value wins."""
    pairs: Mapping[bytes, bytes] = {entry.key: entry.value for entry in entries}
    return tuple((_to_str(key), _to_str(value)) for key, value in sorted(pairs.items()))


def _encode_allocate_response(response: m.AllocateResponse) -> bytes:
    containers = map(_container_to_pb, response.container_responses)
    return _serialize(pb.AllocateResponse(container_responses=containers))


def _decode_allocate_response(data: bytes) -> m.AllocateResponse:
    message = pb.AllocateResponse.FromString(data)
    return m.AllocateResponse(tuple(map(_container_from_pb, message.container_responses)))


def _encode_pre_start(request: m.PreStartContainerRequest) -> bytes:
    return _serialize(pb.PreStartContainerRequest(devices_ids=_all_to_bytes(request.devices_ids)))


def _decode_pre_start(data: bytes) -> m.PreStartContainerRequest:
    return m.PreStartContainerRequest(_all_to_str(pb.PreStartContainerRequest.FromString(data).devices_ids))


REGISTER = Method(
    "v1beta1.Registration", "Register", _encode_register, _decode_register, _encode_empty, _decode_empty
)

_PLUGIN = "v1beta1.DevicePlugin"

# The RPCs that a plugin serves. ListAndWatch responds with a stream, and the others with a single message.
METHODS = {
    method.name: method
    for method in (
        Method(
            _PLUGIN, "GetDevicePluginOptions", _encode_empty, _decode_empty, _encode_options, _decode_options
        ),
        Method(_PLUGIN, "ListAndWatch", _encode_empty, _decode_empty, _encode_list, _decode_list),
        Method(
            _PLUGIN,
            "GetPreferredAllocation",
            _encode_preferred_request,
            _decode_preferred_request,
            _encode_preferred_response,
            _decode_preferred_response,
        ),
        Method(
            _PLUGIN,
            "Allocate",
            _encode_allocate_request,
            _decode_allocate_request,
            _encode_allocate_response,
            _decode_allocate_response,
        ),
        Method(
            _PLUGIN, "PreStartContainer", _encode_pre_start, _decode_pre_start, _encode_empty, _decode_empty
        ),
    )
}
