"""The types that describe one conformance check of a device plugin (`Duty`) and its result (`Finding`, `Verdict`)."""

from collections.abc import Callable
from dataclasses import dataclass
from typing import Literal

from kubedev.deviceplugin.checks.observations import Observations

__all__ = [
    "Duty",
    "Finding",
    "Outcome",
    "Verdict",
    "broken",
    "judged",
    "not_applicable",
    "not_tested",
    "passed",
    "warning",
]

Outcome = Literal["ok", "warning", "broken", "not applicable", "not tested"]
"""The possible results of a check, as they appear in JSON reports. "ok" means passed, and "broken" means failed."""


@dataclass(frozen=True, slots=True)
class Finding:
    """The return value of a check's function. `seen` describes what the plugin did, for the report."""

    outcome: Outcome
    seen: str


@dataclass(frozen=True, slots=True)
class Duty:
    """A check of something that the kubelet or a pod expects from a plugin.

    A check fails only if a real kubelet or pod would fail. Behavior that is merely unwise gets a warning.

    Attributes:
        key: The check's ID, such as `allocate-one`.
        asks: The rule that the plugin has to follow.
        source: The Kubernetes code or documentation that the rule comes from.
        advice: How to fix a failure.
        stage: The stage of the test run after which the result is known, or `whole` for the end of the run.
        judge: The function that examines the observations.
    """

    key: str
    asks: str
    source: str
    advice: str
    stage: str
    judge: Callable[[Observations], Finding]


@dataclass(frozen=True, slots=True)
class Verdict:
    """The result of one check for one plugin.

    `duty` is the check, and `seen` describes what the plugin did. `allowed` is true if the check failed, but the user
    chose to treat the failure as a warning.
    """

    duty: Duty
    outcome: Outcome
    seen: str
    allowed: bool = False


def judged(duties: tuple[Duty, ...], seen: Observations, stage: str | None = None) -> tuple[Verdict, ...]:
    """Run checks on a plugin's observations, and return a verdict for each check.

    `duties` are the checks, and `seen` holds the observations. If `stage` is given, only that stage's checks run.
    """
    findings = ((duty, duty.judge(seen)) for duty in duties if stage in (None, duty.stage))
    return tuple(Verdict(duty, finding.outcome, finding.seen) for duty, finding in findings)


def passed(seen: str) -> Finding:
    """Return a finding for a check that passed."""
    return Finding("ok", seen)


def warning(seen: str) -> Finding:
    """Return a finding for behavior that works but may cause surprises."""
    return Finding("warning", seen)


def broken(seen: str) -> Finding:
    """Return a finding for behavior that makes a real kubelet or pod fail."""
    return Finding("broken", seen)


def not_tested(why: str) -> Finding:
    """Return a finding for a check that couldn't run, so the plugin may or may not pass it."""
    return Finding("not tested", why)


def not_applicable(why: str) -> Finding:
    """Return a finding for a check of a feature that the plugin doesn't use."""
    return Finding("not applicable", why)
