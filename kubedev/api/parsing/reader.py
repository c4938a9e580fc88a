"""Turn text into Kubernetes objects in their JSON form.

This code reads dumps (saved `kubectl get` output), `-f` files, and the manifests for `Cluster.apply`. The `encodings`
module turns bytes into text, `pasted_text` finds the YAML and JSON in that text, and `yaml_reader` parses them.
"""

from collections.abc import Iterator, Mapping
from dataclasses import replace
from typing import Any

from kubedev.api.parsing._leftovers import doubt_unread
from kubedev.api.parsing.kinds import Values, flatten
from kubedev.api.parsing.pasted_text import Remarks, split_segments
from kubedev.api.parsing.yaml_reader import Document, documents

__all__ = ["objects_in", "read_documents", "warn_if_paginated"]

CONFIGZ = {
    "kubeletconfig": ("kubelet.config.k8s.io/v1beta1", "KubeletConfiguration"),
    "componentconfig": ("kubescheduler.config.k8s.io/v1", "KubeSchedulerConfiguration"),
}
"""The keys under which the /configz endpoints of the kubelet and the scheduler return their configurations."""


def read_documents(text: str, source: str, remarks: Remarks) -> Iterator[Document]:
    """Yield the YAML or JSON documents in a string, numbered from 1. Raises InputError or YAMLError.

    `source` is the name of the input, for use in messages. `remarks` collects notes and warnings for the user.
    """
    number = 0
    for segment in split_segments(text, source, remarks):
        before = number
        for document in documents(
            segment.text, segment.lines_before, on_unread=doubt_unread(source, remarks)
        ):
            number = before + document.number
            yield replace(document, number=number)


def objects_in(document: Any, source: str, remarks: Remarks) -> Iterator[tuple[str, Values]]:
    """Yield a (path, object) pair for each object in a document. Raises ValueError for anything that isn't an object.

    The path says where the object is in the document, such as `[2]` for the third item of a bare list.
    """
    # A bare list of objects is what `jq .items` prints.
    if isinstance(document, list) and all(isinstance(item, Mapping) for item in document):
        for number, item in enumerate(document):
            yield from flatten(item, f"[{number}]")
    elif isinstance(document, Mapping) and len(document) == 1 and (key := next(iter(document))) in CONFIGZ:
        version, kind = CONFIGZ[key]
        for path, values in flatten(document[key], key):
            yield path, {**values, "apiVersion": values.get("apiVersion") or version, "kind": kind}
    else:
        yield from flatten(document)
        if "items" in document:
            warn_if_paginated(document.get("metadata"), source, remarks)


def warn_if_paginated(metadata: Any, source: str, remarks: Remarks) -> None:
    """Record a warning if a list's metadata shows that the list is only one page of a longer result."""
    if isinstance(metadata, Mapping) and metadata.get("continue"):
        remarks.doubt(
            f"{source} has only one page of a longer list. Use `kubectl get`, which fetches every page."
        )
