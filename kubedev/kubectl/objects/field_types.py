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

A simple field maps to the `Fields` method that reads it, such as `STRING`. A nested object maps to another schema,
and a list of objects maps to `[schema]`. An empty schema accepts any object.
"""

Reader = Callable[[Fields, str], object]
STRING: Reader = Fields.text
STRING_LIST: Reader = Fields.texts
STRING_MAP: Reader = Fields.text_map
INTEGER: Reader = Fields.integer
BOOLEAN: Reader = Fields.boolean

METADATA: Schema = {
    "labels": STRING_MAP,
    "annotations": STRING_MAP,
    "finalizers": STRING_LIST,
    "ownerReferences": [{}],
}
REFERENCE: Schema = {"name": STRING, "key": STRING, "optional": BOOLEAN}
FIELD_SOURCES: Schema = {
    "fieldRef": {"fieldPath": STRING},
    "resourceFieldRef": {
        "resource": STRING,
        "divisor": lambda fields, key: fields.has(key) and fields.quantity(key),
    },
}
PROBE: Schema = {
    "exec": {"command": STRING_LIST},
    "httpGet": {"path": STRING, "host": STRING, "scheme": STRING},
    "tcpSocket": {},
    "grpc": {},
    **dict.fromkeys(("initialDelaySeconds", "timeoutSeconds", "periodSeconds"), INTEGER),
    **dict.fromkeys(("successThreshold", "failureThreshold"), INTEGER),
}
CONTAINER: Schema = {
    "command": STRING_LIST,
    "args": STRING_LIST,
    "imagePullPolicy": STRING,
    "env": [{"valueFrom": {**FIELD_SOURCES, "secretKeyRef": REFERENCE, "configMapKeyRef": REFERENCE}}],
    "envFrom": [{"prefix": STRING, "secretRef": REFERENCE, "configMapRef": REFERENCE}],
    "volumeMounts": [{"name": STRING, "mountPath": STRING, "subPath": STRING, "readOnly": BOOLEAN}],
    "securityContext": {},
    **dict.fromkeys(("livenessProbe", "readinessProbe", "startupProbe"), PROBE),
}
POD_SPEC: Schema = {
    "containers": [CONTAINER],
    "initContainers": [CONTAINER],
    "hostname": STRING,
    "readinessGates": [{"conditionType": STRING}],
    "runtimeClassName": STRING,
    "securityContext": {},
    "terminationGracePeriodSeconds": lambda fields, key: fields.integer(key, bits=64),
    "volumes": [{"*": {}, "name": STRING, "downwardAPI": {"items": [FIELD_SOURCES]}}],
}
SELECTOR: Schema = {
    "matchLabels": STRING_MAP,
    "matchExpressions": [{"key": STRING, "operator": STRING, "values": STRING_LIST}],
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
        "spec": {"podCIDR": STRING, "podCIDRs": STRING_LIST},
        "status": {"addresses": [{"type": STRING, "address": STRING}], "nodeInfo": {}},
    },
    "Service": {"spec": {"type": STRING, "ports": [{"port": INTEGER, "protocol": STRING}]}},
    "CSIDriver": {"spec": {"tokenRequests": [{"audience": STRING}], "volumeLifecycleModes": STRING_LIST}},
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
