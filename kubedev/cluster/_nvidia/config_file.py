"""Read the config file of NVIDIA's plugin. The errors are the plugin's own.

Go: `api/config/v1/config.go`, `flags.go` and `replicas.go`.
"""

import json
import re
from collections.abc import Iterator, Mapping
from typing import Any

from kubedev.api.parsing.yaml_reader import YAMLError, parse_document
from kubedev.cluster._nvidia.flags import ALL_FLAGS

TIME_SLICING = "sharing.timeSlicing"
_ENTRY = f"{TIME_SLICING}.resources[]"
_SECTIONS = {
    "": "v1.Config",
    "flags": "v1.Flags",
    "flags.plugin": "v1.PluginCommandLineFlags",
    "sharing": "v1.Sharing",
    "resources": "v1.Resources",
}
_DEFAULTS = {"version": "v1", **{flag.path: flag.default for flag in ALL_FLAGS.values() if flag.path}}
NOT_SIMULATED = ("imex", "flags.gfd", "flags.useNodeFeatureAPI")
KNOWN_PATHS = (
    *_SECTIONS,
    *_DEFAULTS,
    *NOT_SIMULATED,
    *("resources.gpus", "resources.mig", "sharing.mps", TIME_SLICING),
    *(f"{TIME_SLICING}.{key}" for key in ("resources", "renameByDefault", "failRequestsGreaterThanOne")),
    *(f"{_ENTRY}.{key}" for key in ("name", "replicas", "rename", "devices")),
)
_BY_LOWERCASE = {path.lower(): path for path in KNOWN_PATHS}
_JSON_TYPES = {bool: "bool", int: "number", float: "number", str: "string", list: "array", dict: "object"}
_UUID = r"[0-9a-fA-F]{8}(-[0-9a-fA-F]{4}){3}-[0-9a-fA-F]{12}"
_DEVICE = re.compile(rf"\d+(:\d+)?|(GPU|MIG)-{_UUID}|MIG-GPU-{_UUID}/\d+/\d+")


def parse_config(text: str, duplicate_keys: list[YAMLError]) -> dict[str, Any]:
    """Return a config file's settings by dotted path, including unknown ones. Raises ValueError."""
    try:
        settings = _flatten(parse_document(text, duplicate_keys=duplicate_keys))
    except YAMLError as error:
        raise ValueError(f"unmarshal error: error converting YAML to JSON: yaml: {error}") from None
    except ValueError as error:
        raise ValueError(f"unmarshal error: error unmarshaling JSON: while decoding JSON: {error}") from None
    if (version := settings.get("version") or "v1") != "v1":
        raise ValueError(f"unknown version: {version}")
    return settings


def unknown_paths(settings: Mapping[str, Any]) -> Iterator[str]:
    """Yield the path of each setting that the plugin skips because it has no such field."""
    sharing = settings.get(TIME_SLICING, {})
    in_entries = (f"{_ENTRY}.{key}" for entry in sharing.get("resources", ()) for key in entry)
    paths = dict.fromkeys((*settings, *(f"{TIME_SLICING}.{key}" for key in sharing), *in_entries))
    return (path for path in paths if path not in KNOWN_PATHS)


def _flatten(document: Any) -> dict[str, Any]:
    settings = {"": document}
    for section, go_type in _SECTIONS.items():
        for key, value in (_typed(settings.pop(section, None), dict, go_type) or {}).items():
            # A key such as `flags.migStrategy` isn't a path. Go ignores the case of a struct's field names.
            path = f"{section}.".lstrip(".") + (f'"{key}"' if "." in str(key) or key == "" else str(key))
            settings[_BY_LOWERCASE.get(path.lower(), path)] = value
    for path, default in _DEFAULTS.items():
        if (value := settings.pop(path, None)) is not None:
            settings[path] = _flag_value(value, default)
    if TIME_SLICING in settings:
        _check_time_slicing(_typed(settings[TIME_SLICING], dict, "map[string]json.RawMessage") or {})
    return settings


def _flag_value(value: Any, default: object) -> Any:
    if isinstance(default, bool):
        return _typed(value, bool, "bool")
    if isinstance(default, str):  # The YAML library converts a number or a boolean to a string.
        return json.dumps(value) if isinstance(value, int | float) else _typed(value, str, "string")
    strategies = value if isinstance(value, list) else [value]
    if not all(isinstance(strategy, str) for strategy in strategies):
        raise ValueError(f"invalid deviceListStrategy: {_as_json(value)}")
    return tuple(strategies)


def _check_time_slicing(sharing: Mapping[str, Any]) -> None:
    for name in ("renameByDefault", "failRequestsGreaterThanOne"):
        _typed(sharing.get(name), bool, "bool")
    if not _typed(sharing.get("resources"), list, "[]v1.ReplicatedResource"):
        raise ValueError("no resources specified")
    for entry in sharing["resources"]:
        if "name" not in (_typed(entry, dict, "map[string]json.RawMessage") or {}):
            raise ValueError("no resource name specified")
        resource_name(entry["name"])
        _check_devices(entry.get("devices", "all"))
        if "replicas" not in entry:
            raise ValueError("no replicas specified")
        replicas = entry["replicas"]
        if type(replicas) not in (int, float):
            _typed(replicas, int, "int")
        elif not abs(replicas) < 2**63 or replicas % 1:
            raise ValueError(f"json: cannot unmarshal number {replicas} into Go value of type int")
        if (replicas or 0) < 2:
            raise ValueError("number of replicas must be >= 2")
        if "rename" in entry:
            resource_name(entry["rename"])


def _check_devices(devices: Any) -> None:
    if devices is None or isinstance(devices, str):
        if devices != "all":
            raise ValueError(f"devices set as '{devices or ''}' but the only valid string input is 'all'")
    elif type(devices) is int:
        if devices <= 0:
            raise ValueError(f"devices set as '{devices}' but a count of devices must be > 0")
    elif not isinstance(devices, list):
        raise ValueError(f"unrecognized type for devices spec: {_as_json(devices)}")
    elif invalid := [device for device in devices if not _DEVICE.fullmatch(str(device))]:
        raise ValueError(f"unsupported type for device in devices list: {invalid[0]}, string")


def _as_json(value: Any) -> str:
    return json.dumps(value, separators=(",", ":"), default=str)


def _typed(value: Any, expected: type, go_type: str) -> Any:
    if value is not None and type(value) is not expected:
        found = _JSON_TYPES.get(type(value), "string")
        raise ValueError(f"json: cannot unmarshal {found} into Go value of type {go_type}")
    return value


def resource_name(value: Any) -> str:
    """Return the full name of a resource, whose `nvidia.com/` is optional. Raises ValueError if it is invalid."""
    short = (_typed(value, str, "string") or "").removeprefix("nvidia.com/")
    if len(name := f"nvidia.com/{short}") > 63:
        raise ValueError(f"fully-qualified resource name must be 63 characters or less: {name}")
    if not re.fullmatch(r"[a-z0-9]([-.a-z0-9]*[a-z0-9])?", short):
        raise ValueError(f"incorrect format for resource name '{name}'")
    return name
