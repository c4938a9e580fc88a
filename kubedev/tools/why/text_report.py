"""Format the report of `kubedev why` as text.

The report explains why pods aren't running, based on a *dump*, which is a saved copy of a cluster's objects. A *remedy*
is a set of changes that would make a pod fit.

The input is the JSON form of the report, which the `report` module builds and labs/docs/why-json.md describes. Its keys
are a public format, so they can't be renamed. These are the least obvious:

- `same`: the pods that are identical to this one
- `sums`: a node's resource shortages
- `holders`: the pods that request those resources
- `moves`: the changes that make up a remedy
- `wakes` and `why`: whether a remedy requeues the pod right away, and the reason
- `in_vain`: for each reason, the number of nodes where preemption wouldn't work
- `refusal`: the explanation of a kubelet's rejection. In it, `figures` has the node's resource usage, `asked` is the
  pod's request, and `now` is the reason why the kubelet would reject the pod now.
"""

import re
from collections.abc import Iterable, Iterator, Mapping
from typing import Any

from kubedev.api.selectors import Taint
from kubedev.console import escape_control_chars
from kubedev.tools.why.amounts import format_amount, format_shortage
from kubedev.tools.why.certainty import caveat_lines, reasons_in, warning_lines
from kubedev.tools.why.findings import PLUGIN_DOWN
from kubedev.tools.why.remedies.change import ADD_NODE_KIND
from kubedev.tools.why.wording import (
    CAUSE_DESCRIPTIONS,
    PLUGIN_DESCRIPTIONS,
    abbreviate,
    describe_events,
    describe_eviction,
    format_count,
    format_taint,
)

__all__ = ["format_report"]

Values = Mapping[str, Any]
STYLES = {"bold": "1", "good": "32", "bad": "31", "warning": "33", "dim": "2"}
"""The ANSI code for each text style."""
MAX_HOLDERS, MAX_NAMES = 4, 4
NOT_FOUND = re.compile("not found|does not exist|could not find")
CLUSTER_CHANGES = (
    "uncordon",
    "taint gone",
    "node ready",
    "pods gone",
    "label",
    "devices healthy again",
    ADD_NODE_KIND,
)
"""The kinds of changes that readers can't make in their own pod or workload."""
NO_PODS = "No pods are waiting for a node, and none were rejected by a kubelet."


class ReportFormatter:
    """Formats each section of the report."""

    def __init__(self, colored: bool, explain: bool) -> None:
        self._colored, self._explain = colored, explain

    def style(self, text: str, style_name: str) -> str:
        """Apply one of `STYLES` to the text, if color is enabled."""
        return f"\x1b[{STYLES[style_name]}m{text}\x1b[0m" if self._colored and text else text

    def format_full_report(self, report: Values) -> Iterator[str]:
        """Format the full report for each pod."""
        pods = report["pods"]
        if workload := report.get("workload"):
            first, *others = workload["lines"]
            yield from (self.style(first, "bold"), *(f"  {on_one_line(line)}" for line in others))
        elif not pods:
            yield NO_PODS
        for index, pod in enumerate(pods):
            if index or workload:
                yield ""
            yield from self.format_pod(pod, report)
        yield from self.format_footer(report)

    def format_footer(self, report: Values) -> Iterator[str]:
        """Format the device assignments and the notes."""
        yield from self.format_section(
            "Devices in use, according to the node", map(format_device, report["devices"])
        )
        yield from (self.style(line, "dim") for line in caveat_lines(report))

    def format_brief_report(self, report: Values) -> Iterator[str]:
        """Format a brief report, which lists the pods grouped by their message."""
        groups: dict[tuple[str, str], list[Values]] = {}
        for pod in report["pods"]:
            source = pod["refusal"] if pod["state"] == "refused" else pod
            groups.setdefault((source.get("reason", ""), source["message"]), []).append(pod)
        for (reason, message), pods in sorted(groups.items(), key=lambda one: -sum(map(pod_count, one[1]))):
            names = [name for pod in pods for name in (pod["pod"], *pod["same"])]
            yield self.style(format_list_heading(pods[0], len(names), reason), "bold")
            if message:
                yield f"  {message}"
            yield f"  {abbreviate(names, MAX_NAMES)}"
            yield ""
        if groups:
            yield self.style("For details about one pod, add its NAMESPACE/NAME to the command.", "dim")
        else:
            yield NO_PODS
        yield from self.format_footer(report)

    def format_pod(self, pod: Values, report: Values) -> Iterator[str]:
        """Format the report for one pod, starting with whether it can be scheduled."""
        identical_note = f" (and {format_count(len(pod['same']), 'identical pod')})" if pod["same"] else ""
        name, state = self.style(pod["pod"], "bold") + identical_note, pod["state"]
        if pod.get("bypasses_scheduler"):
            yield f"{name} sets nodeName, so it would bypass the scheduler and go straight to node {pod['node']}."
            yield "  That node's kubelet decides whether to run the pod."
        elif state == "bound" and pod["findings"]:
            yield f"{name} is scheduled on {pod['node']}, but {self.style('it is waiting to run', 'bad')}."
            yield from format_findings(pod["findings"])
        elif state == "bound":
            yield f"{name} is already scheduled on {pod['node']}."
        elif state in ("succeeded", "failed"):
            where = f" on {pod['node']}" if pod["node"] else ""
            yield f"{name} has {state}{where}, so it isn't waiting to be scheduled."
        elif state == "refused":
            verdict = self.style("was rejected or terminated", "bad")
            yield f"{name} {verdict} on {pod['node'] or 'its node'}."
            yield from self.format_rejection(pod["refusal"])
            yield from self.format_section("The device plugin", format_findings(pod["findings"]))
        elif pod["scheduled"]:
            yield f"{name} {self.style('can be scheduled', 'good')} on {pod['node']}."
            yield f"  The scheduler found {format_node_count(pod['feasible'])} where the pod fits."
            if "score" in pod and self._explain:
                yield f"  The highest score is {pod['score']}."
        else:
            verdict = "can't be scheduled"
            if state == "gated":
                verdict = "is blocked by scheduling gates" if pod["gates"] else "can't be scheduled yet"
            recorded = pod.get("condition")
            differs = (
                state == "pending"
                and recorded
                and reasons_in(recorded["message"]) != reasons_in(pod["message"])
            )
            qualifier = ", but your cluster and kubedev give different reasons" if differs else ""
            yield f"{name} {self.style(verdict, 'bad')}{qualifier}."
            yield from self.format_waiting_pod(pod, report)

    def format_waiting_pod(self, pod: Values, report: Values) -> Iterator[str]:
        """Explain why a pod has no node."""
        if report["missing"] and NOT_FOUND.search(pod["message"]):
            yield "  Some kinds are missing from the input. If the cluster had none of them, the scheduler would say:"
        yield f"  {pod['message']}"
        yield from self.format_condition(pod, report)
        requests = [f"{key}: {format_amount(key, number)}" for key, number in pod["requests"].items()]
        requests += [f"host port {port}" for port in pod["host_ports"]]
        requests += [f"devices through the claim {name}" for name in pod.get("claims", ())]
        yield f"  The pod requests {', '.join(requests) or 'no resources'}."
        findings = format_findings(one for one in pod["findings"] if not is_side_issue(one, pod))
        yield from self.format_section("What's going on", findings)
        if "remedies" in pod:
            reasons = [line for group in device_nodes_first(pod) for line in self.format_group(group)]
            yield from self.format_section("Why it doesn't fit", reasons)
            findings = format_findings(one for one in pod["findings"] if is_side_issue(one, pod))
            yield from self.format_section("Also worth checking", findings)
            yield from self.format_section("What would make it fit", self.format_remedies(pod))
        is_moot = only_plugin_can_help(pod) and not self._explain
        if pod.get("preemption") and not is_moot:
            lines = self.format_preemption(pod["preemption"], pod)
            yield from self.format_section("Would preemption (evicting lower-priority pods) help?", lines)
        if "queue" in pod and not is_moot:
            yield from self.format_section(
                "When will the scheduler try again?", self.format_retries(pod["queue"])
            )
        yield from self.format_section("Result for each node", map(format_node_result, pod.get("nodes", ())))

    def format_section(self, heading: str, lines: Iterable[str]) -> Iterator[str]:
        """Format a section with its heading. If `lines` is empty, yield nothing."""
        body = list(lines)
        if body:
            yield from ("", self.style(heading, "bold"), *body)

    def format_condition(self, pod: Values, report: Values) -> Iterator[str]:
        """Show the failure that the real scheduler recorded on the pod, if it differs from kubedev's result."""
        recorded = pod.get("condition")
        if recorded:
            version = f" ({report['cluster']})" if report["cluster"] else ""
            yield f"  Your cluster{version} reported something different on its last attempt:"
            yield f"    {recorded['reason']}: {recorded['message'] or '(no message)'}"

    def format_group(self, group: Values) -> Iterator[str]:
        """Describe nodes that were filtered out for the same reason."""
        count = group["count"]
        yield f"  {format_node_count(count)} ({abbreviate(group['nodes'], MAX_NAMES)}): {', '.join(group['reasons'])}"
        for cause in group["causes"]:
            yield f"    {CAUSE_DESCRIPTIONS[cause['kind']].format(resource=cause['resource'])}"
        if taint := group["taint"]:
            name = format_taint(Taint(taint["key"], taint["value"], taint["effect"]))
            yield f"    The pod doesn't tolerate the taint {name}."
        elif not group["causes"] and group["closest"] and group["plugin"] in PLUGIN_DESCRIPTIONS:
            yield f"    {PLUGIN_DESCRIPTIONS[group['plugin']]}"
        yield from (f"    {on_one_line(detail)}" for detail in group["details"])
        if group["sums"] and count > 1:
            yield f"    The node that comes closest is {group['closest']}:"
        for one in group["sums"]:
            yield f"      {one['text']}"
            if pods := format_holders(group["holders"], one["resource"]):
                yield f"        Requested by {pods}"

    def format_remedies(self, pod: Values) -> Iterator[str]:
        """List the changes that would make the pod fit."""
        if down := [finding for finding in pod["findings"] if finding["kind"] == PLUGIN_DOWN]:
            advice = (
                "Check the device plugin first."
                if down[0]["guess"]
                else "Get the device plugin working first."
            )
            yield f"  {advice} kubedev can't tell how many devices a working plugin would offer."
        elif not pod["remedies"]:
            yield "  kubedev found no safe way to make the pod fit, even by combining up to three changes."
        if not pod["remedies"]:
            return
        yield "  kubedev tested each option with its scheduler. The arrow shows the node that the pod would get."
        if pod["controller"]:
            yield (
                f"  {pod['controller']} manages this pod, so make any pod changes in the workload's pod template. "
                "That may restart its other pods."
            )
        for number, remedy in enumerate(sorted(pod["remedies"], key=changes_cluster), 1):
            changes = remedy["moves"]
            adds_node = any(change["kind"] == ADD_NODE_KIND for change in changes) and not self._explain
            where = self.style(f" -> {'the new node' if adds_node else remedy['node']}", "good")
            if len(changes) == 1:
                yield f"  {number}. {changes[0]['what']}{where}"
                yield f"       {on_one_line(changes[0]['how'])}"
            else:
                yield f"  {number}. These {len(changes)} things have to change together{where}"
                for change in changes:
                    yield f"       - {change['what']}"
                    yield f"           {on_one_line(change['how'])}"
            if remedy["evicts"]:
                yield f"       The scheduler would then evict {describe_eviction(remedy, pod['priority'])}."
            if not remedy["wakes"] and remedy["why"]:
                yield "       The scheduler won't notice this right away, so the pod may wait about five more minutes."

    def format_preemption(self, preemption: Values, pod: Values) -> Iterator[str]:
        """Explain whether preemption would help."""
        if preemption["not_eligible"] and any(
            one["kind"] == "preemption in progress" for one in pod["findings"]
        ):
            yield (
                "  Preemption has already started, so the scheduler won't evict more pods for now. "
                f"The scheduler says: {preemption['not_eligible']}"
            )
        elif preemption["not_eligible"]:
            yield f"  The pod isn't allowed to preempt other pods. The scheduler says: {preemption['not_eligible']}"
            for one in pod["remedies"]:
                if one["evicts"] and [change["kind"] for change in one["moves"]] == ["preemption policy"]:
                    victims = describe_eviction(one, pod["priority"])
                    yield f"  If it were allowed to, the scheduler would evict {victims}."
        elif preemption["helps"]:
            eviction = {"node": preemption["node"], "evicts": preemption["victims"]}
            yield f"  Yes. The scheduler would evict {describe_eviction(eviction, preemption['priority'])}."
            yield f"  It would nominate {preemption['node']} for the pod, which waits until the eviction is complete."
            if preemption["candidates"] > 1 and preemption["chosen_by"]:
                yield (
                    f"  Preemption would work on {preemption['candidates']} nodes. "
                    f"The deciding rule was: {preemption['chosen_by']}."
                )
            if preemption["budgets_broken"]:
                yield (
                    f"  {format_count(preemption['budgets_broken'], 'eviction')} would violate a PodDisruptionBudget. "
                    "The scheduler allows that when it finds no better option."
                )
        else:
            priority = preemption["priority"]
            yield f"  No. The pod has priority {priority}, and it can only preempt pods with a lower priority."
            for reason, count in sorted(preemption["in_vain"].items(), key=lambda one: -one[1]):
                if reason.startswith("No preemption"):
                    yield f"  On {format_node_count(count)}, there are no such pods ({reason})."
                else:
                    yield (
                        f"  On {format_node_count(count)}, the pod wouldn't fit "
                        f"even after evicting all of them ({reason})."
                    )
            if preemption["not_tried"]:
                yield (
                    f"  On {format_node_count(preemption['not_tried'])}, "
                    "the problem isn't one that evicting pods can solve."
                )

    def format_retries(self, queue: Values) -> Iterator[str]:
        """Explain when the scheduler will try the pod again."""
        if "SchedulingGates" in queue["events"]:
            yield "  The scheduler won't try to schedule the pod until all of its gates are removed."
        else:
            yield "  It retries when the cluster changes in a way that might help, or after about five minutes."
            if self._explain:
                yield "  Each retry waits for a backoff, which starts at 1 second and doubles up to 10 seconds."
        if self._explain:
            for plugin, events in queue["events"].items():
                yield f"  {plugin} can requeue the pod on these events: {describe_events(events)}"

    def format_rejection(self, rejection: Values) -> Iterator[str]:
        """Explain why a kubelet rejected or terminated a pod."""
        yield f"  {rejection['reason']}: {rejection['message']}"
        yield from self.format_section(
            "What this means", (f"  {rejection[key]}" for key in ("means", "detail") if rejection[key])
        )
        yield from self.format_section("The node now", self.format_node_state(rejection))
        steps = [
            f"  {rejection['next']}",
            "  Kubernetes never restarts this pod. Save its manifest and any logs before you delete it.",
        ]
        if newer := rejection.get("newer"):
            steps.append(
                f"  Its owner has a newer pod, {newer['pod']} ({newer['phase']}), which may have replaced it."
            )
        else:
            steps.append("  Unless a controller replaces it, create it again once the cause is fixed.")
        subject = "One more copy" if newer else "A replacement"
        if rejection["replacement"]:
            steps.append(f"  {subject} would be scheduled on {rejection['replacement']}.")
        elif rejection["replacement"] is not None:
            steps.append(f"  {subject} would stay Pending.")
        if rejection["lab"]:
            steps.append(f"  To learn more, run: kubedev lab {rejection['lab'].partition('-')[0]}")
        yield from self.format_section("What to do", steps)

    def format_node_state(self, rejection: Values) -> Iterator[str]:
        """Show the node's resources, and whether its kubelet would admit the pod now."""
        lacks_room = False
        for usage in rejection["figures"]:
            lacks_room = lacks_room or usage["asked"] > (usage["allocatable"] or 0) - usage["requested"]
            yield f"  {format_free_amount(usage)}"
            if usage["allocatable"] is None:
                yield "    The node doesn't advertise this resource."
            elif usage["unhealthy"]:
                yield f"    Unhealthy or withdrawn devices: {usage['unhealthy']} of {usage['capacity']}"
            if pods := format_holders(rejection["holders"], usage["resource"]):
                yield f"    Requested by {pods}"
        if rejection["settings"]:
            yield f"  The kubelet is configured with {', '.join(rejection['settings'])}."
        if rejection["now"] and lacks_room:
            yield "  The node doesn't have room for the pod now."
        elif rejection["now"]:
            yield f"  The kubelet would reject the pod now, with the reason {rejection['now']}"
        elif rejection["now"] == "":
            yield (
                "  The pod fits on the node now, but the dump can't show whether its devices and CPUs "
                "can be allocated."
            )


def changes_cluster(remedy: Values) -> bool:
    return any(change["kind"] in CLUSTER_CHANGES for change in remedy["moves"])


def shortage_kinds(group: Values) -> set[str]:
    return {cause["kind"] for cause in group["causes"]}


def device_nodes_first(pod: Values) -> list[Values]:
    """Put the nodes that are known to have the pod's devices first, and those that lack them last."""
    if not any("/" in name for name in pod["requests"]):
        return list(pod["groups"])
    return sorted(pod["groups"], key=lambda group: ("absent" in shortage_kinds(group), not group["causes"]))


def is_side_issue(finding: Values, pod: Values) -> bool:
    """Return whether a finding only guesses about a plugin, while some node with the devices has a clear shortage."""
    is_guess = finding["kind"] == "device plugin" and finding["guess"]
    shortages = map(shortage_kinds, pod.get("groups", ()))
    return is_guess and any(kinds and kinds <= {"in use", "too small"} for kinds in shortages)


def only_plugin_can_help(pod: Values) -> bool:
    """Return whether the plugin is down, and no node would have room even if other pods were gone."""
    if not any(finding["kind"] == PLUGIN_DOWN for finding in pod["findings"]):
        return False
    is_full = any(shortage_kinds(group) == {"in use"} for group in pod["groups"])
    return not is_full and not (pod["preemption"] and pod["preemption"]["helps"])


def format_list_heading(pod: Values, count: int, reason: str) -> str:
    """Format the heading for a group of `count` pods that have the same result as `pod`."""
    if pod["scheduled"]:
        return f"{format_count(count, 'pod')} can be scheduled now."
    verdict = "failed" if pod["state"] == "refused" else "can't be scheduled"
    return f"{format_count(count, 'pod')} {verdict}" + (f" ({reason})." if reason else ".")


def format_free_amount(usage: Values) -> str:
    """Compare a pod's request with what is free on its node."""
    name, allocatable, used = usage["resource"], usage["allocatable"] or 0, usage["requested"]
    numbers = (usage["asked"], max(allocatable - used, 0), allocatable, used)
    return format_shortage(name, *(format_amount(name, number) for number in numbers))


def format_report(report: Values, colored: bool, brief: bool, explain: bool = False) -> list[str]:
    """Format a report as lines of text.

    `brief` lists the pods instead of explaining each one. `explain` adds scores and the events that requeue the pod.
    """
    formatter, safe = ReportFormatter(colored, explain), escape_strings(report)
    warning = [formatter.style(line, "warning") for line in warning_lines(safe)]
    return [*warning, *(formatter.format_brief_report(safe) if brief else formatter.format_full_report(safe))]


def escape_strings(value: Any) -> Any:
    """Escape control characters in every string, so that a dump can't send commands to the terminal."""
    if isinstance(value, Mapping):
        return {escape_strings(key): escape_strings(inner) for key, inner in value.items()}
    if isinstance(value, list):
        return [escape_strings(inner) for inner in value]
    return escape_control_chars(value) if isinstance(value, str) else value


def format_findings(findings: Iterable[Values]) -> list[str]:
    return [f"  {on_one_line(line)}" for finding in findings for line in finding["lines"]]


def on_one_line(text: str) -> str:
    """Escape line breaks, so that a container's message or a label can't pass for a line of the report."""
    return text.replace("\n", "\\n")


def format_device(assignment: Values) -> str:
    """Describe the devices that one container holds."""
    numa = f" (NUMA node {', '.join(map(str, assignment['numa_nodes']))})" if assignment["numa_nodes"] else ""
    where = f" on {assignment['node']}" if assignment["known"] else ", which isn't in the dump"
    return (
        f"  {assignment['resource']} {', '.join(assignment['devices'])}{numa}: "
        f"container {assignment['container']} of pod {assignment['pod']}{where}"
    )


def format_node_result(node: Values) -> str:
    shortages = "; ".join(one["text"] for one in node["sums"])
    return f"  {node['node']}: {shortages or ', '.join(node['reasons'])}"


def format_holders(holders: Iterable[Values], resource: str) -> str:
    """List the first few pods that request a resource, each with its amount."""
    return abbreviate([format_holder(one) for one in holders if one["resource"] == resource], MAX_HOLDERS)


def format_holder(holder: Values) -> str:
    return f"{holder['pod']} ({format_amount(holder['resource'], holder['amount'])})"


def format_node_count(count: int) -> str:
    return format_count(count, "node")


def pod_count(pod: Values) -> int:
    """Return how many pods a report entry stands for: the pod itself and those that are identical to it."""
    return 1 + len(pod["same"])
