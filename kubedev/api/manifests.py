"""Load manifests as the API server would: parse them, fill in defaults, validate them, and expand workloads into pods.

If kubedev doesn't model an object's kind, the object is skipped and listed in `Manifests.skipped`. If kubectl would
reject any object, the whole file is rejected, so nothing is half loaded.

Admission needs the cluster's other objects, so it is a separate step in `api.validators.admission`.
"""

import re
from collections import Counter
from collections.abc import Callable, Collection, Iterator, Mapping
from contextlib import contextmanager
from dataclasses import dataclass
from itertools import count
from typing import TypeVar

from kubedev._errors import KubedevError
from kubedev.api.field_reader import FieldError, Fields
from kubedev.api.immutable import replace
from kubedev.api.objects import Node, Pod
from kubedev.api.parsing._invisible import invisible_character_hint
from kubedev.api.parsing.custom_workloads import is_custom_workload, is_suspended, unmodeled_placement
from kubedev.api.parsing.decode_object import (
    DRA_IS_OFF,
    InvalidObjectError,
    _check_claims,
    decode_object,
    object_notes,
    read_custom_workload,
)
from kubedev.api.parsing.kinds import Object, Values, is_dra_api_version, known_type, name_of, version_hint
from kubedev.api.parsing.limits import MAX_MANIFEST_BYTES, InputError, check_pod_count, check_size
from kubedev.api.parsing.pasted_text import Remarks
from kubedev.api.parsing.reader import objects_in, read_documents
from kubedev.api.parsing.yaml_reader import Document, YAMLError, line_of
from kubedev.api.switches import CLAIMS_GATE
from kubedev.api.types.cluster_objects import Workload
from kubedev.api.types.workloads import pod_level_problems

__all__ = ["CONFIGURATIONS", "Loader", "ManifestError", "Manifests", "Object", "Reader", "Skipped", "load"]

Reader = Callable[[Values], object]
"""A function that parses a configuration file. It raises ValueError if the kubelet or scheduler would reject it."""
Key = tuple[str, str, str]
"""An object's kind, namespace, and name."""
T = TypeVar("T")

CONFIGURATIONS = {
    ("kubelet.config.k8s.io/v1beta1", "KubeletConfiguration"): "the kubelet",
    ("kubescheduler.config.k8s.io/v1", "KubeSchedulerConfiguration"): "the scheduler",
}
"""The kinds that are configuration files rather than API objects, and the component that reads each."""
HELM_TEMPLATE = re.compile(r"\{\{.{0,200}?\}\}")
_SYNTAX_HINT = ". Check whether the file is cut off or indented with tabs."


class ManifestError(KubedevError, ValueError):
    """Raised for a manifest that kubectl would reject. Where possible, the message is the one that kubectl prints.

    `document` is the number of the YAML document, counting from 1. It is 0 if the problem concerns the whole file.
    """

    def __init__(self, source: str, document: int, problem: str) -> None:
        super().__init__(f"{source}, document {document}: {problem}" if document else f"{source}: {problem}")
        self.source = source
        self.document = document
        self.problem = problem


@dataclass(frozen=True, slots=True)
class Skipped:
    """An object of a kind that kubedev doesn't model."""

    kind: str
    name: str
    api_version: str


@dataclass(frozen=True, slots=True)
class Manifests:
    """The objects of a manifest, in order. Each workload except a DaemonSet is followed by its pods.

    `notes` describe the fields that were filled in or have no effect. `configurations` holds the parsed kubelet and
    scheduler configurations, as returned by the `readers` that were passed to `load`.
    """

    objects: tuple[Object, ...] = ()
    skipped: tuple[Skipped, ...] = ()
    notes: tuple[str, ...] = ()
    configurations: tuple[object, ...] = ()

    def __repr__(self) -> str:
        descriptions = [f"{type(obj).__name__} {obj.name}" for obj in self.objects]
        remainder = f", and {len(descriptions) - 8} more" if len(descriptions) > 8 else ""
        return f"<Manifests: {', '.join(descriptions[:8]) or 'nothing'}{remainder}>"

    def of_type(self, wanted: type[T]) -> tuple[T, ...]:
        """Return the objects of one type."""
        return tuple(obj for obj in self.objects if isinstance(obj, wanted))

    @property
    def pods(self) -> tuple[Pod, ...]:
        """The pods, including those of workloads."""
        return self.of_type(Pod)

    @property
    def nodes(self) -> tuple[Node, ...]:
        """The nodes."""
        return self.of_type(Node)


def load(
    text: str,
    source: str = "manifest.yaml",
    readers: Mapping[tuple[str, str], Reader] | None = None,
    gates: Collection[str] = (),
) -> Manifests:
    """Parse a manifest, fill in the API server's defaults, and validate its objects.

    In the result, a workload such as a Deployment or Job is followed by the pods that it would create. This function
    doesn't use a cluster, so it skips admission. To admit the objects and add them to a cluster, use `Cluster.apply`.

    Args:
        text: The contents of a YAML or JSON file, which may have several documents.
        source: The file name to use in errors and notes.
        readers: Functions that read configuration files, such as a KubeletConfiguration, by apiVersion and kind.
            A configuration without a reader is skipped.
        gates: The features to turn on in addition to the defaults of Kubernetes 1.32. See `api.versions`.

    Returns:
        A `Manifests`, with the `objects` in order and shortcuts to the `pods` and `nodes`. Its `skipped` lists the
        objects that kubedev doesn't model, and its `notes` say what was filled in or has no effect.

    Raises:
        ManifestError: The text is empty, is too large, isn't valid YAML, or has an object that kubectl would
            reject. This is a subclass of ValueError.
    """
    remarks = Remarks()
    loader = Loader(remarks, readers, gates)
    loader.add(text, source)
    loaded = loader.finish()
    if not (loaded.objects or loaded.skipped or loaded.configurations or remarks.notes):
        raise ManifestError(source, 0, "no objects passed to apply: expected at least one document, got none")
    return replace(loaded, notes=(*remarks.uncertain, *remarks.notes))


@dataclass(frozen=True, slots=True)
class _Location:
    """An object's position in the input.

    `source` is the file name and `text` is the file's content. `path` is the position within the document, such as
    `items[2]`.
    """

    source: str
    text: str
    document: Document
    path: str = ""

    @contextmanager
    def errors(self) -> Iterator[None]:
        """Turn a problem with the object into a ManifestError that has its line number."""
        prefix = f"{self.path}." if self.path else ""
        try:
            yield
        except ManifestError:
            raise
        except InputError as error:
            raise ManifestError(self.source, self.document.number, str(error)) from None
        except InvalidObjectError as error:
            problem = _list_problems(error, lambda field: line_of(self.document, prefix + field))
        except FieldError as error:
            field = error.field if error.field.startswith(self.path) else prefix + error.field
            problem = f"{error}{_at_line(line_of(self.document, field))}"
        except ValueError as error:
            problem = f"{error}{_at_line(line_of(self.document, self.path))}"
        else:
            return
        raise ManifestError(self.source, self.document.number, problem + _template_hint(self.text)) from None


class Loader:
    """Collects the objects of one or more manifests. Call `add` for each file, and then call `finish`.

    Args:
        remarks: Collects the notes and warnings about the input.
        readers: Functions that parse configuration files, as for `load`.
        gates: The features that are on, as for `load`.
        what_if: Whether the objects are only used to predict where pods would run. If so, suspended workloads are
            treated as resumed. Also, if the input has both a workload and an object that it controls, such as a
            ReplicaSet and one of its pods, that object is left out so that it isn't counted twice.
        namespace: The namespace for objects that don't name one.
    """

    def __init__(
        self,
        remarks: Remarks,
        readers: Mapping[tuple[str, str], Reader] | None = None,
        gates: Collection[str] = (),
        what_if: bool = False,
        namespace: str = "",
    ) -> None:
        self._remarks, self._readers, self._gates = remarks, readers or {}, gates
        self._dra_enabled, self._what_if, self._namespace = CLAIMS_GATE in gates, what_if, namespace
        self._loaded: dict[Key, tuple[str, list[Object]]] = {}
        self._controlled: list[tuple[_Location, Values]] = []
        self._skipped: list[Skipped] = []
        self._configurations: list[object] = []
        self._counts: Counter[bool] = Counter()  # True counts pods, and False counts other objects

    def add(self, text: str, source: str) -> None:
        """Load one file. Raises ManifestError."""

        def read_again(changed: str) -> None:
            Loader(Remarks(), self._readers, self._gates, self._what_if, self._namespace)._add(
                changed, source
            )

        try:
            self._add(text, source)
        except ManifestError as error:
            if hint := invisible_character_hint(text, read_again):
                problem = f"{error.problem.removesuffix(_SYNTAX_HINT)}\n  {hint}"
                raise ManifestError(source, error.document, problem) from None
            raise

    def _add(self, text: str, source: str) -> None:
        try:
            check_size(len(text), MAX_MANIFEST_BYTES)
            for document in read_documents(text, source, self._remarks):
                with _Location(source, text, document).errors():
                    for path, values in objects_in(document.value, source, self._remarks):
                        location = _Location(source, text, document, path)
                        with location.errors():
                            if self._what_if and _controller_of(values):
                                self._controlled.append((location, values))
                            else:
                                self._add_object(location, values)
        except InputError as error:
            raise ManifestError(source, 0, str(error)) from None
        except YAMLError as error:
            hint = _template_hint(text)
            if error.is_syntax_error and not hint:
                hint = _SYNTAX_HINT
            raise ManifestError(source, 0, f"error converting YAML to JSON: yaml: {error}{hint}") from None
        except RecursionError:
            raise ManifestError(source, 0, "the YAML is nested too deeply to be a manifest") from None

    def finish(self) -> Manifests:
        """Return everything that was loaded, or raise ManifestError.

        The result's `notes` field is empty, because the notes are in the `remarks` that were passed to the constructor.
        """
        present = {*self._loaded, *(_key_of(values) for _, values in self._controlled)}
        for location, values in self._controlled:
            if _controller_of(values) in present:
                self._remarks.note(
                    f"{location.source} has both workloads and the objects that they own, so kubedev counted only "
                    "the workloads."
                )
            else:
                with location.errors():
                    self._add_object(location, values)
        return Manifests(tuple(self._objects()), tuple(self._skipped), (), tuple(self._configurations))

    def _objects(self) -> Iterator[Object]:
        """Yield the objects, renaming a workload's pod if its name is taken.

        For example, a Deployment and a Job can have the same name, so the names of their pods can collide.
        """
        taken = {(namespace, name) for kind, namespace, name in self._loaded if kind == "Pod"}
        for (kind, _, _), (_, objects) in self._loaded.items():
            for obj in objects:
                if isinstance(obj, Pod) and kind != "Pod":
                    if (obj.namespace, obj.name) in taken:
                        names = (f"{obj.name}-{number}" for number in count(2))
                        name = next(
                            candidate for candidate in names if (obj.namespace, candidate) not in taken
                        )
                        obj = replace(obj, name=name, uid=f"{obj.namespace}/{name}")
                    taken.add((obj.namespace, obj.name))
                yield obj

    def _add_object(self, location: _Location, values: Values) -> None:
        # A prediction is useful even if the cluster doesn't serve this apiVersion, so skip that check.
        object_type = known_type(values, self._dra_enabled, None if self._what_if else self._gates)
        version, kind = values["apiVersion"], values["kind"]
        where, subject = (
            f"{location.source}, document {location.document.number}",
            f"{kind} {name_of(values)}",
        )
        gate_is_off = not self._dra_enabled and is_dra_api_version(version)
        if (version, kind) in self._readers:
            self._configurations.append(self._readers[version, kind](values))
        elif (object_type is not None and not gate_is_off) or is_custom_workload(version, kind):
            values = self._with_name_and_namespace(values)
            self._store(
                location.source, _key_of(values, object_type), self._expand(values, object_type, where)
            )
            if not (self._what_if and kind == "DaemonSet"):  # the caller expands it
                self._remarks.notes.extend(
                    f"{where}: {n}" for n in object_notes(values, self._dra_enabled, self._gates)
                )
        else:
            self._skipped.append(Skipped(kind, name_of(values), version))
            if (version, kind) in CONFIGURATIONS:
                reader = CONFIGURATIONS[version, kind]
                self._remarks.note(
                    f"{where}: {kind} was skipped, because it is a configuration file for {reader}, not an API object"
                )
            elif gate_is_off:
                hint = version_hint(version, kind, self._gates)
                self._remarks.note(f"{where}: {subject} was skipped, because {DRA_IS_OFF}. {hint}")

    def _with_name_and_namespace(self, values: Values) -> Values:
        metadata = Fields.of(values).child("metadata")
        added = {}
        if not metadata.has("name") and metadata.has("generateName"):  # the API server adds random letters
            added["name"] = f"{metadata.text('generateName')}{self._counts.total()}"
        if self._namespace and not metadata.text("namespace"):
            added["namespace"] = self._namespace
        return {**values, "metadata": {**metadata.values, **added}} if added else values

    def _expand(self, values: Values, object_type: type[Object] | None, where: str) -> list[Object]:
        """Return an object followed by the pods and claims that it creates."""
        if object_type is not None and object_type is not Workload:
            return decode_object(values, object_type, self._dra_enabled, self._gates)
        subject = f"{values['kind']} {name_of(values)}"
        if object_type is None:
            if self._what_if:
                _check_claims(values)
            objects: list[Object] = [*read_custom_workload(values, self._dra_enabled, self._gates)]
        else:
            objects = decode_object(values, object_type, self._dra_enabled, self._gates, resume=self._what_if)
            self._check_pod_level_resources(Workload.parse(values), where)
        for setting in unmodeled_placement(values):
            self._remarks.doubt(f"{subject} uses {setting}, which kubedev doesn't model.")
        if is_suspended(values) and self._what_if:
            self._remarks.note(f"{subject} is suspended. kubedev shows what would happen once it is resumed.")
        elif is_suspended(values):
            self._remarks.note(f"{where}: {subject} is suspended, so it has no pods")
            return objects if object_type else []
        elif values["kind"] != "DaemonSet" and self._what_if and not any(isinstance(o, Pod) for o in objects):
            self._remarks.note(f"{subject} has no replicas, so it creates no pods.")
        return objects

    def _check_pod_level_resources(self, workload: Workload, where: str) -> None:
        """Reject invalid pod-level resources in a prediction. Otherwise, add a note, so that old programs still run."""
        if problems := tuple(pod_level_problems(workload, self._gates)):
            error = InvalidObjectError(f'The {workload.kind} "{workload.name}" is invalid:', problems)
            if self._what_if:
                raise error
            reason = _list_problems(error, lambda _field: 0)
            self._remarks.note(f"{where}: kubedev accepts this, but an API server would reject it. {reason}")

    def _store(self, source: str, key: Key, objects: list[Object]) -> None:
        if key in self._loaded:
            earlier_source, replaced = self._loaded[key]
            if earlier_source == source:
                raise ValueError(f'{key[0]} "{key[2]}" already exists. Give each object its own name')
            self._remarks.note(
                f"{key[0]} {key[2]} is in both {earlier_source} and {source}. kubedev used the later one."
            )
            self._counts.subtract(isinstance(obj, Pod) for obj in replaced)
        self._loaded[key] = source, objects
        self._counts.update(isinstance(obj, Pod) for obj in objects)
        check_pod_count(self._counts[True])


def _key_of(values: Values, object_type: type[Object] | None = None) -> Key:
    namespaced = object_type is None or "namespace" in object_type.__dataclass_fields__
    namespace = Fields.of(values).child("metadata").text("namespace", "default") if namespaced else ""
    return str(values.get("kind")), namespace, name_of(values)


def _controller_of(values: Values) -> Key | None:
    """Return the key of the object that controls a pod or workload, or None if it has no controller."""
    if values.get("kind") not in ("Pod", "ReplicaSet", "StatefulSet", "Job"):
        return None
    owners = Fields.of(values).child("metadata").children("ownerReferences")
    owner = next((reference for reference in owners if reference.boolean("controller")), None)
    return (owner.text("kind"), _key_of(values)[1], owner.text("name")) if owner else None


def _at_line(line: int) -> str:
    return f" (line {line})" if line else ""


def _list_problems(error: InvalidObjectError, line_of_field: Callable[[str], int]) -> str:
    """Describe each invalid field, with its line and a hint."""
    sentences = [
        f"{problem}{_at_line(line_of_field(problem.field))}"
        + (f". Hint: {problem.advice}" if problem.advice else "")
        for problem in error.problems
    ]
    if len(sentences) == 1:
        return f"{error.heading} {sentences[0]}"
    return "\n  * ".join((error.heading, *sentences))


def _template_hint(text: str) -> str:
    """Return advice for a text that looks like an unrendered Helm template, or "" for any other text."""
    if match := HELM_TEMPLATE.search(text):
        line = text.count("\n", 0, match.start()) + 1
        return f"\n  line {line} has the template {match[0]}. Render the chart first, with `helm template CHART`."
    return ""
