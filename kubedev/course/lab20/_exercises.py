"""The check for `pick_node`, and the one for `pick_devices`, which only older notebooks use."""

from collections.abc import Mapping
from functools import lru_cache
from random import Random
from typing import Any

from kubedev.course.lab04.exercise import devices_to_allocate
from kubedev.course.lab05.exercises import topology_hints
from kubedev.course.lab06.exercises import admits
from kubedev.course.lab10.profiles import gpu_score
from kubedev.course.lab20._model import Nodes, Numa, best_mask, pick_node
from kubedev.course.lab20._simulator import POLICIES, Simulator, gpus_on_numa_nodes
from kubedev.course.pod_manifest import GPU
from kubedev.lab import Exercise, Mistake
from kubedev.lab.teaching.source import given

NODE = "gpu-node-1"
Admission = tuple[str, set[str]]


def _ask_scheduler(resource: str, count: int, nodes: Nodes) -> str | None:
    with Simulator(len(nodes)) as simulator:
        for name, node in nodes.items():
            if resource in node["allocatable"]:
                simulator.start_plugin(
                    name, gpus_on_numa_nodes(node["allocatable"][resource], reported=False)
                )
            if resource in node["requested"]:
                simulator.create_pod(f"holder-{name}", node["requested"][resource], name)
        simulator.create_pod("trainer", count)
        return simulator.pods()["trainer"][0]


def _random_nodes(random: Random) -> dict[str, object]:
    nodes = {}
    for number in range(1, random.randint(2, 4)):
        allocatable = random.choice([0, 2, 4, 4, 8, 8])
        requested = random.randint(0, allocatable) // random.choice([1, 2])
        totals = {"requested": requested, "allocatable": allocatable}
        nodes[f"gpu-node-{number}"] = {key: {GPU: total} if total else {} for key, total in totals.items()}
    return {"resource": GPU, "count": random.choice([1, 1, 2, 2, 4]), "nodes": nodes}


def _case(count: int, *totals: tuple[int, int], resource: str = GPU) -> dict[str, object]:
    """Return a case from each node's (requested, allocatable). The dict lists the nodes in reverse order."""
    nodes = {
        f"gpu-node-{number}": {"requested": {resource: used} if used else {}, "allocatable": {resource: size}}
        for number, (used, size) in reversed(list(enumerate(totals, 1)))
    }
    return {"resource": resource, "count": count, "nodes": nodes}


def _last_of_the_best(resource: str, count: int, nodes: Nodes) -> str | None:
    names = dict(zip(sorted(nodes), sorted(nodes, reverse=True), strict=True))
    return names.get(pick_node(resource, count, {names[name]: nodes[name] for name in nodes}) or "")


def _fitting(resource: str, count: int, nodes: Nodes) -> list[str]:
    return [name for name in sorted(nodes) if pick_node(resource, count, {name: nodes[name]})]


def _emptiest(resource: str, count: int, nodes: Nodes) -> str | None:
    def score(name: str) -> int:
        return gpu_score(
            count, nodes[name]["requested"].get(resource, 0), nodes[name]["allocatable"][resource]
        )

    return min(_fitting(resource, count, nodes), key=score, default=None)


def pick_node_exercise() -> Exercise:
    """Return the exercise in which the reader filters and scores nodes."""
    return Exercise(
        solution=pick_node,
        reference=_ask_scheduler,
        random_case=_random_nodes,
        examples=[
            _case(1, (0, 4), (0, 4)),
            _case(1, (0, 4), (1, 4), (3, 8)),
            _case(1, (0, 2), (5, 8)),
            _case(1, (3, 8), (1, 2)),
            _case(2, (1, 8), (0, 2)),
            _case(1, (0, 4), (2, 4), resource="amd.com/gpu"),
        ],
        may_mutate=True,
        count=30,
        describe=lambda _case, node: (
            "The pod stays `Pending`." if node is None else f"The pod goes to {node}."
        ),
        hints=[
            "`fits` returns the resources that a node lacks. What does it return when the pod fits?",
            "`fits` takes dicts, but `gpu_score` takes numbers. A resource that is missing from a dict counts as 0.",
            "Go through `sorted(nodes)`, store a score for each node that fits, and return the name with the highest.",
        ],
        mistakes=[
            Mistake(_last_of_the_best, "Two nodes have the same score here. Which name wins a tie?"),
            Mistake(_emptiest, "A higher score means a fuller node. Which score wins?"),
            Mistake(
                lambda resource, count, nodes: next(iter(_fitting(resource, count, nodes)), None),
                "If the pod fits on several nodes, how does the scheduler choose between them?",
            ),
            Mistake(
                lambda resource, count, nodes: pick_node(resource, count, nodes) or min(nodes),
                "What happens to a pod that fits on no node?",
            ),
        ],
    )


@given(topology_hints, admits, best_mask, devices_to_allocate)
def pick_devices(count: int, policy: str, numa: Numa, healthy: set[str], in_use: set[str]) -> Admission:
    """Return the pod's status and its devices."""
    aligned = set()
    hints = topology_hints(count, numa, healthy - in_use, [{0}, {1}, {0, 1}])
    if policy != "none" and hints is not None:
        if not admits(policy, hints):
            return "TopologyAffinityError", set()
        mask = best_mask(hints)
        aligned = {device for device, node in numa.items() if node in mask}

    devices = devices_to_allocate(count, healthy, in_use, aligned, set())
    if devices is None:
        return "UnexpectedAdmissionError", set()
    return "Running", set(devices)


def _ask_kubelet(
    count: int, policy: str, numa: Numa, healthy: set[str], in_use: set[str], preferred: Any = ()
) -> Admission:
    sets = map(frozenset, (healthy, in_use, preferred))
    status, devices = _admit_on_simulator(count, policy, tuple(numa.items()), *sets)
    return status, set(devices)


@lru_cache(256)
def _admit_on_simulator(
    count: int, policy: str, layout: Any, healthy: Any, in_use: Any, preferred: Any
) -> Admission:
    numa = dict(layout)
    with Simulator(1, policy) as simulator:
        simulator.start_plugin(NODE, numa)
        simulator.occupy(NODE, in_use)
        for device in sorted(numa.keys() - healthy):
            simulator.set_health(NODE, device, "Unhealthy")
        simulator.prefer(preferred)
        simulator.create_pod("trainer", count, NODE)
        return simulator.pods()["trainer"][1:]


def _judge_admission(case: Mapping[str, Any], actual: Any) -> str | None:
    """Accept a result if the simulated kubelet gives it too when its plugin recommends the same devices."""
    match actual:
        case (str(status), set() | frozenset() | list() | tuple() as devices) if all(
            isinstance(device, str) for device in devices
        ):
            expected_status, expected_devices = _ask_kubelet(**case)
        case _:
            return 'The result should be a status and a set of IDs, such as `("Running", {"d0"})`.'
    if status != expected_status:
        return f"The pod's status should be `{expected_status}`."
    if set(devices) != expected_devices:
        expected_devices = _ask_kubelet(**case, preferred=devices)[1]
    return (
        None if sorted(devices) == sorted(expected_devices) else "The kubelet would never pick these devices."
    )


def _random_node(random: Random) -> dict[str, object]:
    numa = gpus_on_numa_nodes(random.choice([2, 4, 4, 4]), reported=random.random() < 0.85)
    return {
        "count": random.choice([1, 2, 2, 2, 3]),
        "policy": random.choice(POLICIES),
        "numa": numa,
        "healthy": {device for device in numa if random.random() < 0.9},
        "in_use": {device for device in numa if random.random() < 0.2},
    }


def pick_devices_exercise() -> Exercise:
    """Return the exercise in which the reader admits a pod to a node."""
    numa = gpus_on_numa_nodes(4, reported=True)
    return Exercise(
        solution=pick_devices,
        reference=_ask_kubelet,
        random_case=_random_node,
        examples=[
            {"count": 2, "policy": policy, "numa": numa, "healthy": numa.keys() - broken, "in_use": in_use}
            for policy in POLICIES
            for missing in ({"d0"}, {"d0", "d2"})
            for broken, in_use in ((set(), missing), (missing, set()))
        ]
        + [
            {"count": 1, "policy": "restricted", "numa": {"d0": None}, "healthy": {"d0"}, "in_use": set()},
            {"count": 2, "policy": "restricted", "numa": {"d0": 0}, "healthy": {"d0"}, "in_use": set()},
        ],
        count=36,
        may_mutate=True,
        judge=_judge_admission,
        judge_note="If devices tie, you can choose any of them.",
        hints=[
            "Which two questions does the kubelet ask? One is about the policy, and the other is about the devices.",
            "Skip the policy's check, and leave `aligned` empty, if the policy is `none` or the hints are `None`.",
            "Call `topology_hints` and `admits`. Turn `best_mask(hints)` into the set of devices on those NUMA nodes, "
            "and pass that set to `devices_to_allocate`.",
        ],
        mistakes=[
            Mistake(
                lambda count, policy, numa, healthy, in_use: pick_devices(
                    count, "none", numa, healthy, in_use
                ),
                "Where do the NUMA nodes and the policy come into your function?",
            ),
            Mistake(
                lambda count, policy, numa, healthy, in_use: pick_devices(
                    count, policy, numa, healthy, set()
                ),
                "Can two running pods have the same device?",
            ),
            Mistake(
                lambda count, policy, numa, healthy, in_use: pick_devices(
                    count, policy, numa, {*numa}, in_use
                ),
                "Can a pod get an unhealthy device?",
            ),
        ],
    )
