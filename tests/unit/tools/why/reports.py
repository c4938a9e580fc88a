"""Look for facts in a report without depending on its wording."""

import re


def mentions(lines, *facts):
    """Return whether a single line contains all of these names and numbers as whole words."""
    lines = lines.splitlines() if isinstance(lines, str) else lines
    patterns = [rf"(?<![\w/-]){re.escape(fact)}(?![\w/-])" for fact in facts]
    return any(all(re.search(pattern, line) for pattern in patterns) for line in lines)


def kinds(report):
    """Return the kinds of changes in each suggested fix."""
    return [[move["kind"] for move in remedy["moves"]] for remedy in report["remedies"]]


def fix(report, kind, *facts):
    """Return the fix that consists of one change of this kind and mentions these facts."""
    for remedy, found in zip(report["remedies"], kinds(report), strict=True):
        if found == [kind] and mentions(remedy["moves"][0]["what"], *facts):
            return remedy
    raise AssertionError(f"no {kind} fix mentions {facts}: {report['remedies']}")
