"""The exercise for lab 15: match a ResourceClaim's requests to the GPUs of one node.

Each request asks for one GPU, and is written as that GPU's minimum memory in GiB. For example, `[40, 80]` asks for one
GPU with at least 40 GiB and another with at least 80 GiB. A GPU's "switch" is the number of the PCIe switch that it
plugs into. A claim can require all of its GPUs to be on the same switch.
"""

import json
from collections.abc import Callable, Iterator
from dataclasses import replace
from itertools import combinations, permutations, product
from random import Random
from typing import Any

from kubedev.api.objects import Node
from kubedev.api.types.resource_claims import DeviceClass, ResourceClaim
from kubedev.api.types.resource_slices import DeviceID, ResourceSlice
from kubedev.api.versions import find_version
from kubedev.course.lab15.clusters import DRIVER, FLEET, VERSION, gpu_request, object_manifest
from kubedev.lab import Exercise, Mistake
from kubedev.scheduler.dra.allocator import Allocator
from kubedev.views.drawing import Canvas, Diagram, spread

__all__ = ["allocate", "ask_scheduler", "matching_exercise"]

_NODE = "gpu-node-1"
_Gpus = dict[str, dict[str, int]]


def allocate(requests: list[int], gpus: _Gpus, in_use: set[str], same_switch: bool) -> list[str] | None:
    """Return one GPU name for each request, or None if this node can't satisfy the claim."""
    free = [name for name in gpus if name not in in_use]
    for names in permutations(free, len(requests)):
        big_enough = all(gpus[name]["memory"] >= requests[i] for i, name in enumerate(names))
        switches = {gpus[name]["switch"] for name in names}
        if big_enough and (len(switches) == 1 or not same_switch):
            return list(names)
    return None


def ask_scheduler(requests: list[int], gpus: _Gpus, in_use: set[str], same_switch: bool) -> list[str] | None:
    """Turn a test case into a ResourceSlice and a ResourceClaim, and run the scheduler's allocator on them."""
    devices = [
        {
            "name": name,
            "attributes": {"switch": {"int": gpu["switch"]}},
            "capacity": {"memory": {"value": f"{gpu['memory']}Gi"}},
        }
        for name, gpu in gpus.items()
    ]
    pool = {"name": _NODE, "resourceSliceCount": 1}
    slice_spec = {"driver": DRIVER, "nodeName": _NODE, "pool": pool, "devices": devices}
    claim_devices = {
        "requests": [
            {"name": f"gpu-{i}", "exactly": gpu_request(1, size)} for i, size in enumerate(requests)
        ],
        "constraints": [{"matchAttribute": f"{DRIVER}/switch"}] if same_switch else [],
    }
    allocator = Allocator(
        (
            ResourceClaim.parse(
                json.loads(object_manifest("ResourceClaim", "gpus", {"devices": claim_devices}))
            ),
        ),
        {DeviceID(DRIVER, _NODE, name) for name in in_use},
        {"gpu": DeviceClass("gpu")},
        [ResourceSlice.parse(json.loads(object_manifest("ResourceSlice", _NODE, slice_spec)))],
        find_version(VERSION).gates,
    )
    results = allocator.allocate(Node(_NODE)).results
    return None if results is None else [result.device for result in results[0].devices]


def _case(
    requests: list[int], gpus: list[tuple[int, int]], in_use: str = "", same_switch: bool = False
) -> dict[str, Any]:
    """Return the arguments for one test case.

    `gpus` has a (memory, switch) pair for each GPU, and `in_use` is a space-separated list of GPU names.
    """
    named = {f"d{n}": {"memory": memory, "switch": switch} for n, (memory, switch) in enumerate(gpus)}
    return {"requests": requests, "gpus": named, "in_use": set(in_use.split()), "same_switch": same_switch}


def _random_case(random: Random) -> dict[str, Any]:
    gpus = [(random.choice((16, 40, 80, 80)), random.randint(0, 1)) for _ in range(random.randint(3, 5))]
    requests = [random.choice((16, 40, 40, 80)) for _ in range(random.randint(1, 3))]
    in_use = " ".join(f"d{n}" for n in range(len(gpus)) if random.random() < 0.15)
    return _case(requests, gpus, in_use, random.random() < 0.5)


def _first_valid(
    choices: Iterator[tuple[str, ...]], requests: list[int], gpus: _Gpus, in_use: set[str], same_switch: bool
) -> list[str] | None:
    """Return the first of `choices` that satisfies the claim, or None. Each choice names one GPU per request."""
    for names in choices:
        fits = all(gpus[name]["memory"] >= size for name, size in zip(names, requests, strict=True))
        together = len({gpus[name]["switch"] for name in names}) == 1
        if fits and not in_use.intersection(names) and (together or not same_switch):
            return list(names)
    return None


def _never_backtracks(
    requests: list[int], gpus: _Gpus, in_use: set[str], same_switch: bool
) -> list[str] | None:
    taken: list[str] = []
    for count in range(1, len(requests) + 1):
        choices = ((*taken, name) for name in gpus if name not in taken)
        if (found := _first_valid(choices, requests[:count], gpus, in_use, same_switch)) is None:
            return None
        taken = found
    return taken


def _closest_fit(requests: list[int], gpus: _Gpus, in_use: set[str], same_switch: bool) -> list[str] | None:
    by_size = dict(sorted(gpus.items(), key=lambda item: item[1]["memory"]))
    return allocate(requests, by_size, in_use, same_switch)


def _draw_case(case: dict[str, Any], expected: list[str] | None, actual: object) -> Diagram:
    canvas, gpus = Canvas(540), case["gpus"]
    canvas.panel(0, 0, 540, 168, "The node's GPUs", icon="node")
    sizes = dict(zip(expected or (), case["requests"], strict=False))
    for (name, gpu), x in zip(gpus.items(), spread(len(gpus), 8, 532, 130), strict=True):
        busy = name in case["in_use"]
        canvas.device(x, 66, name, "taken" if name in sizes else "other" if busy else "free", size=36)
        canvas.text(x, 104, f"{gpu['memory']}Gi", bold=True, anchor="middle")
        canvas.text(x, 124, f"switch {gpu['switch']}", size=13, color="muted", anchor="middle")
        if name in sizes:
            note = f"for ≥ {sizes[name]}Gi"
        elif busy:
            note = "in use"
        else:
            note = ""
        canvas.text(x, 146, note, size=13, color="muted" if busy else "accent", bold=True, anchor="middle")
    return Diagram(canvas, f"Kubernetes allocates {', then '.join(expected or ['nothing'])}")


def _draw_readers_choice(readers_allocate: Callable[..., list[str] | None]) -> Diagram:
    """Let the reader's function allocate the claim of the lab's last diagram."""
    gpus = [(gpu.memory, gpu.switch) for gpu in FLEET["gpu-node-2"]]
    names = readers_allocate(*_case([40, 40], gpus, "d1", same_switch=True).values())
    return replace(
        _draw_case(_case([40, 40], gpus, "d1"), names, names),
        title=f"On gpu-node-2, your function allocates {' and '.join(names or ['nothing'])}",
        caption="The claim asks for two GPUs with at least 40Gi on the same switch, and `trainer` has d1.",
    )


def matching_exercise() -> Exercise:
    """Have the student write the allocator's search for GPUs on one node."""
    return Exercise(
        solution=allocate,
        reference=ask_scheduler,
        random_case=_random_case,
        examples=[
            _case([40], [(16, 0), (40, 0)]),
            _case([40], [(16, 0)]),
            _case([40], [(80, 0), (40, 0)]),
            _case([40], [(40, 0), (40, 0)], "d0"),
            _case([40, 40], [(40, 0)]),
            _case([40, 40], [(40, 0), (40, 1)]),
            _case([40, 40], [(40, 0), (40, 1)], same_switch=True),
            _case([40, 80], [(80, 0), (40, 0)]),
            _case([40, 40], [(40, 0), (40, 1), (40, 1)], same_switch=True),
        ],
        may_mutate=True,
        hints=[
            "Which GPUs can the claim use at all? Can you list every way to hand those out?",
            "Put the GPUs that aren't in use in a list `free`, and loop over `permutations(free, len(requests))`.",
            "For one candidate such as `('d1', 'd0')`, is each GPU large enough for the request at the same position?",
            "Put a candidate's switches in a set. How large may that set be when `same_switch` is true?",
        ],
        mistakes=[
            Mistake(
                _never_backtracks,
                "No GPU was left for a later request. Could an earlier request have taken a different GPU?",
            ),
            Mistake(_closest_fit, "Does the scheduler compare sizes, or take the first solution that works?"),
            Mistake(
                lambda requests, gpus, in_use, same_switch: allocate(requests, gpus, in_use, False),
                "What must the GPUs have in common when `same_switch` is true?",
            ),
            Mistake(
                lambda requests, gpus, in_use, same_switch: allocate(requests, gpus, in_use, True),
                "Do the switches matter when `same_switch` is false?",
            ),
            Mistake(
                lambda requests, gpus, in_use, same_switch: allocate(requests, gpus, set(), same_switch),
                "Can the claim have a GPU that another claim is using?",
            ),
            Mistake(
                lambda requests, gpus, in_use, same_switch: _first_valid(
                    product(gpus, repeat=len(requests)), requests, gpus, in_use, same_switch
                ),
                "Can one GPU satisfy two requests?",
            ),
            Mistake(
                lambda requests, gpus, in_use, same_switch: _first_valid(
                    combinations(gpus, len(requests)), requests, gpus, in_use, same_switch
                ),
                "Can the second request get a GPU that comes before the first request's GPU in the slice?",
            ),
        ],
        diagram=_draw_case,
        after_pass=_draw_readers_choice,
    )
