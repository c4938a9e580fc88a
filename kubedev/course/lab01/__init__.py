"""Lab 01: how Kubernetes turns the numbers in a manifest into a pod's effective request and QoS class.

The *effective request* is the amount that the scheduler reserves for the whole pod. It is the largest total that the
pod's containers request at any one time, plus the pod's overhead.
"""

import json

import yaml

from kubedev.api.objects import Pod
from kubedev.api.qos import get_pod_qos
from kubedev.api.requests import pod_requests
from kubedev.course.lab01 import pods
from kubedev.course.lab01.exercises import effective_request_exercise, full_node
from kubedev.course.lab01.limits import draw_limits
from kubedev.course.lab01.pods import container, cpu_pod
from kubedev.lab import Choice, Cluster, Lesson, Options, Question, Step, Stepper
from kubedev.views.diagrams.pod_lifetime import draw_pod_lifetime
from kubedev.views.drawing import Diagram

__all__ = ["ask", "check", "cover", "explore", "lesson", "progress", "tour"]

lesson = Lesson("01")
tour, ask, explore, check = lesson.tour, lesson.ask, lesson.explore, lesson.check
progress = lesson.progress
lesson.add_exercise("effective_request")(effective_request_exercise)
lesson.add_scenario("full-node")(full_node)
lesson.add_explorer(
    "limits",
    cpu=Options("CPU limit", ["1", "2", "3", "none"], value="1"),
    memory=Options("Memory limit", ["256Mi", "384Mi", "512Mi", "none"], value="256Mi"),
)(draw_limits)

APP_CONTAINERS = (container("server", 2), container("metrics", 1))
INIT_CONTAINERS = (container("load-model", 8), container("migrate", 2))
PROXY = container("proxy", 1, sidecar=True)


def cover() -> Diagram:
    """Return the lab's cover image, which shows the lifetime of a pod with every kind of container."""
    return draw_pod_lifetime(cpu_pod([*INIT_CONTAINERS, PROXY], APP_CONTAINERS, overhead=1))


@lesson.add_tour()
def lifetime_tour() -> list[Step]:
    """Build up a pod one kind of container at a time, and show how its effective request changes."""
    steps = [
        (
            "App",
            cpu_pod([], APP_CONTAINERS),
            "App containers run at the same time, so their requests add up",
            "Without its init container, `inference` would reserve 2 + 1 = 3 CPUs.",
        ),
        (
            "Init container",
            cpu_pod(INIT_CONTAINERS[:1], APP_CONTAINERS),
            "The pod reserves its peak of 8 CPUs for as long as it runs",
            "This is the pod that you created. `load-model` has exited, but the reservation doesn't shrink.",
        ),
        (
            "Second init container",
            cpu_pod(INIT_CONTAINERS, APP_CONTAINERS),
            "Init containers run one at a time, so only the largest one counts",
            "Add a second init container, `migrate`. It starts after `load-model` exits, so the peak is still 8.",
        ),
        (
            "Sidecar",
            cpu_pod([*INIT_CONTAINERS, PROXY], APP_CONTAINERS),
            "A sidecar counts from the moment it starts",
            "Add a sidecar, `proxy`. It keeps running, so the last phase now needs 4 CPUs, which is below the peak.",
        ),
        (
            "Overhead",
            cpu_pod([*INIT_CONTAINERS, PROXY], APP_CONTAINERS, overhead=1),
            "Pod overhead is added to every phase",
            "With an overhead of 1 CPU, the peak rises from 8 to 9.",
        ),
    ]
    return [
        Step(label, draw_pod_lifetime(pod, title=title, caption=caption, min_axis_top=9, min_rows=6))
        for label, pod, title, caption in steps
    ]


def _create_pod(spec: str) -> Pod:
    """Create a pod from a YAML spec, and return it as the API server stores it. Missing images are filled in."""
    fields = yaml.safe_load(spec)
    for container_spec in (*fields.get("initContainers", ()), *fields["containers"]):
        container_spec["image"] = f"example.com/{container_spec['name']}:1"
    manifest = {"apiVersion": "v1", "kind": "Pod", "metadata": {"name": "example"}, "spec": fields}
    with Cluster(nodes=1, transport="memory") as cluster:
        cluster.apply(json.dumps(manifest))
        return cluster.pod("example")


@lesson.add_question("sidecar-first")
def sidecar_first() -> Question:
    """Ask for the request of a pod whose sidecar starts before its init container."""
    pod = _create_pod(pods.SIDECAR_FIRST)
    return Question(
        "How many CPUs does this pod reserve?",
        context="The pod has a sidecar, an init container and an app container, and no overhead.",
        data=pods.SIDECAR_FIRST,
        choices=[
            Choice(4, "4 CPUs", "That is enough once `server` runs, but the pod needs more before then."),
            Choice(6, "6 CPUs", "`load-model` is the largest container, but it isn't running alone."),
            Choice(7, "7 CPUs"),
            Choice(10, "10 CPUs", "You added up all three, but `load-model` exits before `server` starts."),
        ],
        answer=pod_requests(pod)["cpu"].value(),
        explanation=(
            "**A sidecar also counts during the init containers that come after it.** `proxy` is already running "
            "when `load-model` starts, so that phase needs 1 + 6 CPUs. "
            "If `load-model` were listed before `proxy`, the pod would reserve only 6."
        ),
        after=draw_pod_lifetime(pod, width=500),
    )


@lesson.add_explorer(
    "lifetime",
    load_model=Stepper("CPUs for load-model", 0, 10, value=6),
    server=Stepper("CPUs for server", 0, 8, value=3),
    order=Options("The sidecar starts", ["first", "second", "last"], value="last"),
    migrate=Stepper("CPUs for migrate", 0, 10, value=2, advanced=True),
    proxy=Stepper("CPUs for proxy", 0, 4, value=1, advanced=True),
    overhead=Stepper("Overhead", 0, 2, value=0, advanced=True),
)
def lifetime_explorer(
    load_model: int, server: int, order: str, migrate: int, proxy: int, overhead: int
) -> Diagram:
    """Draw a pod with two init containers, a sidecar and an app container."""
    inits = [container("load-model", load_model), container("migrate", migrate)]
    inits.insert(["first", "second", "last"].index(order), container("proxy", proxy, sidecar=True))
    return draw_pod_lifetime(cpu_pod(inits, [container("server", server)], overhead), min_axis_top=10)


@lesson.add_question("qos-of-a-gpu-pod")
def qos_of_a_gpu_pod() -> Question:
    """Ask for the QoS class of a pod that requests only GPUs."""
    return Question(
        "Which QoS class does this pod get?",
        context="A training pod has a single container, and these are all of its resources.",
        data=pods.GPU_ONLY,
        choices=[
            Choice(
                "Guaranteed", "Guaranteed", "The GPU request equals its limit, but only CPU and memory count."
            ),
            Choice(
                "Burstable", "Burstable", "A Burstable pod has at least one CPU or memory request or limit."
            ),
            Choice("BestEffort", "BestEffort"),
        ],
        answer=get_pod_qos(_create_pod(pods.GPU_ONLY)).qos_class,
        explanation=(
            "**Only CPU and memory affect the QoS class.** This pod holds two expensive GPUs, but it is among the "
            "first to be stopped when the node runs out of memory. Give your GPU pods CPU and memory requests too."
        ),
    )


@lesson.add_question("qos-with-an-init-container")
def qos_with_an_init_container() -> Question:
    """Ask whether an init container without resources changes the QoS class."""
    return Question(
        "Which QoS class does this pod have after its init container has exited?",
        context="The init container has no requests or limits, and it only runs for a second.",
        data=pods.WITH_BARE_INIT_CONTAINER,
        choices=[
            Choice(
                "Guaranteed", "Guaranteed", "`database` meets the conditions, but every container has to."
            ),
            Choice("Burstable", "Burstable"),
            Choice(
                "BestEffort",
                "BestEffort",
                "A pod is only BestEffort if no container has a CPU or memory request or limit.",
            ),
        ],
        answer=get_pod_qos(_create_pod(pods.WITH_BARE_INIT_CONTAINER)).qos_class,
        explanation=(
            "**Init containers count too, even after they exit.** The class is set when the pod is created. To make "
            "this pod Guaranteed, give `fix-permissions` CPU and memory limits."
        ),
    )
