"""Encode and decode a ContainerAllocateResponse, which the kubelet's checkpoint stores as protobuf bytes.

This module doesn't use the protobuf library, because the simulated kubelet must also run where that isn't
available. Map entries are written in the order they are stored, so equal messages produce equal bytes. Like
Kubernetes' generated code, the decoder skips unknown fields, and rejects a known field that has the wrong wire
type.

Go source: `k8s.io/kubelet/pkg/apis/deviceplugin/v1beta1/api.pb.go: Marshal, Unmarshal`.
"""

from collections.abc import Iterable, Sequence
from typing import Any

from kubedev._errors import KubedevError
from kubedev.api.messages import ContainerAllocateResponse, Device, DeviceSpec, Mount, Pairs

__all__ = [
    "ProtobufError",
    "decode_container_allocate_response",
    "device_list_size",
    "encode_container_allocate_response",
]

VARINT, FIXED64, BYTES, START_GROUP, END_GROUP, FIXED32 = range(6)


class ProtobufError(KubedevError, ValueError):
    """Bytes that aren't a valid encoding of the expected message."""


def encode_container_allocate_response(response: ContainerAllocateResponse) -> bytes:
    """Encode a response as protobuf bytes."""
    mounts = [(m.container_path, m.host_path, m.read_only) for m in response.mounts]
    devices = [(d.container_path, d.host_path, d.permissions) for d in response.devices]
    return b"".join(
        (
            *(_bytes(1, _map_entry(key, value)) for key, value in response.envs),
            *(_bytes(2, _string(1, path) + _string(2, host) + _flag(3, ro)) for path, host, ro in mounts),
            *(
                _bytes(3, _string(1, path) + _string(2, host) + _string(3, rwm))
                for path, host, rwm in devices
            ),
            *(_bytes(4, _map_entry(key, value)) for key, value in response.annotations),
            *(_bytes(5, _string(1, name)) for name in response.cdi_devices),
        )
    )


def device_list_size(devices: Iterable[Device]) -> int:
    """Return the size in bytes of a ListAndWatchResponse with these devices. Go: `ListAndWatchResponse.Size`."""
    return sum(_field_size(_device_size(device)) for device in devices)


def _device_size(device: Device) -> int:
    sizes = [len(text.encode(errors="surrogateescape")) for text in (device.id, device.health) if text]
    if device.numa_nodes is not None:
        nodes = (1 + len(_varint(node % 2**64)) if node else 0 for node in device.numa_nodes)
        sizes.append(sum(map(_field_size, nodes)))
    return sum(map(_field_size, sizes))


def _field_size(content: int) -> int:
    """Return the encoded size of a length-delimited field whose content has this many bytes."""
    return 1 + len(_varint(content)) + content


def _varint(number: int) -> bytes:
    octets = bytearray()
    while number > 0x7F:
        octets.append(number & 0x7F | 0x80)
        number >>= 7
    return bytes((*octets, number))


def _bytes(field: int, content: bytes) -> bytes:
    return _varint(field << 3 | BYTES) + _varint(len(content)) + content


def _string(field: int, text: str) -> bytes:
    return _bytes(field, text.encode(errors="surrogateescape")) if text else b""


def _flag(field: int, flag: bool) -> bytes:
    return _varint(field << 3 | VARINT) + b"\x01" if flag else b""


def _map_entry(key: str, value: str) -> bytes:
    """Encode a map entry. Unlike other string fields, its key and value are written even if they are empty."""
    return b"".join(_bytes(i, text.encode(errors="surrogateescape")) for i, text in ((1, key), (2, value)))


def decode_container_allocate_response(data: bytes) -> ContainerAllocateResponse:
    """Decode a response from protobuf bytes, or raise ProtobufError."""
    response = _message(data, (BYTES,) * 5)
    return ContainerAllocateResponse(
        envs=_map(response[0]),
        mounts=tuple(map(_mount, response[1])),
        devices=tuple(DeviceSpec(*_strings(device, 3)) for device in response[2]),
        annotations=_map(response[3]),
        cdi_devices=tuple(_strings(name, 1)[0] for name in response[4]),
    )


def _map(entries: list[Any]) -> Pairs:
    pairs: dict[str, str] = {}
    for entry in entries:
        key, value = _strings(entry, 2)
        pairs[key] = value
    return tuple(pairs.items())


def _mount(data: bytes) -> Mount:
    container_path, host_path, read_only = _message(data, (BYTES, BYTES, VARINT))
    return Mount(_last_text(container_path), _last_text(host_path), bool(read_only and read_only[-1]))


def _strings(data: bytes, count: int) -> list[str]:
    return [_last_text(values) for values in _message(data, (BYTES,) * count)]


def _last_text(values: list[Any]) -> str:
    return values[-1].decode(errors="surrogateescape") if values else ""


def _message(data: bytes, kinds: Sequence[int]) -> list[list[Any]]:
    """Decode a message into one list of values per field. `kinds` are the wire types of fields 1, 2, and so on."""
    values: list[list[Any]] = [[] for _ in kinds]
    offset = 0
    while offset < len(data):
        field, kind, offset = _read_tag(data, offset)
        if kind == END_GROUP:
            raise ProtobufError(f"expected a field, got the end of a group before byte {offset}")
        if field <= len(kinds) and kind != kinds[field - 1]:
            raise ProtobufError(f"expected wire type {kinds[field - 1]} for field {field}, got {kind}")
        value, offset = _read_value(data, offset, kind)
        if field <= len(kinds):
            values[field - 1].append(value)
    return values


def _read_tag(data: bytes, offset: int) -> tuple[int, int, int]:
    tag, offset = _read_varint(data, offset)
    if tag < 8:
        raise ProtobufError(f"expected a field number above 0, got 0 before byte {offset}")
    return tag >> 3, tag & 7, offset


def _read_value(data: bytes, offset: int, kind: int) -> tuple[int | bytes, int]:
    if kind == VARINT:
        return _read_varint(data, offset)
    if kind == START_GROUP:
        return b"", _skip_group(data, offset)
    if kind == BYTES:
        length, offset = _read_varint(data, offset)
    elif kind in (FIXED64, FIXED32):
        length = 8 if kind == FIXED64 else 4
    else:
        raise ProtobufError(f"expected a wire type from 0 to 5, got {kind} before byte {offset}")
    if offset + length > len(data):
        raise ProtobufError(f"expected {length} bytes from byte {offset}, got {len(data) - offset}")
    return data[offset : offset + length], offset + length


def _skip_group(data: bytes, offset: int) -> int:
    depth = 1
    while depth:
        _, kind, offset = _read_tag(data, offset)
        if kind == START_GROUP:
            depth += 1
        elif kind == END_GROUP:
            depth -= 1
        else:
            _, offset = _read_value(data, offset, kind)
    return offset


def _read_varint(data: bytes, offset: int) -> tuple[int, int]:
    number = 0
    for i, octet in enumerate(data[offset : offset + 10]):
        number |= (octet & 0x7F) << 7 * i
        if octet < 0x80:
            return number & (2**64 - 1), offset + i + 1
    raise ProtobufError(f"expected a varint of at most 10 bytes at byte {offset}")
