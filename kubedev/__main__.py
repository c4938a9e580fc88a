"""The entry point for `kubedev COMMAND ...`. To start quickly, it imports only the requested command's module."""

import signal
import sys

if __name__ == "__main__" or sys.argv[0].endswith("kubedev"):
    # Exit without a traceback if the user presses Ctrl-C during the imports below.
    signal.signal(signal.SIGINT, signal.SIG_DFL)

import argparse
import importlib
from collections.abc import Sequence

from kubedev import KUBERNETES_VERSION, __version__
from kubedev._missing import install_advice
from kubedev.console import (
    Parser,
    current_directory_exists,
    describe_error,
    flush_stdout,
    report_error,
    setup_streams,
)

__all__ = ["main"]

NO_DIRECTORY = "the current directory no longer exists. Change to another directory and try again"

# For each command: the module whose main(argv) runs it, and the summary that --help shows.
COMMANDS = {
    "lab": ("kubedev.tools.lab", "open a lab in JupyterLab"),
    "run": ("kubedev.tools.run", "run labs without a browser and report any that fail"),
    "kubelet": (
        "kubedev.tools.kubelet.command",
        "run a simulated kubelet that a real device plugin can register with",
    ),
    "plugin": ("kubedev.tools.plugin", "run a sample device plugin that works with any kubelet"),
    "check-plugin": ("kubedev.tools.check_plugin.command", "test a device plugin without a cluster"),
    "devices": ("kubedev.tools.devices", "show which containers hold a node's devices, by NUMA node"),
    "why": (
        "kubedev.tools.why.command",
        "explain why a pod is Pending or was rejected, using a dump of the cluster",
    ),
    "place": (
        "kubedev.tools.place",
        "show where a batch of new pods would land on your cluster's nodes",
    ),
    "anonymize": ("kubedev.tools.anonymize", "anonymize a cluster dump so that you can share it"),
    "reset": ("kubedev.tools.reset", "restore the original labs and delete your saved answers"),
    "progress": ("kubedev.tools.progress", "show your results for the questions and exercises"),
    "course": (
        "kubedev.tools.course_page",
        "list the labs with their durations and prerequisites, and suggest teaching plans",
    ),
    "slides": ("kubedev.tools.slides.command", "turn labs into slides"),
    "site": ("kubedev.tools.site.command", "build the course as a static website"),
}


def main(argv: Sequence[str] | None = None) -> int:
    """Run the command that `argv` names, and return its exit status. `argv` defaults to `sys.argv[1:]`."""
    if argv is None:
        setup_streams()
    try:
        code = _run(argv)
    except SystemExit as exit_request:  # The parser has printed its help or a usage error.
        sys.exit(flush_stdout("kubedev", exit_request.code if isinstance(exit_request.code, int) else 0))
    except OSError as error:
        code = report_error("kubedev", describe_error(error) if current_directory_exists() else NO_DIRECTORY)
    return flush_stdout("kubedev", code)


def _run(argv: Sequence[str] | None) -> int:
    options = _parser().parse_args(argv)
    module, _ = COMMANDS[options.command]
    try:
        return int(importlib.import_module(module).main(options.arguments))
    except ModuleNotFoundError as error:
        library = (error.name or "kubedev").partition(".")[0]
        if library == "kubedev":
            raise
        print(_missing_package_message(options.command, library), file=sys.stderr)
        return 2


def _missing_package_message(command: str, name: str) -> str:
    if name == "grpc" and sys.platform == "win32":  # Installing it wouldn't help.
        return f"kubedev {command} needs gRPC over Unix sockets, so it doesn't run on Windows."
    message = f"kubedev {command} needs {name}, which isn't installed. {install_advice(name)}"
    if name == "grpc":
        message += (
            " You can't install gRPC in a browser, but you can still run the labs there, "
            "because their in-memory transport works without it."
        )
    return message


def _parser() -> Parser:
    parser = Parser(
        "kubedev",
        description="An interactive course on how Kubernetes manages devices,\n"
        "with tools for real device plugins, kubelets and clusters.",
        epilog="commands:\n"
        + "\n".join(f"  {name:<12} {summary}" for name, (_, summary) in COMMANDS.items()),
        formatter_class=argparse.RawDescriptionHelpFormatter,
    )
    version = f"kubedev {__version__}, behaves like Kubernetes {KUBERNETES_VERSION}"
    parser.add_argument("--version", action="version", version=version)
    parser.add_argument(
        "command",
        choices=COMMANDS,
        metavar="COMMAND",
        help="the command to run; see `kubedev COMMAND --help` for details",
    )
    parser.add_argument(
        "arguments", nargs=argparse.REMAINDER, metavar="...", help="the command's own arguments"
    )
    return parser


if __name__ == "__main__":
    sys.exit(main())
