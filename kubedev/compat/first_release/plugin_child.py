"""Support `kubedev plugin --child`, which reads its plugin from the first line of standard input."""

import argparse
import json
import sys
import threading

from kubedev.api.messages import Device, DevicePluginOptions
from kubedev.core.plugin import Plugin
from kubedev.wire.stdin import read_lines


def run(options: argparse.Namespace) -> int:
    """Run the plugin until standard input ends. Return the exit code."""
    from kubedev.wire.processes.plugin_runner import PluginRunner

    lines = read_lines(0)
    try:
        sent = json.loads(next(lines, ""))
        devices = tuple(Device(id_, health, nodes and tuple(nodes)) for id_, health, nodes in sent["devices"])
        plugin = Plugin(sent["resource"], devices, DevicePluginOptions(*sent["options"]))
        version = sent["version"]
    except (ValueError, KeyError, TypeError):
        expected = "a JSON object with resource, devices, options, and version"
        print(f"kubedev plugin: the first line of standard input must be {expected}", file=sys.stderr)
        return 2
    runner = PluginRunner(
        plugin, options.kubelet_socket, lambda event: print(json.dumps(event.fields()), flush=True), version
    )

    def forward_commands() -> None:
        for line in filter(str.strip, lines):
            runner.post(line)
        runner.post("stop")

    threading.Thread(target=forward_commands, daemon=True).start()
    return runner.run()
