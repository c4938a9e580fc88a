"""The resource types that kubectl knows, and the names that it accepts for them."""

from dataclasses import dataclass

from kubedev.api.parsing.kinds import VERSIONS
from kubedev.kubectl.errors import KubectlError

__all__ = ["BY_KIND", "CATEGORY_ALL", "RESOURCES", "Resource", "find_resource"]


@dataclass(frozen=True, slots=True)
class Resource:
    """A resource type, such as pods."""

    kind: str
    plural: str
    short_name: str = ""
    namespaced: bool = True

    @property
    def api_version(self) -> str:
        """The `apiVersion` of objects of this type."""
        return VERSIONS.get(self.kind, "v1")

    @property
    def group(self) -> str:
        """The API group, which is empty for the core group."""
        return self.api_version.rpartition("/")[0]

    @property
    def singular_name(self) -> str:
        """The type name that kubectl prints before an object's name, as in `deployment.apps/web`."""
        return f"{self.kind.lower()}.{self.group}".rstrip(".")

    @property
    def plural_name(self) -> str:
        """The name that the API server uses in errors, such as `deployments.apps`."""
        return f"{self.plural}.{self.group}".rstrip(".")


RESOURCES = (
    Resource("ConfigMap", "configmaps", "cm"),
    Resource("Event", "events", "ev"),
    Resource("LimitRange", "limitranges", "limits"),
    Resource("Namespace", "namespaces", "ns", namespaced=False),
    Resource("Node", "nodes", "no", namespaced=False),
    Resource("PersistentVolumeClaim", "persistentvolumeclaims", "pvc"),
    Resource("PersistentVolume", "persistentvolumes", "pv", namespaced=False),
    Resource("Pod", "pods", "po"),
    Resource("ReplicationController", "replicationcontrollers", "rc"),
    Resource("ResourceQuota", "resourcequotas", "quota"),
    Resource("Service", "services", "svc"),
    Resource("DaemonSet", "daemonsets", "ds"),
    Resource("Deployment", "deployments", "deploy"),
    Resource("ReplicaSet", "replicasets", "rs"),
    Resource("StatefulSet", "statefulsets", "sts"),
    Resource("CronJob", "cronjobs", "cj"),
    Resource("Job", "jobs"),
    Resource("PodDisruptionBudget", "poddisruptionbudgets", "pdb"),
    Resource("DeviceClass", "deviceclasses", namespaced=False),
    Resource("ResourceClaim", "resourceclaims"),
    Resource("ResourceClaimTemplate", "resourceclaimtemplates"),
    Resource("ResourceSlice", "resourceslices", namespaced=False),
    Resource("RuntimeClass", "runtimeclasses", namespaced=False),
    Resource("PriorityClass", "priorityclasses", "pc", namespaced=False),
    Resource("CSIDriver", "csidrivers", namespaced=False),
    Resource("CSINode", "csinodes", namespaced=False),
    Resource("CSIStorageCapacity", "csistoragecapacities"),
    Resource("StorageClass", "storageclasses", "sc", namespaced=False),
    Resource("VolumeAttachment", "volumeattachments", namespaced=False),
)
BY_KIND = {resource.kind: resource for resource in RESOURCES}
CATEGORY_ALL = tuple(BY_KIND[kind] for kind in ("Pod", "ReplicationController", "Service")) + tuple(
    resource for resource in RESOURCES if resource.group in ("apps", "batch")
)
"""The resource types that `kubectl get all` lists."""


def find_resource(name: str) -> Resource:
    """Find a resource type by its plural, singular or short name, with or without its API group."""
    base, _, group = name.lower().partition(".")
    for resource in RESOURCES:
        version = resource.api_version.rpartition("/")[2]
        versions = (version, "v1beta2", "v1") if resource.group == "resource.k8s.io" else (version,)
        groups = ("", resource.group, *(f"{served}.{resource.group}" for served in versions))
        if base and base in (resource.plural, resource.kind.lower(), resource.short_name) and group in groups:
            return resource
    raise KubectlError(
        f'error: the server doesn\'t have a resource type "{name.partition(".")[0]}"',
        "kubectl api-resources lists the types that kubedev simulates.",
    )
