"""Lab 10: how the scheduler chooses between nodes, and how to make it put GPU pods on as few nodes as possible."""

from collections.abc import Callable, Sequence
from dataclasses import replace

from kubedev.core.node_info import NodeInfo
from kubedev.course.gpu_jobs import (
    PodSketch,
    format_count,
    make_node,
    make_nodes,
    run_scheduling_cycle,
    start_cluster,
)
from kubedev.course.lab10._loops import draw_assumed, loop_steps
from kubedev.course.lab10.exercises import gpu_score_exercise, packing_the_wrong_thing
from kubedev.course.lab10.profiles import STRATEGIES, _strategy_config, load_profile, profile_with_pack_gpus
from kubedev.course.pod_manifest import GPU
from kubedev.lab import Choice, Exercise, Lesson, Options, Question, Step, Stepper
from kubedev.scheduler.cache.cache import Cache
from kubedev.scheduler.cycle import Decision
from kubedev.views.diagrams.scheduling.cycle import CycleStage, draw_cycle, draw_nodes
from kubedev.views.diagrams.scheduling.placement import draw_placement
from kubedev.views.drawing import Diagram

__all__ = ["ask", "check", "cover", "explore", "lesson", "progress", "tour"]

lesson = Lesson("10")
tour, ask, explore, check = lesson.tour, lesson.ask, lesson.explore, lesson.check
progress = lesson.progress
lesson.add_scenario("packing-the-wrong-thing")(packing_the_wrong_thing)

TRAINER = PodSketch("trainer", 8, cpus=8)
BUSY_LAYOUT = (
    (PodSketch("inference", 4, cpus=8),),
    (PodSketch("fine-tune", 7, cpus=12),),
    (),
    (PodSketch("notebook", 2, cpus=4),),
)
"""The pods on each of the tour's four nodes."""


def cover() -> Diagram:
    """Return the lab's cover image, which shows one whole scheduling cycle."""
    return cycle_explorer(gpus=2, strategy="Default")


def _sweep_pods(pods: int, gpus: int) -> list[PodSketch]:
    """Return the small pods of a hyperparameter sweep, which is a batch of similar training jobs."""
    return [PodSketch(f"sweep-{n}", gpus, cpus=2) for n in range(pods)]


def _place(pods: Sequence[PodSketch], strategy: str) -> list[NodeInfo]:
    """Schedule the pods on three empty nodes, one after the other."""
    nodes = make_nodes([(), (), ()])
    for pod in pods:
        decision = run_scheduling_cycle(pod, nodes, load_profile(strategy))
        nodes = [node.add_pod(decision.pod) if node.name == decision.node_name else node for node in nodes]
    return nodes


@lesson.add_explorer(
    "strategies",
    strategy=Options("Scoring", list(STRATEGIES), value="MostAllocated by GPUs"),
    pods=Stepper("Small pods", 1, 9, value=5),
    gpus=Stepper("GPUs each", 1, 2, value=2),
)
def strategies_explorer(strategy: str, pods: int, gpus: int) -> Diagram:
    """Schedule the small pods and then `trainer` with the chosen scoring strategy, and draw where they land."""
    nodes = _place([*_sweep_pods(pods, gpus), TRAINER], strategy)
    trainer_node = next(
        (node.name for node in nodes for info in node.pods if info.pod.name == TRAINER.name), ""
    )
    if trainer_node:
        caption = (
            f"The scheduler placed {format_count(pods, 'small pod')} first, and {trainer_node} stayed empty."
        )
        return draw_placement(nodes, GPU, "trainer gets a whole node", caption, new_uids={TRAINER.name})
    free = [node.allocatable.get(GPU) - node.requested.get(GPU) for node in nodes]
    title = f"{sum(free)} GPUs are free, but no node has more than {max(free)}"
    if sum(free) < TRAINER.gpus:
        title = f"Only {sum(free)} GPUs are free in the whole cluster, so no placement would help"
    caption = f"`trainer` needs {TRAINER.gpus} GPUs on one node. Each small square is one GPU."
    return draw_placement(nodes, GPU, title, caption, pending_pod=TRAINER.pod())


@lesson.add_explorer("fragmented")
def fragmented_explorer() -> Diagram:
    """Show the lab's main cluster after the default scheduler has spread the five small pods over it."""
    return strategies_explorer("Default", pods=5, gpus=2)


def _result_title(decision: Decision) -> str:
    if not decision.node_name:
        return "No node passes the filters, so the pod stays Pending"
    if decision.scores is None:
        return f"Only {decision.node_name} passes the filters, so it gets the pod"
    return f"{decision.node_name} has the highest total, so it gets the pod"


@lesson.add_tour()
def cycle_tour() -> list[Step]:
    """Follow one pod through a scheduling cycle."""
    nodes = make_nodes(BUSY_LAYOUT)
    decision = run_scheduling_cycle(PodSketch("reranker", 2, cpus=2), nodes)
    texts = {
        CycleStage.START: (
            "The scheduler takes one pod from its queue",
            "This is a different cluster, with four nodes. `reranker` requests 2 GPUs, 2 CPUs and 8 GiB of memory.",
        ),
        CycleStage.FILTER: (
            "Filters rule out the nodes that can't run the pod",
            "gpu-node-2 has only one free GPU. The nodes that pass every filter are called **feasible**.",
        ),
        CycleStage.SCORE: (
            "Score plugins award points to each feasible node",
            "Two plugins give every node the same 400 points, so NodeResourcesFit decides. It gives more points to a "
            "node with more room left.",
        ),
        CycleStage.BIND: (
            _result_title(decision),
            "The scheduler **binds** the pod to the node, which means that the node's name goes into the pod's spec.",
        ),
    }
    return [
        Step(stage.name.title(), draw_cycle(decision, nodes, GPU, title, caption, stage=stage))
        for stage, (title, caption) in texts.items()
    ]


@lesson.add_explorer(
    "cycle",
    strategy=Options("Scoring", list(STRATEGIES), value="MostAllocated by GPUs"),
    gpus=Stepper("GPUs for the pod", 1, 9, value=2),
)
def cycle_explorer(strategy: str, gpus: int) -> Diagram:
    """Show one scheduling cycle with the chosen scoring strategy."""
    nodes = make_nodes(BUSY_LAYOUT)
    decision = run_scheduling_cycle(PodSketch("reranker", gpus, cpus=2), nodes, load_profile(strategy))
    caption = f"`reranker` requests {format_count(gpus, 'GPU')}, 2 CPUs and 8 GiB of memory."
    return draw_cycle(decision, nodes, GPU, _result_title(decision), caption)


def _winning_node(decision: Decision) -> str:
    """Return the name of the node with the highest score, or "tie" if several share it."""
    best = decision.scores.best() if decision.scores else (decision.node_name,)
    return best[0] if len(best) == 1 else "tie"


def _describe_readers_choice(gpu_score: Callable[[int, int, int], int]) -> str:
    """Say where the reader's function would have put the tour's pod."""
    pod, nodes = PodSketch("reranker", 2, cpus=2), make_nodes(BUSY_LAYOUT)
    default = run_scheduling_cycle(pod, nodes)
    scores = {
        node.name: gpu_score(pod.gpus, node.requested.get(GPU), node.allocatable.get(GPU))
        for node in nodes
        if default.scores and node.name in default.scores.totals
    }
    listed = ", ".join(f"{score} to {name}" for name, score in scores.items())
    return (
        f"For the tour's pod, your function gives {listed}. **It would put `reranker` on "
        f"{max(scores, key=scores.__getitem__)}**, while the default scheduler used up the empty {default.node_name}."
    )


@lesson.add_exercise("gpu_score")
def _gpu_score() -> Exercise:
    return replace(gpu_score_exercise(), after_pass=_describe_readers_choice)


lesson.add_tour("loops")(loop_steps)


@lesson.add_question("last-gpu")
def last_gpu() -> Question:
    """Ask whether two pods can get the same GPU while the first pod's binding is still on its way."""
    node = make_node([PodSketch("inference", 3, cpus=2)], gpus=4)
    first, second = PodSketch("notebook", 1), PodSketch("encoder", 1)
    cache = Cache.of([node.node], [info.pod for info in node.pods])
    chosen = run_scheduling_cycle(first, cache.snapshot()).node_name
    nodes = list(cache.assume(replace(first.pod(), node_name=chosen)).snapshot())
    return Question(
        "What happens to encoder?",
        context="The scheduler has just chosen this node for `notebook`, which needs its last GPU. The API server "
        "hasn't stored that binding yet, and the cycle for `encoder` begins. It needs one GPU too.",
        data=draw_placement([node], GPU, "The API server still shows one free GPU", pending_pod=second.pod()),
        choices=[
            Choice("Pending", "It stays Pending"),
            Choice(
                "bound",
                "It's bound too, and the kubelet rejects it",
                "That would happen if the scheduler only counted what the API server has stored.",
            ),
            Choice(
                "conflict",
                "The API server rejects its binding",
                "The API server doesn't check whether a pod fits on the node.",
            ),
        ],
        answer="bound" if run_scheduling_cycle(second, nodes).node_name else "Pending",
        explanation="**The scheduler counts a pod as soon as it has chosen the node.** It **assumes** the pod, which "
        "means that it adds the pod to the node in its cache before it sends the binding. If the binding fails, it "
        "removes the pod again.\n\nA second scheduler has a cache of its own, so two schedulers can pick the same "
        "last GPU. The kubelet then rejects one of the pods.",
        after=draw_assumed(),
    )


@lesson.add_question("free-gpus-or-free-cpus")
def free_gpus_or_free_cpus() -> Question:
    """Ask whether the default scores look at GPUs."""
    nodes = make_nodes([[PodSketch("data-prep", 0, cpus=8)], [PodSketch("inference", 7, cpus=2)]])
    decision = run_scheduling_cycle(PodSketch("notebook", 1, cpus=2), nodes)
    description = "gpu-node-1 has 8 free GPUs and 8 free CPUs, and gpu-node-2 has 1 free GPU and 14 free CPUs"
    return Question(
        "Which node does the default scheduler choose?",
        context="`notebook` requests 1 GPU and 2 CPUs, and it fits on both nodes. Every pod here also requests "
        "4 GiB of memory per CPU.",
        data=draw_nodes(nodes, GPU, description),
        choices=[
            Choice(
                "gpu-node-1",
                "gpu-node-1",
                "It has more free GPUs, but GPUs aren't in the list of scored resources.",
            ),
            Choice("gpu-node-2", "gpu-node-2"),
            Choice(
                "tie",
                "They tie",
                "Both are feasible, but they have different amounts of CPU and memory left.",
            ),
        ],
        answer=_winning_node(decision),
        explanation="**The default scores ignore GPUs.** The filter makes sure that the node has enough of them, but "
        "only CPU and memory count toward the score, and that is what spread out your sweep. Leaving out those "
        "requests doesn't prevent it, because each container then counts as 0.1 CPUs and 200 MiB.",
        after=draw_cycle(decision, nodes, GPU, _result_title(decision)),
    )


@lesson.add_question("plugin-with-weight-one")
def plugin_with_weight_one() -> Question:
    """Ask whether a new score plugin overrides the built-in ones."""
    nodes = make_nodes([[PodSketch("inference", 2, cpus=8)], []])
    decision = run_scheduling_cycle(PodSketch("encoder", 2, cpus=2), nodes, profile_with_pack_gpus(1))
    description = "gpu-node-1 has 2 GPUs and 8 CPUs requested, and gpu-node-2 is empty"
    return Question(
        "You add PackGPUs to the default scheduler with weight 1. Where does the pod go?",
        context="`encoder` requests 2 GPUs and 2 CPUs. PackGPUs gives gpu-node-1 a score of 50 and gpu-node-2 a score "
        "of 25. Every pod here also requests 4 GiB of memory per CPU.",
        data=draw_nodes(nodes, GPU, description),
        choices=[
            Choice(
                "gpu-node-1",
                "gpu-node-1",
                "PackGPUs prefers this node, but the built-in plugins still run too.",
            ),
            Choice("gpu-node-2", "gpu-node-2"),
            Choice("tie", "They tie", "The two plugins pull in opposite directions, but not equally hard."),
        ],
        answer=_winning_node(decision),
        explanation="**A score plugin only adds to the total.** PackGPUs puts gpu-node-1 ahead by 25 points, but "
        "NodeResourcesFit puts the empty node ahead by 50. A weight of 5 lets your plugin win.",
        after=draw_cycle(decision, nodes, GPU, _result_title(decision)),
    )


@lesson.add_question("after-reconfiguring")
def after_reconfiguring() -> Question:
    """Ask whether a new configuration moves running pods."""
    with start_cluster([(), (), ()]) as cluster:
        for pod in (*_sweep_pods(5, 2), TRAINER):
            cluster.apply(pod.manifest())
        cluster.apply(_strategy_config("MostAllocated by GPUs"))
        starts = "now" if cluster.pod(TRAINER.name).node_name else ""
        cluster.advance(360)
        starts = starts or ("later" if cluster.pod(TRAINER.name).node_name else "never")
    return Question(
        "What happens to trainer now that the scheduler uses MostAllocated?",
        context="The sweep's five pods are still running.",
        data=fragmented_explorer(),
        choices=[
            Choice("now", "It starts right away", "Scores only rank feasible nodes, and `trainer` has none."),
            Choice(
                "later",
                "It starts after the scheduler has repacked the sweep",
                "The scheduler never rearranges running pods.",
            ),
            Choice("never", "It stays Pending"),
        ],
        answer=starts,
        explanation="**The scheduler places each pod once and never moves it.** A new configuration only affects pods "
        "that don't have a node yet. `trainer` waits until the pods on one node finish or are deleted.",
    )
