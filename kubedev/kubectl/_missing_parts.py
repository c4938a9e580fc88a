"""Warn about a valid object that relies on something that the cluster lacks, such as a scheduler or a DeviceClass."""

from collections.abc import Iterable, Iterator, Sequence

from kubedev.api.cel.analysis import compared_drivers, device_properties
from kubedev.api.cel.selector import compile_selector, split_qualified_name
from kubedev.api.cel.syntax import Expression
from kubedev.api.defaults import AdmissionError, default_pod
from kubedev.api.objects import Pod
from kubedev.api.types._workload_settings import is_controlled
from kubedev.api.types.cluster_objects import Workload
from kubedev.api.types.resource_claims import DeviceClass, ResourceClaim, ResourceClaimTemplate
from kubedev.api.types.workloads import pod_from_template
from kubedev.api.validators.admission import admit_pod
from kubedev.cluster.state import ClusterState
from kubedev.cluster.store import Store
from kubedev.kubectl._warnings import listed, merged_notes

Property = tuple[str, str, str]
"""What a selector or constraint relies on, such as `("attributes", "gpu.nvidia.com", "productName")`."""


def missing_part_notes(objects: Sequence[object], state: ClusterState) -> Iterator[str]:
    """Yield the notes about objects that have been applied. A workload's note stands for those of its pods."""
    profiles = [profile.scheduler_name for profile in state.scheduler.queue.profiles]
    workloads = {(one.kind, one.name) for one in objects if isinstance(one, Workload)}
    notes = []
    for obj in objects:
        if isinstance(obj, Workload):
            notes += [(obj.name, one) for one in _workload_notes(obj, state, profiles)]
        elif isinstance(obj, Pod) and workloads.isdisjoint(
            (one.kind, one.name) for one in obj.owner_references
        ):
            notes += [(obj.name, one) for one in scheduler_notes(f"Pod {obj.name}", obj, profiles)]
        elif isinstance(obj, DeviceClass | ResourceClaim | ResourceClaimTemplate):
            notes += [(obj.name, one) for one in _device_notes(obj, state.store)]
    return merged_notes(notes)


def _workload_notes(workload: Workload, state: ClusterState, profiles: Sequence[str]) -> Iterator[str]:
    subject, pod = f"The pods of {workload.kind} {workload.name}", pod_from_template(workload, 0)
    if is_controlled(workload.kind, state.gates):  # Otherwise, its pods were admitted along with it.
        try:
            admit_pod(default_pod(pod, state.gates), state.store.admission_policies, complete=True)
        except AdmissionError as error:
            yield f"{subject} can't be created, because kubedev's API server rejects them: {error}"
    yield from scheduler_notes(subject, pod, profiles)


def scheduler_notes(subject: str, pod: Pod, profiles: Sequence[str]) -> Iterator[str]:
    """Yield a note if an unbound pod's schedulerName matches no profile."""
    if not pod.node_name and pod.scheduler_name not in profiles:
        yield (
            f"{subject} will stay Pending, because this kubedev cluster has no scheduler named {pod.scheduler_name}. "
            f"Set schedulerName to one that exists ({', '.join(profiles)}), or add a profile with that name."
        )


def _device_notes(obj: DeviceClass | ResourceClaim | ResourceClaimTemplate, store: Store) -> Iterator[str]:
    subject = f"{type(obj).__name__} {obj.name}"
    if isinstance(obj, DeviceClass):
        classes, trees, used = [], _trees(obj.selectors), []
    else:
        requests = [one for request in obj.spec.requests for _, one in request.alternatives]
        classes = [request.device_class_name for request in requests]
        trees = _trees(selector for request in requests for selector in request.selectors)
        matched = filter(None, (constraint.match_attribute for constraint in obj.spec.constraints))
        used = [("attributes", *split_qualified_name(name, "")) for name in matched]
    for name in dict.fromkeys(name for name in classes if name not in store.device_classes):
        yield (
            f"{subject} uses the DeviceClass {name}, which this cluster doesn't have, so its pods will stay Pending. "
            "A real driver comes with its classes, but kubedev's doesn't. Apply a DeviceClass with that name."
        )
    used += [one for tree in trees for one in device_properties(tree)]
    published = set(_published_properties(store)) if used else set()
    drivers = sorted({one.driver for one in store.resource_slices.values()})
    if classes and not drivers:
        yield (
            f"{subject} can't get a device yet, because no driver publishes any in this kubedev cluster. "
            "Call cluster.start_driver()."
        )
    elif absent := sorted({name for tree in trees for name in compared_drivers(tree)}.difference(drivers)):
        yield (
            f"{subject} names the driver {listed(absent, 3)}, which publishes no devices in this kubedev cluster. "
            "cluster.start_driver() names a driver after its resource, as in gpu.example.com for example.com/gpu."
        )
    # A made-up driver that was given its own attributes imitates no real one, so the simulation leaves nothing out.
    made_up = {domain for _, domain, name in published if domain.endswith(".example.com") and name != "numa"}
    if missing := [one for one in dict.fromkeys(used) if one not in published and one[1] not in made_up]:
        names = [
            f"the {'attribute' if group == 'attributes' else group} {domain}/{name}"
            for group, domain, name in missing
        ]
        yield (
            f"{subject} uses {listed(names, 5)}, which no device in this cluster has. kubedev's driver only publishes "
            "numa and what you pass to cluster.start_driver(attributes=..., capacity=...)"
            + (f", under the driver's name ({listed(drivers, 3)})." if drivers else ".")
        )


def _trees(selectors: Iterable[str | None]) -> list[Expression]:
    return [tree for expression in selectors if expression and (tree := compile_selector(expression).tree)]


def _published_properties(store: Store) -> Iterator[Property]:
    for resource_slice in store.resource_slices.values():
        for device in filter(None, (device.basic for device in resource_slice.devices)):
            for group, names in (("attributes", device.attributes), ("capacity", device.capacity)):
                yield from ((group, *split_qualified_name(name, resource_slice.driver)) for name in names)
