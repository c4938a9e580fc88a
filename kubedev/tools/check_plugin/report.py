"""The reports of `kubedev check-plugin`: a table for people, and JSON and JUnit XML for CI.

A `Verdict` is the result of one check, and its `duty` is the check itself. The outcome `broken` means that the check
failed.

A test run is *incomplete* if it couldn't test enough to say that the plugin works, for example because the plugin has
no healthy device to allocate. The parameter `incomplete` holds the reason, and is "" for a complete run.
"""

import re
import shutil
import textwrap
from collections import Counter
from collections.abc import Callable, Collection, Sequence
from dataclasses import replace
from xml.etree import ElementTree

from kubedev import KUBERNETES_VERSION
from kubedev.console import escape_control_chars, json_line, write
from kubedev.deviceplugin.checks import Observations, Outcome, Verdict

__all__ = ["ResultTable", "allow_failures", "as_json", "as_junit", "exit_status", "outcome", "why_incomplete"]

_LABELS = {"ok": "passed", "broken": "failed"}
_STYLES = {
    "passed": ("✓", "32"),
    "warning": ("!", "33"),
    "allowed": ("!", "33"),
    "failed": ("✗", "1;31"),
    "not tested": ("?", "36"),
    "not applicable": ("-", "2"),
}
"""The symbol and the ANSI color of each label."""

_INVALID_XML_CHARS = re.compile("[\ufffe\uffff]")
KEY_WIDTH = 17


def allow_failures(verdicts: Sequence[Verdict], keys: Collection[str]) -> list[Verdict]:
    """Return the verdicts, with each failure changed to a warning if its check's ID is in `keys` (`--allow`)."""
    return [
        replace(verdict, outcome="warning", allowed=True)
        if verdict.outcome == "broken" and verdict.duty.key in keys
        else verdict
        for verdict in verdicts
    ]


def why_incomplete(observed: Observations) -> str:
    """Return the reason why the test run is incomplete, or "" if it is complete."""
    if observed.untestable or observed.allocated():
        return observed.untestable
    if observed.listed and not observed.calls_labeled("one"):
        return (
            f"the plugin listed no healthy device within {observed.limits.list / 4:g} s of its first list, so Allocate "
            "wasn't tested. Give it a real or fake device. If its devices take longer to appear, use --timeout with "
            "at least four times the seconds that they need."
        )
    return "no device was allocated, so most of the plugin wasn't tested."


def outcome(verdicts: Sequence[Verdict], incomplete: str = "") -> Outcome:
    """Return the outcome of the whole run. A failed check takes precedence over an incomplete run."""
    outcomes = {verdict.outcome for verdict in verdicts}
    if "broken" in outcomes:
        return "broken"
    if incomplete:
        return "not tested"
    return "warning" if "warning" in outcomes else "ok"


def exit_status(verdicts: Sequence[Verdict], incomplete: str) -> int:
    """Return 0 if the plugin passed, 1 if it failed, and 2 if the run was incomplete."""
    return {"broken": 1, "not tested": 2}.get(outcome(verdicts, incomplete), 0)


def as_json(resource: str, verdicts: Sequence[Verdict], output: Sequence[str], incomplete: str = "") -> str:
    """Return a JSON object with the overall outcome, the result of each check, and the plugin's last output."""
    checks = [
        {
            "key": verdict.duty.key,
            "outcome": verdict.outcome,
            "allowed": verdict.allowed,
            "asks": verdict.duty.asks,
            "source": verdict.duty.source,
            "seen": verdict.seen,
            "advice": verdict.duty.advice,
        }
        for verdict in verdicts
    ]
    report = {
        "resource": resource,
        "kubernetes": KUBERNETES_VERSION,
        "outcome": outcome(verdicts, incomplete),
        "incomplete": incomplete or None,
        "duties": checks,
        "output": list(output),
    }
    return json_line(report, indent=2)


def as_junit(resource: str, verdicts: Sequence[Verdict], incomplete: str = "") -> str:
    """Return a JUnit test suite with one test case for each check.

    An incomplete run is reported as an error in the `allocate-one` check, so that CI doesn't show the suite as passed.
    """
    suite = ElementTree.Element(
        "testsuite", name=_xml_safe(f"kubedev check-plugin {resource}"), tests=str(len(verdicts))
    )
    untested = outcome(verdicts, incomplete) == "not tested"
    for verdict in verdicts:
        case = ElementTree.SubElement(suite, "testcase", classname="check-plugin", name=verdict.duty.key)
        if untested and verdict.duty.key == "allocate-one":
            ElementTree.SubElement(case, "error", message=_xml_safe(incomplete))
        elif verdict.outcome == "broken":
            text = _xml_safe(f"{verdict.duty.asks}\n{verdict.duty.source}\n{verdict.duty.advice}")
            ElementTree.SubElement(case, "failure", message=_xml_safe(verdict.seen)).text = text
        elif verdict.allowed or verdict.outcome in ("not applicable", "not tested"):
            ElementTree.SubElement(case, "skipped", message=_xml_safe(f"{_label(verdict)}: {verdict.seen}"))
        else:
            ElementTree.SubElement(case, "system-out").text = _xml_safe(f"{verdict.outcome}: {verdict.seen}")
    for attribute, tag in (("failures", "failure"), ("errors", "error"), ("skipped", "skipped")):
        suite.set(attribute, str(len(suite.findall(f"testcase/{tag}"))))
    ElementTree.indent(suite)
    return f'<?xml version="1.0" encoding="UTF-8"?>\n{ElementTree.tostring(suite, encoding="unicode")}\n'


def _xml_safe(text: str) -> str:
    """Replace the characters that XML can't contain."""
    return _INVALID_XML_CHARS.sub("\ufffd", escape_control_chars(text))


def _label(verdict: Verdict) -> str:
    return "allowed" if verdict.allowed else _LABELS.get(verdict.outcome, verdict.outcome)


class ResultTable:
    """Prints the results and their summary.

    If `terminal` is true, the table also uses colors and shows the current step. `stopping` returns True once the user
    has asked the command to exit.
    """

    def __init__(self, resource: str, terminal: bool, stopping: Callable[[], bool]) -> None:
        self._terminal, self._stopping = terminal, stopping
        self._width = shutil.get_terminal_size((100, 24)).columns if terminal else 100
        self._print(
            f"Checking {escape_control_chars(resource)} against a Kubernetes {KUBERNETES_VERSION} kubelet"
        )

    def show_progress(self, step: str) -> None:
        """Show the current step until the next line replaces it."""
        if self._terminal and not self._stopping():
            print(f"\r\x1b[K\x1b[2m… {step}\x1b[0m", end="", flush=True)

    def clear(self) -> None:
        """Erase the current step."""
        if self._terminal:
            print("\r\x1b[K", end="", flush=True)

    def add(self, verdicts: Sequence[Verdict]) -> None:
        """Print a line for each result, with an explanation for failures and warnings."""
        for verdict in verdicts:
            label, check = _label(verdict), verdict.duty
            prefix = f"{_STYLES[label][0]} {label:<14} {check.key:<{KEY_WIDTH}} "
            first, *rest = self._wrap(verdict.seen, len(prefix))
            self._print(self._color(prefix, label) + first, *rest)
            if label in ("failed", "warning"):
                for name, text in (("rule", check.asks), ("fix", check.advice), ("source", check.source)):
                    first, *rest = self._wrap(text, 27)
                    self._print(f"{'':<19}{name:<8}{first}", *rest)

    def finish(self, verdicts: Sequence[Verdict], output: Sequence[str], incomplete: str) -> None:
        """Print the summary. Unless the plugin passed, print its last output first."""
        status = exit_status(verdicts, incomplete)
        if status and output:
            lines = (f"  {escape_control_chars(line)}" for line in output[-10:])
            self._print("", "The plugin's last output:", *lines)
        counts = Counter(map(_label, verdicts))
        parts = (
            f"{count} warnings" if label == "warning" and count > 1 else f"{count} {label}"
            for label in _STYLES
            if (count := counts[label])
        )
        sentence, label = (
            ("The plugin passed.", "passed"),
            ("The plugin failed.", "failed"),
            ("The plugin couldn't be tested.", "not tested"),
        )[status]
        self._print("", f"{len(verdicts)} checks: {', '.join(parts)}", self._color(sentence, label))

    def _wrap(self, text: str, indent: int) -> list[str]:
        width = max(self._width - indent, 30)
        first, *rest = textwrap.wrap(escape_control_chars(text), width, break_on_hyphens=False) or [""]
        return [first, *(" " * indent + line for line in rest)]

    def _color(self, text: str, label: str) -> str:
        return f"\x1b[{_STYLES[label][1]}m{text}\x1b[0m" if self._terminal else text

    def _print(self, *lines: str) -> None:
        clear = "\r\x1b[K" if self._terminal else ""
        for line in lines:
            write(clear + line, self._stopping)
