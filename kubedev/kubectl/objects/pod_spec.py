"""Build a pod's spec as the API server stores it: the manifest that was applied, plus defaults.

Go: `pkg/apis/core/v1/defaults.go`.
"""

from collections.abc import Mapping, Sequence
from typing import Any

from kubedev.api._images import default_pull_policy
from kubedev.api.defaults import round_up_list
from kubedev.api.objects import Container, Pod
from kubedev.api.requests import pod_level_resources
from kubedev.kubectl.objects.values import Json, dig, to_json_value, without_empty

__all__ = ["pod_spec", "template_spec"]

PROBES = ("livenessProbe", "readinessProbe", "startupProbe")
PROBE_DEFAULTS = {"timeoutSeconds": 1, "periodSeconds": 10, "successThreshold": 1, "failureThreshold": 3}
VOLUME_DEFAULTS: dict[str, Json] = {
    "hostPath": {"type": ""},
    **{source: {"defaultMode": 0o644} for source in ("configMap", "secret", "downwardAPI", "projected")},
}


def pod_spec(pod: Pod) -> Json:
    """Return the spec of a pod, including the fields that admission and the scheduler filled in."""
    spec = template_spec(pod)
    account = spec.get("serviceAccountName") or "default"
    spec |= {"serviceAccount": account, "serviceAccountName": account}
    spec.setdefault("enableServiceLinks", True)
    return spec


def template_spec(pod: Pod) -> Json:
    """Return the spec that a pod template would have for this pod.

    The fields that the simulator uses come from the `Pod` object, because they may have changed since it was created.
    All other fields come from its manifest.
    """
    manifest_spec = to_json_value(dig(pod.manifest, "spec", {}))
    account = manifest_spec.get("serviceAccountName") or manifest_spec.get("serviceAccount")
    spec: Json = without_empty(
        {
            **manifest_spec,
            "containers": _containers(pod.containers, manifest_spec.get("containers")),
            "initContainers": _containers(pod.init_containers, manifest_spec.get("initContainers")),
            "volumes": manifest_spec.get("volumes")
            or [_volume(to_json_value(volume)) for volume in pod.volumes],
            "affinity": to_json_value(pod.affinity),
            "hostNetwork": pod.host_network,
            "nodeName": pod.node_name,
            "nodeSelector": to_json_value(pod.node_selector),
            "overhead": to_json_value(pod.overhead) or None,
            "preemptionPolicy": pod.preemption_policy,
            "priority": pod.priority,
            "priorityClassName": pod.priority_class_name,
            "resourceClaims": to_json_value(pod.resource_claims),
            "resources": without_empty(to_json_value(pod_level_resources(pod)) or {}) or None,
            "restartPolicy": pod.restart_policy,
            "schedulerName": pod.scheduler_name,
            "schedulingGates": [{"name": gate} for gate in pod.scheduling_gates],
            "serviceAccount": account,
            "serviceAccountName": account,
            "tolerations": to_json_value(pod.tolerations),
            "topologySpreadConstraints": to_json_value(pod.topology_spread_constraints),
        }
    )
    spec = {"dnsPolicy": "ClusterFirst", "securityContext": {}, "terminationGracePeriodSeconds": 30, **spec}
    for volume in spec.get("volumes", ()):
        if volume.keys() <= {"name"}:
            volume["emptyDir"] = {}
        for source, defaults in VOLUME_DEFAULTS.items():
            if isinstance(volume.get(source), dict):
                volume[source] = {**defaults, **volume[source]}
    return spec


def _volume(volume: Json) -> Json:
    """Convert a volume to its manifest form. This is needed for pods that were built in Python without a manifest."""
    claim, template = volume["claimName"], volume["claimTemplate"]
    return {
        "name": volume["name"],
        "persistentVolumeClaim": claim and {"claimName": claim},
        "ephemeral": template and {"volumeClaimTemplate": template},
        **volume["sources"],
    }


def _containers(containers: Sequence[Container], manifests: list[Json] | None) -> list[Json]:
    by_name = {entry.get("name"): entry for entry in manifests or ()}
    return [_container(container, by_name.get(container.name, {})) for container in containers]


def _container(container: Container, manifest: Json) -> Json:
    """Convert a container to JSON. `manifest` is its entry in the pod's manifest, or {} if it has none."""
    ports = [{**port, "hostPort": port["hostPort"] or None} for port in to_json_value(container.ports)]
    for port, original in zip(ports, manifest.get("ports") or (), strict=False):
        port["name"] = original.get("name")
    result = {
        "imagePullPolicy": default_pull_policy(container.image),
        "terminationMessagePath": "/dev/termination-log",
        "terminationMessagePolicy": "File",
        "env": [{"name": name, "value": value} for name, value in container.envs],
        **without_empty(manifest),
        "name": container.name,
        "image": container.image,
        "ports": ports,
        "restartPolicy": container.restart_policy,
        "resources": {
            "limits": to_json_value(round_up_list(container.limits)),
            "requests": to_json_value(round_up_list(container.requests)),
            "claims": [{"name": name, "request": request} for name, request in container.claims],
        },
    }
    for probe in PROBES:
        if isinstance(result.get(probe), dict):
            result[probe] = {**PROBE_DEFAULTS, **result[probe]}
            _add_defaults(result[probe].get("httpGet"), {"path": "/", "scheme": "HTTP"})
    for variable in result["env"]:
        _add_defaults(dig(variable, "valueFrom.fieldRef"), {"apiVersion": "v1"})
        _add_defaults(dig(variable, "valueFrom.resourceFieldRef"), {"divisor": "0"})
    return result


def _add_defaults(target: Any, defaults: Mapping[str, Any]) -> None:
    if isinstance(target, dict):
        target.update({**defaults, **target})
