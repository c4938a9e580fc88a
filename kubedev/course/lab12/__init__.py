"""Lab 12: when the kubelet evicts pods because memory is low, and which pod it picks.

In the lab's story, a pod named `trainer` was evicted overnight, when its memory usage spiked.

The kubelet evicts a pod if available memory stays below the soft threshold (4 GiB here) for the grace period
(90 seconds here). It ranks the pods by three rules. Pods that use more than they request come first. Ties go to the
pod with the lowest priority, and then to the pod whose usage minus request is largest.
"""

from kubedev.course.lab12._disk import disk_fills_up
from kubedev.course.lab12.exercises import eviction_order_exercise, next_night
from kubedev.course.lab12.night import (
    PEAK_USAGE,
    PODS,
    Pods,
    eviction_checks,
    rank_pods,
    run_night,
    start_node,
)
from kubedev.course.pod_manifest import pod_manifest
from kubedev.lab import Choice, Cluster, Lesson, Options, Question, Slider
from kubedev.views.diagrams.eviction.ranking import draw_pod_memory, draw_ranking
from kubedev.views.diagrams.eviction.timeline import draw_memory_timeline
from kubedev.views.drawing import Diagram

__all__ = ["ask", "check", "cover", "explore", "lesson", "progress", "tour"]

lesson = Lesson("12")
tour, ask, explore, check = lesson.tour, lesson.ask, lesson.explore, lesson.check
progress = lesson.progress
lesson.add_exercise("eviction_order")(eviction_order_exercise)
lesson.add_question("disk-fills-up")(disk_fills_up)
lesson.add_scenario("next-night")(next_night)


def cover() -> Diagram:
    """Return the lab's cover image, which is the timeline of the night in which `trainer` is evicted."""
    return spike_explorer(peak=PEAK_USAGE, seconds=180)


@lesson.add_explorer("last-night")
def last_night() -> Cluster:
    """Return the lab's main cluster, shortly after the eviction."""
    cluster = start_node(age=6 * 3600)
    run_night(cluster)
    return cluster


@lesson.add_explorer(
    "spike",
    peak=Slider("Peak usage of trainer", 24, 31, value=PEAK_USAGE, unit="GiB"),
    seconds=Slider("Length of the peak", 20, 180, value=60, step=20, unit="s"),
)
def spike_explorer(peak: int, seconds: int) -> Diagram:
    """Replay the night's memory usage with a peak of a different height and length."""
    with start_node() as cluster:
        run_night(cluster, peak, seconds)
        return cluster.memory_timeline()


@lesson.add_explorer(
    "ranking",
    usage=Slider("trainer uses", 8, 30, value=PEAK_USAGE, unit="GiB"),
    request=Slider("trainer requests", 8, 30, value=16, unit="GiB"),
    priority=Options("Its priority", [0, 1000, 2000], value=0),
)
def ranking_explorer(usage: int, request: int, priority: int) -> Diagram:
    """Rank the node's five pods for eviction, using the chosen usage, request and priority for `trainer`."""
    return draw_ranking(
        rank_pods({**PODS, "trainer": {"request": request, "usage": usage, "priority": priority}})
    )


@lesson.add_question("new-pod-after-a-spike")
def new_pod_after_a_spike() -> Question:
    """Ask what happens after available memory dips below the soft threshold for less than the grace period."""
    with start_node() as cluster:
        for usage, seconds in (
            (PODS["trainer"]["usage"], 60),
            (PEAK_USAGE, 60),
            (PODS["trainer"]["usage"], 120),
        ):
            cluster.set_usage("trainer", memory=f"{usage}Gi")
            cluster.advance(seconds)
        before = eviction_checks(cluster)
        cluster.apply(pod_manifest("report", {"memory": "1Gi"}))
        outcome = any(check.eviction for check in before), cluster.pod("report").phase
        cluster.advance(240)
        after = cluster.memory_timeline()
    return Question(
        "What happens after a short dip in available memory?",
        context="On another night, available memory dips below the soft threshold for 60 seconds and then "
        "recovers. Two minutes later, you create a pod that requests 1 GiB, which easily fits on the node.",
        data=draw_memory_timeline(
            before, "Memory is below the soft threshold for one minute", show_actions=False
        ),
        choices=[
            Choice(
                (False, "Running"),
                "Nothing was evicted, and the new pod runs",
                "The grace period only delays evictions. The node reported MemoryPressure as soon as the dip began.",
            ),
            Choice((False, "Pending"), "Nothing was evicted, but the new pod is Pending"),
            Choice(
                (True, "Pending"),
                "A pod was evicted, and the new pod is Pending",
                "The dip lasted 60 seconds, which is less than the grace period of 90 seconds.",
            ),
        ],
        answer=outcome,
        explanation="**Even a short dip keeps new pods off the node for five minutes.** The dip ended within the "
        "grace period, so nothing was evicted. But the taint appeared right away, and it stays until five minutes "
        "after the last check that found too little memory.",
        after=after,
    )


def _first_victim(pods: Pods, system_usage: int) -> str:
    """Return the name of the first pod to be evicted. `system_usage` is the memory used outside of pods, in GiB."""
    with start_node(pods) as cluster:
        cluster.set_machine_usage(memory=f"{system_usage}Gi")
        cluster.advance(110)
        return next(check.eviction.pod for check in eviction_checks(cluster) if check.eviction)


def _first_victim_question(
    question: str, context: str, pods: Pods, system_usage: int, choices: list[Choice], explanation: str
) -> Question:
    """Return a question about which pod is evicted first. `system_usage` is the memory used outside of pods, in GiB."""
    ranked = rank_pods(pods).ranked
    return Question(
        question,
        context=context,
        data=draw_pod_memory(sorted(ranked, key=lambda entry: entry.pod.name), "The pods on the node"),
        choices=choices,
        answer=_first_victim(pods, system_usage),
        explanation=explanation,
        after=draw_pod_memory(ranked, "The pods in eviction order", numbered=True),
    )


@lesson.add_question("priority-or-request")
def priority_or_request() -> Question:
    """Ask whether a high priority protects a pod that is over its request."""
    return _first_victim_question(
        "Which pod does the kubelet evict first?",
        "This node runs three pods, and its available memory has been below the soft threshold for 90 seconds.",
        {
            "api": {"request": 8, "usage": 10, "priority": 1000},
            "etl": {"request": 16, "usage": 15, "priority": 0},
            "trainer": {"request": 36, "usage": 34, "priority": 0},
        },
        2,
        [
            Choice("api", "api"),
            Choice("etl", "etl", "`etl` has a low priority, but priority is only the second rule."),
            Choice("trainer", "trainer", "`trainer` uses the most memory, but it stays within its request."),
        ],
        "**A high priority doesn't protect a pod that is the only one over its request.** The first rule "
        "already separates `api` from the others, so its priority is never compared with theirs.",
    )


@lesson.add_question("nobody-over")
def no_pod_over_its_request() -> Question:
    """Ask which pod is evicted when none of them exceeds its request."""
    return _first_victim_question(
        "Every pod is within its request. Which one is evicted first?",
        "A backup program that runs directly on the node, outside of any pod, has used up the memory. "
        "`database` is Guaranteed, and the other two pods are Burstable.",
        {
            "database": {"request": 8, "usage": 7, "priority": 0},
            "etl": {"request": 14, "usage": 6, "priority": 0},
            "trainer": {"request": 30, "usage": 24, "priority": 0},
        },
        24,
        [
            Choice("", "None of them", "The kubelet must free memory, and it can only evict pods."),
            Choice("database", "database"),
            Choice(
                "etl", "etl", "For `etl`, usage minus request is −8 GiB, which is the smallest of the three."
            ),
            Choice("trainer", "trainer", "The third rule compares usage minus request, not usage alone."),
        ],
        "**Even a Guaranteed pod can be evicted first.** The first two rules tie, so the third one decides. "
        "Usage minus request is −1 GiB for `database`, −6 GiB for `trainer` and −8 GiB for `etl`, "
        "and −1 is the largest.",
    )
