"""ResourceQuota, which limits the total that the pods of a namespace can request.

The error messages are Kubernetes' own.

Go: `pkg/quota/v1/evaluator/core/pods.go`, `apiserver/pkg/admission/plugin/resourcequota/controller.go: CheckRequest`.
"""

from collections.abc import Iterable, Iterator
from dataclasses import dataclass, field, replace
from typing import Self

from kubedev.api.defaults import AdmissionError
from kubedev.api.field_errors import Problem, Problems, invalid
from kubedev.api.field_reader import Fields
from kubedev.api.objects import DEFAULT_NAMESPACE, Manifest, Pod, ResourceList
from kubedev.api.quantity import Quantity
from kubedev.api.requests import add_lists, pod_requests

STANDARD_RESOURCES = ("cpu", "memory", "ephemeral-storage")
POD_COUNTS = ("pods", "count/pods")
MUST_SPECIFY = ("cpu", "limits.cpu", "limits.memory", "memory", "requests.cpu", "requests.memory")
"""If a quota limits one of these, every container in the namespace has to set it."""
ZERO, ONE = Quantity.of(0), Quantity.of(1)


@dataclass(frozen=True, slots=True)
class ResourceQuota:
    """A quota. `scoped` is true if it applies to only some pods, in which case kubedev doesn't enforce it."""

    name: str
    namespace: str = DEFAULT_NAMESPACE
    hard: ResourceList = field(default_factory=dict)
    scoped: bool = False
    manifest: Manifest = field(default_factory=dict, compare=False, repr=False)

    @classmethod
    def parse(cls, manifest: Manifest) -> Self:
        metadata, spec = Fields.of(manifest).child("metadata"), Fields.of(manifest).child("spec")
        namespace = metadata.text("namespace", DEFAULT_NAMESPACE)
        scoped = bool(spec.items("scopes")) or spec.has("scopeSelector")
        return cls(metadata.text("name"), namespace, spec.quantities("hard"), scoped, manifest)


def quota_problems(quota: ResourceQuota) -> Problems:
    """Yield the reasons why the API server would reject a quota."""
    for name in Fields.of(quota.manifest).child("spec").values:
        if name not in ("hard", "scopes", "scopeSelector"):
            yield Problem(f"spec.{name}", "unknown field")
    for name, amount in quota.hard.items():
        if amount.sign() < 0:
            yield invalid(f"spec.hard[{name}]", str(amount), "must be greater than or equal to 0")


def quota_notes(quota: ResourceQuota) -> Iterator[str]:
    """Yield a note for each part of a quota that has no effect."""
    subject = f"ResourceQuota {quota.name}"
    if quota.scoped:
        yield f"{subject} has scopes, which kubedev doesn't simulate, so it limits nothing"
    for name in quota.hard:
        resource = name.removeprefix("limits.").removeprefix("requests.")
        if name in POD_COUNTS or resource in STANDARD_RESOURCES or resource.startswith("hugepages-"):
            continue
        is_per_class = ".storageclass." in name or ".deviceclass.resource.k8s.io/" in name
        if "/" not in name or name.startswith("count/") or is_per_class:
            yield f"{subject} limits {name}, but kubedev only counts pods and their resources"
        elif not name.startswith("requests."):
            yield f"{subject} limits {name}, which Kubernetes never counts. Write requests.{resource}"


def pod_usage(pod: Pod) -> ResourceList:
    """Return what a pod counts for, under every name that a quota can use. Go: `PodUsageFunc`."""
    if pod.phase in ("Succeeded", "Failed"):
        return {"count/pods": ONE}
    usage = dict.fromkeys(POD_COUNTS, ONE)
    for name, amount in pod_requests(pod).items():
        usage[f"requests.{name}"] = amount
        if "/" not in name:
            usage[name] = amount
    with_limits_as_requests = replace(
        pod,
        containers=tuple(replace(c, requests=c.limits) for c in pod.containers),
        init_containers=tuple(replace(c, requests=c.limits) for c in pod.init_containers),
        resources=pod.resources and replace(pod.resources, requests=pod.resources.limits),
    )
    limits = pod_requests(with_limits_as_requests)
    return usage | {f"limits.{name}": limits[name] for name in STANDARD_RESOURCES if name in limits}


class QuotaLedger:
    """Tracks how much of its quotas each namespace has used, while new pods are admitted one after another."""

    def __init__(self, quotas: Iterable[ResourceQuota], pods: Iterable[Pod], now: float) -> None:
        self._quotas = sorted((quota for quota in quotas if not quota.scoped), key=lambda quota: quota.name)
        self._pods, self._now = pods, now
        self._totals: dict[str, ResourceList] = {}

    def used(self, quota: ResourceQuota) -> ResourceList:
        """Return a quota's `status.used`."""
        total = {} if quota.scoped else self._total(quota.namespace)
        return {name: total.get(name, ZERO) for name in quota.hard}

    def charge(self, pod: Pod) -> None:
        """Count a new pod, or raise AdmissionError if a quota doesn't allow it."""
        quotas = [quota for quota in self._quotas if quota.namespace == pod.namespace]
        if not quotas:
            return
        for quota in quotas:
            _check_specified(quota, pod)
        requested = {name: amount for name, amount in pod_usage(pod).items() if amount}
        total = add_lists(self._total(pod.namespace), requested)
        for quota in quotas:
            if over := sorted(n for n in requested if n in quota.hard and total[n] > quota.hard[n]):
                parts = {"requested": requested, "used": self.used(quota), "limited": quota.hard}
                details = (
                    f"{label}: {','.join(f'{name}={amounts[name]}' for name in over)}"
                    for label, amounts in parts.items()
                )
                raise AdmissionError(f"exceeded quota: {quota.name}, {', '.join(details)}")
        self._totals[pod.namespace] = total

    def _total(self, namespace: str) -> ResourceList:
        if namespace not in self._totals:
            total: ResourceList = {}
            for pod in self._pods:
                # A pod that is stuck in Terminating stops counting after its grace period.
                is_overdue = pod.deletion_timestamp is not None and pod.deletion_timestamp < self._now
                if pod.namespace == namespace and not is_overdue:
                    total = add_lists(total, pod_usage(pod))
            self._totals[namespace] = total
        return self._totals[namespace]


def _check_specified(quota: ResourceQuota, pod: Pod) -> None:
    missing = []
    for name in (name for name in MUST_SPECIFY if name in quota.hard and pod.resources is None):
        part, _, resource = name.rpartition(".")
        containers = (*pod.containers, *pod.init_containers)
        if names := sorted(c.name for c in containers if resource not in getattr(c, part or "requests")):
            missing.append(f"{name} for: {','.join(names)}")
    if missing:
        raise AdmissionError(f"failed quota: {quota.name}: must specify {'; '.join(missing)}")
