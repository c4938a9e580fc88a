"""Look for evidence that a node has the devices behind a resource. A node's name and taints aren't evidence."""

import re
from collections.abc import Iterable

from kubedev.api.field_reader import Fields
from kubedev.api.objects import Node
from kubedev.tools.dump.dump import Dump
from kubedev.tools.why._plugins.candidates import is_accelerator, words_in
from kubedev.tools.why.remedies.other_resources import whole_device_resource

_PCI_VENDORS = {"10de": {"nvidia", "gpu"}, "1002": {"amd", "gpu"}, "1da3": {"habana", "gaudi"}}
"""What the vendor IDs in Node Feature Discovery's labels, such as `pci-0302_10de.present`, stand for."""
_NEGATIVE_VALUES = ("false", "none", "0")


def offers(node: Node, resource: str) -> bool:
    """Return whether a node has any of a resource allocatable."""
    return resource in node.allocatable and node.allocatable[resource].value() > 0


def offered_instead(node: Node, resource: str) -> list[str]:
    """Return the other names under which a node offers the same vendor's accelerators, such as MIG profiles."""
    return [name for name in node.allocatable if _is_related(name, resource) and offers(node, name)]


def find_evidence(node: Node, resource: str) -> str:
    """Return what shows that a node should have exactly this resource, or "" if nothing does."""
    if resource in node.capacity:
        return f"a capacity entry for {resource}"
    if node.labels.get(f"{resource}.present") == "false":
        return ""
    found = (f"{key}={value}" for key, value in node.labels.items() if _announces(key, value, resource))
    return next((f"the label {label}" for label in found), "")


def find_related_evidence(node: Node, resource: str) -> str:
    """Return what shows that a node has such accelerators, although it may not be set up to use this name."""
    names = [name for name in node.capacity if _is_related(name, resource)]
    names += [whole_device_resource(resource)] if whole_device_resource(resource) != resource else []
    return next(filter(None, (find_evidence(node, name) for name in names)), "")


def find_dra_nodes(dump: Dump, resource: str) -> set[str]:
    """Return the nodes that offer the same vendor's GPUs through a DRA driver, which needs no device plugin."""
    wanted = words_in(resource.partition("/")[0]) | {"gpu"}
    slices = dump.of("ResourceSlice") if is_accelerator(resource) else ()
    return {one.node_name for one in slices if wanted <= words_in(one.driver)}


def find_similar_node(dump: Dump, node: Node, others: Iterable[Node]) -> Node | None:
    """Return one of the other nodes that runs the same operating system, in any version."""
    system = _operating_system(dump, node)
    return next((other for other in others if _operating_system(dump, other) == system), None)


def _operating_system(dump: Dump, node: Node) -> str:
    read = dump.node_documents.get(node.name)
    image = Fields.of(read() if read else None).child("status").child("nodeInfo").text("osImage")
    return re.sub(r"[\d.]+", "", image)


def _is_related(name: str, resource: str) -> bool:
    is_same_domain = name.partition("/")[0] == resource.partition("/")[0]
    return name != resource and is_same_domain and is_accelerator(name) and is_accelerator(resource)


def _announces(key: str, value: str, resource: str) -> bool:
    """Return whether hardware discovery or a cloud seems to have set a label because the node has a resource.

    Such a label has a prefix, and names both the kind of device and its vendor.
    """
    prefix = key.rpartition("/")[0]
    if not prefix or value.lower() in _NEGATIVE_VALUES:
        return False
    if key.startswith(f"{resource}."):
        return True
    if not is_accelerator(resource) or whole_device_resource(resource) != resource:
        return False
    domain, _, name = resource.partition("/")
    vendor, kinds = words_in(domain) - {"gpu"}, words_in(name) | (words_in(domain) & {"gpu"})
    words = words_in(key).union(*(words for number, words in _PCI_VENDORS.items() if number in key))
    if vendor & words_in(value):  # a cloud's label, such as `cloud.google.com/gke-accelerator=nvidia-l4`
        return bool(words & (kinds | {"accelerator"}))
    is_discovery = prefix.endswith((domain, "feature.node.kubernetes.io"))
    return is_discovery and bool(words & kinds and words & vendor)
