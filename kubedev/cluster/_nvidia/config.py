"""The settings of NVIDIA's plugin. A flag overrides an environment variable, which overrides the config file.

The errors are the plugin's own, unless they mention kubedev.
Go: `api/config/v1/config.go`, `replicas.go`, and `cmd/nvidia-device-plugin/main.go: validateFlags`.
"""

import re
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, field
from typing import Any

from kubedev._errors import KubedevError
from kubedev.api.parsing.yaml_reader import YAMLError, parse_document

_FLAGS: Mapping[str, tuple[str, Any]] = {
    "mig-strategy": ("flags.migStrategy", "none"),
    "fail-on-init-error": ("flags.failOnInitError", True),
    "device-list-strategy": ("flags.plugin.deviceListStrategy", "envvar"),
    "shared-devices-allocation-policy": ("flags.plugin.sharedDevicesAllocationPolicy", "distributed"),
}
"""The place in the config file and the default of each flag that kubedev simulates."""
_OTHER_VARIABLES = re.compile(
    r"PASS_DEVICE_SPECS|DEVICE_(ID|DISCOVERY)_STRATEGY|KUBELET_SOCKET|\w+_ROOT|(GDS|GDRCOPY|MOFED)_ENABLED|(DP|CDI|IMEX)_\w+"
)
_JSON_TYPES = {bool: "bool", int: "number", float: "number", str: "string", list: "array", dict: "object"}


class StartupError(KubedevError, ValueError):
    """The plugin can't start. It logs the message and exits."""


@dataclass(frozen=True, slots=True)
class PluginConfig:
    """The plugin's settings. `replicas` has the time-sliced resources, and `warnings` says what was ignored."""

    mig_strategy: str = "none"
    fail_on_init_error: bool = True
    list_strategies: tuple[str, ...] = ("envvar",)
    allocation_policy: str = "distributed"
    replicas: Mapping[str, int] = field(default_factory=dict)
    rename_by_default: bool = False
    fail_requests_greater_than_one: bool = False
    warnings: tuple[str, ...] = ()


def load_config(
    arguments: Sequence[str], env: Mapping[str, str], read_file: Callable[[str], str | None]
) -> PluginConfig:
    """Read the plugin's settings. `read_file` returns None for a missing file. Raises StartupError."""
    flags = _parse_flags(arguments)
    ignored = [f"--{name}" for name in flags if name not in (*_FLAGS, "config-file")]
    ignored += filter(_OTHER_VARIABLES.fullmatch, env)

    def given(name: str) -> str:
        return flags.get(name) or env.get(name.upper().replace("-", "_"), "")

    try:
        file = _read_config(given("config-file"), read_file)
    except ValueError as error:
        raise StartupError(
            f"unable to load config: unable to finalize config: unable to parse config file: {error}"
        ) from None
    values = {name: given(name) or file.pop(path, default) for name, (path, default) in _FLAGS.items()}
    strategies = values["device-list-strategy"]
    sharing = file.pop("sharing.timeSlicing", {})
    ignored += [path for path in file if path not in [place for place, _ in _FLAGS.values()]]
    warnings = [f"kubedev doesn't simulate {name}. Ignoring..." for name in ignored]
    for verb, name in (("Setting", "rename"), ("Customizing", "devices")):
        if any(entry.get(name, "all") != "all" for entry in sharing.get("resources", ())):
            warnings.append(
                f"{verb} the '{name}' field in sharing.timeSlicing.resources is not yet supported in the config. "
                "Ignoring..."
            )
    config = PluginConfig(
        values["mig-strategy"],
        str(values["fail-on-init-error"]).lower() not in ("false", "f", "0"),
        tuple(map(str, strategies.split(",") if isinstance(strategies, str) else strategies)),
        values["shared-devices-allocation-policy"],
        {_resource_name(entry["name"]): entry["replicas"] for entry in sharing.get("resources", ())},
        bool(sharing.get("renameByDefault")),
        bool(sharing.get("failRequestsGreaterThanOne")),
        tuple(warnings),
    )
    if problem := _flag_problem(config, uses_mps=any(path.startswith("sharing.mps") for path in file)):
        raise StartupError(f"unable to validate flags: {problem}")
    return config


def _parse_flags(arguments: Sequence[str]) -> dict[str, str]:
    """Read `--name=value`, `--name value` and `--name`."""
    flags = {}
    for word, following in zip(arguments, (*arguments[1:], "-"), strict=False):
        name, equals, value = word.lstrip("-").partition("=")
        if word.startswith("-"):
            flags[name] = value if equals else "true" if following.startswith("-") else following
    return flags


def _flag_problem(config: PluginConfig, uses_mps: bool) -> str:
    for strategy in config.list_strategies:
        if strategy == "volume-mounts":
            return (
                "kubedev doesn't simulate the strategy volume-mounts. Use envvar, cdi-annotations or cdi-cri"
            )
        if strategy not in ("envvar", "cdi-annotations", "cdi-cri"):
            return f"invalid --device-list-strategy option: invalid strategy: {strategy}"
    if config.allocation_policy not in ("distributed", "packed"):
        return f"invalid --shared-devices-allocation-policy option: {config.allocation_policy}"
    if uses_mps:
        return "kubedev doesn't simulate MPS. Use sharing.timeSlicing or MIG"
    if config.mig_strategy not in ("none", "single", "mixed"):
        return f"unknown MIG strategy: {config.mig_strategy}"
    return ""


def _read_config(path: str, read_file: Callable[[str], str | None]) -> dict[str, Any]:
    """Return the config file's settings by dotted path. Raises ValueError."""
    text = read_file(path) if path else ""
    if text is None:
        raise ValueError(f"error opening config file: open {path}: no such file or directory")
    prefix = "error parsing config file: unmarshal error"
    try:
        settings = _settings(parse_document(text, duplicate_keys=[]))
    except YAMLError as error:
        raise ValueError(f"{prefix}: error converting YAML to JSON: yaml: {error}") from None
    except ValueError as error:
        raise ValueError(f"{prefix}: error unmarshaling JSON: while decoding JSON: {error}") from None
    if (version := settings.pop("version", "") or "v1") != "v1":
        raise ValueError(f"error parsing config file: unknown version: {version}")
    return settings


def _settings(document: Any) -> dict[str, Any]:
    """Flatten the config file, and check the types of the settings that kubedev reads."""
    settings = {"": document}
    for path, go_type in (
        ("", "v1.Config"),
        ("flags", "v1.Flags"),
        ("flags.plugin", "v1.PluginCommandLineFlags"),
        ("sharing", "v1.Sharing"),
    ):
        section = _typed(settings.pop(path, None), dict, go_type) or {}
        settings |= {
            f"{path}.{key}".lstrip("."): value for key, value in section.items() if value is not None
        }
    _typed(settings.get("flags.failOnInitError"), bool, "bool")
    if not isinstance(strategies := settings.get("flags.plugin.deviceListStrategy", ""), str | list):
        raise ValueError(f"invalid deviceListStrategy: {strategies}")
    if "sharing.timeSlicing" in settings:
        _check_time_slicing(_typed(settings["sharing.timeSlicing"], dict, "map[string]json.RawMessage"))
        known = ("resources", "renameByDefault", "failRequestsGreaterThanOne")
        settings |= {
            f"sharing.timeSlicing.{key}": None for key in settings["sharing.timeSlicing"] if key not in known
        }
    return settings


def _check_time_slicing(sharing: Mapping[str, Any]) -> None:
    for name in ("renameByDefault", "failRequestsGreaterThanOne"):
        _typed(sharing.get(name), bool, "bool")
    if not _typed(sharing.get("resources"), list, "[]v1.ReplicatedResource"):
        raise ValueError("no resources specified")
    for entry in sharing["resources"]:
        if "name" not in (_typed(entry, dict, "map[string]json.RawMessage") or {}):
            raise ValueError("no resource name specified")
        _resource_name(_typed(entry["name"], str, "string") or "")
        if "replicas" not in entry:
            raise ValueError("no replicas specified")
        if (_typed(entry["replicas"], int, "int") or 0) < 2:
            raise ValueError("number of replicas must be >= 2")


def _typed(value: Any, expected: type, go_type: str) -> Any:
    if value is not None and type(value) is not expected:
        found = _JSON_TYPES.get(type(value), "string")
        raise ValueError(f"json: cannot unmarshal {found} into Go value of type {go_type}")
    return value


def _resource_name(name: str) -> str:
    short = name.removeprefix("nvidia.com/")
    if not re.fullmatch(r"[a-z0-9]([-.a-z0-9]*[a-z0-9])?", short):
        raise ValueError(f"incorrect format for resource name 'nvidia.com/{short}'")
    return f"nvidia.com/{short}"
