"""The command-line options of `kubedev check-plugin`."""

import argparse
import math
import textwrap
from collections.abc import Sequence
from dataclasses import replace

from kubedev.console import Parser
from kubedev.deviceplugin.checks import CHECKS
from kubedev.deviceplugin.checks.observations import DEFAULT_LIMITS, Limits

__all__ = ["NAME", "limits_from", "parse_options"]

NAME = "kubedev check-plugin"
MIN_ALLOCATIONS = 5
MAX_TIMEOUT = 86_400
_CHECK_IDS = [check.key for check in CHECKS]

_DESCRIPTION = """\
Test a device plugin, written in any language, without a cluster. This command
acts as the kubelet. It starts your plugin, allocates its devices, simulates a
kubelet restart, and finally sends the plugin SIGTERM."""

_EPILOG = f"""\
placeholders in COMMAND:
  {{dir}}       the socket directory
  {{socket}}    the path of kubelet.sock
  {{registry}}  the plugins_registry directory

examples:
  {NAME} --resource example.com/gpu -- ./plugin --dir {{dir}}
  {NAME} --resource example.com/gpu --isolate -- ./plugin

exit status:
  0  a device was allocated and no check failed (warnings are fine)
  1  a check failed
  2  the plugin couldn't be tested, for example because it has no healthy device

checks:
{textwrap.fill(", ".join(_CHECK_IDS), 80, initial_indent="  ", subsequent_indent="  ", break_on_hyphens=False)}"""


def parse_options(arguments: Sequence[str]) -> argparse.Namespace:
    """Parse the arguments, or exit with status 2. Everything after `--` is stored in `options.command`."""
    split = arguments.index("--") if "--" in arguments else len(arguments)
    parser = _parser()
    options = parser.parse_args(arguments[:split])
    options.command = list(arguments[split + 1 :])
    if bool(options.command) == bool(options.running):
        parser.error("expected either -- COMMAND ..., which starts the plugin, or --running DIR")
    if not options.resource:
        parser.error(
            "--resource is required. Pass the name that the plugin registers, such as example.com/gpu"
        )
    if options.isolate and options.running:
        parser.error("--isolate can't be used with --running, because --isolate has to start the plugin")
    if options.registry is not None and not options.running:
        parser.error(
            "--registry only works with --running. With -- COMMAND, put {registry} in the command or use --isolate"
        )
    if options.recover_command and not options.health_command:
        parser.error("--recover-command also needs --health-command")
    return options


def limits_from(options: argparse.Namespace) -> Limits:
    """Return the timeouts and the settings of the memory leak check, based on --timeout and --allocations."""
    limits = DEFAULT_LIMITS if options.timeout is None else DEFAULT_LIMITS.with_timeout(options.timeout)
    if options.allocations is None:
        return limits
    return replace(limits, allocations=options.allocations, slow_allocate=math.inf)


def _parser() -> Parser:
    parser = Parser(
        NAME,
        usage=f"{NAME} --resource NAME [OPTIONS] (-- COMMAND ... | --running DIR)",
        description=_DESCRIPTION,
        epilog=_EPILOG,
        formatter_class=argparse.RawDescriptionHelpFormatter,
    )
    add = parser.add_argument
    add("--resource", metavar="NAME", help="the resource that the plugin registers, such as example.com/gpu")
    add(
        "--isolate",
        action="store_true",
        help="give the plugin a private /var/lib/kubelet, for plugins that hard-code it (Linux, no root needed)",
    )
    add(
        "--running",
        metavar="DIR",
        help="test a plugin that is already running and uses this socket directory",
    )
    add("--registry", metavar="DIR", help="with --running, also watch this plugins_registry directory")
    add(
        "--allow",
        metavar="CHECK",
        type=_parse_check_ids,
        action="extend",
        default=[],
        help="accept a failure of this check (repeat the option, or separate checks with commas)",
    )
    add(
        "--health-command",
        metavar="COMMAND",
        type=_parse_shell_command,
        help="a shell command that makes a device fail; $DEVICE_ID is set to the device that it should break",
    )
    add(
        "--recover-command",
        metavar="COMMAND",
        type=_parse_shell_command,
        help="a shell command that undoes the failure",
    )
    add(
        "--timeout",
        metavar="SECONDS",
        type=_parse_seconds,
        help="how long to wait for the plugin to react (default: up to 30, depending on the check)",
    )
    add(
        "--allocations",
        metavar="N",
        type=_parse_allocations,
        help="how many Allocate calls to make when checking the plugin for memory leaks, or 0 to skip that check "
        f"(default: {DEFAULT_LIMITS.allocations})",
    )
    add("--json", action="store_true", help="print a JSON report instead of the table")
    add("--junit", metavar="FILE", help="also write a JUnit XML report")
    return parser


def _parse_check_ids(text: str) -> list[str]:
    ids = [id_.strip() for id_ in text.split(",")]
    for id_ in ids:
        if id_ not in _CHECK_IDS:
            raise argparse.ArgumentTypeError(f"unknown check {id_!r} (choose from {', '.join(_CHECK_IDS)})")
    return ids


def _parse_shell_command(text: str) -> str:
    if not text.strip():
        raise argparse.ArgumentTypeError("the command is empty")
    return text


def _parse_seconds(text: str) -> float:
    try:
        seconds = float(text)
    except ValueError:
        seconds = math.nan
    if not 0 < seconds <= MAX_TIMEOUT:
        raise argparse.ArgumentTypeError(
            f"expected more than 0 and at most {MAX_TIMEOUT} seconds, but got {text!r}"
        )
    return seconds


def _parse_allocations(text: str) -> int:
    if not (text.isascii() and text.isdecimal()) or 0 < int(text) < MIN_ALLOCATIONS:
        raise argparse.ArgumentTypeError(
            f"expected at least {MIN_ALLOCATIONS} calls, or 0 to skip the check, but got {text!r}"
        )
    return int(text)
