"""`kubedev kubelet`: run the kubelet's device manager on its own, so that you can test any device plugin."""

import argparse
import sys
import threading
from collections.abc import Sequence

from kubedev.console import Parser, ShutdownHandler, is_terminal, json_line, report_error, write
from kubedev.kubelet.config_file import KubeletConfiguration, KubeletConfigurationError
from kubedev.tools.kubelet.flags import MAX_NUMA_NODES, add_flags, configuration_from_flags
from kubedev.tools.kubelet.json_lines import Line
from kubedev.tools.kubelet.runner import USAGE, KubeletTool
from kubedev.wire.socket_dir import SocketDirectoryError, require_unix_sockets
from kubedev.wire.stdin import read_lines

__all__ = ["main"]


def main(argv: Sequence[str] | None = None) -> int:
    """Run the kubelet until it gets the `quit` command or a signal. Return 1 if it can't start.

    The output is a full-screen view on a terminal, and lines of JSON otherwise.
    """
    parser = Parser(
        "kubedev kubelet",
        description="Run the kubelet's device manager in a directory, so that you can try a real\n"
        "device plugin without a cluster.",
        epilog="\n".join(
            ["commands on standard input:", *(f"  {c:<38}{description}" for c, description in USAGE.items())]
        ),
        formatter_class=argparse.RawDescriptionHelpFormatter,
    )
    parser.add_argument(
        "--dir",
        required=True,
        help="the directory for kubelet.sock and the plugins' sockets (created if needed)",
    )
    add_flags(parser)
    parser.add_argument(
        "--pod-resources",
        metavar="PATH",
        help="where to serve the PodResources API (default: DIR/pod-resources/kubelet.sock)",
    )
    parser.add_argument(
        "--plugins-registry",
        metavar="PATH",
        help="the directory to watch for plugins that register through GetInfo (default: DIR/plugins_registry)",
    )
    options = parser.parse_args(argv)
    if not 0 <= options.numa <= MAX_NUMA_NODES:
        parser.error(f"--numa: expected 0 to {MAX_NUMA_NODES} NUMA nodes, got {options.numa}")
    for flag, value in (
        ("--dir", options.dir),
        ("--pod-resources", options.pod_resources),
        ("--plugins-registry", options.plugins_registry),
    ):
        if value == "":
            parser.error(f"{flag}: expected a path, got an empty string")
    try:
        require_unix_sockets()
        configuration = configuration_from_flags(options)
        if is_terminal(0) and is_terminal(1):
            from kubedev.tools.kubelet.terminal_view import run_on_terminal

            run_on_terminal(options.dir, configuration, options.pod_resources, options.plugins_registry)
        else:
            _run_with_json_output(options.dir, configuration, options.pod_resources, options.plugins_registry)
    except (SocketDirectoryError, KubeletConfigurationError) as error:
        return report_error("kubedev kubelet", str(error))
    return 0


def _run_with_json_output(
    directory: str,
    configuration: KubeletConfiguration,
    pod_resources: str | None,
    plugins_registry: str | None,
) -> None:
    shutdown = ShutdownHandler()

    def print_line(line: Line) -> None:
        write(json_line(line), lambda: shutdown.stop_requested)

    for note in configuration.notes:
        print_line({"event": "note", "note": note})
    tool = KubeletTool(directory, 0, print_line, pod_resources, configuration.config, plugins_registry)
    shutdown.set_callbacks(tool.end, tool.abandon)

    def read_commands() -> None:
        for line in read_lines(0):
            tool.post(line)

    threading.Thread(target=read_commands, daemon=True).start()
    tool.run()


if __name__ == "__main__":
    sys.exit(main())
