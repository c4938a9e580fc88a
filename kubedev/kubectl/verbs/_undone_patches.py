"""Find the fields that `patch` or `scale` added to a workload, and that applying a manifest removes again."""

from collections.abc import Iterator
from itertools import pairwise
from typing import Any

from kubedev.api.types.cluster_objects import Workload
from kubedev.cluster.state import ClusterState
from kubedev.kubectl.client import Client
from kubedev.kubectl.objects.values import to_json_value


def undone_patch_warnings(client: Client, live: Workload, new: Workload) -> list[str]:
    """Return a warning if `new` leaves out such a field, because real kubectl would keep it."""
    removed = _fields(live) - _fields(new)
    patched = removed and removed & _patched_fields(client, live)
    if not patched:
        return []
    # A patch also stores the defaults of a list that it changes, and removing those makes no difference.
    before, after = (dict(_paths(client.to_json(workload), ())) for workload in (live, new))
    lost = {path for path in patched if before.get(path) != after.get(path)}
    outermost = sorted(".".join(path) for path in lost if path[:-1] not in lost)
    if not outermost:
        return []
    return [
        f"kubedev removed what kubectl patch or scale had set in the {new.kind} {new.name}, because this manifest "
        f"leaves it out: {', '.join(outermost)}. Real kubectl would keep it, unless the last manifest had it too."
    ]


def _patched_fields(client: Client, live: Workload) -> set[tuple[str, ...]]:
    """Return the fields that appeared in the workload during the cluster's `patch` and `scale` commands."""
    cluster, found = client.cluster, set()
    actions = getattr(cluster, "actions", ())
    spans = pairwise([*(recorded.step for recorded in actions), cluster.position])
    for recorded, (start, end) in zip(actions, spans, strict=True):
        words = set(recorded.action.get("command", "").split())
        if words & {"patch", "scale"} and cluster.history.first <= start < end <= cluster.position:
            before, after = (_fields(_find(cluster.history[step].state, live)) for step in (start, end))
            found |= after - before
    return found


def _find(state: ClusterState, live: Workload) -> Workload | None:
    workloads = (*state.store.workloads.values(), *state.unwatched_workloads.values())
    identity = live.kind, live.namespace, live.name
    return next((one for one in workloads if (one.kind, one.namespace, one.name) == identity), None)


def _fields(workload: Workload | None) -> set[tuple[str, ...]]:
    return {path for path, _ in _paths(to_json_value(workload.manifest), ())} if workload else set()


def _paths(value: Any, prefix: tuple[str, ...]) -> Iterator[tuple[tuple[str, ...], Any]]:
    """Yield the path and value of every field. Entries of a list only count if they have names, as containers do."""
    if isinstance(value, list):
        value = {str(entry["name"]): entry for entry in value if isinstance(entry, dict) and "name" in entry}
    for key, child in value.items() if isinstance(value, dict) else ():
        yield (*prefix, str(key)), child
        yield from _paths(child, (*prefix, str(key)))
