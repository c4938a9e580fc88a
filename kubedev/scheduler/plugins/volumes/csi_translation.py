"""Translate in-tree volumes into their CSI equivalents.

An *in-tree* volume uses a legacy plugin that is built into Kubernetes, such as `awsElasticBlockStore`. A plugin is
*migrated* on a node once a CSI driver has replaced it there. Each node's CSINode object has an annotation that lists
the migrated plugins.

Go source: `k8s.io/csi-translation-lib`.
"""

import re
from collections.abc import Mapping
from dataclasses import replace
from typing import NamedTuple
from urllib.parse import unquote, urlsplit

from kubedev._errors import KubedevError
from kubedev.api.selectors import NodeSelectorRequirement, NodeSelectorTerm
from kubedev.api.types.pod_volumes import Source
from kubedev.api.types.storage import CSINode, PersistentVolume
from kubedev.scheduler.plugins.volumes.topologies import (
    REGION,
    REGION_BETA,
    ZONE,
    ZONE_BETA,
    ZONE_DELIMITER,
)

__all__ = [
    "CSIVolume",
    "TranslationError",
    "counts_against_limit",
    "in_tree_plugin",
    "is_migrated",
    "plugin_named",
    "translate_inline",
    "translate_volume",
]

MIGRATED_PLUGINS = "storage.alpha.kubernetes.io/migrated-plugins"
UNSPECIFIED = "UNSPECIFIED"


class TranslationError(KubedevError, ValueError):
    """Raised when a volume can't be translated to CSI. The message is the same as in Kubernetes."""


class InTreePlugin(NamedTuple):
    """An in-tree volume plugin, the CSI driver that replaces it, and that driver's zone label (or "")."""

    name: str
    driver: str
    zone_key: str = ""


class CSIVolume(NamedTuple):
    """A volume, identified by its CSI driver and volume handle."""

    driver: str
    handle: str


IN_TREE_PLUGINS: Mapping[str, InTreePlugin] = {
    "awsElasticBlockStore": InTreePlugin(
        "kubernetes.io/aws-ebs", "ebs.csi.aws.com", "topology.ebs.csi.aws.com/zone"
    ),
    "gcePersistentDisk": InTreePlugin(
        "kubernetes.io/gce-pd", "pd.csi.storage.gke.io", "topology.gke.io/zone"
    ),
    "azureDisk": InTreePlugin("kubernetes.io/azure-disk", "disk.csi.azure.com"),
    "cinder": InTreePlugin(
        "kubernetes.io/cinder", "cinder.csi.openstack.org", "topology.cinder.csi.openstack.org/zone"
    ),
    "portworxVolume": InTreePlugin("kubernetes.io/portworx-volume", "pxd.portworx.com"),
    "azureFile": InTreePlugin("kubernetes.io/azure-file", "file.csi.azure.com"),
    "vsphereVolume": InTreePlugin("kubernetes.io/vsphere-volume", "csi.vsphere.vmware.com"),
}
"""The plugins, keyed by their field name in a volume's spec. The scheduler doesn't translate the last two."""

TRANSLATED_PLUGINS = frozenset(
    IN_TREE_PLUGINS[kind].name
    for kind in ("awsElasticBlockStore", "gcePersistentDisk", "azureDisk", "cinder", "portworxVolume")
)


def in_tree_plugin(sources: Mapping[str, Source]) -> InTreePlugin | None:
    """Return the in-tree plugin that a volume uses, or None. Go: `GetInTreePluginNameFromSpec`."""
    return next((plugin for kind, plugin in IN_TREE_PLUGINS.items() if kind in sources), None)


def plugin_named(provisioner: str) -> InTreePlugin | None:
    """Return the in-tree plugin with this provisioner name, or None. Go: `IsMigratableIntreePluginByName`."""
    return next((plugin for plugin in IN_TREE_PLUGINS.values() if plugin.name == provisioner), None)


def is_migrated(plugin: InTreePlugin, csi_node: CSINode | None) -> bool:
    """Return whether the CSINode's annotation lists the plugin as migrated to CSI.

    Go: `pkg/scheduler/framework/plugins/volumebinding/binder.go: isPluginMigratedToCSIOnNode`.
    """
    if csi_node is None or plugin.name not in TRANSLATED_PLUGINS:
        return False
    return plugin.name in csi_node.annotations.get(MIGRATED_PLUGINS, "").split(",")


def counts_against_limit(plugin: InTreePlugin, csi_node: CSINode | None) -> bool:
    """Return whether the plugin's volumes count toward the number of volumes that its CSI driver can attach to a node.

    Portworx volumes count only if the CSINode's annotation lists their plugin as migrated.

    Go: `pkg/scheduler/framework/plugins/nodevolumelimits/utils.go: isCSIMigrationOn`.
    """
    if csi_node is None or plugin.name not in TRANSLATED_PLUGINS:
        return False
    return plugin is not IN_TREE_PLUGINS["portworxVolume"] or is_migrated(plugin, csi_node)


def translate_inline(sources: Mapping[str, Source]) -> CSIVolume:
    """Translate a pod's inline volume. Raises TranslationError. Go: `TranslateInTreeInlineVolumeToCSI`."""
    return _translate(sources, "")


def translate_volume(volume: PersistentVolume) -> PersistentVolume:
    """Convert an in-tree PersistentVolume into a CSI one, whose node affinity uses the CSI driver's labels.

    Raises TranslationError. Go: `TranslateInTreePVToCSI`.
    """
    zones = volume.labels.get(ZONE_BETA) or volume.labels.get(ZONE, "")
    driver, handle = _translate(volume.sources, zones)
    plugin = in_tree_plugin(volume.sources)
    if plugin is not None and plugin.zone_key:
        volume = replace(volume, node_affinity=_translate_topology(volume, plugin.zone_key))
    return replace(volume, sources={"csi": {"driver": driver, "volumeHandle": handle}})


def _translate(sources: Mapping[str, Source], zones: str) -> CSIVolume:
    """Return the CSI driver and volume handle. `zones` is the value of the volume's zone label, or ""."""
    plugin = in_tree_plugin(sources)
    match sources:
        case {"awsElasticBlockStore": source}:
            handle = _ebs_volume_id(source["volumeID"])
        case {"gcePersistentDisk": source}:
            handle = f"projects/{UNSPECIFIED}/{_gce_location(zones)}/disks/{source['pdName']}"
        case {"azureDisk": source}:
            if source["kind"] and source["kind"].lower() != "managed":
                raise TranslationError(f"kind({source['kind']}) is not supported in csi migration")
            handle = source["diskURI"]
        case {"cinder": source} | {"portworxVolume": source}:
            handle = source["volumeID"]
        case _:
            handle = ""
    return CSIVolume(plugin.driver if plugin else "", handle)


def _ebs_volume_id(text: str) -> str:
    """Extract the ID from `aws://ZONE/vol-ID`, or return a bare ID as is. Go: `KubernetesVolumeIDToEBSVolumeID`."""
    if not text.startswith("aws://"):
        return text
    volume_id = unquote(urlsplit(text).path).strip("/")
    if not re.match(r"^vol-[^/]*$", volume_id):
        raise TranslationError(
            f"failed to translate Kubernetes ID to EBS Volume ID Invalid format for AWS volume ({text})"
        )
    return volume_id


def _gce_location(zones: str) -> str:
    """Return the location part of a GCE disk's handle. It is a region if the disk spans several zones."""
    names = zones.split(ZONE_DELIMITER)
    if len(names) == 1:
        return f"zones/{names[0] or UNSPECIFIED}"
    regions = set()
    for name in names:
        parts = name.split("-")
        if len(parts) != 3:
            raise TranslationError(
                "failed to get region from zones: zone in unexpected format, "
                f"expected: {{locale}}-{{region}}-{{zone}}, got: {name}"
            )
        regions.add("-".join(parts[:2]))
    if len(regions) != 1:
        got = " ".join(f"{region}:{{}}" for region in sorted(regions))
        raise TranslationError(
            f"failed to get region from zones: multiple or no regions gotten from zones, got: map[{got}]"
        )
    return f"regions/{regions.pop()}"


Terms = tuple[NodeSelectorTerm, ...]


def _translate_topology(volume: PersistentVolume, zone_key: str) -> Terms | None:
    """Rewrite a volume's node affinity to use the CSI driver's zone label.

    If the affinity names no zone, the zones are taken from the volume's labels.

    Go: `translateTopologyFromInTreeToCSI`.
    """
    terms = volume.node_affinity
    zone = _zone_label(volume)
    if _requirement_values(terms, zone):
        terms = _with_key_renamed(terms, zone, zone_key)
    elif zone in volume.labels:
        zones = sorted({name.strip() for name in volume.labels[zone].split(ZONE_DELIMITER)} - {""})
        if zones:
            in_zones = NodeSelectorRequirement(zone_key, "In", tuple(zones))
            terms = tuple(
                replace(term, match_expressions=(*term.match_expressions, in_zones))
                for term in (terms or (NodeSelectorTerm(),))
            )
    if zone == ZONE_BETA and _requirement_values(terms, REGION_BETA):
        terms = _with_key_renamed(terms, REGION_BETA, REGION)
    return terms


def _zone_label(volume: PersistentVolume) -> str:
    """Return the zone label (GA or beta) that the volume uses in its affinity or labels. Go: `getTopologyLabel`."""
    in_affinity = [
        requirement.key for term in volume.node_affinity or () for requirement in term.match_expressions
    ]
    for names in (in_affinity, volume.labels):
        for label in (ZONE, ZONE_BETA):
            if label in names:
                return label
    return ZONE


def _requirement_values(terms: Terms | None, key: str) -> list[str]:
    return [
        value
        for term in terms or ()
        for requirement in term.match_expressions
        if requirement.key == key
        for value in requirement.values
    ]


def _with_key_renamed(terms: Terms | None, old: str, new: str) -> Terms:
    return tuple(
        replace(
            term,
            match_expressions=tuple(
                replace(requirement, key=new) if requirement.key == old else requirement
                for requirement in term.match_expressions
            ),
        )
        for term in terms or ()
    )
