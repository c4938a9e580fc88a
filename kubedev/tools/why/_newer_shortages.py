"""Find the nodes that kubedev filters out for lack of a resource, but on which a newer scheduler may find room."""

from collections import Counter
from collections.abc import Iterator
from contextlib import suppress
from functools import cache, cached_property

from kubedev.api.field_reader import FieldError, Fields
from kubedev.api.requests import Resource, compute_pod_resource_request
from kubedev.api.types.pod_resources import is_resize_infeasible
from kubedev.api.versions import DRA_LATER_FEATURES_ON, NEWER_POD_FIELDS
from kubedev.core.fits import InsufficientResource
from kubedev.core.node_info import NodeInfo
from kubedev.scheduler.cache.snapshot import NodeChecker
from kubedev.scheduler.cycle import Decision
from kubedev.scheduler.queue.queued_pod import key_of
from kubedev.tools.dump.detect_version import has_unmodeled
from kubedev.tools.dump.dump import Dump
from kubedev.tools.dump.missing_kinds import Gap, Inventory
from kubedev.tools.dump.scheduler_view import SchedulerView
from kubedev.tools.why._containers import pod_status
from kubedev.tools.why._newer_rules import describe_dra_question
from kubedev.tools.why._plugins.hardware import find_evidence
from kubedev.tools.why.amounts import amounts_by_name
from kubedev.tools.why.rejection_groups import shortages_in
from kubedev.tools.why.remedies.other_resources import whole_device_resource


class NewerShortages:
    """Reviews the decisions in which a pod got no node, without scheduling that pod again."""

    def __init__(self, dump: Dump, view: SchedulerView, inventory: Inventory) -> None:
        self._dump, self._view, self._inventory = dump, view, inventory
        self._dra_candidates = cache(self._find_dra_candidates)

    def find_gaps(self, decision: Decision) -> list[Gap]:
        """Ask for DeviceClasses if a node lacks only devices that a DRA driver may provide there."""
        if not has_unmodeled(self._view.rules, DRA_LATER_FEATURES_ON) or not self._inventory.lacks(
            "DeviceClass"
        ):
            return []
        names = [name for name in compute_pod_resource_request(decision.pod).scalar_resources if "/" in name]
        for name in names:
            for node, info in self._dra_candidates(name).items():
                lacking = [shortage.resource_name for shortage in _shortages(decision, node)]
                is_explained = all(one in names and node in self._dra_candidates(one) for one in lacking)
                if lacking and is_explained and self._passes_other_filters(decision, info):
                    task = describe_dra_question(self._view, f"{name} on {node}")
                    return self._inventory.find_gaps("DeviceClass", task, can_change_verdict=self._has_claims)
        return []

    def describe_resizes(self, decision: Decision) -> Iterator[str]:
        """Yield a doubt if only another pod's rejected resize keeps this pod off a node."""
        if not has_unmodeled(self._view.rules, NEWER_POD_FIELDS):
            return
        for info, resized, excess in self._rejected_resizes:
            shortages = _shortages(decision, info.name)
            is_explained = all(one.requested <= one.free + excess[one.resource_name] for one in shortages)
            if shortages and is_explained and self._passes_other_filters(decision, info):
                yield (
                    f"The kubelet rejected a resize of the pod-level resources of {resized}. kubedev counts the new "
                    f"requests, but newer schedulers count the old ones, so {key_of(decision.pod)} may fit on "
                    f"{info.name}."
                )
                return

    def _passes_other_filters(self, decision: Decision, info: NodeInfo) -> bool:
        """Run the filters that the scheduler skipped on this node, because it stops at the first one that fails."""
        assert decision.found is not None
        framework = self._view.framework(decision.pod).without_plugin("NodeResourcesFit")
        state, nominator = decision.found.pre_filtered.state, self._view.snapshot.nominator
        return NodeChecker.of(framework, decision.pod, nominator, state).check(info).status.is_success

    def _find_dra_candidates(self, resource: str) -> dict[str, NodeInfo]:
        """Return the nodes that don't advertise a resource but may have its devices, starting with the likely ones."""
        others = {info.name: info for info in self._view.nodes if not info.allocatable.get(resource)}
        kinds = {resource, whole_device_resource(resource)}
        likely = {
            name: info for name, info in others.items() if any(find_evidence(info.node, one) for one in kinds)
        }
        return likely | others if self._has_claims else likely

    @cached_property
    def _has_claims(self) -> bool:
        """Whether a DRA driver is in use. A pod that got an extended resource from one has its claim in its status."""
        dump = self._dump
        if any(dump.objects.get(kind) or dump.skipped[kind] for kind in ("ResourceSlice", "ResourceClaim")):
            return True
        return any(pod.resource_claims for pod in dump.pods.values()) or any(
            pod_status(dump, one.pod).has("extendedResourceClaimStatus")
            for info in self._view.nodes
            for one in info.pods
            if any(not info.allocatable.get(name) for name in one.resource.scalar_resources)
        )

    @cached_property
    def _rejected_resizes(self) -> list[tuple[NodeInfo, str, Counter[str]]]:
        """Each node with a rejected resize, one of the resized pods, and the amounts that kubedev overcounts."""
        found = []
        for info in self._view.nodes:
            excess, resized = Counter[str](), ""
            for pod in (one.pod for one in info.pods if one.pod.resources is not None):
                read = self._dump.pod_documents.get(key_of(pod))  # A newly placed pod isn't in the dump.
                with suppress(FieldError):
                    if read and (amounts := _excess(Fields.of(read()))):
                        excess, resized = excess + amounts, key_of(pod)
            if resized:
                found.append((info, resized, excess))
        return found


def _shortages(decision: Decision, node: str) -> tuple[InsufficientResource, ...]:
    return shortages_in(decision.found.statuses.get(node)) if decision.found else ()


def _excess(pod: Fields) -> Counter[str]:
    """Return how much more a pod requests than it holds, if the kubelet has rejected its resize."""
    status = pod.child("status")
    if not is_resize_infeasible(status):
        return Counter()
    held = _amounts(status.child("resources"), "requests") | _amounts(status, "allocatedResources")
    requested = _amounts(pod.child("spec").child("resources"), "requests")
    return Counter({name: requested[name] for name in held}) - held


def _amounts(fields: Fields, key: str) -> Counter[str]:
    return Counter(amounts_by_name(Resource.of(fields.quantities(key))))
