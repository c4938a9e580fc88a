"""The flags of NVIDIA's plugin, and the environment variables that set them too. The errors are the plugin's own.

Go: `cmd/nvidia-device-plugin/main.go`, which uses urfave/cli and the standard `flag` package.
"""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from typing import Any

from kubedev._errors import KubedevError


class StartupError(KubedevError, ValueError):
    """The plugin can't start. It logs the message and exits."""


@dataclass(frozen=True, slots=True)
class Flag:
    """A flag's place in the config file, if it has one, and its default, which also gives its type."""

    path: str
    default: str | bool | tuple[str, ...]
    aliases: tuple[str, ...] = ()


FLAGS = {
    "config-file": Flag("", ""),
    "mig-strategy": Flag("flags.migStrategy", "none"),
    "fail-on-init-error": Flag("flags.failOnInitError", True),
    "device-list-strategy": Flag("flags.plugin.deviceListStrategy", ("envvar",)),
    "shared-devices-allocation-policy": Flag("flags.plugin.sharedDevicesAllocationPolicy", "distributed"),
}
"""The flags that kubedev simulates."""
FIXED_FLAGS = {
    "device-id-strategy": Flag("flags.plugin.deviceIDStrategy", "uuid"),
    "device-discovery-strategy": Flag("flags.deviceDiscoveryStrategy", "auto"),
    "pass-device-specs": Flag("flags.plugin.passDeviceSpecs", False),
    "nvidia-driver-root": Flag("flags.nvidiaDriverRoot", "/", ("driver-root",)),
    "nvidia-dev-root": Flag("flags.nvidiaDevRoot", "", ("dev-root",)),
    "driver-root-ctr-path": Flag(
        "flags.plugin.containerDriverRoot", "/driver-root", ("container-driver-root",)
    ),
    "mps-root": Flag("flags.mpsRoot", ""),
    "gdrcopy-enabled": Flag("flags.gdrcopyEnabled", False),
    "gds-enabled": Flag("flags.gdsEnabled", False),
    "mofed-enabled": Flag("flags.mofedEnabled", False),
    "cdi-annotation-prefix": Flag("flags.plugin.cdiAnnotationPrefix", "cdi.k8s.io/"),
    "nvidia-cdi-hook-path": Flag("flags.plugin.nvidiaCTKPath", "/usr/bin/nvidia-ctk", ("nvidia-ctk-path",)),
    "cdi-feature-flags": Flag("", ()),
    "cdi-disable-hooks": Flag("", ()),
    "imex-channel-ids": Flag("", ()),
    "imex-required": Flag("", False),
    "kubelet-socket": Flag("", "/var/lib/kubelet/device-plugins/kubelet.sock"),
    "help": Flag("", False, ("h",)),
    "version": Flag("", False, ("v",)),
}
"""The plugin's other flags. kubedev always acts as if they had their defaults."""
ALL_FLAGS = FLAGS | FIXED_FLAGS

_BY_SPELLING = {spelling: name for name, flag in ALL_FLAGS.items() for spelling in (name, *flag.aliases)}
VARIABLES = {
    spelling.upper().replace("-", "_"): name
    for spelling, name in _BY_SPELLING.items()
    if name not in ("help", "version") and spelling not in ("driver-root", "dev-root")
}
"""The flag that each environment variable sets."""
_BOOLEANS = {
    **dict.fromkeys(("1", "t", "T", "true", "True", "TRUE"), True),
    **dict.fromkeys(("0", "f", "F", "false", "False", "FALSE"), False),
}


def read_variables(env: Mapping[str, str]) -> dict[str, Any]:
    """Return the flags that the environment sets. An empty variable counts as set. Raises StartupError."""
    values: dict[str, Any] = {}
    for variable in filter(env.__contains__, VARIABLES):
        name, text = VARIABLES[variable], env[variable]
        values.setdefault(name, _parse(name, text))
        if values[name] is None and text:
            raise StartupError(
                f'could not parse "{text}" as bool value from environment variable "{variable}" for flag {name}: '
                f'strconv.ParseBool: parsing "{text}": invalid syntax'
            )
    return {name: False if value is None else value for name, value in values.items()}


def read_arguments(arguments: Sequence[str]) -> tuple[dict[str, Any], list[str]]:
    """Return the flags on a command line, and the words from the first one that isn't a flag. Raises StartupError."""
    values: dict[str, Any] = {}
    words = list(arguments)
    while words and words[0].startswith("-") and words[0] not in ("-", "--"):
        spelling, equals, text = words.pop(0)[1:].removeprefix("-").partition("=")
        if (name := _BY_SPELLING.get(spelling)) is None:
            raise StartupError(f"flag provided but not defined: -{spelling}")
        if not equals and isinstance(ALL_FLAGS[name].default, bool):
            text = "true"  # A boolean flag never takes the next word as its value.
        elif not equals and not words:
            raise StartupError(f"flag needs an argument: -{spelling}")
        elif not equals:
            text = words.pop(0)
        if (value := _parse(name, text)) is None:
            raise StartupError(f'invalid boolean value "{text}" for -{spelling}: parse error')
        values[name] = (*values.get(name, ()), *value) if isinstance(value, tuple) else value
    return values, words


def _parse(name: str, text: str) -> str | bool | tuple[str, ...] | None:
    """Convert a flag's value to the flag's type. Return None for an invalid boolean."""
    match ALL_FLAGS[name].default:
        case bool():
            return _BOOLEANS.get(text)
        case tuple():
            return tuple(part.strip() for part in text.split(","))
    return text
