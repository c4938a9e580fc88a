"""Convert any of the simulator's objects to the JSON that an API server would return.

Each conversion starts from the manifest that was applied, so fields that the simulator ignores are kept. Fields that
the simulator reads or changes are then filled in from the object's current state.

Creation times and other facts about the past come from a `Recording`, which summarizes the cluster's history.

A node's `lastHeartbeatTime` is normally the current time. If its kubelet is disconnected from the API server, the time
of the last heartbeat is read from `ClusterState.silent` instead.
"""

from kubedev.api.gocompat.text import fnv_32a
from kubedev.api.objects import Node, Pod
from kubedev.api.parsing.kinds import served_version
from kubedev.api.types._config_map import ConfigMap
from kubedev.api.types._resource_quota import QuotaLedger, ResourceQuota
from kubedev.api.types._workload_settings import is_controlled
from kubedev.api.types.cluster_objects import Namespace, PodDisruptionBudget, PriorityClass, Service, Workload
from kubedev.api.types.resource_claims import (
    DeviceClass,
    ResourceClaim,
    ResourceClaimTemplate,
)
from kubedev.api.types.resource_slices import ResourceSlice
from kubedev.api.types.storage import PersistentVolume, PersistentVolumeClaim, StorageClass
from kubedev.api.validators._strict import NODE_PORTS
from kubedev.api.versions import DRA_V1, find_version
from kubedev.cluster.handlers.apiserver import grace_period
from kubedev.cluster.recorder import KubernetesEvent, Recording, reference_to
from kubedev.cluster.state import ClusterState
from kubedev.cluster.store import Object
from kubedev.kubectl.objects._budgets import budget_status
from kubedev.kubectl.objects._controller_status import controller_metadata
from kubedev.kubectl.objects.dra import dra_object_body
from kubedev.kubectl.objects.pod_spec import pod_spec
from kubedev.kubectl.objects.pod_status import conditions_to_json, pod_status
from kubedev.kubectl.objects.values import (
    EPOCH,
    Json,
    dig,
    node_selector,
    timestamp,
    to_json_value,
    without_empty,
)
from kubedev.kubectl.objects.workloads import workload_body
from kubedev.kubectl.resources import BY_KIND

__all__ = ["event_to_json", "to_json"]

NODE_INFO_FIELDS = (
    *("architecture", "bootID", "containerRuntimeVersion", "kernelVersion", "kubeProxyVersion"),
    *("kubeletVersion", "machineID", "operatingSystem", "osImage", "systemUUID"),
)
INHERIT_LABELS = ("Job", "ReplicationController")
"""The kinds that get the labels of their pod template if they have none of their own."""
CONTAINER_RUNTIME = "containerd://2.0.5"
"""The runtime of a cluster with GPUs. It is a version that has CDI turned on by default."""


def to_json(obj: Object, state: ClusterState, recording: Recording) -> Json:
    """Return the JSON that the API server would serve for an object."""
    kind = reference_to(obj).kind
    manifest: Json = to_json_value(getattr(obj, "manifest", {}))
    header = {"apiVersion": served_version(kind, state.gates), "kind": kind}
    metadata = _metadata(obj, manifest, state, recording)
    header_and_metadata = {**header, "metadata": metadata}
    match obj:
        case Pod():
            return {**header_and_metadata, "spec": pod_spec(obj), "status": pod_status(obj, state, recording)}
        case Node():
            return {**header_and_metadata, **_node(obj, manifest, state)}
        case Workload():
            body = workload_body(obj, state)
            if kind in INHERIT_LABELS and (labels := dig(body, "spec.template.metadata.labels")):
                metadata = {"labels": dict(labels), **metadata}
            return {**header, "metadata": metadata, **body}
    body = without_empty({**manifest, **_body(obj, manifest, state)})
    if isinstance(obj, ResourceClaim) and DRA_V1 not in state.gates:
        for result in dig(body, "status.allocation.devices.results", []):
            result.setdefault(
                "adminAccess", None
            )  # older API servers include this field even when it is unset
    return {**body, **header_and_metadata}


def _metadata(obj: Object, manifest: Json, state: ClusterState, recording: Recording) -> Json:
    """Return an object's `metadata`, which is the manifest's metadata updated from the object's current state.

    A ResourceClaimTemplate keeps the labels and annotations from its manifest. The template's `labels` and
    `annotations` attributes aren't used here, because they are meant for the claims that it generates.
    """
    reference = reference_to(obj)
    created = recording.created.get(reference, getattr(obj, "creation_timestamp", None) or 0.0)
    metadata = {
        **dig(manifest, "metadata", {}),
        "name": obj.name,
        "namespace": reference.namespace,
        "creationTimestamp": timestamp(created),
        "deletionTimestamp": timestamp(getattr(obj, "deletion_timestamp", None)),
        "uid": getattr(obj, "uid", ""),
        "resourceVersion": None,
        "managedFields": None,
    }
    if not isinstance(obj, ResourceClaimTemplate):
        attributes = ("labels", "annotations", "finalizers")
        metadata |= {name: to_json_value(getattr(obj, name)) for name in attributes if hasattr(obj, name)}
    if hasattr(obj, "owner_references"):
        metadata["ownerReferences"] = to_json_value(obj.owner_references)
        for owner in metadata["ownerReferences"]:
            if not owner["apiVersion"] and owner["kind"] in BY_KIND:
                owner["apiVersion"] = BY_KIND[owner["kind"]].api_version
    if isinstance(obj, Workload) and is_controlled(obj.kind, state.gates):
        metadata |= controller_metadata(obj, state)
    if isinstance(obj, Pod) and obj.deletion_timestamp is not None:
        metadata["deletionGracePeriodSeconds"] = recording.grace_periods.get(obj.uid, grace_period(obj))
    result: Json = without_empty(metadata)
    return result


def _node(node: Node, manifest: Json, state: ClusterState) -> Json:
    spec = {
        **dig(manifest, "spec", {}),
        "taints": to_json_value(node.taints),
        "unschedulable": node.unschedulable,
    }
    heartbeat = timestamp(state.silent.get(node.name, state.now))
    status = {
        "daemonEndpoints": {"kubeletEndpoint": {"Port": 0}},
        **dig(manifest, "status", {}),
        "capacity": to_json_value(node.capacity),
        "allocatable": to_json_value(node.allocatable),
        "conditions": [
            {"lastHeartbeatTime": heartbeat, **condition} for condition in conditions_to_json(node.conditions)
        ],
        "images": to_json_value(node.images),
    }
    info = {
        **dict.fromkeys(NODE_INFO_FIELDS, ""),
        "architecture": node.labels.get("kubernetes.io/arch", ""),
        "containerRuntimeVersion": CONTAINER_RUNTIME if state.gpu_nodes else "",
        "operatingSystem": node.labels.get("kubernetes.io/os", ""),
        "kubeletVersion": find_version(state.version).release,
        **without_empty(dig(manifest, "status.nodeInfo", {})),
    }
    return {"spec": without_empty(spec), "status": {**without_empty(status), "nodeInfo": info}}


def _body(obj: Object, manifest: Json, state: ClusterState) -> Json:
    """Return the top-level fields, such as `spec` and `status`, that override those in the object's manifest."""
    spec = dig(manifest, "spec", {})
    match obj:
        case Namespace():
            return {"spec": {"finalizers": ["kubernetes"]}, "status": {"phase": "Active"}}
        case ConfigMap():
            return {"data": dict(obj.data) or None}
        case PriorityClass():
            default = obj.global_default or None
            return {"value": obj.value, "globalDefault": default, "preemptionPolicy": obj.preemption_policy}
        case ResourceQuota():
            used = QuotaLedger([obj], state.store.pods.values(), state.now).used(obj)
            hard = to_json_value(obj.hard)
            return {"spec": {**spec, "hard": hard}, "status": {"hard": hard, "used": to_json_value(used)}}
        case Service():
            spec = without_empty(spec)
            ports = [
                {"protocol": "TCP", "targetPort": dig(port, "port"), **port}
                for port in dig(spec, "ports", [])
            ]
            if spec.get("type") in ("NodePort", "LoadBalancer"):
                for port in ports:
                    seed = fnv_32a(f"{obj.namespace}/{obj.name}:{port.get('port')}")  # A real one is random.
                    port["nodePort"] = port.get("nodePort") or NODE_PORTS[seed % len(NODE_PORTS)]
            return {
                "spec": {"type": "ClusterIP", **spec, "ports": ports, "selector": to_json_value(obj.selector)}
            }
        case PodDisruptionBudget():
            status = budget_status(obj, state)
            return {"spec": {**spec, "selector": to_json_value(obj.selector)}, "status": status}
        case DeviceClass() | ResourceClaimTemplate() | ResourceClaim() | ResourceSlice():
            return dra_object_body(obj, state.gates)
        case StorageClass():
            return {
                "provisioner": obj.provisioner,
                "reclaimPolicy": obj.reclaim_policy or "Delete",
                "volumeBindingMode": obj.volume_binding_mode,
            }
        case PersistentVolume():
            return {"spec": {**obj.sources, **spec, **_volume_spec(obj)}, "status": {"phase": obj.phase}}
        case PersistentVolumeClaim():
            return _volume_claim(obj, spec, state)
    return {}


def _volume_spec(volume: PersistentVolume) -> Json:
    claim, affinity = volume.claim_ref, node_selector(volume.node_affinity)
    return {
        "accessModes": list(volume.access_modes),
        "capacity": {"storage": to_json_value(volume.storage)},
        "claimRef": claim and {"apiVersion": "v1", "kind": "PersistentVolumeClaim", **to_json_value(claim)},
        "nodeAffinity": affinity and {"required": affinity},
        "persistentVolumeReclaimPolicy": volume.reclaim_policy or "Retain",
        "storageClassName": volume.storage_class_name,
        "volumeMode": volume.volume_mode,
    }


def _volume_claim(claim: PersistentVolumeClaim, manifest_spec: Json, state: ClusterState) -> Json:
    spec = {
        **manifest_spec,
        "accessModes": list(claim.access_modes),
        "resources": {
            **dig(manifest_spec, "resources", {}),
            "requests": {"storage": to_json_value(claim.storage)},
        },
        "storageClassName": claim.storage_class_name,
        "volumeMode": claim.volume_mode,
        "volumeName": claim.volume_name,
    }
    status: Json = {"phase": claim.phase or "Pending"}
    if claim.phase == "Bound" and (volume := state.store.storage.volumes.get(claim.volume_name)):
        status |= {
            "accessModes": list(volume.access_modes),
            "capacity": {"storage": to_json_value(volume.storage)},
        }
    return {"spec": spec, "status": status}


def event_to_json(event: KubernetesEvent) -> Json:
    """Return the JSON that the API server would serve for an Event."""
    subject, first_timestamp = event.involved_object, timestamp(event.first_time)
    nanoseconds = int(EPOCH + event.first_time) * 10**9 + event.number
    involved = {
        "apiVersion": BY_KIND[subject.kind].api_version,
        **to_json_value(subject),
        "fieldPath": event.field_path,
    }
    return {
        "apiVersion": "v1",
        "kind": "Event",
        "metadata": {
            "name": f"{subject.name}.{nanoseconds:x}",
            "namespace": subject.namespace or "default",
            "creationTimestamp": first_timestamp,
        },
        "involvedObject": without_empty(involved),
        "type": event.type,
        "reason": event.reason,
        "message": event.message,
        "source": without_empty({"component": event.component, "host": event.host}),
        "reportingComponent": event.component,
        "reportingInstance": event.host,
        "count": event.count,
        "eventTime": None,
        "firstTimestamp": first_timestamp,
        "lastTimestamp": timestamp(event.last_time),
    }
