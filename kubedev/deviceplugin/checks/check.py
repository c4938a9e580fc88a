"""The types that describe a device plugin conformance check and the check's result.

A test run puts the plugin through several *stages*, such as starting it and restarting the kubelet. The run records the
plugin's behavior as `Observations`. A check only examines those observations, and never calls the plugin itself.
"""

from collections.abc import Callable
from dataclasses import dataclass
from typing import Literal

from kubedev.deviceplugin.checks.observations import Observations

__all__ = [
    "Check",
    "Finding",
    "Outcome",
    "Verdict",
    "failed",
    "not_applicable",
    "not_tested",
    "passed",
    "run_checks",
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
class Check:
    """A check of something that the kubelet or a pod expects from a plugin.

    A check fails only if a real kubelet or pod would fail. Behavior that is merely unwise gets a warning.

    Attributes:
        key: The check's ID, such as `allocate-one`.
        asks: The rule that the plugin has to follow.
        source: The Kubernetes code or documentation that the rule comes from.
        advice: How to fix a failure.
        stage: The stage of the test run that the check is about, or `whole`. A later stage can still change the result.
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

    duty: Check
    outcome: Outcome
    seen: str
    allowed: bool = False


def run_checks(
    duties: tuple[Check, ...], seen: Observations, stage: str | None = None
) -> tuple[Verdict, ...]:
    """Run checks on a plugin's observations, and return a verdict for each check.

    `duties` are the checks, and `seen` holds the observations. If `stage` is given, only that stage's checks run.
    """
    findings = ((check, check.judge(seen)) for check in duties if stage in (None, check.stage))
    return tuple(Verdict(check, finding.outcome, finding.seen) for check, finding in findings)


def passed(description: str) -> Finding:
    """Return a finding for a check that passed."""
    return Finding("ok", description)


def warning(description: str) -> Finding:
    """Return a finding for behavior that works but may cause surprises."""
    return Finding("warning", description)


def failed(description: str) -> Finding:
    """Return a finding for behavior that makes a real kubelet or pod fail."""
    return Finding("broken", description)


def not_tested(reason: str) -> Finding:
    """Return a finding for a check that couldn't run, so the plugin may or may not pass it."""
    return Finding("not tested", reason)


def not_applicable(reason: str) -> Finding:
    """Return a finding for a check of a feature that the plugin doesn't use."""
    return Finding("not applicable", reason)
