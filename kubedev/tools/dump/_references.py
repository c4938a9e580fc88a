"""Check the names by which a new pod refers to its volumes and to other objects, with the API server's messages.

Go: `pkg/apis/core/validation/validation.go`.
"""

from collections.abc import Iterable, Iterator

from kubedev.api.field_errors import Problem, Problems, duplicate, go_value, invalid_each, required
from kubedev.api.field_reader import Fields
from kubedev.api.names import dns_label_problems, dns_subdomain_problems
from kubedev.api.objects import Pod
from kubedev.api.parsing.pasted_text import Remarks
from kubedev.api.unmodeled import VOLUME_FIELDS
from kubedev.scheduler.queue.queued_pod import key_of
from kubedev.tools.dump.sources import DumpError

VOLUME_REFERENCES = {"configMap": "name", "secret": "secretName", "persistentVolumeClaim": "claimName"}
"""For each volume source that refers to an object, the field that names it."""


def check_references(pods: Iterable[Pod], remarks: Remarks) -> None:
    """Raise DumpError if the API server would reject a reference. Add a doubt for one that can never work."""
    for pod in pods:
        spec = Fields.of(pod.manifest).child("spec")
        # A StatefulSet adds volumes that aren't in its template.
        volumes = {one.name for one in pod.volumes} | {one.text("name") for one in spec.children("volumes")}
        for name in assumed_volumes(pod):
            owner = pod.owner_references[0]
            remarks.doubt(
                f"{owner.kind} {owner.name} mounts the volume {go_value(name)}, which isn't in its pod template. "
                "kubedev assumes that the operator adds it. If it doesn't, the pod can't be created."
            )
            volumes.add(name)
        if problems := [*_volume_problems(spec), *_container_problems(spec, volumes), *_name_problems(spec)]:
            raise DumpError(
                f'the API server would reject a pod: The Pod "{pod.name}" is invalid: '
                + "; ".join(f"{one}. Hint: {one.advice}" if one.advice else str(one) for one in problems)
            )
        for volume in spec.children("volumes"):
            if len(sources := sorted(filter(volume.has, VOLUME_FIELDS - {"name"}))) > 1:
                remarks.doubt(
                    f"In {key_of(pod)}, the volume {volume.text('name')} has {' and '.join(sources)}. "
                    "The API server rejects a volume with more than one source, so keep only one."
                )
        for path, name in _unchecked_references(spec):
            if name and dns_subdomain_problems(name):
                remarks.doubt(
                    f"In {key_of(pod)}, {path} is {go_value(name)}, which isn't a valid name. "
                    "No such object can exist, so the pod may never start."
                )


def assumed_volumes(pod: Pod) -> list[str]:
    """Return the volumes that a Ray or MPI pod template mounts but lacks. Those operators add volumes of their own."""
    manifest = Fields.of(pod.manifest)
    # A manifest that names its own owners was given as a Pod, so no operator will add to it.
    is_plain_pod = manifest.child("metadata").has("ownerReferences")
    if is_plain_pod or not any(owner.kind in ("RayCluster", "MPIJob") for owner in pod.owner_references):
        return []
    spec = manifest.child("spec")
    containers = (*spec.children("containers"), *spec.children("initContainers"))
    mounted = {mount.text("name") for one in containers for mount in one.children("volumeMounts")}
    return sorted(mounted - {volume.text("name") for volume in spec.children("volumes")} - {""})


def _volume_problems(spec: Fields) -> Problems:
    seen = set()
    for volume in spec.children("volumes"):
        name, path = volume.text("name"), volume.path_of("name")
        yield from invalid_each(path, name, dns_label_problems(name)) if name else [required(path)]
        if name in seen:
            yield duplicate(path, name)
        seen.add(name)
        for source, field in VOLUME_REFERENCES.items():
            if volume.has(source) and not volume.child(source).text(field):
                yield required(volume.child(source).path_of(field))


def _container_problems(spec: Fields, volumes: set[str]) -> Problems:
    for container in (*spec.children("containers"), *spec.children("initContainers")):
        for mount in (*container.children("volumeMounts"), *container.children("volumeDevices")):
            if (name := mount.text("name")) not in volumes:
                advice = "add a volume with this name to spec.volumes"
                yield Problem(mount.path_of("name"), f"Not found: {go_value(name)}", advice)
        paths = set()
        for mount in container.children("volumeMounts"):
            if not (target := mount.text("mountPath")):
                yield required(mount.path_of("mountPath"))
            elif target in paths:
                yield from invalid_each(mount.path_of("mountPath"), target, ["must be unique"])
            paths.add(target)
        sources = [(one.child("valueFrom"), "KeyRef") for one in container.children("env")]
        for source, suffix in (*sources, *((one, "Ref") for one in container.children("envFrom"))):
            for field in filter(source.has, (f"configMap{suffix}", f"secret{suffix}")):
                name, path = source.child(field).text("name"), source.child(field).path_of("name")
                # In envFrom, the API server checks the name as a prefix, which may end with a hyphen.
                checked = f"{name}a" if suffix == "Ref" and name.endswith("-") else name
                yield from invalid_each(path, name, dns_subdomain_problems(checked))
                if suffix == "KeyRef" and not source.child(field).text("key"):
                    yield required(source.child(field).path_of("key"))


def _name_problems(spec: Fields) -> Problems:
    account = "serviceAccountName" if spec.text("serviceAccountName") else "serviceAccount"
    for field in filter(spec.text, (account, "nodeName", "priorityClassName", "runtimeClassName")):
        yield from invalid_each(
            spec.path_of(field), spec.text(field), dns_subdomain_problems(spec.text(field))
        )
    for field in filter(spec.text, ("hostname", "subdomain")):
        yield from invalid_each(spec.path_of(field), spec.text(field), dns_label_problems(spec.text(field)))


def _unchecked_references(spec: Fields) -> Iterator[tuple[str, str]]:
    """Yield the path and value of each other name of an object. The API server accepts most of them in any format."""
    references = list(spec.children("imagePullSecrets"))
    for volume in spec.children("volumes"):
        for source, field in VOLUME_REFERENCES.items():
            yield volume.child(source).path_of(field), volume.child(source).text(field)
        references.append(volume.child("csi").child("nodePublishSecretRef"))
        for projection in volume.child("projected").children("sources"):
            references += map(projection.child, ("configMap", "secret"))
    yield from ((one.path_of("name"), one.text("name")) for one in references)
