"""The exercise for lab 18: find room for all pods of a job, or for none."""

from collections import Counter
from collections.abc import Callable, Mapping
from random import Random
from typing import Any

from kubedev.course.lab18._diagrams import draw_gangs
from kubedev.course.lab18._runs import run_jobs, two_jobs
from kubedev.course.pod_manifest import GPU, pod_manifest
from kubedev.lab import Cluster, Exercise, Mistake
from kubedev.views.drawing import Diagram


def place_gang(free: dict[str, int], pod_count: int, gpus_per_pod: int) -> list[str] | None:
    """Return a node for each pod, or None if they don't all fit."""
    remaining = dict(free)
    placement = []
    for _ in range(pod_count):
        fitting = [node for node in remaining if remaining[node] >= gpus_per_pod]
        if not fitting:
            return None
        remaining[fitting[0]] -= gpus_per_pod
        placement.append(fitting[0])
    return placement


def _ask_scheduler(free: dict[str, int], pod_count: int, gpus_per_pod: int) -> list[str] | None:
    names = [f"worker-{index}" for index in range(pod_count)]
    with Cluster(len(free), name="reference", transport="memory", version="1.34") as cluster:
        for node, count in free.items():
            if count:
                cluster.start_plugin(GPU, count, node=node)
        cluster.apply("\n---\n".join(pod_manifest(name, {GPU: gpus_per_pod}) for name in names))
        nodes = [cluster.pod(name).node_name for name in names]
    return nodes if all(nodes) else None


def _judge(case: Mapping[str, Any], actual: Any) -> str | None:
    free, pod_count, size = case["free"], case["pod_count"], case["gpus_per_pod"]
    if actual is None:
        return (
            None
            if sum(count // size for count in free.values()) < pod_count
            else "There is room for every pod."
        )
    if not isinstance(actual, list | tuple) or not all(isinstance(n, str) and n in free for n in actual):
        return "The result should be a list of the nodes' names, or `None`."
    if len(actual) != pod_count:
        return "The list needs one node for each pod. If they don't all fit, the result is `None`."
    for node, pods in Counter(actual).items():
        if pods * size > free[node]:
            return f"Your pods on {node} need more GPUs than it has free."
    return None


def _random_case(random: Random) -> dict[str, object]:
    free = {f"gpu-node-{n}": random.randint(0, 4) for n in range(1, random.randint(2, 3) + 1)}
    return {"free": free, "pod_count": random.randint(1, 3), "gpus_per_pod": random.choice([1, 2, 2, 2, 3])}


def _as_many_as_fit(free: dict[str, int], pod_count: int, gpus_per_pod: int) -> list[str] | None:
    return [node for node in free for _ in range(free[node] // gpus_per_pod)][:pod_count] or None


def _by_total(free: dict[str, int], pod_count: int, gpus_per_pod: int) -> list[str] | None:
    if sum(free.values()) < pod_count * gpus_per_pod:
        return None
    return place_gang(free, pod_count, gpus_per_pod) or [next(iter(free))] * pod_count


def _without_subtracting(free: dict[str, int], pod_count: int, gpus_per_pod: int) -> list[str] | None:
    first = place_gang(free, 1, gpus_per_pod)
    return first and first * pod_count


def _as_the_queue(function: Callable[..., Any]) -> Diagram:
    return draw_gangs(run_jobs(two_jobs(3, 2), 2, function), 0.25)


def gang_exercise() -> Exercise:
    """Return the exercise. It accepts any placement that fits."""
    return Exercise(
        solution=place_gang,
        reference=_ask_scheduler,
        random_case=_random_case,
        examples=[
            {"free": {"gpu-node-1": 4, "gpu-node-2": 4}, "pod_count": 3, "gpus_per_pod": 2},
            {"free": {"gpu-node-1": 3, "gpu-node-2": 3}, "pod_count": 3, "gpus_per_pod": 2},
            {"free": {"gpu-node-1": 4, "gpu-node-2": 4}, "pod_count": 1, "gpus_per_pod": 8},
        ],
        count=24,
        judge=_judge,
        judge_note="Any placement that fits is correct.",
        describe=lambda _case, nodes: "The job has to wait." if nodes is None else "The job can start.",
        hints=[
            "Could you place the pods one at a time on paper, and only keep the result if the last one fits too?",
            "Work on a copy of `free`, so that a job that doesn't fit leaves nothing behind.",
            "For each pod, find a node with enough GPUs left and subtract them. Return `None` if there is none.",
        ],
        mistakes=[
            Mistake(_as_many_as_fit, "What good are some of a job's pods without the others?"),
            Mistake(_by_total, "Can one pod use GPUs from two nodes?"),
            Mistake(
                _without_subtracting,
                "Once a pod is on a node, how many GPUs are left there for the next one?",
            ),
        ],
        after_pass=_as_the_queue,
    )
