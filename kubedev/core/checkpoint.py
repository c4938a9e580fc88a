"""Read and write kubelet_internal_checkpoint, the file that preserves allocations across kubelet restarts.

The file records each container's devices, the plugins' Allocate responses, and the registered resources.
Sockets, health and capacity aren't restored from it, because plugins report them when they register again. If
the file can't be read, the kubelet starts anyway, with no allocation records.

The checksum is an FNV-1a hash of the data as printed by spew, a Go debugging library. spew prints a nil list
differently from an empty one, so `null` and `[]` give different checksums.

Go writes entries and device IDs in random order, whereas we sort them.

Go source: `pkg/kubelet/cm/devicemanager/checkpoint/checkpoint.go`, `manager.go: readCheckpoint,
writeCheckpoint` and `pkg/util/hash/hash.go`.
"""

import base64
from collections.abc import Mapping
from dataclasses import dataclass
from typing import Any

from kubedev.api.gocompat.json import (
    JSONError,
    byte_slice,
    int_key,
    list_of,
    map_of,
    quote,
    struct,
    text,
    uint64,
    unmarshal,
)
from kubedev.api.gocompat.protobuf import (
    ProtobufError,
    decode_container_allocate_response,
    encode_container_allocate_response,
)
from kubedev.api.gocompat.text import fnv_32a
from kubedev.core.device_state import (
    DeviceAllocateInfo,
    DeviceManagerState,
    PodDevices,
    WrittenCheckpoint,
    insert,
)

__all__ = [
    "CORRUPTED",
    "CheckpointData",
    "PodDevicesEntry",
    "checkpoint_text",
    "checksum",
    "hash_text",
    "marshal_checkpoint",
    "read_checkpoint",
    "to_checkpoint_data",
    "unmarshal_checkpoint",
]

# Kubernetes' error message for a checksum mismatch.
CORRUPTED = "checkpoint is corrupted"

IdLists = Mapping[Any, tuple[str, ...] | None]


@dataclass(frozen=True, slots=True)
class PodDevicesEntry:
    """The devices that a container holds for one resource, as stored in the file.

    `device_ids` is keyed by NUMA node, and `alloc_resp` is the plugin's Allocate response, encoded as protobuf. In both
    fields, None stands for JSON's `null`, which has a different checksum than an empty value.
    """

    pod_uid: str
    container_name: str
    resource_name: str
    device_ids: IdLists | None
    alloc_resp: bytes | None


@dataclass(frozen=True, slots=True)
class CheckpointData:
    """The content of the checkpoint file.

    `registered` lists the healthy devices of each resource, but only the resource names are used after a
    restart.
    """

    entries: tuple[PodDevicesEntry, ...] | None
    registered: IdLists | None


def checkpoint_text(state: DeviceManagerState) -> str | None:
    """Return the current content of the checkpoint file, or None if there is no file.

    The caller is responsible for writing it to disk.
    """
    if isinstance(state.checkpoint, WrittenCheckpoint):
        return marshal_checkpoint(to_checkpoint_data(state.checkpoint))
    return state.checkpoint


def to_checkpoint_data(written: WrittenCheckpoint) -> CheckpointData:
    """Convert a snapshot of the device manager's allocations and healthy devices to sorted checkpoint data.

    With no allocation records, `entries` is None. With no resources, `registered` is an empty map.

    Go: `pod_devices.go: toCheckpointData`.
    """
    entries = tuple(
        PodDevicesEntry(
            uid, container, resource, info.device_ids, encode_container_allocate_response(info.alloc_resp)
        )
        for uid, containers in sorted(written.pod_devices.items())
        for container, resources in sorted(containers.items())
        for resource, info in sorted(resources.items())
    )
    registered = {resource: tuple(sorted(ids)) for resource, ids in written.healthy_devices.items()}
    return CheckpointData(entries or None, registered)


# Writing


def marshal_checkpoint(data: CheckpointData) -> str:
    """Serialize the data and its checksum as JSON. Go: `MarshalCheckpoint`."""
    entries = "null" if data.entries is None else f"[{','.join(map(_entry_json, data.entries))}]"
    content = f'{{"PodDeviceEntries":{entries},"RegisteredDevices":{_lists_json(data.registered)}}}'
    return f'{{"Data":{content},"Checksum":{checksum(data)}}}'


def _entry_json(entry: PodDevicesEntry) -> str:
    resp = "null" if entry.alloc_resp is None else f'"{base64.b64encode(entry.alloc_resp).decode()}"'
    return (
        f'{{"PodUID":{quote(entry.pod_uid)},"ContainerName":{quote(entry.container_name)},'
        f'"ResourceName":{quote(entry.resource_name)},"DeviceIDs":{_lists_json(entry.device_ids)},'
        f'"AllocResp":{resp}}}'
    )


def _lists_json(lists: IdLists | None) -> str:
    if lists is None:
        return "null"
    members = sorted((str(key), ids) for key, ids in lists.items())
    return f"{{{','.join(f'{quote(key)}:{_list_json(ids)}' for key, ids in members)}}}"


def _list_json(ids: tuple[str, ...] | None) -> str:
    return "null" if ids is None else f"[{','.join(map(quote, ids))}]"


# The checksum


def checksum(data: CheckpointData) -> int:
    """Compute the 32-bit FNV-1a hash of `hash_text(data)`."""
    return fnv_32a(hash_text(data))


def hash_text(data: CheckpointData) -> str:
    """Format the data as spew does, with types in parentheses, sorted keys, and `<nil>` for null.

    Go: `hash.go: DeepHashObject`.
    """
    entries = "<nil>" if data.entries is None else f"[{' '.join(map(_entry_text, data.entries))}]"
    return (
        f"(checkpoint.checkpointData){{PodDeviceEntries:([]checkpoint.PodDevicesEntry){entries} "
        f"RegisteredDevices:(map[string][]string){_lists_text(data.registered)}}}"
    )


def _entry_text(entry: PodDevicesEntry) -> str:
    response = "<nil>" if entry.alloc_resp is None else f"[{' '.join(map(str, entry.alloc_resp))}]"
    return (
        f"{{PodUID:(string){entry.pod_uid} ContainerName:(string){entry.container_name} "
        f"ResourceName:(string){entry.resource_name} "
        f"DeviceIDs:(checkpoint.DevicesPerNUMA){_lists_text(entry.device_ids)} AllocResp:([]uint8){response}}}"
    )


def _lists_text(lists: IdLists | None) -> str:
    if lists is None:
        return "<nil>"
    members = (f"{key}:{_list_text(ids)}" for key, ids in sorted(lists.items()))
    return f"map[{' '.join(members)}]"


def _list_text(ids: tuple[str, ...] | None) -> str:
    return "<nil>" if ids is None else f"[{' '.join(ids)}]"


# Reading


def read_checkpoint(source: str | None) -> tuple[PodDevices, tuple[str, ...], str | None]:
    """Parse a checkpoint file. Return the allocation records, the registered resources, and an error message or None.

    A missing file (`source` is None) isn't an error. An entry is skipped if its Allocate response can't be
    decoded.

    Go: `manager.go: readCheckpoint`.
    """
    if source is None:
        return {}, (), None
    try:
        data = unmarshal_checkpoint(source)
    except JSONError as error:
        return {}, (), str(error)
    if data is None:
        return {}, (), CORRUPTED
    pods: PodDevices = {}
    for entry in data.entries or ():
        try:
            answer = decode_container_allocate_response(entry.alloc_resp or b"")
        except ProtobufError:
            continue
        device_ids = {node: ids or () for node, ids in (entry.device_ids or {}).items()}
        info = DeviceAllocateInfo(device_ids, answer)
        pods = insert(pods, entry.pod_uid, entry.container_name, entry.resource_name, info)
    return pods, tuple(data.registered or ()), None


_IDS = list_of(text, "")
_ENTRY = struct(
    {
        "PodUID": text,
        "ContainerName": text,
        "ResourceName": text,
        "DeviceIDs": map_of(_IDS, int_key),
        "AllocResp": byte_slice,
    }
)
_EMPTY_ENTRY = {"PodUID": "", "ContainerName": "", "ResourceName": "", "DeviceIDs": None, "AllocResp": None}
_DATA = struct({"PodDeviceEntries": list_of(_ENTRY, _EMPTY_ENTRY), "RegisteredDevices": map_of(_IDS)})
_FILE = struct({"Data": _DATA, "Checksum": uint64})
_EMPTY_FILE = {"Data": {"PodDeviceEntries": [], "RegisteredDevices": {}}, "Checksum": 0}


def unmarshal_checkpoint(source: str) -> CheckpointData | None:
    """Parse a checkpoint file as leniently as Go does. Return None if the checksum doesn't match.

    If `PodDeviceEntries` or `RegisteredDevices` is missing, it is read as empty rather than null. Raises JSONError
    if the file isn't valid JSON or has the wrong structure.

    Go: `checkpoint.go: UnmarshalCheckpoint, VerifyChecksum`.
    """
    parsed = unmarshal(source, _FILE, _EMPTY_FILE)
    entries, registered = parsed["Data"]["PodDeviceEntries"], parsed["Data"]["RegisteredDevices"]
    data = CheckpointData(
        None if entries is None else tuple(map(_parse_entry, entries)),
        None if registered is None else _parse_id_lists(registered),
    )
    return data if checksum(data) == parsed["Checksum"] else None


def _parse_entry(parsed: Mapping[str, Any]) -> PodDevicesEntry:
    device_ids = parsed["DeviceIDs"]
    return PodDevicesEntry(
        parsed["PodUID"],
        parsed["ContainerName"],
        parsed["ResourceName"],
        None if device_ids is None else _parse_id_lists(device_ids),
        parsed["AllocResp"],
    )


def _parse_id_lists(parsed: Mapping[Any, list[str] | None]) -> IdLists:
    return {key: None if ids is None else tuple(ids) for key, ids in parsed.items()}
