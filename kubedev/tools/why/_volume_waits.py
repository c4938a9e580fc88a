"""Name the volumes that keep a pod Pending although it fits on a node."""

from collections.abc import Iterable, Iterator

from kubedev.api.objects import Pod
from kubedev.scheduler.plugins.volumes.csi_translation import plugin_named
from kubedev.scheduler.plugins.volumes.pod_claims import pod_claims
from kubedev.scheduler.plugins.volumes.volume_binding import SELECTED_NODE
from kubedev.tools.dump.dump import Dump
from kubedev.tools.dump.missing_kinds import Inventory
from kubedev.tools.dump.scheduler_view import SchedulerView
from kubedev.tools.why.remedies.safety import kubectl_command
from kubedev.tools.why.wording import abbreviate


def find_selected_node(view: SchedulerView, pod: Pod) -> str:
    """Return the node that the scheduler selected for one of the pod's claims that has no volume yet, or else ""."""
    for used in pod_claims(pod):
        claim = view.state.listers.storage.claims.get(f"{pod.namespace}/{used.name}")
        if claim and not claim.volume_name and SELECTED_NODE in claim.annotations:
            return str(claim.annotations[SELECTED_NODE])
    return ""


def has_unlisted_claims(dump: Dump, view: SchedulerView, pod: Pod) -> bool:
    """Return whether the pod uses a PersistentVolumeClaim, but the input leaves out that kind."""
    if not any(pod_claims(pod)):
        return False
    if view.kubectl_results:
        return Inventory(dump, view.kubectl_results).lacks("PersistentVolumeClaim", pod.namespace)
    return dump._omits_volume_claims


def describe_volume_waits(dump: Dump, pods: Iterable[Pod]) -> Iterator[str]:
    """Yield one note per provisioner about the claims that have a selected node but no volume."""
    waiting: dict[str, list[str]] = {}
    for key in dict.fromkeys(f"{pod.namespace}/{used.name}" for pod in pods for used in pod_claims(pod)):
        claim = dump.objects.get("PersistentVolumeClaim", {}).get(key)
        if claim is None or claim.volume_name or SELECTED_NODE not in claim.annotations:
            continue
        if storage_class := dump.objects.get("StorageClass", {}).get(f"/{claim.storage_class}"):
            in_tree = plugin_named(storage_class.provisioner)  # A CSI driver does such a plugin's work.
            waiting.setdefault(in_tree.driver if in_tree else storage_class.provisioner, []).append(key)
    for provisioner, keys in waiting.items():
        namespace, _, name = keys[0].partition("/")
        command = kubectl_command("describe pvc", [name], "-n", namespace)
        yield (
            "A pod can't start until each of its PersistentVolumeClaims has a volume. The provisioner "
            f"{provisioner} hasn't provided one for {abbreviate(keys, 4)}. It may just need more time. "
            f"If the pod stays Pending, check that the provisioner is running, and read the claim's events: {command}"
        )
