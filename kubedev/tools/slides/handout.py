"""Find and run the headless browser that prints slide decks as PDF handouts and converts diagrams to images."""

import os
import re
import shutil
import subprocess
from pathlib import Path

from kubedev.tools.jupyter.kernels import private_folder
from kubedev.tools.notebooks import atomic_write
from kubedev.tools.slides._browser_process import run_until_done
from kubedev.views.texts import ui_text
from kubedev.wire.temp_dirs import temp_folder

__all__ = ["BROWSERS", "find_browser", "print_pdf", "run_browser"]

BROWSERS = (
    "chromium",
    "chromium-browser",
    "google-chrome",
    "google-chrome-stable",
    "chrome",
    "microsoft-edge",
)
_TIMEOUT_SECONDS = 180


def find_browser() -> str | None:
    """Return the path of Chrome, Chromium or Edge, or None.

    On macOS and Windows, these browsers usually aren't on the PATH, so the standard install folders are searched too.
    """
    mac_apps = [
        os.path.join(os.path.expanduser(folder), f"{app}.app", "Contents", "MacOS", app)
        for app in ("Google Chrome", "Chromium", "Microsoft Edge")
        for folder in ("/Applications", "~/Applications")
    ]
    windows_programs = [
        os.path.join(folder, program, "Application", file)
        for program, file in (("Google/Chrome", "chrome.exe"), ("Microsoft/Edge", "msedge.exe"))
        for variable in ("PROGRAMFILES", "PROGRAMFILES(X86)", "LOCALAPPDATA")
        if (folder := os.environ.get(variable))
    ]
    return next(filter(None, map(shutil.which, (*BROWSERS, *mac_apps, *windows_programs))), None)


def print_pdf(deck: Path) -> Path:
    """Print a deck to a PDF in the same folder, and return the PDF's path. Raises RuntimeError if the browser fails."""
    file = deck.with_suffix(".pdf")
    with temp_folder(deck.parent) as folder:  # A snap can't write to a hidden file in the home folder.
        printed, url = Path(folder, "handout.pdf"), f"{deck.resolve().as_uri()}?print-pdf"
        run_browser("--no-pdf-header-footer", f"--print-to-pdf={printed}", url)
        if not printed.exists():
            raise RuntimeError(ui_text("slides.browser_failed", why="it didn't write a PDF"))
        content = printed.read_bytes()
    if not content.rstrip().endswith(b"%%EOF"):
        raise RuntimeError(ui_text("slides.browser_failed", why="it wrote only part of the PDF"))
    with atomic_write(file) as temp_file:
        temp_file.write_bytes(content)
    return file


def run_browser(*arguments: str) -> str:
    """Run the browser without a window, and return what it prints. Raises RuntimeError if it fails.

    Keep its page and its output next to the user's files, because a browser that is a snap has a private /tmp.
    """
    program = find_browser()
    if program is None:
        raise RuntimeError(ui_text("slides.no_browser", names=", ".join(BROWSERS)))
    with private_folder(set_environment=False) as profile:
        command = [
            program,
            "--headless",
            "--disable-gpu",
            "--disable-background-networking",
            "--disable-features=MacAppCodeSignClone",  # On a Mac, a killed Chrome would leave a copy of its app.
            f"--user-data-dir={profile}",
            "--virtual-time-budget=60000",  # Gives diagrams and charts time to be drawn.
            *arguments,
        ]
        if hasattr(os, "geteuid") and os.geteuid() == 0:
            command.insert(1, "--no-sandbox")  # Chromium refuses to start as root without this
        try:
            # A browser that is killed can't remove its own temporary files, so they go in the profile.
            result = run_until_done(command, {**os.environ, "TMPDIR": str(profile)}, _TIMEOUT_SECONDS)
        except subprocess.TimeoutExpired as error:
            why = ui_text("run.timeout", seconds=_TIMEOUT_SECONDS)
            raise RuntimeError(ui_text("slides.browser_failed", why=why)) from error
    if re.search("Page load failed: net::ERR_(FILE_NOT_FOUND|ACCESS_DENIED)", result.stderr):
        raise RuntimeError(ui_text("slides.browser_confined"))
    if result.returncode:
        why = result.stderr.strip().rpartition("\n")[2] or f"it exited with status {result.returncode}"
        raise RuntimeError(ui_text("slides.browser_failed", why=why))
    return result.stdout
