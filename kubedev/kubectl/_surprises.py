"""Warn about a valid manifest whose pods wouldn't start on a real cluster, or won't do here what they were meant to."""

import re
from collections.abc import Collection, Iterator

from kubedev.api._images import has_no_program, has_placeholder, is_valid_reference
from kubedev.api.field_reader import Fields
from kubedev.api.gocompat.text import quote
from kubedev.api.names import HUGE_PAGES_PREFIX, is_huge_page_resource_name
from kubedev.api.objects import Container, Pod
from kubedev.api.quantity import Quantity
from kubedev.api.versions import POD_LEVEL_RESOURCES
from kubedev.cluster._container_config import command_of, container_spec, host_path, pod_spec
from kubedev.cluster._nvidia.runtime import is_plugin_image
from kubedev.cluster.state import SOCKET_DIR, ClusterState
from kubedev.kubectl.client import Client
from kubedev.kubectl.objects.values import Json, dig
from kubedev.kubectl.resources import BY_KIND
from kubedev.kubelet.cgroups.conversions import huge_page_size

MIN_MEMORY_LIMIT = 1 << 20
"""No container starts with fewer bytes than this, because the runtime's own process needs more."""
NO_DEFAULT_CLASS = (
    'The PersistentVolumeClaim "{}" is Pending, because it names no StorageClass and a kubedev cluster starts without '
    "a default one. To get one, apply a StorageClass with any provisioner, such as example.com/disk, and the "
    'annotation storageclass.kubernetes.io/is-default-class: "true".'
)


def container_notes(pod: Pod, gates: Collection[str]) -> Iterator[str]:
    """Yield the notes about a pod's images, memory limits and huge pages."""
    containers = *pod.init_containers, *pod.containers
    for container in containers:
        subject = f'The image {quote(container.image[:100])} of container "{container.name}"'
        if not is_valid_reference(container.image):
            yield (
                f"{subject} isn't a valid name, so a real kubelet would report InvalidImageName. kubedev starts it "
                "anyway. Look for a leftover placeholder, a capital letter or an invisible character."
            )
        elif has_placeholder(container.image):
            yield f"{subject} seems to have a placeholder. kubedev starts it, but a real node would have to pull it."
        yield from _memory_notes(f'Container "{container.name}"', container.limits.get("memory"))
    if POD_LEVEL_RESOURCES in gates:
        yield from _memory_notes(
            "The pod", pod_spec(pod).child("resources").quantities("limits").get("memory")
        )
    yield from _huge_page_notes(pod)
    if not any(is_plugin_image(container.image) for container in containers):
        yield from [note for container in pod.containers if (note := _plugin_note(pod, container))][:1]


def _memory_notes(subject: str, limit: Quantity | None) -> Iterator[str]:
    if limit is not None and 0 < limit.value() < MIN_MEMORY_LIMIT:
        yield (
            f'{subject} has the memory limit "{limit.canonical()}", which is too small to start on a real cluster. '
            "kubedev starts it anyway. A plain number means bytes and m means thousandths of a byte, so use Mi or Gi."
        )


def _huge_page_notes(pod: Pod) -> Iterator[str]:
    """Yield a note for each huge pages volume that can't be mounted. Go: `emptydir: getPageSizeMountOption`."""
    specs = [container_spec(pod, container.name) for container in (*pod.init_containers, *pod.containers)]
    mounted = {mount.text("name") for spec in specs for mount in spec.children("volumeMounts")}
    names = (
        name for spec in (*specs, pod_spec(pod)) for name in spec.child("resources").quantities("limits")
    )
    sizes = {huge_page_size(name) for name in names if is_huge_page_resource_name(name)}
    for volume in pod_spec(pod).children("volumes"):
        medium = volume.child("emptyDir").text("medium")
        kind, _, size = medium.partition("-")
        if kind != "HugePages" or volume.text("name") not in mounted:
            continue
        if not sizes or (size and huge_page_size(size) not in sizes):
            advice = (
                f"Add a limit for {HUGE_PAGES_PREFIX}{size}."
                if size
                else "Add a limit such as hugepages-2Mi."
            )
        elif not size and len(sizes) > 1:
            advice = "The pod asks for several page sizes, so name one, as in HugePages-2Mi."
        else:
            continue
        yield (
            f"The volume \"{volume.text('name')}\" has the medium {medium}, which doesn't match the pod's limits, so "
            f"a real kubelet couldn't mount it. kubedev starts the pod anyway. {advice}"
        )


def _plugin_note(pod: Pod, container: Container) -> str:
    mounts = container_spec(pod, container.name).children("volumeMounts")
    has_sockets = any(host_path(pod, container.name, one.text("mountPath")) == SOCKET_DIR for one in mounts)
    # A stock image has no plugin in it, but it can run one that is written in Python.
    is_stock = has_no_program(container.image) and "python" not in " ".join(command_of(pod, container.name))
    if (has_sockets and not is_stock) or "device-plugin" in container.image:
        evidence = f"mounts {SOCKET_DIR}" if has_sockets else 'has "device-plugin" in its image\'s name'
        return (
            f'Container "{container.name}" {evidence}. If it is a device plugin, it will never register, because '
            "kubedev only simulates NVIDIA's. For other devices, call "
            'cluster.start_plugin("example.com/nic", devices=4).'
        )
    if re.search(r"\bdra-[\w-]{0,20}driver", container.image):
        return (
            f'Container "{container.name}" looks like a DRA driver, but it will never publish devices, because '
            "kubedev doesn't run images. Call cluster.start_driver() instead."
        )
    return ""


def missing_reference_notes(client: Client, document: Json) -> Iterator[str]:
    """Yield a note if a new object will be deleted because of its owner or node, as one from another cluster is."""
    kind, namespace = document["kind"], dig(document, "metadata.namespace") or "default"
    subject = f'The {kind} "{dig(document, "metadata.name")}"'
    owners = [
        (one.text("kind"), one.text("name"))
        for one in Fields.of(document).child("metadata").children("ownerReferences")
    ]
    if owners and all(of in BY_KIND and not client.find(BY_KIND[of], namespace, name) for of, name in owners):
        yield (
            f'{subject} belongs to the {owners[0][0]} "{owners[0][1]}", which this kubedev cluster doesn\'t have. '
            "Kubernetes deletes an object whose owner is missing, so remove its metadata.ownerReferences."
        )
    specs = ("spec", "spec.template.spec", "spec.jobTemplate.spec.template.spec")
    result = (
        "Such a DaemonSet gets no pods"
        if kind == "DaemonSet"
        else "Kubernetes deletes a pod on a missing node after about a minute"
    )
    for path in specs:
        node = dig(document, f"{path}.nodeName")
        if node and node not in client.state.store.nodes and kind != "ResourceSlice":
            yield (
                f'{subject} names the node "{node}", which this kubedev cluster doesn\'t have. '
                f"{result}, so remove {path}.nodeName."
            )


def waiting_claim_notes(before: ClusterState, after: ClusterState) -> list[str]:
    """Return a note if a new PersistentVolumeClaim waits for a default StorageClass."""
    return [
        NO_DEFAULT_CLASS.format(claim.name)
        for key, claim in after.store.storage.claims.items()
        if key not in before.store.storage.claims
        and claim.phase == "Pending"
        and claim.storage_class_name is None
        and not (claim.storage_class or claim.volume_name)
    ][:1]
