"""The settings of NVIDIA's plugin. A flag overrides an environment variable, which overrides the config file.

The errors are the plugin's own, unless they mention kubedev.
Go: `api/config/v1/config.go`, `replicas.go`, and `cmd/nvidia-device-plugin/main.go: validateFlags`.
"""

from collections.abc import Callable, Iterable, Iterator, Mapping
from dataclasses import dataclass, field
from difflib import get_close_matches
from typing import Any

from kubedev.api.parsing.yaml_reader import YAMLError
from kubedev.cluster._nvidia.config_file import (
    KNOWN_PATHS,
    NOT_SIMULATED,
    TIME_SLICING,
    parse_config,
    resource_name,
    unknown_paths,
)
from kubedev.cluster._nvidia.flags import ALL_FLAGS, FIXED_FLAGS, VARIABLES, StartupError
from kubedev.cluster._nvidia.runtime import VARIABLE

_CHOICES = {
    "device-id-strategy": (("uuid", "index"), "invalid --device-id-strategy option:"),
    "shared-devices-allocation-policy": (
        ("distributed", "packed"),
        "invalid --shared-devices-allocation-policy option:",
    ),
    "device-discovery-strategy": (("auto", "nvml", "tegra"), "invalid --device-discovery-strategy option"),
    "mig-strategy": (("none", "single", "mixed"), "unknown MIG strategy:"),
}
"""The valid values of each flag that has only a few, and the start of the error for any other."""
LIST_STRATEGIES = ("envvar", "cdi-annotations", "cdi-cri")


@dataclass(frozen=True, slots=True)
class PluginConfig:
    """The plugin's settings. `replicas` has the time-sliced resources.

    `warnings` has the plugin's own warnings, and `notes` has kubedev's, about the other settings that have no effect.
    """

    mig_strategy: str = "none"
    fail_on_init_error: bool = True
    list_strategies: tuple[str, ...] = ("envvar",)
    allocation_policy: str = "distributed"
    replicas: Mapping[str, int] = field(default_factory=dict)
    rename_by_default: bool = False
    fail_requests_greater_than_one: bool = False
    warnings: tuple[str, ...] = ()
    notes: tuple[str, ...] = ()


def load_config(flags: Mapping[str, Any], read_file: Callable[[str], str | None]) -> PluginConfig:
    """Combine the flags with the config file. `read_file` returns None for a missing file. Raises StartupError."""
    prefix = "unable to load config: unable to finalize config: unable to parse config file"
    path, duplicate_keys = flags.get("config-file"), list[YAMLError]()
    if (text := read_file(path) if path else "") is None:
        raise StartupError(f"{prefix}: error opening config file: open {path}: no such file or directory")
    try:
        file = parse_config(text, duplicate_keys)
    except ValueError as error:
        raise StartupError(f"{prefix}: error parsing config file: {error}") from None
    values = {name: flags.get(name, file.get(flag.path, flag.default)) for name, flag in ALL_FLAGS.items()}
    if problem := _flag_problem(values, uses_mps=file.get("sharing.mps") is not None):
        raise StartupError(f"unable to validate flags: {problem}")
    sharing = file.get(TIME_SLICING, {})
    notes = [
        f"The config file repeats a key, and only its last value counts: {key}" for key in duplicate_keys
    ]
    replicas: dict[str, int] = {}
    for entry in sharing.get("resources", ()):
        if (name := resource_name(entry["name"])) in replicas:
            notes.append(f"Time-slicing lists {name} more than once, so the most replicas count.")
        replicas[name] = max(int(entry["replicas"]), replicas.get(name, 0))
    return PluginConfig(
        values["mig-strategy"],
        values["fail-on-init-error"],
        values["device-list-strategy"],
        values["shared-devices-allocation-policy"],
        replicas,
        bool(sharing.get("renameByDefault")),
        bool(sharing.get("failRequestsGreaterThanOne")),
        tuple(f"{what} is not yet supported in the config. Ignoring..." for what in _unsupported(file)),
        (*notes, *_ignored_settings(values, file)),
    )


def _flag_problem(values: Mapping[str, Any], uses_mps: bool) -> str:
    for strategy in values["device-list-strategy"]:
        if strategy == "volume-mounts":
            return (
                "kubedev doesn't simulate the strategy volume-mounts. Use envvar, cdi-annotations or cdi-cri"
            )
        if strategy not in LIST_STRATEGIES:
            return f"invalid --device-list-strategy option: invalid strategy: {strategy}"
    if uses_mps:
        return "kubedev doesn't simulate MPS. Use sharing.timeSlicing or MIG"
    for name, (choices, error) in _CHOICES.items():
        if values[name] not in choices:
            return f"{error} {values[name]}"
    return ""


def _unsupported(file: Mapping[str, Any]) -> Iterator[str]:
    """Yield the start of each warning about a setting that the real plugin reads and then drops."""
    sharing = file.get(TIME_SLICING, {})
    entries = sharing.get("resources", ())
    if file.get("resources.gpus") or file.get("resources.mig"):
        yield "Customizing the 'resources' field"
    renames = {(resource_name(e["name"]), resource_name(e["rename"])) for e in entries if "rename" in e}
    if any(not sharing.get("renameByDefault") or new != f"{old}.shared" for old, new in renames):
        yield f"Setting the 'rename' field in {TIME_SLICING}.resources"
    if any(entry.get("devices", "all") != "all" for entry in entries):
        yield f"Customizing the 'devices' field in {TIME_SLICING}.resources"


def _ignored_settings(values: Mapping[str, Any], file: Mapping[str, Any]) -> Iterator[str]:
    for name, flag in FIXED_FLAGS.items():
        if values[name] != flag.default:
            setting = f"--{name} ({flag.path})" if flag.path else f"--{name}"
            yield f"kubedev doesn't simulate {setting}, and uses its default."
    for path in filter(file.get, NOT_SIMULATED):
        yield f"kubedev doesn't simulate {path}, so it has no effect."
    by_key = {known.rpartition(".")[2]: known for known in KNOWN_PATHS}
    for path in unknown_paths(file):
        # The key may be misspelled, or it may be at the wrong level.
        similar = [by_key[key] for key in get_close_matches(path.rpartition(".")[2], by_key, 1)]
        yield f"The plugin has no setting {path}, so it has no effect.{_suggest(similar)}"


def ignored_variables(names: Iterable[str]) -> Iterator[str]:
    """Yield a note for each of a container's variables that neither the plugin nor the runtime reads here."""
    for name in names:
        if name not in (*VARIABLES, VARIABLE):
            similar = get_close_matches(name.upper(), VARIABLES, 1, cutoff=0.8)
            yield f"kubedev's plugin doesn't read the variable {name}.{_suggest(similar)}"


def _suggest(similar: list[str]) -> str:
    return f" Did you mean {similar[0]}?" if similar else ""
