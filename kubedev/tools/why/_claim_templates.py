"""Name the ResourceClaimTemplates that pods are waiting for, because the scheduler's message doesn't."""

from collections.abc import Iterable, Iterator

from kubedev.api.objects import Pod
from kubedev.tools.dump.dump import Dump
from kubedev.tools.dump.missing_kinds import Inventory
from kubedev.tools.dump.scheduler_view import SchedulerView
from kubedev.tools.why.remedies.safety import kubectl_command

KIND = "ResourceClaimTemplate"


def note_absent_templates(dump: Dump, view: SchedulerView, pods: Iterable[Pod]) -> Iterator[str]:
    """Yield a note for each template that isn't in the dump, although a pod has yet to get a claim from it."""
    needed = {
        (pod.namespace, claim.resource_claim_template_name)
        for pod in pods
        if pod.phase in ("", "Pending") and pod.deletion_timestamp is None
        for claim in pod.resource_claims
        if claim.resource_claim_template_name and claim.name not in pod.resource_claim_statuses
    }
    for namespace, name in sorted(needed):
        key = f"{namespace}/{name}"
        has_doubt = any(doubt.startswith(f"{KIND} {key} ") for doubt in dump.uncertain)  # for a pod from -f
        if has_doubt or key in dump.objects.get(KIND, {}):
            continue
        wait = f"A pod is waiting for a claim from {KIND} {key}."
        if view.kubectl_results and not Inventory(dump, view.kubectl_results).lacks(KIND, namespace):
            yield f"{wait} That template is missing, so create it."
            continue
        sign = "That template isn't in the input."
        if any(one.namespace == namespace for one in dump.of(KIND)):
            sign = "It seems to be missing, because the dump only has other templates from that namespace."
        command = kubectl_command("get resourceclaimtemplate", [name], "-n", namespace)
        yield f"{wait} {sign} To see whether it exists, run: {command}"
