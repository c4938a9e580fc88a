"""The full-screen terminal view of `kubedev kubelet`, with resources, pods, recent events and a command prompt."""

import os
import sys
import threading
from collections import deque
from collections.abc import Iterator, Sequence
from contextlib import contextmanager

from rich.console import Console, Group, RenderableType
from rich.live import Live
from rich.table import Table
from rich.text import Text

from kubedev.console import ShutdownHandler, escape_control_chars, json_line
from kubedev.kubelet.config_file import KubeletConfiguration
from kubedev.kubelet.kubelet import KubeletState
from kubedev.kubelet.pods import api_phase
from kubedev.tools.kubelet.json_lines import Line, capacity_line, device_lines
from kubedev.tools.kubelet.runner import KubeletTool

if sys.platform != "win32":
    import termios
    import tty

__all__ = ["edit_line", "render_screen", "run_on_terminal"]

RESTORE_SCREEN = b"\x1b[?1049l\x1b[?25h"  # Leaves the alternate screen and shows the cursor again.
MAX_DEVICES_SHOWN = 64  # The limit per resource, because thousands of devices wouldn't fit.


def run_on_terminal(
    directory: str,
    configuration: KubeletConfiguration,
    pod_resources: str | None = None,
    plugins_registry: str | None = None,
) -> None:
    """Run the kubelet with the full-screen view until it exits. Raises SocketDirectoryError."""
    log: deque[Line] = deque(maxlen=500)
    log.extend({"event": "note", "note": note} for note in configuration.notes)
    saved_settings = termios.tcgetattr(0)
    shutdown = ShutdownHandler()
    tool = KubeletTool(directory, 0, log.append, pod_resources, configuration.config, plugins_registry)

    def clean_up() -> None:
        tool.abandon()
        os.write(1, RESTORE_SCREEN)
        termios.tcsetattr(0, termios.TCSANOW, saved_settings)

    shutdown.set_callbacks(tool.end, clean_up)
    console = Console()
    typed_text = [""]

    def read_commands() -> None:
        for text, submitted in edit_line(read_keys(0)):
            typed_text[0] = "" if submitted else text
            if submitted and text.split() == ["quit"]:
                tool.end()
            elif submitted:
                tool.post(text)
        tool.end()  # The terminal was closed.

    def render() -> RenderableType:
        return render_screen(tool.state, list(log), typed_text[0], console.height)

    with cbreak_mode(0), Live(console=console, screen=True, get_renderable=render):
        threading.Thread(target=read_commands, daemon=True).start()
        tool.run()


def render_screen(state: KubeletState, log: Sequence[Line], command: str, height: int) -> RenderableType:
    """Render the whole screen for a terminal that is `height` lines tall."""
    tables = [_resources_table(state), _pods_table(state)]
    rows = sum(table.row_count for table in tables)
    log_height = max(height - rows - 12, 3)  # Borders, headings and the prompt take up about 12 lines.
    lines = [text for line in log[-log_height:] for text in _log_lines(line)]
    events = Text("\n".join(lines[-log_height:]), no_wrap=True, overflow="ellipsis")
    prompt = Text(f"> {command}_", style="bold")
    return Group(*tables, Text("Events", style="bold"), events, Text(), prompt)


def _resources_table(state: KubeletState) -> Table:
    table = Table(
        "Resource", "Plugin", "Capacity", "Allocatable", "Devices", title="kubedev kubelet", expand=True
    )
    counts = capacity_line(state)
    for line in device_lines(state):
        resource = line["resource"]
        table.add_row(
            Text(escape_control_chars(resource)),
            line["plugin"],
            str(counts["capacity"].get(resource, "-")),
            str(counts["allocatable"].get(resource, "-")),
            _devices_cell(line["devices"]),
        )
    return table


HEALTH_SYMBOLS = {"Unhealthy": ("✕", "red"), "not listed": ("?", "yellow")}
"""The symbol and the color for each health value other than Healthy."""


def _devices_cell(devices: Sequence[Line]) -> Text:
    text = Text()
    for device in devices[:MAX_DEVICES_SHOWN]:
        mark, style = HEALTH_SYMBOLS.get(device["health"], ("■" if device["pod"] else "□", ""))
        holder = device["pod"] or ("allocated, no pod" if "note" in device else "")
        text.append(
            escape_control_chars(f"{mark} {device['id'][:20]}{f'({holder})' if holder else ''} "), style
        )
    if len(devices) > MAX_DEVICES_SHOWN:
        text.append(f"and {len(devices) - MAX_DEVICES_SHOWN} more")
    return text


def _pods_table(state: KubeletState) -> Table:
    table = Table("Pod", "Phase", "Message", expand=True)
    for uid, record in state.pods.items():
        message = " ".join(filter(None, (record.reason, record.message)))
        table.add_row(Text(escape_control_chars(uid)), api_phase(record), Text(escape_control_chars(message)))
    return table


def _log_lines(line: Line) -> Iterator[str]:
    """Format a log entry as one line. The result of the `why` command gets extra lines for its details."""
    inline_fields = {
        name: value for name, value in line.items() if line["event"] != "why" or isinstance(value, str)
    }
    event = inline_fields.pop("event")
    yield f"{event}: {', '.join(f'{name}={_format_value(value)}' for name, value in inline_fields.items())}"
    if line["event"] == "why":
        for affinity in line["affinity"]:
            yield f"  affinity: {', '.join(f'{name}={_format_value(value)}' for name, value in affinity.items())}"
        for decision in line["devices"]:
            yield f"  {decision['resource']}: {decision['required']} required"
            for step in decision["steps"]:
                yield f"    {step['rule']}: {' '.join(step['taken']) or 'none'} taken. {step['why']}"


def _format_value(value: object) -> str:
    return escape_control_chars(value) if isinstance(value, str) else json_line(value)


def read_keys(descriptor: int) -> Iterator[str]:
    """Yield keyboard input as it arrives."""
    while data := os.read(descriptor, 64):
        yield data.decode(errors="ignore")


def edit_line(chunks: Iterator[str]) -> Iterator[tuple[str, bool]]:
    """Apply keystrokes to the command line. After each key, yield the line's text and whether it was submitted.

    Enter submits the line, and Backspace and Ctrl-U edit it. Ctrl-D on an empty line submits `quit`.
    """
    line = ""
    for key in (key for chunk in chunks for key in chunk):
        if key in "\r\n" or (key == "\x04" and not line):  # Ctrl-D
            yield "quit" if key == "\x04" else line, True
            line = ""
            continue
        if key in "\x7f\b":
            line = line[:-1]
        elif key == "\x15":  # Ctrl-U
            line = ""
        elif key.isprintable():
            line += key
        yield line, False


@contextmanager
def cbreak_mode(descriptor: int) -> Iterator[None]:
    """Put the terminal in cbreak mode, in which it delivers each key immediately and doesn't echo it."""
    saved_settings = termios.tcgetattr(descriptor)
    tty.setcbreak(descriptor)
    try:
        yield
    finally:
        termios.tcsetattr(descriptor, termios.TCSADRAIN, saved_settings)
