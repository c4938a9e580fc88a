"""The checks for `admit`, `release`, `align` and `settle`.

Each function is tried inside the finished program, so a fault in another exercise can't fail it.
"""

from collections.abc import Callable, Collection, Sequence
from dataclasses import dataclass, field
from functools import partial
from typing import Any
from unittest.mock import patch

from kubedev.course.lab20 import _model as model
from kubedev.course.lab20._model import Kubelet, Pod
from kubedev.course.lab20._simulator import gpus_on_numa_nodes
from kubedev.course.pod_manifest import GPU
from kubedev.lab import Checklist, Requirement
from kubedev.lab.teaching.source import format_value, given_to

_NIC = "example.com/nic"
_Function = Callable[..., Any]
_Test = Callable[[_Function], str | None]


@dataclass
class _Plugin:
    calls: list[list[str]] = field(default_factory=list)

    def allocate(self, devices: Collection[str]) -> dict[str, str]:
        self.calls.append(sorted(devices))
        return {"VISIBLE_DEVICES": ",".join(sorted(devices))}


@dataclass(frozen=True)
class _Node:
    """A node with two devices on each of two NUMA nodes. `held` and `broken` are IDs with spaces between them."""

    policy: str = "none"
    held: str = ""
    broken: str = ""
    has_numa: bool = True
    resource: str = GPU

    def start(self) -> Kubelet:
        kubelet, numa = Kubelet(self.policy), dict(gpus_on_numa_nodes(4, reported=self.has_numa))
        kubelet.plugins[self.resource] = _Plugin()
        health = {device: "Unhealthy" if device in self.broken else "Healthy" for device in numa}
        kubelet.update(self.resource, health, numa)
        for device in self.held.split():
            holder = Pod(f"holder-{device}", self.resource, 1)
            holder.devices = {device}
            kubelet.entries.append(holder.entry())
        return kubelet

    def describe(self, count: int) -> str:
        layout = "d0 and d1 on NUMA node 0, and d2 and d3 on NUMA node 1"
        return (
            f"The node has {layout if self.has_numa else 'd0 to d3, and its plugin reports no NUMA nodes'}. "
            f"Its policy is `{self.policy}`. "
            + "".join(f"{device} is in use. " for device in self.held.split())
            + "".join(f"{device} is unhealthy. " for device in self.broken.split())
            + f"The pod asks for {count} of `{self.resource}`."
        )


def _code(value: object) -> str:
    return "`{}`".format(format_value(value, 300).replace("`", "'")[:300])


def _same_entries(first: Sequence[object], second: Sequence[object]) -> bool:
    return len(first) == len(second) and all(entry in first for entry in second)


def _checklist(
    solution: _Function,
    requirements: Sequence[tuple[str, Sequence[_Test], str]],
    mistakes: Sequence[_Function],
) -> Checklist:
    """Build a checklist from (sentence, tests, hint) rows."""

    def run(tests: Sequence[_Test], answer: _Function) -> str | None:
        with patch.dict(getattr(answer, "__globals__", {}), given_to(solution)):
            return next(filter(None, (test(answer) for test in tests)), None)

    return Checklist(
        solution=solution,
        requirements=[
            Requirement(sentence, partial(run, tests), hint) for sentence, tests, hint in requirements
        ],
        mistakes=mistakes,
    )


def _admits(node: _Node, count: int, status: str, among: str = "", *, effects: bool = False) -> _Test:
    """Test the pod's status, and that its devices are `among` these. With `effects`, also test everything else."""

    def test(admit: _Function) -> str | None:
        kubelet, pod = node.start(), Pod("trainer", node.resource, count)
        entries, calls = list(kubelet.entries), kubelet.plugins[node.resource].calls
        admit(kubelet, pod)
        devices, runs = sorted(pod.devices or ()), status == "Running"
        expected_calls = [devices] if runs else []
        if pod.status != status:
            problem = f"`pod.status` is {_code(pod.status)}, but it should be {_code(status)}."
        elif len(set(devices)) != count * runs or not set(devices) <= set(among.split()):
            wanted = f"hold {count} of {_code(set(among.split()))}" if runs else "stay empty"
            problem = f"`pod.devices` is {_code(pod.devices)}, but it should {wanted}."
        elif effects and calls != expected_calls:
            problem = f"The calls to `allocate` should be {_code(expected_calls)}, but were {_code(calls)}."
        elif effects and runs and pod.env != _Plugin().allocate(devices):
            problem = f"`pod.env` is {_code(pod.env)}, but the plugin returned {_code(_Plugin().allocate(devices))}."
        elif effects and not _same_entries(kubelet.entries, [*entries, pod.entry()] if runs else entries):
            change = f"gain {_code(pod.entry())}" if runs else "stay as it was"
            problem = f"`self.entries` should {change}, but it's {_code(kubelet.entries)}."
        else:
            return None
        return f"{node.describe(count)} {problem}"

    return test


def admit_checklist() -> Checklist:
    """Return the requirements for the reader's `admit`."""
    return _checklist(
        model.admit,
        [
            (
                "A pod gets as many devices as it asks for, and runs.",
                [
                    _admits(_Node(), 2, "Running", "d0 d1 d2 d3"),
                    _admits(_Node(resource=_NIC), 1, "Running", "d0 d1 d2 d3"),
                ],
                "An empty set from `self.align(pod)` isn't a rejection, so test for `is None`. Then store the IDs "
                "from `devices_to_allocate` in `pod.devices`, and set `pod.status`.",
            ),
            (
                "It only gets devices that are healthy and not in use.",
                [
                    _admits(_Node(held="d0 d3"), 2, "Running", "d1 d2"),
                    _admits(_Node(broken="d0 d3"), 2, "Running", "d1 d2"),
                ],
                "Which two of the kubelet's methods return the sets that `devices_to_allocate` needs?",
            ),
            (
                "Aligned devices come first.",
                [
                    _admits(_Node("best-effort", held="d0"), 2, "Running", "d2 d3"),
                    _admits(_Node("best-effort", held="d3"), 2, "Running", "d0 d1"),
                ],
                "Pass the result of `self.align(pod)` to `devices_to_allocate` as `aligned`.",
            ),
            (
                "The pod gets the plugin's variables, and the kubelet adds its entry.",
                [_admits(_Node(held="d0", resource=_NIC), 2, "Running", "d1 d2 d3", effects=True)],
                "Call the plugin's `allocate` once, with all of the IDs, and keep its result in `pod.env`. "
                "`pod.entry()` reads `pod.devices`, so set that first.",
            ),
            (
                "With too few available devices, the pod is rejected and gets nothing.",
                [_admits(_Node(held="d0", broken="d1"), 3, "UnexpectedAdmissionError", effects=True)],
                "What does `devices_to_allocate` return in that case? Set the status, and return right away.",
            ),
            (
                "If the topology policy says no, the pod is rejected and gets nothing.",
                [
                    _admits(_Node("restricted", held=held), 2, "TopologyAffinityError", effects=True)
                    for held in ("d0 d2", "d0 d1 d2")
                ],
                "Look at the result of `self.align(pod)` before anything else. Only `None` is a rejection.",
            ),
        ],
        [
            lambda self, pod: setattr(pod, "status", "Running"),
            lambda self, pod: (model.admit(self, pod), self.entries.clear()),
        ],
    )


def _releases(*names: str) -> _Test:
    """Admit four pods, of which `late` is rejected, and test that releasing these frees only their devices."""

    def test(release: _Function) -> str | None:
        kubelet = _Node().start()
        kubelet.plugins[_NIC] = _Plugin()
        kubelet.update(_NIC, {"d0": "Healthy"}, {"d0": None})
        requests = (("web", GPU, 1), ("trainer", GPU, 2), ("web-2", _NIC, 1), ("late", GPU, 2))
        pods = {name: Pod(name, resource, count) for name, resource, count in requests}
        for pod in pods.values():
            kubelet.admit(pod)
        expected = [entry for entry in kubelet.entries if entry["PodUID"] not in names]
        for name in names:
            release(kubelet, pods[name])
        if _same_entries(kubelet.entries, expected):
            return None
        wanted, left = ([entry["PodUID"] for entry in entries] for entries in (expected, kubelet.entries))
        return (
            "`web`, `trainer` and `web-2` are running, and `late` was rejected. "
            f"We released {_code(list(names))}, so only the entries of {_code(wanted)} should be left, "
            f"unchanged. `self.entries` has those of {_code(left)}."
        )

    return test


def release_checklist() -> Checklist:
    """Return the requirements for the reader's `release`."""
    return _checklist(
        model.release,
        [
            (
                "The pod's entry is removed, and the other pods keep theirs.",
                [_releases("trainer"), _releases("web")],
                'An entry\'s `"PodUID"` is the name of its pod. Did you store your new list in `self.entries`?',
            ),
            (
                "It works for every pod and every resource.",
                [_releases("web-2"), _releases("web", "trainer", "web-2")],
                'Keep every entry whose `"PodUID"` differs from `pod.name`.',
            ),
            (
                "Releasing a pod that was rejected does no harm.",
                [_releases("late", "trainer")],
                "A rejected pod has no entry. Can you build a new list, instead of removing an item?",
            ),
        ],
        [lambda self, pod: self.entries.clear(), lambda self, pod: self.entries.remove(pod.entry())],
    )


def _aligns(node: _Node, count: int, expected: str | None) -> _Test:
    """Test the result of `align`. It makes no difference whether that includes devices that aren't available."""

    def test(align: _Function) -> str | None:
        actual = align(node.start(), Pod("trainer", node.resource, count))
        wanted = None if expected is None else set(expected.split())
        unavailable = {*node.held.split(), *node.broken.split()}
        if wanted is None or not isinstance(actual, set | frozenset):
            is_right = actual is None and wanted is None
        else:
            is_right = actual - unavailable == wanted - unavailable
        problem = f"You returned {_code(actual)}, but the result should be {_code(wanted)}."
        if wanted is not None and not isinstance(actual, set | frozenset | None):
            problem += f" Its type should be `set`, not `{type(actual).__name__}`."
        return None if is_right else f"{node.describe(count)} {problem}"

    return test


def align_checklist() -> Checklist:
    """Return the requirements for the reader's `align`."""
    return _checklist(
        model.align,
        [
            (
                "The aligned devices are those on the NUMA nodes of the best mask.",
                [
                    _aligns(_Node("best-effort"), 2, "d0 d1"),
                    _aligns(_Node("restricted", resource=_NIC), 3, "d0 d1 d2 d3"),
                ],
                "Get the hints from `topology_hints`, and a mask from `best_mask`. A mask holds NUMA node numbers, "
                "so use `self.numa[pod.resource]` to find the devices that are on those nodes.",
            ),
            (
                "The hints only count devices that are healthy and not in use.",
                [
                    _aligns(_Node("single-numa-node", held="d0"), 2, "d2 d3"),
                    _aligns(_Node("single-numa-node", broken="d1"), 2, "d2 d3"),
                ],
                "Which devices do you pass to `topology_hints` as `free`? Two sets go into that.",
            ),
            (
                "The policy decides whether the pod is rejected.",
                [
                    _aligns(_Node("best-effort", held="d0 d2"), 2, "d0 d1 d2 d3"),
                    _aligns(_Node("restricted", held="d0 d2"), 2, None),
                    _aligns(_Node("single-numa-node"), 3, None),
                    _aligns(_Node("restricted", held="d0 d1"), 3, None),
                    _aligns(_Node("best-effort", held="d0 d1"), 3, ""),
                ],
                "Ask `admits`, even if the list of hints is empty. An empty list means that no mask works.",
            ),
            (
                "Nothing is aligned under the policy `none`, or without NUMA nodes.",
                [_aligns(_Node(held="d0"), 2, ""), _aligns(_Node("restricted", has_numa=False), 2, "")],
                "Handle both cases before you call `admits`. What does `topology_hints` return without NUMA nodes?",
            ),
        ],
        [lambda self, pod: set(), lambda self, pod: model.align(self, pod) or None],
    )


def _settles(situation: str, node: _Node, *pods: tuple[int, str | None, str], rounds: int = 1) -> _Test:
    """Test `settle` on two equal nodes. Each pod is its request, its `node`, and how it should end up."""

    def test(settle: _Function) -> str | None:
        kubelets = {"gpu-node-1": node.start(), "gpu-node-2": node.start()}
        created = [Pod(f"job-{n}", node.resource, count, name) for n, (count, name, _) in enumerate(pods, 1)]
        for _ in range(rounds):
            settle(list(created), dict(kubelets))
            # The kubelets would now accept any pod, so one that is handed over again changes its status.
            for kubelet in kubelets.values():
                kubelet.policy = "none"
        for pod, (_, _, expected) in zip(created, pods, strict=True):
            actual = f"{pod.status} on {pod.node}" if pod.node else pod.status
            entries = [
                entry
                for kubelet in kubelets.values()
                for entry in kubelet.entries
                if entry["PodUID"] == pod.name
            ]
            if actual != expected:
                problem = f"`{pod.name}` is {_code(actual)}, but it should be {_code(expected)}."
            elif len(entries) != (pod.status == "Running"):
                problem = f"A kubelet should admit `{pod.name}` once, but that happened {len(entries)} times."
            else:
                continue
            return f"Two nodes have four devices each. {situation} {problem}"
        return None

    return test


def settle_checklist() -> Checklist:
    """Return the requirements for the reader's `settle`."""
    first, second, idle = "Running on gpu-node-1", "Running on gpu-node-2", _Node()
    return _checklist(
        model.settle,
        [
            (
                "A pod gets a node, and that node's kubelet admits it.",
                [
                    _settles("A pod asks for 2.", node, (2, None, first))
                    for node in (idle, _Node(resource=_NIC))
                ],
                "Store the result of `pick_node` in `pod.node`, and then call `admit` on that node's kubelet.",
            ),
            (
                "The oldest pod goes first, and the next one sees what it took.",
                [
                    _settles(
                        "Pods ask for 3, 2 and 2.",
                        idle,
                        (3, None, first),
                        (2, None, second),
                        (2, None, second),
                    )
                ],
                "Finish one pod before you start on the next, and call `totals` again for each one.",
            ),
            (
                "A pod that fits nowhere stays `Pending`, and doesn't hold up the others.",
                [_settles("Pods ask for 5 and 1.", idle, (5, None, "Pending"), (1, None, first))],
                "What does `pick_node` return for that pod? Go on to the next one.",
            ),
            (
                "A pod that already has a node skips the scheduler.",
                [
                    _settles(
                        "A pod is created with `node` set to gpu-node-2.", idle, (1, "gpu-node-2", second)
                    )
                ],
                "Only call `pick_node` if `pod.node` is `None`. The kubelet still has to admit the pod.",
            ),
            (
                "A pod that is running or was rejected is left alone.",
                [
                    _settles(
                        "Pods ask for 3 and 1, the policy rejects the first, and then `settle` runs again.",
                        _Node("single-numa-node"),
                        (3, None, "TopologyAffinityError on gpu-node-1"),
                        (1, None, first),
                        rounds=2,
                    )
                ],
                'Skip every pod whose status isn\'t `"Pending"`.',
            ),
        ],
        [
            lambda pods, kubelets: model.settle(pods[::-1], kubelets),
            lambda pods, kubelets: model.settle(pods[:1], kubelets),
        ],
    )
