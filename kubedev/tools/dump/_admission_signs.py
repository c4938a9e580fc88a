"""Recognize the signs that the API server would reject or change a new pod in a way that kubedev doesn't model."""

from collections.abc import Iterator, Mapping, Sequence
from functools import cache
from itertools import islice

from kubedev.api.field_reader import Fields
from kubedev.api.names import is_extended_resource_name
from kubedev.api.objects import DEFAULT_SCHEDULER, Pod
from kubedev.api.types.cluster_objects import Namespace
from kubedev.scheduler.queue.queued_pod import key_of
from kubedev.tools.dump._pod_security import ENFORCE_LABEL, find_violations
from kubedev.tools.dump.dump import Dump
from kubedev.tools.dump.sources import DumpError

DRY_RUN_HINT = "To find out, use --live --server-dry-run."
WEBHOOK_KEYS = (
    *("istio-injection", "istio.io/rev", "sidecar.istio.io/inject", "linkerd.io/inject", "dapr.io/enabled"),
    *("vault.hashicorp.com/agent-inject", "gke-gcsfuse/volumes", "k8s.v1.cni.cncf.io/networks"),
    *("clusterresourceoverrides.admission.autoscaling.openshift.io/enabled", "gpu-fraction", "gpu-memory"),
    *(
        "kuma.io/sidecar-injection",
        "consul.hashicorp.com/connect-inject",
        "appmesh.k8s.aws/sidecarInjectorWebhook",
    ),
    "sidecar.opentelemetry.io/inject",
)
"""The labels and annotations of a pod or a namespace that ask a well-known webhook to add containers or requests."""
REWRITTEN_ANNOTATIONS = ("autopilot.gke.io/resource-adjustment", "vpaUpdates")
"""The annotations that GKE Autopilot and the Vertical Pod Autoscaler leave on a pod whose requests they changed."""
SHARING_RESOURCES = ("nvidia.com/gpumem", "nvidia.com/gpumem-percentage", "nvidia.com/gpucores")
"""HAMi's resources. Its webhook sends the pods that request them to its own scheduler."""
MAX_NEIGHBORS = 50
"""How many existing pods to search for annotations, which is slow because it decodes the whole pod."""


def reject_terminating_namespaces(pods: Sequence[Pod], namespaces: Mapping[str, Namespace]) -> None:
    """Raise DumpError, with the API server's message, if a pod's namespace is being deleted."""
    for pod in (pod for pod in pods if pod.namespace in namespaces):
        fields = Fields.of(namespaces[pod.namespace].manifest)
        if (
            fields.child("metadata").has("deletionTimestamp")
            or fields.child("status").text("phase") == "Terminating"
        ):
            raise DumpError(
                f'the API server would reject a pod: pods "{pod.name}" is forbidden: unable to create new content '
                f"in namespace {pod.namespace} because it is being terminated"
            )


class AdmissionSigns:
    """Looks for the signs in a dump. It searches the existing pods only once for each resource and namespace."""

    def __init__(self, dump: Dump) -> None:
        self._dump = dump
        self._users, self._rewritten = cache(self._find_users), cache(self._find_rewritten)

    def describe(self, pod: Pod, existing: Namespace | None) -> Iterator[str]:
        """Yield a doubt for each sign. `existing` is the pod's namespace before the manifests were applied."""
        settings: dict[str, str] = {}
        for namespace in filter(None, (existing, self._dump.find(Namespace(pod.namespace)))):
            settings |= Fields.of(namespace.manifest).child("metadata").text_map("annotations")
            settings |= namespace.labels
        if violations := find_violations(pod, level := settings.get(ENFORCE_LABEL, "privileged")):
            yield (
                f"Namespace {pod.namespace} enforces the Pod Security level {level}, so the API server will "
                f"probably reject {key_of(pod)} because of {', '.join(violations)}. {DRY_RUN_HINT}"
            )
        if sign := next(self._webhook_signs(pod, {**settings, **pod.annotations, **pod.labels}), ""):
            yield f"A webhook may change {key_of(pod)} or its requests, because {sign}. {DRY_RUN_HINT}"

    def _webhook_signs(self, pod: Pod, settings: Mapping[str, str]) -> Iterator[str]:
        turned_off = {key for key in WEBHOOK_KEYS if settings.get(key) in ("false", "disabled")}
        if any("istio" in key for key in turned_off):
            turned_off.update(key for key in WEBHOOK_KEYS if "istio" in key)
        for key in WEBHOOK_KEYS:
            if key in settings and key not in turned_off:
                yield f"the pod or its namespace has {key}"
        if any(node.name.startswith("gk3-") for node in self._dump.nodes[:1]):
            yield "the nodes have the names that GKE Autopilot uses"
        for name in filter(is_extended_resource_name, _requested(pod)):
            if name in SHARING_RESOURCES:
                yield f"{name} belongs to HAMi, which shares GPUs through a webhook and its own scheduler"
            users = self._users(name)
            if users and pod.scheduler_name == DEFAULT_SCHEDULER and DEFAULT_SCHEDULER not in users:
                yield f"every running pod that requests {name} has another scheduler, such as {min(users)}"
            if users and not any(
                name in node.capacity or name in node.allocatable for node in self._dump.nodes
            ):
                yield f"{min(users.values())} is running with {name}, which no node in the dump advertises"
        for key, annotation in self._rewritten(pod.namespace):
            # The Vertical Pod Autoscaler only changes the pods of one workload.
            if annotation != "vpaUpdates" or pod.labels.items() & self._dump.pods[key].labels.items():
                yield f"{key} has the annotation {annotation}"

    def _find_users(self, resource: str) -> dict[str, str]:
        """Return one running pod that requests the resource for each scheduler."""
        running = ((key, pod) for key, pod in self._dump.pods.items() if pod.phase == "Running")
        return {pod.scheduler_name: key for key, pod in running if resource in _requested(pod)}

    def _find_rewritten(self, namespace: str) -> list[tuple[str, str]]:
        """Return the pods whose requests a webhook has changed, each with the annotation that says so."""
        return [
            (key, name)
            for key, annotations in sample_annotations(self._dump, namespace)
            for name in REWRITTEN_ANNOTATIONS
            if annotations.has(name)
        ]


def sample_annotations(dump: Dump, namespace: str) -> Iterator[tuple[str, Fields]]:
    """Yield the key and the annotations of the first few pods in a namespace."""
    keys = (key for key, pod in dump.pods.items() if pod.namespace == namespace)
    for key in islice(keys, MAX_NEIGHBORS):
        yield key, Fields.of(dump.pod_documents[key]()).child("metadata").child("annotations")


def _requested(pod: Pod) -> list[str]:
    return [name for container in (*pod.init_containers, *pod.containers) for name in container.requests]
