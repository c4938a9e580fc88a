"""An incident: one or two faults in a cluster, with a ticket, a check and a debrief."""

import re
from collections.abc import Callable, Sequence
from dataclasses import dataclass, replace
from typing import Any
from weakref import WeakKeyDictionary

from kubedev.cluster.state import ClusterState
from kubedev.course.lab19 import _faults as faults
from kubedev.course.lab19 import _promises as promises
from kubedev.course.lab19._chain import Evidence, draw_debrief
from kubedev.course.lab19._site import MINUTE, Site
from kubedev.lab import Cluster, Goal, Scenario
from kubedev.lab.teaching.result import CheckResult
from kubedev.views.drawing import Canvas, Diagram

SETTLE_SECONDS = 10 * MINUTE
"""How long a check waits. It covers the longest restart backoff, and two of the short Jobs in a row."""

_SIDE_EFFECT = (
    "One of your changes broke a condition that was met at the start, and the list above says how. Take that change "
    "back, or run the ticket's cell again, and look for a repair that doesn't need it."
)

INCIDENTS: Sequence[Sequence[Callable[[Site], faults.Fault]]] = (
    [faults.untolerated_taint],
    [faults.failed_gpu],
    [faults.stuck_rollout],
    [faults.greedy_neighbor],
    [faults.scattered_gpus, faults.full_quota],
    [faults.stale_selector],
    [faults.plugin_under_runc],
    [faults.lost_in_reboot],
    [faults.full_quota],
    [faults.renamed_resource],
    [faults.workload_under_runc],
    [faults.scattered_gpus],
    [faults.deadlocked_jobs],
    [faults.topology_rejections],
    [faults.workload_under_runc, faults.plugin_under_runc],
)
"""The faults of each incident. The reader meets the last one first, because it hides the one before it."""


@dataclass(frozen=True)
class Commands:
    """A repair. Calling it runs its kubectl commands, and `source` is what the reader would type."""

    commands: Sequence[str]

    def __call__(self, cluster: Cluster) -> None:
        for text in self.commands:
            command, _, stdin = text.partition("\n")
            cluster.kubectl(command, stdin)

    @property
    def source(self) -> str:
        return "\n".join(("%%kubectl " if "\n" in text else "%kubectl ") + text for text in self.commands)


@dataclass
class _Shift:
    """What a cluster looked like when the reader got it, and the state in which the last check left it."""

    start: ClusterState
    step: int
    evidence: Sequence[Evidence]
    settled: ClusterState


@dataclass(frozen=True, kw_only=True, repr=False)
class _IncidentScenario(Scenario):
    incident: "Incident"

    def grade(self, cluster: Any, at_start: Sequence[bool]) -> CheckResult:
        result, number = super().grade(cluster, at_start), self.incident.number
        if result.passed:
            return replace(result, title=f"Incident {number} is resolved")
        problems = [self.incident.problem(cluster, index) for index in range(len(self.goals))]
        goals = [
            (f"{sentence} **{problem.replace('`', '')}**" if problem else sentence, met)
            for (sentence, met), problem in zip(result.goals, problems, strict=True)
        ]
        hints = self.hints[3 * self.incident.faults_repaired(cluster) :]
        if any(problems[1:]):
            hints = [_SIDE_EFFECT, *hints]
        status = "failed" if self.incident.was_changed(cluster) else result.status
        return replace(
            result, status=status, title=f"Incident {number} is still open", goals=goals, hints=hints
        )

    def __repr__(self) -> str:
        return f"<Incident {self.incident.number}>"


class Incident:
    """One incident for one seed. `faults` is in the order in which the reader meets them."""

    def __init__(self, number: int, seed: int) -> None:
        self.number, self.seed = number, seed
        self.site = site = Site(number, seed)
        self.faults = [plant(site) for plant in INCIDENTS[number - 1]][::-1]
        site.fill()
        self._shifts: WeakKeyDictionary[Cluster, _Shift] = WeakKeyDictionary()
        self._promises = self._list_promises()

    def _list_promises(self) -> list[tuple[str, Callable[[Cluster, _Shift], str]]]:
        site, app = self.site, self.site.target
        flexible = [site.movable, site.tool]
        if len(site.targets) > 1:
            outcome, kept = (
                "Both Jobs have completed.",
                "You haven't changed their images, commands, pod counts or GPU counts.",
            )
        else:
            gpus = "a working GPU" if app.gpus == 1 else f"{app.gpus} working GPUs"
            outcome = f"`{app.name}` runs version 1.{app.version} with {gpus}"
            outcome += " of its own." if site.needs_own_gpus else ", which it may share."
            kept = f"You haven't changed the image, command, replicas or GPU count of `{app.name}`."
        exempt = [*site.targets, *flexible, *site.old_jobs]
        return [
            (outcome, lambda c, _: promises.not_working(c, site.targets, own_gpus=site.needs_own_gpus)),
            (kept, lambda c, _: promises.cut_down(c, site.targets)),
            (
                f"`{site.movable.name}` and `{site.tool.name}` are running.",
                lambda c, _: (
                    promises.cut_down(c, flexible) or promises.not_working(c, flexible, own_gpus=False)
                ),
            ),
            ("No other workload was disturbed.", lambda c, shift: promises.disturbed(c, shift.start, exempt)),
            (
                "You followed the house rules.",
                lambda c, shift: next(promises.broken_rules(c, shift.start, shift.step), ""),
            ),
        ]

    def start(self) -> Cluster:
        """Build the cluster, and collect the debrief's evidence before the reader can change anything."""
        cluster, evidence = self.site.start(), []
        for fault in self.faults:
            for clue in fault.clues:
                found = re.findall(clue.pattern, cluster.kubectl(clue.command, check=False), re.M)
                if found:  # A fault that is hidden behind another one hasn't left all of its traces yet.
                    evidence.append(Evidence(clue, tuple(dict.fromkeys(found))[:2]))
        self._shifts[cluster] = _Shift(cluster.state, cluster.position, evidence, cluster.state)
        return cluster

    def problem(self, cluster: Cluster, index: int) -> str:
        """Let a changed cluster settle, and say how it breaks one of the ticket's conditions, if it does."""
        shift = self._shifts[cluster]
        if cluster.state is not shift.settled and not cluster.closed:
            cluster.advance(SETTLE_SECONDS)
            shift.settled = cluster.state
        return self._promises[index][1](cluster, shift)

    def was_changed(self, cluster: Cluster) -> bool:
        """Return whether the reader has done anything to a cluster."""
        return cluster.state is not self._shifts[cluster].start

    def faults_repaired(self, cluster: Cluster) -> int:
        """Return 1 if there are two faults and the trace of the first one's cause is gone, and otherwise 0."""
        clue = self.faults[0].clues[-1]
        if len(self.faults) == 1 or cluster.closed:
            return 0
        return int(not re.search(clue.pattern, cluster.kubectl(clue.command, check=False)))

    def scenario(self) -> Scenario:
        """Return the incident as an exercise."""

        def goal(index: int, sentence: str) -> Goal:
            return Goal(sentence, lambda cluster: not self.problem(cluster, index))

        hints = list(self.faults[0].hints)
        for fault in self.faults[1:]:
            hints += [
                f"There is a second fault, so follow the chain again. {fault.hints[0]}",
                *fault.hints[1:],
            ]
        return _IncidentScenario(
            incident=self,
            start=self.start,
            goals=[goal(index, sentence) for index, (sentence, _) in enumerate(self._promises)],
            hints=hints,
            solution=Commands([command for fault in self.faults for command in fault.repair]),
            after_pass=self.debrief,
        )

    def debrief(self, cluster: Cluster) -> Diagram:
        """Explain the incident, with the commands that the reader ran."""
        shift = self._shifts[cluster]
        actions = [recorded.action for recorded in cluster.actions if recorded.step >= shift.step]
        commands = [str(action["command"]) for action in actions if action["do"] == "kubectl"]
        return draw_debrief(self.faults, shift.evidence, commands)

    def ticket(self) -> Diagram:
        """Draw the ticket, which has the symptom and nothing about the cause."""
        site, (title, report) = self.site, self.faults[0].report
        old_jobs = " and ".join(f"`{name}`" for name in sorted(job.name for job in site.old_jobs))
        allowed = (
            f"**You may change** the ticket's {'Jobs' if len(site.targets) > 1 else 'workload'} and the device plugin. "
            f"You may also change, move or restart `{site.movable.name}` and `{site.tool.name}`. You may delete the "
            f"Jobs {old_jobs}, which nobody needs."
        )
        sentences = [sentence for sentence, _ in self._promises]
        canvas = Canvas()
        canvas.panel(0, 0, 470, 164, "Ticket", icon="file")
        canvas.paragraph(20, 50, 330, report, size=16)
        with canvas.aside():
            canvas.text(452, 24, f"Seed {self.seed}", size=13, color="muted", anchor="end", max_width=250)
            canvas.text(500, 12, "The incident is resolved when", size=15, bold=True)
            y = 30.0
            for sentence in sentences:
                canvas.circle(508, y + 10, 7, stroke="edge", dashed=True)
                y = canvas.paragraph(526, y, 526, sentence).bottom + 7
            canvas.paragraph(0, max(y, 164) + 12, 1052, allowed)
        alt = "\n".join([report, "The incident is resolved when:", *(f"- {s}" for s in sentences), allowed])
        return Diagram(canvas, f"Incident {self.number}: {title}", alt=re.sub(r"`|\*\*", "", alt))
