"""Lab 19: On call."""

import zlib
from collections import deque
from functools import partial
from random import Random

from kubedev.course._gpu_apps import PLUGIN
from kubedev.course.lab19._chain import draw_example, draw_unmarked, tour_steps
from kubedev.course.lab19._chart import draw_chart
from kubedev.course.lab19._diagnosis_card import DiagnosisCard
from kubedev.course.lab19._example import example_steps
from kubedev.course.lab19._incident import INCIDENT_OF, INCIDENTS, Incident
from kubedev.course.lab19._site import App, apply
from kubedev.course.pod_manifest import GPU
from kubedev.lab import Choice, Cluster, Lesson, Question, Scenario
from kubedev.views.drawing import Canvas, Diagram

__all__ = [
    "ask",
    "check",
    "cover",
    "diagnose",
    "explore",
    "incident",
    "lesson",
    "progress",
    "surprise",
    "tour",
]

lesson = Lesson("19")
tour, ask, explore, check = lesson.tour, lesson.ask, lesson.explore, lesson.check
progress = lesson.progress

lesson.add_tour()(tour_steps)
lesson.add_tour("example")(example_steps)
lesson.add_explorer("chart")(draw_chart)


def _scenario(number: int, seed: int = 0) -> Scenario:
    return Incident(number, seed).scenario()


for _number in range(1, len(INCIDENTS) + 1):
    lesson.add_scenario(f"incident-{_number}")(partial(_scenario, _number))


def incident(number: int, seed: int | str = 0) -> Cluster:
    """Show an incident's ticket, and return a cluster that has its problem.

    Args:
        number: The incident's number, starting at 1.
        seed: A whole number or a name. It varies the workloads' names, the numbers and the faulty node.

    Raises:
        ValueError: If there is no such incident, or the seed is neither a whole number nor a name.
    """
    if type(number) is not int or not 1 <= number <= len(INCIDENTS):
        raise ValueError(f"unknown incident {number!r} (choose from 1 to {len(INCIDENTS)})")
    return _open_ticket(f"incident-{number}", seed)


def _draw_incident(seed: int) -> tuple[int, int]:
    """Return the number and the seed of the incident behind a surprise ticket."""
    random = Random(f"surprise/{seed}")
    return random.randint(1, len(INCIDENTS)), random.randrange(1_000_000)


@lesson.add_scenario("surprise")
def _surprise(seed: int = 0) -> Scenario:
    return Incident(*_draw_incident(seed), surprise_seed=seed).scenario()


_recent_surprises: deque[int] = deque(maxlen=len(INCIDENTS) - 5)


def surprise(seed: int | str | None = None) -> Cluster:
    """Show the ticket of a random incident without its number, and return a cluster that has its problem.

    Args:
        seed: A whole number or a name, which always gives the same ticket. Without one, you get a different incident
            than the last ten times.

    Raises:
        ValueError: If the seed is neither a whole number nor a name.
    """
    while seed is None:
        candidate = Random().randrange(1_000_000)
        if (number := _draw_incident(candidate)[0]) not in _recent_surprises:
            _recent_surprises.append(number)
            seed = candidate
    return _open_ticket("surprise", seed)


def diagnose(cluster: Cluster) -> DiagnosisCard:
    """Ask which link of an incident is broken, and why. The first answer is saved.

    Raises:
        ValueError: If the cluster didn't come from `incident` or `surprise`.
    """
    found = INCIDENT_OF.get(cluster) if isinstance(cluster, Cluster) else None
    if found is None:
        raise ValueError("pass the cluster that you got from lab.incident or lab.surprise")
    found.ask(cluster)
    return DiagnosisCard(partial(found.diagnose, cluster))


def _open_ticket(scenario: str, seed: int | str) -> Cluster:
    from IPython.display import display

    if isinstance(seed, str) and seed.strip():
        name = " ".join(seed.casefold().split())
        seed = int(name) if name.isdecimal() else zlib.crc32(name.encode()) % 1_000_000
    if type(seed) is not int:
        raise ValueError(f'a seed must be a whole number or a name, such as 7 or "Ada", got {seed!r}')
    cluster: Cluster = explore(scenario, seed=seed)
    display(INCIDENT_OF[cluster].ticket())  # type: ignore[no-untyped-call]
    return cluster


def cover() -> Diagram:
    """Draw the lab's cover image."""
    return draw_example("The symptom and the broken link can be far apart")


def _small_cluster() -> Cluster:
    cluster = Cluster(nodes=1, gpus=4, controllers=True, transport="memory")
    cluster.apply(PLUGIN)
    return cluster


@lesson.add_question("who-complains")
def _who_complains() -> Question:
    with _small_cluster() as cluster:
        cluster.kubectl(f"-n kube-system delete daemonset {PLUGIN}")
        cluster.advance(3600)
        apply(cluster, App("trainer", kind="Pod").manifest())
        reporter = cluster.kubectl(
            "get events --field-selector involvedObject.name=trainer,type=Warning -o jsonpath={..source.component}"
        )
    return Question(
        "Which component reports a problem with `trainer`?",
        context="An hour ago, someone deleted the device plugin's DaemonSet by mistake. Now you create the pod "
        "`trainer`, which requests one GPU.",
        data=draw_unmarked(),
        choices=[
            Choice(
                "api",
                "The API server",
                "It accepts a request for `nvidia.com/gpu`, even if no node offers GPUs.",
            ),
            Choice("default-scheduler", "The scheduler"),
            Choice("kubelet", "The kubelet", "The kubelet only sees pods that have been bound to its node."),
            Choice("runtime", "The runtime", "The runtime only sees pods that the kubelet has admitted."),
        ],
        answer=reporter.strip(),
        explanation="**The scheduler reports it, although the broken link is on the node.** Without a plugin, the "
        "kubelet reports no GPUs, so the scheduler says `Insufficient nvidia.com/gpu`. That's also what it says when "
        "every GPU is busy. So once you have found the component that complains, check the facts that it relies on.",
        after=draw_example("The symptom is at the scheduler, and the broken link is the plugin"),
    )


@lesson.add_question("free-gpus")
def _free_gpus() -> Question:
    with _small_cluster() as cluster:
        apply(cluster, App("trainer", 2, "Pod").manifest())
        cluster.set_gpu_health(3, healthy=False)
        output = cluster.kubectl(f"describe node | grep -E '^Capacity|^Allocat|Resource  |{GPU}[: ]'")
        apply(cluster, App("web", replicas=4).manifest())
        started = cluster.kubectl("get pods -l app=web").count("Running")
    return Question(
        "How many more pods with one GPU each can start on this node?",
        context="These are the GPU lines of `kubectl describe node`. The node's pods are all healthy.",
        data=str(output),
        choices=[
            Choice(1, "1 pod"),
            Choice(2, "2 pods", "You subtracted the requests from capacity, which includes unhealthy GPUs."),
            Choice(3, "3 pods", "Allocatable counts the healthy GPUs, whether or not they are in use."),
        ],
        answer=started,
        explanation="**Free GPUs are allocatable minus requests, and no line shows that number.** One of the four GPUs "
        "is unhealthy, so three are allocatable, and pods have requested two of them.",
        after=_draw_three_numbers(),
    )


def _draw_three_numbers() -> Diagram:
    canvas = Canvas(390)
    canvas.gpu(50, 30, "0", "taken", "trainer")
    canvas.gpu(148, 30, "1", "taken", "trainer")
    canvas.gpu(246, 30, "2", "free", "free")
    canvas.gpu(344, 30, "3", "unhealthy", "unhealthy")
    for row, (label, count) in enumerate((("Requests", 2), ("Allocatable", 3), ("Capacity", 4))):
        canvas.bracket(4, 98 * count - 6, 100 + 42 * row, f"{label}: {count}")
    return Diagram(canvas, "Of the three allocatable GPUs, two are requested and one is free")
