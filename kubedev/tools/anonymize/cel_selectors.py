"""Anonymize the CEL selectors of ResourceClaims and DeviceClasses so that they still select the same devices.

Renaming the strings keeps `==` and `in` working, but breaks `startsWith`, `matches`, `<` and the like. So we evaluate
each selector on each device before and after renaming. If any result differs, we *precompute* the selector. That
means that each device gets a new boolean attribute, which says whether the original selector matched it. The new
selector just reads that attribute.

The input is a *dump*, which is the saved output of `kubectl get` for a real cluster.
"""

import json
from collections.abc import Callable, Iterator, Mapping, Sequence
from typing import Any

from kubedev.api.cel import (
    CompileError,
    EvaluationError,
    LimitError,
    UnmodeledError,
    compile_selector,
    view_of,
)
from kubedev.api.cel.lexer import Token, UInt, tokens
from kubedev.api.field_reader import FieldError, Fields
from kubedev.api.types.resource_slices import BasicDevice
from kubedev.tools.anonymize.rules import AMOUNT, LARGE_ATTRIBUTE, Rules

__all__ = ["Selectors"]

Values = dict[str, Any]
PRECOMPUTED_DOMAIN = "anonymized.example"
"""The domain of the attributes that hold precomputed results."""
MAX_ATTRIBUTES = 32
"""The maximum number of attributes and capacities, combined, that Kubernetes allows on one device."""
WHOLE_MAP_OPERATIONS = frozenset({"all", "exists", "exists_one", "existsOne", "filter", "map", "size", "+"})
"""A selector that uses one of these operations can depend on attributes that it doesn't name."""
UNCHECKED_WARNING = "A CEL selector couldn't be evaluated, so its renamed form may select different devices."


class Selectors:
    """Collects a dump's selectors and devices, and then works out a replacement for each selector."""

    def __init__(self, rules: Rules) -> None:
        self._rules = rules
        self._renamed: dict[str, str] = {}
        self._placeholders: dict[str, str] = {}
        # Each entry has the original driver and device, followed by the anonymized driver and device.
        self._devices: list[tuple[str, Values, str, Values]] = []
        self.precomputed_count = 0
        self.problems: list[str] = []

    def add_expression(self, text: str) -> str:
        """Register a selector, and return a placeholder that `finish` later resolves to its anonymized text."""
        try:
            self._renamed[text] = "".join(self._rename(text))
        except CompileError:
            self._renamed[text] = "'unreadable"  # a syntax error, like the original
        self._placeholders[text] = self._rules.names.deferred_placeholder(lambda: "")
        return self._placeholders[text]

    def _rename(self, text: str) -> Iterator[str]:
        """Yield the tokens of a selector with its names and literals anonymized. Raises CompileError."""
        all_tokens = list(tokens(text))[:-1]
        for index, token in enumerate(all_tokens):
            if index and text[token.at - 1].isspace():
                yield " "
            if token.kind == "literal":
                is_argument = index > 1 and all_tokens[index - 1].kind == "("
                yield self._rename_literal(
                    token.value, str(all_tokens[index - 2].value) if is_argument else ""
                )
            elif token.kind.isalpha():
                yield self._rules.device_word(str(token.value), "attribute")
            else:
                yield token.kind

    def _rename_literal(self, value: Any, function: str) -> str:
        """Anonymize a literal. If it is a call's first argument, `function` names the function, such as "quantity"."""
        rules = self._rules
        if isinstance(value, str):
            if function == "quantity" and AMOUNT.fullmatch(value):
                return f"'{value}'"
            rename = rules.attribute_version if function == "semver" else rules.device_word
            return f"'{rename(value)}'"
        if isinstance(value, bytes):
            return f"b'{rules.device_word(value.decode(errors='replace'))}'"
        if isinstance(value, float):
            return repr(round(value, 3) if value < LARGE_ATTRIBUTE else float(LARGE_ATTRIBUTE))
        if value is None or isinstance(value, bool):
            return json.dumps(value)
        return f"{rules.mask_large_number(value)}{'u' if isinstance(value, UInt) else ''}"

    def add_slice(self, original: Mapping[str, Any], copy: Values) -> None:
        """Register the devices of a ResourceSlice and of its anonymized copy, which `finish` may modify."""
        spec, new_spec = original.get("spec"), copy.get("spec")
        if (
            not isinstance(spec, dict)
            or not isinstance(new_spec, dict)
            or not isinstance(spec.get("devices"), list)
        ):
            return
        for device, new in zip(spec["devices"], new_spec["devices"], strict=True):
            if isinstance(device, dict) and isinstance(device.get("basic") or device, dict):
                drivers = str(spec.get("driver") or ""), str(new_spec.get("driver") or "")
                self._devices.append(
                    (drivers[0], device.get("basic") or device, drivers[1], new.get("basic", new))
                )

    def finish(self) -> None:
        """Check each selector against each device. Call this once all anonymized names have been chosen."""
        names = self._rules.names
        for text, placeholder in self._placeholders.items():
            names.resolve(placeholder, self._verify_or_precompute(text, names.fill(self._renamed[text])))

    def _verify_or_precompute(self, text: str, renamed: str) -> str:
        """Return the renamed selector if it selects the same devices as the original, or else a precomputed one."""
        evaluate_original = _compile_evaluator(text, self._warn_unchecked)
        evaluate_renamed = _compile_evaluator(renamed)
        if evaluate_original is None:
            self._warn_unchecked()
            return renamed if evaluate_renamed is None else "'unreadable"
        fill = self._rules.names.fill
        mentioned = _mentioned_names(list(tokens(text)))
        cache: dict[str, tuple[bool | None, bool | None]] = {}
        results = []
        for driver, device, new_driver, new in self._devices:
            key = repr((driver, _relevant_parts(device, mentioned)))
            if key not in cache:
                filled = json.loads(fill(json.dumps(new)))
                cache[key] = (
                    evaluate_original(driver, device),
                    evaluate_renamed(fill(new_driver), filled) if evaluate_renamed else None,
                )
            results.append(cache[key])
        if evaluate_renamed is not None and all(old == new for old, new in results):
            return renamed
        return self._precompute([old for old, _ in results])

    def _warn_unchecked(self) -> None:
        if UNCHECKED_WARNING not in self.problems:
            self.problems.append(UNCHECKED_WARNING)

    def _precompute(self, results: Sequence[bool | None]) -> str:
        """Store each device's result in a new attribute, and return a selector that reads that attribute."""
        self.precomputed_count += 1
        name = f"selector{self.precomputed_count}"
        for (*_, new), result in zip(self._devices, results, strict=True):
            # If the original selector raised an error, leave the attribute out so that the new selector fails too.
            if result is not None and isinstance(new.setdefault("attributes", {}), dict):
                new["attributes"][f"{PRECOMPUTED_DOMAIN}/{name}"] = {"bool": result}
                if len(new["attributes"]) + len(new.get("capacity") or ()) > MAX_ATTRIBUTES:
                    self.problems.append("A device now has more attributes than Kubernetes allows.")
        return f"device.attributes['{PRECOMPUTED_DOMAIN}'].{name}"


def _compile_evaluator(
    text: str, on_unknown: Callable[[], None] = lambda: None
) -> Callable[[str, Values], bool | None] | None:
    """Compile a selector into a function of a driver and a device, or return None if it doesn't compile.

    That function returns whether the device matches, or None if evaluation raises an error. If kubedev can't
    work out what Kubernetes would answer, the function calls `on_unknown` and returns the same
    fallback result as `kubedev why`.
    """
    try:
        selector = compile_selector(text)
    except CompileError:
        return None

    def evaluate(driver: str, device: Values) -> bool | None:
        try:
            return selector.matches(view_of(driver, BasicDevice.read(Fields.of(device))))
        except (EvaluationError, FieldError):
            return None
        except (UnmodeledError, LimitError) as error:
            on_unknown()
            # This must agree with the allocator's `find_selector_mismatch`.
            return True if isinstance(error, UnmodeledError) and selector.unmodeled else None

    return evaluate


def _mentioned_names(all_tokens: Sequence[Token]) -> frozenset[Any] | None:
    """Return the names and literals in a selector, or None if it can read attributes that it doesn't name."""
    mentioned = frozenset(token.value for token in all_tokens)
    has_computed_index = any(
        token.kind == "["
        and all_tokens[index - 1].kind in ("]", "name")
        and all_tokens[index + 2].kind != "]"
        for index, token in enumerate(all_tokens[:-2])
        if index and all_tokens[index - 1].value != "in"
    )
    return None if has_computed_index or mentioned & WHOLE_MAP_OPERATIONS else mentioned


def _relevant_parts(device: Values, mentioned: frozenset[Any] | None) -> list[Any]:
    """Return the parts of a device that a selector can depend on.

    If these parts are the same for several devices, the selector is evaluated for only one of them.
    """
    parts: list[Any] = [device.get("allowMultipleAllocations")]
    for field in ("attributes", "capacity"):
        for name, value in (device.get(field) or {}).items():
            domain, _, short = name.rpartition("/")
            parts.append((field, name, value) if mentioned is None or short in mentioned else (domain, short))
    return parts
