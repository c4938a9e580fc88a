"""Lab 13: how containers share CPUs, and which ones get CPUs to themselves.

With the `static` policy, the kubelet's CPU Manager gives some containers *exclusive CPUs*, which no other container
may use. All other containers run on the remaining CPUs, which are called the *shared pool*.
"""

from dataclasses import replace

from kubedev.course.lab13.exercises import exclusive_cpus_exercise, unpinned_server
from kubedev.course.lab13.nodes import (
    NEIGHBORS,
    NODE,
    draw_node,
    exclusive_cpus_of,
    limits_only,
    pod_with_containers,
    start_node,
)
from kubedev.course.pod_manifest import pod_manifest
from kubedev.lab import Choice, Cluster, Lesson, Options, Question, Slider, Toggle
from kubedev.views.diagrams.numa.alignment import describe_placement, is_aligned
from kubedev.views.diagrams.numa.machine import read_hardware
from kubedev.views.drawing import Diagram

__all__ = ["ask", "check", "cover", "explore", "lesson", "progress", "tour"]

lesson = Lesson("13")
tour, ask, explore, check = lesson.tour, lesson.ask, lesson.explore, lesson.check
progress = lesson.progress
lesson.add_exercise("exclusive_cpus")(exclusive_cpus_exercise)
lesson.add_scenario("unpinned-server")(unpinned_server)


def cover() -> Diagram:
    """Return the lab's cover image, which shows a node on which `trainer` has four exclusive CPUs."""
    with start_node([pod_with_containers("trainer", main=limits_only(4, gpus=1))]) as cluster:
        cluster.apply(pod_with_containers("inference", main=limits_only(8, gpus=1)))
        return draw_node(cluster)


@lesson.add_explorer("noisy-node")
def noisy_node() -> Cluster:
    """Return a node with the default CPU Manager policy, where `trainer` shares the CPUs with two other pods."""
    trainer = pod_with_containers("trainer", main=limits_only(4, gpus=1))
    return start_node([trainer, *NEIGHBORS], name="noisy", static=False)


def _place_trainer(
    cpus: int, option: str = "", topology_policy: str = "none", *, describe_gpu: bool = False
) -> Diagram:
    with start_node(option=option, topology_policy=topology_policy) as cluster:
        cluster.apply(pod_with_containers("trainer", main=limits_only(cpus, gpus=1)))
        pod, diagram = cluster.pod("trainer"), draw_node(cluster)
        hardware = read_hardware(cluster.state.kubelets[NODE], pod.uid)
    if pod.phase == "Failed":
        return replace(diagram, title=f"The kubelet rejects `trainer` with {pod.reason}", caption=pod.message)
    if not describe_gpu:
        return diagram
    verdict = (
        "Its GPU is on the same NUMA node" if is_aligned(hardware) else "It reaches its GPU across NUMA nodes"
    )
    title = f"{diagram.title}. {verdict}"
    caption = f"It has {describe_placement(hardware)}. {diagram.caption}"
    return replace(diagram, title=title, caption=caption, tables=[*diagram.tables, hardware.table()])


@lesson.add_explorer(
    "cores",
    cpus=Slider("CPUs for trainer", 1, 11, value=3),
    whole_cores=Toggle("full-pcpus-only"),
)
def cores_explorer(cpus: int, whole_cores: bool) -> Diagram:
    """Show which CPUs the static policy picks."""
    return _place_trainer(cpus, "full-pcpus-only" if whole_cores else "")


@lesson.add_explorer(
    "options",
    cpus=Slider("CPUs for trainer", 1, 11, value=8),
    option=Options(
        "Option",
        {
            "none": "",
            "distribute-cpus-across-numa": "distribute-cpus-across-numa",
            "distribute-cpus-across-cores": "distribute-cpus-across-cores",
            "strict-cpu-reservation": "strict-cpu-reservation",
        },
        value="",
    ),
    topology_policy=Options("Topology Manager policy", ["none", "single-numa-node"], value="none"),
)
def options_explorer(cpus: int, option: str, topology_policy: str) -> Diagram:
    """Show how the static policy's options and the Topology Manager's policy change which CPUs are picked."""
    return _place_trainer(cpus, option, topology_policy, describe_gpu=True)


_WITH_PROXY = """\
spec:
  containers:
    - name: main
      resources:
        limits:
          cpu: 4
          memory: 16Gi
    - name: proxy
      resources:
        requests:
          cpu: 100m
          memory: 128Mi
"""


@lesson.add_question("added-proxy")
def added_proxy() -> Question:
    """Ask whether adding a container without limits affects another container's exclusive CPUs."""
    proxy = {"requests": {"cpu": "100m", "memory": "128Mi"}}
    with start_node(
        [pod_with_containers("trainer", main=limits_only(4), proxy=proxy), *NEIGHBORS]
    ) as cluster:
        counts = tuple(len(exclusive_cpus_of(cluster, "trainer", name)) for name in ("main", "proxy"))
        after = draw_node(cluster, narrow=True)
    return Question(
        "Which containers get exclusive CPUs now?",
        context="Your platform team adds a small network proxy to every new pod. The next time you create "
        "`trainer`, its `main` container is unchanged, but the pod has a second container.",
        data=_WITH_PROXY,
        choices=[
            Choice(
                (4, 1),
                "main gets 4, and proxy gets 1",
                "The kubelet never rounds a request up to a whole CPU.",
            ),
            Choice(
                (4, 0),
                "main gets 4, and proxy gets none",
                "That would need a Guaranteed pod, and `proxy` has no limits.",
            ),
            Choice((0, 0), "Neither container"),
        ],
        answer=counts,
        explanation="**The QoS class belongs to the whole pod.** `proxy` has no limits, so the pod is Burstable, "
        "and `main` loses its exclusive CPUs. The pod still starts, and there is no warning.",
        after=after,
    )


@lesson.add_question("where-web-runs")
def where_web_runs() -> Question:
    """Ask what happens to a running container when CPUs leave the shared pool."""
    with start_node([pod_manifest("web", {"cpu": "500m"})]) as cluster:
        cluster.apply(pod_with_containers("trainer", main=limits_only(4, gpus=1)))
        count = len(cluster.state.kubelets[NODE].cpuset(cluster.pod("web").uid, "main"))
        after = draw_node(cluster, narrow=True)
    return Question(
        "How many CPUs are in the cpuset of `web` now?",
        context="The node has 16 CPUs, and two of them are reserved for the system. Suppose that a pod called "
        "`web`, which requests half a CPU, was already running when `trainer` got its four exclusive CPUs.",
        data='cpuManagerPolicy: static\nreservedSystemCPUs: "0,8"\n',
        choices=[
            Choice(
                1, "1 CPU", "A request sets the container's CPU weight. It doesn't make the cpuset smaller."
            ),
            Choice(10, "10 CPUs", "Reserved CPUs can't become exclusive, but they stay in the shared pool."),
            Choice(12, "12 CPUs"),
            Choice(
                16, "16 CPUs", "The kubelet also updates the cpusets of containers that are already running."
            ),
        ],
        answer=count,
        explanation="**The shared pool is every CPU that isn't exclusive, including the reserved ones.** "
        "The kubelet removes the four exclusive CPUs from the cpuset of `web`, without restarting it.",
        after=after,
    )
