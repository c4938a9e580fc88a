"""The exercises for lab 11: choose preemption victims, and fix a high-priority pod that preempts nothing.

The victims are the pods that the scheduler evicts to make room for a new pod. To choose them, the scheduler pretends to
remove all lower-priority pods from a node. Then it adds back each pod that still fits, highest priority first.
"""

from collections.abc import Callable, Mapping, Sequence
from random import Random
from typing import Any

from kubedev.api.types.cluster_objects import PriorityClass
from kubedev.core.node_info import NodeInfo
from kubedev.course._repairs import keeps_running, latest_pod, past_states
from kubedev.course.gpu_jobs import PodSketch, is_running, make_node, run_scheduling_cycle, start_cluster
from kubedev.course.pod_manifest import GPU
from kubedev.lab import Cluster, Exercise, Goal, Mistake, Scenario
from kubedev.lab.teaching.scenario import hints_until, hints_while
from kubedev.scheduler.cache.snapshot import priority_of
from kubedev.scheduler.preemption.preemption import Preemption
from kubedev.views.diagrams.scheduling.placement import PRIORITY_LEGEND, draw_node_row, draw_pod
from kubedev.views.drawing import Canvas, Diagram

__all__ = ["choose_victims", "choose_victims_exercise", "preempt", "priority_without_preemption"]

Pods = list[dict[str, Any]]


def preempt(pod: PodSketch, nodes: Sequence[NodeInfo]) -> Preemption:
    """Run preemption for `pod`, and return the victims and how they were chosen.

    Raises ValueError if the pod fits without preemption.
    """
    result = run_scheduling_cycle(pod, nodes).post_filter
    if result is None or not isinstance(result.why, Preemption):
        raise ValueError(f"{pod.name} fits without preemption")
    return result.why


def choose_victims(request: int, priority: int, pods: Pods, allocatable: int) -> list[str]:
    """Return the names of the pods to preempt, or [] if preemption can't make room."""
    lower = [pod for pod in pods if pod["priority"] < priority]
    used = request + sum(pod["gpus"] for pod in pods if pod["priority"] >= priority)
    if used > allocatable:
        return []

    victims = []
    # sorted() keeps equal items in order, so older pods come first within a priority.
    for pod in sorted(lower, key=lambda pod: -pod["priority"]):
        if used + pod["gpus"] <= allocatable:
            used += pod["gpus"]
        else:
            victims.append(pod["name"])
    return victims


def _node(pods: Pods, allocatable: int) -> NodeInfo:
    return make_node([PodSketch(**pod) for pod in pods], allocatable)


def _ask_scheduler(request: int, priority: int, pods: Pods, allocatable: int) -> list[str]:
    preemption = preempt(PodSketch("hotfix", request, priority=priority), [_node(pods, allocatable)])
    return [pod.name for pod in preemption.victims]


def _case(request: int, priority: int, allocatable: int, *pods: tuple[int, int]) -> dict[str, Any]:
    """Return the arguments for one test case. `pods` has a (priority, GPUs) pair for each running pod."""
    running = [
        {"name": f"job-{n}", "priority": pod_priority, "gpus": gpus}
        for n, (pod_priority, gpus) in enumerate(pods, 1)
    ]
    return {"request": request, "priority": priority, "pods": running, "allocatable": allocatable}


def _random_case(random: Random) -> dict[str, Any]:
    allocatable = random.choice([4, 8])
    free, pods = allocatable, []
    while free > random.randint(0, 1):
        gpus = random.randint(1, min(free, 4))
        pods.append((random.choice([100, 100, 300, 500, 800, 1000]), gpus))
        free -= gpus
    return _case(random.randint(free + 1, 4), random.choice([500, 800, 800]), allocatable, *pods)


def _draw_case(case: Mapping[str, Any], expected: Sequence[str], _actual: object) -> Diagram:
    canvas, node = Canvas(560), _node(case["pods"], case["allocatable"])
    slot = min(130, 556 / case["allocatable"])
    canvas.text(2, 10, f"The victims have dashed outlines. {PRIORITY_LEGEND}", size=13, color="muted")
    draw_node_row(canvas, 2, 28, slot, node, GPU, victim_uids=expected, show_priorities=True)
    canvas.text(2, 96, "The new pod", size=13, color="muted")
    pod = PodSketch("hotfix", case["request"], priority=case["priority"]).pod()
    draw_pod(canvas, 2, 110, slot, pod, GPU, "new", show_priorities=True)
    return Diagram(canvas, f"Kubernetes preempts {', '.join(expected) or 'no pod'}")


def _lowest_first(request: int, priority: int, pods: Pods, allocatable: int) -> list[str]:
    """Make the mistake of preempting pods from the lowest priority up, without adding any back."""
    missing, victims = request + sum(pod["gpus"] for pod in pods) - allocatable, []
    for pod in sorted(pods, key=lambda pod: -pod["priority"])[::-1]:
        if missing > 0 and pod["priority"] < priority:
            missing -= pod["gpus"]
            victims.append(pod["name"])
    return victims if missing <= 0 else []


def _preempts_without_making_room(request: int, priority: int, pods: Pods, allocatable: int) -> list[str]:
    lower = [pod["name"] for pod in pods if pod["priority"] < priority]
    return choose_victims(request, priority, pods, allocatable) or lower


def choose_victims_exercise() -> Exercise:
    """Have the student write the search for victims on one node."""
    return Exercise(
        solution=choose_victims,
        reference=_ask_scheduler,
        random_case=_random_case,
        examples=[
            _case(2, 800, 4, (500, 2), (100, 2)),
            _case(2, 800, 4, (100, 2), (100, 2)),
            _case(2, 800, 4, (500, 3), (100, 1)),
            _case(2, 800, 4, (1000, 3), (100, 1)),
            _case(2, 800, 4, (800, 4)),
            _case(2, 800, 4)
            | {"pods": [{"name": name, "priority": 100, "gpus": 2} for name in ("tuner", "sweep")]},
        ],
        ordered=False,
        may_mutate=True,
        hints=[
            "Think back to the tour. Which pods does the scheduler remove first, and what does it try next?",
            "Keep a running total of the GPUs in use. Start with the new pod and the pods that can't be preempted. "
            "If that is already more than `allocatable`, return an empty list.",
            "Go through the lower-priority pods, most important first. "
            '`sorted(lower, key=lambda pod: -pod["priority"])` keeps older pods first among equals.',
            "If a pod fits back in, add its GPUs to the total. Otherwise it is a victim, and the loop continues.",
        ],
        mistakes=[
            Mistake(
                _lowest_first,
                "Could one of your victims have stayed? Remove all lower-priority pods first, then add them back.",
            ),
            Mistake(
                _preempts_without_making_room,
                "What if the new pod doesn't fit even when all lower-priority pods are gone?",
            ),
            Mistake(
                lambda request, priority, pods, allocatable: choose_victims(
                    request, priority + 1, pods, allocatable
                ),
                "Can a pod preempt another pod that has the same priority?",
            ),
            Mistake(
                lambda request, priority, pods, allocatable: choose_victims(
                    request, priority, pods[::-1], allocatable
                ),
                "If two pods have the same priority, which one is added back first?",
            ),
        ],
        diagram=_draw_case,
    )


PRIORITY_CLASSES = {100: "batch", 500: "research", 700: "deadline", 1000: "production"}
SERVICES = (PodSketch("chat-api", 6, priority=1000), PodSketch("search-api", 4, priority=1000))
SWEEP, FINE_TUNE, HOTFIX = (
    PodSketch("sweep", 2, priority=100),
    PodSketch("fine-tune", 4, priority=500),
    PodSketch("hotfix", 4),
)
NON_PREEMPTING_CLASS = """\
apiVersion: scheduling.k8s.io/v1
kind: PriorityClass
metadata:
  name: high-priority
value: 900
preemptionPolicy: Never
"""


def _start_broken_cluster() -> Cluster:
    cluster = start_cluster([(SERVICES[0], SWEEP), (SERVICES[1], FINE_TUNE)], "broken", PRIORITY_CLASSES)
    cluster.apply(NON_PREEMPTING_CLASS)
    cluster.apply(HOTFIX.manifest(priority_class="high-priority"))
    return cluster


def _resubmit(priority_class: str) -> Callable[[Cluster], object]:
    return lambda broken: broken.kubectl("apply --force -f -", HOTFIX.manifest(priority_class=priority_class))


def _may_preempt(cluster: Cluster) -> bool:
    return cluster.pod(HOTFIX.name).preemption_policy != "Never"


def _outranks_fine_tune(cluster: Cluster) -> bool:
    return priority_of(cluster.pod(HOTFIX.name)) > FINE_TUNE.priority


def _class_of_hotfix(cluster: Cluster) -> PriorityClass:
    return cluster.state.store.priority_classes[latest_pod(cluster, HOTFIX.name).priority_class_name]


def _class_has_changed(cluster: Cluster) -> bool:
    pod, current = cluster.pod(HOTFIX.name), _class_of_hotfix(cluster)
    return (priority_of(pod), pod.preemption_policy) != (current.value, current.preemption_policy)


def _class_is_suitable(cluster: Cluster) -> bool:
    current = _class_of_hotfix(cluster)
    return current.preemption_policy != "Never" and FINE_TUNE.priority < current.value < SERVICES[0].priority


def _fine_tune_was_preempted(cluster: Cluster) -> bool:
    """Look in the cluster's history, because events expire after an hour."""
    pods = (state.store.pods.get(f"default/{FINE_TUNE.name}") for state in past_states(cluster))
    return any(each.reason == "PreemptionByScheduler" for pod in pods if pod for each in pod.conditions)


def _find_deleted_victim(cluster: Cluster) -> str:
    if is_running(cluster, FINE_TUNE) or _fine_tune_was_preempted(cluster):
        return ""
    return (
        "`fine-tune` is gone, but the scheduler didn't preempt it, and deleting a pod yourself doesn't count."
    )


def _explain_preemption(cluster: Cluster) -> str:
    explanation = (
        "The class `high-priority` has `preemptionPolicy: Never`, so it only moved `hotfix` to the front of the "
        "queue. Your class may preempt, and it outranks `fine-tune`. The price is that `fine-tune` lost the work "
        "that it hadn't saved, and no controller brings it back."
    )
    if is_running(cluster, SWEEP):
        return explanation
    return f"{explanation} `sweep` was stopped too, although `hotfix` didn't need its GPUs."


def priority_without_preemption() -> Scenario:
    """Have the student find out why a pod with a high priority preempts nothing."""

    def solution(broken: Cluster) -> None:
        # The class high-priority has preemptionPolicy: Never. The class deadline (700) allows
        # preemption. It outranks fine-tune (500), but not the production pods (1000).
        manifest = """
        apiVersion: v1
        kind: Pod
        metadata:
          name: hotfix
        spec:
          priorityClassName: deadline
          containers:
            - name: main
              image: example.com/hotfix:1
              resources:
                limits:
                  nvidia.com/gpu: 4
        """
        broken.kubectl("apply --force -f -", stdin=manifest)

    return Scenario(
        start=_start_broken_cluster,
        goals=[
            keeps_running("`chat-api` and `search-api` are still running.", [pod.name for pod in SERVICES]),
            Goal(
                "`hotfix` has a lower priority than the production pods.",
                lambda cluster: priority_of(cluster.pod(HOTFIX.name)) < SERVICES[0].priority,
                "Choose a class with a value below 1000.",
            ),
            Goal("`hotfix` is running with 4 GPUs.", lambda cluster: is_running(cluster, HOTFIX)),
            Goal(
                "The scheduler made room by preemption, and `hotfix` still has a class that allows this.",
                lambda cluster: (
                    _may_preempt(cluster)
                    and _outranks_fine_tune(cluster)
                    and _fine_tune_was_preempted(cluster)
                ),
            ),
        ],
        needs=["Pod chat-api", "Pod search-api", "Node gpu-node-1", "Node gpu-node-2"],
        replaceable=["Pod hotfix"],
        dead_end=_find_deleted_victim,
        hints=[
            *hints_while(
                _class_has_changed,
                "You changed the class, but a pod keeps the priority and the policy that it was created with. Run "
                "`%kubectl delete pod hotfix`, and then run the cell that has its manifest.",
            ),
            *hints_while(
                lambda cluster: not cluster.pod(HOTFIX.name).node_name,
                "Where does the scheduler record why it couldn't place a pod?",
                "Run `%kubectl events --for pod/hotfix`, and read the part that starts with `preemption:`.",
            ),
            *hints_until(
                _class_is_suitable,
                "`%kubectl get priorityclasses` shows which classes may preempt. To see the pods' priorities, run:"
                "\n\n```\n%kubectl get pods -o custom-columns=NAME:.metadata.name,PRIORITY:.spec.priority,"
                "NODE:.spec.nodeName\n```",
                "`hotfix` needs the four GPUs of `fine-tune`, whose priority is 500. Give `hotfix` a class that may "
                "preempt, with a value above 500 and below 1000.",
            ),
        ],
        solution=solution,
        mistakes=[
            _resubmit("research"),
            _resubmit("production"),
            lambda broken: broken.delete(FINE_TUNE.name),
        ],
        after_pass=_explain_preemption,
    )
