"""`kubedev plugin`: run the built-in device plugin, or a plugin class from a file, against any kubelet.

Slow imports are deferred so that the plugin starts serving quickly.
"""

import os
import runpy
import sys
import threading
from collections.abc import Iterator, Sequence
from typing import TYPE_CHECKING

from kubedev.api.field_errors import describe_exception
from kubedev.console import (
    Parser,
    ShutdownHandler,
    escape_control_chars,
    is_terminal,
    json_line,
    report_error,
    write,
)
from kubedev.core.custom_plugin import CustomPlugin
from kubedev.core.plugin import Plugin, from_custom_plugin, make_devices
from kubedev.wire.socket_dir import SocketDirectoryError, require_unix_sockets
from kubedev.wire.stdin import read_lines
from kubedev.wire.transport import PluginEvent

if TYPE_CHECKING:
    from kubedev.wire.processes.plugin_runner import PluginRunner

__all__ = ["main"]

KUBELET_SOCKET_PATH = "/var/lib/kubelet/device-plugins/kubelet.sock"
COMMANDS_HELP = (
    "The plugin reads these commands from standard input: unhealthy ID, healthy ID, set COUNT, stop"
)
MAX_QUEUED_COMMANDS = 100
"""How many commands can be queued before the plugin stops reading stdin."""


def main(argv: Sequence[str] | None = None) -> int:
    """Run a device plugin until it is stopped. Return 1 if the kubelet rejects it or it can't serve.

    Each `PluginEvent` is printed as a sentence on a terminal, and as a line of JSON otherwise.
    """
    parser = _parser()
    options = parser.parse_args(argv)
    for flag, value in (("--resource", options.resource), ("--kubelet-socket", options.kubelet_socket)):
        if not (value and value.isprintable()):
            parser.error(f"{flag}: expected a printable string, got {json_line(value)}")
    try:
        if options.file:
            plugin = _from_file(options.file)
        else:
            devices = make_devices(options.devices, options.numa)
            plugin = Plugin(options.resource, devices, numa=options.numa, host_device=os.devnull)
    except ValueError as error:
        parser.error(str(error))
    try:
        require_unix_sockets()
    except SocketDirectoryError as error:
        return report_error("kubedev plugin", str(error))
    from kubedev.wire.processes.plugin_runner import PluginRunner

    shutdown = ShutdownHandler()
    format_event = _as_sentence if is_terminal(1) else _as_json_line
    runner = PluginRunner(
        plugin,
        options.kubelet_socket,
        lambda event: write(format_event(event), lambda: shutdown.stop_requested),
        max_queued_commands=MAX_QUEUED_COMMANDS,
        polls_devices=plugin.custom is not None,
        restores_socket=True,
    )
    shutdown.set_callbacks(lambda: runner.post("stop"), runner.abandon)
    threading.Thread(target=_read_commands, args=(read_lines(0), runner), daemon=True).start()
    return runner.run()


def _parser() -> Parser:
    parser = Parser(
        "kubedev plugin",
        description=f"Run a device plugin that works with any kubelet. "
        f"By default, each of its devices is backed by /dev/null. {COMMANDS_HELP}.",
    )
    parser.add_argument(
        "file",
        nargs="?",
        help="a Python file with your own plugin class (see lab 14). kubedev asks the class for its devices "
        "every second. Use FILE:NAME if the file has several classes",
    )
    parser.add_argument(
        "--resource", default="example.com/gpu", help="the resource name (default: %(default)s)"
    )
    parser.add_argument(
        "--devices", type=int, default=1, help="the number of devices, named d0, d1 and so on (default: 1)"
    )
    parser.add_argument(
        "--numa",
        type=int,
        default=0,
        help="the number of NUMA nodes to spread the devices over (default: none)",
    )
    parser.add_argument(
        "--kubelet-socket",
        default=KUBELET_SOCKET_PATH,
        help="the kubelet's registration socket (default: %(default)s)",
    )
    return parser


def _from_file(location: str) -> Plugin:
    """Load the plugin class from `FILE` or `FILE:NAME`. Raises ValueError unless exactly one class matches.

    A class matches if it is defined in the file and has a `resource` attribute. Without `NAME`, a class is skipped if
    another class in the file inherits from it.
    """
    drive, rest = os.path.splitdrive(location)
    file, _, class_name = rest.partition(":")
    path = drive + file
    try:
        namespace = runpy.run_path(path)
    except Exception as error:
        raise ValueError(f"{path}: {describe_exception(error)}") from None
    classes = {
        name: value
        for name, value in namespace.items()
        if isinstance(value, type) and value.__module__ == namespace["__name__"] and class_name in ("", name)
    }
    base_classes = {base for cls in classes.values() for base in cls.__mro__[1:]}
    plugins = [cls for cls in classes.values() if getattr(cls, "resource", "") and cls not in base_classes]
    if not plugins:
        wanted = f"class named {class_name!r}" if class_name else "class"
        raise ValueError(
            f"{path} has no {wanted} with a `resource` attribute. "
            'A plugin class needs one, such as resource = "example.com/gpu"'
        )
    if len(plugins) > 1:
        names = ", ".join(cls.__name__ for cls in plugins)
        raise ValueError(f"{path} has several plugin classes: {names}. Use {path}:NAME to choose one")
    return from_custom_plugin(CustomPlugin(plugins[0]))


def _read_commands(lines: Iterator[str], runner: "PluginRunner") -> None:
    for line in lines:
        if line.strip():
            runner.post(line, wait=True)


def _as_json_line(event: PluginEvent) -> str:
    return json_line(event.fields())


def _as_sentence(event: PluginEvent) -> str:
    match event.event:
        case "changed":
            text = f"Sent a new device list ({event.healthy} of {event.devices} healthy)."
        case "away":
            text = f"Waiting for a kubelet: {event.error}"
        case "serving":
            text = f"Serving on {event.socket}."
        case "registered":
            text = "Registered with the kubelet."
        case "refused":
            text = f"The kubelet rejected the plugin: {event.error}"
        case "stopped":
            text = "Stopped."
        case _:
            text = f"Error: {event.error}"
    return escape_control_chars(text)


if __name__ == "__main__":
    sys.exit(main())
