"""Lab 15: ask for devices by their properties with Dynamic Resource Allocation (DRA).

"Claim" is short for ResourceClaim, and "slice" for ResourceSlice. A switch is the PCIe switch that a GPU plugs into.
`trainer` is the lab's example pod. It gets one GPU with at least 40Gi of memory through the claim `big-gpu`.
"""

from functools import partial

from kubedev._errors import KubedevError
from kubedev.api.cel.selector import compile_selector, view_of
from kubedev.api.types.resource_claims import ResourceClaim
from kubedev.course._repairs import keeps_running, past_states
from kubedev.course.lab15.clusters import (
    DRIVER,
    Gpu,
    allocated_devices,
    claim_manifest,
    gpu_of,
    gpu_request,
    object_manifest,
    pod_with_claim,
    start_cluster,
    start_trainer,
)
from kubedev.course.lab15.diagram import draw_narrowing
from kubedev.course.lab15.hardware import draw_counts, draw_gpus
from kubedev.course.lab15.matching import matching_exercise
from kubedev.course.lab15.narrowing import trace_allocation
from kubedev.course.pod_manifest import pod_manifest
from kubedev.lab import Choice, Cluster, Goal, Lesson, Options, Question, Scenario, Stepper, Toggle
from kubedev.lab.teaching.scenario import hints_while
from kubedev.views.drawing import Diagram

__all__ = ["ask", "check", "cover", "explore", "lesson", "progress", "tour"]

lesson = Lesson("15")
tour, ask, explore, check = lesson.tour, lesson.ask, lesson.explore, lesson.check
progress = lesson.progress
lesson.add_explorer("mixed-gpus")(partial(start_cluster, device_class=False))
lesson.add_explorer("counts")(draw_counts)
lesson.add_exercise("allocate")(matching_exercise)

_MEMORY = Options("Minimum memory", {"Any": 0, "40Gi": 40, "80Gi": 80}, value=40)


def cover() -> Diagram:
    """Return the lab's cover image, which shows a claim for the two largest GPUs."""
    return draw_narrowing(trace_allocation(2, 80, with_trainer=True))


@lesson.add_explorer(
    "selectors", memory=_MEMORY, model=Options("Model", {"Any": "", "T4": "T4", "A100": "A100"}, value="")
)
def selectors_explorer(memory: int, model: str) -> Diagram:
    """Draw which devices match a claim for one GPU, while all GPUs are free."""
    return draw_narrowing(trace_allocation(1, memory, model=model))


@lesson.add_explorer(
    "claim", count=Stepper("GPUs", 1, 4, value=2), memory=_MEMORY, same_switch=Toggle("Same switch", True)
)
def claim_explorer(count: int, memory: int, same_switch: bool) -> Diagram:
    """Draw which devices match a claim for several GPUs, while `trainer` is already using one GPU."""
    return draw_narrowing(trace_allocation(count, memory, same_switch=same_switch, with_trainer=True))


@lesson.add_question("which-gpu")
def which_gpu() -> Question:
    """Ask whether the scheduler ranks the devices that match."""
    fleet = {"gpu-node-1": [Gpu("L4", 24, 0), Gpu("A40", 48, 0), Gpu("H100", 80, 0), Gpu("A100", 40, 0)]}
    with start_cluster(fleet) as cluster:
        start_trainer(cluster)
        (taken,) = allocated_devices(cluster, "trainer")
    return Question(
        "Which GPU does a claim for “at least 40Gi” get?",
        context="This is the only node of another cluster. Its slice lists the GPUs in this order, and all are free.",
        data=draw_gpus(fleet),
        choices=[
            Choice("d1", "d1, with 48Gi"),
            Choice("d2", "d2, with 80Gi", "The scheduler doesn't know that more memory is better."),
            Choice(
                "d3",
                "d3, with 40Gi",
                "That would waste the least memory, but the scheduler doesn't compare sizes.",
            ),
        ],
        answer=taken[1],
        explanation=(
            "**A selector is a yes-or-no test, and the scheduler takes the first device that passes.** Nothing ranks "
            "the devices, so a selector can't ask for the largest GPU or for the closest fit."
        ),
        after=draw_gpus(fleet, [taken]),
    )


@lesson.add_question("second-pod")
def second_pod() -> Question:
    """Ask what happens if a second pod uses a claim that is already allocated."""
    with start_cluster() as cluster:
        start_trainer(cluster)
        cluster.apply(pod_with_claim("evaluator", "big-gpu"))
        outcome = (
            cluster.pod("evaluator").phase,
            allocated_devices(cluster, "evaluator") == allocated_devices(cluster, "trainer"),
        )
        columns = "CLAIM:.metadata.name,DEVICE:.status.allocation.devices.results[*].device"
        after = cluster.kubectl(
            f"get resourceclaims -o custom-columns={columns},PODS:.status.reservedFor[*].name"
        )
    return Question(
        "What happens to a second pod that names the same claim?",
        context=(
            "`trainer` is running with d1, and both 80Gi GPUs are free. You copy its manifest and change only the "
            "pod's name, to `evaluator`."
        ),
        data=(
            "kind: Pod\nmetadata:\n  name: evaluator\nspec:\n  resourceClaims:\n"
            "    - name: my-gpu\n      resourceClaimName: big-gpu"
        ),
        choices=[
            Choice(
                ("Running", False),
                "It gets one of the 80Gi GPUs",
                "That would require a second claim. The devices belong to the claim, not to the pod.",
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
            "also puts these pods on the same node. Kubernetes doesn't divide the GPU's memory between them."
        ),
        after=str(after),
    )


@lesson.add_question("fallback-node")
def fallback_node() -> Question:
    """Ask whether the order of `firstAvailable` affects the choice of a node."""
    fleet = {"gpu-node-1": [Gpu("A100", 80, 0)], "gpu-node-2": [Gpu("A100", 40, 0), Gpu("A100", 40, 0)]}
    alternatives = [{"name": "one-large", **gpu_request(1, 80)}, {"name": "two-medium", **gpu_request(2, 40)}]
    devices = {"requests": [{"name": "gpu", "firstAvailable": alternatives}]}
    with start_cluster(fleet) as cluster:
        allocatable = cluster.node().allocatable
        half = {name: allocatable[name].value() // 2 for name in ("cpu", "memory")}
        cluster.apply(pod_manifest("web", half, node="gpu-node-1"))
        cluster.apply(object_manifest("ResourceClaim", "finetune-gpus", {"devices": devices}))
        cluster.apply(pod_with_claim("finetune", "finetune-gpus"))
        taken = allocated_devices(cluster, "finetune")
    notes = {"gpu-node-1": "half of its CPU and memory is requested", "gpu-node-2": "it has no pods"}
    return Question(
        "A claim lists one 80Gi GPU first and two 40Gi GPUs second. Which does it get?",
        context=(
            "This is a different cluster. All three GPUs are free, and the pod fits on either node. "
            "The scheduler first "
            "finds the nodes where a pod fits. Then it scores them, and by default it favors the emptier node."
        ),
        data=draw_gpus(fleet, notes=notes),
        choices=[
            Choice(
                "gpu-node-1",
                "The 80Gi GPU on `gpu-node-1`",
                "That's the claim's first choice, but the scheduler doesn't use that order to compare nodes.",
            ),
            Choice("gpu-node-2", "The two 40Gi GPUs on `gpu-node-2`"),
        ],
        answer=taken[0][0],
        explanation=(
            "**In Kubernetes 1.34, the order of `firstAvailable` doesn't affect which node wins.** The scheduler "
            "goes through the list on each node separately. Both nodes can satisfy the claim, so the emptier one "
            "wins. From 1.35 on, a node also scores higher if it can satisfy an earlier entry."
        ),
        after=draw_gpus(fleet, taken, notes),
    )


def _start_broken_cluster() -> Cluster:
    cluster = start_cluster(name="broken")
    start_trainer(cluster)
    cluster.apply(claim_manifest("llm-gpus", count=2, model="H100", match="pcieSwitch"))
    cluster.apply(pod_with_claim("llm", "llm-gpus"))
    return cluster


def _gpus(cluster: Cluster) -> list[Gpu]:
    return [gpu for node, name in allocated_devices(cluster, "llm") if (gpu := gpu_of(node, name))]


def _latest_claim(cluster: Cluster) -> ResourceClaim:
    claims = (state.store.resource_claims.get("default/llm-gpus") for state in past_states(cluster))
    return next(filter(None, claims))


def _no_gpu_is_selected(cluster: Cluster) -> bool:
    """Return whether the claim's selectors rule out every free GPU, or can't be evaluated."""
    requests = [
        one for each in _latest_claim(cluster).spec.requests for one in each.first_available or [each]
    ]
    taken = allocated_devices(cluster, "trainer")
    free = [
        view_of(DRIVER, device.basic)
        for each in cluster.state.store.resource_slices.values()
        for device in each.devices
        if device.basic and gpu_of(each.node_name, device.name) and (each.node_name, device.name) not in taken
    ]
    try:
        return not any(
            all(compile_selector(text).matches(gpu) for text in request.selectors if text)
            for request in requests
            for gpu in free
        )
    except KubedevError:
        return True


def _matched_attributes(cluster: Cluster) -> set[str | None]:
    return {constraint.match_attribute for constraint in _latest_claim(cluster).spec.constraints}


def _find_dead_end(cluster: Cluster) -> str:
    slices = cluster.state.store.resource_slices.values()
    if not any((each.driver, each.node_name) == (DRIVER, "gpu-node-2") for each in slices):
        return "The ResourceSlice with the GPUs of gpu-node-2 is gone, and kubedev's driver won't publish it again."
    if _gpus(cluster):
        return "`llm` has the wrong GPUs, and its claim can't be replaced while the pod is using it."
    return ""


def _explain_claim(cluster: Cluster) -> str:
    cause = (
        "The claim selected a model that this cluster doesn't have, and its constraint named the attribute "
        "`pcieSwitch`, which this driver calls `switch`. The scheduler reports both faults with the same message."
    )
    claims = cluster.state.store.resource_claims.values()
    if any(each.match_attribute == f"{DRIVER}/switch" for claim in claims for each in claim.spec.constraints):
        return f"{cause} Your claim only uses what the driver's slices publish."
    return f"{cause} Your claim has no constraint on the switch, so it relies on how this particular node is wired."


def _replace_claim(cluster: Cluster, *, count: int = 2, memory: int = 40, match: str = "switch") -> None:
    cluster.kubectl("apply --force -f -", claim_manifest("llm-gpus", count=count, memory=memory, match=match))


def _take_trainers_gpu(cluster: Cluster) -> None:
    cluster.kubectl("delete pod trainer")
    _replace_claim(cluster, match="")


@lesson.add_scenario("pending-claim")
def pending_claim() -> Scenario:
    """Have the student fix a claim with two errors. The wrong constraint shows up only after the selector is fixed."""

    def solution(broken: Cluster) -> None:
        # This cluster has no H100s, so select by memory. Its driver calls the attribute "switch".
        fixed = """
apiVersion: resource.k8s.io/v1
kind: ResourceClaim
metadata:
  name: llm-gpus
spec:
  devices:
    requests:
      - name: gpu
        exactly:
          deviceClassName: gpu
          count: 2
          selectors:
            - cel:
                expression: device.capacity["gpu.example.com"].memory.compareTo(quantity("40Gi")) >= 0
    constraints:
      - matchAttribute: gpu.example.com/switch
"""
        broken.kubectl("apply --force -f -", stdin=fixed)

    return Scenario(
        start=_start_broken_cluster,
        goals=[
            Goal(
                "`llm` is running with two GPUs.",
                lambda cluster: cluster.pod("llm").phase == "Running" and len(_gpus(cluster)) == 2,
            ),
            Goal(
                "Each GPU has at least 40Gi of memory.",
                lambda cluster: min((gpu.memory for gpu in _gpus(cluster)), default=0) >= 40,
            ),
            Goal(
                "The GPUs are on the same switch.",
                lambda cluster: len({gpu.switch for gpu in _gpus(cluster)}) == 1,
            ),
            keeps_running("`trainer` is still running.", ["trainer"]),
        ],
        needs=["Pod llm", "Pod trainer", "DeviceClass gpu", "Node gpu-node-2"],
        replaceable=["ResourceClaim llm-gpus"],
        dead_end=_find_dead_end,
        hints=[
            *hints_while(
                lambda cluster: cluster.state.store.resource_claims["default/llm-gpus"].allocation is None,
                "What does the claim ask for, and what do the devices have? Compare the claim with "
                "`%kubectl get resourceslices -o yaml`.",
                '`broken.explain_claims("llm")` shows what the allocator found for each device. On a real cluster, '
                "`kubedev why` gives you a summary of the same information.",
            ),
            *hints_while(
                _no_gpu_is_selected,
                "Does any free GPU pass the selector? The claim `big-gpu` shows how to select by memory.",
            ),
            *hints_while(
                lambda cluster: _matched_attributes(cluster) - {f"{DRIVER}/switch", f"{DRIVER}/model"},
                "A device can't satisfy a constraint on an attribute it lacks. What does the slice call that "
                "attribute?",
            ),
        ],
        solution=solution,
        mistakes=[
            partial(_replace_claim, match="pcieSwitch"),
            partial(_replace_claim, match=""),
            partial(_replace_claim, count=1),
            partial(_replace_claim, memory=80),
            partial(_replace_claim, memory=0),
            _take_trainers_gpu,
        ],
        after_pass=_explain_claim,
    )
