"""Copy the allowed fields of a Kubernetes object, and anonymize each one.

The objects come from a *dump*, which is a saved copy of a real cluster's objects. The allow-list in `allow_list.py`
says which fields to keep, and names a rule for each one. A rule is a function that takes the field's value and returns
an anonymized copy. A *string rule* is one that takes a single string, such as a node's name.

The replacement names can't be chosen until the whole dump has been read. Until then, the copy has a temporary
placeholder, such as `~17~`, in place of each private string.
"""

from collections import Counter
from collections.abc import Callable, Mapping
from functools import partial
from math import isfinite
from typing import Any

from kubedev.tools.anonymize.allow_list import ANNOTATIONS, CONDITIONS, KINDS, TYPES, fields_of
from kubedev.tools.anonymize.cel_selectors import Selectors
from kubedev.tools.anonymize.messages import anonymize_message
from kubedev.tools.anonymize.names import Names
from kubedev.tools.anonymize.rules import Rules, WrongValueError

__all__ = ["Copier"]

Copy = Callable[[Any], Any]
Values = dict[str, Any]
RULES_THAT_ACCEPT_NUMBERS = ("amount", "setting")
"""The string rules whose fields may also hold a number, as in `cpu: 2`."""
MAP_RULES = {
    "amounts": ("resource", "amount"),
    "attributes": ("attribute", "Attribute"),
    "capacities": ("attribute", "Capacity"),
    "device_amounts": ("attribute", "amount"),
    "disrupted_pods": ("pod", "time"),
    "quota_amounts": ("quota_key", "amount"),
    "settings": ("enum", "setting"),
}
"""For each kind of map, the names of the rules for its keys and its values."""


class CachedRule(dict[Any, Any]):
    """Applies a string rule and remembers its results. A dump repeats most strings, so this saves most of the work."""

    def __init__(self, rule: Callable[[str], str], accepts_numbers: bool) -> None:
        super().__init__({"": "", None: None})
        self._rule, self._accepts_numbers = rule, accepts_numbers

    def __missing__(self, value: Any) -> Any:
        if isinstance(value, str):
            result = self[value] = self._rule(value)
            return result
        if self._accepts_numbers:
            return copy_number(value)
        raise WrongValueError("a string")


def copy_number(value: Any) -> Any:
    """Return a finite number, a boolean, or None unchanged. Raises WrongValueError for anything else."""
    if value is None or isinstance(value, int) or (isinstance(value, float) and isfinite(value)):
        return value
    raise WrongValueError("a number or a boolean")


class Copier:
    """Turns the allow-list into one copying function for each type, and keeps track of unknown fields."""

    def __init__(self, names: Names) -> None:
        self.rules = Rules(names)
        self.selectors = Selectors(self.rules)
        self.unknown_fields: Counter[str] = Counter()
        self._names = names
        self._caches: dict[str, CachedRule] = {}
        self._labels: dict[str, tuple[str, CachedRule]] = {}
        self._messages: dict[str, str] = {}
        self._compiled: dict[str, Copy] = {
            "number": copy_number,
            "labels": self._copy_labels,
            "annotations": self._copy_annotations,
            "requirement": self._copy_requirement,
            "attribute_number": self._copy_attribute_number,
            "gates": self._copy_gates,
            "expression": CachedRule(self.selectors.add_expression, False).__getitem__,
            "message": CachedRule(self._add_message, False).__getitem__,
        }

    def rule(self, name: str) -> Copy:
        """Return the function that copies a value according to the rule with this name.

        A capitalized name, such as "PodSpec", is a kind or type in the allow-list. A lowercase name, such as "node",
        is a method of `Rules`, a key of `MAP_RULES`, or one of the special rules in `__init__`.
        """
        if name not in self._compiled:
            if name in MAP_RULES:
                self._compiled[name] = partial(_copy_map, *map(self.rule, MAP_RULES[name]))
            elif name[0].isupper():
                self._compile(name)
            else:
                self._compiled[name] = self._cached_rule(name).__getitem__
        return self._compiled[name]

    def _cached_rule(self, name: str) -> CachedRule:
        if name not in self._caches:
            self._caches[name] = CachedRule(getattr(self.rules, name), name in RULES_THAT_ACCEPT_NUMBERS)
        return self._caches[name]

    def _compile(self, name: str) -> None:
        """Build and register the function that copies one kind or type of the allow-list."""
        kept, dropped = fields_of(TYPES.get(name) or KINDS[name])
        rules: dict[str, Copy] = {}
        known = {*kept, *dropped, *(("apiVersion", "kind", "metadata") if name in KINDS else ())}
        reports_unknown_fields, find_rule = "*" not in dropped, rules.get

        def copy(value: Any) -> Values | None:
            if not isinstance(value, dict):
                if value is None:
                    return None
                raise WrongValueError("an object")
            result = {}
            try:
                for field, item in value.items():
                    rule = find_rule(field)
                    if rule is not None and item is not None:
                        result[field] = [*map(rule, item)] if type(item) is list else rule(item)
            except WrongValueError as error:
                error.path.insert(0, field)
                raise
            # `CachedRule` can't hash a list or a dict, so a TypeError means that a field has one instead of a string.
            except TypeError:
                wrong_type = WrongValueError("a string")
                wrong_type.path.append(field)
                raise wrong_type from None
            if reports_unknown_fields and not known.issuperset(value):
                self.unknown_fields.update(f"{name}.{field}" for field in value if field not in known)
            return result

        def copy_owner(value: Any) -> Values | None:
            result = copy(value)
            if result and value.get("kind") == "ReplicaSet" and isinstance(value.get("name"), str):
                result["name"] = self.rule("replica_set")(value["name"])
            return result

        def copy_status(value: Any) -> Values | None:
            if isinstance(value, dict) and isinstance(conditions := value.get("conditions"), list):
                kept_conditions = [
                    one for one in conditions if _require_object(one).get("type") in CONDITIONS[name]
                ]
                value = {**value, "conditions": kept_conditions or None}
            return copy(value)

        special = {"Owner": copy_owner, **dict.fromkeys(CONDITIONS, copy_status)}
        self._compiled[name] = special.get(name, copy)
        rules.update({field: self.rule(rule) for field, rule in kept.items()})

    def _label_rule(self, key: Any) -> tuple[str, CachedRule]:
        """Return a label's new key, and the rule for its values."""
        if not isinstance(key, str):
            raise WrongValueError("strings as keys")
        self._labels[key] = self.rule("key")(key), self._cached_rule(self.rules.rule_for_label(key))
        return self._labels[key]

    def _copy_labels(self, labels: Any) -> Values:
        result = {}
        for key, value in _require_object(labels).items():
            new_key, values = self._labels.get(key) or self._label_rule(key)
            result[new_key] = values[value]
        return result

    def _copy_requirement(self, requirement: Any) -> Any:
        """Copy an entry of `matchExpressions`. Its values are renamed like those of the label that it tests."""
        result = self.rule("Requirement")(requirement)
        if result and isinstance(result.get("values"), list) and isinstance(requirement.get("key"), str):
            _, values = self._label_rule(requirement["key"])
            result["values"] = [values[value] for value in requirement["values"]]
        return result

    def _copy_annotations(self, annotations: Any) -> Values:
        entries = _require_object(annotations).items()
        return {key: self.rule(ANNOTATIONS[key])(value) for key, value in entries if key in ANNOTATIONS}

    def _copy_attribute_number(self, value: Any) -> int:
        if not isinstance(value, int):
            raise WrongValueError("an integer")
        return self.rules.mask_large_number(value)

    def _copy_gates(self, gates: Any) -> Values:
        # The kubelet package is slow to import, and is seldom needed.
        from kubedev.kubelet.config_file import DIRECTLY_READ_GATES

        return {
            name: copy_number(value)
            for name, value in _require_object(gates).items()
            if name in DIRECTLY_READ_GATES
        }

    def _add_message(self, text: str) -> str:
        self._messages[text] = self._names.deferred_placeholder(lambda: "")
        return self._messages[text]

    def finish(self) -> None:
        """Assign the replacement names, and then work out the selectors and messages that depend on them."""
        names = self._names
        self.rules.label_numbers.choose()
        names.choose()
        self.selectors.finish()
        if self._messages:
            keys, values = self.replacements("key", "resource"), self.replacements("value")
            for text, placeholder in self._messages.items():
                names.resolve(placeholder, anonymize_message(text, names.replacements, keys, values))

    def replacements(self, *rules: str) -> Mapping[str, str]:
        """Return the final replacement for each string that these rules have seen."""
        return {
            old: self._names.fill(new)
            for rule in rules
            for old, new in self._cached_rule(rule).items()
            if old
        }


def _require_object(value: Any) -> dict[Any, Any]:
    if not isinstance(value, dict):
        raise WrongValueError("an object")
    return value


def _copy_map(copy_key: Copy, copy_value: Copy, value: Any) -> Values:
    return {copy_key(key): copy_value(item) for key, item in _require_object(value).items()}
