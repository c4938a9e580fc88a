"""Check the types of the fields that only kubectl uses.

The simulator doesn't read these fields, so it doesn't validate them. But kubectl prints them, and a value of the
wrong type would break its output.
"""

from collections.abc import Callable, Mapping
from typing import Any

from kubedev.api.field_reader import Fields
from kubedev.kubectl.objects.values import Json

__all__ = ["check_field_types"]

Schema = Mapping[str, Any]
"""The expected type of each field of an object. The key `*` stands for every field that isn't listed.

A simple field maps to the `Fields` method that reads it, such as `TEXT`. A nested object maps to another schema,
and a list of objects maps to `[schema]`. An empty schema accepts any object.
"""

Reader = Callable[[Fields, str], object]
TEXT: Reader = Fields.text
TEXTS: Reader = Fields.texts
TEXT_MAP: Reader = Fields.text_map
INTEGER: Reader = Fields.integer
BOOLEAN: Reader = Fields.boolean

METADATA: Schema = {"labels": TEXT_MAP, "annotations": TEXT_MAP, "finalizers": TEXTS, "ownerReferences": [{}]}
REFERENCE: Schema = {"name": TEXT, "key": TEXT, "optional": BOOLEAN}
FIELD_SOURCES: Schema = {
    "fieldRef": {"fieldPath": TEXT},
    "resourceFieldRef": {
        "resource": TEXT,
        "divisor": lambda fields, key: fields.has(key) and fields.quantity(key),
    },
}
PROBE: Schema = {
    "exec": {"command": TEXTS},
    "httpGet": {"path": TEXT, "host": TEXT, "scheme": TEXT},
    "tcpSocket": {},
    "grpc": {},
    **dict.fromkeys(("initialDelaySeconds", "timeoutSeconds", "periodSeconds"), INTEGER),
    **dict.fromkeys(("successThreshold", "failureThreshold"), INTEGER),
}
CONTAINER: Schema = {
    "command": TEXTS,
    "args": TEXTS,
    "imagePullPolicy": TEXT,
    "env": [{"valueFrom": {**FIELD_SOURCES, "secretKeyRef": REFERENCE, "configMapKeyRef": REFERENCE}}],
    "envFrom": [{"prefix": TEXT, "secretRef": REFERENCE, "configMapRef": REFERENCE}],
    "volumeMounts": [{"name": TEXT, "mountPath": TEXT, "subPath": TEXT, "readOnly": BOOLEAN}],
    "securityContext": {},
    **dict.fromkeys(("livenessProbe", "readinessProbe", "startupProbe"), PROBE),
}
POD_SPEC: Schema = {
    "containers": [CONTAINER],
    "initContainers": [CONTAINER],
    "hostname": TEXT,
    "readinessGates": [{"conditionType": TEXT}],
    "securityContext": {},
    "terminationGracePeriodSeconds": lambda fields, key: fields.integer(key, bits=64),
    "volumes": [{"*": {}, "name": TEXT, "downwardAPI": {"items": [FIELD_SOURCES]}}],
}
SELECTOR: Schema = {
    "matchLabels": TEXT_MAP,
    "matchExpressions": [{"key": TEXT, "operator": TEXT, "values": TEXTS}],
}
WORKLOAD_SPEC: Schema = {"selector": SELECTOR, "template": {"metadata": METADATA, "spec": POD_SPEC}}
SCHEMAS: Mapping[str, Schema] = {
    "Pod": {"spec": POD_SPEC},
    **{
        kind: {"spec": WORKLOAD_SPEC}
        for kind in ("Deployment", "ReplicaSet", "ReplicationController", "StatefulSet", "DaemonSet", "Job")
    },
    "CronJob": {"spec": {"jobTemplate": {"spec": WORKLOAD_SPEC}}},
    "Node": {
        "spec": {"podCIDR": TEXT, "podCIDRs": TEXTS},
        "status": {"addresses": [{"type": TEXT, "address": TEXT}], "nodeInfo": {}},
    },
    "Service": {"spec": {"type": TEXT, "ports": [{"port": INTEGER, "protocol": TEXT}]}},
    "CSIDriver": {"spec": {"tokenRequests": [{"audience": TEXT}], "volumeLifecycleModes": TEXTS}},
}


def check_field_types(manifest: Json) -> None:
    """Raise FieldError if a field has the wrong type, such as a number among a container's `args`."""
    _check(
        Fields.of(manifest),
        {"metadata": METADATA, "spec": {}, "status": {}, **SCHEMAS.get(manifest["kind"], {})},
    )


def _check(fields: Fields, schema: Schema) -> None:
    for key in fields.values:
        expected = schema.get(key, schema.get("*"))
        if isinstance(expected, list):
            for item in fields.children(key):
                _check(item, expected[0])
        elif isinstance(expected, Mapping):
            _check(fields.child(key), expected)
        elif expected is not None:
            expected(fields, key)
