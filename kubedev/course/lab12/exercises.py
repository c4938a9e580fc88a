"""The exercises for lab 12: rank pods for eviction, and protect a pod from being evicted."""

import json
from collections.abc import Callable, Mapping
from itertools import pairwise
from random import Random
from typing import Any

from kubedev.api._words import join_words
from kubedev.api.names import MEMORY
from kubedev.api.objects import Pod
from kubedev.api.requests import pod_requests
from kubedev.course._repairs import keeps_running, latest_pod
from kubedev.course.lab12.night import (
    NEIGHBORS,
    NODE,
    PEAK_USAGE,
    PODS,
    Pods,
    priority_class_manifest,
    rank_pods,
    run_night,
    start_node,
)
from kubedev.course.pod_manifest import GPU, pod_manifest
from kubedev.kubelet.pressure.critical import is_critical_pod
from kubedev.kubelet.pressure.ranking import AMOUNT, OVER_REQUEST, PRIORITY
from kubedev.lab import Cluster, Exercise, Goal, Mistake, Scenario
from kubedev.lab.teaching.scenario import hints_while
from kubedev.views.diagrams.eviction.ranking import draw_pod_memory
from kubedev.views.diagrams.eviction.record import GIB

__all__ = ["eviction_order", "eviction_order_exercise", "next_night"]


def eviction_order(pods: dict[str, dict[str, int]]) -> list[str]:
    """Return the names of the pods, starting with the one that is evicted first."""

    def key(name: str) -> tuple[bool, int, int]:
        pod = pods[name]
        excess = pod["usage"] - pod["request"]
        return (excess <= 0, pod["priority"], -excess)

    return sorted(pods, key=key)


_WRONG_ORDER_MESSAGES = {
    OVER_REQUEST: "`{pod}` must come before `{other}`, because it is over its request and `{other}` isn't.",
    PRIORITY: "`{pod}` must come before `{other}`. They tie on the first rule, and `{pod}` has the lower priority.",
    AMOUNT: (
        "`{pod}` must come before `{other}`. They tie on the first two rules, "
        "and usage minus request is larger for `{pod}`."
    ),
}


def _judge(case: Mapping[str, Pods], actual: Any) -> str | None:
    """Return what is wrong with the student's order, or None if it is correct. Pods that tie can be in any order."""
    if not isinstance(actual, list | tuple) or sorted(map(repr, actual)) != sorted(map(repr, case["pods"])):
        return "Return a list that has each pod's name exactly once."
    ranking = rank_pods(case["pods"])
    ranked = {entry.pod.name: entry for entry in ranking.ranked}
    for first, second in pairwise(actual):
        rule = ranking.compare(ranked[first], ranked[second]).key
        if rule and list(ranked).index(second) < list(ranked).index(first):
            return _WRONG_ORDER_MESSAGES[rule].format(pod=second, other=first)
    return None


def _pod(request: int, usage: int, priority: int = 0) -> dict[str, int]:
    return {"request": request, "usage": usage, "priority": priority}


def _random_case(random: Random) -> dict[str, Pods]:
    pods = {}
    for name in random.sample(["api", "cache", "etl", "notebook", "trainer"], random.randint(2, 5)):
        request = random.choice([0, 4, 8, 8, 16])
        pods[name] = _pod(request, max(request + random.randint(-4, 5), 1), random.choice([0, 0, 1000]))
    return {"pods": pods}


def _rank_last_night(order: Callable[[Pods], list[str]]) -> str:
    pods = {name: dict(pod) for name, pod in PODS.items()}
    pods["trainer"]["usage"] = PEAK_USAGE
    first, *others = order(pods)
    return (
        f"Your function has ranked last night's pods, with `trainer` at its peak of {PEAK_USAGE} GiB. It evicts "
        f"**`{first}`** first, as the kubelet did. The others follow in this order: {', '.join(others)}."
    )


def eviction_order_exercise() -> Exercise:
    """Have the student write the kubelet's ranking for memory pressure."""

    def sorted_by(key: Callable[[int, int, int], object], hint: str) -> Mistake:
        """Return a `Mistake` that sorts the pods by `key(usage - request, priority, usage)`."""

        def order(pods: Pods) -> list[str]:
            keys: dict[str, Any] = {
                name: key(pod["usage"] - pod["request"], pod["priority"], pod["usage"])
                for name, pod in pods.items()
            }
            return sorted(pods, key=keys.__getitem__)

        return Mistake(order, hint)

    return Exercise(
        solution=eviction_order,
        reference=lambda pods: [entry.pod.name for entry in rank_pods(pods).ranked],
        random_case=_random_case,
        examples=[
            {"pods": {"etl": _pod(8, 6), "api": _pod(4, 5, 1000)}},
            {"pods": {"etl": _pod(8, 8), "api": _pod(4, 5, 1000)}},
            {"pods": {"api": _pod(4, 9, 1000), "etl": _pod(4, 5)}},
            {"pods": {"etl": _pod(16, 17), "cache": _pod(4, 9)}},
            {"pods": {"etl": _pod(16, 9), "cache": _pod(4, 3)}},
        ],
        judge=_judge,
        judge_note="If pods tie, they can be in any order.",
        after_pass=_rank_last_night,
        may_mutate=True,
        hints=[
            "Which three values does the kubelet compare, and in which order?",
            "Python compares tuples item by item, just as the kubelet applies its rules. Have `key` return a tuple of "
            "three values.",
            "`sorted` puts the smallest key first, and `False` is smaller than `True`. "
            "How can you make the largest number come first?",
            "With `excess = usage - request`, the key is `(excess <= 0, priority, -excess)`.",
        ],
        mistakes=[
            sorted_by(lambda excess, priority, _: (priority, -excess), "Is priority the first rule?"),
            sorted_by(
                lambda excess, priority, _: (excess > 0, priority, -excess),
                "`False` sorts before `True`. Look at the first value in your key. Which pods come first?",
            ),
            sorted_by(
                lambda excess, priority, _: (excess < 0, priority, -excess),
                "If a pod uses exactly as much as it requested, is it over its request?",
            ),
            sorted_by(
                lambda excess, priority, _: (excess <= 0, priority, excess),
                "`sorted` puts the smallest value first. Which pod should the third rule put first?",
            ),
            sorted_by(
                lambda excess, priority, usage: (excess <= 0, priority, -usage),
                "Does the third rule compare usage alone?",
            ),
        ],
        diagram=lambda case, _expected, _actual: draw_pod_memory(
            rank_pods(case["pods"]).ranked, "The kubelet's order", numbered=True
        ),
    )


def _get_running_pod(cluster: Cluster, name: str) -> Pod:
    """Return a pod. Raises LookupError unless it's running on the lab's node."""
    pod = cluster.pod(name)
    if pod.phase != "Running" or pod.node_name != NODE:
        raise LookupError(f"{name} isn't running on {NODE}")
    return pod


def _has_gpu(cluster: Cluster) -> bool:
    return any(container.limits.get(GPU) for container in _get_running_pod(cluster, "trainer").containers)


def _limit_allows_peak(cluster: Cluster) -> bool:
    """Check the memory limit of `main`. If the student has renamed it, check the container with the GPU."""
    containers = cluster.pod("trainer").containers
    limit = max(containers, key=lambda each: (each.name == "main", GPU in each.limits)).limits.get(MEMORY)
    return not limit or limit.value() >= PEAK_USAGE * GIB


def _replay_the_night(trainer: Pod) -> list[str]:
    """Replay the overnight memory spike on a new copy of the node, and return the pods that don't survive it."""
    with start_node(NEIGHBORS) as copy:
        spec = {**trainer.manifest["spec"], "nodeName": NODE}
        if trainer.priority and not is_critical_pod(trainer):
            copy.apply(priority_class_manifest("replay", trainer.priority))
            spec["priorityClassName"] = "replay"
        elif not trainer.priority:
            spec.pop("priorityClassName", None)
        copy.apply(json.dumps({**trainer.manifest, "spec": spec}))
        run_night(copy)
        return [name for name in PODS if copy.pod(name).phase != "Running"]


def _survives_the_night(cluster: Cluster) -> bool:
    # The replay only simulates evictions, and not the kernel killing a container at its limit.
    trainer = _get_running_pod(cluster, "trainer")
    return _limit_allows_peak(cluster) and "trainer" not in _replay_the_night(trainer)


def _would_be_evicted(cluster: Cluster) -> bool:
    trainer = latest_pod(cluster, "trainer")
    requests = pod_requests(trainer)
    covers_peak = MEMORY in requests and requests[MEMORY].value() >= PEAK_USAGE * GIB
    return not covers_peak and "trainer" in _replay_the_night(trainer)


def _explain_survival(cluster: Cluster) -> str:
    evicted = join_words([f"`{name}`" for name in _replay_the_night(cluster.pod("trainer"))])
    return (
        "`trainer` was further over its request than any other pod of its priority, so the kubelet evicted it first. "
        "Now it's no longer first in line, but that doesn't give the node any more memory. The price is that the "
        f"kubelet evicts {evicted} instead."
    )


def _recreate(request: int, limit: int = 0) -> Callable[[Cluster], object]:
    """Return a function that recreates `trainer` with this memory request and limit, in GiB (0 for no limit)."""
    manifest = json.loads(pod_manifest("trainer", {MEMORY: f"{request}Gi", GPU: 1}))
    if limit:
        manifest["spec"]["containers"][0]["resources"]["limits"][MEMORY] = f"{limit}Gi"
    return lambda tonight: tonight.kubectl("apply --force -f -", json.dumps(manifest))


def _start_tonight() -> Cluster:
    cluster = start_node(PODS, name="tonight")
    cluster.advance(60)  # The kubelet needs a few eviction checks before there is a memory timeline.
    return cluster


def next_night() -> Scenario:
    """Have the student change `trainer` so that it is no longer the first pod to be evicted."""

    def solution(tonight: Cluster) -> None:
        # If its request covers its peak, trainer is only evicted after every pod that is over its request.
        manifest = """
        apiVersion: v1
        kind: Pod
        metadata:
          name: trainer
        spec:
          containers:
            - name: main
              image: example.com/trainer:1
              resources:
                requests:
                  memory: 28Gi
                limits:
                  nvidia.com/gpu: 1
        """
        tonight.kubectl("apply --force -f -", stdin=manifest)

    return Scenario(
        start=_start_tonight,
        goals=[
            keeps_running("The other four pods are still running.", NEIGHBORS),
            Goal("`trainer` is running with a GPU.", _has_gpu),
            Goal(
                f"`trainer` is allowed to use {PEAK_USAGE} GiB.",
                _limit_allows_peak,
                "The kernel kills a container that needs more memory than its limit.",
            ),
            Goal(
                "`trainer` survives a replay of the night.",
                _survives_the_night,
            ),
        ],
        needs=[*(f"Pod {name}" for name in NEIGHBORS), f"Node {NODE}"],
        replaceable=["Pod trainer"],
        hints=[
            *hints_while(
                lambda cluster: not cluster.pod("trainer").node_name,
                "`trainer` is Pending, so its request may not fit. `%kubectl describe node` shows how much is already "
                "requested.",
            ),
            *hints_while(
                _would_be_evicted,
                "One eviction is enough to end the shortage. What would put another pod ahead of `trainer`?",
                "The ranking never looks at limits. Which of the values that it does look at can you change?",
                f"At its peak, `trainer` uses {PEAK_USAGE} GiB. How large must its request be to cover that?",
            ),
        ],
        solution=solution,
        after_pass=_explain_survival,
        mistakes=[
            _recreate(16, limit=32),
            _recreate(16, limit=16),
            _recreate(24),
            _recreate(40),
            lambda tonight: tonight.kubectl("delete pod notebook"),
        ],
    )
