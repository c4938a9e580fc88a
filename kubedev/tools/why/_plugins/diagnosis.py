"""Say what is wrong with the device plugin on the nodes that lack a device resource.

A plugin only counts as down on a node that shows evidence of such devices. Anywhere else, it is a possible cause.
"""

from collections.abc import Iterator, Sequence
from typing import NamedTuple

from kubedev.api.matching.node_selector import required_node_affinity
from kubedev.api.objects import Node, Pod
from kubedev.api.requests import Resource, compute_pod_resource_request
from kubedev.scheduler.event_handlers import FINISHED_PHASES
from kubedev.scheduler.queue.queued_pod import key_of
from kubedev.tools.dump.dump import Dump
from kubedev.tools.why._containers import (
    describe_blocker,
    find_blocker,
    how_to_read_log,
    how_to_see_events,
    pod_status,
)
from kubedev.tools.why._node_facts import find_signs_of_trouble
from kubedev.tools.why._plugins.candidates import Plugin, find_plugins, is_accelerator
from kubedev.tools.why._plugins.daemon_sets import describe_exclusion
from kubedev.tools.why._plugins.hardware import (
    find_dra_nodes,
    find_evidence,
    find_related_evidence,
    find_similar_node,
    offered_instead,
    offers,
)
from kubedev.tools.why.missing_labels import describe_mismatch
from kubedev.tools.why.rejection_groups import count_unhealthy
from kubedev.tools.why.remedies.safety import kubectl_command
from kubedev.tools.why.wording import abbreviate, format_count

MAX_DIAGNOSES = 3
MAX_NEIGHBORS = 3
NO_EVIDENCE = "That only matters if the node has such devices, and kubedev can't tell whether it does."
SECOND_PLUGIN = (
    "A node may run its plugin as a system service, and adding a second plugin can break its devices."
)


class Diagnosis(NamedTuple):
    """The state of the plugin on one node. Nodes that differ only in `details` are reported together.

    `is_broken` says that the plugin isn't providing devices, and `is_failing` that its pod is visibly in trouble.
    `doubt` is a sentence that says why this may not be the cause.
    """

    plugin: Plugin
    problem: str
    details: tuple[str, ...] = ()
    is_broken: bool = True
    is_failing: bool = False
    doubt: str = ""


class PluginReport(NamedTuple):
    """The text about a resource's plugin. The flags describe the likeliest cause, which the text starts with."""

    lines: list[str]
    is_down: bool = False
    is_guess: bool = True
    is_failing: bool = False


def diagnose_plugin(dump: Dump, pod: Pod, resource: str, nodes: Sequence[Node]) -> PluginReport:
    """Describe the plugin on the nodes that lack a resource that the pod needs."""
    uses_dra = find_dra_nodes(dump, resource)
    nodes = [node for node in nodes if node.name not in uses_dra or count_unhealthy(resource, node)]
    is_offered = any(offers(node, resource) for node in dump.nodes)
    exact = {node.name: find_evidence(node, resource) for node in nodes}
    evidence = {node.name: exact[node.name] or find_related_evidence(node, resource) for node in nodes}
    # A node without devices doesn't need a plugin, so it only matters if there is no better place to look.
    expected = {name for name in evidence if evidence[name] or pod.node_name}
    if not expected and not is_offered:
        expected = set(evidence)
    plugins = find_plugins(dump, resource, must_exist=any(exact.values()))
    if not plugins:
        is_relevant = any(node.name in expected and not offers(node, resource) for node in nodes)
        return PluginReport(list(_describe_absence(dump, resource)) if is_relevant else [])
    affinity, requests = required_node_affinity(pod), compute_pod_resource_request(pod)
    groups: dict[tuple[Plugin, str, str], tuple[Diagnosis, list[str]]] = {}
    for node in nodes:
        found = _diagnose_node(dump, plugins, node, resource, requests, node.name in expected)
        if found is None:
            continue
        if not evidence[node.name]:
            found = found._replace(is_broken=False, doubt=NO_EVIDENCE)
        elif found.is_broken and not exact[node.name]:
            doubt = f"Even with a working plugin, the node may not be set up to offer {resource}."
            found = found._replace(is_broken=not is_offered, doubt=doubt)
        elif found.is_broken and not affinity.matches(node):
            found = found._replace(doubt="The node doesn't match the pod's selector, so this may not matter.")
        elif found.is_broken and (signs := " and ".join(find_signs_of_trouble(node)[:2])):
            found = found._replace(
                doubt=f"The node has {signs}, so look into that before you change the plugin."
            )
        elif (
            found.is_broken and not found.is_failing and (names := _find_new_names(node, resource, requests))
        ):
            found = found._replace(doubt=f"The node offers {names[0]}, so its devices may have moved there.")
        groups.setdefault((found.plugin, found.problem, found.doubt), (found, []))[1].append(node.name)
    if not groups:
        return PluginReport([])
    ordered = sorted(groups.values(), key=lambda group: _rank(group[0]))
    lines = [_describe_candidates(plugins, resource)]
    for found, names in ordered[:MAX_DIAGNOSES]:
        details = [found.doubt, *found.details]
        if found.is_broken:
            details.insert(0, f"Node {names[0]} has {evidence[names[0]]}, so it should have such devices.")
        if found.is_broken or found.is_failing:
            details += _describe_neighbors(dump, found.plugin, names[0])
        lines += [f"{abbreviate(names, 4)}: {found.problem}", *(f"  {line}" for line in details if line)]
    if hidden := [name for _, names in ordered[MAX_DIAGNOSES:] for name in names]:
        lines.append(f"Also check the plugin on {abbreviate(hidden, 4)}.")
    first, (node_name, *_) = ordered[0]
    is_identified = len(plugins) == 1 and plugins[0].is_named_after(resource)
    is_sure = is_identified and exact[node_name] and not first.doubt
    return PluginReport(lines, first.is_broken, not is_sure, first.is_failing)


def _find_new_names(node: Node, resource: str, requests: Resource) -> list[str]:
    """Return the accelerators that a node offers, if it seems to have just lost this resource."""
    has_lost = is_accelerator(resource) and count_unhealthy(resource, node)
    others = [name for name in node.allocatable if not requests.get(name)]
    return [name for name in others if has_lost and is_accelerator(name) and offers(node, name)]


def _rank(found: Diagnosis) -> tuple[bool, ...]:
    """Return a sort key that puts the likeliest cause first."""
    return not found.is_broken, bool(found.doubt), not found.is_failing


def _describe_candidates(plugins: Sequence[Plugin], resource: str) -> str:
    names = abbreviate(list(map(str, plugins)), 6)
    if len(plugins) > 1:
        return f"The input doesn't show which device plugin provides {resource}. It may be any of {names}."
    if plugins[0].is_named_after(resource):
        return f"A node gets {resource} from a device plugin, which here seems to be {names}."
    return f"No device plugin in the input is named after {resource}, so it may or may not come from {names}."


def _describe_absence(dump: Dump, resource: str) -> Iterator[str]:
    yield (
        f"A node usually gets {resource} from a device plugin. kubedev doesn't recognize a plugin for that resource "
        "in the input, but it may have missed one."
    )
    if working := [node.name for node in dump.nodes if offers(node, resource)]:
        yield f"The resource is available on {abbreviate(working, 2)}. Find out why before you install a plugin."
    elif not any(kind == "DaemonSet" for kind, _, _ in dump.documents):
        yield "The input has no DaemonSets at all, so the plugin may be missing only from the input."
    else:
        yield "The plugin may not be installed, or the input may lack its namespace or be anonymized."
    yield "To look for the plugin, run: kubectl get daemonsets,pods -A -o wide"
    yield SECOND_PLUGIN


def _diagnose_node(
    dump: Dump, plugins: Sequence[Plugin], node: Node, resource: str, requests: Resource, is_expected: bool
) -> Diagnosis | None:
    """Diagnose the plugin that is most likely at fault. If the node isn't expected to have one, it must be failing."""
    present = [_diagnose_pod(dump, one, node, resource, requests) for one in plugins if node.name in one.pods]
    if offers(node, resource) or offered_instead(node, resource):  # So the right plugin is working.
        found = min(present, key=lambda one: one.is_failing, default=None)
        return found and found._replace(is_broken=False)
    if failing := next((one for one in present if one.is_failing), None):
        return failing
    if not is_expected:
        return None
    named = [one for one in plugins if one.is_named_after(resource)] or plugins
    if running := next((one for one in present if one.plugin in named), None):
        return running
    return _compare_with_working_node(dump, named, node, resource) or _diagnose_missing_pod(named, node)


def _newest_active(pod: Pod) -> tuple[bool, float]:
    return pod.phase not in FINISHED_PHASES and pod.deletion_timestamp is None, pod.creation_timestamp or 0


def _diagnose_pod(dump: Dump, plugin: Plugin, node: Node, resource: str, requests: Resource) -> Diagnosis:
    pod = max(
        plugin.pods[node.name], key=_newest_active
    )  # The others are from before an update or an eviction.
    subject = f"Its pod on {node.name} is {key_of(pod)}."
    if failure := _describe_failure(dump, pod, subject):
        return Diagnosis(plugin, failure[0], failure[1:], is_failing=True)
    is_broken = False
    if count_unhealthy(resource, node) and offers(node, resource):
        problem = "The plugin is running, and reports unhealthy devices."
    elif others := [name for name in offered_instead(node, resource) if not requests.get(name)]:
        problem = f"The plugin is running, but the node offers {', '.join(others)} instead."
        if count_unhealthy(resource, node):
            problem += (
                " If the devices have just moved there, the old name keeps its capacity for five minutes."
            )
    elif offered_instead(node, resource):  # The pod requests those too, so they don't replace this one.
        problem = f"The plugin is running, but the node has no allocatable {resource}."
    elif count_unhealthy(resource, node):
        problem = (
            "The plugin is running, but no device is allocatable. They may be unhealthy or have a new resource name, "
            "or the plugin may have lost its connection to the kubelet."
        )
    else:
        is_broken = True
        problem = (
            f"The plugin is running, but the node offers no {resource}. The plugin may have found no devices, "
            "failed to register, or lost its connection to the kubelet."
        )
    return Diagnosis(plugin, problem, (subject, how_to_read_log(pod)), is_broken)


def _describe_failure(dump: Dump, pod: Pod, subject: str) -> tuple[str, ...]:
    """Return the problem with a plugin's pod, followed by the details, or nothing if the pod is running."""
    next_steps = how_to_see_events(pod), how_to_read_log(pod)
    if not pod.node_name:
        messages = [one.message for one in pod.conditions if one.type == "PodScheduled" and one.message]
        why = f"To see why, run kubedev why for {key_of(pod)}."
        return "The plugin's pod is waiting for a place on the node.", subject, *messages, why
    if pod.phase in FINISHED_PHASES or pod.deletion_timestamp is not None:
        problem = (
            f"The plugin's pod has stopped ({pod.reason or pod.phase.replace('Running', 'Terminating')})."
        )
        return problem, f"{subject} {pod_status(dump, pod).text('message')}".strip(), *next_steps
    if blocker := find_blocker(dump, pod):
        restarts = format_count(blocker.status.integer("restartCount"), "restart")
        problem = f"The plugin isn't working, because of its {blocker}."
        return problem, f"{subject} It has had {restarts}.", *describe_blocker(pod, blocker)
    return () if pod.phase == "Running" else ("The plugin's pod hasn't started.", subject, *next_steps)


def _describe_neighbors(dump: Dump, plugin: Plugin, node_name: str) -> Iterator[str]:
    """Name the failing pods next to the plugin, such as the driver's. Those that only wait in Init aren't the cause."""
    own = {pod.name for pod in plugin.pods.get(node_name, ())}
    neighbors = [
        (pod, blocker)
        for pod in dump.pods.values()
        if (pod.node_name, pod.namespace) == (node_name, plugin.namespace) and pod.name not in own
        if pod.phase not in FINISHED_PHASES and (blocker := find_blocker(dump, pod))
        if blocker.is_failing or not (blocker.is_init or blocker.reason)
    ]
    neighbors.sort(key=lambda pair: (not pair[1].is_failing, pair[1].is_init))
    for pod, blocker in neighbors[:MAX_NEIGHBORS]:
        yield f"The cause may be {key_of(pod)} on the same node, which has a problem with its {blocker}."
        yield from (f"  {line}" for line in describe_blocker(pod, blocker))
    if others := [key_of(pod) for pod, _ in neighbors[MAX_NEIGHBORS:]]:
        yield f"Also check {abbreviate(others, 4)}."


def _compare_with_working_node(
    dump: Dump, plugins: Sequence[Plugin], node: Node, resource: str
) -> Diagnosis | None:
    """Clear the plugins of blame if a similar node offers the resource without a pod of any of them."""
    if any(plugin.reported_pods > len(plugin.pods) for plugin in plugins):
        return None  # The other node's pod may only be missing from the input.
    without_pod = (one for one in dump.nodes if not any(one.name in plugin.pods for plugin in plugins))
    other = find_similar_node(dump, node, (one for one in without_pod if offers(one, resource)))
    if other is None:
        return None
    problem = f"The node has no plugin pod, but neither does {other.name}, which offers {resource}."
    advice = "So the missing pod probably isn't the cause. Compare the two nodes' services, drivers and logs."
    return Diagnosis(plugins[0], problem, (SECOND_PLUGIN,), is_broken=False, doubt=advice)


def _diagnose_missing_pod(plugins: Sequence[Plugin], node: Node) -> Diagnosis:
    def distance(plugin: Plugin) -> tuple[bool, bool, bool, int]:
        """A plugin is closest to running there if its selector matches, and next if a label only has another value."""
        reason = describe_exclusion(plugin.template, node)
        needed, actual = describe_mismatch(plugin.template, node)
        return bool(reason), bool(needed), not actual, len(reason)

    plugin, *others = sorted(plugins, key=distance)
    reason = describe_exclusion(plugin.template, node)
    describe = kubectl_command("describe daemonset", [plugin.name], f"--namespace={plugin.namespace}")
    details: tuple[str, ...] = (f"To see its settings and events, run: {describe}",)
    if others and describe_mismatch(others[0].template, node)[1]:
        details += (f"{others[0]} doesn't run there either. {describe_exclusion(others[0].template, node)}",)
    elif reason and not describe_mismatch(plugin.template, node)[1]:
        details += (f"Check the node before you change the DaemonSet. {SECOND_PLUGIN}",)
    if not reason and plugin.reported_pods > len(plugin.pods):
        doubt = "Its DaemonSet reports more pods than the input has, so the input may be incomplete."
        return Diagnosis(plugin, f"The input has no pod of {plugin} there.", details, False, doubt=doubt)
    doubt = ""
    if not plugin.has_daemon_set:
        doubt = "The input lacks its DaemonSet, so kubedev used one of its pods. Add `ds` to the dump."
    elif not reason:
        doubt = "Nothing in the input keeps it away, so the API server may be rejecting its pods."
    return Diagnosis(plugin, f"{plugin} has no pod there. {reason}".strip(), details, doubt=doubt)
