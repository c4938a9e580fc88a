"""Find the mistakes that people often make in fields that the simulator doesn't need. Only kubectl rejects these.

The messages are the API server's. Its rules for less common mistakes are left out.

Go: `pkg/apis/core/validation/validation.go`, and the same file for `apps`, `batch`, `policy` and `scheduling`.
"""

import re
from collections.abc import Callable, Collection, Iterable, Mapping

from kubedev.api import names
from kubedev.api._schema import FIELD_NAMES, SCHEMA, walk
from kubedev.api.field_errors import (
    Problem,
    Problems,
    duplicate,
    forbidden,
    go_value,
    invalid,
    invalid_each,
    required,
    too_long,
    unsupported,
)
from kubedev.api.field_reader import Fields
from kubedev.api.matching.label_selector import from_label_selector
from kubedev.api.objects import Manifest
from kubedev.api.parsing.unknown_fields import unknown_fields
from kubedev.api.selectors import LabelSelector
from kubedev.api.types._workload_settings import CONTROLLED_KINDS, settings_of, settings_problems
from kubedev.api.types.cluster_objects import Workload
from kubedev.api.types.workloads import (
    KINDS_WITH_SELECTOR,
    pod_from_template,
    pod_level_problems,
    template_path,
    workload_spec,
)
from kubedev.api.validators.pods_and_nodes import MAX_PORT, QUOTA_RESOURCES
from kubedev.api.validators.scheduling import label_selector_problems

NAME_FORMATS = {"label": names.dns_label_problems, "subdomain": names.dns_subdomain_problems}
HANDLERS = ("exec", "httpGet", "tcpSocket", "grpc", "sleep")
VALUE_SOURCES = ("fieldRef", "resourceFieldRef", "configMapKeyRef", "secretKeyRef")
POD_FIELD = re.compile(
    r"metadata\.(name|namespace|uid|(labels|annotations)\['.+'\])|spec\.(nodeName|serviceAccountName|host)"
    r"|status\.(hostIP|podIP)s?"
)
RESOURCE_FIELDS = sorted(QUOTA_RESOURCES)
SERVICE_NAME_ERROR = (
    "a DNS-1035 label must consist of lower case alphanumeric characters or '-', start with an alphabetic "
    "character, and end with an alphanumeric character (e.g. 'my-name',  or 'abc-123', regex used for "
    "validation is '[a-z]([-a-z0-9]*[a-z0-9])?')"
)
JOB_LABELS = ("controller-uid", "job-name")
NODE_PORTS = range(30000, 32768)
MAX_ANNOTATION_BYTES = 256 << 10
MAX_CRON_JOB_NAME = 52


def strict_problems(manifest: Manifest, gates: Collection[str]) -> Problems:
    """Yield a manifest's unknown fields and common mistakes. Raises FieldError if a field has the wrong type."""
    kind = manifest["kind"]
    parts = list(walk(Fields.of(manifest), kind))
    yield from unknown_fields(manifest, kind, gates=gates, types=FIELD_NAMES)
    yield from _name_problems(kind, Fields.of(manifest).child("metadata").text("name"))
    for type_name, fields in parts:
        for key, field in SCHEMA[type_name].items():
            value, choices = fields.values.get(key), field.type.split("|")
            if field.is_required and not value:
                yield required(fields.path_of(key))
            elif value and len(choices) > 1 and value not in choices:
                yield unsupported(fields.path_of(key), value, choices)
            elif value and field.type in NAME_FORMATS:
                yield from invalid_each(fields.path_of(key), value, NAME_FORMATS[field.type](value))
        if type_name in CHECKS:
            yield from CHECKS[type_name](fields)
    if kind in (*CONTROLLED_KINDS, "CronJob"):
        yield from _workload_problems(Workload.parse(manifest), gates)
    elif kind == "Service" and not Fields.of(manifest).has("spec"):
        yield required("spec.ports")
    elif kind == "Pod":
        yield from _mount_problems(Fields.of(manifest).child("spec"), ())


def _name_problems(kind: str, name: str) -> Problems:
    if kind == "Service":
        problems = names.length_and_pattern_problems(name, f"(?=[a-z]){names.LABEL}", 63, SERVICE_NAME_ERROR)
    elif kind in ("Namespace", "StatefulSet"):
        problems = names.dns_label_problems(name)
    elif kind == "CronJob" and len(name) > MAX_CRON_JOB_NAME:
        problems = [f"must be no more than {MAX_CRON_JOB_NAME} characters"]
    else:
        problems = [] if kind in ("PodDisruptionBudget", "CSIDriver") else names.dns_subdomain_problems(name)
    return invalid_each("metadata.name", name, problems if name else ())


def _metadata_problems(metadata: Fields) -> Problems:
    yield from _label_problems(metadata, "labels")
    for key in metadata.text_map("annotations"):
        yield from invalid_each(
            metadata.path_of("annotations"), key, names.qualified_name_problems(key.lower())
        )
    path = metadata.path_of("annotations").replace("template.metadata", "template")
    yield from annotation_size_problems(metadata.text_map("annotations"), path)


def annotation_size_problems(annotations: Mapping[str, str], path: str) -> Problems:
    """Yield a problem if an object's annotations are too large together. Go: `ValidateAnnotationsSize`."""
    if (
        len("".join(key + value for key, value in annotations.items()).encode(errors="replace"))
        > MAX_ANNOTATION_BYTES
    ):
        yield too_long(path, MAX_ANNOTATION_BYTES)


def _label_problems(fields: Fields, part: str) -> Problems:
    for key, value in fields.text_map(part).items():
        yield from invalid_each(fields.path_of(part), key, names.qualified_name_problems(key))
        yield from invalid_each(fields.path_of(part), value, names.label_value_problems(value))


def _workload_problems(workload: Workload, gates: Collection[str]) -> Problems:
    spec, path, kind = workload_spec(workload), template_path(workload), workload.kind
    pod = pod_from_template(workload, 0)
    yield from pod_level_problems(workload, gates)
    claims = [claim.child("metadata").text("name") for claim in spec.children("volumeClaimTemplates")]
    yield from _mount_problems(spec.child("template").child("spec"), claims)
    if kind in CONTROLLED_KINDS:
        yield from settings_problems(workload)
    if kind == "Job":
        yield from _job_name_problems(workload)
    if kind not in ("Job", "CronJob") and spec.child("template").child("spec").has("activeDeadlineSeconds"):
        owner = "ReplicaSet" if kind == "Deployment" else kind
        detail = f"activeDeadlineSeconds in {owner} is not Supported"
        yield forbidden(f"{path}.spec.activeDeadlineSeconds", detail, "use a Job or a bare Pod")
    selector = workload.selector
    if kind in KINDS_WITH_SELECTOR and selector is not None:
        if problems := list(label_selector_problems(selector, "spec.selector")):
            yield from problems
        elif not (selector.match_labels or selector.match_expressions):
            detail = f"Invalid value: ...: empty selector is invalid for {kind.lower()}"
            yield Problem("spec.selector", detail, "repeat the template's labels under matchLabels")
        elif not from_label_selector(selector).matches(pod.labels):
            detail = "`selector` does not match template `labels`"
            yield invalid(f"{path}.metadata.labels", dict(pod.labels), detail)


def _job_name_problems(job: Workload) -> Problems:
    """Check that a Job's name fits into its pods' labels, and into the hostnames of an Indexed Job."""
    if not workload_spec(job).boolean("manualSelector") and len(job.name) > names.MAX_NAME:
        yield from invalid_each("spec.template.labels", job.name, names.label_value_problems(job.name))
    if settings_of(job).completion_mode == "Indexed" and (completions := settings_of(job).completions):
        last = f"{job.name}-{completions - 1}"
        if names.dns_label_problems(last):
            yield invalid(
                "metadata.name", job.name, f"will not able to create pod with invalid DNS label: {last}"
            )


def _stateful_strategy_problems(strategy: Fields) -> Problems:
    if strategy.text("type") == "OnDelete" and strategy.has("rollingUpdate"):
        detail = "Invalid value: ...: only allowed for updateStrategy 'RollingUpdate'"
        yield Problem(strategy.path_of("rollingUpdate"), detail, "set rollingUpdate to null")


def _job_problems(spec: Fields) -> Problems:
    selector = spec.child("selector").text_map("matchLabels")
    if not spec.boolean("manualSelector") and any(not key.endswith(JOB_LABELS) for key in selector):
        detail = "Invalid value: ...: `selector` not auto-generated"
        yield Problem(spec.path_of("selector"), detail, "remove the selector, because a Job gets its own")


def _pod_problems(spec: Fields) -> Problems:
    if not 0 < (seconds := spec.integer("activeDeadlineSeconds", 1, bits=64)) < 1 << 31:
        yield invalid(
            spec.path_of("activeDeadlineSeconds"), seconds, "must be between 1 and 2147483647, inclusive"
        )
    if spec.items("ephemeralContainers"):
        detail = "cannot be set on create; use the ephemeralcontainers updates instead"
        yield forbidden(spec.path_of("ephemeralContainers"), detail)
    yield from _duplicates(spec.children("volumes"), "name")
    for container in spec.children("initContainers"):
        for key in filter(container.has, ("lifecycle", "livenessProbe", "readinessProbe", "startupProbe")):
            if container.text("restartPolicy") != "Always":
                detail = "may not be set for init containers without restartPolicy=Always"
                yield forbidden(container.path_of(key), detail)


def _mount_problems(spec: Fields, claim_names: Iterable[str]) -> Problems:
    volumes = [*claim_names, *(volume.text("name") for volume in spec.children("volumes"))]
    advice = f"the pod's volumes are: {', '.join(volumes) or 'none'}"
    for container in (*spec.children("containers"), *spec.children("initContainers")):
        paths = set()
        for mount in container.children("volumeMounts"):
            if (name := mount.text("name")) not in volumes:
                yield Problem(mount.path_of("name"), f"Not found: {go_value(name)}", advice)
            if (path := mount.text("mountPath")) in paths:
                yield invalid(mount.path_of("mountPath"), path, "must be unique")
            paths.add(path)


def _duplicates(items: Iterable[Fields], key: str) -> Problems:
    seen = set()
    for item in items:
        if (value := item.text(key)) and value in seen:
            yield duplicate(item.path_of(key), value)
        seen.add(value)


def _volume_problems(volume: Fields) -> Problems:
    sources = sorted(key for key in SCHEMA["Volume"] if key != "name" and volume.has(key))
    if len(sources) > 1:
        advice = f"Keep only one of {' and '.join(sources)}. In a patch, set the other to null."
        yield forbidden(volume.path_of(sources[-1]), "may not specify more than 1 volume type", advice)


def _security_problems(context: Fields) -> Problems:
    if context.boolean("privileged") and context.values.get("allowPrivilegeEscalation") is False:
        detail = "cannot set `allowPrivilegeEscalation` to false and `privileged` to true"
        yield Problem(context.path, f"Invalid value: ...: {detail}")


def _variable_problems(variable: Fields) -> Problems:
    if not variable.has("valueFrom"):
        return
    source = variable.child("valueFrom")
    if (count := sum(map(source.has, VALUE_SOURCES))) == 0:
        detail = "must specify one of: `fieldRef`, `resourceFieldRef`, `configMapKeyRef` or `secretKeyRef`"
        yield invalid(source.path, "", detail)
    elif variable.text("value"):
        yield invalid(source.path, "", "may not be specified when `value` is not empty")
    elif count > 1:
        yield invalid(source.path, "", "may not have more than one field specified at a time")
    if (path := source.child("fieldRef").text("fieldPath")) and not POD_FIELD.fullmatch(path):
        detail = f"error converting fieldPath: field label not supported: {path}"
        yield invalid(source.path_of("fieldRef.fieldPath"), path, detail)
    resource = source.child("resourceFieldRef").text("resource")
    if resource not in ("", *RESOURCE_FIELDS) and ".hugepages-" not in resource:
        yield unsupported(source.path_of("resourceFieldRef.resource"), resource, RESOURCE_FIELDS)


def _env_source_problems(source: Fields) -> Problems:
    if source.has("configMapRef") == source.has("secretRef"):
        detail = "must specify one of: `configMapRef` or `secretRef`"
        detail = "may not have more than one field specified at a time" if source.has("secretRef") else detail
        yield invalid(source.path.rpartition("[")[0], "", detail)


def _handler_problems(probe: Fields) -> Problems:
    handlers = [probe.child(key) for key in HANDLERS if probe.has(key)]
    if not handlers:
        yield required(probe.path, "must specify a handler type")
    yield from (forbidden(extra.path, "may not specify more than 1 handler type") for extra in handlers[1:])
    for key in filter(probe.has, ("httpGet", "tcpSocket", "grpc")):
        yield from _port_problems(probe.child(key), "port")


def _port_problems(fields: Fields, key: str) -> Problems:
    """Check a port's number, or its name if it is a string. Go: `ValidatePortNumOrName`."""
    port, path = fields.values.get(key) or 0, fields.path_of(key)
    if not isinstance(port, str):
        if not 0 < port <= MAX_PORT:
            yield invalid(path, port, f"must be between 1 and {MAX_PORT}, inclusive")
    elif len(port) > 15:
        yield invalid(path, port, "must be no more than 15 characters")
    elif not re.fullmatch("[-a-z0-9]+", port):
        yield invalid(path, port, "must contain only alpha-numeric characters (a-z, 0-9), and hyphens (-)")
    elif not re.search("[a-z]", port):
        yield invalid(path, port, "must contain at least one letter (a-z)", "write a number without quotes")


def _container_problems(container: Fields) -> Problems:
    yield from _duplicates(ports := container.children("ports"), "name")
    for port in ports:
        if port.text("name"):
            yield from _port_problems(port, "name")


def _service_problems(spec: Fields) -> Problems:
    ports, service_type = spec.children("ports"), spec.text("type", "ClusterIP")
    if not ports and service_type != "ExternalName" and spec.text("clusterIP") != "None":
        yield required("spec.ports")
    yield from _label_problems(spec, "selector")
    yield from _duplicates(ports, "name")
    for port in ports:
        if len(ports) > 1 and not port.text("name"):
            yield required(port.path_of("name"))
        yield from _port_problems(port, "port")
        if port.values.get("targetPort"):
            yield from _port_problems(port, "targetPort")
        if (number := port.integer("nodePort")) and service_type == "ClusterIP":
            yield forbidden(port.path_of("nodePort"), "may not be used when `type` is 'ClusterIP'")
        elif number and number not in NODE_PORTS:
            detail = "provided port is not in the valid range. The range of valid ports is 30000-32767"
            yield invalid(port.path_of("nodePort"), number, detail)


def _budget_problems(spec: Fields) -> Problems:
    limits = list(filter(spec.has, ("minAvailable", "maxUnavailable")))
    if len(limits) > 1:
        message = "Invalid value: ...: minAvailable and maxUnavailable cannot be both set"
        yield Problem("spec", message, "Remove one of them. In a patch, set it to null.")
    for key in limits:
        value = spec.values[key]
        if not re.fullmatch("(100|[0-9]{1,2})%" if isinstance(value, str) else "[0-9]+", str(value)):
            detail = "must be a number of pods without quotes, or a percentage up to 100%"
            yield invalid(spec.path_of(key), value, detail)
    yield from label_selector_problems(LabelSelector.read(spec, "selector"), "spec.selector")


def _priority_problems(priority_class: Fields) -> Problems:
    is_system = priority_class.child("metadata").text("name").startswith("system-")
    if priority_class.integer("value") > 10**9 and not is_system:
        yield forbidden("value", "maximum allowed value of a user defined priority is 1000000000")


def _schedule_problems(spec: Fields) -> Problems:
    words = (schedule := spec.text("schedule")).split()
    if words and len(words) != 5 and not schedule.startswith("@"):
        detail = f"expected exactly 5 fields, found {len(words)}: [{' '.join(words)}]"
        yield invalid("spec.schedule", schedule, detail)


CHECKS: dict[str, Callable[[Fields], Problems]] = {
    "ObjectMeta": _metadata_problems,
    "PodSpec": _pod_problems,
    "Volume": _volume_problems,
    "Container": _container_problems,
    "SecurityContext": _security_problems,
    "EnvVar": _variable_problems,
    "EnvFromSource": _env_source_problems,
    "Probe": _handler_problems,
    "LifecycleHandler": _handler_problems,
    "StatefulSetStrategy": _stateful_strategy_problems,
    "JobSpec": _job_problems,
    "CronJobSpec": _schedule_problems,
    "ServiceSpec": _service_problems,
    "PodDisruptionBudgetSpec": _budget_problems,
    "PriorityClass": _priority_problems,
}
"""The check for each type in `SCHEMA` that has rules besides its required fields and its choices."""
