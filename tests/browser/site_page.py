"""Build the site with `kubedev site`, and serve it locally to a browser that can't reach other hosts."""

import os
import re
import shutil
import subprocess
import sys
import threading
from collections import Counter
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass
from functools import partial
from http.server import SimpleHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from typing import Any

import playwright
import pytest
from playwright.sync_api import Browser, BrowserContext, Page

from tests.browser.conftest import CHROMIUM, FLAGS
from tests.browser.jupyterlab import OUTPUTS, SHOWN
from tests.support.manual_commands import ROOT, commands, run_kubedev

__all__ = ["SECONDS", "Served", "SitePage", "alone", "built", "served"]

INSECURE_HOST = "classroom.test"  # A name for this machine that a browser doesn't treat as localhost.
NO_OTHER_HOST = f"--host-resolver-rules=MAP {INSECURE_HOST} 127.0.0.1, MAP * ~NOTFOUND, EXCLUDE 127.0.0.1"
NODE = Path(playwright.__file__).parent / "driver" / "node"  # A fresh machine may have no other Node.js.
SECONDS = 240_000  # Milliseconds. A page has to load Python on a busy machine.


def built(folder: Path) -> Path:
    """Build the site with the manual's commands. Skip the test if Pyodide can't be downloaded."""
    *_setup, download, build, _serve = commands("website.md")
    with pytest.MonkeyPatch.context() as patch:
        patch.chdir(folder)
        patch.setenv("PATH", str(NODE.parent), prepend=os.pathsep)
        patch.setenv("PYTHONPATH", str(ROOT), prepend=os.pathsep)
        patch.setattr("kubedev.tools.site.command.exit_on_signals", lambda: None)
        result = subprocess.run([sys.executable, *download[1:]], capture_output=True, text=True)
        if re.match(r"\S+ failed: ", result.stderr):
            pytest.skip(f"no Pyodide from the registries: {result.stderr.strip()[-300:]}")
        assert result.returncode == 0, result.stderr
        assert run_kubedev(build) == 0
    shutil.rmtree(folder / download[-1])
    return folder / "site"


@dataclass(frozen=True, slots=True)
class Served:
    """A running site. `sent` counts the bytes sent for each path."""

    base: str
    sent: Counter[str]
    folder: Path


class _Files(SimpleHTTPRequestHandler):
    def __init__(self, sent: Counter[str], *rest: Any, **named: Any) -> None:
        self.sent = sent
        super().__init__(*rest, **named)

    def copyfile(self, source: Any, outputfile: Any) -> None:
        """Send a file."""
        content = source.read()
        self.sent[self.path] += len(content)
        outputfile.write(content)

    def log_message(self, *_: object) -> None:
        """Don't log requests."""


class _Server(ThreadingHTTPServer):
    daemon_threads = True

    def handle_error(self, *_: object) -> None:
        """Ignore connections that a closing page drops."""


@contextmanager
def served(folder: Path) -> Iterator[Served]:
    """Serve a site under a sub-path, as GitHub Pages does."""
    sent: Counter[str] = Counter()
    server = _Server(("127.0.0.1", 0), partial(_Files, sent, directory=str(folder.parent)))
    threading.Thread(target=server.serve_forever, daemon=True).start()
    yield Served(f"http://127.0.0.1:{server.server_port}/{folder.name}/", sent, folder)
    server.shutdown()
    server.server_close()


@contextmanager
def alone(chromium: Browser) -> Iterator[BrowserContext]:
    """Open a browser context that can only reach this machine."""
    browser = chromium.browser_type.launch(executable_path=CHROMIUM, args=[*FLAGS, NO_OTHER_HOST])
    context = browser.new_context(viewport={"width": 1280, "height": 800}, reduced_motion="reduce")
    yield context
    browser.close()


class SitePage:
    """The browser-only version, with one kernel for all notebooks.

    `asked` has every URL that the page requested, and `errors` has its widget rendering errors.
    """

    def __init__(self, page: Page, base: str) -> None:
        self.page, self.base = page, base
        page.set_default_timeout(SECONDS)
        self.asked: set[str] = set()
        page.context.on("request", lambda request: self.asked.add(request.url))
        self.errors: list[str] = []
        page.on(
            "console",
            lambda output: self.errors.append(output.text) if _RENDER_ERROR.search(output.text) else None,
        )

    def start(self, where: str = "lab/index.html") -> None:
        """Open the browser-only version and wait for its kernel."""
        self.page.goto(self.base + where)
        self.page.locator(f"{SHOWN} .jp-CodeCell").first.wait_for(timeout=SECONDS)
        self.page.wait_for_function("window.jupyterapp?.shell.currentWidget?.sessionContext", timeout=SECONDS)
        self.kernel: str = self.page.evaluate(_KERNEL)

    def open(self, notebook: str) -> None:
        """Open only this notebook in the running kernel, after clearing earlier variables and widgets."""
        self.page.evaluate(_OPEN, [notebook, self.kernel])

    def run_all(self) -> None:
        """Run all cells of the notebook."""
        self.page.evaluate(_RUN_ALL)

    def run_code(self, source: str) -> list[str]:
        """Run code that isn't in the notebook, and return the lines that it prints."""
        text: str = self.page.evaluate(_RUN_CODE, source)
        return text.splitlines()

    def outputs(self) -> dict[str, list[dict[str, Any]]]:
        """Return the outputs of each code cell by its ID."""
        outputs: dict[str, list[dict[str, Any]]] = self.page.evaluate(OUTPUTS)
        return outputs


_RENDER_ERROR = re.compile("Failed to render|model not found|Could not create a view")
_KERNEL = """async () => {
  const { sessionContext } = window.jupyterapp.shell.currentWidget;
  await sessionContext.ready;
  const { kernel } = sessionContext.session;
  await kernel.info;
  return kernel.id;
}"""
_OPEN = """async ([path, id]) => {
  const { commands, shell } = window.jupyterapp;
  const { kernel } = shell.currentWidget.sessionContext.session;
  await kernel.requestExecute({ code: "__import__('ipywidgets').Widget.close_all()\\n%reset -f" }).done;
  const open = await commands.execute("docmanager:open", { path, factory: "Notebook", kernel: { id } });
  for (const each of [...shell.widgets("main")]) if (each.id !== open.id) each.dispose();
  await open.context.ready;
  await open.sessionContext.ready;
  await open.revealed;
  for (; shell.currentWidget !== open; await new Promise((later) => setTimeout(later, 50))) shell.activateById(open.id);
}"""
_RUN_ALL = """async () => { await window.jupyterapp.commands.execute("notebook:run-all-cells"); }"""
_RUN_CODE = """async (code) => {
  const { kernel } = window.jupyterapp.shell.currentWidget.sessionContext.session;
  const output = [], request = kernel.requestExecute({ code });
  request.onIOPub = ({ content }) => output.push(content.text ?? content.evalue ?? "");
  await request.done;
  return output.join("");
}"""
