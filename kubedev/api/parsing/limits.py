"""The size limits for all input.

They apply to dumps (the saved output of `kubectl get` for a real cluster), to `-f` files, and to manifests that are
applied to a simulated cluster. labs/docs/input.md lists them for users.
"""

from kubedev._errors import KubedevError

__all__ = [
    "MAX_ALIAS_RATIO",
    "MAX_CONTAINERS",
    "MAX_DEPTH",
    "MAX_DUMP_BYTES",
    "MAX_GZIP_RATIO",
    "MAX_MANIFEST_BYTES",
    "MAX_OBJECTS",
    "MAX_PODS",
    "MAX_YAML_BYTES",
    "MIN_ALIAS_RATIO",
    "InputError",
    "check_pod_count",
    "check_size",
]

MAX_DUMP_BYTES = 4 << 30
"""The maximum size of one dump, before and after decompression."""

MAX_YAML_BYTES = 128 << 20
"""The maximum size of a dump in YAML, which is far slower to parse than JSON."""

MAX_MANIFEST_BYTES = 64 << 20
"""The maximum size of one manifest, before and after decompression."""

MAX_GZIP_RATIO = 300
"""The maximum compression ratio of gzipped input.

This limit applies only if the decompressed data is larger than `MAX_MANIFEST_BYTES`.
"""

MAX_DEPTH = 500
"""How deeply lists and objects may be nested."""

MAX_ALIAS_RATIO, MIN_ALIAS_RATIO = 0.99, 0.10
"""The largest fraction of a YAML document that may come from expanding aliases (`*name`). kubectl has the same limit.

The limit depends on the document's size. It is `MAX_ALIAS_RATIO` for a small document, and falls to `MIN_ALIAS_RATIO`
for a very large one.
"""

MAX_PODS = 10_000
"""The maximum total number of pods that the manifests of one command can create."""

MAX_OBJECTS = 5_000
"""The maximum number of objects that one manifest can create in a simulated cluster."""

MAX_CONTAINERS = 100
"""The maximum number of containers in a simulated pod.

Kubernetes has no such limit. kubedev needs one because it may start a real process for each container.
"""


class InputError(KubedevError, ValueError):
    """Input that can't be read or is over a limit. The message is one line, and doesn't name the file."""


def check_size(
    size: int, limit: int, what: str = "the input", advice: str = "Split it into smaller files"
) -> None:
    """Raise InputError if `size` exceeds `limit`. Both are in bytes."""
    if size > limit:
        raise InputError(f"{what} is larger than the limit of {limit >> 20} MiB. {advice}")


def check_pod_count(count: int, what: str = "pods") -> None:
    """Raise InputError if the manifests would create too many pods, or too many claims for them."""
    if count > MAX_PODS:
        raise InputError(
            f"this would create at least {count} {what}, but kubedev creates at most {MAX_PODS} {what} at once. "
            "Use fewer replicas, or split the input"
        )
