"""`kubedev place`: simulate scheduling many pods on a real cluster's nodes, and show where each would run.

The cluster comes from a dump, which is a saved copy of its objects, or from kubectl with --live. The result is a
`Placement`, which says which node each pod got, or why it got none.
"""

import argparse
import gc
import sys
from collections.abc import Sequence
from typing import Any

from kubedev.api.field_reader import FieldError
from kubedev.console import Parser, escape_control_chars, is_terminal, json_line, report_error
from kubedev.scheduler.preemption.preemption import Preemption
from kubedev.tools.dump.select_pods import pods_in_manifests
from kubedev.tools.dump.sources import DumpError, Progress
from kubedev.tools.why._preemption import victims_to_json
from kubedev.tools.why.amounts import format_amount
from kubedev.tools.why.certainty import caveat_lines, warning_lines
from kubedev.tools.why.options import (
    DUMP_HELP,
    NO_NODES,
    add_shared_options,
    dry_run_server,
    exit_status,
    load_cluster,
)
from kubedev.tools.why.placement import MAX_ROWS, Placement, place_with_caveats
from kubedev.tools.why.wording import abbreviate, describe_eviction, format_count

__all__ = ["as_json", "format_placement", "main"]

NAME = "kubedev place"
VERSION = "kubedev.place/v1"
EPILOG = f"""No pods are preempted, but the report says when preemption would help. If several nodes tie for the best
score, kubedev picks the first by name, whereas Kubernetes picks one at random.

{DUMP_HELP}

exit status:
  0  every pod gets a node
  1  at least one pod doesn't fit
  2  the input can't be used or, with --strict, kubedev can't be sure of the result"""


def main(argv: Sequence[str] | None = None) -> int:
    """Place the pods, and return the exit status."""
    parser = Parser(
        NAME,
        usage=f"{NAME} [options] (DUMP [DUMP ...] | --live) -f FILE",
        description="Simulate scheduling many pods, such as a large Job, and show where each one would run.",
        epilog=EPILOG,
        formatter_class=argparse.RawDescriptionHelpFormatter,
    )
    parser.add_argument(
        "dumps", nargs="*", metavar="DUMP", help="dump files or folders (- for standard input)"
    )
    add_shared_options(parser, "a manifest with pods or workloads, such as a Job", True)
    options = parser.parse_intermixed_args(argv)
    gc.disable()  # this short-lived process allocates many objects and frees few
    progress = Progress(is_terminal(2))
    try:
        cluster = load_cluster(options, options.dumps, progress)
        dump = cluster.dump
        pods = pods_in_manifests(
            dump, options.manifests, options.recursive, cluster.namespace, dry_run_server(options)
        )
        if not dump.nodes:
            raise DumpError(NO_NODES)
        progress.show(f"placing {len(pods)} pods")
        placement = place_with_caveats(dump, cluster.scheduler_view(pods), pods)
    except (DumpError, FieldError) as error:
        progress.clear()
        return report_error(NAME, str(error), 2)
    progress.clear()
    print(
        json_line(as_json(placement), indent=2)
        if options.json
        else escape_control_chars("\n".join(format_placement(placement)))
    )
    gc.freeze()
    return exit_status(placement.certain, not placement.left, options.strict)


def as_json(placement: Placement) -> dict[str, Any]:
    """Convert the placement to the values that `--json` prints. labs/docs/why-json.md describes them."""
    return {
        "version": VERSION,
        **placement.caveats.as_json(),
        "placed": dict(placement.placed),
        "left": dict(placement.left),
        "preemption": {
            pod: preemption_as_json(preemption) for pod, (preemption, _) in placement.evictions.items()
        },
        "running": dict(placement.twins),
        "nodes": [
            {
                "node": after.name,
                "pods": count,
                "resources": {
                    name: {
                        "before": before.requested.get(name),
                        "after": after.requested.get(name),
                        "allocatable": after.allocatable.get(name),
                    }
                    for name in placement.resources
                },
            }
            for before, after, count in placement.nodes
        ],
    }


def preemption_as_json(preemption: Preemption) -> dict[str, Any]:
    return {"node": preemption.node_name, "evicts": victims_to_json(preemption.victims)}


def format_placement(placement: Placement) -> list[str]:
    """Format the placement as lines of text: a summary, a table of nodes, and the pods that don't fit."""
    total = len(placement.placed) + len(placement.left)
    caveats = placement.caveats.as_json()
    lines = [
        *warning_lines(caveats),
        f"{len(placement.placed)} of {format_count(total, 'pod')} can be scheduled.",
    ]
    rows = [("node", "new pods", *placement.resources)]
    nodes = placement.nodes or tuple((info, info, 0) for info in placement.others)
    for before, after, count in nodes[:MAX_ROWS]:
        numbers = (
            f"{format_amount(name, before.requested.get(name))} -> {format_amount(name, after.requested.get(name))} of "
            f"{format_amount(name, after.allocatable.get(name))}"
            for name in placement.resources
        )
        rows.append((after.name, str(count), *numbers))
    if nodes:
        widths = [max(map(len, column)) for column in zip(*rows, strict=True)]
        lines += [
            "",
            "Each resource column shows the total requested before -> after, out of the node's allocatable amount.",
            *("  ".join(cell.ljust(w) for cell, w in zip(row, widths, strict=True)).rstrip() for row in rows),
        ]
    if len(nodes) > MAX_ROWS:
        lines.append(
            f"... and {format_count(len(nodes) - MAX_ROWS, 'more node')} (--json lists every node that gets a pod)"
        )
    for message, pods in placement.reasons.items():
        lines += [
            "",
            f"{format_count(len(pods), 'pod')} can't be scheduled: {abbreviate(pods, 4)}",
            f"  {message}",
        ]
        possible_preemption = next(
            (placement.evictions[pod] for pod in pods if pod in placement.evictions), None
        )
        if possible_preemption is not None:
            victims = describe_eviction(preemption_as_json(possible_preemption[0]), possible_preemption[1])
            lines.append(f"  Preemption could make room for one of these pods by evicting {victims}.")
    if placement.twins:
        duplicates = [f"{pod} (on {node})" for pod, node in placement.twins.items()]
        caveats["notes"].append(
            f"Some of these pod names already exist in the cluster: {abbreviate(duplicates, 4)}. "
            "kubedev counted the new pods in addition to the existing ones."
        )
    return [*lines, *caveat_lines(caveats)]


if __name__ == "__main__":
    sys.exit(main())
