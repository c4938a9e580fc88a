"""Checks that the API server identifies objects by kind, namespace and name."""

from collections.abc import Callable

import pytest

from kubedev.api.types.cluster_objects import PodDisruptionBudget, Service, Workload
from kubedev.api.types.resource_claims import ResourceClaim
from kubedev.api.types.storage import CSIStorageCapacity, PersistentVolumeClaim
from kubedev.cluster.store import Object, Store, delete, find, initial_watch_events, put
from kubedev.lab.session import Lab

NAMESPACED: dict[str, Callable[[str], Object]] = {
    "Service": lambda namespace: Service("one", namespace),
    "PodDisruptionBudget": lambda namespace: PodDisruptionBudget("one", namespace),
    "ReplicaSet": lambda namespace: Workload("ReplicaSet", "one", namespace),
    "PersistentVolumeClaim": lambda namespace: PersistentVolumeClaim("one", namespace),
    "ResourceClaim": lambda namespace: ResourceClaim("one", namespace),
    "CSIStorageCapacity": lambda namespace: CSIStorageCapacity("one", namespace),
}


@pytest.mark.parametrize("kind", NAMESPACED)
def test_same_name_in_two_namespaces_is_two_objects(kind: str) -> None:
    here, there = NAMESPACED[kind]("here"), NAMESPACED[kind]("there")
    store = Store()
    for obj in (here, there):
        store, change = put(store, obj)
        assert (change.type, change.old) == ("ADDED", None)
    assert (find(store, here), find(store, there)) == (here, there)
    assert [change.object for change in initial_watch_events(store)] == [here, there]
    store, change = put(store, here)
    assert change.type == "MODIFIED"
    store, change = delete(store, here)
    assert (find(store, here), find(store, there), change.object) == (None, there, here)
    with pytest.raises(KeyError):
        delete(store, here)


def test_budgets_and_services_from_two_namespaces_reach_the_scheduler() -> None:
    with Lab("namespaces", nodes=1, transport="memory") as lab:
        lab.apply("apiVersion: v1\nkind: Namespace\nmetadata: {name: team}")
        for namespace in ("default", "team"):
            lab.apply(
                f"apiVersion: policy/v1\nkind: PodDisruptionBudget\nmetadata: {{name: one, namespace: {namespace}}}\n"
                "spec: {maxUnavailable: 1, selector: {matchLabels: {a: b}}}"
            )
            lab.apply(
                f"apiVersion: v1\nkind: Service\nmetadata: {{name: one, namespace: {namespace}}}\n"
                "spec: {selector: {a: b}}"
            )
        assert len(lab.state.store.services) == len(lab.state.store.pod_disruption_budgets) == 2
        listers = lab.state.scheduler.listers
        assert [one.namespace for one in listers.services] == ["default", "team"]
        assert [one.namespace for one in listers.budgets] == ["default", "team"]
