"""Lab 15: ask for devices by their attributes with Dynamic Resource Allocation."""

from functools import partial

from kubedev.course.lab15.clusters import FLEET, Gpu, allocated, claim, pod_with_claim, start
from kubedev.course.lab15.diagram import draw_claim, draw_gpus
from kubedev.lab import Choice, Cluster, Goal, Lesson, Options, Question, Scenario, Stepper, Toggle
from kubedev.views.drawing import Diagram

__all__ = ["ask", "check", "cover", "explore", "lesson", "tour"]

lesson = Lesson("15")
tour, ask, explore, check = lesson.tour, lesson.ask, lesson.explore, lesson.check
lesson.add_explorer("mixed-gpus")(partial(start, device_class=False))
lesson.add_explorer(
    "claim",
    count=Stepper("GPUs", 1, 4, value=2),
    memory=Options("Minimum memory", {"Any": 0, "40Gi": 40, "80Gi": 80}, value=40),
    same_switch=Toggle("Same switch"),
)(draw_claim)


def cover() -> Diagram:
    """Return a claim for the two largest GPUs."""
    return draw_claim(2, 80, False)


@lesson.add_question("which-gpu")
def which_gpu() -> Question:
    """Ask whether the scheduler ranks the devices that match."""
    fleet = {"gpu-node-1": [Gpu("L4", 24, 0), Gpu("A40", 48, 0), Gpu("H100", 80, 0), Gpu("A100", 40, 0)]}
    with start(fleet) as cluster:
        cluster.apply(claim("big-gpu", memory=40))
        cluster.apply(pod_with_claim("trainer", "big-gpu"))
        (taken,) = allocated(cluster, "trainer")
    return Question(
        "Which GPU does the claim get?",
        context="A claim asks for one GPU with at least 40Gi of memory. This is the only node, and its GPUs are free.",
        data=draw_gpus(fleet),
        choices=[
            Choice("d1", "d1, with 48Gi"),
            Choice("d2", "d2, with 80Gi", "The scheduler doesn't know that more memory is better."),
            Choice(
                "d3", "d3, with 40Gi", "That would waste the least, but the scheduler doesn't compare sizes."
            ),
        ],
        answer=taken[1],
        explanation=(
            "**A selector is a yes-or-no test, and the scheduler takes the first device that passes.** Nothing ranks "
            "the devices, so a claim in Kubernetes 1.32 can't ask for “the best GPU available”."
        ),
        after=draw_gpus(fleet, taken),
    )


@lesson.add_question("second-pod")
def second_pod() -> Question:
    """Ask what a second pod gets from a claim that is already allocated."""
    with start() as cluster:
        cluster.apply(claim("big-gpu", memory=80))
        for name in ("trainer", "evaluator"):
            cluster.apply(pod_with_claim(name, "big-gpu"))
        outcome = (
            cluster.pod("evaluator").phase,
            allocated(cluster, "evaluator") == allocated(cluster, "trainer"),
        )
    return Question(
        "What happens to `evaluator`?",
        context=(
            "`trainer` is running with one of the two 80Gi GPUs. You copy its manifest and change only the pod's "
            "name, to `evaluator`. The copy still says `resourceClaimName: big-gpu`."
        ),
        choices=[
            Choice(
                ("Running", False),
                "It gets the other 80Gi GPU",
                "That would take a second claim. The devices belong to the claim, not to the pod.",
            ),
            Choice(("Running", True), "It shares the GPU with `trainer`"),
            Choice(
                ("Pending", False),
                "It waits until `trainer` is done",
                "A claim can be used by several pods at once.",
            ),
        ],
        answer=outcome,
        explanation=(
            "**A claim is allocated once, and every pod that names it gets the same devices.** So the scheduler "
            "also puts these pods on the same node."
        ),
    )


def _start_broken_cluster() -> Cluster:
    cluster = start(name="broken")
    cluster.apply(claim("llm-gpus", count=2, model="H100"))
    cluster.apply(pod_with_claim("llm", "llm-gpus"))
    return cluster


def _gpus(cluster: Cluster) -> list[Gpu]:
    return [FLEET[node][int(name.removeprefix("d"))] for node, name in allocated(cluster, "llm")]


def _replace_claim(cluster: Cluster, *, count: int = 2, memory: int = 80, same_switch: bool = True) -> None:
    cluster.kubectl("delete resourceclaim llm-gpus")
    cluster.apply(claim("llm-gpus", count=count, memory=memory, same_switch=same_switch))


@lesson.add_scenario("pending-claim")
def pending_claim() -> Scenario:
    """Have the reader rewrite a claim that no node can satisfy."""

    def solution(broken: Cluster) -> None:
        # Select by memory instead of by model, and add a constraint for the switch.
        manifest = """
apiVersion: resource.k8s.io/v1beta1
kind: ResourceClaim
metadata:
  name: llm-gpus
spec:
  devices:
    requests:
      - name: gpu
        deviceClassName: gpu
        count: 2
        selectors:
          - cel:
              expression: device.capacity["gpu.example.com"].memory.compareTo(quantity("40Gi")) >= 0
    constraints:
      - matchAttribute: gpu.example.com/switch
"""
        broken.kubectl("apply --force -f -", manifest)

    return Scenario(
        start=_start_broken_cluster,
        goals=[
            Goal(
                "`llm` is running with two GPUs.",
                lambda cluster: cluster.pod("llm").phase == "Running" and len(_gpus(cluster)) == 2,
            ),
            Goal(
                "Each GPU has at least 40Gi of memory.",
                lambda cluster: min(gpu.memory for gpu in _gpus(cluster)) >= 40,
            ),
            Goal(
                "The GPUs are on the same switch.",
                lambda cluster: len({gpu.switch for gpu in _gpus(cluster)}) == 1,
            ),
        ],
        hints=[
            "Does any GPU pass the selector? The claim `big-gpu` shows how to select by memory instead.",
            "A selector can't compare two GPUs. What do you add next to `requests` to get them on one switch?",
        ],
        solution=solution,
        mistakes=[
            partial(_replace_claim, same_switch=False),
            partial(_replace_claim, count=1),
            _replace_claim,
            partial(_replace_claim, memory=0),
            partial(_replace_claim, memory=40, same_switch=False),
        ],
    )
