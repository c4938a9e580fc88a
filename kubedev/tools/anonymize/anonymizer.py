"""Anonymize the objects in a dump together, so that each name gets the same replacement everywhere.

A dump is a saved copy of a cluster's objects. Only the kinds and fields on the allow-list (`allow_list.py`) are kept.

The goal is that `kubedev why` reaches the same verdict (whether and where a pod fits) on the anonymized dump. If
anonymizing removes something that could affect the verdict, the output includes a sentence that says so. Such a
sentence is called a doubt, and `kubedev why` shows it as a warning.
"""

import json
from collections import Counter
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from typing import Any

from kubedev.api.parsing.skipped_kinds import ADMISSION_KINDS
from kubedev.tools.anonymize.allow_list import KINDS
from kubedev.tools.anonymize.copier import Copier
from kubedev.tools.anonymize.names import Names
from kubedev.tools.anonymize.public_names import API_VERSIONS, words
from kubedev.tools.anonymize.rules import WrongValueError
from kubedev.tools.dump.skipped_objects import WEBHOOK_GROUPS
from kubedev.tools.dump.sources import DumpError

__all__ = ["Anonymizer", "anonymized", "is_on_allow_list"]

Values = Mapping[str, Any]
NOTES_HEADER = {"apiVersion": "kubedev/v1", "kind": "AnonymizerNotes", "metadata": {"name": "notes"}}
"""The start of the extra object that carries the doubts in the anonymized dump."""
SCHEDULING_GROUPS = ("resource.k8s.io", "scheduling.", "kueue.", "volcano.sh", "topology.node.k8s.io")
"""If an object's API group contains one of these strings, leaving the object out might change a verdict."""
CONFIGURATIONS = words("KubeSchedulerConfiguration KubeletConfiguration")
MAX_STATEFUL_SET_REPLICAS = 1000
"""`_derive_claim_names` registers volume claim names for at most this many replicas of each StatefulSet."""


def _json_encoder() -> Callable[[Any], str]:
    """Return a function that encodes compact JSON. For speed, it uses msgspec if that is installed."""
    try:
        import msgspec
    except ImportError:
        return json.JSONEncoder(separators=(",", ":")).encode
    encode = msgspec.json.Encoder().encode
    return lambda value: encode(value).decode()


def is_on_allow_list(obj: Values) -> bool:
    """Return whether the allow-list covers this object."""
    version, kind = str(obj.get("apiVersion") or "v1"), str(obj.get("kind"))
    has_metadata = isinstance(obj.get("metadata"), Mapping) or kind in CONFIGURATIONS
    return kind in KINDS and version in API_VERSIONS and has_metadata


def _can_affect_scheduling(version: str, kind: str, obj: Values) -> bool:
    """Return whether leaving out this object, which isn't on the allow-list, might change a verdict."""
    metadata = obj.get("metadata")
    metadata = metadata if isinstance(metadata, Mapping) else {}
    is_manifest = "spec" in obj and not metadata.get("resourceVersion")
    configures_scheduler = kind == "ConfigMap" and "sched" in str(metadata.get("name"))
    has_scheduling_rules = kind in ADMISSION_KINDS or any(
        group in version for group in (*SCHEDULING_GROUPS, *WEBHOOK_GROUPS)
    )
    return kind in KINDS or is_manifest or configures_scheduler or has_scheduling_rules


class Anonymizer:
    """Replaces private strings consistently. Call `add` for every object, then `finish`, and then `lines`."""

    def __init__(self) -> None:
        self._names = Names()
        self._copier = Copier(self._names)
        self._encode = _json_encoder()
        self._objects: list[str | dict[str, Any]] = []
        self._doubts: list[str] = []
        self._replacements: Mapping[str, str] | None = None

    def __len__(self) -> int:
        return len(self._objects)

    def add(self, obj: Values) -> bool:
        """Add an object, and return whether it is kept. Raises DumpError if it is malformed."""
        version, kind = str(obj.get("apiVersion") or "v1"), str(obj.get("kind"))
        if not is_on_allow_list(obj):
            if kind == NOTES_HEADER["kind"]:
                if obj.get("doubts"):
                    self._doubts.append(
                        "The input had already been anonymized, and that earlier run left something out."
                    )
            elif _can_affect_scheduling(version, kind, obj):
                self._doubts.append("Some objects that can affect scheduling were left out.")
            return False
        try:
            copy = {"apiVersion": version, "kind": kind, **self._copier.rule(kind)(dict(obj))}
        except WrongValueError as error:
            where = f"{kind} {obj.get('metadata', {}).get('name', '')}".strip()
            raise DumpError(f"{where}: {'.'.join(error.path)}: expected {error}") from None
        except RecursionError:
            raise DumpError(f"a {kind} is nested too deeply") from None
        self._derive_claim_names(kind, obj)
        if kind == "ResourceSlice":
            self._copier.selectors.add_slice(obj, copy)
            self._objects.append(copy)  # not encoded yet, because CEL selectors may add attributes
        else:
            self._objects.append(self._encode(copy))
        return True

    def _derive_claim_names(self, kind: str, obj: Values) -> None:
        """Register the names of generated volume claims, so that they still match their pods after renaming.

        Kubernetes names an ephemeral volume's claim `POD-VOLUME`, and a StatefulSet's claim `TEMPLATE-SET-ORDINAL`.
        """
        spec = obj.get("spec")
        if kind not in ("Pod", "StatefulSet") or not isinstance(spec, dict):
            return
        owner = str(obj["metadata"].get("name") or "")
        for volume in _objects_in_list(spec.get("volumes")):
            if "ephemeral" in volume and owner and volume.get("name"):
                self._names.register_derived_name(owner, str(volume["name"]))
        for template in _objects_in_list(spec.get("volumeClaimTemplates")):
            metadata, replicas = template.get("metadata"), spec.get("replicas")
            if owner and isinstance(metadata, dict) and metadata.get("name"):
                for ordinal in range(
                    min(replicas if isinstance(replicas, int) else 1, MAX_STATEFUL_SET_REPLICAS)
                ):
                    self._names.register_derived_name(str(metadata["name"]), owner, f"-{ordinal}")

    def add_doubt(self, sentence: str) -> None:
        """Record a reason why the verdict might change. It goes into the output, so it must contain nothing private."""
        self._doubts.append(sentence)

    def finish(self) -> None:
        """Choose the replacements. No object can be added afterward."""
        self._copier.finish()

    def learn(self, objects: Iterable[Values]) -> None:
        """Add all these objects, and then choose the replacements."""
        for obj in objects:
            self.add(obj)
        self.finish()

    def lines(self, omits_namespaces: bool = False) -> Iterator[str]:
        """Yield each anonymized object as one line of JSON, followed by the doubts if there are any.

        `omits_namespaces` records that the input was a partial `cluster-info dump`, which the copy wouldn't show.
        """
        for one in self._objects:
            yield self._names.fill(one if isinstance(one, str) else self._encode(one))
        sentences = [
            f"This dump was anonymized, which may have changed the verdict. {one}" for one in self.doubts
        ]
        if omits_namespaces:
            yield self._encode({**NOTES_HEADER, "doubts": sentences, "omitsNamespaces": True})
        elif sentences:
            yield self._encode({**NOTES_HEADER, "doubts": sentences})

    @property
    def unknown_fields(self) -> Counter[str]:
        """The unknown fields that were left out, as `Type.field`. Their names may be private."""
        return self._copier.unknown_fields

    @property
    def precomputed_selectors(self) -> int:
        """The number of CEL selectors that were replaced by their precomputed result for each device."""
        return self._copier.selectors.precomputed_count

    @property
    def doubts(self) -> list[str]:
        """The reasons why the verdict might have changed. They contain nothing private."""
        unknown = ["Fields that kubedev doesn't know were left out."] if self.unknown_fields else []
        found = [*unknown, *self._doubts, *self._names.problems, *self._copier.selectors.problems]
        return list(dict.fromkeys(found))

    def name(self, text: str) -> str:
        """Return the replacement for a name, key or value, or the string itself if it has none."""
        if self._replacements is None:
            self._replacements = self._copier.replacements("value", "key", "resource", "replica_set", "pod")
        if (
            text in self._names.replacements
            and "/" not in text
            and not self._replacements.get(text, "").count("-")
        ):
            return self._names.replacements[text]
        return self._replacements.get(text) or self._names.name(text)


def _objects_in_list(value: Any) -> list[dict[str, Any]]:
    """Return the items of a list that are objects, or an empty list if the value isn't a list."""
    return [one for one in value if isinstance(one, dict)] if isinstance(value, list) else []


def anonymized(objects: Sequence[Values]) -> tuple[dict[str, Any], Anonymizer]:
    """Return a Kubernetes `List` of the anonymized objects, and the `Anonymizer`, which can look up their new names."""
    anonymizer = Anonymizer()
    anonymizer.learn(objects)
    return {
        "apiVersion": "v1",
        "kind": "List",
        "items": list(map(json.loads, anonymizer.lines())),
    }, anonymizer
