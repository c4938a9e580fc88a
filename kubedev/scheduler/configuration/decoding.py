"""Decode a KubeSchedulerConfiguration file, accepting and rejecting the same input as kube-scheduler.

Decoding is *strict*, which means that unknown fields and duplicate keys are errors. As in Go, only the first YAML
document is read.

Some of kube-scheduler's errors come from its YAML or JSON library, and start with `yaml: ` or `json: `. Our messages
for those errors have the same prefixes, but the rest of the text can differ.

Go source: `cmd/kube-scheduler/app/options/configfile.go: loadConfig`,
`k8s.io/apimachinery/pkg/runtime/serializer/json` and `k8s.io/kube-scheduler/config/v1/types.go: DecodeNestedObjects`.
"""

from collections.abc import Mapping, Sequence
from typing import Any

from kubedev.api.gocompat.numbers import format_duration, parse_duration
from kubedev.api.gocompat.text import quote
from kubedev.api.parsing.yaml_reader import YAMLError, parse_document
from kubedev.scheduler.configuration.errors import ConfigurationError
from kubedev.scheduler.configuration.schema import ARGS_KINDS, FIELDS, GROUP, KIND, VERSION, zero_of

__all__ = ["decode", "decode_document"]

SCHEME = "k8s.io/kubernetes/pkg/scheduler/apis/config/scheme/scheme.go:29"
"""The name of Go's registry of kinds, which appears in the error message for an unknown kind."""
INTEGER_LIMITS = {"int32": 2**31, "int64": 2**63}
STRICT_ERROR_PREFIX = "strict decoding error: "

Values = dict[str, Any]


def decode(text: str) -> Values:
    """Decode a configuration file, including the arguments of known plugins. Raises ConfigurationError."""
    duplicates, document = parse_yaml(text)
    return decode_document(document, text, duplicates)


def decode_document(document: Any, text: str = "", duplicates: Sequence[str] = ()) -> Values:
    """Decode a document that has already been parsed. `text` is its source, which some error messages quote."""
    values = document if isinstance(document, Mapping) else {}
    if document is not None and values is not document:
        type_message = type_error_message(document, "struct", "struct", "")
        raise decode_error(f"couldn't get version/kind; json parse error: {type_message}")
    version, kind = read_version_and_kind(values, "", "", text)
    if version == VERSION and kind in ARGS_KINDS:
        raise decode_error(f"couldn't decode as {KIND}, got {version}, Kind={kind}: ")
    if (version, kind) != (VERSION, KIND):
        raise decode_error(not_registered_message(version, kind))
    strict_errors: list[str] = list(duplicates)
    decoded: Values = read_struct(values, KIND, "", strict_errors)
    strict_errors += decode_arguments(decoded)
    if strict_errors:
        raise decode_error(STRICT_ERROR_PREFIX + ", ".join(strict_errors))
    return decoded


def decode_error(text: str) -> ConfigurationError:
    """Create a ConfigurationError for the decode stage."""
    return ConfigurationError("decode", (text,))


def parse_yaml(text: str) -> tuple[list[str], Any]:
    """Return the duplicate-key errors and the first document. Raises ConfigurationError for invalid YAML."""
    duplicates: list[YAMLError] = []
    try:
        document = parse_document(text, duplicate_keys=duplicates)
    except YAMLError as error:
        raise decode_error(f"yaml: {error}") from None
    lines = "".join(f"\n  {error}" for error in duplicates)
    return [f"yaml: unmarshal errors:{lines}"] if duplicates else [], document


def read_version_and_kind(values: Mapping[str, Any], version: str, kind: str, text: str) -> tuple[str, str]:
    """Return the object's apiVersion and kind. The arguments `version` and `kind` are the defaults."""
    for name in ("apiVersion", "kind"):
        if values.get(name) is not None and not isinstance(values[name], str):
            type_message = type_error_message(values[name], "string", "struct", name)
            raise decode_error(f"couldn't get version/kind; json parse error: {type_message}")
    version, kind = values.get("apiVersion") or version, values.get("kind") or kind
    if version.count("/") > 1:
        raise decode_error(f"unexpected GroupVersion string: {version}")
    if not kind:
        raise decode_error(f"Object 'Kind' is missing in '{text}'")
    if not version:
        raise decode_error(f"Object 'apiVersion' is missing in '{text}'")
    return version, kind


def not_registered_message(version: str, kind: str) -> str:
    """Return the error message for an unknown kind or version. Go: `runtime.NewNotRegisteredErrForKind`."""
    return f"no kind {quote(kind)} is registered for version {quote(version)} in scheme {quote(SCHEME)}"


def decode_arguments(decoded: Values) -> list[str]:
    """Decode the arguments of known plugins in place, and return the error messages about unknown fields.

    Any other problem raises ConfigurationError.
    """
    strict_errors = []
    for i, profile in enumerate(decoded.get("profiles", ())):
        for j, config in enumerate(profile.get("pluginConfig", ())):
            prefix = f"decoding .profiles[{i}].pluginConfig[{j}]: "
            name = config.get("name", "")
            if f"{name}Args" not in ARGS_KINDS:
                continue
            try:
                plugin_errors, config["args"] = decode_plugin_args(name, config.get("args"))
            except ConfigurationError as error:
                raise decode_error(prefix + error.texts[0]) from None
            if plugin_errors:
                text = ", ".join(plugin_errors)
                strict_errors.append(
                    f"{prefix}{STRICT_ERROR_PREFIX}decoding args for plugin {name}: {STRICT_ERROR_PREFIX}{text}"
                )
    return strict_errors


def decode_plugin_args(name: str, args: Any) -> tuple[list[str], Values]:
    """Decode one plugin's arguments. Return the unknown-field errors and the decoded values.

    Go: `PluginConfig.decodeNestedObjects`.
    """
    expected_kind, prefix = f"{name}Args", f"decoding args for plugin {name}: "
    if args is not None and not isinstance(args, Mapping):
        type_message = type_error_message(args, "struct", "struct", "")
        raise decode_error(f"{prefix}couldn't get version/kind; json parse error: {type_message}")
    values = args or {}
    try:
        version, kind = read_version_and_kind(values, VERSION, expected_kind, "")
        if version != VERSION or kind not in (*ARGS_KINDS, KIND):
            raise decode_error(not_registered_message(version, kind))
        strict_errors: list[str] = []
        decoded = read_struct(values, kind, "", strict_errors)
    except ConfigurationError as error:
        raise decode_error(prefix + error.texts[0]) from None
    if kind != expected_kind:
        raise decode_error(
            f"args for plugin {name} were not of type {expected_kind}.{GROUP}, got {kind}.{GROUP}"
        )
    return strict_errors, {**decoded, "apiVersion": VERSION, "kind": expected_kind}


# Decoding values according to their Go types


def read_struct(values: Mapping[str, Any], type_name: str, path: str, strict_errors: list[str]) -> Values:
    """Decode an object's known fields, and append an error to `strict_errors` for each unknown field.

    A field that is null is treated as missing.
    """
    fields, decoded = FIELDS[type_name], {}
    for key in sorted(values, key=str):
        field_path = f"{path}.{key}" if path else str(key)
        if key not in fields:
            strict_errors.append(f"unknown field {quote(field_path)}")
        elif values[key] is not None:
            decoded[key] = read_value(values[key], fields[key].type, (type_name, field_path), strict_errors)
    zero_values = {key: zero_of(field.type) for key, field in fields.items() if field.always_written}
    return {**zero_values, **decoded}


def read_value(value: Any, type_name: str, where: tuple[str, str], strict_errors: list[str]) -> Any:
    """Decode a value as a Go type, or raise the error that Go would. `where` is the struct name and field path."""
    struct, path = where
    if type_name == "any":
        return value
    if value is None:
        return read_struct({}, type_name, path, strict_errors) if type_name in FIELDS else zero_of(type_name)
    if type_name.startswith("[]"):
        if not isinstance(value, list):
            raise decode_error(type_error_message(value, type_name, struct, path))
        items = enumerate(value)
        return [read_value(item, type_name[2:], (struct, f"{path}[{i}]"), strict_errors) for i, item in items]
    if type_name in FIELDS:
        if not isinstance(value, Mapping):
            raise decode_error(type_error_message(value, type_name, struct, path))
        return read_struct(value, type_name, path, strict_errors)
    if type_name in INTEGER_LIMITS and isinstance(value, float) and value.is_integer() and abs(value) < 1e21:
        value = int(value)  # Go's YAML-to-JSON step writes 2.0 as 2, so it is a valid integer.
    if not is_of_type(value, type_name):
        raise decode_error(type_error_message(value, type_name, struct, path))
    if type_name == "Duration":
        try:
            return format_duration(parse_duration(value))
        except ValueError as error:
            raise decode_error(str(error)) from None
    return value


def is_of_type(value: Any, type_name: str) -> bool:
    """Return whether a scalar is a valid value of the Go type."""
    if type_name in ("string", "Duration"):
        return isinstance(value, str)
    if type_name == "bool":
        return isinstance(value, bool)
    is_number = isinstance(value, int | float) and not isinstance(value, bool)
    if type_name == "float32":
        return is_number
    limit = INTEGER_LIMITS[type_name]
    return is_number and isinstance(value, int) and -limit <= value < limit


def type_error_message(value: Any, type_name: str, struct: str, path: str) -> str:
    """Return the message that Go's JSON library gives for a value of the wrong type."""
    kinds = {bool: "bool", str: "string", int: "number", float: "number", list: "array"}
    kind = kinds.get(type(value), "object")
    description = f"{kind} {value}" if kind == "number" else kind
    return f"json: cannot unmarshal {description} into Go struct field {struct}.{path} of type {type_name}"
