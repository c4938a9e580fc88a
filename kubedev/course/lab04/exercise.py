"""The exercise for lab 04: pick a container's GPUs. Any choice that a real kubelet could make is accepted.

A GPU is "aligned" if it's on one of the NUMA nodes that the Topology Manager chose for the container. Those nodes are
the container's NUMA affinity. A GPU is "preferred" if the device plugin recommends it.
"""

from collections.abc import Callable, Collection, Mapping
from random import Random
from typing import Any

from kubedev.api.messages import Device
from kubedev.course.lab04.allocation_case import AllocationCase
from kubedev.lab import Exercise, Mistake
from kubedev.views.diagrams.device_flow import count_of, list_devices
from kubedev.views.drawing import Canvas, DeviceMark, Diagram

__all__ = ["allocation_exercise", "ask_kubelet", "devices_to_allocate", "judge_choice"]


def devices_to_allocate(
    needed: int, healthy: set[str], in_use: set[str], aligned: set[str], preferred: set[str]
) -> set[str] | None:
    """Return the GPUs for a container, or None if the kubelet must reject the pod."""
    available = healthy - in_use
    if len(available) < needed:
        return None
    chosen: list[str] = []
    for group in (available & aligned, available - aligned):
        chosen += sorted(group & preferred) + sorted(group - preferred)
    return set(chosen[:needed])


def ask_kubelet(
    needed: int, healthy: set[str], in_use: set[str], aligned: set[str], preferred: set[str]
) -> set[str] | None:
    """Return what the simulated kubelet picks, with the aligned GPUs on NUMA node 0 and the others on node 1."""
    ids = healthy | in_use | aligned | preferred
    devices = [Device(device, numa_nodes=(0 if device in aligned else 1,)) for device in sorted(ids)]
    allocation_case = AllocationCase(
        needed, 0b01 if aligned else None, devices, in_use, unhealthy=ids - healthy, preferred=preferred
    )
    chosen = allocation_case.decide().devices
    return None if chosen is None else set(chosen)


def judge_choice(case: Mapping[str, Any], actual: Collection[str] | None) -> str | None:
    """Explain why a real kubelet would never make the student's choice, or return None if the choice is valid.

    The real kubelet picks among equally good devices in random order, because it iterates over a Go map. So a choice
    is valid if it has as many aligned devices and as many preferred devices as the simulator's choice.
    """
    expected, available = ask_kubelet(**case), case["healthy"] - case["in_use"]
    counts = (
        f"The container needs {count_of(case['needed'], 'GPU')}, and the node has {len(available)} available"
    )
    if expected is None:
        return None if actual is None else f"{counts}, so the result should be `None`."
    if actual is None:
        return f"{counts}, so the pod shouldn't be rejected."
    chosen = set(actual)
    if not all(isinstance(device, str) for device in chosen):
        return 'The result should hold IDs such as `"d0"`.'
    if unusable := sorted(chosen - available):
        reason = "is already in use" if unusable[0] in case["in_use"] else "isn't a healthy GPU of this node"
        return f"{unusable[0]} {reason}."
    if len(chosen) != len(actual):
        return "The result lists the same GPU twice."
    if len(chosen) != len(expected):
        return f"The container needs {count_of(len(expected), 'GPU')}, but you returned {len(chosen)}."
    for name in ("aligned", "preferred"):
        if len(chosen & case[name]) < len(expected & case[name]):
            skipped = min((expected - chosen) & case[name])
            return f"You skipped {skipped}, which is available and {name}, and chose a GPU that isn't {name}."
    return None


def _random_case(random: Random) -> dict[str, object]:
    ids = [f"d{n}" for n in range(random.choice([2, 4, 4, 6, 8]))]
    half = len(ids) // 2
    needed = random.randint(1, half + 1)
    return {
        "needed": needed,
        "healthy": {device for device in ids if random.random() < 0.88},
        "in_use": {device for device in ids if random.random() < 0.2},
        "aligned": set(random.choice([[], ids[:half], ids[half:], ids[half:]])),
        "preferred": set(random.sample(ids, random.choice([0, needed, needed]))),
    }


def _all_devices(case: Mapping[str, Any]) -> list[str]:
    return sorted(case["healthy"] | case["in_use"] | case["aligned"] | case["preferred"])


def _draw_case(case: Mapping[str, Any], expected: set[str] | None, actual: Collection[str] | None) -> Diagram:
    canvas = Canvas(520)
    xs = {device: 146 + 48 * n for n, device in enumerate(_all_devices(case))}
    canvas.text(0, 50, "On the node", bold=True)
    for device, x in xs.items():
        mark: DeviceMark = "other" if device in case["in_use"] else "free"
        canvas.device(
            x,
            50,
            device,
            mark if device in case["healthy"] else "unhealthy",
            starred=device in case["preferred"],
        )
    if aligned := [xs[device] for device in case["aligned"]]:
        canvas.bracket(min(aligned) - 19, max(aligned) + 19, 22, "aligned", color="accent", above=True)
    for y, label, choice in ((100, "Expected", expected), (144, "Your choice", actual)):
        canvas.text(0, y, label, size=13)
        if choice is None:
            canvas.text(131, y, "Reject the pod", size=13, color="unhealthy", bold=True)
        for device in xs.keys() & (choice or ()):
            canvas.device(xs[device], y, device, "taken")
    legend = canvas.legend(0, 192, [("free", "available"), ("other", "in use"), ("unhealthy", "unhealthy")])
    canvas.icon(legend.right + 30, 192, "star", color="preferred", scale=0.8)
    canvas.text(legend.right + 44, 192, "preferred", size=13, color="muted")
    return Diagram(canvas, alt="The node's GPUs, a valid choice and your choice")


def _preference_first(
    needed: int, healthy: set[str], in_use: set[str], aligned: set[str], preferred: set[str]
) -> set[str] | None:
    return devices_to_allocate(needed, healthy, in_use, aligned=preferred, preferred=aligned)


def _never_rejects(
    needed: int, healthy: set[str], in_use: set[str], aligned: set[str], preferred: set[str]
) -> set[str] | None:
    return devices_to_allocate(min(needed, len(healthy - in_use)), healthy, in_use, aligned, preferred)


def _choose_for_inference(function: Callable[..., Collection[str]]) -> str:
    """Have the student's function choose GPUs for the lab's pod `inference`, without and with a preference."""
    healthy = {f"d{n}" for n in range(8)} - {"d1"}
    alone, advised = (
        list_devices(function(2, set(healthy), {"d0", "d2"}, set(), preferred), "GPU")
        for preferred in (set(), {"d4", "d5"})
    )
    return (
        "On your cluster, d1 is unhealthy and `trainer` holds d0 and d2. When the plugin makes no recommendation, "
        f"your function gives `inference` {alone}. When the plugin recommends d4 and d5, `inference` gets {advised}."
    )


def allocation_exercise() -> Exercise:
    """Return the exercise, in which the student writes a function that picks a container's GPUs."""
    solve = devices_to_allocate
    return Exercise(
        solution=devices_to_allocate,
        reference=ask_kubelet,
        random_case=_random_case,
        count=100,
        ordered=False,
        judge=judge_choice,
        judge_note="If GPUs tie, you can choose any of them.",
        sort_key=lambda case: (len(_all_devices(case)), bool(case["preferred"]), case["needed"]),
        describe=lambda _case, value: (
            "The kubelet rejects the pod."
            if value is None
            else f"The container gets {list_devices(value, 'GPU')}."
        ),
        diagram=_draw_case,
        after_pass=_choose_for_inference,
        may_mutate=True,
        hints=[
            "Which two sets tell you which GPUs are available? What should you return if there are too few GPUs?",
            "Can you put all available GPUs in order, from best to worst, and then take the first `needed`?",
            "The order is: aligned and preferred, then aligned, then preferred, and then the rest.",
        ],
        mistakes=[
            Mistake(
                lambda needed, healthy, in_use, aligned, preferred: solve(
                    needed, healthy, in_use, set(), preferred
                ),
                "Which of the available GPUs does the kubelet use first when there is a NUMA affinity?",
            ),
            Mistake(_preference_first, "Can the plugin's preference override the NUMA affinity?"),
            Mistake(
                lambda needed, healthy, in_use, aligned, preferred: solve(
                    needed, healthy, in_use, aligned, set()
                ),
                "When several GPUs are equally well aligned, what breaks the tie?",
            ),
            Mistake(
                lambda needed, healthy, in_use, aligned, preferred: solve(
                    needed, healthy, set(), aligned, preferred
                ),
                "Can two running containers have the same GPU?",
            ),
            Mistake(
                lambda needed, healthy, in_use, aligned, preferred: solve(
                    needed, healthy & aligned if aligned else healthy, in_use, aligned, preferred
                ),
                "What does the kubelet do when there aren't enough aligned GPUs?",
            ),
            Mistake(_never_rejects, "Does a container ever get fewer GPUs than it asked for?"),
        ],
    )
