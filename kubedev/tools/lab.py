"""`kubedev lab`: serve a lab (one of the course's notebooks) in JupyterLab until the user presses Ctrl-C.

Only this machine can connect to the server.

The settings in `jupyter/` give JupyterLab a clean layout. The server keeps those settings and all of its own files
in a private folder that is deleted at exit, except for the page that redirects the browser (see `_redirect_file`).
If the user has JupyterLab settings of their own, those still apply.
"""

import json
import os
import secrets
import shutil
import signal
import sys
import sysconfig
from collections.abc import Iterator, Sequence
from contextlib import ExitStack, contextmanager
from pathlib import Path
from typing import Any
from urllib.parse import quote

from kubedev.console import STOP_SIGNALS, Parser, describe_error, escape_control_chars
from kubedev.lab.teaching.lesson import STUDENT_MARKER
from kubedev.tools.jupyter.kernels import exit_on_signals, private_folder, transport_settings
from kubedev.tools.lab_copies import _copy_for_students, prepare_work_folder
from kubedev.tools.notebooks import BadNotebookError, UnknownLabError, find, require_file, section_cell
from kubedev.views.texts import ui_text
from kubedev.wire.temp_dirs import temp_folder

__all__ = ["main"]

DEFAULT_STUDENT_FOLDER = Path("kubedev-student")
_SETTINGS_DIR = Path(__file__).with_name("jupyter")


def main(argv: Sequence[str] | None = None) -> int:
    """Serve a lab until the user stops it. Exit with 2 if the lab is unknown, or 130 if interrupted during startup."""
    exit_on_signals()  # `_serve` replaces these signal handlers once the server is ready.
    parser = Parser("kubedev lab", description="Open a lab in JupyterLab. Press Ctrl-C to stop the server.")
    parser.add_argument(
        "lab",
        nargs="?",
        default="00",
        metavar="LAB[#SECTION]",
        help="a lab's number, name or path (default: 00). Add a heading or cell ID to start there, as in 05#summary",
    )
    parser.add_argument(
        "--student",
        nargs="?",
        const=DEFAULT_STUDENT_FOLDER,
        type=Path,
        metavar="DIR",
        help=f"work in DIR, on a copy without instructor notes and solutions (default: {DEFAULT_STUDENT_FOLDER})",
    )
    parser.add_argument(
        "--mine", action="store_true", help="with --student, copy your edited labs instead of the originals"
    )
    parser.add_argument(
        "--copy-only", action="store_true", help="create or update the copy of the labs, and exit"
    )
    parser.add_argument(
        "--no-browser", action="store_true", help="print the URL instead of opening a browser"
    )
    parser.add_argument(
        "--port",
        type=int,
        default=8888,
        help="the port to listen on; if it is busy, another is used (default: 8888)",
    )
    options = parser.parse_args(argv)
    if options.mine and options.student is None:
        parser.error("--mine only applies to a student copy, so add --student")
    try:
        if options.student is None:
            labs_dir = prepare_work_folder()
        else:
            labs_dir = _copy_for_students(options.student, mine=options.mine, warn_if_used=options.copy_only)
        if options.copy_only:
            return 0
        lab, _, section = options.lab.partition("#")
        notebook = require_file(find(lab, labs_dir), lab, labs_dir)
        if options.student is not None:
            notebook = _student_version(notebook, labs_dir)
        cell = _start_cell(notebook, section)
    except (UnknownLabError, BadNotebookError, OSError) as error:
        parser.error(describe_error(error))
    if notebook.name != notebook.name.encode(errors="replace").decode():
        parser.error("JupyterLab can't open a notebook whose name isn't valid UTF-8, so rename the file")
    _serve(notebook, cell, options.port, open_browser=not options.no_browser and _has_browser())
    print(ui_text("lab.stopped"))
    return 0


def _student_version(notebook: Path, copy: Path) -> Path:
    """Return the notebook of the same name in the student copy. If there is none, return `notebook` with a warning."""
    if (copy / notebook.name).is_file():
        return copy / notebook.name
    if not (notebook.parent / STUDENT_MARKER).exists():  # Otherwise, it is in another student copy.
        warning = ui_text("lab.not-in-copy", name=notebook.name, folder=notebook.parent)
        print(escape_control_chars(warning), file=sys.stderr, flush=True)
    return notebook


def _start_cell(notebook: Path, section: str) -> str:
    """Return the ID of the cell at which to open the notebook, or "" for the top.

    An unknown section only prints a warning, because an old link may name a section that no longer exists.
    """
    try:
        return section_cell(notebook, section) if section else ""
    except UnknownLabError as error:
        print(ui_text("lab.no-section", problem=escape_control_chars(str(error))))
        return ""


def _add_scripts_to_path() -> None:
    """Put `kubedev` and its Python on the PATH of JupyterLab's terminals, even if no virtual environment is active."""
    scripts, path = sysconfig.get_path("scripts"), os.environ.get("PATH", os.defpath)
    if scripts not in path.split(os.pathsep):
        os.environ["PATH"] = scripts + os.pathsep + path


def _has_browser() -> bool:
    """Return whether there is a graphical display. Without one, a text browser would take over this terminal."""
    return sys.platform != "linux" or any(os.environ.get(name) for name in ("DISPLAY", "WAYLAND_DISPLAY"))


def _export_settings() -> dict[str, object]:
    """Return the server's command-line settings that keep diagrams interactive in exported HTML."""
    settings = json.loads((_SETTINGS_DIR / "exported.json").read_text("utf-8"))
    return {f"{name}.{trait}": value for name, traits in settings.items() for trait, value in traits.items()}


def _hide_jupyterlite(_handler: object, page_config: dict[str, Any]) -> dict[str, Any]:
    """Remove the JupyterLite extensions from JupyterLab's page config.

    They are installed for `kubedev site`, and they don't work with a regular Jupyter server.
    """
    extensions = page_config["federated_extensions"]
    remaining = [extension for extension in extensions if not extension["name"].startswith("@jupyterlite/")]
    return {**page_config, "federated_extensions": remaining}


@contextmanager
def _redirect_file(labs: Path, default: str) -> Iterator[str]:
    """Yield a path for the page that redirects the browser to the server. That page contains the server's token.

    Ubuntu's browsers are snaps, which can't read /tmp or the hidden entries directly in the home folder. So the page
    goes next to the labs, unless that folder is read-only or can't keep a file private. The folder's path must also
    be valid UTF-8, or Jupyter can't turn it into an address.
    """
    with ExitStack() as cleanup:
        try:
            is_home = os.path.realpath(labs) == os.path.realpath(os.path.expanduser("~"))
            folder = Path(cleanup.enter_context(temp_folder(labs, hidden=not is_home)))
            (folder / ".gitignore").write_text("*\n", "utf-8")  # The folder stays if the server is killed.
            page = folder / "open.html"
            page.touch(0o600)
            is_utf8 = os.fsencode(page) == str(page).encode(errors="replace")
            path = str(page) if is_utf8 and not page.stat().st_mode & 0o077 else default
        except OSError:
            path = default
        yield path


def _serve(notebook: Path, cell: str, port: int, *, open_browser: bool) -> None:
    """Run JupyterLab until a signal stops it. The notebook opens at the cell with the ID `cell`, or at the top."""
    print(ui_text("lab.starting"), flush=True)
    from jupyterlab.commands import get_user_settings_dir  # This import takes seconds.

    user_settings = get_user_settings_dir()  # The user's theme and keyboard shortcuts.
    _add_scripts_to_path()
    with private_folder() as private_dir, ExitStack() as cleanup:
        from jupyterlab.labapp import LabApp
        from jupyterlab_server.workspaces_handler import WorkspacesManager

        workspaces, settings_dir = private_dir / "workspaces", private_dir / "settings"
        settings_dir.mkdir()
        shutil.copyfile(_SETTINGS_DIR / "overrides.json", settings_dir / "overrides.json")
        startup = Path(os.environ["IPYTHONDIR"], "profile_default", "startup")
        startup.mkdir(parents=True)
        shutil.copyfile(_SETTINGS_DIR / "kernel_startup.py", startup / "50-kubedev.py")
        WorkspacesManager(str(workspaces)).save(
            "default", (_SETTINGS_DIR / "workspace.json").read_text("utf-8")
        )
        token, page = secrets.token_hex(24), f"/lab/tree/{quote(notebook.name)}"
        url_fragment = f"#cell-id={quote(cell)}" if cell else ""
        settings = {
            "LabApp.app_settings_dir": settings_dir,
            "LabApp.workspaces_dir": workspaces,
            "LabApp.default_url": page + url_fragment,
            "ServerApp.root_dir": notebook.parent,
            "ServerApp.contents_manager_class": "kubedev.tools.jupyter.contents.LabContentsManager",
            "ServerApp.ip": "127.0.0.1",
            "ServerApp.port": port,
            "ServerApp.port_retries": 50,
            "ServerApp.allow_root": True,  # Containers often run as root.
            "ServerApp.open_browser": open_browser,
            "Application.log_level": "WARN",
            **{f"KernelManager.{name}": value for name, value in transport_settings().items()},
            "LanguageServerManager.autodetect": False,  # Detection runs npm, which writes to the user's home.
            "IdentityProvider.token": token,
            **_export_settings(),
        }
        if os.name == "posix":  # The default may be a login shell, whose /etc/profile can reset PATH.
            settings["ServerApp.terminado_settings"] = {"shell_command": [os.environ.get("SHELL") or "sh"]}
        if os.path.isdir(user_settings):  # Don't create the folder if it doesn't exist.
            settings["LabApp.user_settings_dir"] = user_settings

        app: Any = LabApp  # Only some versions of JupyterLab have type annotations.

        class Server(app.serverapp_class):  # type: ignore[misc]
            def init_signal(self) -> None:
                """Don't install Jupyter's signal handlers, because `kubedev lab` installs its own.

                Jupyter's handlers would write a log message if a signal arrived during startup.
                """

            def _bind_http_server_tcp(self) -> bool:
                """Retry with another port, because two servers that start at once can pick the same one."""
                while not super()._bind_http_server_tcp():
                    self._find_http_port()  # Exits if no port is free.
                return True

        app.serverapp_class = Server
        server = app.initialize_server([f"--{name}={value}" for name, value in settings.items()])
        server.web_app.settings["page_config_hook"] = _hide_jupyterlite
        if open_browser and sys.platform == "linux":
            redirect_file = _redirect_file(notebook.parent, server.browser_open_file)
            server.browser_open_file = cleanup.enter_context(redirect_file)

        def stop(*_: object) -> None:
            exit_on_signals(ui_text("lab.stopped"))  # A second signal exits immediately.
            server.stop(from_signal=True)

        for number in STOP_SIGNALS:
            signal.signal(number, stop)

        def print_url() -> None:
            url = f"{server.connection_url.rstrip('/')}{page}?token={token}{url_fragment}"
            print(ui_text("lab.open", lab=notebook.stem, folder=notebook.parent, url=url), flush=True)

        server.io_loop.add_callback(print_url)  # By then, the server is listening and knows its port.
        server.start()
