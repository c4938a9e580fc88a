"""Shrink a story in which the program differs from the simulator.

That takes hundreds of tries, so they run against the finished program, which is much faster than a cluster. The
simulator confirms the result.
"""

from collections.abc import Iterator, Sequence
from dataclasses import replace
from itertools import combinations, product

from kubedev.course.lab04.exercise import devices_to_allocate
from kubedev.course.lab20._model import Kubelet, Pod, settle
from kubedev.course.lab20._stories import (
    ENDLESS,
    Program,
    Step,
    Story,
    Telling,
    node_names,
    tell,
    tell_with_simulator,
)


def shrink(tellings: Sequence[Telling], program: Program) -> Telling:
    """Return the simplest story that we can make of these ones, and in which the two sides still differ."""
    shortest = sorted(tellings, key=lambda telling: _size(telling.story))
    if shortest[0].error.startswith(ENDLESS):  # Each try would take a million lines.
        return shortest[0]
    for story in sorted((_shrink_one(telling.story, program) for telling in shortest), key=_size):
        if (confirmed := tell_with_simulator(_renumber_pods(story), program)).differs:
            return confirmed
    return shortest[0]


def _shrink_one(story: Story, program: Program) -> Story:
    for candidate in _simpler(story):
        if _size(candidate) < _size(story) and (telling := _tell_quickly(candidate, program)).differs:
            return _shrink_one(telling.story, program)
    return story


def _tell_quickly(story: Story, program: Program) -> Telling:
    class FollowsAdvice(Kubelet):
        def align(self, pod: Pod) -> set[str] | None:
            if (aligned := super().align(pod)) is None:
                return None
            healthy, in_use = self.healthy(pod.resource), self.in_use(pod.resource)
            return devices_to_allocate(pod.count, healthy, in_use, aligned, reference.preferred) or set()

    reference = Program(Pod, FollowsAdvice, settle)
    reference.begin(story.nodes, story.policy)
    return tell(story, program, reference)


def _size(story: Story) -> tuple[int, ...]:
    unusual = sum(step != _plain(step) for step in story.steps)
    unusual += any(step.kind != "start" for step in story.steps[:1])
    return (
        len(story.steps),
        story.nodes,
        story.policy != "none",
        unusual,
        sum(step.size for step in story.steps),
    )


def _simpler(story: Story) -> Iterator[Story]:
    """Yield variations of a story, the boldest first."""
    steps = story.steps
    if story.nodes > 1:
        for kept in combinations(node_names(story.nodes), story.nodes - 1):
            names = {"": "", **dict(zip(kept, node_names(story.nodes), strict=False))}
            moved = (step._replace(node=names[step.node]) for step in steps if step.node in names)
            yield Story(story.nodes - 1, story.policy, tuple(moved))
    yield Story(1, story.policy, tuple(step._replace(node=step.node and "gpu-node-1") for step in steps))
    yield replace(story, policy="none")
    yield replace(story, steps=tuple(sorted(steps, key=lambda step: step.kind != "start")))
    shorter = [(*steps[:index], *steps[index + 1 :]) for index in range(len(steps))]
    yield from (replace(story, steps=each) for each in shorter)
    # A step is often only there to fill up a node, and a smaller node or a larger pod can do without it.
    for (gpus, request), each in product(
        ((1, 1), (2, 1), (2, 2), (4, 2), (2, 3)), (tuple(map(_plain, steps)), steps, *shorter)
    ):
        yield replace(story, steps=tuple(_resize(step, gpus, request) for step in each))
    for pair in combinations(range(len(steps)), 2):
        yield replace(story, steps=tuple(step for index, step in enumerate(steps) if index not in pair))
    for index, step in enumerate(steps):
        for changed in (_plain(step), *(step._replace(size=size) for size in range(1, step.size))):
            yield replace(story, steps=(*steps[:index], changed, *steps[index + 1 :]))


def _plain(step: Step) -> Step:
    """Return the most ordinary kind of step that is like this one."""
    kind = {"pin": "create", "restart alone": "restart"}.get(step.kind, step.kind)
    return step._replace(kind=kind, node="" if kind == "create" else step.node, has_numa=True)


def _resize(step: Step, gpus: int, request: int) -> Step:
    if step.kind in ("fail", "recover", "remove"):
        return step._replace(name="d0")
    return step._replace(size=gpus if step.kind == "start" else request) if step.size else step


def _renumber_pods(story: Story) -> Story:
    pods = [step.name for step in story.steps if step.kind in ("create", "pin")]
    names = {name: f"job-{number}" for number, name in enumerate(pods, 1)}
    return replace(
        story, steps=tuple(step._replace(name=names.get(step.name, step.name)) for step in story.steps)
    )
