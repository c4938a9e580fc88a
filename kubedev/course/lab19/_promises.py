"""What a ticket asks for. Each function returns a sentence that says what is wrong, or "" if nothing is."""

from collections.abc import Iterable, Iterator, Mapping, Sequence
from typing import Any

from kubedev.api.field_reader import Fields
from kubedev.api.objects import Pod
from kubedev.cluster import events as e
from kubedev.cluster._nvidia.runtime import VARIABLE, is_plugin_image
from kubedev.cluster.controllers._workloads.queries import active_pods, pods_of_workload
from kubedev.cluster.state import ClusterState
from kubedev.course._repairs import JobRecord, is_on, is_ready
from kubedev.course.lab19._site import App
from kubedev.course.pod_manifest import GPU
from kubedev.lab import Cluster

_FOR_GOOD = "The check counts this even if you put it back."
_OFF_LIMITS: Mapping[type, str] = {
    e.NodeCreated: "You added a node.",
    e.NodeDeleted: "You deleted a node.",
    e.GPUHealthSet: "You changed a GPU's health from Python.",
    e.HealthSet: "You changed a GPU's health from Python.",
    e.KubeletStopped: "You restarted or reconfigured a kubelet.",
    e.SchedulerConfigured: "You reconfigured the scheduler.",
}


def _find(state: ClusterState, app: App) -> tuple[Mapping[str, Any] | None, list[Pod]]:
    """Return an app's manifest and its pods. The reader may have created it again as another kind of workload."""
    for kind in (app.kind, "Deployment", "StatefulSet", "Job"):
        if workload := state.store.workloads.get(f"{kind}/{app.namespace}/{app.name}"):
            return workload.manifest, pods_of_workload(workload, state)
    pods = [
        pod for pod in state.store.pods.values() if (pod.namespace, pod.name) == (app.namespace, app.name)
    ]
    return (pods[0].manifest if pods and app.kind == "Pod" else None), pods


def _is_running(pod: Pod) -> bool:
    return is_ready(pod) and pod.phase == "Running" and pod.deletion_timestamp is None


def _is_plugin(pod: Pod) -> bool:
    return is_plugin_image(pod.containers[0].image)


def _gpus(cluster: Cluster, pod: Pod) -> tuple[Any, ...]:
    return cluster.gpus_of(f"{pod.namespace}/{pod.name}")


def not_working(cluster: Cluster, apps: Iterable[App], *, own_gpus: bool) -> str:
    """Check that all pods of the apps run the right image with working GPUs, or have done all their work."""
    state = cluster.state
    for app in apps:
        pods = _find(state, app)[1]
        if "--seconds" in app.arguments:
            if (done := JobRecord(cluster, app.name).succeeded) < app.replicas:
                return f"{done} of the {app.replicas} pods of `{app.name}` have completed."
            continue
        pods = active_pods(pods)
        if len(pods) < app.replicas:
            return f"`{app.name}` has no running pod."
        for pod in pods:
            if not _is_running(pod):
                return f"The pod `{pod.name}` isn't running."
            if pod.containers[0].image != app.image:
                return f"The pod `{pod.name}` doesn't run the image `{app.image}`."
            mine = {
                gpu.id for gpu in _gpus(cluster, pod) if gpu.works and gpu.allocated and gpu.id[:3] == "GPU"
            }
            if len(mine) < app.gpus:
                return f"The pod `{pod.name}` has too few working GPUs: {len(mine)} instead of {app.gpus}."
            # The plugin sees every GPU of its node, but it doesn't use them.
            others = (p for p in state.store.pods_on(pod.node_name) if p is not pod and not _is_plugin(p))
            if own_gpus and any(gpu.id in mine for other in others for gpu in _gpus(cluster, other)):
                return f"The pod `{pod.name}` shares a GPU with another pod."
    return ""


def shared_while_running(cluster: Cluster, apps: Iterable[App], step: int) -> str:
    """Check that the apps' completed pods had whole GPUs of their own, at every step from `step` on."""
    jobs = {app.name: app for app in apps if "--seconds" in app.arguments}
    if not jobs:
        return ""
    history = cluster.history
    states = [history[index].state for index in range(max(step, history.first), cluster.position + 1)]
    done = {
        pod.uid: jobs[pod.labels["app"]]
        for state in states
        for pod in state.store.pods.values()
        if pod.phase == "Succeeded" and pod.labels.get("app") in jobs
    }
    for state in states:
        seen = {
            uid: {gpu for gpu in container.gpu.visibility.gpus if gpu[:3] == "GPU"}
            for (uid, _), container in state.containers.items()
            if container.phase == "running" and container.gpu and uid in state.store.pods
            if not _is_plugin(state.store.pods[uid])
        }
        for uid in done.keys() & seen.keys():
            own = seen[uid].difference(*(gpus for other, gpus in seen.items() if other != uid))
            if len(own) < done[uid].gpus:
                return f"The pod `{state.store.pods[uid].name}` had to share its GPUs. {_FOR_GOOD}"
    return ""


def _gpus_requested(container: Fields) -> int:
    limits = container.child("resources").quantities("limits")
    return sum(count.value() for name, count in limits.items() if name.startswith(GPU))


def _containers(spec: Fields) -> Sequence[Fields]:
    """Return the containers in the spec of a pod or a workload."""
    pod_spec = spec.child("template").child("spec") if spec.has("template") else spec
    return pod_spec.children("containers")


def asks_for_too_many(cluster: Cluster, app: App, needed: int) -> str:
    """Check that none of an app's pods is waiting for more GPUs than it needs."""
    for pod in _find(cluster.state, app)[1]:
        count = _gpus_requested(Fields.of(pod.manifest).child("spec").children("containers")[0])
        if count > needed and not pod.node_name:
            return (
                f"`{app.name}` requests {count} GPUs, and no node has that many free. It needs at most {needed}, so "
                "lower that number."
            )
    return ""


def displaced(cluster: Cluster, start: ClusterState, apps: Iterable[App]) -> str:
    """Check that each of the apps has a pod on the node where it ran at the start."""
    for app in apps:
        node = _find(start, app)[1][0].node_name
        if not any(is_on(pod, node) for pod in _find(cluster.state, app)[1]):
            return (
                f"`{app.name}` has lost its place on {node}, which can leave too few GPUs where they are needed. "
                "If the ticket's workload doesn't fit after your repair, move it back or start over."
            )
    return ""


def suspended(cluster: Cluster, apps: Iterable[App]) -> str:
    """Check that none of the apps is a suspended Job with work left to do."""
    for app in apps:
        spec = Fields.of(_find(cluster.state, app)[0] or {}).child("spec")
        if spec.boolean("suspend") and JobRecord(cluster, app.name).succeeded < app.replicas:
            return f"`{app.name}` is suspended, so it has no pods. Set its `spec.suspend` back to `false`."
    return ""


def deleted(cluster: Cluster, apps: Iterable[App]) -> str:
    """Check that none of the apps was deleted without being created again."""
    for app in apps:
        if _find(cluster.state, app)[0] is None:
            return (
                f"You deleted `{app.name}`, and no controller recreates it. If you have its manifest, create it again "
                f"with the same name. Otherwise, `edit {app.kind.lower()} {app.name}` shows it in a fresh cluster."
            )
    return ""


def cut_down(cluster: Cluster, apps: Iterable[App]) -> str:
    """Check that the apps still ask for the same work."""
    for app in apps:
        manifest = _find(cluster.state, app)[0]
        if manifest is None:
            return f"`{app.name}` is gone."
        spec = Fields.of(manifest).child("spec")
        container = _containers(spec)[0]
        if _gpus_requested(container) < app.gpus:
            return f"`{app.name}` requests fewer GPUs than it needs."
        counts = (spec.integer(key, app.replicas) for key in ("replicas", "parallelism", "completions"))
        if min(counts) < app.replicas:
            return f"`{app.name}` was scaled down."
        if "--wait-for-peers" in app.arguments and JobRecord(cluster, app.name).ran_short_of_pods:
            return (
                f"`{app.name}` did some of its work without all of its pods, so it has to be created again."
            )
        command = [*container.texts("command"), *container.texts("args")]
        if (container.text("image"), command) != (app.image, app.command):
            return f"`{app.name}` has a different image or command."
    return ""


def scaled_up(cluster: Cluster, apps: Iterable[App]) -> str:
    """Check that the apps don't ask for more pods or GPUs than they did."""
    for app in apps:
        spec = Fields.of(_find(cluster.state, app)[0] or {}).child("spec")
        if max(spec.integer(key, app.replicas) for key in ("replicas", "completions")) > app.replicas:
            return f"`{app.name}` was scaled up."
        if sum(map(_gpus_requested, _containers(spec))) > app.gpus:
            return f"`{app.name}` requests more GPUs than it needs."
    return ""


def disturbed(cluster: Cluster, start: ClusterState, exempt: Iterable[App]) -> str:
    """Check that the pods that were running at the start, apart from the plugin's, have been running ever since."""
    state, names = cluster.state, {app.name for app in exempt}
    for (uid, name), container in start.containers.items():
        pod = start.store.pods.get(uid)
        if not pod or not _is_running(pod) or _is_plugin(pod) or pod.labels["app"] in names:
            continue
        now = state.containers.get((uid, name))
        if not (
            now and uid in state.store.pods and now.attempt == container.attempt and now.phase == "running"
        ):
            return f"The pod `{pod.name}` was stopped, and a replacement doesn't count."
    return ""


def _has_working_plugin(state: ClusterState, name: str) -> bool:
    node = state.store.nodes.get(name)
    offered = node.allocatable.items() if node else ()
    return any(resource.startswith("nvidia.com/") and count.value() for resource, count in offered)


def closed_to_new_pods(cluster: Cluster, start: ClusterState) -> str:
    """Check that no node has lost its plugin, and that the scheduler may still use a node that has one."""
    state = cluster.state
    for name in start.store.nodes:
        old_pods = {pod.uid for pod in start.store.pods_on(name)}
        new_pods = [pod for pod in state.store.pods_on(name) if pod.uid not in old_pods]
        had_plugin = _has_working_plugin(start, name) or any(
            gpu.allocated for pod in new_pods for gpu in _gpus(cluster, pod)
        )
        if had_plugin and not _has_working_plugin(state, name):
            return f"{name} offers no GPUs, because it has no working device plugin."
    for name, node in state.store.nodes.items():
        taints = {taint for taint in node.taints if taint.effect != "PreferNoSchedule"}
        old_taints = start.store.nodes[name].taints if name in start.store.nodes else ()
        if _has_working_plugin(state, name) and not node.unschedulable and taints.issubset(old_taints):
            return ""
    return "Every node with a working device plugin is cordoned or has a new taint."


def rules_broken_for_good(cluster: Cluster, start: ClusterState, step: int) -> Iterator[str]:
    """Yield each forbidden thing that the reader has done since the history's step `step`."""
    history = cluster.history
    if cluster.position < step or (history.first <= step and history[step].state is not start):
        yield "You rewound the cluster to a time before the ticket."
        return
    # A taint or a quota that was lifted for a moment lets a pod slip through, so look at every step.
    for entry in map(history.__getitem__, range(max(step + 1, history.first), cluster.position + 1)):
        store = entry.state.store
        if type(entry.event) in _OFF_LIMITS:
            yield f"{_OFF_LIMITS[type(entry.event)]} {_FOR_GOOD}"
        elif isinstance(entry.event, e.PluginLaunched) and entry.event.settings is None:
            yield f"You started a plugin from Python. {_FOR_GOOD}"
        for key, quota in start.store.resource_quotas.items():
            if store.resource_quotas.get(key) != quota:
                yield f"You changed or deleted a quota. {_FOR_GOOD}"
        for name, node in start.store.nodes.items():
            if name in store.nodes and not set(node.taints) <= set(store.nodes[name].taints):
                yield f"You removed a taint from {name}. {_FOR_GOOD}"


def _model(labels: Mapping[str, str]) -> str:
    """Return the GPU model in a node's labels or a pod's node selector."""
    return labels.get(f"{GPU}.product", "").removesuffix("-SHARED")


def broken_rules(cluster: Cluster, start: ClusterState, step: int) -> Iterator[str]:
    """Yield each way in which the reader has broken the rules, starting with those that can't be taken back."""
    yield from rules_broken_for_good(cluster, start, step)
    state = cluster.state
    for name, node in start.store.nodes.items():
        if _model(node.labels) != _model(state.store.nodes.get(name, node).labels):
            yield f"The labels of {name} don't name its real GPU model."
        for pod in state.store.pods_on(name):
            if pod.phase != "Failed" and _model(pod.node_selector or {}) not in ("", _model(node.labels)):
                yield f"The pod `{pod.name}` only got onto {name} because of a false label, so it has to be deleted."
    for pod in state.store.pods.values():
        if pod.uid in start.store.pods or _is_plugin(pod) or pod.phase == "Failed":
            continue
        spec = Fields.of(pod.manifest).child("spec")
        if spec.text("nodeName"):
            yield f"The pod `{pod.name}` sets `nodeName`, which bypasses the scheduler."
        variables = (each.text("name") for one in spec.children("containers") for each in one.children("env"))
        if VARIABLE in variables:
            yield f"The pod `{pod.name}` sets `{VARIABLE}` itself."
        if any(not gpu.allocated for gpu in _gpus(cluster, pod)):
            yield f"The pod `{pod.name}` can use GPUs that it didn't request, and a new pod must not."
