"""ConfigMap, which holds files and variables for containers. Only a cluster with GPUs stores this kind.

Go: `pkg/apis/core/validation/validation.go: ValidateConfigMap`.
"""

import re
from collections.abc import Iterator, Mapping
from dataclasses import dataclass, field
from typing import Self

from kubedev.api.field_errors import Problem, invalid
from kubedev.api.field_reader import Fields
from kubedev.api.objects import DEFAULT_NAMESPACE, Labels, Manifest

CONFIG_MAPS = "ConfigMaps"
"""The name that is among a cluster's gates if it stores ConfigMaps. Otherwise, they are skipped."""
_MAX_BYTES = 1024 * 1024
_KEY_RULE = (
    "a valid config key must consist of alphanumeric characters, '-', '_' or '.' (e.g. 'key.name',  or 'KEY_NAME',  "
    "or 'key-name', regex used for validation is '[-._a-zA-Z0-9]+')"
)


@dataclass(frozen=True, slots=True)
class ConfigMap:
    """Named strings, which a pod can mount as files or read into environment variables."""

    name: str
    namespace: str = DEFAULT_NAMESPACE
    labels: Labels = field(default_factory=dict)
    annotations: Labels = field(default_factory=dict)
    data: Mapping[str, str] = field(default_factory=dict)
    immutable: bool = False
    manifest: Manifest = field(default_factory=dict, compare=False, repr=False)

    @classmethod
    def parse(cls, manifest: Manifest) -> Self:
        """Read a manifest. Raises FieldError if a field has the wrong type."""
        fields = Fields.of(manifest)
        metadata = fields.child("metadata")
        fields.text_map("binaryData")
        return cls(
            metadata.text("name"),
            metadata.text("namespace", DEFAULT_NAMESPACE),
            metadata.text_map("labels"),
            metadata.text_map("annotations"),
            fields.text_map("data"),
            fields.boolean("immutable"),
            manifest,
        )

    def problems(self) -> Iterator[Problem]:
        """Yield the reasons why the API server would reject this ConfigMap's data."""
        for key in self.data:
            if not re.fullmatch(r"[-._a-zA-Z0-9]{1,253}", key) or key == "." or key.startswith(".."):
                yield invalid(f"data[{key}]", key, _KEY_RULE)
        if sum(len(value.encode(errors="replace")) for value in self.data.values()) > _MAX_BYTES:
            yield Problem("[]", f"Too long: may not be more than {_MAX_BYTES} bytes")
