"""`kubedev check-plugin`: test a device plugin, written in any language, in a terminal or in CI.

The plugin has to find the test kubelet, whose socket is in a temporary directory. The user can arrange that in two
ways. One is to put a placeholder such as `{dir}` in the plugin's command line. The other is `--isolate`, which gives
the plugin a private /var/lib/kubelet. With `--running`, the test uses the directory of a plugin that is already up.
"""

import argparse
import errno
import os
import re
import shutil
import sys
from collections.abc import Sequence
from pathlib import Path

from kubedev.console import ShutdownHandler, describe_error, is_terminal, report_error
from kubedev.deviceplugin.checks import CHECKS, Observations, run_checks
from kubedev.tools.check_plugin.directories import (
    REAL_REGISTRY_DIR,
    REAL_SOCKET_DIR,
    Directories,
    existing_directories,
    temporary_directories,
)
from kubedev.tools.check_plugin.namespace import isolate_command, namespace_problem
from kubedev.tools.check_plugin.observer import CannotRunError, StoppedError
from kubedev.tools.check_plugin.options import NAME, limits_from, parse_options
from kubedev.tools.check_plugin.report import (
    ResultTable,
    allow_failures,
    as_json,
    as_junit,
    exit_status,
    why_incomplete,
)
from kubedev.tools.check_plugin.stages import ISOLATE_HINT, PluginCheck
from kubedev.wire.socket_dir import KUBELET_SOCKET, SocketDirectoryError, require_unix_sockets

__all__ = ["fill_placeholders", "main"]

_PLACEHOLDER = re.compile(r"\{(dir|socket|registry)\}")
_NO_DIRECTORY_MESSAGE = (
    f"the command doesn't tell the plugin where the test kubelet is, so the plugin would use {REAL_SOCKET_DIR}. "
    f"{ISOLATE_HINT} "
    "If the plugin has an option for the path, pass {dir} or {socket} instead."
)
_NO_NAMESPACE_MESSAGE = (
    "--isolate couldn't create a user and mount namespace ({problem}). On Ubuntu, allow that with "
    "`sudo sysctl kernel.apparmor_restrict_unprivileged_userns=0`. In a container, the security profile must allow it. "
    "If the plugin has an option for its socket directory, pass {{dir}} instead of using --isolate."
)


def main(argv: Sequence[str] | None = None) -> int:
    """Test one plugin. Return 0 if it passes, 1 if a check fails, and 2 if it couldn't be tested."""
    options = parse_options(sys.argv[1:] if argv is None else argv)
    shutdown = ShutdownHandler(2)
    try:
        require_unix_sockets()
        _require_writable(options.junit)
        if options.running:
            return _run_checks(options, shutdown, existing_directories(options.running, options.registry), [])
        _require_program(options.command[0])
        if not options.isolate and not any(map(_PLACEHOLDER.search, options.command)):
            # The plugin wouldn't know our directory. Don't start it, because it could register with a real kubelet.
            return _write_reports(
                options, Observations(options.resource, started=True, untestable=_NO_DIRECTORY_MESSAGE)
            )
        with temporary_directories() as directories:
            return _run_checks(options, shutdown, directories, _plugin_command(options, directories))
    except (SocketDirectoryError, CannotRunError) as error:
        return report_error(NAME, str(error), 2)
    except OSError as error:
        return report_error(NAME, describe_error(error), 2)
    except StoppedError:
        return report_error(NAME, "interrupted before the checks finished", 2)


def fill_placeholders(command: Sequence[str], directory: str, registry: str = "") -> list[str]:
    """Return the command with its placeholders replaced by paths.

    `{dir}` is the socket directory, `{socket}` is kubelet.sock in that directory, and `{registry}` is the
    plugins_registry directory.
    """
    paths = {"dir": directory, "socket": os.path.join(directory, KUBELET_SOCKET), "registry": registry}
    return [_PLACEHOLDER.sub(lambda match: paths[match[1]], word) for word in command]


def _plugin_command(options: argparse.Namespace, directories: Directories) -> list[str]:
    if not options.isolate:
        return fill_placeholders(options.command, directories.sockets, directories.registry)
    if problem := namespace_problem(directories.folder):
        raise CannotRunError(_NO_NAMESPACE_MESSAGE.format(problem=problem))
    return isolate_command(
        directories.folder, fill_placeholders(options.command, REAL_SOCKET_DIR, REAL_REGISTRY_DIR)
    )


def _require_program(name: str) -> None:
    """Raise OSError if the plugin's program can't be executed, so that a typo isn't reported as a failed check."""
    if shutil.which(name) is None:
        code = errno.EACCES if os.sep in name and os.path.exists(name) else errno.ENOENT
        raise OSError(code, os.strerror(code), name)


def _require_writable(file: str | None) -> None:
    """Raise OSError if the report file can't be written, so that the user finds out before the checks run."""
    if file is not None:
        path = Path(file)
        existed = path.exists()
        with path.open("a", encoding="utf-8"):
            pass
        if not existed:
            path.unlink()


def _run_checks(
    options: argparse.Namespace, shutdown: ShutdownHandler, directories: Directories, command: list[str]
) -> int:
    """Run all checks, print the results, and return the exit status."""
    table = (
        None
        if options.json
        else ResultTable(options.resource, is_terminal(1), lambda: shutdown.stop_requested)
    )

    finished: list[str] = []

    def on_stage(stage: str, _: Observations) -> None:
        finished.append(stage)

    on_progress = table.show_progress if table else lambda _: None
    check = PluginCheck(options.resource, directories, command, limits_from(options), on_stage, on_progress)
    shutdown.set_callbacks(check.stop, check.abandon)
    try:
        observed = check.run(options.health_command or "", options.recover_command or "", options.isolate)
    except (CannotRunError, StoppedError):
        if table:
            checks = tuple(one for one in CHECKS if one.stage in finished)
            table.add(allow_failures(run_checks(checks, check.observed), options.allow))
        raise
    finally:
        if table:
            table.clear()
    return _write_reports(options, observed, check.output(), table)


def _write_reports(
    options: argparse.Namespace,
    observed: Observations,
    output: Sequence[str] = (),
    table: ResultTable | None = None,
) -> int:
    """Write the reports that the options ask for, and return the exit status.

    Any stage can change an earlier check's result, so every report and the table's rows come from these verdicts.
    """
    verdicts, incomplete = (
        allow_failures(run_checks(CHECKS, observed), options.allow),
        why_incomplete(observed),
    )
    if options.junit:
        Path(options.junit).write_text(as_junit(options.resource, verdicts, incomplete), encoding="utf-8")
    if table:
        table.add(verdicts)
        table.finish(verdicts, output, incomplete)
    if options.json:
        print(as_json(options.resource, verdicts, output, incomplete))
    status = exit_status(verdicts, incomplete)
    return report_error(NAME, incomplete, status) if status == 2 else status


if __name__ == "__main__":
    sys.exit(main())
