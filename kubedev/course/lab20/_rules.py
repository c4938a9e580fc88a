"""Put a story into words: what each step did on both sides, and which rule the program broke."""

from dataclasses import dataclass

from kubedev.course.lab20._simulator import PodFacts
from kubedev.course.lab20._stories import Snapshot, Telling
from kubedev.views.diagrams.device_flow import count_of

_SCHEDULING = (
    "A pod goes to the node that it would fill the most, among those where it fits. The first name wins a tie, and "
    "a pod that already has a node stays there. Look at `pick_node` and `settle`."
)
_POLICY = "The topology policy judges the hints for the GPUs that are healthy and not in use."
_AVAILABLE = (
    "A pod gets as many GPUs as it asks for, and only ones that are healthy and not in use. Look at `admit`."
)


@dataclass(frozen=True)
class Account:
    """A story's rows of (step, the program's outcome, kubedev's outcome), what went wrong, and the rule."""

    setting: str
    rows: list[tuple[str, str, str]]
    fault: str = ""
    rule: str = ""


def explain(telling: Telling) -> Account:
    """Describe a story, including the broken rule if the two sides differ."""
    story, ours, theirs = telling.story, telling.program, telling.reference
    rows = []
    for index, step in enumerate(story.steps, 1):
        before, sides = theirs[index - 1], (ours[index], theirs[index])
        rows.append((step.describe(), _outcome(before, sides, 0), _outcome(before, sides, 1)))
    setting = f"The cluster has {count_of(story.nodes, 'node')} with the policy `{story.policy}`."
    if story.policy != "none":
        setting += " The first half of a node's GPUs are on NUMA node 0."
    if telling.error:
        step_text, _, expected = rows.pop() if rows else ("The kubelets start.", "", "no error")
        rows.append((step_text, telling.error, expected))
        return Account(
            setting, rows, "it stops with an error", "The last row shows the line that was running."
        )
    return Account(setting, rows, *(_broken_rule(telling) if telling.differs else ()))


def _outcome(before: Snapshot, sides: tuple[Snapshot, Snapshot], side: int) -> str:
    """Describe on one side every node and pod that has changed on either side."""
    nodes, pods = sides[side]
    lines = [
        f"{name}: capacity {nodes[name][0]}, allocatable {nodes[name][-1]}"
        if nodes.get(name)
        else f"{name}: no GPUs"
        for name in sorted({name for each in (before, *sides) for name in each.nodes})
        if any(each.nodes.get(name) != before.nodes.get(name) for each in sides)
    ]
    lines += [
        _describe_pod(name, pods.get(name))
        for name in before.pods | pods
        if any(each.pods.get(name) != before.pods.get(name) for each in sides)
    ]
    return "\n".join(lines) or "no change"


def _describe_pod(name: str, facts: PodFacts | None) -> str:
    if facts is None:
        return f"{name} is gone"
    node, status, devices = facts
    text = f"{name}: {status}"
    if node:
        text += f" on {node}"
    if devices:
        text += f" with {_list(devices)}"
    return text


def _list(devices: set[str]) -> str:
    return ", ".join(sorted(map(str, devices)))


def _broken_rule(telling: Telling) -> tuple[str, str]:
    ours, theirs = telling.program[-1], telling.reference[-1]
    for node in sorted(ours.nodes.keys() | theirs.nodes.keys()):
        if ours.nodes.get(node) != theirs.nodes.get(node):
            rule = {
                "kill": "When a plugin dies, all of its GPUs become unhealthy. Look at `disconnect`.",
                "restart alone": "A restarted kubelet remembers the resource, but it reports 0 GPUs until the plugin "
                "sends a list. Look at `checkpoint` and `restore_allocations`.",
            }.get(
                telling.story.steps[-1].kind,
                "Capacity counts the GPUs in the plugin's latest list, and allocatable counts the healthy ones, "
                "in use or not. Look at `handle_update` and `node_status`.",
            )
            return f"{node} reports the wrong number of GPUs", rule
    name = next(name for name in theirs.pods if ours.pods[name] != theirs.pods[name])
    return _broken_pod_rule(telling, name)


def _broken_pod_rule(telling: Telling, name: str) -> tuple[str, str]:
    pods, steps = telling.program[-1].pods, telling.story.steps
    (node, status, devices), (right_node, right_status, right_devices) = (
        pods[name],
        telling.reference[-1].pods[name],
    )
    if telling.reference[-2].pods.get(name, (None, "Pending"))[1] != "Pending":
        return (
            f"{name} changes after its admission",
            "A kubelet decides about a pod only once. Look at `settle`.",
        )
    if node != right_node:
        fault = f"{name} goes to {node}" if node else f"{name} gets no node"
        return fault + (f" instead of {right_node}" if right_node else ", where it doesn't fit"), _SCHEDULING
    for other, (other_node, _, held) in pods.items():
        if other != name and other_node == node and (shared := devices & held):
            return f"{min(shared)} is held by two pods", (
                f"A GPU belongs to one pod at a time, but {other} and {name} both have {min(shared)}. The kubelet "
                "needs a pod's entry until that pod is deleted, even after a restart."
            )
    if status == "Pending":
        return (
            f"{name} is never admitted",
            "A node's kubelet runs or rejects each new pod. Look at `settle` and `admit`.",
        )
    if unusable := devices - telling.healthy.get(node or "", set()):
        return f"{name} gets {_list(unusable)}, which the plugin doesn't list as healthy", _AVAILABLE
    if right_status == "TopologyAffinityError" != status:
        return f"the policy should reject {name}", f"{_POLICY} Look at `align`."
    if status != right_status == "Running":
        if any(step.kind == "delete" for step in steps):
            return (
                f"{name} is rejected, although GPUs are free",
                "A deleted pod's GPUs are free again. Look at `release`.",
            )
        return (
            f"{name} is rejected, although it should run",
            f"{_POLICY} Look at `align`." if "Topology" in str(status) else _AVAILABLE,
        )
    if status != right_status:
        return (
            f"{name} should be rejected for lack of GPUs",
            f"Its status should be `{right_status}`. {_AVAILABLE}",
        )
    if len(devices) != len(right_devices):
        return f"{name} gets {count_of(len(devices), 'GPU')} instead of {len(right_devices)}", _AVAILABLE
    return f"{name} gets GPUs that aren't aligned", (
        "The available GPUs on the NUMA nodes of the best mask come first. Look at `align` and `admit`."
    )
