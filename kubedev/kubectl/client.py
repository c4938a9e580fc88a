"""Read a simulated cluster the way kubectl reads an API server."""

from collections.abc import Iterator
from functools import cached_property
from pathlib import Path
from typing import Protocol

from kubedev.api.defaults import SYSTEM_PRIORITY_CLASSES, default_namespace
from kubedev.api.manifests import Manifests
from kubedev.api.switches import CLAIMS_GATE
from kubedev.api.types.cluster_objects import Namespace
from kubedev.api.validators.admission import BUILT_IN_NAMESPACES
from kubedev.cluster.events import Event
from kubedev.cluster.history import History
from kubedev.cluster.recorder import Recording, record, reference_to
from kubedev.cluster.state import ClusterState
from kubedev.cluster.store import Object, initial_watch_events
from kubedev.kubectl.errors import KubectlError
from kubedev.kubectl.objects._claim_events import claim_events
from kubedev.kubectl.objects.convert import event_to_json, to_json
from kubedev.kubectl.objects.values import Json
from kubedev.kubectl.resources import Resource

__all__ = ["Client", "Cluster", "not_found_message"]


class Cluster(Protocol):
    """The interface that kubectl needs from a cluster. `kubedev.Cluster` implements it."""

    @property
    def history(self) -> History:
        """The cluster's history, which holds its state after each simulation step."""

    @property
    def position(self) -> int:
        """The current step's index in `history`. It is the last one, unless the user rewound to an earlier step."""

    def do(self, *events: Event) -> None:
        """Apply simulator events (see `cluster.events`), and wait until everything that they trigger has happened."""

    def apply(self, manifest: str | Path, source: str = "") -> Manifests:
        """Create the objects in a manifest."""


class Client:
    """Read access to a cluster's objects, as they were when the client was created.

    It doesn't see later changes, so create a new client after changing the cluster.
    """

    def __init__(self, cluster: Cluster) -> None:
        self.cluster = cluster
        self._history, self._step = cluster.history, cluster.position
        self.state: ClusterState = self._history[self._step].state

    @cached_property
    def recording(self) -> Recording:
        """The Kubernetes Events, creation times and container start and exit times, up to this client's step."""
        return record(self._history, self._step)

    @cached_property
    def dra_enabled(self) -> bool:
        """Whether the DynamicResourceAllocation feature gate is on."""
        kubelets = self.state.kubelets.values()
        return CLAIMS_GATE in self.state.gates or any(
            CLAIMS_GATE in kubelet.config.all_switches for kubelet in kubelets
        )

    @property
    def gates(self) -> frozenset[str]:
        """The API server's feature gates, including DynamicResourceAllocation if a kubelet has it on."""
        return self.state.gates | {CLAIMS_GATE} if self.dra_enabled else self.state.gates

    @cached_property
    def _objects(self) -> dict[str, dict[tuple[str, str], Object]]:
        """Every object, by kind and then by (namespace, name)."""
        by_kind: dict[str, dict[tuple[str, str], Object]] = {}
        for obj in self._all_objects():
            reference = reference_to(obj)
            by_kind.setdefault(reference.kind, {})[reference.namespace, reference.name] = obj
        return by_kind

    def _all_objects(self) -> Iterator[Object]:
        yield from (default_namespace(Namespace(name)) for name in BUILT_IN_NAMESPACES)
        yield from SYSTEM_PRIORITY_CLASSES
        yield from self.state.unwatched_workloads.values()
        yield from (change.object for change in initial_watch_events(self.state.store))

    def find(self, resource: Resource, namespace: str, name: str) -> Object | None:
        """Return the simulator's object with this name, or None."""
        return self._objects.get(resource.kind, {}).get((namespace if resource.namespaced else "", name))

    def objects(self, resource: Resource, namespace: str | None = None) -> list[Object]:
        """Return the simulator's objects of one type, sorted as the API server sorts them.

        If `namespace` is None, include all namespaces.
        """
        found = sorted(self._objects.get(resource.kind, {}).items(), key=lambda item: "/".join(item[0]))
        return [
            obj for (obj_namespace, _), obj in found if namespace is None or obj_namespace in ("", namespace)
        ]

    def to_json(self, obj: Object) -> Json:
        """Return the JSON that the API server would serve for an object."""
        return to_json(obj, self.state, self.recording)

    def from_json(self, item: Json) -> Object:
        """Look up the simulator's object that has the same kind, namespace and name as a JSON object."""
        return self._objects[item["kind"]][item["metadata"].get("namespace", ""), item["metadata"]["name"]]

    def events(self, namespace: str | None = None) -> list[Json]:
        """Return the Events in a namespace, with the most recent one last."""
        events = [*claim_events(self.state, self.recording), *self.recording.events]
        found = map(event_to_json, sorted(events, key=lambda event: event.last_time))
        return [event for event in found if namespace in (None, event["metadata"]["namespace"])]

    def list_json(self, resource: Resource, namespace: str | None = None) -> list[Json]:
        """Return all objects of one type as JSON. If `namespace` is None, include all namespaces."""
        if resource.kind == "Event":
            events = self.events(namespace)
            return sorted(events, key=lambda event: "{namespace}/{name}".format_map(event["metadata"]))
        return [self.to_json(obj) for obj in self.objects(resource, namespace)]

    def get_json(self, resource: Resource, namespace: str, name: str) -> Json | None:
        """Return one object as JSON, or None if it doesn't exist."""
        if resource.kind == "Event":
            return next(
                (event for event in self.events(namespace) if event["metadata"]["name"] == name), None
            )
        obj = self.find(resource, namespace, name)
        return None if obj is None else self.to_json(obj)

    def check_served(self, resource: Resource) -> None:
        """Raise KubectlError if this type's feature gate is off, in which case the API server doesn't serve it."""
        if resource.group == "resource.k8s.io" and not self.dra_enabled:
            raise KubectlError(
                f'error: the server doesn\'t have a resource type "{resource.plural}"',
                f"The {CLAIMS_GATE} feature gate is off in this cluster, as it is by default before Kubernetes 1.34. "
                'To turn it on, create the cluster with Cluster(version="1.34").',
            )


def not_found_message(resource: Resource, name: str) -> str:
    """Return the API server's message for an object that doesn't exist."""
    return f'Error from server (NotFound): {resource.plural_name} "{name}" not found'
