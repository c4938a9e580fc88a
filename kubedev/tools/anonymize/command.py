"""The `kubedev anonymize` command, which makes a dump safe to share.

A *dump* is a cluster's objects, as printed by `kubectl get`. The *verdict* is what `kubedev why` concludes about
whether and where a pod fits. The anonymized dump should get the same verdict as the original.
"""

import gc
import sys
from collections import Counter
from collections.abc import Iterator, Mapping, Sequence

from kubedev.api.parsing.dump_kinds import HOW_TO_DUMP
from kubedev.api.parsing.pasted_text import Remarks
from kubedev.console import Parser, report_error
from kubedev.tools.anonymize.anonymizer import Anonymizer
from kubedev.tools.dump._cluster_info import PARTIAL_DUMP, NamespaceCoverage
from kubedev.tools.dump.documents import Entry
from kubedev.tools.dump.sources import DumpError, read_sources, wrap_read_errors

__all__ = ["main"]

NAME = "kubedev anonymize"
DESCRIPTION = (
    "Print a copy of a dump that you can share. It keeps only the fields that affect scheduling and replaces names "
    "with made-up ones, so `kubedev why` reaches the same verdict. Nothing leaves your machine. Look through the "
    "result before you share it. labs/docs/anonymize.md says what is kept."
)
MAX_LISTED = 12


def main(argv: Sequence[str] | None = None) -> int:
    """Print the anonymized dump, and return the exit status."""
    parser = Parser(NAME, description=DESCRIPTION)
    parser.add_argument(
        "dumps", nargs="+", metavar="DUMP", help="what kubectl printed, or - for standard input"
    )
    options = parser.parse_args(argv)
    was_collecting = gc.isenabled()
    gc.disable()  # copying creates many objects, but no cycles
    try:
        return _run(options.dumps)
    except DumpError as error:
        return report_error(NAME, str(error), 2)
    finally:
        if was_collecting:
            gc.enable()


def _read(dumps: Sequence[str], remarks: Remarks, coverage: NamespaceCoverage) -> Iterator[tuple[str, Entry]]:
    for source, data in read_sources(dumps, remarks):
        with wrap_read_errors(source):
            for entry in coverage.parse_entries(data, source, remarks):
                yield source, entry


def _run(dumps: Sequence[str]) -> int:
    anonymizer, coverage = Anonymizer(), NamespaceCoverage()
    unread: list[str] = []
    left_out: dict[str, Counter[str]] = {}
    for source, entry in _read(dumps, Remarks(uncertain=unread), coverage):
        try:
            if not anonymizer.add(entry.values()):
                left_out.setdefault(source, Counter())[entry.kind or "objects without a kind"] += 1
        except DumpError as error:
            raise DumpError(f"{source}: {error}") from None
    if not len(anonymizer):
        raise DumpError(f"{', '.join(dumps)}: found no pods or nodes. {HOW_TO_DUMP}")
    if unread:
        anonymizer.add_doubt("Some of the input wasn't read.")
    anonymizer.finish()
    separator = '{"apiVersion":"v1","kind":"List","items":[\n'
    for line in anonymizer.lines(coverage.is_partial()):
        sys.stdout.write(separator + line)
        separator = ",\n"
    sys.stdout.write("\n]}\n")
    for sentence in (*unread, *_notes(anonymizer, left_out)):
        report_error(NAME, sentence)
    if coverage.is_partial():
        report_error(NAME, PARTIAL_DUMP)
    return 0


def _notes(anonymizer: Anonymizer, left_out: Mapping[str, Counter[str]]) -> Iterator[str]:
    for source, kinds in left_out.items():
        yield f"{source}: left out objects that kubedev doesn't anonymize: {_format_counts(kinds)}"
    if anonymizer.unknown_fields:
        yield f"left out unknown fields: {_format_counts(anonymizer.unknown_fields)}"
    if count := anonymizer.precomputed_selectors:
        yield (
            "if renaming would change what a CEL selector matches, the copy records which devices it matched "
            f"instead (selectors affected: {count})"
        )
    if doubts := anonymizer.doubts:
        yield (
            "`kubedev why` may reach a different verdict on the copy, and its report will warn about that. "
            f"{' '.join(doubts)}"
        )


def _format_counts(counts: Counter[str]) -> str:
    listed = ", ".join(f"{name} ({count})" for name, count in sorted(counts.most_common(MAX_LISTED)))
    return f"{listed} and {len(counts) - MAX_LISTED} more" if len(counts) > MAX_LISTED else listed
