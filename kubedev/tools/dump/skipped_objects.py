"""Keep track of the objects that kubedev skips when it reads a dump (a saved copy of a cluster's objects).

Harmless objects are only counted in an informational note. If an object could change whether a pod fits, the report
shows a warning about it. The code calls such a warning a "doubt".
"""

from collections import Counter
from collections.abc import Collection

from kubedev.api.defaults import is_from_api_server
from kubedev.api.field_reader import Fields
from kubedev.api.parsing.custom_workloads import is_custom_workload
from kubedev.api.parsing.kinds import BUILT_IN_GROUPS, TYPES, VERSIONS, header_hint
from kubedev.api.parsing.pasted_text import Remarks
from kubedev.api.parsing.skipped_kinds import ADMISSION_KINDS, is_harmless
from kubedev.tools.dump.documents import Entry

__all__ = ["CREATES_PODS", "SkippedObjects"]

CREATES_PODS = frozenset({"Deployment", "DaemonSet", "Job", "CronJob"})
"""Workload kinds that the scheduler never reads. It only sees their pods, which a dump lists separately."""
KINDS_BY_LOWERCASE = {kind.lower(): kind for kind in VERSIONS}
MAX_WORKLOADS_REPORTED = 20
WEBHOOK_GROUPS = ("kyverno.io", "mutations.gatekeeper.sh", "constraints.gatekeeper.sh", "autoscaling.k8s.io")
"""The API groups whose objects tell a webhook to change or reject pods. The last is the Vertical Pod Autoscaler's."""


class SkippedObjects:
    """Collects the skipped objects.

    The constructor's arguments are updated in place: `remarks` gets the notes and doubts, `counts` gets the number of
    objects of each kind, and `admission_rules` gets the (kind, namespace, name) of each quota and webhook.
    """

    def __init__(
        self, remarks: Remarks, counts: Counter[str], admission_rules: list[tuple[str, str, str]]
    ) -> None:
        self._remarks, self._counts, self._admission_rules = remarks, counts, admission_rules
        self._handwritten_workloads: list[Entry] = []

    def add(self, entry: Entry, source: str) -> None:
        """Record an object that isn't added to the dump."""
        kind, version, doubt = entry.kind, entry.api_version, self._remarks.doubt
        if (version, kind) == ("kubedev/v1", "AnonymizerNotes"):
            for sentence in Fields.of(entry.values()).texts("doubts"):
                doubt(sentence)
            return
        self._counts[kind or "objects without kind"] += 1
        intended_kind = (
            KINDS_BY_LOWERCASE.get(kind.lower(), "") if version.rpartition("/")[0] in BUILT_IN_GROUPS else ""
        )
        if not kind and entry.values().keys() >= {"policyName", "checksum"}:
            self._remarks.note(
                f"{source} is the state file of a kubelet's CPU or memory manager, which kubedev doesn't read."
            )
        elif not kind:
            doubt(f"kubedev skipped an object in {source} that has no kind. {header_hint(entry.values())}")
        elif kind == "Status" and version == "v1":
            message = Fields.of(entry.values()).text("message")
            doubt(
                f"{source} may be incomplete, because it contains this reply from the API server: {message}"
            )
        elif kind in ("Table", "PartialObjectMetadata"):
            doubt(f"{source} has only summaries of some objects. Fetch them with `kubectl get -o json`.")
        elif intended_kind and (version or "v1", kind) not in TYPES:
            doubt(
                f"kubedev skipped the {kind} objects with apiVersion {version or '(none)'} in {source}. "
                f"It reads {intended_kind} objects with apiVersion {VERSIONS[intended_kind]}."
            )
        elif intended_kind and not entry.name:
            doubt(
                f"kubedev skipped a {kind} in {source} that has no name. If it is a manifest, pass it with -f."
            )
        elif intended_kind or is_custom_workload(version, kind):
            if not entry.resource_version and not is_from_api_server(entry.values()):
                self.expect_pods(entry)
        elif kind in ADMISSION_KINDS or version.partition("/")[0] in WEBHOOK_GROUPS:
            self._admission_rules.append((kind, entry.namespace, entry.name))
        elif version.startswith("resource.k8s.io/"):
            doubt(
                f"{source} has {kind} objects, which can affect device allocation. kubedev doesn't model them."
            )
        elif "/" not in version and not is_harmless(version, kind):
            doubt(
                f'kubedev skipped the objects of kind "{kind}" in {source}, because Kubernetes has no such kind.'
            )
        elif kind == "ConfigMap" and "sched" in entry.name:
            self._check_config_map(entry, source)

    def expect_pods(self, entry: Entry) -> None:
        """Record a workload, such as a Deployment, that seems to come from a manifest instead of an API server.

        If the dump has none of the workload's pods, `report` suggests passing the manifest with -f. A simulated
        cluster's workloads have no UID, so a workload with a creation time and a status doesn't count as a manifest.
        """
        if len(self._handwritten_workloads) >= MAX_WORKLOADS_REPORTED:
            return
        values = entry.values()
        if not (Fields.of(values).child("metadata").has("creationTimestamp") and "status" in values):
            self._handwritten_workloads.append(entry)

    def report(self, pods: Collection[str]) -> None:
        """Add the notes and doubts that must wait until the whole dump has been read.

        `pods` has the `namespace/name` of each pod in the dump.
        """
        for entry in self._handwritten_workloads:
            spec = entry.values().get("spec")
            has_template = not isinstance(spec, dict) or spec.keys() - {"selector", "replicas"}
            prefix = f"{entry.namespace or 'default'}/{entry.name}-"
            if spec and has_template and not any(key.startswith(prefix) for key in pods):
                self._remarks.doubt(
                    f"The dump has no pods of {entry.kind} {entry.name}, which looks like a manifest. To see "
                    "where its pods would run, pass it with -f."
                )
        unused = sorted(self._counts.keys() - {"DaemonSet"})  # `why` looks for device plugins among those.
        if listed := [f"{kind} ({self._counts[kind]})" for kind in unused]:
            self._remarks.note(f"kubedev didn't use these kinds for scheduling: {', '.join(listed)}.")

    def _check_config_map(self, entry: Entry, source: str) -> None:
        data = Fields.of(entry.values()).child("data").values
        if any("kind: KubeSchedulerConfiguration" in str(text) for text in data.values()):
            self._remarks.doubt(
                f"ConfigMap {entry.name} in {source} contains a KubeSchedulerConfiguration, which kubedev didn't "
                "use. If it applies to your pods, save it in a file of its own and pass that too."
            )
