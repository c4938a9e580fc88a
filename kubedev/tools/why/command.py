"""`kubedev why`: explain why a pod is Pending or was rejected by a kubelet.

The command reads a dump, which is a saved copy of a cluster's objects. With --live, the objects come from kubectl
instead.

If the user names a pod or passes -f, the command prints a full report. Otherwise, it prints a brief report, which
lists every waiting pod without searching for fixes.
"""

import argparse
import gc
import os
import sys
from collections.abc import Sequence
from difflib import get_close_matches
from typing import Any

from kubedev.api.field_reader import FieldError
from kubedev.console import (
    Parser,
    describe_error,
    flush_stdout,
    is_terminal,
    json_line,
    report_error,
    setup_streams,
)
from kubedev.tools.dump.scheduler_view import LoadedCluster
from kubedev.tools.dump.select_pods import SelectedPod, all_waiting, select_by_name, select_in_manifests
from kubedev.tools.dump.sources import STANDARD_INPUT, DumpError, Progress
from kubedev.tools.why._workloads import POD_PREFIXES, kind_named, kinds_to_fetch, select_workload
from kubedev.tools.why.options import (
    DUMP_HELP,
    NO_NODES,
    add_shared_options,
    dry_run_server,
    exit_status,
    load_cluster,
)
from kubedev.tools.why.report import build_report
from kubedev.tools.why.text_report import format_report

__all__ = ["kubectl_plugin", "main"]

NAME, PLUGIN_NAME = "kubedev why", "kubectl why"
EPILOG = f"""{DUMP_HELP}

You can also pass a KubeSchedulerConfiguration, a KubeletConfiguration, a node's kubelet_internal_checkpoint,
or the output of `kubedev devices --json`. To share a dump, run `kubedev anonymize` on it first.

If you don't name a pod, kubedev lists every pod that is waiting for a node or was rejected by one.
`kubectl why POD` is short for `kubedev why --live POD`.

exit status:
  0  every pod you asked about can be scheduled, or already has been
  1  at least one pod can't be scheduled or was rejected, or the workload can't create its pods
  2  the input can't be used or, with --strict, kubedev can't be sure of the result"""


def main(argv: Sequence[str] | None = None) -> int:
    """Run `kubedev why`, and return the exit status."""
    return _run(_parser(NAME), argv)


def kubectl_plugin() -> int:
    """Run `kubectl why`. kubectl finds this command on the PATH under the name `kubectl-why`."""
    setup_streams()
    parser = _parser(PLUGIN_NAME)
    parser.set_defaults(live=True)
    try:
        code = _run(parser, None)
    except BrokenPipeError:  # as in `kubectl why POD | head`
        code = 1
    except OSError as error:
        code = report_error(PLUGIN_NAME, describe_error(error), 2)
    return flush_stdout(PLUGIN_NAME, code)


def _run(parser: Parser, argv: Sequence[str] | None) -> int:
    options = parser.parse_intermixed_args(argv)
    gc.disable()  # this short-lived process allocates many objects and frees few
    progress = Progress(is_terminal(2))
    try:
        files, name = _split_arguments(options)
        cluster = load_cluster(options, files, progress, kinds_to_fetch(name))
        progress.show("running the scheduler")
        namespace = "" if options.all_namespaces else cluster.namespace
        workload = select_workload(
            cluster, name, namespace, prefer_pod=options.namespace in ("", name.partition("/")[0])
        )
        selected, dump = workload.pods if workload else _select_pods(cluster, name, options), cluster.dump
        if not (dump.nodes or dump.node_files or any(one.pod.phase == "Failed" for one in selected)):
            raise DumpError(NO_NODES)
        brief = not (name or options.manifests)
        view = cluster.scheduler_view(one.pod for one in selected)
        report = build_report(dump, view, selected, options.explain, brief, progress.show, namespace)
    except (DumpError, FieldError) as error:
        progress.clear()
        return report_error(parser.prog, str(error), 2)
    progress.clear()
    if brief:
        _note_namespace_scope(report, cluster, options.all_namespaces)
    if workload:
        workload.add_to(report)
    _print(report, options.json, brief, options.explain)
    gc.freeze()  # skip the final garbage collection at exit
    is_blocked = workload is not None and workload.summary["blocked_by"]
    all_scheduled = not is_blocked and all(pod["scheduled"] for pod in report["pods"])
    return exit_status(report["certain"], all_scheduled, options.strict)


def _parser(name: str) -> Parser:
    pod = "[[NAMESPACE/]POD | TYPE/NAME | -f FILE]"
    usage = f"{name} [options] DUMP [DUMP ...] {pod}\n       {name} [options] --live {pod}"
    parser = Parser(
        name,
        usage=usage if name == NAME else f"{name} [options] {pod}",
        description="Explain why a pod is Pending or was rejected, and suggest how to fix it.",
        epilog=EPILOG,
        formatter_class=argparse.RawDescriptionHelpFormatter,
    )
    parser.add_argument(
        "arguments",
        nargs="*",
        metavar="DUMP",
        help="dump files or folders (- for standard input), optionally followed by a pod or a workload (job/NAME)",
    )
    add_shared_options(parser, "explain the pods in a manifest that you haven't applied yet", False)
    parser.add_argument(
        "-A",
        "--all-namespaces",
        action="store_true",
        help="with --live, look in every namespace instead of the current one",
    )
    parser.add_argument(
        "--explain",
        action="store_true",
        help="also show the result for each node and the events that would requeue the pod",
    )
    return parser


def _split_arguments(options: argparse.Namespace) -> tuple[list[str], str]:
    """Split the positional arguments into dump files and a pod name, which may be empty. Raises DumpError."""
    arguments = options.arguments
    if options.live and arguments[:1] and arguments[0] in POD_PREFIXES and len(arguments) == 2:
        arguments = arguments[1:]  # `kubectl why pod NAME`, by analogy with `kubectl describe`
    elif (
        options.live and len(arguments) == 2 and kind_named(arguments[0]) and not os.path.isfile(arguments[0])
    ):
        arguments = ["/".join(arguments)]  # `kubectl why job NAME`
    files = [one for one in arguments if one == STANDARD_INPUT or os.path.exists(one)]
    # A pod often has the same name as a local folder. With --live, treat a final name without a slash as the pod.
    last = arguments[-1] if arguments else ""
    if options.live and not options.manifests and os.path.isdir(last) and os.sep not in last:
        files.remove(last)
    non_files = [one for one in arguments if one not in files]
    if non_files and not files and not options.live:
        raise DumpError(
            f"file not found: {non_files[0]}. Pass a dump, or use --live to read the cluster with kubectl."
        )
    if len(non_files) > 1 or (non_files and options.manifests):
        raise DumpError(
            f"file not found: {non_files[0]}. Pass dump files, followed by either one pod name or -f FILE."
        )
    return files, non_files[0] if non_files else ""


def _select_pods(cluster: LoadedCluster, name: str, options: argparse.Namespace) -> list[SelectedPod]:
    """Return the pods that the user asked about. Raises DumpError."""
    dump = cluster.dump
    if options.manifests:
        return select_in_manifests(
            dump, options.manifests, options.recursive, cluster.namespace, dry_run_server(options)
        )
    namespace = "" if options.all_namespaces else cluster.namespace
    if not name:
        return [one for one in all_waiting(dump) if namespace in ("", one.pod.namespace)]
    prefix, slash, rest = name.partition("/")
    if slash and prefix.lower() in POD_PREFIXES and name not in dump.pods:
        name = rest
    elif slash and options.namespace not in ("", prefix):
        raise DumpError(
            f"{name} is in a different namespace than --namespace={options.namespace}. Leave out one of the two. "
            f"If {prefix} is a kind, it isn't a workload that has pods in the input."
        )
    key = f"{namespace}/{name}" if namespace and "/" not in name else name
    if options.live and "/" in key and key not in dump.pods:
        keys = {pod.name: other for other, pod in dump.pods.items()}
        similar = [keys[one] for one in get_close_matches(key.partition("/")[2], keys, 2)]
        hint = f" Did you mean {' or '.join(similar)}?" if similar else ""
        if (problem := cluster.kubectl_results["Pod"].problem) and not key.startswith(
            f"{cluster.namespace}/"
        ):
            hint = f" kubectl couldn't list all pods ({problem}), so select the pod's namespace with -n."
        raise DumpError(f"pod {key} not found.{hint}")
    return [select_by_name(dump, key, namespace, options.live)]


def _note_namespace_scope(report: dict[str, Any], cluster: LoadedCluster, all_namespaces: bool) -> None:
    """Add a sentence to a brief report if it doesn't cover every namespace."""
    pods = cluster.kubectl_results.get("Pod")
    if cluster.namespace and not all_namespaces:
        report["notes"].append(
            f"This list covers namespace {cluster.namespace}. Add -A to see all namespaces."
        )
    elif pods is not None and pods.problem:
        report["uncertain"].append(
            f"This list is incomplete, because kubectl couldn't list all pods ({pods.problem})."
        )
        report["certain"] = False


def _print(report: dict[str, Any], as_json: bool, brief: bool, explain: bool) -> None:
    if as_json:
        print(json_line(report, indent=2))
        return
    colored = is_terminal(1) and not os.environ.get("NO_COLOR") and os.environ.get("TERM") != "dumb"
    for line in format_report(report, colored, brief, explain):
        print(line)


if __name__ == "__main__":
    sys.exit(main())
