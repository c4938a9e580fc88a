"""Lab 17: how the driver, the plugin and the container runtime get a GPU into a container."""

from typing import Any

from kubedev.course._gpu_apps import PLUGIN, gpu_cluster
from kubedev.course.lab17._diagram import ContainerCase, draw_container, tour_steps
from kubedev.course.lab17._exercise import visibility_exercise
from kubedev.course.lab17._scenario import new_node
from kubedev.course.pod_manifest import GPU
from kubedev.lab import Choice, Lesson, Options, Question
from kubedev.views.drawing import Diagram

__all__ = ["ask", "check", "cover", "explore", "lesson", "progress", "tour"]

lesson = Lesson("17")
tour, ask, explore, check = lesson.tour, lesson.ask, lesson.explore, lesson.check
progress = lesson.progress
lesson.add_tour("path")(tour_steps)
lesson.add_exercise("visible_gpus")(visibility_exercise)
lesson.add_scenario("new-node")(new_node)


def cover() -> Diagram:
    """Return the lab's cover image, which shows a pod that requests no GPU and sees all four."""
    return container_explorer()


@lesson.add_explorer(
    "container",
    runtime=Options("Runtime", ["runc", "nvidia"], value="nvidia"),
    cdi=Options("Plugin strategy", {"Variable": False, "CDI": True}, value=False),
    requested=Options("GPUs requested", [0, 1], value=0),
    image=Options("The image sets", {"Nothing": None, "all": "all"}, value="all", advanced=True),
    manifest=Options(
        "The manifest sets", {"Nothing": None, "all": "all", "none": "none", "d2,d3": "d2,d3"}, advanced=True
    ),
)
def container_explorer(**values: Any) -> Diagram:
    """Draw which GPUs a container sees."""
    return draw_container(ContainerCase(**values))


@lesson.add_question("under-runc")
def under_runc() -> Question:
    """Ask what happens to a pod that holds a GPU but runs under runc."""
    case = ContainerCase("runc", requested=1)
    return Question(
        "What happens to `trainer`?",
        context=(
            "A node's default runtime is runc. The plugin itself uses NVIDIA's runtime, offers four GPUs, and sets "
            "`NVIDIA_VISIBLE_DEVICES`. `trainer` requests one GPU and names no runtime class."
        ),
        choices=[
            Choice(
                "Pending",
                "It stays Pending",
                "The scheduler sees four free GPUs, and doesn't know which runtime is the node's default.",
            ),
            Choice(
                "Failed",
                "The kubelet rejects it",
                "The kubelet allocates a GPU and passes on the variable. It never checks that anything acts on it.",
            ),
            Choice(
                1, "It starts, and sees one GPU", "The plugin only sets a variable. Which program reads it?"
            ),
            Choice(0, "It starts, and sees no GPU"),
        ],
        answer=len(case.decide().gpus),
        explanation=(
            "**The pod holds a GPU that it can't use.** To runc, the variable is like any other, so Kubernetes "
            "reports no error. Inside the container, `nvidia-smi` is missing, and CUDA can't find the driver."
        ),
        after=draw_container(case),
    )


@lesson.add_question("plugin-under-runc")
def plugin_under_runc() -> Question:
    """Ask what a node offers if the plugin's own pod runs under runc."""
    with gpu_cluster({"count": 4, "runtime": "runc"}) as cluster:
        cluster.apply(PLUGIN)
        node, listing = cluster.node(), cluster.kubectl("-n kube-system get pods")
    return Question(
        "How many GPUs does the node report?",
        context=(
            "On another node, the default runtime is also runc, and `nvidia-smi` lists four GPUs when you log in. "
            "You install the plugin, which finds GPUs through the driver's libraries. Its pod names no runtime class."
        ),
        choices=[
            Choice(None, "None at all"),
            Choice(
                0,
                "Four, but all unhealthy",
                "To report a GPU as unhealthy, the plugin would first have to find it.",
            ),
            Choice(
                4, "Four healthy ones", "The driver works on the node, but the plugin runs in a container."
            ),
        ],
        answer=node.allocatable[GPU].value() if GPU in node.capacity else None,
        explanation=(
            "**The plugin runs in a container too, so it needs NVIDIA's runtime.** Its image sets the variable to "
            "`all`, which is how it normally gets the driver's libraries and every GPU. Under runc, it exits with an "
            "error before it registers."
        ),
        after=listing,
    )


@lesson.add_question("leak-with-cdi")
def leak_with_cdi() -> Question:
    """Ask whether switching the plugin to CDI hides the GPUs from a pod that requests none."""
    case = ContainerCase(cdi=True, neighbor="inference")
    return Question(
        "How many GPUs does `trainer` see now?",
        context=(
            "The plugin uses CDI, `inference` holds one of the four GPUs, and NVIDIA's runtime is still the node's "
            "default. You start `trainer` again, with its CUDA image and no request."
        ),
        choices=[
            Choice(
                0,
                "None",
                "The CDI spec only applies to a container that gets a CDI device, and `trainer` requests none.",
            ),
            Choice(4, "All four"),
            Choice(
                3, "The three free ones", "The runtime doesn't know which GPUs the kubelet has handed out."
            ),
        ],
        answer=len(case.decide().gpus),
        explanation=(
            "**The plugin is never called for `trainer`, so its strategy makes no difference.** What CDI gives you "
            "is that GPU pods work under runc. You can then make runc the default, and the image's variable does "
            "nothing unless a pod asks for NVIDIA's runtime."
        ),
        after=draw_container(case),
    )
