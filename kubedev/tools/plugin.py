"""`kubedev plugin`: a real device plugin, for any kubelet; with a file, the plugin that a class in it describes.

Little is imported before it serves, so that it is there soon.
"""

import runpy
import sys
import threading
from collections.abc import Iterator, Sequence
from typing import TYPE_CHECKING

from kubedev.api.field_errors import told
from kubedev.console import (
    Parser,
    ShutdownHandler,
    escape_control_chars,
    is_terminal,
    json_line,
    report_error,
    write,
)
from kubedev.core.custom_plugin import OwnPlugin
from kubedev.core.plugin import Plugin, make_devices, own_plugin
from kubedev.wire.socket_dir import SocketDirectoryError, require_unix_sockets
from kubedev.wire.stdin import read_lines
from kubedev.wire.transport import PluginEvent

if TYPE_CHECKING:
    from kubedev.wire.processes.plugin_runner import PluginRunner

__all__ = ["main"]

KUBELET_SOCKET_PATH = "/var/lib/kubelet/device-plugins/kubelet.sock"
COMMANDS = "commands on standard input: unhealthy ID, healthy ID, set COUNT, stop"
AHEAD = 100
"""So many commands may wait; who sends more has to wait too."""


def main(argv: Sequence[str] | None = None) -> int:
    """Run a device plugin until it is stopped; the exit code is 1 where the kubelet refused it.

    Prints what happens: sentences on a terminal, elsewhere one JSON object a line (transport.PluginEvent).
    """
    parser = _parser()
    options = parser.parse_args(argv)
    for flag, value in (("--resource", options.resource), ("--kubelet-socket", options.kubelet_socket)):
        if not (value and value.isprintable()):
            parser.error(f"{flag}: expected a text that can be printed, got {json_line(value)}")
    try:
        if options.file:
            plugin = _from_file(options.file)
        else:
            devices = make_devices(options.devices, options.numa)
            plugin = Plugin(options.resource, devices, numa=options.numa)
    except ValueError as error:
        parser.error(str(error))
    try:
        require_unix_sockets()
    except SocketDirectoryError as error:
        return report_error("kubedev plugin", str(error))
    from kubedev.wire.processes.plugin_runner import PluginRunner

    ending = ShutdownHandler()
    say = _sentence if is_terminal(1) else _line
    runner = PluginRunner(
        plugin,
        options.kubelet_socket,
        lambda event: write(say(event), lambda: ending.asked),
        ahead=AHEAD,
        looks=plugin.own is not None,
    )
    ending.of(lambda: runner.post("stop"), runner.abandon)
    threading.Thread(target=_read_commands, args=(read_lines(0), runner), daemon=True).start()
    return runner.run()


def _parser() -> Parser:
    parser = Parser("kubedev plugin", description=f"A device plugin for any kubelet; {COMMANDS}.")
    parser.add_argument(
        "file",
        nargs="?",
        help="a Python file with a class that is the plugin (lab 14); FILE:NAME where it has several. Its resource "
        "and its list count then, asked for every second",
    )
    parser.add_argument("--resource", default="example.com/gpu", help="what it serves (default: %(default)s)")
    parser.add_argument("--devices", type=int, default=1, help="how many devices, d0 and on (default: 1)")
    parser.add_argument("--numa", type=int, default=0, help="NUMA nodes they are spread over (default: none)")
    parser.add_argument("--kubelet-socket", default=KUBELET_SOCKET_PATH, help="default: %(default)s")
    return parser


def _from_file(where: str) -> Plugin:
    """The plugin that a class in a file describes. Raises ValueError where there is none, or more than one."""
    path, _, wanted = where.partition(":")
    try:
        found = runpy.run_path(path)
    except Exception as error:
        raise ValueError(f"{path}: {told(error)}") from None
    classes = {
        name: value
        for name, value in found.items()
        if isinstance(value, type) and value.__module__ == found["__name__"] and wanted in ("", name)
    }
    of_others = {base for each in classes.values() for base in each.__mro__[1:]}
    plugins = [each for each in classes.values() if getattr(each, "resource", "") and each not in of_others]
    if len(plugins) != 1:
        names = ", ".join(each.__name__ for each in plugins) or "none"
        raise ValueError(f"{path}: expected one class with a resource, got {names}; name one as {path}:NAME")
    return own_plugin(OwnPlugin(plugins[0]))


def _read_commands(lines: Iterator[str], runner: "PluginRunner") -> None:
    for line in lines:
        if line.strip():
            runner.post(line, wait=True)


def _line(event: PluginEvent) -> str:
    return json_line(event.fields())


def _sentence(event: PluginEvent) -> str:
    match event.event:
        case "changed":
            text = f"lists {event.devices} devices, {event.healthy} of them healthy"
        case "away":
            text = f"waits for a kubelet ({event.error})"
        case _:
            text = " ".join(part for part in (event.event, event.socket, event.error) if part)
    return escape_control_chars(text)


if __name__ == "__main__":
    sys.exit(main())
