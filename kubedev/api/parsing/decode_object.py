"""Decode one object of a manifest as the API server would: parse it, fill in its defaults, and validate it."""

from collections.abc import Collection, Iterable, Iterator
from contextlib import contextmanager
from dataclasses import replace

from kubedev._errors import KubedevError
from kubedev.api.defaults import (
    default_namespace,
    default_node,
    default_pod,
    is_from_api_server,
    without_claims,
)
from kubedev.api.field_errors import Problem
from kubedev.api.field_reader import FieldError, Fields
from kubedev.api.objects import Node, Pod
from kubedev.api.parsing.custom_workloads import _claim_names, pod_groups
from kubedev.api.parsing.kinds import TYPES, Object, Values, name_of
from kubedev.api.parsing.limits import check_pod_count
from kubedev.api.parsing.unknown_fields import FIELDS, unknown_fields
from kubedev.api.parsing.workload_fields import unknown_workload_fields
from kubedev.api.switches import CLAIMS_GATE
from kubedev.api.types._config_map import ConfigMap
from kubedev.api.types._resource_quota import ResourceQuota, quota_notes, quota_problems
from kubedev.api.types._workload_settings import (
    CONTROLLERS,
    ignored_settings,
    is_controlled,
    settings_problems,
)
from kubedev.api.types.cluster_objects import Namespace, Workload
from kubedev.api.types.resource_claims import DeviceObject
from kubedev.api.types.storage import StorageObject
from kubedev.api.types.workloads import (
    pod_from_template,
    pods_of,
    validate_workload,
    volume_claims_of,
    workload_spec,
)
from kubedev.api.validators.pods_and_nodes import metadata_problems, validate_node, validate_pod
from kubedev.api.validators.resource_admission import dra_object_notes, implicit_resource_notes
from kubedev.api.validators.resource_claims import default_device_object, validate_device_object
from kubedev.api.validators.storage import default_storage, validate_storage
from kubedev.api.versions import POD_LEVEL_RESOURCES

__all__ = [
    "DRA_IS_OFF",
    "InvalidObjectError",
    "decode_object",
    "object_notes",
    "read_custom_workload",
    "with_defaults",
]

DRA_IS_OFF = f"the feature gate {CLAIMS_GATE} is off (the default in v1.32)"
NAME_REQUIRED = Problem("metadata.name", "Required value: name or generateName is required")


class InvalidObjectError(KubedevError, ValueError):
    """Raised for an object that the API server would reject.

    `heading` is the first line of the message, such as `The Pod "web" is invalid:`. `problems` lists the invalid
    fields.
    """

    def __init__(self, heading: str, problems: tuple[Problem, ...]) -> None:
        super().__init__(heading)
        self.heading = heading
        self.problems = problems


def decode_object(
    values: Values,
    object_type: type[Object],
    dra_enabled: bool,
    gates: Collection[str] = (),
    resume: bool = False,
) -> list[Object]:
    """Parse an object, fill in its defaults, and validate it. Raises InvalidObjectError if it is invalid.

    The result is the object, followed by the PersistentVolumeClaims and pods that it creates. `dra_enabled` says
    whether Dynamic Resource Allocation is on. If `resume` is true, even a suspended Job gets its pods. In a cluster
    with controllers, a workload comes without its pods, because its controller creates them.
    """
    with _rejecting_wrong_types(values):
        obj = object_type.parse(values)
        if isinstance(obj, Pod) and not dra_enabled:
            obj = without_claims(obj)
        obj = with_defaults(obj, gates)
        _reject_if_any(values, _problems(obj, values, dra_enabled, gates))
        if not isinstance(obj, Workload):
            return [obj]
        if is_controlled(obj.kind, gates):
            list(volume_claims_of(obj, [pod_from_template(obj, 0)]))  # raises FieldError for a wrong type
            return [obj]
        pods = [
            default_pod(pod if dra_enabled else without_claims(pod), gates) for pod in pods_of(obj, resume)
        ]
        return [obj, *map(default_storage, volume_claims_of(obj, pods)), *pods]


def read_custom_workload(values: Values, dra_enabled: bool, gates: Collection[str]) -> list[Pod]:
    """Return the pods that an operator would create for a custom resource. Raises InvalidObjectError or InputError."""
    pods: list[Pod] = []
    with _rejecting_wrong_types(values):
        _reject_if_any(values, () if name_of(values) else (NAME_REQUIRED,))
        groups = pod_groups(values)
        check_pod_count(sum(group.count for group in groups))
        for group in groups:
            pod, template = group.template_pod(Fields.of(values)), group.template
            pod = default_pod(pod if dra_enabled else without_claims(pod), gates)
            problems = (
                replace(problem, field=template.path_of(problem.field)) for problem in validate_pod(pod)
            )
            unknown = (
                ()
                if is_from_api_server(values)
                else unknown_fields(template.values, "PodTemplate", template.path, gates=gates)
            )
            _reject_if_any(values, (*unknown, *problems))
            pods += group.numbered_pods(pod)
    return pods


def _check_claims(values: Values) -> None:
    """Raise InvalidObjectError if a custom resource's claim templates have the wrong type."""
    with _rejecting_wrong_types(values):
        _claim_names(Fields.of(values))


def with_defaults(obj: Object, gates: Collection[str] = ()) -> Object:
    """Fill in the defaults that the API server gives an object of any kind."""
    if isinstance(obj, Pod):
        return default_pod(obj, gates)
    if isinstance(obj, Node):
        return default_node(obj)
    if isinstance(obj, StorageObject):
        return default_storage(obj)
    if isinstance(obj, DeviceObject):
        return default_device_object(obj, gates)
    return default_namespace(obj) if isinstance(obj, Namespace) else obj


def _problems(obj: Object, values: Values, dra_enabled: bool, gates: Collection[str]) -> Iterator[Problem]:
    # An object from a real API server may have fields that are too new for kubedev, so don't report them as typos.
    if values["kind"] in FIELDS and not is_from_api_server(values):
        yield from unknown_fields(values, values["kind"], gates=gates)
    if isinstance(obj, Pod):
        yield from validate_pod(obj)
    elif isinstance(obj, Node):
        yield from validate_node(obj)
    elif isinstance(obj, Workload):
        yield from validate_workload(obj, dra_enabled, gates)
        if is_controlled(obj.kind, gates):
            unknown = unknown_workload_fields(obj.kind, Fields.of(values).child("spec"))
            yield from (Problem(path, "unknown field") for path in unknown)
            yield from settings_problems(obj)
    elif isinstance(obj, ResourceQuota) and obj.name:
        yield from quota_problems(obj)
    elif isinstance(obj, StorageObject):
        yield from validate_storage(obj)
    elif isinstance(obj, DeviceObject):
        yield from validate_device_object(obj, gates)
    elif isinstance(obj, ConfigMap):
        yield from metadata_problems(obj.name, obj.namespace, obj.labels)
        yield from obj.problems()
    elif not obj.name:
        yield NAME_REQUIRED


def _reject_if_any(values: Values, problems: Iterable[Problem]) -> None:
    """Raise InvalidObjectError if there are any problems."""
    if problems := tuple(problems):
        raise InvalidObjectError(f'The {values["kind"]} "{name_of(values)}" is invalid:', problems) from None


@contextmanager
def _rejecting_wrong_types(values: Values) -> Iterator[None]:
    """Report a field of the wrong type like any other invalid field."""
    try:
        yield
    except FieldError as error:
        _reject_if_any(values, (Problem(error.field, error.problem),))


def object_notes(values: Values, dra_enabled: bool, gates: Collection[str] = ()) -> Iterator[str]:
    """Yield notes that tell the user what kubedev assumed about an object, and which of its fields kubedev ignores."""
    spec, subject = Fields.of(values).child("spec"), f"{values['kind']} {name_of(values)}"
    pod = _pod_spec(values)
    if pod.has("resourceClaims") and not dra_enabled:
        yield f"{subject} has resourceClaims, which are ignored because {DRA_IS_OFF}"
    yield from assumption_notes(values, gates)
    account = pod.text("serviceAccountName") or pod.text("serviceAccount")
    if account not in ("", "default"):
        yield f"{subject} uses the service account {account}, but kubedev doesn't check that it exists"
    if pod.has("resources") and POD_LEVEL_RESOURCES not in gates:
        yield f"{subject} has pod-level resources, which are ignored before Kubernetes 1.34"
    if pod.has("hostnameOverride"):
        yield f"{subject} has a hostnameOverride, which kubedev ignores"
    if _has_restart_rules(pod):
        yield f"{subject} has a container with its own restart policy or rules, which kubedev ignores"
    if is_controlled(values["kind"], gates):
        yield from (
            f"{subject} sets {name}, which kubedev ignores" for name in ignored_settings(values["kind"], spec)
        )
    if values["kind"] == "CronJob" and CONTROLLERS in gates:
        yield f"{subject} runs once, right away, because kubedev doesn't simulate its schedule"
    if values["kind"] == "DaemonSet":
        yield f"{subject} creates one pod on each node that it can run on"


def assumption_notes(values: Values, gates: Collection[str]) -> Iterator[str]:
    """Yield the notes that kubectl prints too. For ignored fields, it has `api._field_support` instead."""
    status, subject = Fields.of(values).child("status"), f"{values['kind']} {name_of(values)}"
    if values["kind"] == "Node" and not status.has("allocatable"):
        if status.has("capacity"):
            yield f"{subject} has no status.allocatable, so kubedev treats its whole capacity as allocatable"
        else:
            yield f"{subject} has neither capacity nor allocatable, so no pod fits until its kubelet reports them"
    yield from dra_object_notes(values, gates)
    if values["kind"] != "Pod":
        yield from implicit_resource_notes(subject, _pod_spec(values))
    if values["kind"] == "PodDisruptionBudget" and not status.has("disruptionsAllowed"):
        reader = "kubedev's preemption" if CONTROLLERS in gates else "kubedev"  # kubectl computes the status.
        yield f"{subject} has no status.disruptionsAllowed, so {reader} assumes that it allows no disruptions"
    if values["kind"] == "StatefulSet":
        for claim in Fields.of(values).child("spec").children("volumeClaimTemplates"):
            if not name_of(claim.values):
                yield f"{subject} needs a name in {claim.path}.metadata. Without one, its pods only exist in kubedev"
    if values["kind"] == "ResourceQuota":
        yield from quota_notes(ResourceQuota.parse(values))


def _pod_spec(values: Values) -> Fields:
    """Return the spec of a pod, or of a workload's pod template. For other kinds, the result is empty."""
    if TYPES.get((values["apiVersion"], values["kind"])) is Workload:
        return workload_spec(Workload.parse(values)).child("template").child("spec")
    return Fields.of(values if values["kind"] == "Pod" else {}).child("spec")


def _has_restart_rules(spec: Fields) -> bool:
    """Return whether a container has restart settings other than the `restartPolicy: Always` of a sidecar."""
    return any(
        one.has("restartPolicyRules") or one.text("restartPolicy") not in usual
        for part, usual in (("containers", ("",)), ("initContainers", ("", "Always")))
        for one in spec.children(part)
    )
