"""Define the command-line options that `kubedev why` and `kubedev place` share, and load the cluster to analyze.

`why` explains why a pod is Pending, and `place` predicts where new pods would be scheduled.
"""

import argparse
from collections.abc import Mapping, Sequence
from typing import TYPE_CHECKING

from kubedev.api.versions import VERSIONS, Version, find_version
from kubedev.tools.dump.detect_version import choose_rules
from kubedev.tools.dump.dump import read_dump
from kubedev.tools.dump.kinds import DRA_RESOURCES, DUMP_COMMAND, Kind
from kubedev.tools.dump.scheduler_view import LoadedCluster
from kubedev.tools.dump.sources import STANDARD_INPUT, DumpError, Progress, Source

if TYPE_CHECKING:
    from kubedev.tools.dump.live import Kubectl

__all__ = ["DUMP_HELP", "NO_NODES", "add_shared_options", "exit_status", "load_cluster"]

NO_NODES = f"there are no nodes in the dump. Use --live, or create a complete dump with: {DUMP_COMMAND}"
DUMP_HELP = f"""With --live, kubedev runs your kubectl to read the cluster, and changes nothing. Otherwise, it only
reads the files that you give it. A dump is a saved copy of your cluster's objects. To create one, run:

  {DUMP_COMMAND}

If your cluster uses Dynamic Resource Allocation, add these to the list:

  {DRA_RESOURCES}

--live fetches all of these kinds."""


def add_shared_options(parser: argparse.ArgumentParser, manifest_help: str, manifest_required: bool) -> None:
    """Add the options for input, output and --live."""
    add = parser.add_argument
    add(
        "-f",
        "--filename",
        dest="manifests",
        action="append",
        default=[],
        required=manifest_required,
        metavar="FILE",
        help=f"{manifest_help} (a file, a folder, or - for standard input; can be repeated)",
    )
    add("-R", "--recursive", action="store_true", help="also read the subfolders of each -f folder")
    add(
        "-n", "--namespace", default="", help="the namespace of the pod, or of -f objects that don't name one"
    )
    add("--json", action="store_true", help="print JSON (see labs/docs/why-json.md)")
    add("--strict", action="store_true", help="exit with status 2 if kubedev can't be sure of the result")
    add(
        "--kubernetes-version",
        type=parse_version_option,
        metavar="VERSION",
        help=f"use this version's rules instead of detecting the version ({', '.join(VERSIONS)})",
    )
    add("--live", action="store_true", help="read the cluster with kubectl instead of from a dump")
    add("--context", help="with --live, the kubeconfig context to use")
    add("--kubeconfig", metavar="FILE", help="with --live, the kubeconfig file to use")
    add(
        "--server-dry-run",
        action="store_true",
        help="with --live and -f, let the API server check the pods in a dry run (needs the right to create pods)",
    )


def parse_version_option(text: str) -> Version:
    """Parse the value of --kubernetes-version for argparse."""
    try:
        return find_version(text)
    except ValueError as error:
        raise argparse.ArgumentTypeError(str(error)) from None


def dry_run_server(options: argparse.Namespace) -> "Kubectl | None":
    """Return the kubectl that sends the pods from -f to the API server, if the user asked for that."""
    if not options.server_dry_run:
        return None
    from kubedev.tools.dump.live import Kubectl

    return Kubectl(options.context, options.kubeconfig)


def load_cluster(
    options: argparse.Namespace,
    files: Sequence[str],
    progress: Progress,
    more_kinds: Mapping[str, Kind] | None = None,
) -> LoadedCluster:
    """Read the dump files and, with --live, also fetch the cluster's objects. Raises DumpError."""
    if [*files, *options.manifests].count(STANDARD_INPUT) > 1:
        raise DumpError("standard input (-) can only be read once. Save one of the inputs in a file.")
    for name in ("context", "kubeconfig"):
        if getattr(options, name) is not None and not options.live:
            raise DumpError(f"--{name} only applies with --live")
        if getattr(options, name) == "":  # kubectl would silently use the default cluster
            raise DumpError(f"--{name} is empty")
    if getattr(options, "server_dry_run", False) and not (options.live and options.manifests):
        raise DumpError("--server-dry-run only applies with both --live and -f")
    if not options.live:
        if not files:
            raise DumpError("pass a dump, or use --live to read the cluster with kubectl")
        dump = read_dump(files, progress)
        return LoadedCluster(dump, choose_rules(dump, options.kubernetes_version), options.namespace)

    from kubedev.tools.dump.live import Kubectl, fetch_cluster  # subprocess is slow to import

    progress.show("running kubectl")
    live = fetch_cluster(Kubectl(options.context, options.kubeconfig), options.namespace, more_kinds)
    fetched = [
        Source(f"kubectl's {kind} list", result.data)
        for kind, result in live.kubectl_results.items()
        if result.data
    ]
    dump = read_dump([*fetched, *files], progress)
    if not dump.nodes and not options.manifests:
        raise DumpError("the cluster has no nodes, so no pod can be scheduled")
    serves_dra = live.kubectl_results["ResourceClaim"].served
    rules = choose_rules(dump, options.kubernetes_version, live.version, serves_dra)
    return LoadedCluster(dump, rules, live.namespace, live.kubectl_results)


def exit_status(certain: bool, all_scheduled: bool, strict: bool) -> int:
    """Return the command's exit status, which is 0 if every pod can be scheduled and 1 if not.

    With --strict, the status is 2 instead whenever kubedev can't be sure of the result.
    """
    if strict and not certain:
        return 2
    return 0 if all_scheduled else 1
