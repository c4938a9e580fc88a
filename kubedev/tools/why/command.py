"""`kubedev why`: explain why a pod is Pending or was rejected by a kubelet."""

import argparse
import gc
import os
import sys
from collections.abc import Sequence
from typing import Any

from kubedev.api.field_reader import FieldError
from kubedev.console import Parser, is_terminal, json_line, report_error
from kubedev.tools.dump.dump import Dump, read_dump
from kubedev.tools.dump.scheduler_view import world_of
from kubedev.tools.dump.select_pods import Asked, all_waiting, asked_by_name, asked_in_manifest
from kubedev.tools.dump.sources import STANDARD_INPUT, DumpError, Progress
from kubedev.tools.why.report import answer
from kubedev.tools.why.text_report import lines_of

__all__ = ["main"]

NAME = "kubedev why"
KINDS = (
    "nodes,pods,namespaces,services,rc,rs,sts,pvc,pv,sc,"
    "csinodes,csidrivers,csistoragecapacities,pdb,priorityclasses"
)
EPILOG = f"""A dump is a saved copy of your cluster's objects, in JSON or YAML, optionally gzipped. To create one, run:

  kubectl get {KINDS} -A -o json > dump.json

If your pods use Dynamic Resource Allocation, add resourceslices,resourceclaims,deviceclasses to that list.
You can also pass a KubeSchedulerConfiguration, a KubeletConfiguration, a node's kubelet_internal_checkpoint,
or the output of `kubedev devices --json`.

If you don't name a pod, kubedev lists every pod that is waiting for a node or was rejected by one.
The command only reads the files you give it, and nothing leaves your machine.
To share a dump, run `kubedev anonymize` on it first.

exit status:
  0  every pod you asked about can be scheduled, or already has been
  1  at least one pod can't be scheduled, or was rejected
  2  the input can't be used"""
NO_NODES = "there are no nodes in the dump. Create it with `kubectl get nodes,pods -A -o json`."


def main(argv: Sequence[str] | None = None) -> int:
    """Explain, and return the exit status."""
    options = _parser().parse_args(argv)
    gc.disable()  # this short-lived process allocates many objects and frees few
    progress = Progress(is_terminal(2))
    try:
        files, name = _told_apart(options.arguments, bool(options.manifest))
        dump = read_dump(files, progress)
        progress.says("running the scheduler")
        asked = _asked(dump, name, options.manifest)
        if not (dump.nodes or dump.node_files or any(one.pod.phase == "Failed" for one in asked)):
            raise DumpError(NO_NODES)
        brief = not (name or options.manifest)
        world = world_of(dump, [one.pod for one in asked])
        found = answer(dump, world, asked, options.explain, brief, progress.says)
    except (DumpError, FieldError) as error:
        progress.clear()
        return report_error(NAME, str(error), 2)
    progress.clear()
    _print(found, options.json, brief, options.explain)
    gc.freeze()  # skip the final garbage collection at exit
    return 0 if all(pod["scheduled"] for pod in found["pods"]) else 1


def _parser() -> Parser:
    parser = Parser(
        NAME,
        usage=f"{NAME} [-h] [--json] [--explain] [-f FILE] DUMP [DUMP ...] [[NAMESPACE/]POD]",
        description="Explain why a pod is Pending or was rejected, and suggest how to fix it.",
        epilog=EPILOG,
        formatter_class=argparse.RawDescriptionHelpFormatter,
    )
    parser.add_argument(
        "arguments",
        nargs="+",
        metavar="DUMP",
        help="dump files (- for standard input), optionally followed by a pod name",
    )
    parser.add_argument(
        "-f",
        dest="manifest",
        metavar="FILE",
        help="explain the pods in a manifest that you haven't applied yet",
    )
    parser.add_argument(
        "--explain",
        action="store_true",
        help="also show the result for each node and the events that would requeue the pod",
    )
    parser.add_argument("--json", action="store_true", help="print JSON (see labs/docs/why-json.md)")
    return parser


def _told_apart(arguments: Sequence[str], has_manifest: bool) -> tuple[list[str], str]:
    """The dumps, and the pod's name: what is a file or - is a dump. Raises DumpError."""
    files = [one for one in arguments if one == STANDARD_INPUT or os.path.exists(one)]
    others = [one for one in arguments if one not in files]
    if not files:
        raise DumpError(
            f"file not found: {others[0]}. Create a dump with `kubectl get nodes,pods -A -o json`."
        )
    if len(others) > 1 or (others and has_manifest):
        raise DumpError(
            f"file not found: {others[0]}. Pass dump files, followed by either one pod name or -f FILE."
        )
    return files, others[0] if others else ""


def _asked(dump: Dump, name: str, manifest: str | None) -> list[Asked]:
    if manifest:
        return asked_in_manifest(dump, manifest)
    return [asked_by_name(dump, name)] if name else all_waiting(dump)


def _print(found: dict[str, Any], as_json: bool, listed: bool, explain: bool) -> None:
    if as_json:
        print(json_line(found, indent=2))
        return
    coloured = is_terminal(1) and not os.environ.get("NO_COLOR") and os.environ.get("TERM") != "dumb"
    for line in lines_of(found, coloured, listed, explain):
        print(line)


if __name__ == "__main__":
    sys.exit(main())
